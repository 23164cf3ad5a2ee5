/** The parts that bound a node's peers and messages in a large cluster. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Balancer } from '../../src/client/connection/balancer.ts'
import { KeyRoutes, keyRoutesQuery } from '../../src/client/connection/key-routes.ts'
import { SessionClient } from '../../src/client/session/session-client.ts'
import {
  assignCopysets,
  serviceBroadcast,
  serviceTransaction,
  slotOfNode,
  slotOfProcess,
} from '../../src/cluster/index.ts'
import { takenIds } from '../../src/node/pool/node-ids.ts'
import { grownSplitBytes } from '../../src/node/pool/pool-map.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { grantOperation } from '../../src/transaction/index.ts'
import { parseConnectionString } from '../../src/wire/pg-client/connection-string.ts'
import { eventually, partitionsOf } from './scenario.ts'

const hostOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.host

test('copysets span the zones, and a join or a removal changes few of them', () => {
  const nodes = Array.from({ length: 100 }, (_, i) => ({ nodeId: i + 1, locality: { zone: `${Math.floor(i / 34)}` } }))
  assert.deepEqual(assignCopysets([], nodes.slice(0, 11)), [])
  const sets = assignCopysets([], nodes)
  assert.equal(new Set(sets.flat()).size, 100)
  for (const set of sets) {
    assert.ok(set.length >= 6 && set.length < 12, `${set}`)
    assert.equal(new Set(set.map((node) => nodes[node - 1].locality.zone)).size, 3)
  }
  assert.deepEqual(assignCopysets(sets, nodes), sets)
  const changed = (next: number[][]) => next.filter((set) => !sets.some((old) => `${old}` === `${set}`)).length
  assert.equal(changed(assignCopysets(sets, [...nodes, { nodeId: 101, locality: { zone: '0' } }])), 1)
  assert.ok(changed(assignCopysets(sets, nodes.slice(1))) <= 2)
})

test('partitions settle inside copysets, evenly, and stay after a restart', async () => {
  await using cluster = await simCluster({ nodes: 12 })
  await cluster.connect(1).script('create table t (id int primary key); alter system set lattice.auto_merge = off')
  for (let id = 1; id < 24; id++) await cluster.splitAt('t', id)
  const copysets = () => cluster.opened(1).opened.controller.map.copysets
  const homes = async () =>
    (await partitionsOf(cluster)).map(({ replicas }) =>
      copysets().findIndex((set) => replicas.every((n) => set.includes(n))),
    )
  await eventually(cluster, 120, async () => {
    const all = await homes()
    return !all.includes(-1) && [0, 1].every((home) => all.filter((one) => one === home).length >= 11)
  })
  const [sets, before] = [copysets(), await homes()]
  await Promise.all(cluster.nodes.map((node) => cluster.kill(node)))
  await Promise.all(cluster.nodes.toReversed().map((node) => cluster.restart(node)))
  await cluster.advance('15s')
  assert.deepEqual([copysets(), await homes()], [sets, before])
})

test('a client finds the leaseholder of an integer, text or uuid key, if it may read the table', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(1)
  const uuid = (digit: string) => `${digit.repeat(8)}-0000-0000-0000-000000000000`
  const tables = [
    ['bigint', [-5, 2 ** 40], [-6, -5, 2 ** 40 - 1, 2 ** 40]],
    ['text', ['g', 'é'], ['f', 'ga', 'z', 'éa']],
    ['uuid', [uuid('4'), uuid('c')], [uuid('3'), uuid('5'), uuid('B'), uuid('D')]],
  ] as const
  const ask = async (text: string) => (await db.query(keyRoutesQuery, [text], { arrays: true })).rows[0][0]
  for (const [type, bounds, keys] of tables) {
    await db.query(`create table t_${type} (v int, id ${type} primary key)`)
    for (const bound of bounds) await cluster.splitAt(`t_${type}`, bound)
    const all = await cluster.partitionsOf()
    for (const node of [1, 2, 3]) await cluster.transferPartition(all.length - 4 + node, node)
    await cluster.advance('2s')
    const nodes = await db.sql`select sql_address from lattice_nodes order by node_id`
    for (const text of [
      `select v from t_${type} where v > $1 and id = $2`,
      `update t_${type} set v = $1 where $2 = id`,
      `insert into t_${type} values ($1, $2)`,
    ]) {
      const json = await ask(text)
      const routes = new KeyRoutes(hostOf(cluster, 1).io.clock, async () => json)
      await cluster.advance('1ms')
      for (let i = 0; i < 100; i++) routes.addressFor(text, [0, keys[0]])
      await cluster.advance('1ms')
      const expected = [0, 1, 1, 2].map((i) => nodes[i].sql_address)
      assert.deepEqual(
        keys.map((key) => routes.addressFor(text, [0, key])),
        expected,
        text,
      )
    }
  }
  assert.equal(await ask('select v from t_uuid where id > $1'), null)
  await db.script('create role guest; grant insert on t_uuid to guest; set role guest')
  assert.equal(await ask('insert into t_uuid values ($1, $2)'), null)
})

test('a client with discovery sends single-key statements to their leaseholder', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script('create table t (id int primary key); insert into t values (0), (1), (2)')
  for (const id of [1, 2]) await cluster.splitAt('t', id)
  for (const id of [0, 1, 2]) await cluster.transferPartition(id, id + 1)
  await cluster.advance('2s')
  const { io } = hostOf(cluster, 1)
  const balancer = new Balancer(io, parseConnectionString('postgres://lattice@node1:7432/lattice?sslmode=disable'), {})
  const client = new SessionClient({
    io,
    balancer,
    connect: () => balancer.connect(),
    maxSessions: 6,
    onClose: async () => {},
  })
  const nodes: number[] = []
  const reading = (async () => {
    await balancer.refresh()
    for (let i = 0; i < 300; i++) {
      const [{ pid }] = await client.sql`select pg_backend_pid() as pid from t where id = ${(i * i) % 3}`
      nodes.push(slotOfProcess(pid) - 1 - ((i * i) % 3))
    }
    await client.close()
  })()
  await Promise.all([reading, cluster.advance('5s')])
  assert.deepEqual(new Set(nodes.slice(150)), new Set([0]))
})

test('a follower stays current through a relay while its link to the leader is down', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).query('create table t (id int primary key)')
  const applied = () => new Set(cluster.nodes.map((node) => [...hostOf(cluster, node).replicas.values()][0].applied))
  await cluster.transferLeader('t', 1)
  const relayed = (): number => cluster.nodes.filter((node) => hostOf(cluster, node).transport.isBypassed(3)).length
  {
    using _out = cluster.cutOneWay(1, 3)
    using _in = cluster.cutOneWay(3, 1)
    await cluster.advance('6s')
    await cluster.connect(3).query('insert into t values (1)')
    await cluster.advance('300ms')
    assert.equal(await cluster.leaderOf('t'), 1)
    assert.deepEqual([applied().size, relayed()], [1, 1])
  }
  await cluster.until(() => relayed() === 0)
  for (let i = 0; i < 20; i++) {
    await cluster.advance('170ms')
    assert.equal(relayed(), 0, 'the detour has ended for good')
  }
})

test('DDL and catalog leases reach another region through its leader', async () => {
  const localities = Array.from({ length: 10 }, (_, i) => `region=${i < 5 ? 'east' : 'west'}`)
  await using cluster = await simCluster({ nodes: 10, localities })
  await cluster.connect(1).query('create table t (id int primary key)')
  await cluster.advance('25s')
  const { controller, membership } = cluster.opened(1).opened
  const home = membership.get(controller.map.controller)!.locality.region
  const leader = controller.regionLeaders.get(home === 'east' ? 'west' : 'east')!
  const members = cluster.nodes.filter((node) => membership.get(node)!.locality.region !== home && node !== leader)
  let direct = 0
  for (const node of [controller.map.controller, ...members]) {
    const { transport } = cluster.opened(node).opened
    const { request } = transport
    transport.request = (to, service, ...rest) => {
      if (
        members.includes(node)
          ? service === serviceTransaction && rest[0][0] === grantOperation.code
          : service === serviceBroadcast && members.includes(to)
      )
        direct++
      return request.call(transport, to, service, ...rest)
    }
  }
  await cluster.advance('5s')
  const db = cluster.connect(controller.map.controller)
  await db.query('create view v as select 1 as n')
  assert.equal(direct, 0)
  assert.deepEqual(await cluster.connect(members[0]).sql`select n from v`, [{ n: 1 }])
  // A node that misses the DDL must not have its lease renewed.
  const missing = cluster.opened(leader).opened.transport
  const { request } = missing
  missing.request = (to, service, ...rest) =>
    request.call(missing, service === serviceBroadcast ? 0xffff : to, service, ...rest)
  await db.query('create or replace view v as select 2 as n')
  for (const node of members) assert.deepEqual(await cluster.connect(node).sql`select n from v`, [{ n: 2 }])
  await cluster.kill(leader)
  await db.query('create or replace view v as select 3 as n')
  for (const node of members) assert.deepEqual(await cluster.connect(node).sql`select n from v`, [{ n: 3 }])
})

test('node ids go on beyond 2,047, and members never share process ids', () => {
  const members = [
    { nodeId: 1, state: 'alive' },
    { nodeId: 2, state: 'left' },
  ]
  assert.deepEqual([2, 3, 2048, 2049].map(takenIds(members as never)), [true, false, true, false])
  assert.deepEqual([0, 1, 2047, 2048, 2049].map(slotOfNode), [0, 1, 2047, 1, 2])
})

test('the split size grows with the data on a node', () => {
  const GiB = 2 ** 30
  assert.deepEqual([0, 32 * GiB, 33 * GiB, 1024 * GiB, 2 ** 50].map(grownSplitBytes), [
    GiB / 16,
    GiB / 16,
    GiB / 8,
    2 * GiB,
    4 * GiB,
  ])
})
