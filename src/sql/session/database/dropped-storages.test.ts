/** What a transaction drops is given back some seconds after its commit, and only what it has dropped in the end. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sim } from '../../../testing/index.ts'

const undone = ['drop table t', 'truncate t', 'alter table t alter v type bigint', 'drop index by_v'].map(
  (drop) => `begin; savepoint a; ${drop}; rollback to a; commit`,
)

test(
  'rows stay of a table whose DROP, TRUNCATE or rewriting is undone by a savepoint, or an exception handler',
  sim({ nodes: 1, seeds: 1 }, async (cluster) => {
    const db = cluster.connect(1)
    await db.script('create table t (id int primary key, v int); create index by_v on t (v)')
    await db.query('insert into t select i, i from generate_series(1, 100) i')
    const handled = "do $$ begin drop table t; raise 'no'; exception when others then null; end $$"
    for (const statement of [...undone, handled]) {
      await db.script(statement)
      await db.query('select pg_sleep(60)')
      const { rows } = await db.query('select count(*)::int as rows, sum(v)::int as sum from t where v > 0')
      assert.deepEqual(rows, [{ rows: 100, sum: 5050 }], statement)
      assert.deepEqual((await db.query('select id from t where v = 7')).rows, [{ id: 7 }], statement)
    }
  }),
)
