import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { applyEdits } from '../live/edits.ts'
import { RequestedQuery, reportOf } from '../offline/device-request.ts'
import { emptyState } from '../offline/device-state.ts'
import { encode } from './protocol.ts'
import { resumeFrom } from './row-sketch.ts'

const { seed } = reportOf(emptyState(''), '', [])

test('any list is rebuilt from the sketch of any other, with duplicates and moved rows', async () => {
  const values = fc.array(fc.nat(40), { minLength: 2, maxLength: 300, size: 'max' })
  const splices = fc.array(fc.tuple(fc.nat(300), fc.nat(5), fc.array(fc.nat(50), { maxLength: 3 })))
  const property = fc.property(values, splices, (before, changes) => {
    const after = changes.reduce((list, [at, count, added]) => list.toSpliced(at, count, ...added), before)
    const [old, wanted] = [before, after].map((list) => list.map((n) => ({ n, text: 'x'.repeat(200) })))
    for (let cells: number | undefined; ;) {
      const query = new RequestedQuery('', { query: '{}', id: '', usedAt: 0, through: 0 }, old, cells)
      const resumed = resumeFrom(
        query.request.sketch!,
        seed,
        wanted.map((row) => encode(row)),
      )
      if (typeof resumed === 'string')
        return assert.deepEqual(
          applyEdits(old, query.resolve(JSON.parse(resumed))!, (row) => row),
          wanted,
        )
      cells = resumed
    }
  })
  await fc.assert(property, { seed: Number(process.env.SEED ?? 1), numRuns: 150 })
})
