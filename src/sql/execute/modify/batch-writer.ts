/**
 * Inserts, updates and deletes the rows of a batch. Values, constraints and index expressions are computed for the whole batch, which
 * has no effects. The rows are then locked and written in order, from vectors (vector-encoding.ts).
 *
 * A row that would wait for a lock, has changed since the snapshot, or violates a constraint is declined before anything of it is
 * written. The caller gives it to the row writer (row-writer.ts), so waits, rechecks and errors exist once, and keep their order.
 */
import { probe, type Step } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import { compareRanges, forNoKeyUpdate, forUpdate } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { settled } from '../settled.ts'
import { noNulls } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchEntries, boxing, hasVectors } from './batch-entries.ts'
import { claims, type KeyNeed, lockCurrent } from './batch-locks.ts'
import { completesBatches, recomputed, violations } from './batch-rows.ts'
import type { IndexWriter } from './index-writer.ts'
import { RowEncoder } from './row-encoder.ts'
import type { CompiledIndex, RowWriter, Writing } from './row-writer.ts'
import { KeyVectors, TupleVectors } from './vector-encoding.ts'
import { isUnconstrained, unchanged } from './write-inputs.ts'

/** A batch that is ready to be written. */
export interface BatchWrite {
  /**
   * Writes one row, and begins when it is called (../settled.ts). Returns undefined if it declines the row.
   * @param line see `Transaction.append`
   */
  readonly write: (row: number, line?: number) => Writing<boolean> | undefined
  /** Returns the keys that `write` locks for a row. */
  readonly needs: (row: number) => KeyNeed[]
  /** Makes the reads that `write` and `needs` depend on, before a row. Returns ROW, or WAIT to be called again. */
  readonly read?: (() => Step) | undefined
}

export const declinedBatch: BatchWrite = { write: () => undefined, needs: () => [] }

/** Returns the key of a row that is to be changed, as an array of its own. */
export type RowKeys = (row: number) => Uint8Array

/** The work that follows each written row: foreign keys, AFTER triggers and RETURNING. */
export interface RowObserver {
  /** The attribute numbers that it reads. The other values are NULL. */
  readonly columns: readonly number[]
  /** Begins when it is called. An insertion has no `before`, and a deletion no `after`. */
  written(key: Uint8Array, before: Value[] | undefined, after: Value[] | undefined): Writing<boolean>
}

export interface Insertion {
  /** The caller has claimed the table's tail, or has made its storage. */
  readonly mayAppend: boolean
  readonly observer?: RowObserver | undefined
  /** The attribute numbers whose values are known only when their row is written, and are not NULL (late-columns.ts). */
  readonly late?: readonly number[]
  /** The rows have passed `RowWriter.complete`. */
  readonly isComplete?: boolean
}

/** The columns that an observer and some indexes need as values. */
function boxedColumns(observer: RowObserver | undefined, unordered: readonly IndexWriter[]): number[] {
  return [...new Set([...(observer?.columns ?? []), ...unordered.flatMap(({ index }) => index.inputs)])]
}

function tuplesOf({ options: { access, registers } }: RowWriter, rows: Batch): TupleVectors {
  return new TupleVectors(access, (n) => rows.column(registers[n - 1]))
}

export function primaryKeys({ options: { access, registers } }: RowWriter, rows: Batch): KeyVectors {
  const vectors = access.keyColumns.map((n) => rows.column(registers[n - 1]))
  return new KeyVectors(access.key, vectors)
}

/** The key of one row's entry in each of some indexes. */
class EntryKeys {
  readonly keys: readonly ByteWriter[]
  /** The results of `BatchEntries.write`. */
  readonly compared: Int32Array

  constructor(count: number) {
    this.keys = Array.from({ length: count }, () => new ByteWriter(64))
    this.compared = new Int32Array(count)
  }

  /** Returns false if a key is too long. */
  fill(entries: readonly BatchEntries[], row: number, rowKey: Uint8Array, keyLength = rowKey.length): boolean {
    for (let k = 0; k < entries.length; k++) {
      this.compared[k] = entries[k].write(row, rowKey, 0, keyLength, this.keys[k])
      if (this.compared[k] >= 0 && this.keys[k].length > maxKeyBytes) return false
    }
    return true
  }
}

/**
 * Returns a function that prepares the insertion of a batch, or undefined if the table's rows must be inserted one by one.
 * The rows have their generated columns.
 */
export function batchInsertion(
  x: Execution,
  writer: RowWriter,
  { mayAppend, observer, late, isComplete }: Insertion,
): ((rows: Batch) => BatchWrite) | undefined {
  const { access, indexes, unordered } = writer.options
  if (!writer.takesBatches || unordered.some(({ prepare }) => prepare)) return undefined
  if (isComplete ? access.tableLayout !== undefined : !completesBatches(writer)) return undefined
  if (!indexes.every((index) => hasVectors(index) && !index.access.info.deferrable)) return undefined
  const { tx } = x
  const hasRowIds = access.keyColumns.length === 0
  const appends = writer.appendable && (mayAppend || hasRowIds)
  const boxed = boxedColumns(observer, unordered)
  const [encoder, key, entry] = [new RowEncoder(access, 2), new ByteWriter(64), new EntryKeys(indexes.length)]
  const claimKeys = (): boolean => {
    const { lockCount } = tx
    const isFree =
      (hasRowIds || claims(x, key.copy())) &&
      entry.keys.every((one, k) => entry.compared[k] <= 0 || claims(x, one.copy()))
    if (!isFree) tx.unlockSince(lockCount)
    return isFree
  }
  return (rows) => {
    probe('batchWrites')
    const [declined, tuples] = [isComplete ? noNulls : violations(x, writer, rows, late), tuplesOf(writer, rows)]
    const keys = primaryKeys(writer, rows)
    const entries = indexes.map((index) => new BatchEntries(x, writer, index, rows))
    const valuesOf = boxing(writer, rows, boxed)
    const writeKey = (row: number): boolean => declined[row] === 0 && !keys.write(row, key) && key.length <= maxKeyBytes
    const needs = (row: number): KeyNeed[] => {
      if (!writeKey(row) || !entry.fill(entries, row, key.buffer, key.length)) return []
      const unique = [...(hasRowIds ? [] : [key]), ...entry.keys.filter((_, k) => entry.compared[k] > 0)]
      return unique.map((one) => ({ key: one.copy(), mode: forNoKeyUpdate, use: 'claim' }))
    }
    const write: BatchWrite['write'] = (row, line) => {
      if (!writeKey(row)) return undefined
      if (hasRowIds) key.i64(x.session.sequences.nextRowId(tx, access.descriptor.storage))
      if (!entry.fill(entries, row, key.buffer, key.length)) return undefined
      encoder.encodeVectors(x, tuples, row, key.length)
      const isAppended = appends && tx.append(key.buffer, key.length, encoder.bytes, encoder.length, line)
      if (isAppended) writer.noteAppended(x)
      else if (claimKeys()) tx.put(key.copy(), encoder.bytes, 0, encoder.length)
      else return undefined
      if (encoder.hasMoved) encoder.putMoved(x, key.copy())
      for (let k = 0; k < entries.length; k++) {
        if (entry.compared[k] < 0) continue
        const value = writer.entryValue(indexes[k], entries[k].included(row), key.buffer, 0, key.length)
        tx.put(entry.keys[k].copy(), value.buffer, 0, value.length, isAppended)
      }
      const values = valuesOf(row)
      for (let k = 0; k < unordered.length; k++) unordered[k].insert(x, writer, values, key.copy(), isAppended)
      return observer?.written(key.copy(), undefined, values) ?? settled(true)
    }
    return { write, needs }
  }
}

/** As `batchInsertion`. @param set the columns of the SET list */
export function batchUpdate(
  x: Execution,
  writer: RowWriter,
  set: readonly number[],
  observer: RowObserver | undefined,
): ((keyOf: RowKeys, before: Batch, after: Batch) => BatchWrite) | undefined {
  const { access } = writer.options
  const assigned = [...set, ...recomputed(writer, set).map(({ column }) => column)]
  const isAssigned = (column: number): boolean => assigned.includes(column)
  const isAffected = ({ inputs }: CompiledIndex): boolean => inputs.some(isAssigned)
  const indexes = writer.options.indexes.filter(isAffected)
  const unordered = writer.options.unordered.filter(({ index }) => isAffected(index))
  if (!writer.takesBatches || !completesBatches(writer) || access.keyColumns.some(isAssigned)) return undefined
  if (!indexes.every(hasVectors)) return undefined
  const { tx } = x
  const boxed = boxedColumns(observer, unordered)
  const [encoder, old, next] = [new RowEncoder(access, 2), new EntryKeys(indexes.length), new EntryKeys(indexes.length)]
  const rewritesValue = indexes.map(({ access: { info } }) => info.include.some(isAssigned))
  const stays = (k: number): boolean =>
    old.compared[k] < 0 || next.compared[k] < 0
      ? old.compared[k] === next.compared[k]
      : compareRanges(old.keys[k].buffer, 0, old.keys[k].length, next.keys[k].buffer, 0, next.keys[k].length) === 0
  function* finishRow(key: Uint8Array, before: Value[], after: Value[]): Writing<boolean> {
    for (const one of unordered)
      if (!unchanged(one.index.inputs, before, after))
        yield* one.update(x, writer, { key, row: before }, { key, row: after })
    return observer === undefined || (yield* observer.written(key, before, after))
  }
  return (keyOf, before, after) => {
    probe('batchWrites')
    const [declined, tuples] = [violations(x, writer, after), tuplesOf(writer, after)]
    const [oldEntries, entries] = [before, after].map((rows) =>
      indexes.map((index) => new BatchEntries(x, writer, index, rows)),
    )
    const [oldValues, values] = [before, after].map((rows) => boxing(writer, rows, boxed))
    const write: BatchWrite['write'] = (row) => {
      const key = keyOf(row)
      if (declined[row] !== 0 || !old.fill(oldEntries, row, key) || !next.fill(entries, row, key)) return undefined
      for (let k = 0; k < indexes.length; k++) if (!isUnconstrained(indexes[k]) && !stays(k)) return undefined
      const isFirst = lockCurrent(x, key, forNoKeyUpdate)
      if (isFirst === undefined) return undefined
      for (let k = 0; k < indexes.length; k++) {
        const moves = !stays(k)
        if (moves && old.compared[k] >= 0) tx.delete(old.keys[k].buffer, old.keys[k].length, isFirst)
        if (next.compared[k] < 0 || !(moves || rewritesValue[k])) continue
        const value = writer.entryValue(indexes[k], entries[k].included(row), key)
        tx.put(next.keys[k].copy(), value.buffer, 0, value.length, false, isFirst && isUnconstrained(indexes[k]))
      }
      encoder.encodeVectors(x, tuples, row, key.length)
      tx.put(key, encoder.bytes, 0, encoder.length)
      encoder.putMoved(x, key)
      if (unordered.length > 0) return finishRow(key, oldValues(row), values(row))
      return observer?.written(key, oldValues(row), values(row)) ?? settled(true)
    }
    return { write, needs: (row) => [{ key: keyOf(row), mode: forNoKeyUpdate, use: 'change' }] }
  }
}

/** As `batchInsertion`. @param lock replaces `lockCurrent` for rows that the caller has locked and read since */
export function batchDeletion(
  x: Execution,
  writer: RowWriter,
  observer: RowObserver | undefined,
  lock: typeof lockCurrent = lockCurrent,
): ((keyOf: RowKeys, rows: Batch) => BatchWrite) | undefined {
  const { indexes, unordered } = writer.options
  if (!writer.takesBatches || !indexes.every(hasVectors)) return undefined
  const { tx } = x
  const boxed = boxedColumns(observer, unordered)
  const entry = new EntryKeys(indexes.length)
  function* finishRow(key: Uint8Array, values: Value[]): Writing<boolean> {
    for (const one of unordered)
      if (one.deleteWaiting === undefined) one.delete(x, writer, values, key)
      else yield* one.deleteWaiting(x, writer, values, key)
    tx.delete(key)
    return observer === undefined || (yield* observer.written(key, values, undefined))
  }
  return (keyOf, rows) => {
    probe('batchWrites')
    const entries = indexes.map((index) => new BatchEntries(x, writer, index, rows))
    const valuesOf = boxing(writer, rows, boxed)
    const write: BatchWrite['write'] = (row) => {
      const key = keyOf(row)
      const isFirst = entry.fill(entries, row, key) ? lock(x, key, forUpdate) : undefined
      if (isFirst === undefined) return undefined
      for (let k = 0; k < entries.length; k++)
        if (entry.compared[k] >= 0) tx.delete(entry.keys[k].buffer, entry.keys[k].length, isFirst)
      if (unordered.length > 0) return finishRow(key, valuesOf(row))
      tx.delete(key)
      return observer?.written(key, valuesOf(row), undefined) ?? settled(true)
    }
    return { write, needs: (row) => [{ key: keyOf(row), mode: forUpdate, use: 'change' }] }
  }
}
