/**
 * INSERT … ON CONFLICT for a batch. The keys of one arbiter index are looked up without locks, and the rows that exist become a batch
 * of their own. The batch writer then inserts or updates each row in order, and declines it if the lookup is out of date.
 */
import { END, knobs, ROW, type Step, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import { forNoKeyUpdate } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { foundHasLargeValues } from '../large-values.ts'
import { settled } from '../settled.ts'
import type { IndexAccess } from '../tables.ts'
import { Arena, ascending, zeros } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import { StoredBatch } from '../vector/stored-batch.ts'
import { BatchEntries } from './batch-entries.ts'
import type { BatchPlan } from './batch-input.ts'
import { type KeyNeed, lockCurrent } from './batch-locks.ts'
import { unlessFailing, violations, withGenerated } from './batch-rows.ts'
import { type BatchWrite, batchInsertion, batchUpdate, type Insertion, primaryKeys } from './batch-writer.ts'
import type { Insert, InsertOptions } from './modify.ts'
import type { CompiledIndex } from './row-writer.ts'
import { isUnconstrained } from './write-inputs.ts'

/** The outcomes of a lookup, besides the row's position among the existing ones. */
const absent = -1
const declined = -2

/** Estimate: fewer rows are updated faster one by one. */
const minExistingRows = 8

const firstSlab = new Uint16Array(zeros.length)
/** A storage id without columns. A unique entry does not contain its row's key. */
const noKey = new Uint8Array(4)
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

/** The key of the row that has a proposed row's entry at the snapshot, or null. If that row is unchanged, it still has the entry. */
type Owner = Uint8Array | null

/** Writes a row's key in the arbiter. Returns false if the row can have no conflict there, and undefined to decline it. */
type KeyWriter = (row: number) => boolean | undefined

/** Returns the first arbiter whose keys are known before the rows are written. */
function arbiterOf(
  { writer, conflict }: InsertOptions,
  late: readonly number[],
): CompiledIndex | 'primary' | undefined {
  const { access, indexes } = writer.options
  const serves = ({ descriptor, info }: IndexAccess, inputs: readonly number[]): boolean =>
    info.unique && conflict!.indexes?.has(descriptor.oid) !== false && !inputs.some((n) => late.includes(n))
  if (access.primary !== undefined && serves(access.primary, access.keyColumns)) return 'primary'
  return indexes.find((index) => serves(index.access, index.inputs))
}

/** Returns undefined if the rows must be written one by one. The plan takes the proposed rows in the writer's registers. */
export function batchUpsert(x: Execution, statement: Insert, inserting: Insertion): BatchPlan | undefined {
  const { writer, rowKey, tableoid, xmin, xmax } = statement.options
  const { access, registers } = writer.options
  const { update, columns, expressions, where, excluded, found, policies } = statement.options.conflict!
  const { tx } = x
  const { late = [] } = inserting
  const computed = where === undefined ? expressions : [where, ...expressions]
  const tests = [...computed, ...[...(found ?? []), ...(policies ?? [])].map(({ test }) => test)]
  const unknown = [rowKey, tableoid, xmax, ...late.map((n) => excluded[n - 1])]
  const arbiter = arbiterOf(statement.options, late)
  if (arbiter === undefined || !writer.conflictsByKey) return undefined
  // A remote row is locked ahead, and only its entry tells its key. That is read at the snapshot.
  const findsOwners = arbiter !== 'primary' && tx.isRemote()
  // The row writer takes each row whose unique key changes, and its dry runs would request the same locks again.
  const changesKey = (n: number, i: number): boolean =>
    expressions[i].term?.register !== excluded[n - 1] &&
    writer.options.indexes.some((index) => index.inputs.includes(n) && !isUnconstrained(index))
  if (findsOwners && (tx.isolation === 'serializable' || columns.some(changesKey))) return undefined
  if (xmin !== undefined || computed.some(({ term }) => term === undefined)) return undefined
  if (tests.some(({ uses }) => unknown.some((register) => register !== undefined && uses.has(register))))
    return undefined
  const insertion = batchInsertion(x, writer, inserting)
  const change = batchUpdate(x, writer, columns, statement.observer(x, 'update', columns))
  if (insertion === undefined || change === undefined) return undefined
  const read = excluded.filter((register) => computed.some(({ uses }) => uses.has(register)))
  const assigned = columns.map((n) => registers[n - 1])
  const columnOf = new Map(registers.map((register, i) => [register, i + 1]))
  /** Limit: `tuples` holds about as much as a collected batch. */
  const [arena, key, tuples] = [new Arena(), new ByteWriter(64), new ByteWriter(256)]

  /** Completes the list of the rows' owners: ROW or WAIT. */
  const findOwners = (owners: Owner[], count: number, writeKey: KeyWriter): Step => {
    while (owners.length < count) {
      const entry = writeKey(owners.length) ? key.copy() : undefined
      if (entry !== undefined && tx.want(entry))
        for (let row = owners.length + 1; row < count; row++) if (writeKey(row)) tx.want(key.copy())
      const step = entry === undefined ? END : tx.get(entry)
      if (step === WAIT) {
        x.blocker = tx.blocker
        return WAIT
      }
      owners.push(step === ROW ? writer.rowKey(tx.found.slab.bytes, tx.found.valueStart, tx.found.valueEnd) : null)
    }
    return ROW
  }

  const lookUp = (rows: Batch, from: number, writeKey: KeyWriter, owners: readonly Owner[]): Lookups => {
    arena.release()
    tuples.reset()
    const [outcomes, proposed, starts] = [arena.integers(), arena.integers(), arena.integers()]
    const keys: Uint8Array[] = []
    let end = from
    for (; end < rows.count && tuples.length < knobs.maxBatchValueBytes; end++) {
      const hasKey = writeKey(end)
      let copy = findsOwners ? owners[end] : hasKey ? key.copy() : null
      let step = hasKey === undefined ? undefined : copy === null ? END : tx.getLatest(copy)
      if (step === ROW && arbiter !== 'primary' && !findsOwners) {
        copy = writer.rowKey(tx.found.slab.bytes, tx.found.valueStart, tx.found.valueEnd)
        step = tx.getLatest(copy)
      }
      outcomes[end] = step === END ? absent : declined
      if (step === WAIT) return { end: Math.max(end, from + 1), outcomes, keys, proposed, starts }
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
    const after = withGenerated(x, writer, before.with(assigned, vectors), columns)
    if (!statement.passes(x, before, found) || !statement.passes(x, after, policies)) return () => undefined
    const { write } = change((i) => keys[kept[i]], before, after)
    return (row) => (places[row] < 0 ? leave(keys[row]) : write(places[row]))
  }

  const keyWriter = (rows: Batch): KeyWriter => {
    const invalid = violations(x, writer, rows, late)
    const keys = arbiter === 'primary' ? primaryKeys(writer, rows) : new BatchEntries(x, writer, arbiter, rows)
    return (row) => {
      if (invalid[row] !== 0) return undefined
      const hasKey =
        keys instanceof BatchEntries ? keys.write(row, noKey, 0, noKey.length, key) > 0 : !keys.write(row, key)
      return hasKey && key.length > maxKeyBytes ? undefined : hasKey
    }
  }

  return (rows) => {
    const [insert, writeKey] = [insertion(rows), keyWriter(rows)]
    let lookups: Lookups | undefined
    let write: BatchWrite['write'] | undefined
    const owners: Owner[] = []
    const needs = (row: number): KeyNeed[] =>
      owners[row]
        ? [{ key: owners[row], mode: forNoKeyUpdate, use: 'upsert' }]
        : insert.needs(row).map((one, i) => (i === 0 && !findsOwners ? { ...one, use: 'upsert' } : one))
    const upsert: BatchWrite['write'] = (row) => {
      // The statement that wrote a staged key is known only just after its lookup.
      if (tx.overlay.staged(access.descriptor.storage) !== undefined) return undefined
      if (lookups === undefined || row >= lookups.end) {
        lookups = lookUp(rows, row, writeKey, owners)
        write = lookups.keys.length === 0 ? undefined : unlessFailing(() => resolve(rows, lookups!))
      }
      const outcome = lookups.outcomes[row]
      return outcome === absent ? insert.write(row) : outcome === declined ? undefined : write?.(outcome)
    }
    return { write: upsert, needs, read: findsOwners ? () => findOwners(owners, rows.count, writeKey) : undefined }
  }
}
