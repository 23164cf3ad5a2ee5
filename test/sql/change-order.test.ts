/** A consumer with the source's unique indexes can apply each commit's changes one by one. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { open } from '../../src/client/index.ts'

const db = await open(':memory:')
after(() => db.close())
const columns = '(id int primary key, u text, v int unique, chosen bool, pad text)'
for (const table of ['t', 'copy'])
  await db.script(`create table ${table} ${columns}; create unique index on ${table} (lower(u));
    create unique index on ${table} (pad) where chosen`)

/** Commits the statements, applies their changes to the copy, and returns the kinds of change. */
async function replay(statements: string): Promise<string[]> {
  await using changes = db.changes('t')
  await changes.started
  await db.script(`begin; ${statements}; commit`)
  const kinds: string[] = []
  for await (const { type, new: row, old, endsCommit } of changes) {
    kinds.push(type)
    if (old !== undefined) await db.query('delete from copy where id = $1', [old.id])
    if (row !== undefined) await db.query('insert into copy values ($1, $2, $3, $4, $5)', Object.values(row))
    if (endsCommit) break
  }
  const [source, copy] = await db.script('select * from t order by id; select * from copy order by id')
  assert.deepEqual(copy.rows, source.rows)
  return kinds
}

const rewrite = (rows: string): string => `delete from t; insert into t ${rows}`

test('a chain stays updates, and a swap splits one of them', async () => {
  await replay(rewrite("values (1, 'a', 1, false, ''), (2, 'b', 2, true, '')"))
  assert.deepEqual(await replay(rewrite("values (1, 'B', 1, false, ''), (2, 'c', 2, true, '')")), ['update', 'update'])
  assert.deepEqual(await replay(rewrite("values (1, 'B', 1, true, ''), (2, 'c', 2, false, '')")), ['update', 'update'])
  const swapped = await replay(rewrite("values (1, 'B', 2, true, ''), (2, 'c', 1, false, '')"))
  assert.deepEqual(swapped, ['delete', 'update', 'insert'])
})

test('any permutation of unique values', async () => {
  const order = fc.shuffledSubarray([1, 2, 3, 4, 5, 6, 7], { minLength: 5 })
  const property = fc.asyncProperty(order, order, order, async (ids, us, vs) => {
    const rows = ids.slice(0, 5).map((id, i) => `(${id}, '${'aBcDeFgH'[us[i]]}', ${vs[i]}, ${i === 0}, '')`)
    await replay(rewrite(`values ${rows.join()}`))
  })
  await fc.assert(property, { numRuns: 40, seed: 1 })
})

test('a commit of several batches is ordered as a whole, and each change has an LSN of its own', async () => {
  const rows = (shift: number) => `select g, g, g + ${shift}, false, repeat('x', 9000) from generate_series(1, 200) g`
  await replay(rewrite(rows(0)))
  await db.query('create publication p for table t')
  await db.query("select pg_create_logical_replication_slot('s', 'pgoutput')")
  assert.deepEqual(new Set(await replay(rewrite(rows(1)))), new Set(['update']))
  const { rows: found } = await db.query(`select count(distinct lsn) as n
    from pg_logical_slot_get_binary_changes('s', null, null, 'proto_version', '1', 'publication_names', 'p')`)
  assert.deepEqual(found, [{ n: 401 }])
})
