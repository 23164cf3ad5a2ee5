/** DDL of two sessions at once ends as if the one had come after the other: in one node, and at two of a cluster. */
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { open, type Queryable } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'

const schema = `drop schema if exists public, s cascade; create schema public; create schema s;
  create table t (id int primary key, v int); insert into t values (1, 1);
  create type e as enum ('a'); create function f() returns int return 1`

/** A transaction's statement, another that is sent before it commits, and that one's error, or a query that is true afterwards. */
const meetings: readonly (readonly [first: string, second: string, outcome: string])[] = [
  ['create table n (a int)', 'create table n (b int)', 'duplicate_table'],
  [
    'create table n (a serial); insert into n values (1)',
    'create table if not exists n (a serial)',
    "select count(*) = 1 from n, pg_class where relname = 'n'",
  ],
  ['alter table t rename to n', 'create sequence n', 'duplicate_table'],
  ['create schema n', 'create schema n', 'duplicate_schema'],
  ['create role n', 'create role n', 'duplicate_object'],
  ['create table n ()', 'create type n as enum ()', 'duplicate_object'],
  ['create function n() returns int return 1', 'create or replace function n() returns int return 2', 'select n() = 2'],
  ["alter type e add value 'b'", "alter type e add value 'c'", "select enum_range(null::e)::text = '{a,b,c}'"],
  [
    'alter table t alter v type text',
    'grant select on t to public',
    "select v like '1' and relacl is not null from t, pg_class where relname = 't'",
  ],
  [
    'grant select on t to public',
    'truncate t',
    "select relacl is not null and not exists (table t) from pg_class where relname = 't'",
  ],
  ['drop table t', 'grant select on t to public', 'undefined_table'],
  ['drop table t', 'drop table if exists t', "select to_regclass('t') is null"],
  ['drop table t', "comment on table t is 'gone'", 'undefined_table'],
  ['drop schema s', 'create table s.n ()', 'invalid_schema_name'],
  ['create table s.n ()', 'drop schema s', 'dependent_objects_still_exist'],
  ['drop type e', 'create table n (a e[])', 'undefined_object'],
  ['create table n (a e)', 'drop type e', 'dependent_objects_still_exist'],
  ['alter table t alter v set default f()', 'drop function f', 'dependent_objects_still_exist'],
  ['grant select on t to n', 'drop role n', 'dependent_objects_still_exist'],
  ['create view n as select v from t', 'alter table t drop v', 'dependent_objects_still_exist'],
  ['alter table t drop v', 'create view n as select v from t', 'undefined_column'],
  ['insert into t values (2, 1)', 'create unique index concurrently on t (v)', 'unique_violation'],
  [
    'create index on t (v)',
    'create index on t (v)',
    "select count(distinct indexname) = 3 from pg_indexes where tablename = 't'",
  ],
  ['truncate t; insert into t values (2, 2)', 'create table n as table t', 'select v = 2 from n'],
]

const value = async (db: Queryable, text: string) => (await db.query(text, [], { arrays: true })).rows[0]?.[0]

for (const where of ['alone', 'in a cluster'])
  describe(where, async () => {
    const cluster = where === 'alone' ? undefined : await simCluster({ nodes: 3, seed: 1, callTimeout: '90s' })
    const here = cluster?.connect(2) ?? (await open(':memory:'))
    const there = cluster?.connect(3) ?? here
    after(() => (cluster ?? here)[Symbol.asyncDispose]())
    /** Until a statement has ended, or waits for a lock or for older writers. */
    async function stalled(statement: Promise<unknown>): Promise<void> {
      if (cluster !== undefined) return cluster.advance('100ms')
      const ended = statement.then(() => true)
      const waiting = `select true from pg_locks where not granted
        union all select true from lattice_jobs where phase = 'delete-only'`
      while (!(await value(here, waiting))) if (await Promise.race([ended, setImmediate(false)])) return
    }

    for (const [first, second, outcome] of meetings)
      test(`${first} │ ${second}`, async () => {
        await here.script(schema)
        await using tx = await here.begin()
        await tx.script(first)
        const error = there.query(second).then(
          () => undefined,
          (e) => e.code,
        )
        await stalled(error)
        await tx.commit()
        if (!outcome.startsWith('select')) return assert.equal(await error, outcome)
        assert.equal(await error, undefined)
        for (const db of [here, there]) assert.equal(await value(db, outcome), true)
      })

    test('nobody waits for DDL of other objects, or for what was rolled back', async () => {
      await here.script(schema)
      await using tx = await here.begin()
      await tx.script('create table s.a (x e default null); savepoint p; create table s.b (); rollback to p')
      await there.script('create table s.b (x e); grant usage on schema s to public; drop table t')
      await tx.commit()
    })

    test('what was built after a snapshot does not seem empty to it', async () => {
      for (const ddl of ['create unique index on t (v)', 'alter table t drop constraint t_pkey']) {
        await here.script(`${schema}; create table other ()`)
        await using tx = await here.begin({ isolation: 'repeatable read' })
        await tx.script('set local enable_seqscan = off; table other')
        await there.query(ddl)
        await assert.rejects(tx.query('select * from t where v = 1'), { code: 'serialization_failure' })
      }
    })

    if (cluster === undefined) return

    test('a sequence is dumped with what other nodes have given', async () => {
      await here.script("create sequence q; select nextval('q'), nextval('q')")
      assert.equal(await value(there, 'select is_called and last_value >= 2 from q'), true)
    })

    test('nodes that alter a table at the same moment take turns', async () => {
      await here.script(schema)
      await Promise.all(cluster.nodes.map((n) => cluster.connect(n).script(`alter table t add c${n} int`)))
    })

    test('a node that was not told of a name does not give it again', async () => {
      await here.script(schema)
      await cluster.transferLeader('t', 1)
      const cut = cluster.partition([2], [3])
      await using tx = await here.begin()
      await tx.query('create table n (a int)')
      const refused = assert.rejects(there.query('create table n (b int)'), { code: 'duplicate_table' })
      await tx.commit()
      await refused
      cut.heal()
    })

    test('temporary tables of a node that has crashed leave nothing that is in the way', async () => {
      await here.script(`${schema}; create function g() returns trigger language plpgsql as 'begin end';
        create temp table x (a int); create trigger g after insert on x execute function g()`)
      await cluster.crash(2)
      await cluster.restart(2)
      await here.script('alter table t drop v; drop function g')
    })
  })

test('ANALYZE takes no locks: tables may go, and columns change their types, while it runs', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const [one, two] = [cluster.connect(1), cluster.connect(2)]
  await one.script(`create table t as select 'x' || least(i, 15000) as v from generate_series(1, 20000) i;
    create table gone (id int primary key)`)
  await cluster.transferLeader('t', 2)
  await using tx = await one.begin()
  cluster.delay('5ms')
  await Promise.all([tx.query('analyze t, t, t, t, gone'), two.query('drop table gone')])
  await two.query('alter table t alter v type int using substr(v, 2)::int')
  await tx.commit()
  assert.equal((await one.query('select from t where v < 3 or v = 7')).rowCount, 3)
  await one.query('table pg_stats')
})
