/** Sequences of faults that random seeds rarely produce. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { RingController } from '../../../src/node/cluster/ring-controller.ts'
import { SimNodes } from '../swarm/sim-nodes.ts'

async function scenario(count: number, body: (nodes: SimNodes) => Promise<void>): Promise<void> {
  const nodes = new SimNodes('scenario', { count })
  await nodes.world.run(async () => {
    await nodes.start()
    await body(nodes)
  })
  assert.deepEqual(nodes.fatal, [])
}

test('a gateway that resumes after another node has delivered its outbox entry does not deliver it again', () =>
  scenario(3, async (nodes) => {
    const { client, opened } = nodes.nodes[1]
    await client!.script(`
      create table ledger (id int primary key);
      create table hits (k int primary key, n bigint) with (replication = 'quorum', "merge.n" = 'counter')`)
    await client!.query('insert into hits values (1, 0)')
    const { outbox } = opened!.quorum
    const deliver = outbox.deliver.bind(outbox)
    outbox.deliver = async (entry, committed) => {
      outbox.deliver = deliver
      await nodes.sleep(30_000)
      return await deliver(entry, committed)
    }
    await client!.script('insert into ledger values (1); update hits set n = n + 1 where k = 1')
    assert.deepEqual((await client!.query('select n::int from hits')).rows, [{ n: 1 }])
  }))

/** Starts to decommission a live node with the only copy of some rows, and cuts it off until it is declared dead. */
async function interruptDecommission(nodes: SimNodes): Promise<() => Promise<number>> {
  const [first, , , leaving] = nodes.nodes
  await first.client!.query("create table t (id int primary key) with (replication = 'quorum', replicas = 1)")
  await first.client!.query('insert into t select generate_series(1, 100)')
  leaving.leaving = true
  // The rows must not move before the node is cut off.
  const held = mock.method(RingController.prototype, 'run', async () => {})
  await first.decommissioning!.start(leaving.id)
  for (const { host } of nodes.nodes.slice(0, 3)) nodes.world.internet.cut(host, leaving.host)
  held.mock.restore()
  await nodes.sleep(20_000)
  assert.equal(first.opened!.opened.membership.get(leaving.id)!.state, 'dead')
  return async () => {
    await first.decommissioning!.start(leaving.id)
    assert.ok(await nodes.until(() => first.opened!.opened.membership.get(leaving.id)!.state === 'left', 60_000))
    return (await first.client!.query('select id from t')).rows.length
  }
}

test('a node that becomes unreachable while it is decommissioned keeps its rows until it returns', () =>
  scenario(4, async (nodes) => {
    const finish = await interruptDecommission(nodes)
    nodes.world.internet.heal()
    await nodes.sleep(10_000)
    assert.equal(await finish(), 100)
  }))

test('decommissioning it again while it is dead gives its rows up', () =>
  scenario(4, async (nodes) => {
    const finish = await interruptDecommission(nodes)
    assert.ok((await finish()) < 100)
  }))

const hourMicros = 3_600_000_000

test('a clock that is ahead while a repair round starts does not seal the future', () =>
  scenario(3, async (nodes) => {
    const [{ io, opened }, { client }] = nodes.nodes
    await client!.query("create table t (id int primary key) with (replication = 'quorum')")
    await client!.query('insert into t values (1)')
    assert.ok(await nodes.until(() => opened!.quorum.node.stats.repairRounds > 0, 20_000))
    await nodes.sleep(4_800)
    io.clock.wallOffsetMicros = hourMicros
    await nodes.sleep(2_500)
    io.clock.wallOffsetMicros = 0
    await nodes.sleep(8_000)
    await client!.query('insert into t values (2)')
  }))

test("once a node's clock is corrected, its writes no longer override later ones", () =>
  scenario(3, async (nodes) => {
    const [{ client }, wrong] = nodes.nodes
    await client!.query("create table t (id int primary key, v text) with (replication = 'quorum')")
    await wrong.client!.query("insert into t values (1, 'before')")
    wrong.io.clock.wallOffsetMicros = hourMicros
    wrong.opened!.quorum.node.clock.next()
    wrong.io.clock.wallOffsetMicros = 0
    await nodes.sleep(2_000)
    await wrong.client!.query("insert into t values (2, 'earlier')")
    await nodes.sleep(1_000)
    await client!.query("insert into t values (2, 'later')")
    assert.deepEqual((await client!.query('select v from t where id = 2')).rows, [{ v: 'later' }])
  }))
