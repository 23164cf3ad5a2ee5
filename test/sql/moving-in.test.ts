/** Behaviour that applications need and that the scripts compared with PostgreSQL cannot show. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { open } from '../../src/client/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'

async function connectTo(cluster: SimCluster, database: string) {
  const client = new pg.Client({ stream: () => cluster.socket(1), user: 'lattice', database }).on('error', () => {})
  await client.connect()
  const query = (text: string) => client.query(text)
  return { query, script: query, sql: async ([text]: TemplateStringsArray) => (await query(text)).rows }
}

for (const nodes of [1, 3])
  test(`an UPDATE locks the tables across its foreign keys only when it changes a key, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 1 })
    const [ddl, app] = [cluster.connect(1), cluster.connect(nodes)]
    await ddl.script(`create table parent (id int primary key, v int);
      create table child (id int primary key, parent int references parent on update cascade, v int);
      create function touch() returns trigger language plpgsql as $$ begin if new.v = 99 then new.id = 7; end if; return new; end $$;
      create trigger touch before update on parent for each row execute function touch();
      insert into parent values (1, 0), (2, 0); insert into child values (1, 1, 0)`)
    await app.query("set lock_timeout = '500ms'")
    for (const [migrated, free, blocked] of [
      [
        'child',
        ['update parent set v = 1', 'merge into parent using (select) s on true when matched then update set v = 2'],
        'update parent set v = 99 where id = 1',
      ],
      ['parent', ['update child set v = 1', 'update child set parent = parent, v = 2'], 'update child set parent = 2'],
    ] as const) {
      await using migration = await ddl.begin()
      await migration.query(`alter table ${migrated} add extra int`)
      for (const statement of free) await app.query(statement)
      await assert.rejects(app.query(blocked), { code: 'lock_not_available' }, blocked)
    }
    const migration = await ddl.begin()
    await migration.query('create index by_parent on child (parent)')
    await app.query('reset lock_timeout')
    const cascading = app.transaction((tx) => tx.query('update parent set v = 99 where id = 1'))
    await cluster.advance('100ms')
    await migration.commit()
    await cascading
    await app.query('set enable_seqscan = off')
    assert.deepEqual(await app.sql`select id from child where parent = 7`, [{ id: 1 }])
  })

for (const nodes of [1, 3])
  test(`SERIALIZABLE validates the rows that it saw around a rolled-back conflict, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 1 })
    const [first, second] = [cluster.connect(1), cluster.connect(nodes)]
    await first.script('create table duty (v int); create table note (v int); insert into duty values (1)')
    await first.script(`create sequence seen;
      create function told(code text) returns int stable language plpgsql as $$
        declare n int := (select v from duty);
        begin raise notice '%', n; if code <> '' then raise '%', n using errcode = code; end if; return n; end $$`)
    const read = 'select v from duty'
    const conflicting = 'update duty set v = 0'
    for (const [statements, commits] of [
      [[conflicting], true],
      [[read, conflicting], false],
      [[conflicting, read], false],
      [["update duty set v = 0 where setval('seen', v) > 0"], false],
      [["update duty set v = 0 where nextval('seen') > 0"], false],
      [["update duty set v = 0 where told('') > 0"], false],
      [["select told('40001')"], false],
    ] as const) {
      await using tx = await second.begin({ isolation: 'serializable' })
      await tx.query('insert into note select count(*) from note')
      await first.query('update duty set v = v + 1')
      for (const statement of statements) {
        await tx.query('savepoint s')
        if (statement === read) await tx.query(read)
        else await assert.rejects(tx.query(statement), { code: 'serialization_failure' })
        await tx.query('rollback to s')
      }
      if (commits) await tx.commit()
      else await assert.rejects(tx.commit(), { code: 'serialization_failure' })
    }
  })

test('every catalog row survives every pg_get_ function', async () => {
  await using db = await open(':memory:')
  for (const { name } of await db.sql`select name from pg_available_extensions where installed_version is null`)
    await db.query(`create extension "${name}"`)
  await db.script(`create domain d as int default 1 check (value > 0); create table t (a d default 2, b text) partition by list (a);
    create table p partition of t default; create index on t (lower(b)) where a > 1; create view v as table t;
    create rule r as on insert to v where new.a > 1 do instead nothing; create statistics s on a, b from p; create policy y on t using (a > 0);
    create function f(n int default 1) returns int begin atomic select n; end; create publication u for table p where (b <> '')`)
  const sources = [
    'pg_class',
    'pg_proc',
    'pg_type',
    'pg_constraint',
    'pg_rewrite',
    'pg_trigger',
    'pg_authid',
    'pg_statistic_ext',
  ]
  const objects = `(${sources.map((catalog) => `select oid from ${catalog}`).join(' union ')} union select 0) o`
  const calls = await db.sql`select format('%s(oid%s)', proname, array_to_string(array(
      select case type when 16 then ', true' else ', 1' end from unnest(proargtypes[1:]) type), '')) as call
    from pg_proc where proname ~ '^pg_get_' and proargtypes[0] in (26, 2205) and not proretset`
  assert.ok(calls.length > 20)
  for (const { call } of calls) await db.query(`select count(${call}) from ${objects}`)
  const trees =
    await db.sql`select attrelid::regclass::text as catalog, attname from pg_attribute where atttypid = 'pg_node_tree'::regtype`
  for (const { catalog, attname } of trees)
    for (const relation of ['0', "'t'::regclass", "'v'::regclass"])
      await db
        .query(`select count(pg_get_expr(${attname}, ${relation})) from ${catalog}`)
        .catch((error) => assert.notEqual(error.sqlstate, 'XX000', `${attname}, ${relation}: ${error.stack}`))
  assert.deepEqual(
    await db.sql`select relname from pg_class c where relkind in ('r', 'v') and not exists (select from pg_type t where t.oid = reltype and typrelid = c.oid)`,
    [],
  )
  assert.deepEqual(await db.sql`select j from lattice_jobs j where false`, [])
})

test('commands that contain a query take parameters', async () => {
  await using db = await open(':memory:')
  await db.query('create table made as select $1::int as n, $2 as s', [1, 'a'])
  await db.query('select n + $1 as n into more from made', [1])
  await using tx = await db.begin()
  await tx.query('declare c cursor for select n from more where n = $1', [2])
  assert.deepEqual((await tx.query('fetch all from c')).rows, [{ n: 2 }])
})

test('uuidv7 ascends and carries the time', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const rows = await cluster.connect(1).sql`select uuidv7() as id, now() from generate_series(1, 5000)`
  const ids = rows.map(({ id }) => id)
  assert.deepEqual(ids, [...new Set(ids)].sort())
  assert.match(ids[0], /^.{14}7.{4}[89ab]/)
  assert.ok(Math.abs(Number.parseInt(ids[0].replace('-', '').slice(0, 12), 16) - rows[0].now.getTime()) < 1000)
})

test('a new database sorts by its locale, and a collation in use stays', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  await cluster.connect(1).query("create database de template template0 locale 'de_DE.UTF-8'")
  const db = await connectTo(cluster, 'de')
  await db.script(`create table t (s text primary key) partition by range (s); create table low partition of t for values from (minvalue) to ('m');
    create table high partition of t default; create table plain (s text); create index on plain (s);
    insert into t values ('Zoo'), ('apfel'), ('Äpfel'), ('Birne'); insert into plain table t; set enable_seqscan = off`)
  for (const table of ['t', 'plain'])
    assert.deepEqual(
      (
        await db.query(
          `select array(select s from ${table} order by s limit 3) as sorted, array(select s from ${table} where s < 'b' order by s collate "C") as below, max(s) from ${table}`,
        )
      ).rows,
      [{ sorted: ['apfel', 'Äpfel', 'Birne'], below: ['apfel', 'Äpfel'], max: 'Zoo' }],
    )
  assert.doesNotMatch(JSON.stringify(await db.sql`explain select s from plain order by s limit 3`), /Sort/)
  assert.deepEqual(await db.sql`select s from high`, [{ s: 'Zoo' }])
  assert.deepEqual(
    await db.sql`select datcollate, 'a'::name > 'B'::name as names from pg_database where datname = 'de'`,
    [{ datcollate: 'de_DE.UTF-8', names: true }],
  )
  await db.script(
    "create schema s; create collation s.n (provider = icu, locale = 'en@colNumeric=yes'); create view v as select 'a9' < 'a10' collate s.n as natural",
  )
  await assert.rejects(db.query('drop collation s.n'), { code: '2BP01' })
  await cluster.connect(1).query('create database copy template de')
  assert.deepEqual(await (await connectTo(cluster, 'copy')).sql`table v`, [{ natural: true }])
})

test('a joined UPDATE that begins with a row of its own transaction ends', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster
    .connect(1)
    .script('create table t (id int primary key, v int); insert into t select g, 0 from generate_series(1, 3) g')
  for (const node of [1, 2])
    await cluster.connect(node).transaction(async (tx) => {
      await tx.query('set local enable_seqscan = off')
      for (const ids of [
        [1, 2],
        [1, 3],
      ])
        await tx.query('update t set v = v + 1 from (values ($1::int), ($2)) given where id = given.column1', ids)
    })
  assert.deepEqual(await cluster.connect(3).sql`select array_agg(v order by id) as v from t`, [{ v: [4, 2, 2] }])
})
