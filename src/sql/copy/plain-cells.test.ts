import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { open } from '../../client/index.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const spellings = {
  float8: ['0', '-0', '12.5', '-99.99', '5.', '0.1', '123456789.12345', '9007199254740993'],
  'numeric(6,2)': ['0', '-0.00', '12.5', '-9999.99', '5.', '1.005'],
  'numeric(30,14)': ['9.99999999999999', '90071992547409.93'],
  date: ['2024-02-29', '1999-12-31'],
  int4: ['7', '123456789'],
  timestamp: ['2024-02-29 23:59:59', '1999-12-31T00:00:00.123456'],
  timestamptz: ['2024-02-29 23:59:59+00', '2023-02-28T10:20:30.5Z', '1969-07-20 20:17:40.000001-15:30'],
}

test('COPY reads a cell as a cast does, or rejects it alike', async () => {
  await using db = await open(':memory:')
  const outcome = (rows: Promise<{ rows: unknown[] }>) =>
    rows.then(
      (result) => result.rows,
      (error) => error.code,
    )
  for (const [type, texts] of Object.entries(spellings)) {
    await db.query(`create table "of_${type}" (value ${type})`)
    const edited = fc
      .tuple(fc.constantFrom(...texts), fc.nat(32), fc.nat(1), fc.constantFrom('', ...'0139+-.: TZe'))
      .map(([text, at, removed, added]) => text.slice(0, at) + added + text.slice(at + removed))
    const property = fc.asyncProperty(edited, async (text) => {
      const copied = db.copyIn(`copy "of_${type}" from stdin`, [Buffer.from(`${text}\n`)])
      assert.deepEqual(
        await outcome(copied.then(() => db.query(`delete from "of_${type}" returning value::text`))),
        await outcome(db.query(`select $1::text::${type}::text as value`, [text])),
      )
    })
    await fc.assert(property, { numRuns: 200, examples: texts.map((text) => [text]) })
  }
})
