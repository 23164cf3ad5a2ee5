/** Syntax that the parser accepts and this database lacks is rejected, never ignored. The pg18-* scripts cover the rest. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('rules of a view are not passed over when it is changed through another', async () => {
  await using db = await open(':memory:')
  await db.script(`create table t (id int); create view below as table t; create view above as table below;
    create rule closed as on insert to below do instead nothing`)
  await assert.rejects(db.query('insert into above values (1)'), { code: 'feature_not_supported' })
  await db.query('delete from above')
})

const schema = `create role team; create role member; create domain d as int;
  create table t (id int primary key constraint own references t, w text unique); create unique index on t (w collate "en-x-icu");
  create table parts (id int, n int) partition by list (id);
  create function f() returns int return 1; create procedure p(int) language sql as 'select 1'`

test('a clause that would be ignored is rejected', async () => {
  await using db = await open(':memory:')
  await db.script(schema)
  const others: string[] = []
  for (const sql of [
    'grant team (id) to member',

    'grant usage (id) on schema public to member',

    'create table u (id int generated always as identity (restart 5))',
    'create table u (w text collate "en-x-icu") partition by range (w text_pattern_ops)',
    'create table u partition of parts (n generated always as (1) stored) default',
    'create table u partition of parts (n generated always as identity) default',
    'create schema s create table u (id other.public.d)',
    'create domain e as int unique',
    'create domain e as int check (value > 0) initially deferred',
    'create sequence q restart 5',
    "create function g() returns int window language sql as 'select 1'",
    'create aggregate a (int) (sfunc = int4pl, stype = int, initcond1 = 5)',
    'create aggregate a (variadic int[]) (sfunc = array_cat, stype = int[])',
    "create collation c (provider = icu, locale = 'en', rules = '&b<a')",
    "create collation c (provider = builtin, locale = 'C')",
    "create database other icu_rules '&b<a'",
    'create publication p with (publish_generated_columns = stored)',
    'copy t from stdin (format csv, force_null *)',
    'copy t from stdin (on_error ignore)',
    'explain (generic_plan) select 1',
    'create text search dictionary d (template = synonym, synonyms = mine)',
    'create text search dictionary d (template = simple, stopwords = mine)',
    'alter text search configuration english drop mapping for word',
    'insert into t values (1) on conflict (w collate "C") do nothing',
    'prepare q as select other.public.f()',
    'do $$ begin perform other.public.f(); end $$',
    'create table other.public.u ()',
    'drop table other.public.t',
    'drop function other.public.f',
    'select other.public.f()',
    "prepare transaction 'x'",
    "comment on operator + (int, int) is 'x'",
    "comment on large object 1 is 'x'",
    'drop operator class c using btree',
    'alter tablespace pg_default rename to x',
    'alter operator + (int, int) owner to member',
    'alter operator + (int, int) set schema public',
    'alter operator = (int, int) set (restrict = none)',
  ]) {
    const outcome = await db.query(sql).then(
      () => 'accepted',
      (error) => error.code,
    )
    if (outcome !== 'feature_not_supported') others.push(`${sql}: ${outcome}`)
  }
  assert.deepEqual(others, [])
  await assert.rejects(db.script('declare c binary cursor for select 1; fetch c'), { code: 'feature_not_supported' })
})

test('a clause that changes no result is accepted', async () => {
  await using db = await open(':memory:')
  await db.script(schema)
  for (const sql of [
    'create table k (id int primary key using index tablespace pg_default, w text storage plain compression lz4) using heap tablespace pg_default',
    'create index on k (w) tablespace pg_default',
    'create table lattice.public.l using heap tablespace pg_default as select 1',
    "comment on column public.t.id is 'x'",
    'grant team to member with admin option granted by lattice',
    'revoke admin option for team from member cascade',
    "create function g() returns int leakproof language sql as 'select 1'",
    'create aggregate a (int) (sfunc = int4pl, stype = int, combinefunc = int4pl, parallel = safe)',
    'vacuum (full, freeze, analyze) t (id)',
    'reindex (verbose) table t',
    'insert into t values (1) on conflict (id int4_ops) do nothing',
    'deallocate all',
  ])
    await assert.doesNotReject(db.query(sql), sql)
})
