/** A read that begins after a two-phase commit sees it on a participant that has not resolved it yet. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'
import { Uncertainty } from '../../src/transaction/partitions/reads/uncertainty.ts'

const [anchor, participant, third] = [1, 2, 3]

/** Each node leads one partition of `t`. Keys 1, 1001 and 2001 lie on nodes 1, 2 and 3. */
async function start(readLeases = 'off') {
  const cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).query(`alter system set lattice.read_leases = ${readLeases}`)
  await cluster.connect(1).script(`create table t (k int primary key, v int, pad text);
    insert into t select i, 0 from generate_series(1, 3000) i; analyze t;
    alter database lattice set lattice.distributed_execution = off`)
  for (const key of [1000, 2000]) await cluster.splitAt('t', key)
  const all = await cluster.partitionsOf()
  for (const [at, { id }] of (await cluster.partitionsOf('t')).entries())
    await cluster.transferPartition(
      all.findIndex((one) => one.id === id),
      at + 1,
    )
  // A new lease starts ahead of the wall clock.
  await cluster.advance('5s')
  return cluster
}

const reads = {
  'point read': 'select v from t where k = 1001',
  'short scan': 'select max(v) as v from t where k between 1001 and 1002',
  'scan behind a barrier': 'select max(v) as v from t, generate_series(1, 20) where k > 1000',
}
const write = 'update t set v = v + 1 where k in (1, 1001)'

for (const [name, read] of Object.entries(reads)) {
  test(`the participant's clock is behind the commit timestamp: ${name}`, async () => {
    await using cluster = await start()
    for (const node of cluster.nodes) await cluster.connect(node).query(read)
    cluster.skew(anchor, '400ms')
    cluster.slow(anchor, participant, '200ms')
    cluster.slow(third, participant, '10ms')
    await cluster.connect(third).query(write)
    assert.deepEqual((await cluster.connect(participant).query(read)).rows, [{ v: 1 }])
  })

  // REPEATABLE READ takes a certain snapshot. A single statement has an uncertainty interval.
  for (const isolation of ['repeatable read', 'read committed'] as const)
    test(`the snapshot is behind the prepare: ${name}, ${isolation}`, async () => {
      await using cluster = await start()
      for (const node of cluster.nodes) await cluster.connect(node).query(read)
      cluster.skew(participant, '400ms')
      cluster.disk(third).slow('200ms')
      cluster.slow(anchor, participant, '10ms')
      await cluster.connect(anchor).query(write)
      await using tx = await cluster.connect(third).begin({ isolation })
      await tx.query('select v from t where k = 2001')
      const text = `select (${read}) as v from t own where own.k = 2001`
      assert.deepEqual((await tx.query(isolation === 'read committed' ? text : read)).rows, [{ v: 1 }])
    })
}

test('under a read lease, a follower reads a commit above the newest write that it knew of', async () => {
  await using cluster = await start('on')
  const read = reads['point read']
  await cluster.connect(third).query(write)
  await cluster.connect(third).query(read)
  await cluster.advance('300ms')
  cluster.skew(anchor, '400ms')
  cluster.slow(anchor, participant, '200ms')
  cluster.slow(third, participant, '10ms')
  await cluster.connect(third).query(write)
  assert.deepEqual((await cluster.connect(third).query(read)).rows, [{ v: 2 }])
})

test('a follower waits for a resolve that is applied in slices', async () => {
  await using cluster = await start()
  const read = reads['scan behind a barrier']
  await cluster.connect(anchor).query(read)
  cluster.disk(anchor).slow('20ms')
  await cluster.connect(anchor).query(`update t set v = 1, pad = repeat(md5(k::text), 10) where k < 2000`)
  assert.deepEqual((await cluster.connect(anchor).query(read)).rows, [{ v: 1 }])
})

test('forgetting old commits never narrows the uncertainty interval', () => {
  const uncertainty = new Uncertainty()
  for (let i = 1; i <= 3000; i++) uncertainty.noteCommit(10 * i, 10 * i + 5)
  for (let i = 1; i <= 3000; i++) assert.ok(uncertainty.limit(10 * i, 1e9, 10 * i) >= 10 * i + 5)
  assert.equal(uncertainty.limit(29_996, 1e9, 29_996), 29_996)
  assert.equal(uncertainty.limit(29_991, 29_993, 29_991), 29_993)
})
