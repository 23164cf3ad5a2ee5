/** Adds one existing row to an index that writers already maintain. Repeating it is harmless. */
import { ROW } from '../../base/index.ts'
import { forNoKeyUpdate } from '../../transaction/index.ts'
import { duplicateKeyError } from '../ddl/index/indexes.ts'
import { type Execution, patiently } from '../execute/execution.ts'
import { fewEntries, findCell, indexedVector, putEntry } from '../execute/index/cells.ts'
import { latest, lock } from '../execute/modify/row-locks.ts'
import { equalBytes, type RowWriter } from '../execute/modify/row-writer.ts'
import { isDry } from '../execute/speculation.ts'
import type { Steps } from './job-session.ts'

/** The caller has locked the row. Returns false if another transaction holds its unique key. */
export function* backfillRow(x: Execution, writer: RowWriter, oid: number, key: Uint8Array): Steps<boolean> {
  if ((yield* latest(x, key)) !== ROW) return true
  const { access, indexes, inverted, neighbours } = writer.options
  const values = access.readRow(x.tx.found)
  const isTarget = (index: { access: { descriptor: { oid: number } } }): boolean => index.access.descriptor.oid === oid
  const ordered = indexes.find(isTarget)
  const entry = ordered && (yield* patiently(x, () => writer.indexEntry(x, ordered, values, key)))
  if (entry?.unique) {
    if (!(yield* lock(x, entry.key, forNoKeyUpdate, 'skip'))) return false
    const owner = yield* writer.entryOwner(x, entry.key)
    if (isDry(x) || (owner !== undefined && equalBytes(owner, key))) return true
    if (owner !== undefined) throw yield* duplicateKeyError(writer, x, ordered!.access, values)
  }
  if (isDry(x)) return true
  if (entry !== undefined) x.tx.put(entry.key, key, 4, key.length)
  const gin = inverted.find(isTarget)
  if (gin !== undefined)
    for (const token of yield* patiently(x, () => writer.invertedKeys(x, gin, values, key)))
      x.tx.put(token, key, 4, key.length)
  const vector = neighbours.find(isTarget)
  const point = vector && (yield* patiently(x, () => indexedVector(x, writer, vector, values)))
  if (point !== undefined) {
    const { cells } = x.session
    const { storage } = vector!.access.codec
    const cell = yield* findCell(x, cells, vector!.access, point)
    putEntry(x, cell, storage, point, key)
    if (cell.added % fewEntries === 0) cells.wear(storage, cell.key)
  }
  return true
}
