/** Generated writes of many rows on LatticeDB and on PostgreSQL (PGlite). SEED=n draws others, and DIFFERENTIAL_COUNT more. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../scale.ts'
import { batchWriteScript } from './batch-writes.ts'
import { difference } from './compare.ts'
import { lattice, postgres } from './databases.ts'
import { Exemptions } from './explained.ts'
import { Draw } from './random.ts'

const seed = Number(process.env.SEED ?? 1)
const count = Number(process.env.DIFFERENTIAL_COUNT ?? scaled(16, 200))

test("batches leave PostgreSQL's rows, errors, trigger calls and sequences", async (t) => {
  const [ours, theirs] = [await lattice(), await postgres()]
  t.after(() => Promise.all([ours.close(), theirs.close()]))
  const draw = new Draw(seed)
  for (let i = 0; i < count; i++) {
    const sql = batchWriteScript(draw)
    const [actual, expected] = [await ours.ask(sql), await theirs.ask(sql)]
    assert.equal(expected.error, undefined, sql)
    const why = difference(sql, actual, expected, new Exemptions())
    assert.equal(why, undefined, `SEED=${seed}, case ${i}: ${why}\n${sql}`)
  }
})
