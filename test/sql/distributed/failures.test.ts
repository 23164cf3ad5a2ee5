/** Distributed queries under node loss, cancellation, slow clients, skew, privileges and concurrent writes. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs } from '../../../src/base/index.ts'
import type { Queryable } from '../../../src/client/index.ts'
import type { FragmentRun } from '../../../src/sql/distributed/fragment-run.ts'
import { DiskSpill } from '../../../src/sql/session/database/spill-files.ts'
import { scaled } from '../../scale.ts'
import { fragmentsOn, runningFragments, splitCluster } from './cluster.ts'

const rows = 4000
const start = (...more: string[]) =>
  splitCluster(
    [
      'create table t (id int primary key, k int, v int, pad text)',
      `insert into t select i, i % 50, 10, repeat('x', 100) from generate_series(1, ${rows}) i`,
      'create table u (id int primary key, k int)',
      'insert into u select i, i % 50 from generate_series(1, 2000) i',
      'alter database lattice set lattice.distributed_execution = on',
      ...more,
    ],
    [['t'], ['t', 1000], ['t', 2000], ['t', 3000], ['u'], ['u', 1000]],
  )
const plan = async (db: Queryable, sql: string) =>
  (await db.query(`explain (analyze, costs off, timing off) ${sql}`, [], { arrays: true })).rows.join('\n')
const total = 'select count(*)::int as n, sum(v)::int as sum from t'
/** 160,000 rows of 100 bytes. */
const large = 'select t.id, pad from t join u using (k)'

test('EXPLAIN ANALYZE shows the share of each node, and privileges apply', async () => {
  await using cluster = await start('create role reader', 'grant select (v) on t to reader')
  await using tx = await cluster.connect(4).begin()
  await tx.query('set local role reader')
  const text = await plan(tx, 'select v from t where v > 0')
  const shares = [...text.matchAll(/Node \d: rows=(\d+) bytes=\d+\n\s+Seq Scan on t/g)].map((m) => Number(m[1]))
  assert.ok(shares.length >= 3, text)
  assert.equal(
    shares.reduce((a, b) => a + b),
    rows,
  )
  await assert.rejects(tx.query('select max(pad) from t'), { code: 'insufficient_privilege' })
})

test('row security, volatile calls and own writes keep a query on the gateway', async () => {
  await using cluster = await start()
  await using tx = await cluster.connect(4).begin()
  assert.doesNotMatch(await plan(tx, 'select count(*) from t where random() < 2'), /Gather/)
  assert.match(await plan(tx, "select count(*) from t where now() > '2000-01-01' and v > 0"), /Node \d: rows/)
  await tx.query('update t set v = 11 where id = 2500')
  assert.deepEqual((await tx.query(total)).rows, [{ n: rows, sum: rows * 10 + 1 }])
  assert.match(await plan(tx, total), /Ran Locally/)
  await tx.query('alter table t enable row level security')
  assert.doesNotMatch(await plan(tx, total), /Gather/)
})

test('parameters reach the fragments, and their errors reach the client', async () => {
  await using cluster = await start()
  const db = cluster.connect(4)
  assert.deepEqual(await db.sql`select count(*)::int from t where k = any(${[1, 2]}) and pad <> ${"'"}`, [
    { count: 160 },
  ])
  await assert.rejects(db.query('select sum(1 / (id - 3500)) from t'), { code: 'division_by_zero' })
  await cluster.until(() => runningFragments(cluster) === 0, '1s')
})

test('a node that is lost before the first row causes a retry', async () => {
  const losingNode = async <T>(run: (db: Queryable) => Promise<T>): Promise<T> => {
    await using cluster = await start()
    cluster.delay('10ms')
    const busy = () => cluster.alive.find((node) => node !== 3 && fragmentsOn(cluster, node).size > 0)
    const result = run(cluster.connect(3))
    await cluster.until(() => busy() !== undefined)
    await cluster.crash(busy()!)
    return await result
  }
  assert.deepEqual((await losingNode((db) => db.query(total))).rows, [{ n: rows, sum: rows * 10 }])
  assert.match(await losingNode((db) => plan(db, total)), /Ran Locally/)
})

test('a slow client holds the fragments back, and a node that is lost then causes an error', async () => {
  await using cluster = await start()
  await using tx = await cluster.connect(3).begin()
  await tx.query('set local lattice.distributed_execution = broadcast')
  await tx.query(`declare c cursor for ${large}`)
  await tx.query('fetch 1 from c')
  await cluster.advance('30s')
  const waiting = cluster.alive.filter((node) => node !== 3 && fragmentsOn(cluster, node).size > 0)
  const buffered = waiting.flatMap((node) =>
    [...fragmentsOn(cluster, node).values()].map(({ run }) => (run as FragmentRun).outflow.bufferedBytes),
  )
  assert.ok(
    buffered.some((bytes) => bytes >= knobs.fragmentOutputBytes) &&
      buffered.every((bytes) => bytes < knobs.fragmentOutputBytes + 200),
    String(buffered),
  )
  await cluster.crash(waiting[buffered.findIndex((bytes) => bytes >= knobs.fragmentOutputBytes)])
  await assert.rejects(tx.query('move all in c'), { code: 'connection_failure', message: /part of the query on node/ })
})

test('cancellation reaches every fragment, and so does the loss of the gateway', async () => {
  await using cluster = await start()
  cluster.delay('10ms')
  for (const [mode, sql] of [
    ['broadcast', large],
    ['shuffle', large],
    ['broadcast', 'select (select count(*) from t join u using (k))'],
  ]) {
    await using tx = await cluster.connect(3).begin()
    await tx.query(`set local lattice.distributed_execution = ${mode}`)
    const abort = new AbortController()
    const failed = assert.rejects(tx.query(sql, [], { signal: abort.signal }), { code: 'query_canceled' })
    await cluster.until(() => runningFragments(cluster) >= 3)
    abort.abort()
    await failed
    await cluster.until(() => runningFragments(cluster) === 0, '100ms')
  }
  const tx = await cluster.connect(3).begin()
  await tx.script(`declare c cursor for ${large}; fetch 1 from c`)
  await cluster.crash(3)
  assert.ok(runningFragments(cluster) > 0)
  await cluster.until(() => runningFragments(cluster) === 0, '11s')
})

test('a shuffle with one key spills on the node that gets all rows', async (t) => {
  await using cluster = await start(
    'create table skewed (id int primary key, k int, pad text)',
    "insert into skewed select i, 7, repeat('y', 500) || i from generate_series(1, 3000) i",
    "update t set k = 8, pad = repeat('x', 500) where id > 2",
    'update t set k = 7 where id = 1',
  )
  await using tx = await cluster.connect(2).begin()
  await tx.script(`set local lattice.distributed_execution = shuffle; set local work_mem = '64kB'`)
  const sql = 'select count(*)::int, max(length(s.pad || t.pad))::int from t join skewed s using (k)'
  const create = t.mock.method(DiskSpill.prototype, 'create')
  assert.deepEqual((await tx.query(sql)).rows, [{ count: 3000, max: 604 }])
  assert.ok(create.mock.callCount() > 0)
  const text = await plan(tx, sql)
  assert.match(text, /Shuffle Scan on s \(actual rows=3000/)
})

for (const mode of ['off', 'on']) {
  test(`reads behind a barrier see every acknowledged transfer, and no half of one (distribution ${mode})`, async () => {
    await using cluster = await start('analyze')
    const writer = cluster.connect(2)
    const heavy =
      'select sum(v)::int as sum, max(v)::int as most from t, generate_series(1, 1) where (select count(*) from t a join t b using (k)) > 0'
    const sql = mode === 'on' ? 'select sum(v)::int as sum, max(v)::int as most from t' : heavy
    for (let round = 1; round <= scaled(5, 10); round++) {
      const reader = 1 + (round % 5)
      const lag = cluster.slow(
        reader,
        cluster.nodes.filter((node) => node !== reader),
        '2ms',
      )
      cluster.disk(reader).slow('40ms')
      await writer.query('update t set v = v + case id when 1 then 1 else -1 end where id in (1, 3500)')
      const racing = writer.query('update t set v = v + case id when 1500 then -1 else 1 end where id in (1500, $1)', [
        2000 + round,
      ])
      await using tx = await cluster.connect(reader).begin()
      await tx.query(`set local lattice.distributed_execution = ${mode}`)
      assert.deepEqual((await tx.query(sql)).rows, [{ sum: rows * 10, most: 10 + round }], `round ${round}`)
      await racing
      lag.heal()
      cluster.disk(reader).slow('0ms')
    }
  })
}

test('fragments skip the dropped chunks of a time-series table', async () => {
  await using cluster = await splitCluster(
    [
      "create table m (ts timestamptz primary key, v int) with (time_column = 'ts')",
      "insert into m select timestamptz '2001-01-01Z' + i * interval '1 hour', 1 from generate_series(0, 239) i",
      'alter database lattice set lattice.distributed_execution = on',
    ],
    [['m'], ['m', '2001-01-03Z'], ['m', '2001-01-06Z'], ['m', '2001-01-09Z']],
  )
  const db = cluster.connect(4)
  await db.query("select lattice_drop_chunks('m', '2001-01-05Z')")
  const query = 'select count(*)::int from m where v > 0 group by v'
  assert.deepEqual((await db.query(query)).rows, [{ count: 6 * 24 }])
  assert.match(await plan(db, query), /Node \d: rows/)
})

test('distributed queries skip expired rows', async () => {
  await using cluster = await start(
    "alter table t set (ttl = '1 day')",
    "update t set expires_at = now() + interval '1 minute' where id % 4 = 0",
  )
  const count = async () => (await cluster.connect(4).query(total)).rows[0].n
  assert.equal(await count(), rows)
  await cluster.connect(1).query('update t set expires_at = now() where id % 4 = 0')
  assert.equal(await count(), (rows * 3) / 4)
})

test('values that the gateway computes keep their collation', async () => {
  await using cluster = await start(
    'create domain english as text collate "en-x-icu"',
    "create table bound as select 'Y'::english::text as w",
  )
  const db = cluster.connect(4)
  for (const bound of ['(select w from bound)', `(select 'Y' collate "en-x-icu")`, "upper('y'::english)"])
    assert.deepEqual(
      (await db.query(`select count(*)::int as n from t where pad < ${bound}`)).rows,
      [{ n: rows }],
      bound,
    )
})
