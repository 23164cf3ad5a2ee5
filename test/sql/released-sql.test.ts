/** SQL that PostgreSQL rejects but an earlier release accepted, and that must keep working. */

import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import pg from 'pg'
import { open } from '../../src/client/index.ts'
import { startOurs } from '../clients/server.ts'

const db = await open(':memory:')
after(() => db.close())

test('a function that was stored with an unchecked RETURN still runs', async () => {
  await db.transaction(async (tx) => {
    await tx.query('set local check_function_bodies = off')
    await tx.query(
      'create function doubled(n int, out m int) language plpgsql as $$ begin m := 2 * n; return m; end $$',
    )
  })
  assert.deepEqual((await db.query('select doubled(4)')).rows, [{ doubled: 8 }])
})

test('an untyped array after ANY holds composite or reg* values if the left operand is one', async () => {
  await db.query('create table pair (a int, b int)')
  const { rows } = await db.query(
    `select (1, 2)::pair = any ('{"(1,2)"}') as composite, 'pair'::regclass = any ('{pair}') as named`,
  )
  assert.deepEqual(rows, [{ composite: true, named: true }])
})

test('a domain constraint holds whatever attributes of a table constraint it has', async () => {
  for (const attribute of ['no inherit', 'enforced', 'deferrable', 'not deferrable', 'initially immediate']) {
    await db.query(`create domain positive as int not null ${attribute} check (value > 0) ${attribute}`)
    assert.deepEqual((await db.query('select 1::positive as n')).rows, [{ n: 1 }])
    await assert.rejects(db.query('select 0::positive'), { code: 'check_violation' }, attribute)
    await assert.rejects(db.query('select null::positive'), { code: 'not_null_violation' }, attribute)
    const { rows } = await db.query(
      "select pg_get_constraintdef(oid) as text from pg_constraint where contypid = 'positive'::regtype",
    )
    assert.deepEqual(rows, [{ text: 'CHECK ((VALUE > 0))' }])
    await db.query('drop domain positive')
  }
})

test('a clause that has no meaning in its statement is ignored', async () => {
  await db.script(`create table item (id int generated always as identity); create role reader;
    create procedure noop(int) language sql as 'select 1'`)
  for (const [sql, expected] of [
    ["create sequence a logged sequence name other; alter sequence a unlogged; select nextval('a')::int", 1],
    ["create sequence b start 5 restart 5; select nextval('b')::int", 5],
    ['alter table item alter id set logged set sequence name other; insert into item default values returning id', 1],
    ['create table c (n int generated always as identity (restart 1)); insert into c default values returning n', 1],
    ["create table d (n setof int options (a 'b')); insert into d values (7) returning n", 7],
    [`select n from json_to_record('{"n": 7}') as r (n setof int)`, 7],
    ["create function e() returns int transform for type int language sql as 'select 7'; select e()", 7],
    ['create aggregate f (int) (sfunc = int4pl, stype = int, hypothetical); select f(7)', 7],
    ['alter default privileges grant select on large objects to reader; select count(*)::int from pg_default_acl', 0],
    ['call noop(1 order by 1)'],
    ['copy item to stdout (header *)'],
    ['vacuum (thorough) item'],
    ['reindex (thorough) table item'],
  ] as const) {
    let result: unknown
    for (const statement of sql.split('; ')) result = Object.values((await db.query(statement)).rows[0] ?? {})[0]
    assert.equal(result, expected, sql)
  }
})

test('an ambiguous PL/pgSQL name that is not set against itself means the column, with a warning', async (t) => {
  const server = await startOurs()
  const client = new pg.Client(server.url)
  t.after(() => client.end().then(server.close))
  await client.connect()
  const warnings: unknown[] = []
  client.on('notice', ({ severity, message }) => warnings.push([severity, message!.split(' ')[0]]))
  await client.query(`create table stock (id int, n int); insert into stock values (1, 5), (2, 5);
    create function take(wanted int) returns table (id int, n int) language plpgsql as $$ declare s record; begin
      for s in select s.id from stock s loop null; end loop;
      return query update stock set n = n - 1 where id = wanted and n > 0 returning id, n;
    end $$`)
  assert.deepEqual((await client.query('select * from take(2)')).rows, [{ id: 2, n: 4 }])
  assert.deepEqual(warnings.sort(), [
    ['WARNING', '"id"'],
    ['WARNING', '"n"'],
  ])
  await client.query('set plpgsql.variable_conflict = error')
  await assert.rejects(client.query('select take(2)'), { code: '42702' })
})

test('the vector extension accepts its former version, and reports one that has halfvec', async () => {
  await db.script("create extension vector version '0.5.1'; alter extension vector update")
  assert.deepEqual(await db.sql`select extversion from pg_extension where extname = 'vector'`, [
    { extversion: '0.7.0' },
  ])
})

test("the manual's query finds the functions with ambiguous names", async () => {
  const page = readFileSync(new URL('../../docs/operating/upgrading.md', import.meta.url), 'utf8')
  await db.script(`create table login (user_id int);
    create function by_argument(user_id int) returns void language plpgsql as 'begin delete from login l where l.user_id = user_id; end';
    create function by_variable() returns void language plpgsql as 'declare n int; user_id int; begin update login set user_id = user_id; end';
    create function sound(who int) returns void language plpgsql as 'begin delete from login where user_id = who; end'`)
  const { rows } = await db.query(/### Ambiguous names.*?```sql(.*?)```/s.exec(page)![1])
  assert.deepEqual(
    rows
      .filter(({ relation }) => relation === 'login')
      .map(({ routine }) => routine)
      .sort(),
    ['by_argument(integer)', 'by_variable()'],
  )
})

test('a statement that PostgreSQL rejects draws one warning', async (t) => {
  const server = await startOurs()
  const [client, other] = [new pg.Client(server.url), new pg.Client(server.url)]
  t.after(() => Promise.all([client.end(), other.end()]).then(server.close))
  await Promise.all([client.connect(), other.connect()])
  const warnings: string[] = []
  client.on('notice', ({ message }) => warnings.push(message!))
  await client.query(`create table t (id int primary key, s varchar(5), x xid); create table holder (v t); create index part on t (s) where id > 0;
    create table p (n int) partition by list (n); create table child (id int references t initially deferred); insert into t values (1);
    create schema s; create sequence s.q; create table base (n int generated always as identity, m int); create table late (id int primary key deferrable);
    create procedure noop(int) language sql as 'select 1'; alter table t cluster on t_pkey; analyze (verbose false) t`)
  await other.query('create temp table heir () inherits (base)')
  assert.deepEqual(warnings, [])
  for (const sql of [
    'alter table t alter s type varchar(9)',
    'alter table t validate constraint t_pkey',
    'alter table t cluster on part',
    'create index on t (x)',
    'alter table p set (fillfactor = 50)',
    'create table p2 (n int) partition by list (n) with (fillfactor = 50)',
    'alter sequence s.q owned by t.id',
    'create sequence s.r owned by t.id',
    'create role keeper; alter sequence base_n_seq owner to keeper',
    'alter table base add k int',
    'alter table base alter n set logged',
    'insert into child values (1); truncate child',
    'insert into child values (1); alter table child add n int',
    'insert into child values (1); drop table child',
    'set local search_path = pg_catalog, public; create table placed ()',
    'create domain d as int check (value > 0) deferrable',
    'alter domain d validate constraint absent',
    'create table sets (n setof int)',
    'create sequence named sequence name other',
    "create function e() returns int transform for type int language sql as 'select 7'",
    'create aggregate f (int) (sfunc = int4pl, stype = int, hypothetical)',
    'copy late to stdout (header *)',
    'vacuum (thorough) t',
    'call noop(1 order by 1)',
    'insert into late values (1) on conflict (id) do nothing',
    'insert into late values (1) on conflict do nothing',
    'create rule r as on update to t do nothing; alter table t disable rule r; insert into t values (1) on conflict do nothing',
    'create view v as select n, m, m as again from base; alter view v alter again set default 1; insert into v (m) values (2)',
    'update v set n = default where false',
    'reindex (thorough) table t',
    'alter table p set without cluster',
    'create table p1 partition of p (unique (n)) default; alter table p add foreign key (n) references p1 (n)',
    'create table kind (id int primary key); alter table only p add foreign key (n) references kind',
    'alter table p add g int generated always as (n) stored; alter table only p alter g drop expression',
    'alter table p add constraint k check (n > 0) not valid; alter table only p validate constraint k',
    'create table p3 partition of p2 (primary key (n)) default; alter table p2 add unique (n); alter table p2 add primary key (n)',
    `alter table kind add g int generated always as (id) stored;
      create trigger g before update on kind for each row when (new is null) execute function suppress_redundant_updates_trigger()`,
    'set local client_min_messages = warning; alter table p1 add constraint k check (n > 0)',
    'alter table p3 add constraint k check (n > 0) not valid; alter table p2 add constraint k check (n > 0)',
    'create unique index ready on p (n); alter table p add unique using index ready',
    ['p2', 'p3']
      .map(
        (table) =>
          `create trigger g before update on ${table} for each row execute function suppress_redundant_updates_trigger()`,
      )
      .join(';'),
    'create type spot as (p point); create table spots as select 1 n, row(point(1, 1))::spot s; create statistics on n, s from spots; analyze spots',
    'alter table base alter m set storage external',
    'alter table base alter m set statistics -5',
    'alter table v force row level security',
    'alter view sets rename to plain',
    'alter type plain rename to simple',
    'alter type _simple rename to simples',
    'alter table t set unlogged',
    'create table lasting (id int references t)',
    'create table s.tree (id int primary key, up int references tree)',
    'begin; declare c cursor for table simple; truncate simple; commit',
  ]) {
    await client.query(sql)
    assert.match(warnings.splice(0).join('\n'), /^.* PostgreSQL rejects it$/, sql)
  }
  await client.query('alter table t add checked d')
  assert.deepEqual(warnings, ['column "checked" is NULL in the rows of "t" that "holder" stores'])
  await client.query('create table early (id int references late)')
  warnings.length = 0
  await client.query('begin; set constraints late_pkey deferred; commit')
  assert.deepEqual(warnings, ['constraint "late_pkey" is checked immediately'])
})

test('DDL fails if a running write or a cursor would miss its effect', async () => {
  await db.script(`create table busy (id int primary key, n int); insert into busy values (1, 1);
    create function ddl(command text) returns int language plpgsql as 'begin execute command; return null; end'`)
  const insert = (command: string): Promise<unknown> => db.query('insert into busy values (2, ddl($1))', [command])
  for (const command of [
    'truncate busy',
    'create index on busy (n)',
    'alter table busy add check (id < 2)',
    'alter table busy alter n set not null',
    'alter table busy alter n type bigint',
  ])
    await assert.rejects(insert(command), { code: 'object_in_use' }, command)
  await insert('alter table busy add note text')
  await assert.rejects(db.query("alter table busy add m int default ddl('delete from busy where id = 1')"), {
    code: 'object_in_use',
  })
  await assert.rejects(
    db.query(`do $$ declare c cursor for select * from busy for update; begin
      open c; move c; alter table busy alter n type bigint; delete from busy where current of c; end $$`),
    { code: 'invalid_cursor_state' },
  )
})

test('a function in USING reads the rows from before the rewrite, also if they spill', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'lattice-rewrite-'))
  await using stored = await open(directory.path)
  await stored.script(`create table node (id int primary key, next int, name text); set work_mem = '64kB';
    insert into node select i, i % 900 + 1, repeat('n', 900) || i from generate_series(1, 900) i;
    create function name_of(int) returns text stable language plpgsql as 'begin return (select name from node where id = $1); end';
    alter table node alter next type text using name_of(next)`)
  assert.deepEqual(await stored.sql`select count(*)::int from node where next = repeat('n', 900) || id % 900 + 1`, [
    { count: 900 },
  ])
})

test('a template is not copied if a plain oid may name one of its objects', async (t) => {
  const server = await startOurs()
  const client = new pg.Client(server.url)
  t.after(() => client.end().then(server.close))
  await client.connect()
  await client.query("create table audit (one oid, many oid[]); insert into audit values (23, '{25}')")
  await client.query('create database plain template lattice')
  for (const values of ["'audit'::regclass, null", "null, array['audit'::regclass]"]) {
    await client.query(`update audit set (one, many) = (${values})`)
    await assert.rejects(client.query('create database stale template lattice'), { code: '0A000' })
  }
})

test("indexes and checks follow a change of type or collation under the database's locale", async (t) => {
  const server = await startOurs()
  await using admin = await open(server.url)
  t.after(server.close)
  await admin.query("create database english locale 'en_US.UTF-8' template template0")
  await using english = await open(server.url, { database: 'english' })
  await english.script(`create table word (s varchar(5) constraint early check (s >= 'a')); create index on word (s);
    insert into word values ('a'), ('B'), ('c'); set enable_seqscan = off; alter table word alter s type varchar(9)`)
  const later = async (): Promise<unknown[]> =>
    (await english.sql`select s from word where s >= 'B' order by s`).map(({ s }) => s)
  assert.deepEqual(await english.sql`select s from word where s = 'B'`, [{ s: 'B' }])
  assert.deepEqual(await later(), ['B', 'c'])
  await assert.rejects(english.query('alter table word alter s type text collate "C"'), { code: 'check_violation' })
  await english.query('alter table word drop constraint early, alter s type text collate "C"')
  assert.deepEqual(await later(), ['B', 'a', 'c'])
})
