/** Sessions share plans, but never across anything that a plan depends on. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reached, server } from './server.ts'

/** Runs a query as a simple, an unnamed and a named statement, which must agree. */
async function everyWay(client, text) {
  const results = [
    await client.one(text),
    await client.one(`${text} limit $1`, [9]),
    await client.one(text, [], text.slice(-60)),
  ]
  assert.equal(new Set(results).size, 1, String(results))
  return results[0]
}

test('further sessions neither plan nor take memory, and a plan serves its borrower', async () => {
  await using s = await server()
  await s.admin.query('create table t (id int primary key); insert into t values (1)')
  const text = "select concat(pg_backend_pid(), current_setting('app.name'), (select pg_listening_channels())) from t"
  const visit = async (name) => {
    const client = await s.connect()
    await client.query(`set app.name = ${name}; listen ${name}`)
    assert.equal(await everyWay(client, text), `${client.processID}${name}${name}`)
    await client.end()
  }
  assert.equal(await reached('sharedPlans', () => visit('ann')), 3)
  assert.equal(await reached('sharedPlans', () => visit('bob')), 0)
})

test('a shared plan does not cross roles', async () => {
  await using s = await server()
  await s.admin.query(`create role a login; create role b login; create schema a authorization a; create schema b authorization b;
    create table a.t as select 1 n; create table b.t as select 2 n; grant select on a.t, b.t to public; create table secret as select 3 n; grant select on secret to a`)
  const [a, b] = [await s.connect('a'), await s.connect('b')]
  assert.deepEqual([await everyWay(a, 'select n from t'), await everyWay(b, 'select n from t')], [1, 2])
  assert.deepEqual([await everyWay(a, 'select n from secret'), await everyWay(b, 'select n from secret')], [3, '42501'])
})

test('a shared plan does not cross policies', async () => {
  await using s = await server()
  await s.admin.query(`create role a login; create role staff; create table t as select generate_series(1, 5) n; grant select on t to a;
    alter table t enable row level security; create policy own on t using (n < 2); create policy wide on t to staff using (n < 5)`)
  const max = async (change) =>
    s.admin.query(change).then(async () => everyWay(await s.connect('a'), 'select max(n) from t'))
  assert.deepEqual(
    [await max('grant staff to a'), await max('revoke staff from a'), await max('alter policy own on t using (n < 3)')],
    [4, 1, 2],
  )
})

test('a shared plan does not cross search paths or other settings', async () => {
  await using s = await server()
  await s.admin.query('create schema x; create table x.t as select 1 n; create table t as select 2 n')
  const other = await s.connect()
  const both = async (change, text) =>
    other.query(`reset all; ${change}`).then(async () => [await everyWay(s.admin, text), await everyWay(other, text)])
  assert.deepEqual(await both('set search_path = x', 'select n from t'), [2, 1])
  assert.deepEqual(await both("set datestyle = 'dmy'", "select date_part('day', date '01/02/2003')"), [2, 1])
})

test('a shared plan does not cross temporary schemas', async () => {
  await using s = await server()
  const [a, b] = [await s.connect(), await s.connect()]
  await s.admin.query('create table t as select 0 n')
  await a.query('create temp table t as select 1 n')
  await b.query('create temp table t as select 2 n')
  for (const [n, client] of [s.admin, a, b].entries()) assert.equal(await everyWay(client, 'select n from t'), n)
})

test('a shared plan does not reach an older snapshot, or leave uncommitted DDL', async () => {
  await using s = await server()
  const old = await s.connect()
  await s.admin.query('create table t as select generate_series(1, 5000) n; create type pair as (a int)')
  await old.query('begin isolation level repeatable read; select 1')
  await s.admin.query('create index on t (n); analyze t')
  for (const client of [s.admin, old]) assert.equal(await everyWay(client, 'select n from t where n = 7'), 7)
  const text = "select json_populate_record(null::pair, '{}')::text"
  await old.query('commit')
  await old.one(text)
  await old.query('begin; alter type pair add attribute b int')
  assert.deepEqual([await everyWay(old, text), await everyWay(s.admin, text)], ['(,)', '()'])
})

test('the cache stays within its bytes, and an evicted statement is bound again', async () => {
  await using s = await server({ maxPlanCacheBytes: 200_000 })
  await s.admin.query('prepare twice(int) as select 2 * $1')
  for (let round = 0; round < 2; round++)
    for (let i = 0; i < 50; i++) assert.equal(await s.admin.one(`select $1::int as c${i}`, [i], `s${i}`), i)
  assert.equal(await s.admin.one('execute twice(4)'), 8)
  assert.ok(s.database.memory.plans.used <= 200_000)
})

test('cached plans let go of an old catalog', async () => {
  await using s = await server({ catalogEpochChanges: 4 })
  await s.admin.query('create table t (n int)')
  const catalog = new WeakRef(s.database.catalog(6))
  await everyWay(s.admin, 'select count(*) from t, pg_attribute')
  for (let i = 0; i < 6; i++)
    await s.admin.query(`create table t${i} (n int)`).then(() => s.admin.query('select count(*) from pg_attribute'))
  s.io.threads!.collectGarbage()
  assert.equal(catalog.deref(), undefined)
})

const routine = (name, body, returns = 'text') =>
  `create function ${name}() returns ${returns} language plpgsql as $$ begin ${body}; end $$`

test('sessions take turns with the plans of a routine, which serve the caller', async () => {
  await using s = await server()
  await s.admin.query(`create table t (who text, note text); create table audit (note text);
    ${routine('note', "new.note := pg_backend_pid(); insert into audit values (new.who || current_setting('app.name')); return new", 'trigger')};
    create trigger note before insert on t for each row execute function note()`)
  const visit = async (name) => {
    const client = await s.connect()
    await client.query(`set app.name = ${name}`)
    assert.equal(await client.one('insert into t values ($1) returning note', [name]), String(client.processID))
    await client.query('set search_path = pg_catalog')
  }
  assert.equal(await reached('sharedRoutines', () => visit('ann')), 0)
  assert.equal(await reached('sharedRoutines', () => visit('bob')), 1)
  // The next borrower plans again.
  await s.admin.query('create table other ()')
  await visit('cy')
  assert.equal(await s.admin.one("select string_agg(note, ' ' order by note) from audit"), 'annann bobbob cycy')
})

test('a routine that has created a temporary table stays with its session', async () => {
  await using s = await server()
  await s.admin.query(`create table t as select 1 n;
    create procedure p(own bool, inout seen int) language plpgsql as $$ begin
      if own then create temp table t as select 2 n; commit; end if; seen := (select n from t); end $$`)
  const [a, b] = [await s.connect(), await s.connect()]
  assert.deepEqual([await a.one('call p(true, 0)'), await b.one('call p(false, 0)')], [2, 1])
  assert.equal(await a.one('call p(false, 0)'), 2)
})

test('a routine that has opened a cursor stays with its session', async () => {
  await using s = await server()
  await s.admin.query(`create function c() returns refcursor language plpgsql as $$ declare c refcursor := 'c'; begin
    open c for execute 'select pg_backend_pid() from generate_series(1, 2)'; return c; end $$`)
  const clients = [await s.connect(), await s.connect()]
  const open = async () => {
    for (const client of clients) await client.query('begin; select c()')
  }
  assert.equal(await reached('sharedRoutines', open), 0)
  for (const client of clients) assert.equal(await client.one('fetch c'), client.processID)
})
