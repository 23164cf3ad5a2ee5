import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { DbError } from '../base/index.ts'
import { transact } from '../transaction/transact.ts'
import { simCluster } from './index.ts'

test('a commit outlasts write stalls that each end in a gap of the lease', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).query('create table t (id int primary key)')
  await cluster.splitAt('t')
  const leader = await cluster.leaderOf('t')
  const { engine, store, host } = cluster.opened(leader).opened
  const tx = await cluster.connect((leader % 3) + 1).begin()
  await tx.query('insert into t values (1), (2)')
  let [stalls, gapEnd] = [0, 0]
  for (const replica of host.replicas.values()) {
    const holdsLease = replica.holdsLease.bind(replica)
    replica.holdsLease = (at) => cluster.now >= gapEnd && holdsLease(at)
  }
  Object.defineProperty(engine, 'stalled', { get: () => stalls < 3 && cluster.now >= gapEnd })
  engine.unstalled = async () => {
    const stall = stalls
    await new Promise<void>((done) => store.io.tasks.after(4_000, done))
    stalls = Math.max(stalls, stall + 1)
    gapEnd = cluster.now + 100
  }
  await tx.commit()
  assert.equal(stalls, 3)
  assert.deepEqual(await cluster.connect(1).sql`select id from t order by 1`, [{ id: 1 }, { id: 2 }])
})

test('a commit validates more cold rows than the block cache holds without reading them again', async (t) => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const db = cluster.connect(1)
  await db.query("create table t (id int primary key, v text) with (compression = 'none')")
  await db.query("insert into t select generate_series(1, 700), repeat('x', 8000)")
  const { engine } = cluster.opened(1).opened
  await Promise.all([engine.flush(), cluster.advance('5s')])
  await using tx = await db.begin()
  await tx.query('delete from t')
  const get = engine.get.bind(engine)
  let reads = 0
  t.mock.method(engine, 'get', (...given: Parameters<typeof get>) => {
    if (++reads > 2000) throw new DbError('query_canceled', 'the rows are read again and again')
    return get(...given)
  })
  await tx.commit()
  assert.deepEqual(await db.sql`select id from t`, [])
})

for (const isChanged of [false, true])
  test(`validation ends although its blocks exceed the cache, ${isChanged ? 'with' : 'without'} a conflict`, async () => {
    await using cluster = await simCluster({ nodes: 1, seed: 1 })
    const { engine, store } = cluster.opened(1).opened
    const keys = Array.from({ length: 8 }, (_, i) => Uint8Array.of(0x7f, 0, 0, 0, i))
    const write = (key: Uint8Array) =>
      Promise.all([transact(store, (tx) => tx.put(key, randomBytes(900_000))), cluster.advance('1s')])
    for (const key of keys) await write(key)
    const at = store.clock.next()
    if (isChanged) await write(keys[7])
    await Promise.all([engine.flush(), cluster.advance('5s')])
    const get = engine.get.bind(engine)
    let reads = 0
    engine.get = (...given) => {
      if (++reads > 500) throw new DbError('query_canceled', 'the blocks are read again and again')
      return get(...given)
    }
    const checks = { keys: keys.map((key) => ({ key, at })), spans: [], tails: [] }
    const request = { owner: { node: 1, session: 0 }, transaction: 0, upTo: store.clock.next(), wait: true, checks }
    const validated = store.leaseholder.validator.validate(request)
    await Promise.all([
      isChanged ? assert.rejects(validated, { code: 'serialization_failure' }) : validated,
      cluster.advance('5s'),
    ])
  })
