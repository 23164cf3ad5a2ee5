/**
 * EXCLUDE: no two rows for which all operators of the constraint hold, column by column.
 *
 *   storage id │ columns compared by = │ the other columns │ tail of the row's key   →  u32 length, tail │ (u32 length, value) …
 *   storage id │ columns compared by = │ ff                                          →  nothing: the guard
 *
 * In a key that would be too long, fe and their SHA-256 digest replace the columns compared by =.
 *
 * Only rows that agree in the columns compared by = are looked at; where one more column is a range that may not overlap
 * (a room, and from when until when), only its neighbours: ranges that keep apart stand in the order of their bounds.
 * Whoever writes a row locks the guard first and writes it, so that two who write at once meet there, and a lock that
 * got lost with its node is noticed by the commit.
 *
 * Not here: which operators may be excluded by (ddl/index/exclusion.ts), how they are compiled (plan/modify/exclusion-plan.ts).
 */
import { hash } from 'node:crypto'
import { DbError, END, ROW, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import { forUpdate } from '../../../transaction/index.ts'
import { readI32 } from '../../types/base-type.ts'
import { rangesIn } from '../../types/container/multirange.ts'
import type { RangeType, SqlRange } from '../../types/container/range.ts'
import { byteaOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { latest, lock } from '../modify/row-locks.ts'
import type { CompiledIndex, RowWriter, Writing } from '../modify/row-writer.ts'
import type { IndexAccess, TableAccess } from '../tables.ts'
import { queueCheck } from './checks.ts'

export interface CompiledExclusion extends CompiledIndex {
  /** The columns as keys have them, those compared by = first. */
  readonly order: readonly number[]
  /** How many those are. */
  readonly equal: number
  /** By column of the index: whether the operator holds. */
  readonly holds: readonly ((a: Value, b: Value) => boolean)[]
  /** The type of the one other column when it is a range that may not overlap and rows are checked as they are written. */
  readonly apart: RangeType | undefined
  /** Checked when the statement ends, or the transaction. */
  readonly deferrable: boolean
}

/** A row that is in the way, by its key and the values of the index's columns. */
export interface Excluding {
  readonly key: Uint8Array
  readonly values: readonly Value[]
}

export const guardMark = 0xff
const digestMark = 0xfe
/** Format: shorter prefixes are never replaced by their digest, so that a search for them reads one span. */
const minDigestedBytes = 1024
/** Format: only a key with NULLS NOT DISTINCT has NULLs in its entries. */
const nullLength = -1
const nothing = new Uint8Array(0)
const scratch = new ByteWriter(64)

/** The values that a row has in the index; undefined when it is left out: by the predicate, or by a distinct NULL. */
export function excludedValues(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  row: readonly Value[],
): Value[] | undefined {
  if (e.needsRegisters) writer.load(x, row)
  if (e.predicate !== undefined && e.predicate(x, row) !== true) return undefined
  const values = e.access.info.columns.map((c, i) => {
    const compute = e.exprs[i]
    return compute === undefined ? row[c.column - 1] : compute(x, row)
  })
  if (e.access.info.withoutOverlaps !== undefined && values.at(-1) !== null && rangesIn(values.at(-1)).length === 0) {
    const { name, columns } = writer.options.access.descriptor
    const period = columns[e.access.info.columns.at(-1)!.column - 1].name
    throw new DbError(
      'check_violation',
      `empty WITHOUT OVERLAPS value found in column "${period}" in relation "${name}"`,
    )
  }
  return !e.access.info.nullsNotDistinct && values.some((v) => v === null || v === undefined) ? undefined : values
}

/** Writes the prefix, which is the storage id and the columns compared by =, to `scratch`. Returns its length. */
function startKey(e: CompiledExclusion, values: readonly Value[]): number {
  e.access.codec.start(scratch)
  for (let i = 0; i < e.equal; i++) e.access.codec.write(e.order[i], values[e.order[i]], scratch)
  return scratch.length
}

function digested(prefix: Uint8Array): Uint8Array {
  return Uint8Array.of(...prefix.subarray(0, 4), digestMark, ...hash('sha256', prefix.subarray(4), 'buffer'))
}

/** Returns the key in `scratch`, with the digest of its prefix if it is too long. */
function finishKey(prefixBytes: number): Uint8Array {
  const key = scratch.copy()
  if (key.length <= maxKeyBytes || prefixBytes < minDigestedBytes) return key
  return Buffer.concat([digested(key.subarray(0, prefixBytes)), key.subarray(prefixBytes)])
}

/** Returns the forms of a prefix that entries may have. The length of the rest of each key decides between them. */
export function storedPrefixes(prefix: Uint8Array): Uint8Array[] {
  if (prefix.length < minDigestedBytes) return [prefix]
  return prefix.length < maxKeyBytes ? [prefix, digested(prefix)] : [digested(prefix)]
}

function guardOf(e: CompiledExclusion, values: readonly Value[]): Uint8Array {
  const prefixBytes = startKey(e, values)
  scratch.u8(guardMark)
  return finishKey(prefixBytes)
}

function entryOf(e: CompiledExclusion, values: readonly Value[], row: Uint8Array): Uint8Array {
  const prefixBytes = startKey(e, values)
  for (let i = e.equal; i < e.order.length; i++) e.access.codec.write(e.order[i], values[e.order[i]], scratch)
  scratch.range(row, 4, row.length)
  return finishKey(prefixBytes)
}

function typeAt(e: CompiledExclusion, column: number): Type {
  return e.access.codec.columns[column].type
}

/** Writes the entry of a row that nothing is in the way of, or that is checked later. */
export function putExcluded(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  row: readonly Value[],
  key: Uint8Array,
): void {
  const values = excludedValues(x, writer, e, row)
  if (values === undefined) return
  const entry = entryOf(e, values, key)
  const out = new ByteWriter(64)
  out.u32(key.length - 4)
  out.range(key, 4, key.length)
  values.forEach((value, i) => {
    const at = out.length
    out.u32(nullLength)
    if (value === null) return
    typeAt(e, i).encode(value, out)
    out.u32At(at, out.length - at - 4)
  })
  x.tx.put(entry, out.buffer, 0, out.length)
  x.tx.put(guardOf(e, values), nothing)
  if (!e.deferrable) return
  const { descriptor, types } = writer.options.access
  queueCheck(x, {
    constraint: descriptor.constraints.find((c) => c.index === e.access.descriptor.oid),
    values: [key, ...values, ...row],
    prefetches: true,
    run: (y, queued) => checkExcluded(y, writer, e, queued),
    shape: () => ({
      name: `exclusion ${e.access.descriptor.oid}`,
      types: [builtinType(byteaOid), ...e.holds.map((_, i) => typeAt(e, i)), ...types],
    }),
  })
}

function* checkExcluded(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  [rowKey, ...row]: readonly Value[],
): Writing {
  const indexed = row.splice(0, e.holds.length)
  // The row may be gone by now, or be another one.
  if ((yield* latest(x, entryOf(e, indexed, rowKey))) !== ROW) return
  const there = yield* findExcluding(x, writer, e, indexed, rowKey)
  if (there !== undefined) throw writer.duplicate(x, row, e.access, there.values)
}

export function deleteExcluded(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  row: readonly Value[],
  key: Uint8Array,
): void {
  const values = excludedValues(x, writer, e, row)
  if (values !== undefined) x.tx.delete(entryOf(e, values, key))
}

/** Changes the entry of a row. Raises exclusion_violation. */
export function* updateExcluded(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  before: { readonly key: Uint8Array; readonly row: readonly Value[] },
  after: { readonly key: Uint8Array; readonly row: readonly Value[] },
): Writing {
  const old = excludedValues(x, writer, e, before.row)
  const entry = old === undefined ? undefined : entryOf(e, old, before.key)
  const values = excludedValues(x, writer, e, after.row)
  const next = values === undefined ? undefined : entryOf(e, values, after.key)
  if (entry === next || (entry !== undefined && next !== undefined && Buffer.compare(entry, next) === 0)) return
  // A foreign key may rely on the old period.
  if (e.access.info.withoutOverlaps !== undefined) yield* lock(x, before.key, forUpdate)
  if (values !== undefined && !e.deferrable) {
    const there = yield* findExcluding(x, writer, e, values, before.key)
    if (there !== undefined) throw writer.duplicate(x, after.row, e.access, there.values)
  }
  if (entry !== undefined) x.tx.delete(entry)
  putExcluded(x, writer, e, after.row, after.key)
}

/** Looks for a row in the way of the values, others who write such rows locked out. `own`: the key of the row itself. */
export function* findExcluding(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  values: readonly Value[],
  own: Uint8Array | undefined,
): Writing<Excluding | undefined> {
  yield* lock(x, guardOf(e, values), forUpdate)
  startKey(e, values)
  for (const prefix of storedPrefixes(scratch.copy())) {
    const there = yield* findUnder(x, writer, e, values, own, prefix)
    if (there !== undefined) return there
  }
  return undefined
}

function* findUnder(
  x: Execution,
  writer: RowWriter,
  e: CompiledExclusion,
  values: readonly Value[],
  own: Uint8Array | undefined,
  prefix: Uint8Array,
): Writing<Excluding | undefined> {
  const range = e.apart === undefined ? undefined : (values[e.order[e.equal]] as SqlRange)
  const cursor = x.tx.cursor(
    { start: prefix.length === 4 ? firstKey(prefix) : prefix, end: endKey(e, prefix, range) },
    { latest: true, reverse: true },
  )
  try {
    for (;;) {
      const step = cursor.next(range === undefined ? undefined : neighbours)
      if (step === WAIT) {
        x.blocker = cursor
        yield WAIT
        continue
      }
      if (step === END) return undefined
      const b = cursor.batch
      for (let i = 0; i < b.count; i++) {
        const there = readExcluded(writer.options.access, e.access, b.slabs[b.slab[i]].bytes, b.valueStart[i])
        if (own !== undefined && Buffer.compare(there.key, own) === 0) continue
        if (e.holds.every((holds, c) => holds(values[c], there.values[c]))) return there
        // All that come now are before this one.
        if (range !== undefined && isBefore(e.apart!, there.values[e.order[e.equal]], range)) return undefined
      }
    }
  } finally {
    cursor.close()
  }
}

/** As many entries as are looked at when ranges keep apart: the row itself, one that begins where it ends, one before. */
const neighbours = 3

/** The bare storage id is no entry. */
function firstKey(storage: Uint8Array): Uint8Array {
  return Uint8Array.of(...storage, 0)
}

/** Returns the end of the entries whose range begins before this one ends, or of all under the prefix. */
function endKey(e: CompiledExclusion, prefix: Uint8Array, range: SqlRange | undefined): Uint8Array {
  scratch.reset()
  scratch.raw(prefix)
  if (range === undefined || range.empty || range.upper.value === null) scratch.u8(guardMark)
  else {
    scratch.u8(1)
    e.apart!.encodeAfterStart(range.upper.value, scratch)
  }
  return scratch.copy()
}

function isBefore(type: RangeType, a: SqlRange, b: SqlRange): boolean {
  return a.empty || (!b.empty && type.compareBounds(a.upper, b.lower) < 0)
}

export function readExcluded(table: TableAccess, index: IndexAccess, bytes: Uint8Array, start: number): Excluding {
  let at = start + 4 + readI32(bytes, start)
  const key = Buffer.from(bytes.subarray(start, at))
  key.writeUInt32BE(table.descriptor.storage)
  const values = index.codec.columns.map(({ type }) => {
    const length = readI32(bytes, at)
    at += 4 + Math.max(0, length)
    return length === nullLength ? null : type.decode(bytes, at - length, at)
  })
  return { key, values }
}
