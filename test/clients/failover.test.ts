/** Transparent failover of `createPool` and the client: lost commits, replays, and sessions that move. */
import assert from 'node:assert/strict'
import { type EventEmitter, once } from 'node:events'
import { test } from 'node:test'
import { lostLock } from '../../src/transaction/partitions/commit/commit-conflicts.ts'
import { StandaloneTransaction } from '../../src/transaction/standalone-transaction.ts'
import { until } from '../wait.ts'
import { startGateways } from './two-gateways.ts'

const accounts = `create table account (id int primary key, n int not null, note text);
  insert into account values (1, 0), (2, 0)`
const pay = 'update account set n = n + 1 where id = 1 returning n, note'
const balance = 'select n from account where id = 1'

/** Resolves to the error that ends a session, and rejects if the session goes on. */
async function endOf(session: EventEmitter): Promise<{ code: string; message: string }> {
  return (await once(session, 'error', { signal: AbortSignal.timeout(60_000) }))[0]
}

test('a lost response to a commit is rebuilt, and the write happens once', async (t) => {
  const { session, client, cuts, value } = await startGateways(t, accounts)
  const [pooled, db] = [await session(), await client()]
  cuts.response.push('UPDATE 1')
  const simple = await pooled.query(pay)
  assert.deepEqual([simple.command, simple.rowCount, simple.rows], ['UPDATE', 1, [{ n: 1, note: null }]])
  cuts.response.push('UPDATE 2')
  const named = { name: 'both', text: 'update account set n = n + 1, note = $1 returning id, note', values: ['é'] }
  const expected = [1, 2].map((id) => ({ id, note: 'é' }))
  assert.deepEqual((await pooled.query(named)).rows, expected)
  assert.deepEqual((await pooled.query(named)).rows, expected)
  cuts.response.push('UPDATE 1')
  assert.deepEqual((await db.query(pay)).rows, [{ n: 4, note: 'é' }])
  await pooled.query('begin')
  await pooled.query({ name: 'pay', text: pay })
  cuts.response.push('COMMIT')
  assert.equal((await pooled.query('commit')).command, 'COMMIT')
  assert.equal((await pooled.query({ name: 'pay', text: pay })).rows[0].n, 6)
  cuts.response.push('CREATE TABLE')
  assert.equal((await pooled.query('create table once (n int)')).command, 'CREATE')
  assert.deepEqual([await value(balance), cuts.response], [6, []])
})

test('a commit that arrives after its replay is fenced', async (t) => {
  const { session, cuts, withheld, value } = await startGateways(t, accounts)
  const pooled = await session()
  cuts.request.push('update')
  assert.equal((await pooled.query(pay)).rows[0].n, 1)
  assert.match(await withheld[0](), /40001/)
  cuts.request.push('update')
  await pooled.query(`begin; ${pay}; commit`)
  assert.match(await withheld[1](), /40001/)
  assert.equal(await value(balance), 2)
})

test('an open transaction is replayed, with its savepoints, closed cursors and statements', async (t) => {
  const { session, client, crash, cuts, value } = await startGateways(t, accounts)
  const pooled = await session()
  await pooled.query('begin')
  await pooled.query("set local app.tenant = 'a'")
  await pooled.query({ name: 'pay', text: pay })
  await pooled.query('savepoint s')
  await assert.rejects(pooled.query('select 1 / 0'), { code: '22012' })
  await pooled.query('rollback to s')
  await pooled.query('declare c cursor for select id from account order by id')
  await pooled.query('fetch c')
  await pooled.query('close c')
  await crash()
  await pooled.query('select 1')
  cuts.response.push('UPDATE 1')
  assert.equal((await pooled.query({ name: 'pay', text: pay })).rows[0].n, 2)
  assert.equal((await pooled.query('show app.tenant')).rows[0]['app.tenant'], 'a')
  await pooled.query('commit')
  let runs = 0
  await (await client()).transaction(async (tx) => {
    runs++
    await tx.query('update account set n = n + $1 where id = 1', [1])
    await tx.bulkInsert('account', [{ id: 3, n: 5 }])
    await crash()
  })
  assert.deepEqual([runs, await value('select sum(n)::int from account')], [1, 8])
})

test('a COMMIT that has lost a row lock is replayed, or else fails and keeps its session', async (t) => {
  const { session, value } = await startGateways(
    t,
    `${accounts}; create sequence raised;
    create function imitate() returns trigger language plpgsql as $$ begin
      if nextval('raised') = 1 then raise serialization_failure using detail = '${lostLock().detail}'; end if;
      return null;
    end $$;
    create constraint trigger imitate after delete on account initially deferred for each row execute function imitate()`,
  )
  const pooled = await session()
  let losses = 0
  const { commit } = StandaloneTransaction.prototype
  t.mock.method(StandaloneTransaction.prototype, 'commit', function (this: StandaloneTransaction) {
    if (this.owner.id !== 0 && !this.overlay.empty && losses-- > 0) throw lostLock()
    return commit.call(this)
  })
  const run = async (count: number, first = 'select now(), random()') => {
    await pooled.query('begin')
    await pooled.query(first)
    await pooled.query({ name: 'pay', text: pay })
    losses = count
    return await pooled.query('commit')
  }
  assert.equal((await run(2)).command, 'COMMIT')
  await assert.rejects(run(3), { code: '40001' })
  await assert.rejects(run(1, 'select pg_backend_pid()'), { code: '40001' })
  await assert.rejects(run(1, 'select from account for update skip locked'), { code: '40001' })
  await assert.rejects(run(0, 'delete from account where id = 2'), { code: '40001' })
  assert.equal((await run(0)).command, 'COMMIT')
  assert.equal(await value(balance), 2)
})

test('a replay with another result fails, and commits nothing', async (t) => {
  const { admin, session, crash, value } = await startGateways(t, accounts)
  const [pooled, undone] = [await session(), await session()]
  for (const one of [pooled, undone]) await one.query('begin')
  for (const one of [pooled, undone]) await one.query('select n from account where id = 2')
  await pooled.query(pay)
  await crash()
  await admin.query('update account set n = 9 where id = 2')
  await assert.rejects(pooled.query('commit'), { code: '40001', detail: 'In a replay, request 2 had another result.' })
  assert.equal((await undone.query('rollback')).command, 'ROLLBACK')
  assert.equal((await undone.query(balance)).rows[0].n, 0)
  assert.equal(await value(balance), 0)
})

test('a replay never repeats an earlier commit or an outside effect', async (t) => {
  const { session, crash, cuts, value } = await startGateways(t, `${accounts}; create sequence s`)
  const [chained, effect] = [await session(), await session()]
  await chained.query('begin; update account set n = n + 1 where id = 1; commit and chain')
  await effect.query('begin')
  await effect.query("select setval('s', 5)")
  await crash()
  await assert.rejects(chained.query('commit'), { code: '40001', detail: /earlier transaction/ })
  await assert.rejects(effect.query('commit'), { code: '40001', detail: /setval/ })
  cuts.response.push('UPDATE 1')
  await assert.rejects((await session()).query(`${pay}; ${pay}`), { code: '40003', message: /has committed/ })
  cuts.response.push('SELECT 1')
  await assert.rejects((await session()).query("select setval('s', 6)"), { code: '40003', message: /unknown/ })
  assert.equal(await value(balance), 3)
})

test('a COMMIT after a comment of any form happens once', async (t) => {
  const { session, cuts, value } = await startGateways(t, accounts)
  const long = 'x'.repeat(600)
  for (const [i, comment] of [`/* ${long} */`, `-- ${long}\n`, '/* a /* b */ c */'].entries()) {
    const pooled = await session()
    await pooled.query('begin')
    cuts.response.push('COMMIT')
    const lost = pooled.query(`update account set n = n + 1 where id = 1; ${comment} commit`)
    await assert.rejects(lost, { code: '40003', message: /has committed/ })
    assert.equal(await value(balance), i + 1)
  }
})

test('a setting that was committed before a chained block survives, and no other', async (t) => {
  const { session, crash, value } = await startGateways(t, accounts)
  const pooled = await session()
  await pooled.query(`begin; ${pay}; prepare p as select 1; set app.tenant = 'a'; commit and chain`)
  await pooled.query("set app.tenant = 'b'; set local work_mem = '1MB'")
  await crash()
  await pooled.query('rollback')
  const { rows } = await pooled.query("select current_setting('app.tenant') as a, current_setting('work_mem') as b")
  assert.deepEqual([rows, await value(balance)], [[{ a: 'a', b: '64MB' }], 1])
})

test('a block whose COPY failed before its end is not replayed', async (t) => {
  const { admin, client, crash } = await startGateways(t, accounts)
  async function* lines(): AsyncGenerator<Buffer> {
    for (let id = 3; id < 10_000; id++) {
      yield Buffer.from(`${id}\t0\tx\n`)
      await admin.query("select pg_cancel_backend(pid) from pg_stat_activity where query like 'copy account%'")
    }
  }
  const db = await client()
  await db.query('begin')
  await db.query('savepoint s')
  await assert.rejects(db.copyIn('copy account from stdin', lines()), { sqlstate: '57014' })
  await db.query('rollback to s')
  await crash()
  // A cancellation this recent may have been meant for the COMMIT.
  await assert.rejects(db.query('commit'), { sqlstate: /^(40001|57014)$/ })
})

test('replays and stored results are bounded', async (t) => {
  const { session, crash, cuts, value } = await startGateways(t, accounts)
  const write = 'update account set n = n + 1, note = $1 where id = 1'
  const begun = async (bytes: number) => {
    const pooled = await session()
    await pooled.query('begin')
    await pooled.query(write, ['x'.repeat(bytes)])
    await pooled.query("select repeat('y', 100000) from generate_series(1, 30)")
    return pooled
  }
  const small = await begun(1_000_000)
  await crash()
  await small.query('commit')
  const large = await begun(1_100_000)
  await crash()
  await assert.rejects(large.query('commit'), { code: '40001', detail: /1 MiB/ })
  const resolved = await begun(1_100_000)
  cuts.response.push('COMMIT')
  await resolved.query('commit')
  cuts.response.push('UPDATE 1')
  assert.equal((await resolved.query(`${write} returning note`, ['x'.repeat(16_000)])).rows[0].note.length, 16_000)
  cuts.response.push('UPDATE 1')
  const lost = resolved.query(`${write} returning note`, ['x'.repeat(17_000)])
  await assert.rejects(lost, { code: '40003', message: /has committed/ })
  cuts.response.push(...Array(2).fill('poison'))
  await assert.rejects((await session()).query("select 'poison'"), { code: '40001', detail: /cut off 2 times/ })
  assert.equal(await value(balance), 4)
})

for (const event of ['drain', 'crash'] as const) {
  test(`settings, the role and prepared statements survive a ${event}`, async (t) => {
    const setup = `${accounts}; create role app login; create role member; grant member to app;
      grant select on account to member; create function enter() returns text language sql
      as $$ select set_config('app.' || 'tenant', '7', false) $$`
    const gateways = await startGateways(t, setup)
    const pooled = await gateways.session({ user: 'app' })
    await pooled.query("set role member; set time zone 'Asia/Tokyo'; select enter()")
    await pooled.query('prepare by_sql (int) as select $1 + 1 as n; prepare gone as select 1; deallocate gone')
    await pooled.query("begin; set work_mem = '1MB'; rollback")
    await pooled.query({ name: 'named', text: balance })
    await (event === 'drain' ? gateways.first.stop(60_000) : gateways.crash())
    const { rows } = await pooled.query(`select current_user as role, current_setting('TimeZone') as zone,
      current_setting('app.tenant') as tenant, current_setting('work_mem') as memory,
      array(select name from pg_prepared_statements order by 1) as prepared`)
    const prepared = ['by_sql', 'named']
    assert.deepEqual(rows, [{ role: 'member', zone: 'Asia/Tokyo', tenant: '7', memory: '64MB', prepared }])
    assert.equal((await pooled.query('execute by_sql (1)')).rows[0].n, 2)
    assert.equal((await pooled.query({ name: 'named', text: balance })).rows[0].n, 0)
  })

  test(`state that cannot move is an error after a ${event}`, async (t) => {
    const gateways = await startGateways(t)
    const states = [
      ['create temporary table scratch (n int)', /temporary objects/],
      ['select pg_advisory_lock(1)', /advisory locks/],
      ['declare kept cursor with hold for select 1', /WITH HOLD/],
      ['select setseed(0.5)', /setseed/],
    ] as const
    const errors = []
    for (const [text] of states) {
      const pooled = await gateways.session()
      await pooled.query(text)
      errors.push(endOf(pooled))
    }
    const [released, db] = [await gateways.session(), await gateways.client()]
    await released.query('select pg_advisory_lock(2); create temporary table brief (n int) on commit drop')
    await released.query('select pg_advisory_unlock(2)')
    await db.query('select pg_advisory_lock(3)')
    await (event === 'drain' ? gateways.first.stop(60_000) : gateways.crash())
    for (const [i, error] of (await Promise.all(errors)).entries()) assert.match(error.message, states[i][1])
    await released.query('select 1')
    await assert.rejects(
      db.transaction((tx) => tx.query('select 1')),
      { sqlstate: '08003', message: /advisory locks/ },
    )
    await db.query('select 1')
  })
}

test('a session that has turned its reports off does not move with an old state', async (t) => {
  const { session, crash } = await startGateways(t)
  const pooled = await session()
  await pooled.query("set lattice.track_session = off; set app.tenant = '7'")
  const [error] = await Promise.all([endOf(pooled), crash()])
  assert.deepEqual([error.code, error.message.includes('track_session')], ['08003', true])
})

test('a setting of a commit whose response was lost is an error afterwards', async (t) => {
  const { session, cuts } = await startGateways(t, accounts)
  const pooled = await session()
  await pooled.query(`begin; set app.tenant = '7'; ${pay}`)
  cuts.response.push('COMMIT')
  const ended = once(pooled, 'error')
  assert.equal((await pooled.query('commit')).command, 'COMMIT')
  assert.equal((await ended)[0].code, '08003')
})

test('a listener moves without missing a notification, and fails in a crash', async (t) => {
  const { admin, client, first, crash } = await startGateways(t)
  const db = await client()
  const broken = (await db.listen('news'))[Symbol.asyncIterator]().next()
  await Promise.all([assert.rejects(broken, { sqlstate: '08006', detail: /missed notifications/ }), crash()])
  const subscription = await db.listen('news')
  let [isStopped, sent] = [false, 0]
  void first.stop(60_000).then(() => (isStopped = true))
  while (!isStopped) await admin.query("select pg_notify('news', $1)", [String(sent++)])
  await admin.query("notify news, 'last'")
  const deadline = setTimeout(() => void subscription.close(), 60_000)
  t.after(() => clearTimeout(deadline))
  const received = new Set<string>()
  let count = 0
  for await (const { payload } of subscription) {
    if (payload === 'last') break
    received.add(payload)
    count++
  }
  assert.equal(received.size, sent)
  assert.ok(count <= sent + 4, `${count} deliveries of ${sent}`)
})

test('a draining node closes idle sessions with 57P01, and lets transactions end', async (t) => {
  const { driver, first, value } = await startGateways(t, accounts)
  const [idle, busy] = [await driver(), await driver()]
  await busy.query('begin')
  const ended = [idle, busy].map((one) => once(one, 'error'))
  const stopped = first.stop(60_000)
  assert.equal((await ended[0])[0].code, '57P01')
  await busy.query(pay)
  await busy.query('commit')
  assert.equal((await ended[1])[0].code, '57P01')
  await stopped
  assert.equal(await value(balance), 1)
})

test('after the grace period other drivers get 57P01, and a pool replays', async (t) => {
  const { driver, session, first, value } = await startGateways(t, accounts)
  const [open, waiting, pooled] = [await driver(), await driver(), await session()]
  await open.query('begin')
  await pooled.query('begin')
  await pooled.query(pay)
  const sleeping = assert.rejects(waiting.query('select pg_sleep(600)'), { code: '57P01' })
  const sleepers = "select count(*) from pg_stat_activity where query like 'select pg_sleep%'"
  await until('the statement', 30_000, async () => (await value(sleepers)) === 1)
  const [[error]] = await Promise.all([once(open, 'error'), sleeping, first.stop(0)])
  assert.equal(error.code, '57P01')
  await pooled.query('commit')
  assert.equal(await value(balance), 1)
})

test('pg_terminate_backend, failover: false and the timeout end a session', async (t) => {
  const { admin, session, client, crash } = await startGateways(t, 'create role app login')
  const [terminated, plain] = [await session(), await session({ failover: false })]
  const refused = await session({ user: 'app', failover: { timeoutMs: 0 } })
  const { pid } = (await terminated.query('select pg_backend_pid() as pid')).rows[0]
  const [error] = await Promise.all([endOf(terminated), admin.query('select pg_terminate_backend($1)', [pid])])
  assert.equal(error.code, '57P01')
  await admin.query('alter role app nologin')
  await Promise.all([once(plain, 'error'), crash()])
  await assert.rejects(refused.query('begin'), { code: '08006', detail: /No other node took the session/ })
  await assert.rejects(client({ failover: { timeoutMs: -1 } }), { sqlstate: '22023' })
})
