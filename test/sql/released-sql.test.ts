/** SQL that PostgreSQL rejects but an earlier release accepted, and that must keep working. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { open } from '../../src/client/index.ts'

const db = await open(':memory:')
after(() => db.close())

test('a function that was stored with an unchecked RETURN still runs', async () => {
  await db.transaction(async (tx) => {
    await tx.query('set local check_function_bodies = off')
    await tx.query(
      'create function doubled(n int, out m int) language plpgsql as $$ begin m := 2 * n; return m; end $$',
    )
  })
  assert.deepEqual((await db.query('select doubled(4)')).rows, [{ doubled: 8 }])
})

test('an untyped array after ANY holds composite or reg* values if the left operand is one', async () => {
  await db.query('create table pair (a int, b int)')
  const { rows } = await db.query(
    `select (1, 2)::pair = any ('{"(1,2)"}') as composite, 'pair'::regclass = any ('{pair}') as named`,
  )
  assert.deepEqual(rows, [{ composite: true, named: true }])
})
