/** Backup behaviour that depends on time or crashes, on a simulated standalone node. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatTime, listBackups, Repository } from '../../src/backup/index.ts'
import { restoreDirectory } from '../../src/node/recovery/restore.ts'
import { backupServiceOf } from '../../src/operations/backup/backup-service.ts'
import { simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { scenario } from '../sql/stream/peers.ts'

test('a schedule backs up to each destination, and history that has lapsed forces a full backup', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, sleep } = await openSimulated(io, '/data')
    const kinds = async (location: string) =>
      (await listBackups(await Repository.open(io, location, {}))).backups.map(({ kind }) => kind)
    await db.query("select lattice_schedule_backup('s', '* * * * *', $1, $2)", [
      '/a\ns3://b/c',
      '{"historySeconds": 100}',
    ])
    await sleep(150_000)
    for (const location of ['/a', 's3://b/c']) assert.deepEqual(await kinds(location), ['full', 'incremental'])
    await db.query("select lattice_unschedule_backup('s')")
    await sleep(100_000)
    await db.query('create table t (v int)')
    await sleep(100_000)
    assert.equal((await db.backup('/a')).kind, 'full')
    assert.equal((await kinds('s3://b/c')).length, 2)
  })
})

test('a full backup resumes after a crash', async () => {
  const { io, world, disk, run } = simIo(1)
  const start = async (node: typeof io) => {
    const opened = await openSimulated(node, '/data')
    backupServiceOf(opened.database).stores.batchBytes = 1_000
    return opened
  }
  const parts = () => [...world.s3.objects('s3://b/c').keys()].filter((name) => /^data-\d+-[0-9a-f]+$/.test(name))
  await run(async () => {
    const { db, sleep } = await start(io)
    await db.script('create table t (v int primary key); insert into t select generate_series(1, 3000)')
    await db.query(`select lattice_backup('s3://b/c', '{"detached": true, "bytesPerSecond": 10000}')`)
    while (parts().length < 30) await sleep(10)
  })
  const early = parts().slice(0, 10)
  io.crash()
  const next = world.node(disk)
  await run(async () => {
    const { column, sleep } = await start(next)
    while ((await column("select state from lattice_jobs where kind = 'backup'"))[0] === 'running') await sleep(500)
    assert.ok(early.every((name) => parts().includes(name)))
    await restoreDirectory(next, { from: 's3://b/c', directory: '/restored' })
    assert.deepEqual(await (await openSimulated(next, '/restored')).column('select count(*)::int from t'), [3000])
  })
})

test('an archive restores every table mode to a time, across an outage of its destination', async () => {
  const { io, world, run } = simIo(1)
  await run(async () => {
    const { db, database, sleep } = await openSimulated(io, '/data')
    await db.script(`
      create table t (v int primary key); create table l (v int) with (replication = local);
      create table q (v int primary key, w int) with (replication = quorum); create index on q (w)`)
    backupServiceOf(database).archive({ location: 's3://b/c' })
    const insert = async (v: number) => {
      await db.script(`insert into t values (${v}); insert into l (v) values (${v}); insert into q values (${v}, ${v})`)
      await sleep(2_000)
    }
    await insert(1)
    await insert(2)
    const at = io.clock.wallMicros()
    await sleep(10)
    world.s3.onRequest = () => 'unavailable'
    await insert(3)
    await db.query('delete from q where v = 1')
    await sleep(200_000)
    assert.match(String((await db.query('select error from lattice_archives')).rows[0].error), /unavailable/)
    world.s3.onRequest = undefined
    await sleep(3_000)
    for (const [target, rows, quorumRows] of [
      [at, [1, 2], [1, 2]],
      [undefined, [1, 2, 3], [2, 3]],
    ] as const) {
      await restoreDirectory(io, { from: 's3://b/c', directory: `/restored-${target}`, at: target })
      const { column, events } = await openSimulated(io, `/restored-${target}`)
      for (const table of ['t', 'l']) assert.deepEqual(await column(`select v from ${table} order by v`), rows)
      assert.deepEqual(await column('select v from q order by v'), quorumRows)
      assert.deepEqual((await (await events()).open('l'))!.store.peers(), [])
      await sleep(2_000)
      assert.deepEqual(await column('select v from q where w = 2'), [2])
    }
  })
})

test('lattice.as_of reaches back as far as the history window', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, column, sleep } = await openSimulated(io, '/data')
    await db.script('select lattice_keep_history(300); create table t as select 1 as v')
    await sleep(1_000)
    const setting = `set lattice.as_of = '${formatTime(io.clock.wallMicros())}'`
    await sleep(1_000)
    await db.query('drop table t')
    await sleep(200_000)
    await db.query(setting)
    assert.deepEqual(await Promise.all([column('table t'), column('table t')]), [[1], [1]])
    await sleep(200_000)
    await assert.rejects(db.query('table t'), { code: 'snapshot_too_old' })
    await db.query('reset lattice.as_of')
    await assert.rejects(db.query(setting), { code: 'snapshot_too_old' })
  })
})

test(
  'a stream table that is restored under a new name is a plain table',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    await a.rows("insert into stock values ('tea', 1)")
    await a.rows("select lattice_backup('s3://b/c')")
    await a.rows(`select lattice_restore('s3://b/c', '{"table": "stock", "as": "copy"}')`)
    await a.rows("insert into copy values ('milk', 2); insert into stock values ('rice', 3)")
    await world.expect(a, 'select * from copy order by 1', ['milk 2', 'tea 1'])
    await world.expect(a, "select count(*) from pg_class where relname = 'copy' and reloptions is null", ['1'])
    await world.expect([a, b], 'select * from stock order by 1', ['rice 3', 'tea 1'])
  }),
)

test('credentials reach no view through statement texts, and a mistyped location is no directory', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db } = await openSimulated(io, '/data')
    const credentials = 'access_key_id=a&secret_access_key=hidden'
    const call = `lattice_backup('s3://b/c?${credentials}')`
    await db.query('create extension pg_stat_statements')
    for (const text of [`do $$ begin perform ${call}; end $$`, `explain analyze select ${call}`]) await db.query(text)
    await db.query(`prepare p as select ${call}`)
    for (const view of ['pg_stat_statements', 'pg_prepared_statements']) {
      const text = JSON.stringify((await db.query(`select v::text from ${view} v`)).rows)
      assert.match(text, /secret_access_key=redacted|<redacted>/, view)
      assert.doesNotMatch(text, /hidden/, view)
    }
    const isRedacted = ({ message }: Error) => /invalid location/.test(message) && !/hidden/.test(message)
    for (const start of ['s3:/b/c?', 'b/c?', '/b/c?', 'gs://b/c&'])
      await assert.rejects(db.backup(start + credentials), isRedacted, start)
    await assert.rejects(db.backup('s3:/b/c'), isRedacted)
  })
})

test('a restored table keeps the order of its collation, and is refused without it', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, column } = await openSimulated(io, '/data')
    const restore = (as: string) => db.query(`select lattice_restore('s3://b/c', '{"table": "t", "as": "${as}"}')`)
    await db.script(`create collation numbers (provider = icu, locale = 'und-u-kn-true');
      create table t (name text collate numbers); create index on t (name); insert into t values ('n10'), ('n9')`)
    await db.query("select lattice_backup('s3://b/c')")
    await restore('copy')
    assert.deepEqual(await column('select name from copy order by name'), ['n9', 'n10'])
    await db.script('drop table t, copy; drop collation numbers')
    await assert.rejects(restore('later'), { message: /needs collation "numbers"/ })
  })
})
