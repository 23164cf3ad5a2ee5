/** The state that a replica keeps through a restart, a Raft snapshot, a split and its removal. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { messageAppend } from '../../../src/replication/raft/index.ts'
import { accounts, column, send, session, start } from '../transactions/sessions.ts'
import { finish, replicaOf, storeOf } from './replicas.ts'

function voteOf(cluster, node) {
  const { term, vote } = storeOf(cluster, node).host.log.hardState(replicaOf(cluster, node).stream)
  return { term, vote }
}

/** Restarts node 3 behind the start of the first partition's log. `whenUp` runs before its snapshot arrives. */
async function restartBehind(cluster, whenUp = () => {}) {
  const writer = await session(cluster, 1)
  for (let i = 0; i < 4; i++) await writer.query('update account set balance = balance where id = 0')
  await finish(cluster, storeOf(cluster, 1).engine.flush())
  const leader = replicaOf(cluster, 1)
  leader.reclaim(leader.applied, leader.applied - 1)
  const arrival = Promise.withResolvers<void>()
  leader.wholeEntries = () => arrival.promise
  Object.defineProperty(leader, 'applyingSlowly', { value: true, configurable: true })
  await cluster.restart(3)
  probeCounts.delete('raftSnapshotInstalled')
  whenUp()
  delete leader.applyingSlowly
  arrival.resolve()
  await cluster.until(() => probeCounts.has('raftSnapshotInstalled'))
}

test('an elected replica has logged its term and its vote', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.transferPartition(0, 2)
  const { raft, id } = replicaOf(cluster, 2)
  assert.deepEqual(voteOf(cluster, 2), { term: raft.term, vote: id })
})

test('a snapshot keeps the term and the vote', async (t) => {
  const cluster = await start(t, accounts)
  for (const node of [2, 1]) await cluster.transferPartition(0, node)
  await cluster.advance('100ms')
  const before = voteOf(cluster, 3)
  await cluster.kill(3)
  await restartBehind(cluster)
  assert.deepEqual(voteOf(cluster, 3), before)
})

for (const tombstone of ['kept', 'collected'])
  test(`a snapshot revives no row whose tombstone is ${tombstone}`, async (t) => {
    const cluster = await start(t, accounts)
    const client = await session(cluster, 1)
    await cluster.advance('500ms')
    await finish(cluster, storeOf(cluster, 3).engine.flush())
    await cluster.kill(3)
    await client.query('delete from account where id > 0')
    const { engine, clock } = storeOf(cluster, 1)
    if (tombstone === 'collected') {
      engine.collectBefore(clock.next())
      await finish(cluster, engine.flush())
      await finish(cluster, engine.compact())
    }
    await restartBehind(cluster)
    await cluster.transferPartition(0, 3)
    assert.deepEqual(await column(await session(cluster, 3), 'select id from account'), [0])
  })

test('a snapshot brings the prepared transactions', async (t) => {
  const cluster = await start(t, accounts, { parallelCommits: false })
  await cluster.splitAt('account', 10)
  await cluster.kill(3)
  const isPrepared = Promise.withResolvers<void>()
  storeOf(cluster, 2).resolution.record = () => new Promise(() => isPrepared.resolve())
  send(await session(cluster, 2), 'update account set balance = 0 where id in (1, 11)')
  await finish(cluster, isPrepared.promise)
  await restartBehind(cluster)
  assert.equal(storeOf(cluster, 3).machine.state(replicaOf(cluster, 3)).prepared.size, 1)
})

test('a restart forgets a log stream that a snapshot has replaced', async (t) => {
  const cluster = await start(t, accounts)
  const { stream } = replicaOf(cluster, 3)
  await finish(cluster, storeOf(cluster, 3).engine.flush())
  await cluster.kill(3)
  await restartBehind(cluster, () => {
    const { log, engine } = storeOf(cluster, 3).host
    log.forget = engine.forget = () => {}
  })
  const hasOldStream = () => storeOf(cluster, 3).host.log.streams().includes(stream)
  assert.ok(hasOldStream())
  await cluster.kill(3)
  await cluster.restart(3)
  assert.ok(!hasOldStream())
})

test('an entry that was encoded before a split has no effect after it', async (t) => {
  const cluster = await start(t, accounts)
  const leader = replicaOf(cluster, 1)
  const { mock } = t.mock.method(leader, 'propose')
  await (await session(cluster, 1)).query('update account set balance = 0 where id = 20')
  const [payload] = mock.calls.at(-1).arguments
  await cluster.splitAt('account', 10)
  const outcome = await finish(cluster, new Promise((done) => leader.propose(payload, 0, done)))
  assert.deepEqual(outcome, { kind: 'applied', result: 'stale' })
})

test('a late append does not bring a removed replica back', async (t) => {
  const cluster = await start(t, accounts, {}, 4)
  const leader = replicaOf(cluster, 1)
  const partition = leader.partition.id
  const remove = leader.nodes().find((node) => node !== 1)
  const add = cluster.nodes.find((node) => !leader.nodes().includes(node))
  const append = { type: messageAppend, from: leader.id, to: replicaOf(cluster, remove).id }
  const { lifecycle, replicas } = storeOf(cluster, remove).host
  await finish(cluster, cluster.opened(1).opened.controller.changes.run({ kind: 'replicas', partition, add, remove }))
  await cluster.until(() => replicas.size === 0)
  await cluster.advance('1s')
  const created = t.mock.method(replicas, 'set')
  lifecycle.invite(partition, 1, append)
  await cluster.advance('200ms')
  assert.equal(created.mock.callCount(), 0)
})
