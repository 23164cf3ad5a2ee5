/** A transaction writes a table, migrates it, and uses its rows. Each kind of table does as a consensus table, or refuses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Client } from '../../../src/client/client.ts'
import { open } from '../../../src/client/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { outcome, tableKinds } from './table-history.ts'

const migrations = [
  'alter table t add d int not null default 7',
  'alter table t add d int default 0 check (d > 0)',
  'alter table t add d int not null',
  "alter table t drop a, add a text default 'new'",
  'alter table t alter a type bigint',
  'alter table t alter a type text',
  'alter table t rename a to d; alter table t add a int default 4',
  'alter table t rename to former; alter table former add d int default 2; alter table former rename to t',
  'alter type pair add attribute z int',
  'alter table t add q pair[]; update t set q = array[p]; alter type pair add attribute z int',
  "alter type mood rename value 'ok' to 'fine'",
  'savepoint s; alter table t add d int default 1; insert into t (id) values (9); rollback to s',
]
const uses = [
  'select',
  'update t set n = n + 1',
  'insert into t (id) values (2), (3) on conflict on constraint t_pkey do update set n = t.n + 1',
]
const read = "select (to_jsonb(t) - 'key')::text, p::text from t order by id"
const insert = (id: number) => `insert into t (id, a, n, p, m) values (${id}, 5, 0, '(1,2)', 'ok')`
const allRows = (db: Client) => async (sql: string) =>
  (await db.script(sql)).flatMap(({ rows }) => rows.map((row) => Object.values(row).map(String)))

for (const [kind, [key, options]] of Object.entries(tableKinds))
  test(`a migration of a ${kind} table applies to its transaction's rows`, async () => {
    await using cluster = await simCluster({ nodes: 1, seed: 1 })
    await using plain = await open(':memory:')
    const client = cluster.connect(1)
    const [subject, oracle] = [client, plain].map(allRows)
    let [cases, compared] = [0, 0]
    for (const migration of migrations)
      for (const use of uses) {
        const enter = `set search_path = s${++cases}`
        const setup = `create schema s${cases}; ${enter}; create type pair as (x int, y int); create type mood as enum ('ok');
          create table t (id int not null, ${key}, a int, n int, p pair, m mood)`
        await oracle(setup)
        await subject(`${setup} with (${options})`)
        const script = `begin; ${enter}; ${insert(1)}; ${insert(2)}; ${migration}; ${use}; ${read}; commit; ${read}`
        const actual = await outcome(subject, script)
        if (['0A000', '25001'].includes(actual)) continue
        assert.equal(actual, await outcome(oracle, script), script)
        compared++
      }
    assert.ok(compared >= 5, `${compared} cases ran`)
  })
