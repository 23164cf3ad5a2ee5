/** ANALYZE keeps no wide values: a sample of embeddings would fill the catalog. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../client/index.ts'

test('wide values count as different ones and are not kept', async () => {
  const db = await open(':memory:')
  try {
    await db.query('create extension vector')
    await db.query('create table item (id int, embedding vector, note text)')
    await db.query(`insert into item select i, array_fill(i, array[300])::vector, repeat('a', case when i < 51 then 1 else 2000 end)
      from generate_series(1, 100) i`)
    await db.query('analyze item')
    const { rows } = await db.query(
      'select attname, n_distinct, avg_width, most_common_vals, histogram_bounds from pg_stats order by attname',
    )
    const [embedding, , note] = rows as Record<string, unknown>[]
    assert.deepEqual(Object.values(embedding), ['embedding', -1, 1200, null, null])
    assert.deepEqual([note.n_distinct, note.most_common_vals, note.histogram_bounds], [-0.51, '{a}', null])
  } finally {
    await db.close()
  }
})
