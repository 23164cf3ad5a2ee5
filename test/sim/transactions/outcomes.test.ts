/** A commit whose response is lost takes effect at most once, and its client hears the truth or 40003. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type HybridClock, knobs, probeCounts } from '../../../src/base/index.ts'
import { OutcomeUnknown, Regroup } from '../../../src/transaction/partitions/misrouted.ts'
import { Outcomes } from '../../../src/transaction/partitions/recovery/outcomes.ts'
import { commitOperation } from '../../../src/transaction/partitions/routing.ts'
import { accounts, column, send, session, start } from './sessions.ts'

async function traffic(cluster, commits) {
  const other = await session(cluster, 1)
  for (let i = 0; i < commits; i++) await other.query('update account set balance = balance where id in (2, 22)')
  await cluster.advance('500ms')
}

async function restartOthers(cluster) {
  await Promise.all([1, 3].map((node) => cluster.kill(node).then(() => cluster.restart(node))))
}

const meanwhile = {
  'nothing happens': [() => {}, 'ok'],
  'the others restart': [restartOthers, 'ok'],
  'later commits displace its outcome': [(cluster) => traffic(cluster, 40), '40003'],
  'its outcome is displaced and the partition splits': [
    async (cluster) => {
      await traffic(cluster, 40)
      await Promise.race([cluster.splitAt('account'), cluster.advance('2s')])
    },
    '40003',
  ],
  'the partition splits and the others restart': [
    async (cluster) => {
      await Promise.race([cluster.splitAt('account'), cluster.advance('2s')])
      await restartOthers(cluster)
    },
    // The right side has forgotten the commit, but the left side's log has it.
    'ok',
  ],
}

for (const [name, [happen, told]] of Object.entries(meanwhile))
  for (const partitions of [1, 2])
    test(`a gateway stalls in a commit over ${partitions} partitions, and ${name}`, async (t) => {
      const cluster = await start(t, accounts, { keptOutcomes: 30 })
      if (partitions > 1) await cluster.splitAt('account', 20)
      const payer = await session(cluster, 2)
      await payer.query('begin; update account set balance = balance - 10 where id in (1, 21)')
      cluster.cutOneWay([1, 3], 2)
      const commit = send(payer, 'commit')
      await cluster.advance('20ms')
      cluster.pause(2)
      await cluster.advance('1s')
      await happen(cluster)
      cluster.heal()
      assert.equal(await commit.ended, told)
      assert.deepEqual(
        await column(await session(cluster, 1), 'select balance from account where id in (1, 21)'),
        [90, 90],
      )
    })

test('a replica that a snapshot has brought up to date knows the outcomes in it', async (t) => {
  const cluster = await start(t, `${accounts}; create table note (text text)`)
  const writer = await session(cluster, 2)
  await cluster.kill(3)
  const { routing } = cluster.opened(2).opened.store
  const ask = routing.ask.bind(routing)
  const timesOut = Promise.withResolvers<void>()
  const mocked = t.mock.method(routing, 'ask', async (op, ...rest) => {
    if (op !== commitOperation) return ask(op, ...rest)
    mocked.mock.restore()
    await ask(op, ...rest)
    await timesOut.promise
    throw new OutcomeUnknown()
  })
  const insert = send(writer, "insert into note values ('once')")
  await cluster.advance('1s')
  const other = await session(cluster, 1)
  assert.deepEqual(await column(other, 'delete from note returning text'), ['once'])
  await traffic(cluster, 3)
  const { host, engine } = cluster.opened(1).opened.store
  Object.assign(host, { keptEntries: 0 })
  await Promise.all([engine.flush(), cluster.advance('100ms')])
  for (const replica of host.replicas.values()) replica.reclaim(replica.applied, replica.applied - 1)
  await cluster.restart(3)
  await cluster.until(() => probeCounts.has('raftSnapshotInstalled'))
  await cluster.transferPartition(0, 3)
  timesOut.resolve()
  assert.equal(await insert.ended, 'ok')
  assert.deepEqual(await column(writer, 'table note'), [])
})

for (const isForgotten of [false, true])
  test(`a commit request that arrives after its fence${isForgotten ? ' is forgotten' : ''} stays out of the log`, async (t) => {
    const cluster = await start(t, `${accounts}; create table note (text text)`, {
      keptOutcomes: 2,
      keptAbortsMicros: 1,
    })
    const writer = await session(cluster, 2)
    const { routing, resolution } = cluster.opened(2).opened.store
    const ask = routing.ask.bind(routing)
    let delayed: unknown[] | undefined
    t.mock.method(routing, 'ask', (op, ...rest) => {
      if (op !== commitOperation || delayed !== undefined) return ask(op, ...rest)
      delayed = rest
      return Promise.reject(new OutcomeUnknown())
    })
    await writer.query("insert into note values ('once')")
    await writer.query('delete from note')
    if (isForgotten) {
      await traffic(cluster, 4)
      await cluster.advance('5s')
      await Promise.all([resolution.settle(1, delayed[0], undefined), cluster.advance('1s')])
      await traffic(cluster, 4)
    }
    await Promise.all([assert.rejects(ask(commitOperation, ...delayed), Regroup), cluster.advance('1s')])
    assert.deepEqual(await column(writer, 'table note'), [])
  })

test('a commit whose lease moves before its response arrives needs no fence', async (t) => {
  const cluster = await start(t, accounts, { keptOutcomes: 2 })
  const payer = await session(cluster, 2)
  await payer.query('begin; update account set balance = balance - 10 where id = 1')
  const responds = Promise.withResolvers<void>()
  const { run } = commitOperation
  const delayed = (...args) => run(...args).finally(() => responds.promise)
  t.mock.method(commitOperation, 'run', delayed, { times: 1 })
  const commit = send(payer, 'commit')
  await cluster.advance('20ms')
  await traffic(cluster, 4)
  await cluster.transferPartition(0, 3)
  await cluster.advance('300ms')
  responds.resolve()
  assert.equal(await commit.ended, 'ok')
  assert.ok(probeCounts.has('formerLeaderAwaited'))
  assert.deepEqual(await column(payer, 'select balance from account where id = 1'), [90])
})

test('a split passes on the mark of commits that are forgotten although few are remembered', () => {
  const [left, right] = [1, 2].map(() => new Outcomes({} as HybridClock))
  left.note(1, 500, 1)
  for (let i = 2; left.get(1) !== undefined; i++) left.note(i, 500 + i, knobs.keptOutcomes + i)
  right.inherit(left, 1)
  assert.deepEqual([right.get(1), right.get(2), right.commitMark], [undefined, 502, 500])
})
