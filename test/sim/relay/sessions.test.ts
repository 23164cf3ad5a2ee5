/** Which sessions are relayed, what that costs, and that their clients notice nothing. */
import assert from 'node:assert/strict'
import { afterEach, test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { channelSessions } from '../../../src/cluster/index.ts'
import * as wire from '../../../src/wire/index.ts'
import { type Driver, reached, Site, target } from './driver.ts'

afterEach(() => setKnobs())

const idle = 'readyForQuery I'

async function repeat(site: Site, drivers: Driver[], count: number, texts: (worker: number) => string[]) {
  const work = drivers.map(async (driver, worker) => {
    for (let i = 0; i < count; i++)
      for (const text of texts(worker)) assert.doesNotMatch(`${await driver.send(text)}`, /error|parameterStatus/)
  })
  await site.run(Promise.all(work))
}

const payment = (id: number): string[] => ['begin', `update account set n = n + 1 where id = ${id}`, 'commit']

test('contended transactions follow the lease, and other sessions stay at their gateway', async () => {
  setKnobs({ affinityTransactions: 8, affinityCalmWindows: 2 })
  await using site = await Site.start()
  const drivers: Driver[] = []
  for (const node of [1, 1, 2, 2, 3, 3]) drivers.push(await site.connect(node))
  const places = () => drivers.map(({ isRelayed }) => Number(isRelayed)).join('')
  const before = reached('sessionRelayed')
  await repeat(site, drivers, 20, payment)
  await repeat(site, drivers, 20, () => ['select n from account where id = 0'])
  assert.equal(reached('sessionRelayed'), before)
  await repeat(site, drivers, 30, () => payment(0))
  assert.equal(places(), '110011')
  await site.cluster.transferPartition(0, 3)
  await repeat(site, drivers, 30, () => payment(0))
  assert.equal(places(), '111100')
  await repeat(site, drivers, 40, payment)
  assert.equal(places(), '000000')
  assert.equal(await site.admin('select sum(n)::int from account'), 6 * 120)
})

for (const relayedSessions of [true, false])
  test(`contended autocommit updates are ${relayedSessions ? '' : 'not '}relayed with the switch ${relayedSessions ? 'on' : 'off'}`, async () => {
    setKnobs({ relayedSessions })
    await using site = await Site.start()
    const drivers: Driver[] = []
    for (const node of [1, 1, 2, 3, 3]) drivers.push(await site.connect(node))
    await repeat(site, drivers, 80, () => [payment(0)[1]])
    assert.equal(drivers.filter(({ isRelayed }) => isRelayed).length, relayedSessions ? 4 : 0)
    assert.equal(await site.admin('select n from account where id = 0'), 400)
  })

test('a relayed TPC-B transaction costs one message each way for each request, and no other request', async (t) => {
  await using site = await Site.start()
  const driver = await site.relayed()
  const tpcb = [
    'begin',
    'update account set n = n + 5 where id = 10',
    'select n from account where id = 10',
    'update account set n = n + 5 where id = 1',
    'update account set n = n + 5 where id = 0',
    "insert into history (id, note) values (1, 'x')",
    'end',
  ]
  await repeat(site, [driver], 2, () => tpcb)
  const spies = [1, target].map((node) => {
    const { transport } = site.cluster.opened(node).opened
    return { send: t.mock.method(transport, 'send'), request: t.mock.method(transport, 'request') }
  })
  await repeat(site, [driver], 20, () => tpcb)
  for (const { send, request } of spies) {
    assert.equal(send.mock.calls.filter(({ arguments: [, channel] }) => channel === channelSessions).length, 20 * 7)
    assert.ok(request.mock.callCount() <= 4, `${request.mock.callCount()} requests`)
  }
})

test('sessions with local state or settings are not relayed', async () => {
  await using site = await Site.start()
  await site.admin('create role small login')
  await site.admin("alter role small set lattice.role_memory = '64MB'")
  assert.equal(await (await site.connect(1, 'small')).contend(), false)
  for (const text of [
    'set lattice.relay_transactions = off',
    'set lattice.track_session = on',
    'set lattice.commit_tokens = on',
    'listen news',
    'create temp table mine (n int)',
    'select pg_advisory_lock(1)',
    'declare c cursor with hold for select 1',
    'select setseed(0.5)',
  ]) {
    const driver = await site.relayed()
    assert.doesNotMatch(`${await driver.ask(text)}`, /error/)
    assert.deepEqual([text, driver.isRelayed, await driver.contend()], [text, false, false])
  }
  const asking = await site.relayed()
  assert.match(`${await asking.ask('set lattice.commit_tokens = on')}`, /parameterStatus lattice.commit_token \d+-/)
  const [driver, late] = [await site.relayed(), await site.connect()]
  const { versionGate } = site.database(1).store
  versionGate.version = 4
  assert.equal(await late.contend(), false)
  versionGate.version = 5
  await site.admin('create table near (id int primary key) with (replication = quorum)')
  await driver.ask('select 1')
  assert.deepEqual([driver.isRelayed, await driver.contend()], [false, false])
})

/** Each step is a query, or writes messages. */
const conversation: (string | ((driver: Driver) => void))[] = [
  "set app.tenant = '7'; set timezone = 'Asia/Tokyo'",
  "select current_setting('app.tenant'), '2020-01-01Z'::timestamptz, current_setting('application_name')",
  'prepare twice(int) as select 2 * $1',
  (driver) => driver.parse('named', 'select n, $1::text from account where id = 5').bind('named', 'a'),
  (driver) => driver.parse('', 'select $1::int + 1').bind('', '1'),
  (driver) => driver.bind('', '2'),
  (driver) => driver.bind('named', 'b'),
  'execute twice(4)',
  'select name, statement, parameter_types, from_sql from pg_prepared_statements order by 1',
  'set role clerk',
  'select current_user, session_user',
  'select * from account',
  'reset role',
  'select * from secret',
  'set role lattice',
  "select nextval('history_id_seq') > 0",
  "select currval('history_id_seq') = lastval()",
  "do $$ begin raise notice 'one'; raise warning 'two'; end $$",
  "begin isolation level repeatable read; set local timezone = 'UTC'; savepoint s",
  'select 1 / 0',
  'rollback to s; commit',
  'show transaction_isolation',
  (driver) => {
    wire.writeQuery(driver.raw.out, 'copy history (note) from stdin')
    wire.writeCopyData(driver.raw.out, Buffer.from('a\n'.repeat(200)))
    wire.writeBare(driver.raw.out, wire.frontend.copyDone)
  },
  (driver) => {
    driver.parse('', 'copy history (note) from stdin').bind('')
    wire.writeCopyData(driver.raw.out, Buffer.from('b\n'))
    wire.writeBare(driver.raw.out, wire.frontend.copyDone)
    wire.writeBare(driver.raw.out, wire.frontend.sync)
  },
  (driver) => {
    wire.writeQuery(driver.raw.out, 'copy history (id) from stdin')
    for (const line of ['x\n', '1\n']) wire.writeCopyData(driver.raw.out, Buffer.from(line.repeat(100)))
    wire.writeBare(driver.raw.out, wire.frontend.copyDone)
  },
  'copy (select id from account order by 1) to stdout',
  "set statement_timeout = '50ms'",
  'select pg_sleep(1)',
  'deallocate twice; reset timezone; reset application_name',
  'execute twice(4)',
  'show lattice.commit_tokens',
  'discard all',
  (driver) => driver.bind('named', 'c'),
  'select lastval()',
]

test('a session responds the same wherever it runs, and whenever it moves', async () => {
  await using site = await Site.start()
  const transcript = async (place: (step: number) => 'away' | 'home', chunkBytes = 1 << 20): Promise<string[][]> => {
    const driver = await site.connect()
    const responses: string[][] = []
    for (const [index, step] of conversation.entries()) {
      const isIdle = responses.at(-1)?.at(-1) === idle || index === 0
      if (isIdle && place(index) === 'away' && !driver.isRelayed) assert.ok(await driver.contend())
      if (isIdle && place(index) === 'home' && driver.isRelayed) {
        await site.cluster.until(() => !driver.isRelayed)
        await site.cluster.advance('20ms')
      }
      if (typeof step === 'string') wire.writeQuery(driver.raw.out, step)
      else step(driver)
      const bytes = driver.raw.out.copy()
      driver.raw.out.reset()
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        driver.raw.send(bytes.subarray(at, at + chunkBytes))
        if (chunkBytes < bytes.length) await site.cluster.advance('1ms')
      }
      responses.push(await driver.ask())
    }
    return responses
  }
  const lost = reached('relayLost')
  const expected = await transcript(() => 'home')
  assert.deepEqual(await transcript(() => 'away'), expected)
  setKnobs({ relayIdleMs: 300, peerStreamWindowBytes: 64 })
  await site.cluster.advance('21s')
  assert.deepEqual(await transcript(() => 'away', 7), expected)
  for (const parity of [0, 1])
    assert.deepEqual(await transcript((step) => (step % 2 === parity ? 'away' : 'home')), expected)
  assert.equal(reached('relayLost'), lost)
})

test('pipelined requests keep their order across a return', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  const texts = ['update account set n = 4 where id = 1', 'listen news', 'select n from account where id = 1']
  for (const text of texts) wire.writeQuery(driver.raw.out, text)
  const responses = [await driver.ask(), await driver.ask(), await driver.ask()]
  assert.deepEqual(
    responses.map(([first]) => first),
    ['commandComplete UPDATE 1', 'commandComplete LISTEN', 'dataRow 4'],
  )
})

test('a relayed session has its identity, one row of activity, and its privileges', async () => {
  await using site = await Site.start()
  const driver = await site.connect()
  const identity = 'select pg_backend_pid(), inet_client_addr(), inet_client_port(), current_user, session_user'
  const activity = `select string_agg(concat_ws(' ', backend_start, usename, application_name, state, query), ',')
    from pg_stat_activity where pid = ${driver.pid}`
  const expected = [await driver.value(identity), await site.admin(activity)]
  assert.ok(await driver.contend())
  assert.deepEqual([await driver.value(identity), await site.admin(activity)], expected)
  await site.admin('revoke update on account from app')
  assert.match((await driver.ask('update account set n = 1'))[0], /42501/)
  await driver.ask('set role clerk')
  await site.admin('alter role clerk rename to teller')
  await site.cluster.kill(target)
  await site.cluster.until(() => !driver.isRelayed)
  assert.equal(await driver.value('select current_user'), 'teller')
  await site.cluster.restart(target)
  await site.cluster.advance('3s')
  assert.ok(await driver.contend())
  assert.equal(await driver.value('select current_user'), 'teller')
  assert.match((await driver.ask('select * from account'))[0], /42501/)
})

test('a borrowed session counts against the connection limits of its gateway only', async () => {
  await using site = await Site.start()
  await site.admin('alter role app connection limit 1')
  await site.relayed()
  assert.deepEqual((await site.connect(target)).raw.lines, [])
  assert.match((await site.connect(1)).raw.lines[0], /53300/)
})

test('cancellation, termination and timeouts reach a relayed session', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  const cancelRequest = async () => {
    const raw = await site.socket(1)
    wire.writeCancelRequest(raw.out, driver.pid, driver.raw.secretKey)
    raw.flush()
  }
  const signal = (node: number, name: string, pid: number) => site.cluster.connect(node).query(`select ${name}(${pid})`)
  for (const cancel of [
    cancelRequest,
    ...[1, 2, 3].map((node) => () => signal(node, 'pg_cancel_backend', driver.pid)),
  ]) {
    const sleeping = driver.send('select pg_sleep(100)')
    await site.cluster.advance('20ms')
    await cancel()
    assert.match((await site.run(sleeping))[0], /57014/)
    assert.ok(driver.isRelayed)
  }
  const endsWith = async (ending: Driver, code: string) => {
    await site.cluster.until(() => ending.raw.closed, '60s')
    assert.match(`${ending.raw.lines}`, new RegExp(`^error FATAL ${code}[^,]*$`))
    await site.cluster.until(() => [1, target].every((node) => !site.database(node).sessions.has(ending.pid)))
  }
  for (const node of [1, 2, 3]) {
    const victim = await site.relayed()
    await victim.ask('begin; update account set n = 1 where id = 1')
    await signal(node, 'pg_terminate_backend', victim.pid)
    await endsWith(victim, '57P01')
  }
  await driver.ask("set idle_in_transaction_session_timeout = '1s'; begin")
  await endsWith(driver, '25P03')
  const sleeper = await site.relayed()
  await sleeper.ask("set idle_session_timeout = '25s'")
  await site.cluster.advance('26s')
  assert.ok(sleeper.raw.closed)
  await endsWith(sleeper, '57P05')
})

test('state that begins in a relayed block moves to the gateway, or keeps the session where it is', async () => {
  await using site = await Site.start()
  const inBlock = async (text: string): Promise<Driver> => {
    const driver = await site.relayed()
    for (const step of ['begin', text, 'commit']) assert.doesNotMatch(`${await driver.ask(step)}`, /error/)
    return driver
  }
  const listener = await inBlock('listen news')
  const owner = await inBlock('create temp table mine as select 7 as n')
  const locker = await inBlock('select pg_advisory_lock(5)')
  await site.cluster.advance('30s')
  assert.deepEqual([listener.isRelayed, owner.isRelayed, locker.isRelayed], [false, false, true])
  await site.admin("notify news, 'x'")
  await site.cluster.advance('100ms')
  assert.match(`${listener.raw.lines}`, /^notification \d+ news x$/)
  assert.equal(await owner.value('select n from mine'), '7')
  owner.raw.close()
  await site.cluster.until(
    async () => (await site.admin("select count(*)::int from pg_class where relname = 'mine'")) === 0,
  )
  assert.equal(await site.admin('select pg_try_advisory_lock(5)'), false)
  assert.equal(await locker.value('select pg_advisory_unlock(5)'), 't')
  const doomed = await inBlock('select pg_advisory_lock(6)')
  await site.cluster.kill(target)
  await site.cluster.until(() => doomed.raw.closed)
  assert.match(`${doomed.raw.lines}`, /FATAL 08003 .* advisory locks/)
  assert.equal(await locker.value('select 1'), '1')
})

test('a client that does not read holds the borrowed session back', async () => {
  await using site = await Site.start()
  const driver = await site.relayed()
  driver.raw.socket.pause()
  const reading = driver.send("select repeat('x', 10000) from generate_series(1, 2000)")
  await site.cluster.advance('10s')
  for (const node of [1, target]) assert.ok(site.database(node).memory.sessions.used < 1 << 20)
  assert.equal(await site.admin(`select state from pg_stat_activity where pid = ${driver.pid}`), 'active')
  driver.raw.socket.resume()
  assert.deepEqual((await site.run(reading)).slice(2000), ['commandComplete SELECT 2000', idle])
  const long = 'y'.repeat(3 << 20)
  assert.ok((await driver.value(`select '${long}'`)) === long && driver.isRelayed)
  await site.cluster.until(() => !driver.isRelayed)
})
