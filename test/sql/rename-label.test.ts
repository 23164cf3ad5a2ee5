/** ALTER TYPE … RENAME VALUE beside readers, writers and other nodes. */
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import type { QueryConfig } from 'pg'
import { DbError } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { programPrefix } from '../../src/sql/plan/program.ts'
import type { Database } from '../../src/sql/session/database/database.ts'
import { simCluster } from '../../src/testing/index.ts'
import { sessions, start } from '../sim/transactions/sessions.ts'
import { splitCluster } from './distributed/cluster.ts'

const db = await open(':memory:')
after(() => db.close())

const schema = `create type mood as enum ('bad', 'good');
  create table people (id int primary key, m mood default 'bad' check (m <> 'good' or id > 0))`
const rename = "alter type mood rename value 'bad' to 'sad'"
const code = (wanted: string) => (error: unknown) => error instanceof DbError && error.code === wanted

beforeEach(() => db.script(`drop table if exists people cascade; drop type if exists mood cascade; ${schema}`))

test('a row that another session is writing gets the new label', async () => {
  await using tx = await db.begin()
  await tx.query("insert into people values (1, 'bad')")
  const renamed = db.script(rename)
  await tx.commit()
  await renamed
  assert.deepEqual((await db.query('select * from people')).rows, [{ id: 1, m: 'sad' }])
})

test('rows hold it in arrays, domains and rows, too', async () => {
  for (const [type, value] of [
    ['mood[]', "'{good,bad}'"],
    ['gloom', "'bad'"],
    ['gloom[]', "'{bad}'"],
    ['pair', "'(1,bad)'"],
  ]) {
    await db.script(`create domain gloom as mood; create type pair as (n int, m gloom);
      create table held (x ${type}); insert into held values (${value})`)
    await db.query(rename)
    assert.deepEqual((await db.query('select quote_literal(x) as x from held')).rows, [
      { x: value.replace('bad', 'sad') },
    ])
    await db.script(`alter type mood rename value 'sad' to 'bad';
      drop table held; drop type pair; drop domain gloom`)
  }
})

test('defaults, checks and views go on with the new label', async () => {
  await db.script(`create view glad as select id, m = 'bad' as is_bad from people where m <> 'good'; ${rename}`)
  await db.query('insert into people values (2)')
  assert.deepEqual((await db.query('select m from people')).rows, [{ m: 'sad' }])
  assert.deepEqual((await db.query('select * from glad')).rows, [{ id: 2, is_bad: true }])
})

test('labels can be swapped and used again, in prepared statements, functions and every output', async () => {
  await db.script(`create index on people (m); insert into people values (1, 'bad'), (2, 'good');
    create table split (m mood) partition by list (m); create table worse partition of split for values in ('bad');
    create function shown(one mood) returns text language plpgsql as $$ declare own mood := one; begin return own; end $$`)
  const find = async (label: string) =>
    (
      await db.query(
        `select id, m, array[m]::text as list, to_jsonb(p) ->> 'm' as json, shown(m), convert_from(enum_send(m), 'utf8') as sent
          from people p where m = $1`,
        [label],
      )
    ).rows
  const row = (id: number, m: string) => [{ id, m, list: `{${m}}`, json: m, shown: m, sent: m }]
  assert.deepEqual(await find('bad'), row(1, 'bad'))
  await db.script(`alter type mood rename value 'bad' to 'x'; alter type mood rename value 'good' to 'bad';
    alter type mood rename value 'x' to 'sad'`)
  await db.script("alter type mood add value 'good'")
  await db.script("insert into people values (3, 'good'); insert into split values ('sad')")
  for (const [i, label] of ['sad', 'bad', 'good'].entries()) assert.deepEqual(await find(label), row(i + 1, label))
  await assert.rejects(find('x'), code('invalid_text_representation'))
  await assert.rejects(db.query("insert into split values ('bad')"), code('check_violation'))
  assert.deepEqual(await db.sql`select enum_range(null::mood)::text as labels`, [{ labels: '{sad,bad,good}' }])
  await db.script('drop table split')
})

for (const nodes of [1, 3])
  test(`a rename neither waits for the table's users nor blocks them, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, `${schema}; create index on people (m)`, {}, nodes)
    const [ddl, writer, reader] = await sessions(cluster, 1, nodes, nodes)
    for (const client of [ddl, writer, reader]) await client.query("set lock_timeout = '1s'")
    const find = async (label: string, binary = false) => {
      const text = 'select m, id from people where m = $1 order by id'
      const { rows } = await reader.query({ name: `find ${binary}`, text, values: [label], binary } as QueryConfig)
      return rows.map(({ id, m }) => `${id} ${m}`)
    }
    await writer.query("insert into people values (1, 'good')")
    await writer.query("begin; insert into people values (2, 'bad')")
    await ddl.query(`begin; ${rename}; alter type mood rename value 'good' to 'bad'`)
    for (const binary of [false, true]) assert.deepEqual(await find('good', binary), ['1 good'])
    await writer.query('insert into people values (3)')
    await ddl.query('commit')
    await writer.query("insert into people values (4, 'bad'), (5, default); commit")
    for (const binary of [false, true]) {
      assert.deepEqual(await find('sad', binary), ['2 sad', '3 sad', '5 sad'])
      assert.deepEqual(await find('bad', binary), ['1 bad', '4 bad'])
    }
  })

test('a node that has not heard of a rename keeps the meaning of its labels', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 31, callTimeout: '90s' })
  await cluster.connect(1).script(schema)
  const leader = await cluster.leaderOf('people')
  const [here, there] = [1, 2, 3].filter((n) => n !== leader)
  cluster.partition([here], [there])
  await using tx = await cluster.connect(there).begin()
  await tx.query("insert into people values (1, 'bad')")
  await cluster.connect(here).query(rename)
  await tx.commit()
  cluster.heal()
  for (const node of [1, 2, 3])
    assert.deepEqual((await cluster.connect(node).query('select * from people')).rows, [{ id: 1, m: 'sad' }])
})

test('a node declines a fragment that was planned with other labels', async () => {
  await using cluster = await splitCluster(
    [
      ...schema.replace(/ default .*/, ')').split(';'),
      "insert into people select i, case i when 1 then 'bad' else 'good' end::mood from generate_series(1, 50) i",
      'alter database lattice set lattice.distributed_execution = on',
    ],
    [['people'], ['people', 25]],
  )
  const gateway = cluster.connect(4)
  const [{ database }] = await gateway.sql`select oid::int as database from pg_database where datname = 'lattice'`
  const earlier = `${programPrefix}${JSON.stringify({ database, tables: [], types: [], body: null })},\n[]]`
  const isAccepted = () => (cluster.opened(1).database as Database).programs.decode(earlier, () => true) === true
  assert.ok(isAccepted())
  await gateway.script(`${rename}; alter type mood rename value 'good' to 'bad'`)
  assert.ok(!isAccepted())
  const query = "select m, count(*)::int from people where m = 'bad' group by m"
  assert.deepEqual((await gateway.query(query)).rows, [{ m: 'bad', count: 49 }])
  assert.match(JSON.stringify((await gateway.query(`explain analyze ${query}`)).rows), /Node \d: rows/)
  await gateway.script('drop table people; drop type mood')
  assert.ok(isAccepted())
})

test('a label that would be equal to its neighbour is refused', async () => {
  const added = Array.from({ length: 60 }, (_, i) => `alter type mood add value '${i}' before 'good'`)
  await assert.rejects(db.script(added.join(';')), code('program_limit_exceeded'))
})
