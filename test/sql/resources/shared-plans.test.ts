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
