/** Routines, DO blocks and the queries of writing statements move to a worker thread, and give the same results there. */
import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'
import { ValueSlice } from '../../../src/encoding/index.ts'
import { Scheduler } from '../../../src/io/index.ts'
import { until } from '../../wait.ts'
import { contend, eagerMoves, memory } from './eager-moves.ts'
import { reached, server } from './server.ts'

const schema = `create role app login; create role clerk; grant create on schema public to app;
  create table t with (autovacuum_enabled = false) as select n, n % 7 g from generate_series(1, 3000) n;
  create table rate (g int primary key, r int) with (autovacuum_enabled = false); insert into rate select g, g + 1 from generate_series(0, 6) g;
  create table out (g int, total bigint); create table flag (up bool); create sequence s;
  grant all on all tables in schema public to app; grant all on s to app;
  create function spin(n int) returns int language plpgsql as $$ declare k int := 0;
    begin for i in 1..n loop k := k + length(md5(i::text)); end loop; return k; end $$;
  create function rate_of(int) returns int stable language plpgsql as $$ begin return (select r from rate where g = $1); end $$;
  create function fresh_rate(int) returns int language sql as 'select r from rate where g = $1';
  create function log(int) returns int language sql as 'insert into out values ($1, 0) returning g';
  create function maybe_log(n int) returns int language plpgsql as $$ begin
    if n = 2999 then perform log(n); end if; return n; exception when others then return -1; end $$`

// New statistics would keep a query from moving.
const s = await server({ ...eagerMoves, autoAnalyzeMs: 1e9, maxHeldMovedBytes: 200_000 }, { memory })
after(() => s[Symbol.asyncDispose]())
const { admin, database } = s
await admin.query(schema)

async function start(t: TestContext) {
  const app = await s.connect('app')
  t.after(() => app.end())
  const notices: string[] = []
  app.on('notice', ({ message }) => notices.push(message!))
  contend(t)
  await until('a thread', 120_000, () => reached('movedQueries', () => app.query('select sum(n) from t')))
  const { pool } = database.threads

  /** Runs the text in a transaction that is rolled back. */
  async function run(text: string, workers: number) {
    notices.length = 0
    await app.query(`begin; set local max_parallel_workers_per_gather = ${workers}`)
    const result = await app.query({ text, rowMode: 'array' }).then(
      (results) => [results].flat().map(({ rows, rowCount }) => [rowCount, rows]),
      ({ code, message, where }) => [code, message, where],
    )
    const written = await app.one(
      'set local max_parallel_workers_per_gather = 0; select array_agg(out order by g)::text from out',
    )
    await app.query('rollback')
    return { result, written, notices: [...notices] }
  }

  /** Compares the outcomes with and without threads. Returns what became of the first move. */
  async function compare(text: string) {
    const expected = await run(text, 0)
    const move = pool.run.bind(pool)
    const places: string[] = []
    const spy = t.mock.method(pool, 'run', (image) => {
      const remote = move(image)
      const at = places.push('returned') - 1
      const pull = async (...args) => {
        const batch = await remote.pull(...args)
        if (batch.usedMicros !== undefined) places[at] = 'moved'
        return batch
      }
      return { ...remote, pull }
    })
    assert.deepEqual(await run(text, 2), expected)
    spy.mock.restore()
    return places[0] ?? 'stayed'
  }
  return { app, compare, worker: pool.workers[0] }
}

test('the queries of writing statements, cursors and routines move', async (t) => {
  const { compare } = await start(t)
  await admin.query('create materialized view m as select g, sum(n) from t group by g; alter table m owner to app')
  for (const text of [
    'insert into out select g, sum(n) from t group by g',
    'insert into out values (9, 9); with s as materialized (select g, max(n) from t group by g) insert into out select * from s',
    'update rate set r = s.total from (select g, sum(n) total from t group by g) s where s.g = rate.g returning rate.*',
    'delete from rate where r > (select avg(g) from t) returning g',
    'merge into rate using (select g, count(*) from t group by g) s on s.g = rate.g when matched then update set r = count',
    'create table made as select g, sum(n) from t group by g; insert into out table made',
    'refresh materialized view m; insert into out table m',
    'declare c cursor for select n from t order by md5(n::text); fetch 3 c; insert into out values (1, 1); fetch all c',
    `do $$ declare most int := 100; r record; begin insert into out values (0, 0);
      for r in select g, sum(n) from t where n > most group by g loop insert into out values (r.g + 1, r.sum); end loop; end $$`,
    'select count(random()), max(n) from t',
  ])
    assert.equal(await compare(text), 'moved', text)
})

test("a moved query shows its transaction's isolation level", async (t) => {
  const { compare } = await start(t)
  for (const level of ['read committed', 'repeatable read', 'serializable']) {
    const query = "select current_setting('transaction_isolation'), sum(n) from t"
    assert.equal(await compare(`set transaction isolation level ${level} read only; ${query}`), 'moved', level)
  }
})

test('a long query that returns rows early moves from its next execution on', async (t) => {
  const app = await s.connect('app')
  t.mock.method(Scheduler.prototype, 'isContended', () => true)
  const report = async () =>
    assert.deepEqual(await app.rows('select n from t where n = 1 or spin(20) = n', [], 'report'), [[1], [640]])
  await until('the move', 120_000, () => reached('movedQueries', report))
  assert.equal(await reached('movedQueryReturned', report), 0)
})

test('routines that compute and read move, with their notices', async (t) => {
  const { compare } = await start(t)
  await admin.query(`create table secret as select 5 x; grant select on secret to clerk;
    create function reveal() returns int security definer stable language sql as 'select x from secret'; alter function reveal owner to clerk`)
  for (const text of [
    'select spin(20000)',
    'select n, rate_of(g) from t order by n',
    'select sum(fresh_rate(g)), sum(reveal()) from t',
    'insert into out select g, sum(rate_of(g)) from t group by g',
    `do $$ declare k int := 0; begin for i in 1..3000 loop
      begin k := k + rate_of(i % 7) / (i % 1000); exception when division_by_zero then raise notice 'at %: %', i, k; end; end loop; end $$`,
  ])
    assert.equal(await compare(text), 'moved', text)
})

test('a moved routine that has an effect continues on the main thread', async (t) => {
  const { compare, app } = await start(t)
  await admin.query(`create function draw() returns bigint language sql as $$ select nextval('s') $$;
    create function open_cursor() returns refcursor language plpgsql as $$ declare c refcursor := 'kept'; begin perform spin(10000); open c for table rate; return c; end $$`)
  for (const text of [
    'select n, maybe_log(n) from t order by n desc',
    `do $$ begin perform spin(10000); raise notice 'once'; perform spin(10000); perform log(1); raise notice 'twice'; end $$`,
    `do $$ begin perform spin(10000); perform pg_advisory_xact_lock(1); end $$; select count(*) from pg_locks where locktype = 'advisory'`,
    'do $$ begin perform spin(10000); begin perform count(*) from pg_class; exception when others then raise; end; end $$',
    'select open_cursor(); fetch all kept',
    'insert into rate values (7, 70); do $$ begin perform spin(10000); raise notice $n$%$n$, rate_of(7); end $$',
    "do $$ begin perform spin(10000); raise exception 'no'; end $$",
  ])
    assert.equal(await compare(text), 'returned', text)
  await app.query('do $$ begin perform spin(10000); perform draw(); end $$')
  assert.equal(await app.one("select currval('s')"), '1')
  await app.query('create temporary table rate as select g, 0 r from public.rate')
  assert.equal(await compare('select sum(rate_of(g)) from t'), 'returned')
  assert.equal(await app.one('select count(*) from pg_temp.rate'), '7')
})

test('a query that calls routines returns to the main thread if it has too many rows to hold back', async (t) => {
  const { compare } = await start(t)
  const rows = (width: number) => `select repeat('x', ${width}), fresh_rate(g) from t order by n`
  assert.deepEqual([await compare(rows(10)), await compare(rows(100))], ['moved', 'returned'])
})

test('work that has had an effect stays', async (t) => {
  const { compare, app } = await start(t)
  assert.equal(await compare('insert into t values (0, 0); select min(n) from t'), 'stayed')
  // A second run would not take the branch that has written.
  await admin.query(`create function once() returns int language plpgsql as $$ begin
    if exists (table flag) then return 2; end if;
    perform log(1); loop exit when exists (table flag); end loop; perform spin(300000); return 1; end $$`)
  const { request } = database.threads
  let isHeld = true
  t.mock.method(database.threads, 'request', (micros) => (isHeld ? undefined : request.call(database.threads, micros)))
  const result = app.one('select once()')
  const writers = "select count(*) from pg_locks where relation = 'out'::regclass"
  await until('the write', 60_000, async () => (await admin.one(writers)) !== '0')
  await admin.query('insert into flag values (true)')
  isHeld = false
  assert.deepEqual([await result, await app.one('select count(*) from out')], [1, '1'])
  await admin.query('truncate flag, out')
  assert.equal(await compare('select setseed(0.5); select count(random()) from t'), 'stayed')
})

test('a moved volatile routine sees new commits, holds its table locks and can be cancelled', async (t) => {
  const { app, worker } = await start(t)
  const polls = 'do $$ begin perform spin(10000); loop exit when exists (table flag); end loop; end $$'
  const polling = app.query(polls)
  const locks = "select count(*) from pg_locks where relation = 'flag'::regclass"
  await until('the lock', 60_000, async () => (await admin.one(locks)) === '1')
  assert.equal(worker.grants.size, 1)
  assert.equal(await admin.one('begin; lock flag nowait'), '55P03')
  await admin.query('rollback; insert into flag values (true)')
  assert.equal(await reached('movedQueryReturned', () => polling), 0)

  await admin.query('delete from flag')
  const endless = app.one(polls)
  await until('the move', 60_000, () => worker.grants.size === 1)
  await admin.query('select pg_cancel_backend($1)', [app.processID])
  assert.deepEqual([await endless, worker.grants.size], ['57014', 0])
})

/** Returns the length of the longest text that the session's role has memory for. */
async function longestText(client) {
  let length = 24 << 20
  while ((await client.one("select length(repeat('x', $1))", [length])) === '53200') length -= 1 << 18
  return length
}

test("a moved query counts against its role's memory ceiling", async (t) => {
  await admin.query("alter role app set lattice.role_memory = '24MB'")
  const { app, worker } = await start(t)
  const other = await s.connect('app')
  const alone = await longestText(other)
  const hold = 'begin; declare c cursor for select repeat(md5(n::text), 20) || n from t order by 1; fetch 1 c'
  assert.equal(await reached('movedQueries', () => app.query(hold)), 1)
  assert.equal(worker.grants.size, 1)
  assert.ok((await longestText(other)) < alone - (1 << 18))
  await app.query('rollback')
  await until('the release', 60_000, async () => (await longestText(other)) === alone)
})

test('a handler in a moved routine does not catch an error that may be the worker thread’s own', async (t) => {
  await admin.query(`create function catches(code text) returns bool language plpgsql as $$ begin
    raise exception using errcode = code; exception when others then return true; end $$`)
  const { compare } = await start(t)
  const places = { 22012: 'moved', 53200: 'returned', 54001: 'returned' }
  for (const [code, place] of Object.entries(places))
    assert.equal(await compare(`select count(*) from t where spin(g) >= 0 and (n < 3000 or catches('${code}'))`), place)
})

test('a query that yields before its first row and stays still sends stored text undecoded', async (t) => {
  const { app } = await start(t)
  await app.query('create table note as select n, md5(n::text) body from t; analyze note')
  await app.query('set max_parallel_workers_per_gather = 0')
  const copied = t.mock.method(ValueSlice.prototype, 'copyTo').mock
  assert.equal((await app.query('select body from note order by n desc')).rowCount, 3000)
  assert.ok(copied.callCount() > 2000, `${copied.callCount()} slices`)
})
