/** What the parser takes, and PostgreSQL 15 or this database has not, is refused: nothing else is done in its place. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('clauses of later versions are refused', async (t) => {
  const db = await open(':memory:')
  t.after(() => db.close())
  await db.query('create table t (id int check (id > 0), during daterange)')
  for (const sql of [
    'alter table t add primary key (id, during without overlaps)',
    'alter table t add check (id > 1) not enforced',
    'alter table t add twice int generated always as (id * 2) virtual',
    'create table u (id int, not null id)',
    'merge into t using (select) s on false when not matched by source then delete',
    'merge into t using (select) s on true when matched then delete returning id',
    'update t set id = 1 returning with (old as t) id',
  ])
    await assert.rejects(db.query(sql), /not supported/, sql)
})

test('rules of a view are not passed over when it is changed through another', async () => {
  await using db = await open(':memory:')
  await db.script(`create table t (id int); create view below as table t; create view above as table below;
    create rule closed as on insert to below do instead nothing`)
  await assert.rejects(db.query('insert into above values (1)'), { code: 'feature_not_supported' })
  await db.query('delete from above')
})
