/**
 * Replaces all rows of a materialized view in its present storage, which blocks no reader. Every key is written once, so the
 * transaction stages them and its memory does not grow with the view.
 *
 * New rows have new row ids, so their keys and most index entries differ from the old ones. A unique entry has no row id.
 * The old and new entries of unique indexes are therefore sorted together, which also finds duplicates.
 */
import { probe, ROW, type Step, sameBytes, storageOfKey, WAIT, YIELD } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import { deletionTag, ExternalSorter } from '../../storage/index.ts'
import { awaited } from '../execute/awaited.ts'
import { type Execution, patiently } from '../execute/execution.ts'
import { EntryWriter } from '../execute/modify/index-writer.ts'
import type { CompiledIndex, RowWriter } from '../execute/modify/row-writer.ts'
import { storageSpan, type TableAccess } from '../execute/tables.ts'
import { tablePlanners } from '../plan/table-planner.ts'
import type { Value } from '../types/type.ts'
import type { DdlContext } from './context.ts'
import { duplicated, writerFor } from './index/indexes.ts'
import { scanSorted, type ViewDifference } from './view-difference.ts'

type Steps = Generator<Step, void, void>

/** False for an index whose entries are not derived from single rows, or if the transaction has staged keys of the view already. */
export function canReplaceRows(session: DdlContext, { descriptor }: TableAccess): boolean {
  const { overlay } = session.transaction()
  const relations = [descriptor, ...descriptor.indexes.map((oid) => session.catalog.relationOf(oid))]
  return (
    relations.every(({ storage, index }) => overlay.staged(storage) === undefined && index?.build === undefined) &&
    writerFor(session, descriptor).writer.options.unordered.every((index) => index instanceof EntryWriter)
  )
}

/** Call it as the view's owner. */
export function* replaceRows(session: DdlContext, { descriptor }: TableAccess, result: ViewDifference): Steps {
  probe('refreshByReplacement')
  const { writer, x } = writerFor(session, descriptor)
  const { tx } = x
  const { indexes, unordered } = writer.options
  const unique = indexes.filter(({ access }) => access.info.unique)
  const plain = indexes.filter(({ access }) => !access.info.unique)
  const others = [...plain, ...unordered.map(({ index }) => index)]
  const suspending = [...unique, ...others].filter(({ suspends }) => suspends)
  const rowWriter = tablePlanners.of(descriptor).writer({ ...writer.options, indexes: plain }, session.catalog)
  const entries = new ExternalSorter(tx.store)
  const catchUp = (): Steps | undefined => {
    const backlog = entries.backlog ?? tx.overlay.backlog
    return backlog && awaited(session, backlog)
  }
  const insert = (row: Value[]): Steps | undefined => {
    const key = rowWriter.keyOf(x, row)
    if (!rowWriter.append(x, row, key)) rowWriter.put(x, row, key)
    for (const index of unique) {
      if (writer.writeEntryKey(x, index, row, key, 0, key.length) < 0) continue
      const value = writer.entryValue(x, index, row, key)
      entries.add(writer.entryKey.buffer, writer.entryKey.length, value.buffer, 0, value.length)
    }
    return catchUp()
  }
  function* evaluateAndInsert(row: Value[]): Steps {
    for (const index of suspending) yield* patiently(x, () => writer.evaluate(x, index, row))
    yield* insert(row) ?? []
  }
  // A command that is cancelled while it waits is not resumed.
  session.block.open().onEnd(() => entries.close())
  try {
    for (const { storage } of [descriptor, ...others.map(({ access }) => access.descriptor)])
      yield* forEachKey(session, storage, (key) => tx.delete(key, key.length, true), catchUp)
    for (const { access } of unique)
      yield* forEachKey(
        session,
        access.descriptor.storage,
        (key) => entries.add(key, key.length, key, 0, 0, deletionTag),
        catchUp,
      )
    yield* result.replay(suspending.length > 0 ? evaluateAndInsert : insert)
    yield* writeUniqueEntries(session, writer, x, unique, entries)
  } finally {
    entries.close()
  }
}

/** Visits the keys of a storage, those of out-of-line values included. */
function* forEachKey(
  session: DdlContext,
  storage: number,
  visit: (key: Uint8Array) => void,
  catchUp: () => Steps | undefined,
): Steps {
  const cursor = session.transaction().cursor(storageSpan(storage), { latest: 'locked' })
  try {
    for (let step = cursor.next(); step === ROW || step === WAIT; step = cursor.next()) {
      if (step === WAIT) {
        session.blocker = cursor
        yield WAIT
        continue
      }
      const { count, slabs, slab, keyStart, keyEnd } = cursor.batch
      for (let i = 0; i < count; i++) visit(slabs[slab[i]].bytes.subarray(keyStart[i], keyEnd[i]))
      yield* catchUp() ?? []
      if (session.sliceSpent) yield YIELD
    }
  } finally {
    cursor.close()
  }
}

/** Writes each key once: the new entry if there is one, and otherwise a tombstone. Throws unique_violation. */
function* writeUniqueEntries(
  session: DdlContext,
  writer: RowWriter,
  x: Execution,
  indexes: readonly CompiledIndex[],
  entries: ExternalSorter,
): Steps {
  const { tx } = x
  let key: Uint8Array | undefined
  let isPut = false
  const endKey = (): void => {
    if (key !== undefined && !isPut) tx.delete(key, key.length, true)
  }
  yield* scanSorted(session, entries, ({ slab: { bytes }, keyStart, keyEnd, valueEnd, tag }) => {
    const next = copyOf(bytes, keyStart, keyEnd)
    if (key === undefined || !sameBytes(key, next)) {
      endKey()
      key = next
      isPut = false
    }
    if (tag !== deletionTag) {
      if (isPut) {
        const { access } = indexes.find(({ access }) => access.descriptor.storage === storageOfKey(next))!
        return duplicated(session, writer, x, access, writer.rowKey(bytes, keyEnd, valueEnd))
      }
      tx.put(key, bytes, keyEnd, valueEnd, false, true)
      isPut = true
    }
    const { backlog } = tx.overlay
    return backlog && awaited(session, backlog)
  })
  endKey()
}
