/**
 * Inserts, updates and deletes the rows of a batch. Values, constraints and index expressions are computed for the whole batch, which
 * has no effects. The rows are then locked and written in order, from vectors (vector-encoding.ts).
 *
 * A row that would wait for a lock, has changed since the snapshot, or violates a constraint is declined before anything of it is
 * written. The caller gives it to the row writer (row-writer.ts), so waits, rechecks and errors exist once, and keep their order.
 */
import { DbError, probe } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import { compareRanges, forNoKeyUpdate, forUpdate } from '../../../transaction/index.ts'
import { rejectsNull } from '../../catalog/not-null.ts'
import type { Value } from '../../types/type.ts'
import { checkChildrenLater, checkParentsLater, referencesToRows, type WriterOf } from '../constraints/foreign-keys.ts'
import type { Execution } from '../execution.ts'
import { settled } from '../settled.ts'
import { noNulls } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { evaluate } from '../vector/evaluate.ts'
import { constantVector } from '../vector/vector.ts'
import { BatchEntries, boxing, hasVectors } from './batch-entries.ts'
import { claims, type KeyNeed, lockCurrent } from './batch-locks.ts'
import { RowEncoder } from './row-encoder.ts'
import type { CompiledIndex, RowWriter, Writing } from './row-writer.ts'
import { KeyVectors, TupleVectors } from './vector-encoding.ts'
import { isUnconstrained, unchanged } from './write-inputs.ts'

/** A batch that is ready to be written. */
export interface BatchWrite {
  /** Writes one row, and begins when it is called (../settled.ts). Returns undefined if it declines the row. */
  readonly write: (row: number) => Writing<boolean> | undefined
  /** Returns the keys that `write` locks for a row. */
  readonly needs: (row: number) => KeyNeed[]
}

/** Returns the key of a row that is to be changed, as an array of its own. */
export type RowKeys = (row: number) => Uint8Array

/** Returns undefined if computing the batch fails. Its rows are then computed one by one, which raises the first one's error. */
export function unlessFailing<T>(compute: () => T): T | undefined {
  try {
    return compute()
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    probe('batchDeclined')
    return undefined
  }
}

function parentColumns({ options }: RowWriter): number[] {
  return options.access.descriptor.constraints.flatMap(({ type, columns }) => (type === 'f' ? columns : []))
}

function referencedColumns(x: Execution, { options }: RowWriter): number[] {
  const references = referencesToRows(x.session.catalog, options.access.descriptor)
  return references.flatMap(({ constraint }) => constraint.foreign!.columns)
}

/** Whether the table's constraints and derived values can be computed for a batch of new rows. */
function completesBatches({ options }: RowWriter): boolean {
  const { access, generated, belongs, checks } = options
  const isPlain = access.tableLayout === undefined && generated.length === 0 && belongs === undefined
  return isPlain && checks.every(({ expression }) => expression.term !== undefined)
}

/** Returns 1 for each row that may violate a NOT NULL or CHECK constraint. */
export function violations(x: Execution, { options }: RowWriter, rows: Batch): Uint8Array {
  const { access, registers, tableoid, checks } = options
  const { count, arena } = rows
  const found = arena.flags().fill(0, 0, count)
  for (const column of access.descriptor.columns) {
    const isRequired = !column.dropped && (column.notNull || rejectsNull(column))
    const nulls = isRequired ? rows.column(registers[column.number - 1]).nullFlags(arena) : noNulls
    if (nulls !== noNulls) for (let i = 0; i < count; i++) found[i] |= nulls[i]
  }
  const whole = tableoid === undefined ? rows : rows.with([tableoid], [constantVector(access.descriptor.oid, count)])
  for (const { expression } of checks) {
    const passes = evaluate(x, whole, expression)
    for (let i = 0; i < count; i++) if (passes.valueAt(i) === false) found[i] = 1
  }
  return found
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
 * @param mayAppend the caller has claimed the table's tail, or has made its storage
 * @param checksParents false for rows that are only moved
 */
export function batchInsertion(
  x: Execution,
  writer: RowWriter,
  mayAppend: boolean,
  checksParents = true,
): ((rows: Batch) => BatchWrite) | undefined {
  const { access, indexes, unordered } = writer.options
  if (!writer.takesBatches || !completesBatches(writer) || unordered.some(({ prepare }) => prepare)) return undefined
  if (!indexes.every((index) => hasVectors(index) && !index.access.info.deferrable)) return undefined
  const { tx } = x
  const hasRowIds = access.keyColumns.length === 0
  const appends = writer.appendable && (mayAppend || hasRowIds)
  const parents = checksParents ? parentColumns(writer) : []
  const boxed = [...new Set([...parents, ...unordered.flatMap(({ index }) => index.inputs)])]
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
    const [declined, tuples] = [violations(x, writer, rows), tuplesOf(writer, rows)]
    const keys = primaryKeys(writer, rows)
    const entries = indexes.map((index) => new BatchEntries(x, writer, index, rows))
    const valuesOf = boxing(writer, rows, boxed)
    const writeKey = (row: number): boolean => declined[row] === 0 && !keys.write(row, key) && key.length <= maxKeyBytes
    const needs = (row: number): KeyNeed[] => {
      if (!writeKey(row) || !entry.fill(entries, row, key.buffer, key.length)) return []
      const unique = [...(hasRowIds ? [] : [key]), ...entry.keys.filter((_, k) => entry.compared[k] > 0)]
      return unique.map((one) => ({ key: one.copy(), mode: forNoKeyUpdate, use: 'claim' }))
    }
    const write: BatchWrite['write'] = (row) => {
      if (!writeKey(row)) return undefined
      if (hasRowIds) key.i64(x.session.sequences.nextRowId(tx, access.descriptor.storage))
      if (!entry.fill(entries, row, key.buffer, key.length)) return undefined
      encoder.encodeVectors(x, tuples, row, key.length)
      const isAppended = appends && tx.append(key.buffer, key.length, encoder.bytes, encoder.length)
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
      if (parents.length > 0) checkParentsLater(x, access, values, undefined)
      return settled(true)
    }
    return { write, needs }
  }
}

/** As `batchInsertion`. @param assigned the columns of the SET list */
export function batchUpdate(
  x: Execution,
  writer: RowWriter,
  writerOf: WriterOf,
  assigned: readonly number[],
): ((keyOf: RowKeys, before: Batch, after: Batch) => BatchWrite) | undefined {
  const { access } = writer.options
  const isAssigned = (column: number): boolean => assigned.includes(column)
  const isAffected = ({ inputs }: CompiledIndex): boolean => inputs.some(isAssigned)
  const indexes = writer.options.indexes.filter(isAffected)
  const unordered = writer.options.unordered.filter(({ index }) => isAffected(index))
  if (!writer.takesBatches || !completesBatches(writer) || access.keyColumns.some(isAssigned)) return undefined
  if (!indexes.every(hasVectors)) return undefined
  const { tx } = x
  const foreign = [...parentColumns(writer), ...referencedColumns(x, writer)]
  const checksKeys = foreign.some(isAssigned)
  const boxed = [...new Set([...(checksKeys ? foreign : []), ...unordered.flatMap(({ index }) => index.inputs)])]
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
    if (checksKeys) checkChildrenLater(x, access, before, after, writerOf)
    if (checksKeys) checkParentsLater(x, access, after, before)
    return true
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
      return boxed.length === 0 ? settled(true) : finishRow(key, oldValues(row), values(row))
    }
    return { write, needs: (row) => [{ key: keyOf(row), mode: forNoKeyUpdate, use: 'change' }] }
  }
}

/** As `batchInsertion`. */
export function batchDeletion(
  x: Execution,
  writer: RowWriter,
  writerOf: WriterOf,
): ((keyOf: RowKeys, rows: Batch) => BatchWrite) | undefined {
  const { access, indexes, unordered } = writer.options
  if (!writer.takesBatches || !indexes.every(hasVectors)) return undefined
  const { tx } = x
  const referenced = referencedColumns(x, writer)
  const boxed = [...new Set([...referenced, ...unordered.flatMap(({ index }) => index.inputs)])]
  const entry = new EntryKeys(indexes.length)
  function* finishRow(key: Uint8Array, values: Value[]): Writing<boolean> {
    for (const one of unordered)
      if (one.deleteWaiting === undefined) one.delete(x, writer, values, key)
      else yield* one.deleteWaiting(x, writer, values, key)
    tx.delete(key)
    if (referenced.length > 0) checkChildrenLater(x, access, values, undefined, writerOf)
    return true
  }
  return (keyOf, rows) => {
    probe('batchWrites')
    const entries = indexes.map((index) => new BatchEntries(x, writer, index, rows))
    const valuesOf = boxing(writer, rows, boxed)
    const write: BatchWrite['write'] = (row) => {
      const key = keyOf(row)
      const isFirst = entry.fill(entries, row, key) ? lockCurrent(x, key, forUpdate) : undefined
      if (isFirst === undefined) return undefined
      for (let k = 0; k < entries.length; k++)
        if (entry.compared[k] >= 0) tx.delete(entry.keys[k].buffer, entry.keys[k].length, isFirst)
      if (referenced.length + unordered.length > 0) return finishRow(key, valuesOf(row))
      tx.delete(key)
      return settled(true)
    }
    return { write, needs: (row) => [{ key: keyOf(row), mode: forUpdate, use: 'change' }] }
  }
}
