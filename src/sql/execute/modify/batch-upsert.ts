/**
 * INSERT … ON CONFLICT on a primary key, for a batch. The keys are looked up without locks, and the rows that exist become a batch
 * of their own. The batch writer then inserts or updates each row in order, and declines it if the lookup is out of date.
 */
import { END, knobs, ROW, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import { forNoKeyUpdate } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { foundHasLargeValues } from '../large-values.ts'
import { settled } from '../settled.ts'
import { Arena, ascending, zeros } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import { StoredBatch } from '../vector/stored-batch.ts'
import type { BatchPlan } from './batch-input.ts'
import { type KeyNeed, lockCurrent } from './batch-locks.ts'
import { type BatchWrite, batchInsertion, batchUpdate, primaryKeys, unlessFailing, violations } from './batch-writer.ts'
import type { InsertOptions } from './modify.ts'
import { RowWriter } from './row-writer.ts'

/** The outcomes of a lookup, besides the row's position among the existing ones. */
const absent = -1
const declined = -2

/** Estimate: fewer rows are updated faster one by one. */
const minExistingRows = 8

const firstSlab = new Uint16Array(zeros.length)
const noTimestamps = new Float64Array(0)

/** The lookups of a batch's rows from some row until `end`, which ends at a block that is not in memory. */
interface Lookups {
  readonly end: number
  /** By row of the batch. */
  readonly outcomes: Int32Array
  /** By existing row: its key, the row that conflicts with it, and the start of its tuple. */
  readonly keys: Uint8Array[]
  readonly proposed: Int32Array
  readonly starts: Int32Array
}

/** Returns undefined if the rows must be written one by one. The plan takes the proposed rows in the writer's registers. */
export function batchUpsert(x: Execution, options: InsertOptions): BatchPlan | undefined {
  const { writer, writerOf, rowKey, tableoid, xmin, xmax } = options
  const { access, registers } = writer.options
  const { indexes, update, columns, expressions, where, excluded, found, policies } = options.conflict!
  const computed = where === undefined ? expressions : [where, ...expressions]
  if (access.primary === undefined || indexes?.has(access.primary.descriptor.oid) === false) return undefined
  if ((rowKey ?? tableoid ?? xmin ?? xmax ?? found ?? policies) !== undefined) return undefined
  // A table method may have its own idea of a conflict, as with expired rows.
  if (writer.findConflict !== RowWriter.prototype.findConflict || computed.some(({ term }) => !term)) return undefined
  const [insertion, change] = [batchInsertion(x, writer, false), batchUpdate(x, writer, writerOf, columns)]
  if (insertion === undefined || change === undefined) return undefined
  const { tx } = x
  const read = excluded.filter((register) => computed.some(({ uses }) => uses.has(register)))
  const assigned = columns.map((n) => registers[n - 1])
  const columnOf = new Map(registers.map((register, i) => [register, i + 1]))
  /** Limit: `tuples` holds about as much as a collected batch. */
  const [arena, key, tuples] = [new Arena(), new ByteWriter(64), new ByteWriter(256)]

  const lookUp = (rows: Batch, from: number, writeKey: (row: number) => boolean): Lookups => {
    arena.release()
    tuples.reset()
    const [outcomes, proposed, starts] = [arena.integers(), arena.integers(), arena.integers()]
    const keys: Uint8Array[] = []
    let end = from
    for (; end < rows.count && tuples.length < knobs.maxBatchValueBytes; end++) {
      const copy = writeKey(end) ? key.copy() : undefined
      const step = copy === undefined ? undefined : tx.getLatest(copy)
      outcomes[end] = step === END ? absent : declined
      if (step === WAIT) return { end: end + 1, outcomes, keys, proposed, starts }
      if (step !== ROW || foundHasLargeValues(tx.found)) continue
      proposed[keys.length] = end
      starts[keys.length] = tuples.length
      outcomes[end] = keys.push(copy!) - 1
      if (update) tuples.words(tx.found.slab, tx.found.valueStart, tx.found.valueEnd)
    }
    return { end, outcomes, keys, proposed, starts }
  }

  /** DO UPDATE keeps the lock of a row that it leaves as it is. */
  const leave = (rowKey: Uint8Array): ReturnType<BatchWrite['write']> => {
    const { lockCount } = tx
    if (lockCurrent(x, rowKey, forNoKeyUpdate) === undefined) return undefined
    if (!update) tx.unlockSince(lockCount)
    return settled(false)
  }

  const resolve = (rows: Batch, { keys, proposed, starts }: Lookups): BatchWrite['write'] => {
    const count = keys.length
    if (!update) return (row) => leave(keys[row])
    if (count < Math.min(minExistingRows, knobs.minBulkInsertRows)) return () => undefined
    const [keyStart, keyEnd, valueEnd] = [zeros, zeros, zeros]
    const stored = { count, slabs: [tuples.slab], slab: firstSlab, valueStart: starts, timestamps: noTimestamps }
    const entries = { ...stored, keyStart, keyEnd, valueEnd, isSequential: true }
    const source = { access, entries, outer: x.r, columnOf: (r: number) => columnOf.get(r), pseudoValue: () => null }
    const others = new Selection(rows, proposed, count, arena)
    const pairs = new StoredBatch(source, ascending, count, arena, true).with(
      read,
      read.map((register) => others.column(registers[excluded.indexOf(register)])),
    )
    const kept = where === undefined ? ascending : arena.integers()
    const before = where === undefined ? pairs : pairs.select(kept, trueRows(evaluate(x, pairs, where), kept, arena))
    if (before.count === 0) return (row) => leave(keys[row])
    const places = arena.integers().fill(-1, 0, count)
    for (let i = 0; i < before.count; i++) places[kept[i]] = i
    const vectors = expressions.map((expression) => evaluate(x, before, expression))
    const { write } = change((i) => keys[kept[i]], before, before.with(assigned, vectors))
    return (row) => (places[row] < 0 ? leave(keys[row]) : write(places[row]))
  }

  return (rows) => {
    const [insert, invalid, keys] = [insertion(rows), violations(x, writer, rows), primaryKeys(writer, rows)]
    const writeKey = (row: number): boolean => invalid[row] === 0 && !keys.write(row, key) && key.length <= maxKeyBytes
    let lookups: Lookups | undefined
    let write: BatchWrite['write'] | undefined
    const needs = (row: number): KeyNeed[] =>
      insert.needs(row).map((one, i) => (i === 0 ? { ...one, use: 'upsert' } : one))
    const upsert: BatchWrite['write'] = (row) => {
      // The statement that wrote a staged key is known only just after its lookup.
      if (tx.overlay.staged(access.descriptor.storage) !== undefined) return undefined
      if (lookups === undefined || row >= lookups.end) {
        lookups = lookUp(rows, row, writeKey)
        write = lookups.keys.length === 0 ? undefined : unlessFailing(() => resolve(rows, lookups!))
      }
      const outcome = lookups.outcomes[row]
      return outcome === absent ? insert.write(row) : outcome === declined ? undefined : write?.(outcome)
    }
    return { write: upsert, needs }
  }
}
