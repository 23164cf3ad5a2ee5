/**
 * Sequential round trips per statement at a node that holds no lease, Raft's included, as an ordinary role. Results must
 * equal a standalone node's. `UPDATE=1` rewrites round-trips.out; the limits hold regardless.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { type Client, open } from '../../../src/client/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { SimSocket } from '../../../src/testing/sim-network.ts'
import { RequestBatch } from '../../../src/transaction/partitions/request-batch.ts'
import { Prefetcher } from '../../../src/transaction/prefetcher.ts'
import { countTrips } from './count-trips.ts'
import { gateway, splitAround } from './placement.ts'
import { type Case, cases, compared, schema, splits } from './statements.ts'

async function prepare(db: Client): Promise<void> {
  await db.script('create extension vector; create role app; grant create on schema public to app')
  await db.script(`set role app; ${schema}`)
}

async function resultOf(db: Client, { run }: Case): Promise<unknown> {
  if (typeof run !== 'string') return run(db)
  const { rows, rowCount } = await db.query(run)
  return [rowCount, rows.map((row) => JSON.stringify(row)).sort()]
}

const digest = `select ${compared.map((name) => `(select sum(hashtext(r::text)) from ${name} r) as ${name}`)}`

test('round trips with one partition and with eight, and under a read lease', async () => {
  await using alone = await open(':memory:')
  await prepare(alone)
  const expected = []
  for (const one of cases) {
    if (one.before) await alone.script(one.before)
    expected.push(await resultOf(alone, one))
  }
  const counts = cases.map((): number[] => [])
  for (const [places, readLeases] of [
    [[], 'off'],
    [splits, 'off'],
    [[], 'on'],
  ] as const) {
    // The delay that counts round trips must not pass for a distance between regions.
    const localities = Array(3).fill('region=one')
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m', localities })
    const db = cluster.connect(gateway)
    // Otherwise busy partitions would split, and their leases would follow the only client.
    for (const name of ['auto_split', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
    await db.query(`alter system set lattice.read_leases = ${readLeases}`)
    await prepare(db)
    await splitAround(cluster, places)
    for (const [i, one] of cases.entries()) {
      if (one.before) await db.script(one.before)
      await cluster.advance('200ms')
      let result: unknown
      counts[i].push(await countTrips(cluster, async () => (result = await resultOf(db, one))))
      assert.deepEqual(result, expected[i], one.name)
    }
    assert.deepEqual((await db.query(digest)).rows, (await alone.query(digest)).rows)
    const leaders = (await cluster.partitionsOf()).map((partition) => partition.leader)
    assert.deepEqual(leaders, places.length === 0 ? [1] : [1, 2, 1, 2, 1, 2, 1, 2])
  }
  const line = (name: string, cells: readonly unknown[]) =>
    `${name.padEnd(40)}${cells.map((n) => String(n).padStart(5)).join('')}\n`
  const table =
    line('partitions', [1, 8, 1]) +
    line('read lease', ['no', 'no', 'yes']) +
    cases.map(({ name }, i) => line(name, counts[i])).join('')
  const file = new URL('round-trips.out', import.meta.url)
  if (process.env.UPDATE !== undefined) writeFileSync(file, table)
  const over = cases.filter(({ limit = 12 }, i) => Math.max(...counts[i]) > limit)
  assert.deepEqual(
    over.map(({ name }) => name),
    [],
    table,
  )
  assert.equal(table, readFileSync(file, 'utf8'))
})

test('planted: without prefetching, the count shows a request per row', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(gateway)
  await db.query('create table t (id int primary key)')
  t.mock.getter(RequestBatch.prototype, 'locksRemotely', () => false)
  assert.ok((await countTrips(cluster, () => db.query('insert into t select generate_series(1, 50)'))) > 50)
})

test('under a read lease, only locks need dry runs, and an optimistic run saves a round trip', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, localities: Array(3).fill('region=one') })
  const db = cluster.connect(gateway)
  await db.script('create table t (id int primary key, n int); insert into t select i, i from generate_series(1, 50) i')
  await db.query('select from t')
  await cluster.advance('200ms')
  const { mock } = t.mock.method(Prefetcher.prototype, 'start')
  const lookups = 'select x.id from t x where x.n = (select n from t y where y.id = x.n)'
  await db.query(lookups)
  assert.equal(mock.callCount(), 0)
  await db.query(`insert into t select 50 + id from (${lookups}) found`)
  assert.equal(mock.callCount(), 1)
  const update = () => countTrips(cluster, () => db.query('update t set n = 0 where id = 1'))
  await cluster.advance('200ms')
  assert.equal(await update(), 2)
  setKnobs({ optimisticRuns: false })
  t.after(() => setKnobs())
  await cluster.advance('200ms')
  assert.equal(await update(), 3)
})

test('a commit costs each follower one socket write in each direction', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create table t (id int primary key)')
  const { mock } = t.mock.method(SimSocket.prototype, 'write')
  for (let id = 0; id < 100; id++) {
    await db.query('insert into t values ($1)', [id])
    await cluster.advance('1ms')
  }
  // Heartbeats and gossip add some. Commit notices of their own would add 400.
  assert.ok(mock.callCount() < 500, `${mock.callCount()} writes`)
})
