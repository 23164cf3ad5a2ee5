/** Idle partitions on a simulated cluster. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ByteReader } from '../../src/encoding/index.ts'
import { PlanningViews } from '../../src/node/pool/planning-view.ts'
import { LoadSampler } from '../../src/replication/partitions/load-sampler.ts'
import { PartitionReplica } from '../../src/replication/partitions/partition-replica.ts'
import { simCluster } from '../../src/testing/index.ts'

async function idleCluster(partitions: number) {
  const cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  for (const name of ['auto_merge', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
  await db.query('create table t (id int primary key, v int)')
  await db.query(`insert into t select generate_series(1, ${partitions}), 0`)
  for (let id = 1; id <= partitions; id++) await cluster.splitAt('t', id)
  await cluster.advance('10s')
  const leader = (await cluster.partitionsOf('t')).at(-1)!.leader
  const hostOf = (node: number) => cluster.opened(node).opened.host
  const { id } = hostOf(leader).router.routes.findLast(({ partition }) => partition.end === undefined)!.partition
  assert.ok(![...hostOf(leader).idle.awake].some(({ partition }) => partition.id === id))
  return { cluster, leader, follower: (leader % 3) + 1, hostOf, id }
}

test('heartbeats do not visit idle partitions, whose closed timestamps still advance', async (t) => {
  const { cluster, follower, hostOf, id } = await idleCluster(50)
  await using _ = cluster
  const host = hostOf(follower)
  const closedAt = () => host.closed.closedAt(id, host.replicas.get(id)!.applied)
  const before = closedAt()
  const { mock } = t.mock.method(PartitionReplica.prototype, 'holdsLease')
  await cluster.advance('2s')
  const visited = new Set(mock.calls.map((call) => (call.this as PartitionReplica).partition.id))
  assert.ok(visited.size < 5, `${visited.size} partitions were visited`)
  assert.ok(closedAt() - before > 1_500_000)
  const { idle, replicas } = host
  assert.equal(idle.due('test').length, replicas.size)
  assert.ok(idle.due('test').length < 40)
  assert.equal(new Set([1, 2, 3].flatMap(() => idle.due('test'))).size, replicas.size)
})

test('the clock samples of a large cluster wake no replica', async () => {
  await using cluster = await simCluster({ nodes: 12, seed: 1 })
  await cluster.connect(1).query('create table t (id int primary key)')
  for (let id = 1; id < 12; id++) await cluster.splitAt('t', id)
  const hosts = cluster.nodes.map((node) => cluster.opened(node).opened.host)
  const awake = () =>
    hosts.flatMap(({ idle }) => [...idle.awake]).filter(({ partition }) => partition.end === undefined)
  await cluster.advance('60s')
  assert.ok(!hosts[0].heartbeats.isMesh)
  for (let second = 0; second < 10; second++) {
    await cluster.advance('1s')
    assert.equal(awake().length, 0)
  }
})

test('a write to an idle partition ends the closings of its old index', async () => {
  const { cluster, follower, hostOf, id } = await idleCluster(2)
  await using _ = cluster
  const host = hostOf(follower)
  const { applied } = host.replicas.get(id)!
  await cluster.connect(follower).query('update t set v = 1 where id = 2')
  const written = host.clock.last
  await cluster.advance('1s')
  assert.ok(host.replicas.get(id)!.applied > applied)
  assert.ok(host.closed.closedAt(id, applied) < written)
})

test('the idle leader of a partition steps down when it is cut off, and its followers elect another', async () => {
  const { cluster, leader, follower, hostOf, id } = await idleCluster(2)
  await using _ = cluster
  const { closings, replicas } = hostOf(leader)
  const closedCount = () => Buffer.from(closings.messageTo(99)).readUInt32BE(48)
  assert.ok(closedCount() > 0)
  cluster.cutOneWay(leader, [follower, (follower % 3) + 1])
  await cluster.until(() => !replicas.get(id)!.raft.leaseHolds())
  await cluster.advance('110ms')
  assert.equal(closedCount(), 0)
  await cluster.advance('5s')
  const serving = [1, 2, 3].filter((node) => hostOf(node).replicas.get(id)!.serving)
  assert.equal(serving.length, 1)
  assert.notEqual(serving[0], leader)
})

test('reports, plans and read leases do not visit idle partitions', async (t) => {
  const { cluster, leader, follower, hostOf, id } = await idleCluster(150)
  await using _ = cluster
  const read = () => cluster.connect(follower).query('select v from t where id = 150')
  await read()
  await cluster.advance('40s')
  await read()
  await cluster.advance('200ms')
  const spies = [
    t.mock.method(LoadSampler.prototype, 'measure'),
    t.mock.method(PlanningViews.prototype, 'next'),
    t.mock.method(PartitionReplica.prototype, 'leaseCeiling'),
  ]
  await cluster.advance('6s')
  assert.ok(hostOf(follower).readLeases.from(leader)?.isWhole)
  const [measured, rounds, leased] = spies.map(({ mock }) => mock.callCount())
  // Visiting all would take 900 measurements, 12 rounds and 9,000 checks.
  assert.ok(measured < 250 && rounds <= 6 && leased < 900, `${measured}, ${rounds} and ${leased}`)
  for (let i = 0; i < 300; i++) await read().then(() => cluster.advance('10ms'))
  const loadOf = () => hostOf(leader).replicas.get(id)!.load.rate!
  assert.ok(loadOf() > 30 && [...cluster.opened(leader).opened.controller.busyReplicas].length < 4)
  await cluster.advance('60s')
  assert.equal(loadOf(), 0)
})

test('an extension names a partition that was written while earlier messages were lost', async (t) => {
  const { cluster, leader, follower, hostOf, id } = await idleCluster(2)
  await using _ = cluster
  const host = hostOf(follower)
  await cluster.connect(follower).query('select v from t where id = 2')
  await cluster.advance('250ms')
  t.mock.method(host.readLeases, 'receiveClosing', (_leader: number, read: ByteReader) => {
    read.at += 24
    read.at += 4 + 12 * Buffer.from(read.bytes).readUInt32BE(read.at)
  })
  await cluster.connect(leader).query('update t set v = 1 where id = 2')
  await cluster.advance('200ms')
  const replica = host.replicas.get(id)!
  assert.equal(host.readLeases.from(leader)!.partitions.get(replica)!.index, replica.applied)
})
