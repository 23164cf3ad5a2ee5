/** A REPEATABLE READ transaction first reads a table after DDL has moved it to new storage. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

const repeatable = 'begin isolation level repeatable read; select 1'
const schema = `create type mood as enum ('sad', 'ok'); create type pair as (a int, m mood); create domain amount as numeric(9, 2);
  create table parent (id int);
  create table item (n numeric(5, 2), id int, s text, m mood[], p pair, at timestamp, net cidr, big text);
  alter table item inherit parent; create index on item (s);
  insert into item select i, i, 's' || i, '{sad,ok}', (i, 'sad')::pair, '2020-01-01', '10.0.0.0/8',
    (select string_agg(md5(k::text), '') from generate_series(1, i * i * i * 300) k) from generate_series(1, 3) i;
  create function total() returns numeric language plpgsql as 'begin return (select sum(n) from item); end'`
const queries = [
  'select md5(item::text) from item order by id',
  'select n from item where id = 2',
  "select (p).m from item where s = 's1' and m[1] < 'ok'",
  'select count(*) from item',
  'select max(id) from parent',
  'select length(big) from item order by n desc limit 1',
  'select (select n from item where id = k) from generate_series(1, 4) k',
  'select b.n from item a left join item b on b.id = a.id + 1 order by a.id',
  'select total()',
]

for (const nodes of [1, 3])
  test(`a snapshot keeps its rows, under the present definition, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, schema, {}, nodes)
    const [reader, admin] = await sessions(cluster, nodes, 1)
    const results = async (db) => {
      const all = []
      for (const text of queries) all.push(await column(db, text))
      return all
    }
    for (const ddl of [
      'alter table item add primary key (id)',
      'alter table item alter n type numeric(9, 2) using n::numeric(9, 2)',
      'alter table item alter n type amount, alter at type timestamptz, alter net type inet',
      'alter table item alter s type text collate "en-x-icu"',
      "alter type mood rename value 'sad' to 'blue'",
      'alter type pair drop attribute a, add attribute b int',
      'alter table item add fee numeric(3) default 7, drop net; alter table item alter fee type numeric(4)',
      'alter table item drop constraint item_pkey',
      "alter table item add due timestamp default '2021-02-03'; alter table item alter due type timestamptz",
      "alter table item add q pair default '(ok,5)'; alter type pair drop attribute b",
    ]) {
      await reader.query(repeatable)
      await admin.query(ddl)
      const expected = await results(admin)
      await admin.query('update item set n = n + 1')
      await cluster.advance('10s')
      assert.deepEqual(await results(reader), expected, ddl)
      await reader.query('insert into item (id) values (9); declare c cursor for select id from item')
      assert.deepEqual((await column(reader, 'fetch all c')).sort(), [1, 2, 3, 9], ddl)
      await reader.query('rollback')
      assert.deepEqual(await results(reader), await results(admin), ddl)
    }
  })

test('replaced rows cannot be changed or locked', async (t) => {
  const [reader, admin] = await sessions(await start(t, accounts), 2, 3)
  await reader.query(`${repeatable}; savepoint s`)
  await admin.query('alter table account drop constraint account_pkey, add primary key (id)')
  assert.equal((await column(reader, 'table account')).length, 30)
  for (const text of [
    'update account set balance = 0 where id = 1',
    'delete from account',
    'select from account for key share',
    'insert into account values (1) on conflict (id) do update set balance = 0',
    'merge into account using (select 1 as k) s on id = k when matched then delete',
    'declare c cursor for table account; fetch c; delete from account where current of c',
  ]) {
    assert.equal(await send(reader, text).ended, '40001', text)
    await reader.query('rollback to s')
  }
})

test('a replaced storage outlasts restarts, and is discarded after its last reader', async (t) => {
  const cluster = await start(t, accounts)
  await spread(cluster)
  const [reader, admin] = await sessions(cluster, 2, 2)
  const { engine } = cluster.opened(2).opened.store
  const { mock } = t.mock.method(engine, 'discard')
  await reader.query(repeatable)
  await admin.query('delete from account where id > 0; alter table account drop constraint account_pkey')
  for (const node of [1, 3]) {
    await cluster.restart(node)
    await cluster.advance('60s')
  }
  assert.deepEqual(await column(reader, 'select sum(balance)::int from account'), [3000])
  mock.resetCalls()
  await reader.query('commit')
  await cluster.advance(cluster.opened(2).opened.store.retentionMs)
  await cluster.until(() => mock.callCount() > 0)
})

test('rows that only a snapshot has get renamed labels and new defaults', async (t) => {
  const cluster = await start(
    t,
    "create type e as enum ('a'); create table one (v e); insert into one values ('a')",
    {},
    1,
  )
  const [reader, admin] = await sessions(cluster, 1, 1)
  await reader.query(repeatable)
  await admin.query(
    "delete from one; alter type e rename value 'a' to 'b'; alter table one add n int not null default 4",
  )
  assert.deepEqual(await column(reader, 'select one::text from one'), ['(b,4)'])
})

for (const nodes of [1, 3])
  test(`an imported snapshot reads a replaced storage while it is kept, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, accounts, {}, nodes)
    const [reader, admin] = await sessions(cluster, nodes, 1)
    const [position] = await column(admin, 'select pg_current_wal_lsn()')
    const imports = `begin isolation level repeatable read; set transaction snapshot '${position}'`
    await admin.query('delete from account; alter table account drop constraint account_pkey')
    await reader.query(imports)
    await cluster.advance('15s')
    assert.equal((await column(reader, 'table account')).length, 30)
    await reader.query('commit')
    await cluster.advance('90s')
    assert.equal(await send(reader, `${imports}; table account`).ended, '72000')
  })

test('a snapshot outlasts 64 refreshes, and a view without data stays so', async (t) => {
  const views = 'create materialized view v as select 1; create materialized view bare as select 1 with no data'
  const [first, second, admin] = await sessions(await start(t, views, {}, 1), 1, 1, 1)
  await first.query(repeatable)
  await admin.query('refresh materialized view v')
  await second.query(repeatable)
  for (let i = 0; i < 64; i++) await admin.query('refresh materialized view v')
  await admin.query('refresh materialized view bare')
  assert.equal(await send(first, 'table v').ended, '72000')
  assert.deepEqual(await column(second, 'table v'), [1])
  assert.equal(await send(second, 'table bare').ended, '55000')
})

test('a snapshot that is taken while a refresh commits can read the view', async (t) => {
  const cluster = await start(t, 'create materialized view v as select 1')
  const [admin, ...readers] = await sessions(cluster, 1, ...Array(40).fill(2))
  const refreshes = (async () => {
    for (let i = 0; i < 8; i++) await admin.query('refresh materialized view v')
  })()
  for (const reader of readers) await reader.query(repeatable)
  await refreshes
  await admin.query('refresh materialized view v')
  for (const reader of readers) assert.deepEqual(await column(reader, 'table v'), [1])
})

test('a snapshot that is taken while a rebuild commits can read the table after further rebuilds', async (t) => {
  const cluster = await start(t, accounts)
  const [admin, ...readers] = await sessions(cluster, 1, ...Array(60).fill(2))
  const rebuild = (i) =>
    admin.query(`alter table account add c${i} int not null default 0; update account set c${i} = 1, balance = 101 + ${i};
      alter table account drop constraint account_pkey, add primary key (c${i}, id)`)
  const rebuilds = (async () => {
    for (let i = 0; i < 6; i++) await rebuild(i)
  })()
  for (const reader of readers) await reader.query(repeatable)
  await rebuilds
  await rebuild(6)
  const total = 'select sum(balance - c0 - c1 - c2 - c3 - c4 - c5 - c6)::int from account where c6 = 0'
  for (const reader of readers) assert.deepEqual(await column(reader, total), [3000])
  assert.ok(probeCounts.has('snapshotCatalogRead'))
})

test('only an empty table accepts a default that cannot be evaluated yet', async (t) => {
  const tenant =
    "create function tenant() returns text stable language plpgsql as $$ begin return current_setting('app.tenant'); end $$"
  const [db] = await sessions(await start(t, `create table doc (id int); ${tenant}`), 2)
  await db.query(
    "alter table doc add a text not null default current_setting('app.tenant'), add b text default tenant()",
  )
  await db.query("set app.tenant = 'x'; insert into doc values (1)")
  assert.deepEqual(await column(db, 'select doc::text from doc'), ['(1,x,x)'])
  assert.equal(await send(db, "alter table doc add c text default current_setting('app.other')").ended, '42704')
})
