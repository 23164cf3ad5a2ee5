/** Joins, identifiers, heartbeats and the loss of the catalog's majority in larger clusters. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { channelGossip } from '../../src/cluster/index.ts'
import { sealEntry } from '../../src/cluster/info.ts'
import { Decommissioning } from '../../src/node/cluster/decommission.ts'
import { leavingKey } from '../../src/node/pool/pool-map.ts'
import { simCluster } from '../../src/testing/index.ts'
import { finish } from '../sim/replicas/replicas.ts'
import { eventually } from './scenario.ts'

test('40 nodes join through one seed, each creates tables and unique ids, and idle nodes monitor few others', async () => {
  await using cluster = await simCluster({ nodes: 40 })
  const ids = new Set<string>()
  for (const node of [2, 21, 34, 40]) {
    const db = cluster.connect(node)
    await db.script(
      `create table t${node} (id int8 primary key default lattice_id(), n int); insert into t${node} (n) select generate_series(1, 500)`,
    )
    for (const { id } of await db.sql<{ id: string }>`select lattice_id() as id from generate_series(1, 100)`)
      ids.add(id)
  }
  assert.equal(ids.size, 400)
  assert.ok([...ids].every((id) => Number.isSafeInteger(Number(id)) && Number(id) > 0))
  await cluster.advance('8s')
  const monitored = cluster.nodes.map((node) => [...cluster.opened(node).opened.host.heartbeats.monitored].length)
  assert.ok(Math.max(...monitored) <= 6, `${monitored}`)
  assert.deepEqual(
    await cluster.connect(1).sql`select count(*)::int from lattice_nodes where identifiers > 10000 and state = 'write'`,
    [{ count: 40 }],
  )

  // A gateway that exchanges no heartbeats with the leader still fails over, and goes around a broken link.
  const leader = await cluster.leaderOf('t2')
  const replicas = [...(await cluster.replicasOf('t2')), ...(await cluster.replicasOf())]
  const gateway = cluster.nodes.findLast((node) => !replicas.includes(node))!
  const timed = async () => {
    const start = cluster.now
    assert.deepEqual(await cluster.connect(gateway).sql`select count(*)::int from t2`, [{ count: 500 }])
    return cluster.now - start
  }
  {
    using _cut = cluster.partition([gateway], [leader])
    assert.ok((await timed()) < 1_500)
  }
  await cluster.advance('3s')
  cluster.pause(leader)
  assert.ok((await timed()) < 1_500)
})

test('a node that has used its last identifier refills from a peer, also at its start', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const { identifiers, supply } = cluster.opened(3).opened
  await cluster.advance('3s')
  await Promise.all([cluster.opened(2).opened.supply.reclaim(3), cluster.advance('1s')])
  supply.maintain = async () => {}
  while (identifiers.size > 0)
    await cluster
      .until(() => {
        while (identifiers.next() !== undefined);
        return true
      })
      .then(() => cluster.advance('5ms'))
  await cluster.restart(3)
  await cluster.connect(3).query('create table t (id int primary key)')
  assert.ok(cluster.opened(3).opened.identifiers.size > 10_000)
})

test('the reserve of a removed node goes to the controller', async () => {
  await using cluster = await simCluster({ nodes: 4 })
  await cluster.advance('5s')
  await cluster.decommission(1)
  await eventually(
    cluster,
    20,
    async () => (await cluster.connect(2).sql`select from lattice_nodes where identifiers > 4e9`).length === 1,
  )
  assert.equal(await finish(cluster, cluster.opened(3).opened.supply.reclaim(1)), 0)
})

test('a node at a new address is a proposal until the catalog’s voters accept it', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const accepted = () =>
    cluster.log.filter(({ node, event }) => node === 3 && event === 'host-accepted').map(({ fields }) => fields.address)
  await cluster.restart(3)
  await cluster.settle()
  assert.deepEqual(accepted(), ['node3:7400'])
  await cluster.stop(3)
  // The voters refuse an address that another live node has.
  const voters = [1, 2].map((node) => cluster.opened(node).opened.membership)
  const ghost = { ...voters[0].get(3)!, nodeId: 9, state: 'alive' as const, host: 'moved' }
  cluster.readdress(3, 'moved')
  for (const voter of voters) voter.learn([ghost])
  await cluster.restart(3)
  const state = async () =>
    (await cluster.connect(1).sql<{ state: string }>`select state from lattice_nodes where node_id = 3`)[0].state
  await cluster.until(async () => (await state()) === 'proposal')
  await cluster.until(async () => (await state()) === 'write')
  assert.equal(voters[0].get(9)?.state, 'dead')
  assert.deepEqual(accepted(), ['node3:7400', 'moved:7400'])
})

test('a node with an unverified clock is inactive', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const state = async () =>
    (await cluster.connect(1).sql<{ state: string }>`select state from lattice_nodes where node_id = 3`)[0].state
  cluster.skew(3, '5s')
  await cluster.until(async () => (await state()) === 'inactive')
  cluster.skew(3, '0s')
  await cluster.until(async () => (await state()) === 'write')
})

test('corrupt gossip is dropped and counted', async () => {
  await using cluster = await simCluster({ nodes: 2 })
  const [from, to] = [1, 2].map((node) => cluster.opened(node).opened)
  const entry = sealEntry({ key: 'k', value: 'good', version: 1, node: 1 })
  const send = (info: unknown) =>
    from.transport.send(2, channelGossip, Buffer.from(JSON.stringify({ kind: 'gossip', members: [], info: [info] })))
  from.transport.send(2, channelGossip, Buffer.from('{"kind":'))
  send({ ...entry, value: 'evil' })
  send({ ...entry, size: 1 })
  send(sealEntry({ key: 'partition 7', value: 'AAAA', version: 1, node: 1 }))
  send(sealEntry({ key: 'host 1', value: { state: 'write' }, version: 2 ** 52, node: 1 }))
  await cluster.advance('50ms')
  assert.deepEqual([to.membership.garbage, to.membership.info('k'), to.membership.status(1)], [4, undefined, undefined])
  send(entry)
  await cluster.advance('5s')
  assert.equal(to.membership.info('k'), 'good')
  await cluster.connect(2).query('select * from lattice_nodes, lattice_partitions')
})

test('without the catalog’s majority, DDL stops and healthy tables go on', async () => {
  const localities = ['a', 'a', 'a', 'b', 'b', 'b'].map((region) => `region=${region}`)
  await using cluster = await simCluster({ nodes: 6, localities })
  await cluster.connect(1).script(`
    create table a (id int primary key, v int) with (regions = 'a', shards = 2);
    create table b (id int primary key, v int) with (regions = 'b', shards = 2);
    create index on a (v); create index on b (v);
    create view va as table a; create view vb as table b`)
  await eventually(
    cluster,
    60,
    async () => (await cluster.connect(1).sql`select from lattice_partitions where problem is not null`).length === 0,
  )
  await cluster.settle()
  const catalog = await cluster.replicasOf()
  const [lost, kept] = catalog.filter((node) => node <= 3).length === 3 ? [[1, 2, 3], 'b'] : [[4, 5, 6], 'a']
  for (const node of lost as number[]) await cluster.kill(node)
  await cluster.advance('10s')
  for (const node of cluster.alive) {
    const db = cluster.connect(node)
    const start = cluster.now
    await db.transaction(async (tx) => {
      await tx.query(`insert into ${kept} values ($1, 0), ($1 + 10, 0)`, [node])
      await tx.query(`update ${kept} set v = 1 where id = $1`, [node])
    })
    assert.ok(cluster.now - start < 100, `${cluster.now - start} ms`)
  }
  const db = cluster.connect(cluster.alive[0])
  assert.deepEqual((await db.query(`select count(*)::int, sum(v)::int from ${kept}`)).rows, [{ count: 6, sum: 3 }])
  for (const text of ['create table c (id int)', `table v${kept}`, `table ${kept === 'a' ? 'b' : 'a'}`])
    await assert.rejects(db.query(text), { sqlstate: '08006' }, text)
})

test('lattice_id() of two databases does not collide, so a dump can be restored', async () => {
  const firsts: bigint[] = []
  for (let i = 0; i < 2; i++) {
    await using db = await open(':memory:')
    const rows = await db.sql<{ id: string }>`select lattice_id() as id from generate_series(1, 3)`
    assert.deepEqual(
      rows.map(({ id }) => BigInt(id) - BigInt(rows[0].id)),
      [0n, 1n, 2n],
    )
    firsts.push(BigInt(rows[0].id))
  }
  assert.notEqual(firsts[0], firsts[1])
})

test('five nodes shrink to three, although the catalog had five replicas', async () => {
  await using cluster = await simCluster({ nodes: 5 })
  assert.equal((await cluster.replicasOf()).length, 5)
  await cluster.decommission(5)
  await cluster.decommission(4)
  assert.deepEqual((await cluster.replicasOf()).toSorted(), [1, 2, 3])
  await assert.rejects(cluster.decommission(3), { sqlstate: '55000' })
  await cluster.connect(2).query('create table t (id int primary key)')
})

test('a removal completes although the node that was asked leaves first', async () => {
  await using cluster = await simCluster({ nodes: 7 })
  await cluster.connect(7).script('create table t (id int primary key); insert into t values (1)')
  await Promise.all([1, 2, 3].map((node) => cluster.decommission(node)))
  assert.deepEqual(cluster.alive, [4, 5, 6, 7])
  assert.deepEqual(await cluster.connect(7).sql`select id from t`, [{ id: 1 }])
})

test('a removal completes although the node that was asked crashes', async () => {
  await using cluster = await simCluster({ nodes: 7 })
  const removal = cluster.decommission(2)
  await cluster.until(() => cluster.opened(1).opened.membership.get(2)?.state === 'draining')
  await cluster.advance('100ms')
  assert.equal(cluster.opened(1).opened.membership.get(2)?.state, 'draining')
  await cluster.crash(1)
  await removal
  assert.deepEqual(cluster.alive, [3, 4, 5, 6, 7])
})

test('a removal completes although the node that was asked crashes before it has gossiped the request', async (t) => {
  await using cluster = await simCluster({ nodes: 7 })
  const { membership } = cluster.opened(1).opened
  const { publish } = membership
  t.mock.method(membership, 'publish', (key, value) => key !== leavingKey(2) && publish.call(membership, key, value))
  const request = t.mock.method(Decommissioning.prototype, 'start')
  const removal = cluster.decommission(2)
  await request.mock.calls[0].result
  await cluster.crash(1)
  await removal
  assert.deepEqual(cluster.alive, [3, 4, 5, 6, 7])
})

test('a removal waits for a replacement that is still starting', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script('create table t (id int primary key); insert into t values (1)')
  await cluster.add()
  const state = await cluster.connect(1).sql`select state from lattice_nodes where node_id = 4`
  assert.notDeepEqual(state, [{ state: 'write' }])
  await cluster.decommission(3)
  assert.deepEqual((await cluster.replicasOf('t')).toSorted(), [1, 2, 4])
})
