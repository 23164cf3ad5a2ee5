/** Shared logs: partitions with one leader commit with one entry in their carrier's log. */
import assert from 'node:assert/strict'
import { beforeEach, test } from 'node:test'
import { probeCounts, setKnobs } from '../../src/base/index.ts'
import { spanOf } from '../../src/replication/index.ts'
import { messageTimeoutNow } from '../../src/replication/raft/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { LockOwner } from '../../src/transaction/lock-table.ts'
import { passBarrier } from '../../src/transaction/partitions/reads/barrier-gateway.ts'
import { countTrips } from '../sql/gateway/count-trips.ts'
import { recover } from './operations/quorum-loss.ts'
import { runScenario } from './operations/scenario.ts'

const write = 'update t set v = v + 1 where k in (1, 11, 21)'
const storeOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.store
const replicasAt = (cluster: SimCluster, node: number) =>
  [...storeOf(cluster, node).host.replicas.values()].sort((a, b) =>
    Buffer.compare(a.partition.start, b.partition.start),
  )
const attachedAt = (cluster: SimCluster, node: number) => replicasAt(cluster, node).map((one) => one.isAttached)
const values = async (cluster: SimCluster, node: number) =>
  (await cluster.connect(node).sql`select v from t where k in (1, 11, 21)`).map(({ v }) => v)
const lastIndexes = (cluster: SimCluster) => replicasAt(cluster, 1).map(({ raft }) => raft.lastIndex)

const lasting = { sharedLogCommits: 1, sharedLogIdleMicros: 60_000_000 }
/** No checkpoint notices a node that is behind. */
const unchecked = { ...lasting, sharedLogCheckpointMicros: 60_000_000 }
beforeEach(() => {
  setKnobs(lasting)
  probeCounts.clear()
})

/** Node 1 leads the partitions of keys 1, 11 and 21. The first carries the others, and all values are 0. */
async function prepare(cluster: SimCluster) {
  await cluster.connect(1).script(`alter system set lattice.auto_rebalance = off`)
  await cluster.connect(1).script(`create table t (k int primary key, v int);
    insert into t select i, 0 from generate_series(1, 30) i`)
  for (const key of [10, 20]) await cluster.splitAt('t', key)
  for (const at of [0, 1, 2]) await cluster.transferPartition(at, 1)
  await cluster.advance('2s')
  await cluster.connect(1).query('update t set v = 0 where k in (1, 11, 21)')
  await cluster.advance('150ms')
  for (const node of cluster.nodes) assert.deepEqual(attachedAt(cluster, node), [false, true, true])
  return cluster
}
const start = async () => prepare(await simCluster({ nodes: 3 }))

/** The node's replica at the position ignores Raft messages until this is disposed of. */
function stall(cluster: SimCluster, node: number, position = 0) {
  const replica = replicasAt(cluster, node)[position]
  replica.step = () => {}
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(replica, 'step') }
}

/** Reads the node's own replicas, by making it their leader. */
async function valuesStoredAt(cluster: SimCluster, node: number) {
  for (const at of [0, 1, 2]) await cluster.transferPartition(at, node)
  return await values(cluster, node)
}

test('a commit over three partitions takes one entry, and no replica stores a prepare', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const before = lastIndexes(cluster)
  probeCounts.clear()
  for (let i = 0; i < 40; i++) await cluster.connect(1 + (i % 3)).query(write)
  await cluster.connect(2).query('update t set v = 7 where k = 12')
  const [carrier, ...attached] = lastIndexes(cluster).map((index, i) => index - before[i])
  assert.deepEqual(attached, [0, 0])
  assert.ok(carrier <= 41 + 2, `${carrier} entries`)
  assert.deepEqual([probeCounts.get('sharedWrite'), probeCounts.get('earlyInstall')], [41, undefined])
  for (const node of cluster.nodes) assert.deepEqual(await valuesStoredAt(cluster, node), [40, 40, 40])
  assert.equal(probeCounts.get('sharedRowsHandedBack'), undefined)
})

test('with the defaults, frequent commits attach their partitions, and idle ones detach', async () => {
  await using cluster = await start()
  setKnobs()
  await cluster.advance('3s')
  assert.deepEqual(
    cluster.nodes.flatMap((node) => replicasAt(cluster, node)).filter((one) => one.sharesLog),
    [],
  )
  for (let i = 0; i < 60; i++) await cluster.connect(2).query(write)
  assert.deepEqual(attachedAt(cluster, 1), [false, true, true])
  assert.deepEqual(await values(cluster, 3), [60, 60, 60])
})

test('followers read an attached partition without a message, and never miss a commit', async () => {
  await using cluster = await start()
  const read = async () => (await cluster.connect(3).sql`select v from t where k = 11`)[0].v
  await read()
  await cluster.advance('300ms')
  for (let i = 1; i <= 20; i++) {
    await cluster.connect(1).query(write)
    assert.equal(await read(), i)
  }
  await cluster.advance('50ms')
  assert.equal(await countTrips(cluster, read), 0)
})

test('a read lease that no longer covers the carrier serves no attached partition', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const read = async () => (await cluster.connect(3).sql`select v from t where k = 11`)[0].v
  await read()
  await cluster.advance('300ms')
  using _ = stall(cluster, 3)
  for (let i = 1; i <= 3; i++) {
    await cluster.connect(1).query(write)
    await cluster.advance('300ms')
    assert.equal(await read(), i)
  }
})

test('a read barrier and a closed timestamp wait for the carrier', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  await cluster.connect(1).query('alter system set lattice.read_leases = off')
  await cluster.advance('1s')
  using _ = stall(cluster, 3)
  await cluster.connect(1).query(write)
  await cluster.advance('2s')
  const transaction = storeOf(cluster, 3).begin(new LockOwner(0), 'repeatable read')
  transaction.startStatement()
  const [barrier] = await Promise.all([
    passBarrier(transaction, [spanOf(replicasAt(cluster, 3)[1].partition)]),
    cluster.advance('1s'),
  ])
  transaction.rollback()
  assert.deepEqual([barrier.certain, barrier.local], [true, false])
  const stale = await cluster.connect(3).transaction(async (tx) => {
    await tx.query(`set local lattice.max_staleness = '1s'`)
    return (await tx.query('select v from t where k = 11')).rows
  })
  assert.deepEqual(stale, [{ v: 1 }])
})

test('a new leader serves only once it has the commits from the carrier', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  {
    using _ = stall(cluster, 3)
    for (let i = 0; i < 3; i++) await cluster.connect(1).query(write)
    replicasAt(cluster, 1)[1].transfer(3)
    await cluster.until(() => replicasAt(cluster, 3)[1].serving)
    assert.deepEqual((await cluster.connect(2).query('update t set v = v * 10 where k = 11 returning v')).rows, [
      { v: 30 },
    ])
    assert.ok(probeCounts.has('sharedRowsHandedBack'))
    await Promise.all([storeOf(cluster, 3).engine.flush(), cluster.advance('100ms')])
  }
  await cluster.advance('1s')
  assert.deepEqual(await valuesStoredAt(cluster, 3), [3, 30, 3])
})

test('a handback includes the commits that are in flight', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  let commit: Promise<unknown>
  {
    using _2 = stall(cluster, 2)
    using _3 = stall(cluster, 3)
    commit = cluster.connect(1).query(write)
    await cluster.advance('10ms')
    storeOf(cluster, 1).host.sharedLogs.separate(replicasAt(cluster, 1)[0])
    await cluster.advance('100ms')
  }
  await Promise.all([commit, cluster.advance('1s')])
  assert.deepEqual(await values(cluster, 1), [1, 1, 1])
})

test('a leader that has lost the carrier serves no attached partition until it detaches', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const [carrier, attached] = replicasAt(cluster, 1)
  carrier.transfer(2)
  await cluster.until(() => !carrier.serving)
  assert.deepEqual([attached.isAttached, attached.holdsLease(0)], [true, false])
  await cluster.connect(3).query(write)
  assert.deepEqual(await values(cluster, 1), [1, 1, 1])
})

test('a commit that the next leader of the carrier lacks blocks no key', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const commits = []
  {
    const [carrier] = replicasAt(cluster, 1)
    const { host } = storeOf(cluster, 1)
    const { sendRaft } = host
    host.sendRaft = (replica, message) => {
      if (replica !== carrier || !message.entries?.length) sendRaft.call(host, replica, message)
    }
    for (const k of [12, 13, 14, 15]) commits.push(cluster.connect(1).query(`update t set v = v + 1 where k = ${k}`))
    await cluster.advance('20ms')
    const next = replicasAt(cluster, 2)[0]
    next.step({
      type: messageTimeoutNow,
      from: carrier.id,
      to: next.id,
      term: next.raft.term,
      ceiling: host.clock.last,
    })
    await cluster.until(() => next.serving)
    Reflect.deleteProperty(host, 'sendRaft')
  }
  const began = cluster.now
  await Promise.all(commits)
  assert.ok(cluster.now - began < 1_000, `${cluster.now - began} ms`)
  assert.deepEqual(await cluster.connect(1).sql`select sum(v)::int as v from t`, [{ v: 4 }])
})

test("the leader's crash loses no commit", async () => {
  await using cluster = await start()
  for (let i = 0; i < 5; i++) await cluster.connect(2).query(write)
  await cluster.crash(1)
  await cluster.connect(3).query(write)
  await cluster.restart(1)
  await cluster.advance('2s')
  for (const node of cluster.nodes) assert.deepEqual(await valuesStoredAt(cluster, node), [6, 6, 6])
})

test('a node that is down ends the sharing, and catches up later', async () => {
  await using cluster = await start()
  await cluster.connect(1).query(write)
  await cluster.advance('300ms')
  await cluster.crash(3)
  await cluster.connect(1).query(write)
  await cluster.advance('1s')
  assert.deepEqual(attachedAt(cluster, 1), [false, false, false])
  assert.ok(probeCounts.has('sharedLogAbandoned'))
  await cluster.restart(3)
  await cluster.advance('2s')
  assert.deepEqual(await valuesStoredAt(cluster, 3), [2, 2, 2])
})

test('a write that needs a detach fails once the node has stopped sharing', async () => {
  await using cluster = await start()
  const { sharedLogs } = storeOf(cluster, 1).host
  await sharedLogs.task.stop()
  await assert.rejects(sharedLogs.useOwnLogs(replicasAt(cluster, 1)), { code: 'admin_shutdown' })
})

test('a carrier releases a partition that has failed to attach', async () => {
  await using cluster = await start()
  const [carrier, ...others] = replicasAt(cluster, 1)
  const { sharedLogs } = storeOf(cluster, 1).host
  sharedLogs.separate(carrier)
  await cluster.advance('3s')
  const { proposeSharing } = carrier
  carrier.proposeSharing = (...given) => {
    for (const one of others) sharedLogs.changing.add(one)
    return proposeSharing.apply(carrier, given)
  }
  await cluster.connect(1).query(write)
  await cluster.until(() => carrier.sharesLog)
  await cluster.advance('500ms')
  assert.deepEqual([carrier, ...others].filter((one) => one.sharesLog).length, 0)
})

for (const [name, order] of [
  ['the carrier', 1],
  ['the attached partitions', -1],
] as const)
  test(`a restart that replays ${name} first has every row`, async () => {
    await using cluster = await start()
    await cluster.connect(1).query(write)
    await cluster.advance('3s')
    for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
    for (let round = 0; round < 4; round++) {
      storeOf(cluster, 1).host.sharedLogs.separate(replicasAt(cluster, 1)[0])
      await cluster.advance('3s')
      await cluster.connect(1).query(write)
      await cluster.advance('150ms')
      await cluster.connect(1).query(write)
      await cluster.advance('400ms')
    }
    const replica = Object.getPrototypeOf(replicasAt(cluster, 3)[0])
    const { replay } = replica
    await cluster.crash(3)
    // The first replay of the restart begins with the chosen side.
    replica.replay = function () {
      replica.replay = replay
      const all = replicasOfHost(this).sort((a, b) => order * Buffer.compare(a.partition.start, b.partition.start))
      return Promise.all(all.map((one) => one.replay()))
    }
    const replicasOfHost = (one) => replicasAt(cluster, 1).map(({ partition }) => one.localReplicaOf(partition.id))
    await cluster.restart(3)
    assert.ok(probeCounts.has('sharedLogAwaited'))
    assert.deepEqual(await valuesStoredAt(cluster, 3), [9, 9, 9])
  })

test('the carrier keeps its log from the checkpoint on', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const { host, engine } = storeOf(cluster, 1)
  Object.assign(host, { keptEntries: 0 })
  for (let i = 0; i < 5; i++) await cluster.connect(1).query(write)
  await Promise.all([engine.flush(), cluster.advance('100ms')])
  host.lifecycle.reclaim()
  host.sharedLogs.separate(replicasAt(cluster, 1)[0])
  await cluster.advance('500ms')
  assert.deepEqual(attachedAt(cluster, 1), [false, false, false])
})

test('a carrier takes no snapshot while a local replica is attached to it', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  const { host, engine } = storeOf(cluster, 1)
  Object.assign(host, { keptEntries: 0 })
  {
    using _ = stall(cluster, 3, 1)
    {
      using _carrier = stall(cluster, 3)
      for (let i = 0; i < 3; i++) await cluster.connect(1).query(write)
      host.sharedLogs.separate(replicasAt(cluster, 1)[0])
      await cluster.advance('500ms')
      await Promise.all([engine.flush(), cluster.advance('100ms')])
      const [carrier] = replicasAt(cluster, 1)
      carrier.reclaim(carrier.applied, carrier.applied - 1)
    }
    await cluster.advance('2s')
  }
  await cluster.advance('10s')
  assert.ok(probeCounts.has('raftSnapshotInstalled'))
  assert.deepEqual(await valuesStoredAt(cluster, 3), [3, 3, 3])
})

test('a damaged replica of an attached partition gets its snapshot after the detach', async () => {
  setKnobs(unchecked)
  await using cluster = await start()
  await cluster.connect(1).query(write)
  replicasAt(cluster, 3)[1].damage = 'planted'
  await cluster.until(() => replicasAt(cluster, 3)[1].damage === undefined)
  assert.equal(attachedAt(cluster, 1)[1], false)
  await cluster.connect(1).query(write)
  assert.deepEqual(await valuesStoredAt(cluster, 3), [2, 2, 2])
})

for (const [name, change] of [
  ['a split of an attached partition', (cluster) => cluster.splitAt('t', 15)],
  ['a split of the carrier', (cluster) => cluster.splitAt('t', 5)],
  ['a lease transfer', (cluster) => cluster.transferPartition(2, 2)],
  ['DDL', (cluster) => cluster.connect(2).query('create index on t (v)')],
  ['a large commit', (cluster) => cluster.connect(2).query('insert into t select generate_series(100, 60000), 0')],
] as const)
  test(`${name} beside shared writes loses none`, async () => {
    await using cluster = await start()
    const writer = async (node: number) => {
      for (let i = 0; i < 15; i++) await cluster.connect(node).query(write)
    }
    await Promise.all([writer(1), writer(3), cluster.advance('5ms').then(() => change(cluster))])
    assert.ok(probeCounts.has('sharedWrite'))
    for (const node of cluster.nodes) assert.deepEqual(await values(cluster, node), [30, 30, 30])
  })

test('commits wait for a checkpoint once the log has too many bytes after the last', async () => {
  setKnobs({ ...unchecked, sharedLogBytes: 100 })
  await using cluster = await start()
  for (let i = 0; i < 10; i++) await cluster.connect(1).query(write)
  assert.ok(probeCounts.has('sharedLogFull'))
  assert.ok(replicasAt(cluster, 1)[0].state.carried.checkpoint >= lastIndexes(cluster)[0] - 3)
})

/** Commits in the two attached partitions, and returns what a gateway needs to ask for the outcome. */
async function commitOnce(cluster: SimCluster) {
  const { commits } = storeOf(cluster, 1).leaseholder
  const { stage } = commits
  let attempt: { transaction: number; anchor: Uint8Array; started: number }
  commits.stage = (request) => {
    attempt = { transaction: request.transaction, anchor: request.anchor.slice(), started: request.started }
    return stage.call(commits, request)
  }
  await cluster.connect(1).query('update t set v = 1 where k in (11, 21)')
  return attempt
}

async function outcomeOf(cluster: SimCluster, { transaction, anchor, started }) {
  const asked = storeOf(cluster, 2).resolution.settle(transaction, anchor, started)
  return (await Promise.all([asked, cluster.advance('3s')]))[0]
}

test("the outcome of a shared write survives the leader's crash", async () => {
  await using cluster = await start()
  const attempt = await commitOnce(cluster)
  await cluster.crash(1)
  assert.ok((await outcomeOf(cluster, attempt)) > attempt.started)
})

for (const [name, isDetached] of [
  ['attached', false],
  ['detached', true],
] as const)
  test(`the outcome of a shared write survives a restart of all nodes, ${name}`, async () => {
    await using cluster = await start()
    await cluster.connect(1).query(write)
    storeOf(cluster, 1).host.sharedLogs.separate(replicasAt(cluster, 1)[0])
    await cluster.advance('100ms')
    // An earlier write in the anchor's own log would otherwise bound the forgotten commits.
    await cluster.connect(1).query('update t set v = 0 where k = 12')
    await cluster.advance('3s')
    await cluster.connect(1).query(write)
    await cluster.advance('150ms')
    const attempt = await commitOnce(cluster)
    await cluster.advance('400ms')
    if (isDetached) storeOf(cluster, 1).host.sharedLogs.separate(replicasAt(cluster, 1)[0])
    await cluster.advance('100ms')
    for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
    for (const node of cluster.nodes) await cluster.crash(node)
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    assert.ok((await outcomeOf(cluster, attempt)) > attempt.started)
  })

/** Runs `lose`, which crashes all nodes, and returns the values that the survivor recovers. */
async function recovered(survivor: number, lose: (cluster: SimCluster) => Promise<void>) {
  setKnobs(unchecked)
  let found: unknown
  const { violations } = await runScenario({ seed: '1' }, async (scenario) => {
    const { cluster } = scenario
    await cluster.boot()
    await lose(await prepare(cluster))
    for (const node of cluster.nodes) await cluster.crash(node)
    await recover(scenario, [survivor])
    await cluster.restart(survivor)
    found = await values(cluster, survivor)
  })
  assert.deepEqual(violations, [])
  return found
}

test('recovery after quorum loss keeps the rows of attached partitions', async () => {
  const found = await recovered(3, async (cluster) => {
    for (let i = 0; i < 2; i++) await cluster.connect(1).query(write)
    await cluster.advance('50ms')
  })
  assert.deepEqual(found, [2, 2, 2])
})

test("recovery after quorum loss discards handed-back rows that the carrier's log lacks", async () => {
  const found = await recovered(3, async (cluster) => {
    await cluster.connect(1).query(write)
    await cluster.advance('50ms')
    stall(cluster, 3)
    await cluster.connect(1).query(write)
    storeOf(cluster, 1).host.sharedLogs.separate(replicasAt(cluster, 1)[1])
    await cluster.advance('100ms')
  })
  assert.deepEqual(found, [1, 1, 1])
})

test('recovery after quorum loss discards an uncommitted shared write that a partition has detached without', async () => {
  const found = await recovered(1, async (cluster) => {
    const [carrier, attached] = replicasAt(cluster, 1)
    const { host } = storeOf(cluster, 1)
    const { sendRaft } = host
    stall(cluster, 1)
    host.sendRaft = (replica, message) => void (replica === carrier || sendRaft.call(host, replica, message))
    void cluster
      .connect(1)
      .query(write)
      .catch(() => {})
    await cluster.advance('20ms')
    for (const position of [0, 1]) {
      const next = replicasAt(cluster, 2)[position]
      const from = replicasAt(cluster, 1)[position].id
      next.step({ type: messageTimeoutNow, from, to: next.id, term: next.raft.term, ceiling: host.clock.last })
    }
    await cluster.until(() => !attached.isAttached)
    await Promise.all([host.engine.flush(), cluster.advance('50ms')])
  })
  assert.deepEqual(found, [0, 0, 0])
})
