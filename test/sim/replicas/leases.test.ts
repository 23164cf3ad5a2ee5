/** When a leader's lease begins and ends, and how far a follower may read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, column, send, session, sessions, start } from '../transactions/sessions.ts'
import { finish, replicaOf, stallApplying, storeOf } from './replicas.ts'

const holdsLease = (cluster, node) => replicaOf(cluster, node).holdsLease(storeOf(cluster, node).clock.last)

test('a frozen leader has no lease when it wakes', async (t) => {
  const cluster = await start(t, accounts)
  assert.ok(holdsLease(cluster, 1))
  cluster.pause(1)
  await cluster.advance('600ms')
  assert.ok(!holdsLease(cluster, 1), 'the lease outlasts its promises')
})

test('a lease ends when its transfer begins', async (t) => {
  const cluster = await start(t, accounts)
  assert.ok(holdsLease(cluster, 1) && replicaOf(cluster, 1).transfer(2))
  assert.ok(!holdsLease(cluster, 1), 'the lease outlasts its transfer')
})

test('a lease ends when the clock steps', async (t) => {
  const cluster = await start(t, accounts)
  assert.ok(holdsLease(cluster, 1))
  cluster.skew(1, -5000)
  await cluster.until(() => !storeOf(cluster, 1).host.clockGuard.trusted)
  assert.ok(!holdsLease(cluster, 1), 'the lease rests on an untrusted clock')
})

test('the lease of the right side of a merge ends with its seal', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.splitAt('account', 15)
  await cluster.advance('200ms')
  const [left, right] = await cluster.partitionsOf('account')
  const { machine, clock } = storeOf(cluster, 1)
  const exportOutcomes = machine.exportOutcomes.bind(machine)
  const leased: boolean[] = []
  machine.exportOutcomes = (sealed) => {
    leased.push(sealed.holdsLease(clock.last))
    return exportOutcomes(sealed)
  }
  const { changes } = cluster.opened(1).opened.controller
  await finish(cluster, changes.run({ kind: 'merge', partition: left.id, right: right.id }))
  assert.deepEqual(leased, [false])
})

test('a new lease begins above every timestamp that the old one covered', async (t) => {
  const cluster = await start(t, accounts)
  cluster.drift(1, 50_000)
  await cluster.advance('8s')
  const ceiling = replicaOf(cluster, 1).leaseCeiling(storeOf(cluster, 1).clock.last)
  assert.ok(ceiling > 0)
  await cluster.kill(1)
  const successor = () => cluster.alive.find((node) => replicaOf(cluster, node).serving)
  await cluster.until(() => successor() !== undefined)
  assert.ok(storeOf(cluster, successor()).clock.last >= ceiling)
})

test('a new leader serves only after it has applied an entry of its own term', async (t) => {
  const cluster = await start(t, accounts)
  const writer = await session(cluster, 1)
  const resumes = [2, 3].map((node) => stallApplying(cluster, node))
  await writer.query('update account set balance = 0')
  await cluster.advance('500ms')
  await cluster.kill(1)
  cluster.delay('30ms')
  const elected = () => cluster.alive.map((node) => replicaOf(cluster, node)).find(({ raft }) => raft.role === 'leader')
  await cluster.until(() => elected() !== undefined)
  const leader = elected()
  const { applied } = leader
  for (const resume of resumes) resume()
  await cluster.advance('1ms')
  assert.ok(leader.applied > applied && leader.applied < leader.raft.lastIndex)
  assert.equal(leader.serving, false)
})

test('a follower that has not applied a closed write serves no stale read after it', async (t) => {
  const cluster = await start(t, accounts)
  const [writer, reader] = await sessions(cluster, 1, 3)
  await reader.query("set lattice.max_staleness = '1s'")
  stallApplying(cluster, 3)
  await writer.query('update account set balance = 0')
  await cluster.advance('3s')
  assert.deepEqual(await column(reader, 'select balance from account where id = 1'), [0])
})

test('an optimistic write at a follower builds on a commit that the follower has not applied', async (t) => {
  const cluster = await start(t, accounts)
  const [near, far] = await sessions(cluster, 1, 3)
  const increment = 'update account set balance = balance + 1 where id = 1 returning balance'
  await cluster.advance('2s')
  stallApplying(cluster, 3)
  await near.query(increment)
  assert.deepEqual(await column(far, increment), [102])
})

test('a snapshot includes a write that was in flight below it', async (t) => {
  const cluster = await start(t, accounts)
  const [writer, ...readers] = await sessions(cluster, 1, 1, 1)
  const texts = ['select balance from account where id = 1', 'select min(balance) from account']
  const read = () => Promise.all(readers.map((reader, i) => column(reader, texts[i])))
  for (const reader of readers) await reader.query('begin isolation level repeatable read')
  for (const node of cluster.nodes) cluster.disk(node).slow('100ms')
  const write = send(writer, 'update account set balance = 0 where id = 1')
  await cluster.advance('20ms')
  const duringFlight = await read()
  assert.equal(await write.ended, 'ok')
  assert.deepEqual(await read(), duringFlight)
})
