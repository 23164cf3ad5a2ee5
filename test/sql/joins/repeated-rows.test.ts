import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'

test('a value that is the same in a whole batch survives a join that makes many batches of it', async () => {
  await using db = await open(':memory:')
  await db.script(`create table a as select 1 as id, 607 as v; create table b as select 1 as id, i as v from generate_series(1, 600) i;
    create table c as select 1 as id, i as v, i % 3 as kind from generate_series(1, 60) i; analyze`)
  const { rows } = await db.query(`select sum(b.v)::int as b, sum(a.v)::int as a, sum(c.v)::int as c
    from b left join a on a.id = b.id left join c on c.id = a.id group by c.kind order by c.kind`)
  assert.deepEqual(
    rows,
    [630, 590, 610].map((c) => ({ b: 180_300 * 20, a: 607 * 12_000, c: c * 600 })),
  )
})
