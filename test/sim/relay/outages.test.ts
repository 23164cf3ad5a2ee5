/** A relayed session outlives the node that runs it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { channelSessions } from '../../../src/cluster/index.ts'
import * as wire from '../../../src/wire/index.ts'
import { type Driver, reached, Site, target } from './driver.ts'

const idle = 'readyForQuery I'
const raise = (id: number): string => `update account set n = n + 1 where id = ${id} returning n`

/** Drops the relay's messages in one direction. Returns the function that ends that. */
function silence(site: Site, direction: 'requests' | 'responses'): () => void {
  const { transport } = site.cluster.opened(direction === 'requests' ? 1 : target).opened
  const { send } = transport
  transport.send = (to, channel, ...rest) =>
    void (channel === channelSessions || send.call(transport, to, channel, ...rest))
  return () => (transport.send = send)
}

async function all(site: Site, count: number): Promise<Driver[]> {
  const drivers: Driver[] = []
  while (drivers.length < count) drivers.push(await site.relayed())
  return drivers
}

for (const fault of ['kill', 'crash', 'stop'] as const)
  test(`idle sessions and open transactions continue at the gateway after a ${fault}`, async () => {
    await using site = await Site.start()
    const [resting, open, changed, abandoning, failed, waiting] = await all(site, 6)
    await resting.ask("set app.tenant = '7'; prepare p as select 1")
    await open.ask("begin; set local timezone = 'Asia/Tokyo'")
    await open.parse('raise', raise(1)).bind('raise').ask()
    const now = await open.value('select now()')
    await changed.ask("begin; set timezone = 'Asia/Tokyo'")
    await changed.parse('read', 'select n from account where id = 2').bind('read').ask()
    await changed.ask(raise(3))
    await site.admin(raise(2))
    await abandoning.ask('begin; select random()')
    await failed.ask('begin; select 1 / 0')
    const sleeping = waiting.send(`select pg_sleep(2), 'done'`)
    await site.cluster.advance('20ms')
    await site.cluster[fault](target)

    assert.equal(await resting.value("select current_setting('app.tenant')"), '7')
    assert.equal(await resting.value('execute p'), '1')
    assert.match(`${await site.run(sleeping)}`, /^dataRow.* done/)
    assert.equal(await open.value('select now()'), now)
    assert.ok((await open.bind('raise').ask()).includes('dataRow 2'))
    assert.doesNotMatch(`${await open.ask('commit')}`, /error/)
    assert.notEqual(await open.value('select now()'), now)
    assert.match(`${await changed.bind('read').ask()}`, /error ERROR 40001 .*,readyForQuery E$/)
    assert.deepEqual(await changed.ask('rollback'), ['commandComplete ROLLBACK', idle])
    assert.ok((await changed.bind('read').ask()).includes('dataRow 1'))
    assert.equal(await changed.value('show timezone'), 'UTC')
    assert.deepEqual(await abandoning.ask('rollback'), ['commandComplete ROLLBACK', idle])
    assert.match(`${await failed.ask('select 1')}`, /25P02/)
    assert.equal(
      await site.admin('select array_agg(n order by id)::text from account where id between 1 and 3'),
      '{2,1,0}',
    )
  })

test('a commit whose request or response is lost takes effect exactly once', async () => {
  await using site = await Site.start()
  for (const [round, direction] of (['requests', 'responses'] as const).entries()) {
    const [block, simple, extended] = await all(site, 3)
    await block.ask(`begin; ${raise(1)}; select nextval('history_id_seq')::int * 0`)
    const rebuilt = reached('responseRebuilt')
    const heal = silence(site, direction)
    const sent = [block.send('commit'), simple.send(raise(2)), extended.parse('s', raise(3)).bind('s').send()]
    const updated = [`dataRow ${round + 1}`, 'commandComplete UPDATE 1', idle]
    assert.deepEqual(await site.run(Promise.all(sent)), [
      ['commandComplete COMMIT', idle],
      updated,
      ['parseComplete', 'bindComplete', ...updated],
    ])
    heal()
    assert.equal(reached('responseRebuilt') - rebuilt, 3 * round)
    assert.equal(await block.value('select lastval() > 0'), 't')
    assert.equal(await site.admin('select sum(n)::int from account'), 3 * (round + 1))
  }
})

test('a lost commit is not mistaken for an earlier commit of its session', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  await driver.ask(raise(1))
  await driver.ask(`begin; ${raise(1)}`)
  assert.ok(driver.isRelayed)
  const heal = silence(site, 'requests')
  assert.deepEqual(await site.run(driver.send('commit')), ['commandComplete COMMIT', idle])
  heal()
  assert.equal(await site.admin('select sum(n)::int from account'), 2)
})

test('a kill at each moment of a transaction loses and repeats nothing', async () => {
  await using site = await Site.start()
  const driver = await site.connect()
  const [resumed, rebuilt] = [reached('requestResumed'), reached('responseRebuilt')]
  const hasHitBoth = (): boolean => reached('requestResumed') > resumed && reached('responseRebuilt') > rebuilt
  let round = 0
  // The time between a commit and its response is short. Until a kill falls into it, finer steps go back from the end.
  while (round < 12 || !hasHitBoth()) {
    assert.ok(++round <= 40, 'some kills interrupt a request, and some the response to a commit')
    assert.ok(await driver.contend())
    const transaction = async () => [
      await driver.send('begin'),
      await driver.send(raise(1)),
      await driver.send('commit'),
    ]
    const started = site.cluster.world.nowMicros
    let tookMicros = 0
    await site.run(transaction().then(() => (tookMicros = site.cluster.world.nowMicros - started)))
    const running = transaction()
    await site.cluster.advance((tookMicros / 1000) * (round <= 12 ? round / 13 : 1 - (round - 12) / 60))
    await site.cluster.kill(target)
    assert.deepEqual((await site.run(running)).flat().slice(2), [
      `dataRow ${2 * round}`,
      'commandComplete UPDATE 1',
      'readyForQuery T',
      'commandComplete COMMIT',
      idle,
    ])
    await site.cluster.restart(target)
    await site.cluster.advance('3s')
    await site.cluster.settle()
    await site.cluster.transferPartition(0, target)
  }
  assert.equal(await site.admin('select sum(n)::int from account'), 2 * round)
})

test('a request that cannot be repeated gets 40001, and the connection stays usable', async () => {
  await using site = await Site.start()
  const [copying, large, committing] = await all(site, 3)
  wire.writeQuery(copying.raw.out, 'copy history (note) from stdin')
  wire.writeCopyData(copying.raw.out, Buffer.from('a\n'.repeat(100)))
  const bytes = copying.raw.out.copy()
  copying.raw.out.reset()
  copying.raw.send(bytes.subarray(0, -50))
  await large.ask('begin')
  for (let i = 0; i < 300; i++) await large.ask(`select 1 -- ${'x'.repeat(4000)}`)
  await committing.ask(`begin; ${raise(1)}; select random()`)
  await site.cluster.kill(target)
  assert.match(`${await copying.ask()}`, /^copyIn .*,error ERROR 40001 .*,readyForQuery I$/)
  copying.raw.send(bytes.subarray(-50))
  wire.writeBare(copying.raw.out, wire.frontend.copyDone)
  assert.equal(await copying.value('select count(*) from history'), '0')
  assert.match(`${await large.ask('select 1')}`, /^error ERROR 40001 .*,readyForQuery E$/)
  assert.match(`${await committing.ask('commit')}`, /^error ERROR 40001 .*,readyForQuery I$/)
  assert.equal(await committing.value('select sum(n) from account'), '0')
})

test('a draining gateway lets a relayed transaction end, and interrupts it after the grace period', async () => {
  await using site = await Site.start()
  const [resting, finishing, sleeping, lingering] = await all(site, 4)
  await finishing.ask(`begin; ${raise(1)}`)
  await lingering.ask(`begin; ${raise(2)}`)
  const responses = [finishing.send('select pg_sleep(0.5); commit'), sleeping.send('select pg_sleep(100)')]
  await site.cluster.advance('20ms')
  await site.cluster.stop(1)
  const [finished, slept] = await site.run(Promise.all(responses))
  assert.deepEqual(finished.slice(-2), ['commandComplete COMMIT', idle])
  for (const lines of [resting.raw.lines, finishing.raw.lines, lingering.raw.lines, slept])
    assert.match(`${lines}`, /^error FATAL 57P01[^,]*$/)
  assert.equal(await site.admin('select sum(n)::int from account'), 1)
})

for (const fault of ['kill', 'crash'] as const)
  test(`the borrowed session ends after a ${fault} of its gateway, and frees its locks`, async () => {
    await using site = await Site.start()
    const driver = await site.relayed()
    await driver.ask(`begin; ${raise(1)}`)
    await site.cluster[fault](1)
    assert.equal(await site.admin(raise(1)), 1)
    assert.equal(site.database(target).sessions.has(driver.pid), false)
  })

test('a session whose lost commit changed its role ends, instead of going on with the old one', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  await driver.ask(`begin; ${raise(1)}; set role clerk`)
  silence(site, 'responses')
  assert.deepEqual(await driver.ask('commit'), ['commandComplete COMMIT', idle])
  await site.cluster.until(() => driver.raw.closed)
  assert.match(`${driver.raw.lines}`, /^error FATAL 08003/)
})

test('a session leaves a node whose clock is wrong, without an error', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  await site.cluster.transferPartition(0, 3)
  site.cluster.skew(target, '60s')
  await site.cluster.advance('4s')
  assert.ok(driver.isRelayed)
  assert.equal(await driver.value(raise(1)), '1')
  assert.equal(driver.isRelayed, false)
})
