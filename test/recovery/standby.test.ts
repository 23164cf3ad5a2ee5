/** A standby on simulated ports: SQL behaviour, stalls, one seed with faults, and the planted bugs. */

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { PrometheusMetrics } from '../../src/node/metrics/metrics.ts'
import { registerStandbyMetrics } from '../../src/node/metrics/standby-metrics.ts'
import type { Database } from '../../src/sql/session/database/database.ts'
import { simCluster } from '../../src/testing/index.ts'
import { scaled } from '../scale.ts'
import { standbyPlants } from '../sim/standby/plants.ts'
import { runStandbySeed } from '../sim/standby/run.ts'
import { archive, StandbySite, startArchiver } from '../sim/standby/site.ts'

async function startPair() {
  const cluster = await simCluster({ nodes: 1, seed: 1 })
  const site = new StandbySite(cluster)
  startArchiver(cluster, 1)
  await site.start()
  const replicate = (script: string) =>
    cluster
      .connect(1)
      .script(script)
      .then(() => site.caughtUp())
  return { cluster, site, replicate, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

test('a standby replays DDL, roles, sequences and large transactions, and refuses writes until its promotion', async () => {
  await using pair = await startPair()
  const { cluster, site, replicate } = pair
  await replicate(`create role reader; create table t (id serial primary key, v text); grant select on t to reader;
    create table q (id int primary key) with (replication = quorum);
    insert into t (v) select repeat('x', 20000) from generate_series(1, 80)`)
  await replicate('create database other')
  await replicate('insert into q values (1)')
  const facts = `select pg_is_in_recovery(), current_setting('in_hot_standby'), pg_last_xact_replay_timestamp() <= now() as replayed,
    (select count(*)::int from t) as t, (select last_value >= 80 from t_id_seq), (select count(*)::int from q) as q,
    has_table_privilege('reader', 't', 'select'), (select count(*)::int from pg_database where datname = 'other')`
  assert.deepEqual(await site.rows(facts), [[true, 'on', true, 80, true, 1, true, 1]])
  await site.start()
  assert.deepEqual(await site.rows(facts), [[true, 'on', true, 80, true, 1, true, 1]])
  for (const write of [
    'delete from t',
    'insert into q values (2)',
    'create temp table x (a int)',
    "select nextval('t_id_seq')",
    'select * from t for update',
    'analyze',
    'begin read write',
    "select lattice_backup('s3://sim/other')",
    'select lattice_keep_history(10)',
    "alter system set work_mem = '1MB'",
  ])
    await assert.rejects(site.rows(write), { sqlstate: '25006', hint: /pg_promote/ }, write)
  await assert.rejects(site.drive(site.db.script('set local role reader; select pg_promote()')), { sqlstate: '42501' })

  for (let i = 0; i < 20; i++) {
    await cluster.advance('1700ms')
    assert.deepEqual(await site.rows('select state, lag_seconds < 2 from lattice_standby'), [['following', true]])
  }
  assert.deepEqual(await site.rows('select pg_promote()'), [[true]])
  await site.rows("insert into t (v) values ('new')")
  await site.rows('insert into q values (2)')
  assert.deepEqual(await site.rows(facts), [[false, 'off', true, 81, true, 2, true, 1]])
  await assert.rejects(site.rows('select pg_promote()'), { sqlstate: '55000' })
  await assert.rejects(site.start(), /is not a standby/)
})

test('stream, bridged and local tables are readable on a standby and writable after its promotion', async () => {
  await using pair = await startPair()
  const { cluster, site, replicate } = pair
  const tables = ['streamed', 'bridged', 'notes']
  const insert = (v: number) => tables.map((name) => `insert into ${name} (v) values (${v})`)
  const counts = `select ${tables.map((name) => `(select count(*)::int from ${name}) as ${name}`)}, (select count(*)::int from total) as total`
  await replicate(`create table streamed (v int primary key) with (replication = stream);
    create table bridged (v int primary key) with (publish.to = 'shared', apply.from = 'shared');
    create table notes (v int) with (replication = local);
    create table q (v int primary key) with (replication = quorum)`)
  await replicate('create materialized view total with (continuous) as select v, count(*) from notes group by v')
  for (const text of [...insert(1), 'insert into q values (1)']) await replicate(text)
  assert.deepEqual(await site.rows(counts), [[1, 1, 1, 1]])
  for (const text of insert(2)) await assert.rejects(site.rows(text), { sqlstate: '25006' })
  await replicate('drop table q')
  await cluster.until(() => site.opened.quorum.node.replica.tables.size === 0, '60s')
  await site.rows('select pg_promote()')
  for (const text of insert(2)) await site.rows(text)
  assert.deepEqual(await site.rows(counts), [[2, 2, 2, 2]])
})

test('a repeatable read transaction keeps a table that the primary drops', async () => {
  await using pair = await startPair()
  const { cluster, site, replicate } = pair
  await replicate('create table t as select 1 a')
  const read = site.db.transaction(async (tx) => {
    await tx.script('set transaction isolation level repeatable read; select 1')
    await replicate('drop table t')
    await cluster.advance('20s')
    return (await tx.query('table t')).rows
  })
  assert.deepEqual(await site.drive(read), [{ a: 1 }])
  await assert.rejects(site.rows('table t'), { sqlstate: '42P01' })
})

for (const revoke of [
  'revoke readers from u',
  'revoke select on t from readers',
  'alter table t enable row level security',
])
  test(`a repeatable read transaction obeys: ${revoke}`, async () => {
    await using pair = await startPair()
    const { site, replicate } = pair
    await replicate(
      'create table t as select 1 a; create role readers; create role u in role readers; grant select on t to readers',
    )
    const read = site.db.transaction(async (tx) => {
      await tx.script(
        'set transaction isolation level repeatable read; set local role u; set local row_security = off; table t',
      )
      await replicate(revoke)
      await tx.query('table t')
    })
    await assert.rejects(site.drive(read), { sqlstate: '42501' })
  })

test('a standby waits for an unreachable archive, and reports a gap or another archive', async () => {
  await using pair = await startPair()
  const { cluster, site, replicate } = pair
  const { s3 } = cluster.world
  await replicate('create table t (a int)')
  const known = new Set(s3.objects(archive).keys())
  s3.onRequest = ({ host }) => (host === site.host ? 'unavailable' : undefined)
  await site.start()
  for (let i = 0; i < 3; i++) {
    await cluster.connect(1).query('insert into t values (1)')
    await cluster.advance('2s')
  }
  assert.deepEqual(await site.rows('select state, lag_seconds > 5 from lattice_standby'), [['waiting', true]])
  s3.objects(archive).delete(
    [...s3.objects(archive).keys()].find((name) => /^archive-/.test(name) && !known.has(name))!,
  )
  s3.onRequest = undefined
  await cluster.advance('2s')
  assert.match(
    String(await site.rows('select state, error from lattice_standby')),
    /^behind retention.*empty directory/,
  )
  registerStandbyMetrics(new PrometheusMetrics(), site.opened.standby!, (site.opened.database as Database).io.problems)
  assert.match(String(await site.rows('select kind, cause from lattice_problems')), /^standby,.*empty directory/)
  await cluster.connect(1).query("select lattice_backup('s3://sim/other')")
  await assert.rejects(site.start('s3://sim/other'), /has diverged/)
  await assert.rejects(site.start(null), /belongs to a standby/)
})

test('a standby is promoted although its archive does not respond', async () => {
  await using pair = await startPair()
  const { site, replicate } = pair
  await replicate('create table t as select 1 a')
  site.dropRequests()
  assert.deepEqual(await site.rows('select pg_promote()'), [[true]])
  assert.deepEqual(await site.rows('update t set a = a + 1 returning a'), [[2]])
})

test('standby reads are consistent under faults (npm run sim -- --workload standby --seed 1 --seconds 6)', async () => {
  assert.deepEqual((await runStandbySeed({ seed: '1', seconds: 6 })).violations, [])
})

for (const { name } of scaled([], standbyPlants))
  test(`the simulation finds the planted bug ${name}`, async () => {
    await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../sim/standby/plants.ts'), name])
  })
