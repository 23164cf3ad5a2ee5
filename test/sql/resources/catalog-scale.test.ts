/** Work on one tenant's objects visits no descriptors of the others, and an index scan of a system relation equals a full scan. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { descriptorVisits } from '../../../src/sql/catalog/descriptor-map.ts'
import { Execution } from '../../../src/sql/execute/execution.ts'
import { searchKeys } from '../../../src/sql/system/views/search-keys.ts'
import { reached, server } from './server.ts'

const tenant = (name: string): string => `create schema ${name}; set local search_path = ${name};
  create type mood as enum ('ok'); create domain positive as int constraint above check (value > 0);
  create table account (id serial primary key, name text constraint named not null, m mood, p positive);
  create table item (id int generated always as identity primary key, account int references account on delete cascade);
  create index on item (account); create view names as select id, name from account group by id;
  create function touch() returns trigger language plpgsql as 'begin return new; end';
  create function total() returns bigint return (select count(*) from item);
  create constraint trigger touched after update on item for each row execute function touch();
  create policy own on item using (account in (select id from account));
  create table log (n int primary key) partition by list (n); create table log1 partition of log default;
  comment on table item is 'a'; comment on column item.id is 'b'`

const workload = [
  'begin; create temp table staging (a serial primary key) on commit drop; insert into staging default values; commit',
  'create temp table kept (a int); discard temp',
  tenant('x'),
  "insert into x.account (name) values ('a'); insert into x.item (account) values (1)",
  'alter table x.item add c int default 1; alter table x.item alter c type bigint; alter table x.item drop c',
  "alter type x.mood rename value 'ok' to 'fine'; alter domain x.positive add check (value < 9)",
  'alter table x.log1 rename to log2; grant select on all tables in schema x to public',
  'delete from x.account; truncate x.item restart identity',
  `select attname, typname, pg_get_expr(adbin, adrelid), col_description(attrelid, attnum) from pg_attribute join pg_type t on t.oid = atttypid
    left join pg_attrdef on attrelid = adrelid and attnum = adnum where attrelid = 'x.account'::regclass and attnum > 0`,
  `select attname from pg_attribute join pg_class c on c.oid = attrelid join pg_namespace n on n.oid = relnamespace
    where relkind = 'r' and relname = 'item' and nspname = 'x'`,
  `select c.oid from pg_class c left join pg_namespace n on n.oid = relnamespace
    where relname ~ '^(item)$' collate "default" and nspname ~ '^(x)$' collate "default"`,
  "select relname, pg_get_indexdef(indexrelid) from pg_index join pg_class c on c.oid = indexrelid where indrelid = 'x.item'::regclass",
  "select pg_get_constraintdef(oid), pg_get_serial_sequence('x.account', 'id') from pg_constraint where confrelid = 'x.account'::regclass",
  "select * from pg_attribute where attrelid = (select oid from pg_class where relname = 'log2')",
  "select * from pg_depend where refobjid = 'x.account'::regclass",
  "select * from information_schema.columns where table_schema = 'x' and table_name in ('item', 'account')",
  "select * from information_schema.tables where table_schema = 'x'::text",
  `select * from information_schema.table_constraints t join information_schema.key_column_usage using (constraint_schema, constraint_name)
    where t.table_schema = 'x' and t.table_name = 'item'`,
  "select * from pg_indexes where schemaname = 'x' and tablename = 'item'",
  "select pg_get_triggerdef(10), pg_get_ruledef(10), to_regproc('missing')",
  'create publication news for table x.item',
  "select * from pg_get_publication_tables('news')",
  'drop publication news',
  'drop function x.touch cascade; drop type x.mood cascade',
  'drop schema x cascade',
]

test('DDL and introspection visit no descriptors of other tenants', async () => {
  await using s = await server()
  /** The minimum omits first uses of an index and background tasks. */
  const visits = async (): Promise<number[]> => {
    const least = workload.map(() => Number.POSITIVE_INFINITY)
    for (let round = 0; round < 4; round++)
      for (const [i, text] of workload.entries()) {
        const before = descriptorVisits.count
        const rows = await s.admin.rows(text)
        assert.ok(rows.length > 0 || !text.startsWith('select'), text)
        least[i] = Math.min(least[i], descriptorVisits.count - before)
      }
    return least
  }
  await s.admin.query(tenant('first'))
  const few = await visits()
  for (let i = 0; i < 30; i++) await s.admin.query(tenant(`s${i}`))
  const many = await visits()
  assert.deepEqual(
    workload.flatMap((text, i) => (many[i] > few[i] + 10 ? `${few[i]} to ${many[i]}: ${text}` : [])),
    [],
  )
})

test('a search by any key finds the rows of a full scan', async () => {
  await using s = await server({ maxCatalogSearches: 1e6 })
  for (const name of ['a', 'b']) await s.admin.query(tenant(name))
  await s.admin.query(`create role ann login; grant select on a.item, pg_authid, pg_statistic to ann;
    create extension citext schema a; create extension pg_stat_statements schema b; create type span as range (subtype = int);
    create table a.pg_class (r a.item, n int default nextval('b.account_id_seq') references b.account, exclude (n with =));
    create table heir () inherits (a.pg_class); create materialized view m as select 1 n; analyze m;
    create rule quiet as on delete to heir do instead delete from a.item; create temp table own (n int unique);
    create aggregate plus(int) (sfunc = int4pl, stype = int); alter table b.item set schema public`)
  const ann = await s.connect('ann')
  for (const [relation, keys] of Object.entries(searchKeys)) {
    const columns = Object.keys(keys!)
    const schema = columns.find((column) => keys![column].startsWith('schema'))
    const pairs = columns
      .filter((column) => schema && /name$/.test(column) && column !== schema)
      .map((column) => [column, schema])
    for (const client of relation.includes('.') ? [s.admin, ann] : [s.admin])
      for (const key of [...columns.map((column) => [column]), ...pairs]) {
        const text = `select * from (select ${key}, count(*) n from ${relation} group by ${key}) whole
          where n <> (select count(*) from ${relation} where ${key.map((column) => `${column} = whole.${column}`).join(' and ')} offset 0)`
        await client.query('begin; savepoint uncached; rollback to uncached; commit')
        const searches = await reached('catalogSearch', async () => assert.deepEqual(await client.rows(text), [], text))
        assert.ok(searches > 0 || client === ann, text)
      }
  }
})

test('a cursor over system relations does not see later DDL', async () => {
  await using s = await server()
  await s.admin.query(`create schema a; create schema b; create table a.t (n int unique); create table b.u (n int unique); begin;
    declare c cursor for select (select tablename from pg_indexes where schemaname = n) from unnest('{a,b}'::text[]) n`)
  assert.equal(await s.admin.one('fetch c'), 't')
  await s.admin.query('drop table b.u')
  assert.equal(await s.admin.one('fetch c'), 'u')
})

test('a join tests only the rows of its key, also when the search falls back to all rows', async (t) => {
  await using s = await server({ maxCatalogSearches: 2 })
  await s.admin.query(tenant('a'))
  const { tick } = Execution.prototype
  t.after(() => Object.assign(Execution.prototype, { tick }))
  let ticks = 0
  Execution.prototype.tick = function (...args) {
    ticks++
    return tick.apply(this, args)
  }
  await s.admin.query(`select (select count(*) from pg_depend where classid = 1259 and objid = c.oid offset 0)
    from pg_class c`)
  assert.ok(ticks < 4 * (await s.admin.one('select count(*) from pg_class')))
})
