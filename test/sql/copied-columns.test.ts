/** Rewrites, index builds and CREATE TABLE AS decode only the columns that they examine. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { jsonbOid } from '../../src/sql/types/oids.ts'
import { builtinType } from '../../src/sql/types/registry.ts'

const rows = 3000
let db: Client
before(async () => {
  db = await open(':memory:', { maxSessions: 1 })
  await db.script(`create table source (id int, title text, doc jsonb, tags text[], amount numeric,
      twice text generated always as (title || title) virtual) with (autovacuum_enabled = false);
    insert into source select i, nullif('é' || i % 7, 'é0'), jsonb_build_object('n', i), array['t' || i], i / 8.0
      from generate_series(1, ${rows}) i`)
})
after(() => db.close())

const digest = async (table: string) =>
  (await db.query(`select md5(string_agg((id, title, doc, tags, amount)::text, '' order by id)) from ${table}`)).rows

for (const [sql, table, decoded] of [
  ['create table copy as select * from source', 'copy', 0],
  ['alter table source add primary key (id)', 'source', 0],
  ['alter table source alter id type bigint', 'source', 0],
  ['alter table source add drawn float8 default random()', 'source', 0],
  ['create index on source (lower(title))', 'source', 0],
  [`alter table source alter id type bigint using (doc->>'n')::bigint`, 'source', rows],
  ['alter table source alter id type bigint using id + coalesce(length(twice), 0) * 0', 'source', rows],
  [`create index on source ((doc->>'n')); alter table source add primary key (id)`, 'source', 2 * rows],
] as const)
  test(sql, async (t) => {
    const expected = await digest('source')
    await db.query('begin')
    t.after(() => db.query('rollback'))
    const { mock } = t.mock.method(builtinType(jsonbOid), 'decode')
    await db.script(sql)
    assert.equal(mock.callCount(), decoded)
    assert.deepEqual(await digest(table), expected)
  })
