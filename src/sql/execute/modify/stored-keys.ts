/**
 * Makes the keys of an index on plain columns from stored rows, without decoding a value. The key of an integer or a time is its
 * stored bytes with the sign bit flipped, and that of a text or a uuid is a copy. The result is that of `RowWriter.writeEntryKey`.
 */
import { knobs, probe } from '../../../base/index.ts'
import { type ByteWriter, columnWidths, copyWords, type RowLayout } from '../../../encoding/index.ts'
import type { EntryBatch, Slab } from '../../../storage/index.ts'
import { DateType, TimestampType } from '../../types/datetime/datetime-types.ts'
import { Int8Type, SmallIntegerType } from '../../types/number/integers.ts'
import { UuidType } from '../../types/string/bytea.ts'
import { TextType } from '../../types/string/text.ts'
import type { Type } from '../../types/type.ts'
import { nullFirst, nullLast, present, type TableAccess } from '../tables.ts'
import type { CompiledIndex } from './row-writer.ts'

interface StoredColumn {
  /** In the table's current layout. */
  readonly position: number
  /** 0 for a column of variable width. */
  readonly width: number
  /** From the start of the tuple, if the width is fixed. */
  readonly offset: number
  readonly endsWithZero: boolean
  readonly descending: boolean
  readonly nullMarker: number
}

/** Whether a `ValueSlice` of a stored value can stand for it. A collation or a subtype has keys of its own. */
export function takesSlices({ encode, encodeKey }: Type): boolean {
  return [TextType.prototype, UuidType.prototype].some((type) => encode === type.encode && encodeKey === type.encodeKey)
}

function isSigned({ encodeKey }: Type): boolean {
  return [SmallIntegerType, Int8Type, DateType, TimestampType].some((type) => encodeKey === type.prototype.encodeKey)
}

export class StoredKeys {
  readonly #layout: RowLayout
  readonly #storage: number
  readonly #columns: readonly StoredColumn[]
  readonly #isUnique: boolean
  readonly #isChecked: boolean
  readonly #nullsAreEqual: boolean
  readonly #bounds = { start: 0, end: 0 }

  private constructor(layout: RowLayout, { access: { info, codec } }: CompiledIndex, columns: readonly StoredColumn[]) {
    this.#layout = layout
    this.#storage = codec.storage
    this.#columns = columns
    this.#isUnique = info.unique
    this.#isChecked = Boolean(info.unique || info.deferrable)
    this.#nullsAreEqual = Boolean(info.nullsNotDistinct)
  }

  /** Returns undefined if the index has an expression, a predicate or a column of another type. */
  static of({ current, positions, types }: TableAccess, index: CompiledIndex): StoredKeys | undefined {
    if (!knobs.storedKeys || index.predicate !== undefined || index.exprs.some(Boolean)) return undefined
    const columns: StoredColumn[] = []
    for (const [i, { column }] of index.access.info.columns.entries()) {
      const { type, descending, nullsFirst } = index.access.codec.columns[i]
      const [own, position] = [types[column - 1], positions[column - 1]]
      const isCopied = isSigned(type) || (takesSlices(type) && takesSlices(own))
      if (position < 0 || !isCopied || own.encodeKey !== type.encodeKey || own.storage !== type.storage)
        return undefined
      columns.push({
        position,
        width: columnWidths[current.kinds[position]],
        offset: current.offsets[position],
        endsWithZero: type.encodeKey === TextType.prototype.encodeKey,
        descending,
        nullMarker: nullsFirst ? nullFirst : nullLast,
      })
    }
    probe('storedKeys')
    return new StoredKeys(current, index, columns)
  }

  /** Whether the tuple has the current layout, and no out-of-line value. */
  accepts({ view, columns }: Slab, tuple: number): boolean {
    return (columns?.layout ?? view.getUint16(tuple)) === this.#layout.id
  }

  /** Writes the key of an accepted row's entry. Returns the length of the prefix that a unique constraint compares, or 0. */
  write(batch: EntryBatch, i: number, out: ByteWriter): number {
    const columns = this.#columns
    const entry = batch.slabs[batch.slab[i]]
    const row = batch.valueStart[i]
    const suffix = batch.keyStart[i] + 4
    const keyEnd = batch.keyEnd[i]
    const rowBytes = entry.columns === undefined ? batch.valueEnd[i] - row : entry.columns.longestEntry
    out.reset()
    out.reserve(4 + columns.length * (2 + rowBytes) + keyEnd - suffix)
    const key = out.slab
    key.view.setInt32(0, this.#storage)
    let at = 4
    let hasNull = false
    for (let n = 0; n < columns.length; n++) {
      const column = columns[n]
      const { position } = column
      const stored = entry.columns?.column(position)
      const isNull =
        stored === undefined
          ? (entry.view.getUint8(row + 2 + (position >> 3)) & (1 << (position & 7))) !== 0
          : stored.nulls !== undefined && stored.nulls[row] !== 0
      key.view.setUint8(at++, isNull ? column.nullMarker : present)
      hasNull ||= isNull
      if (isNull) continue
      const start = at
      if (stored === undefined) at = this.#writeFromTuple(column, entry, row, key, at)
      else if (stored.isNumbers) at = writeNumber(stored.base + (stored.values?.[row] ?? 0), column.width, key.view, at)
      else {
        const string = stored.codes?.[row] ?? row
        const { slab, offset, bounds } = stored
        at = writeStored(column, slab, offset + bounds[string], offset + bounds[string + 1], key, at)
      }
      if (column.descending) invert(key.view, start, at)
    }
    const compared = this.#isChecked && (!hasNull || this.#nullsAreEqual) ? at : 0
    const hasSuffix = !this.#isUnique || compared === 0
    if (hasSuffix) copyWords(entry, suffix, keyEnd, key, at)
    out.length = hasSuffix ? at + keyEnd - suffix : at
    return compared
  }

  #writeFromTuple(column: StoredColumn, row: Slab, tuple: number, key: Slab, at: number): number {
    if (column.width > 0) return writeSigned(row.view, tuple + column.offset, column.width, key.view, at)
    const bounds = this.#bounds
    this.#layout.locate(column.position, row.view, tuple, bounds)
    return writeStored(column, row, bounds.start, bounds.end, key, at)
  }
}

function writeStored(
  { width, endsWithZero }: StoredColumn,
  from: Slab,
  start: number,
  end: number,
  key: Slab,
  at: number,
): number {
  if (width > 0) return writeSigned(from.view, start, width, key.view, at)
  copyWords(from, start, end, key, at)
  const next = at + end - start
  if (endsWithZero) key.view.setUint8(next, 0)
  return endsWithZero ? next + 1 : next
}

function writeNumber(value: number, width: number, key: DataView, at: number): number {
  if (width === 2) key.setInt16(at, value ^ 0x8000)
  else key.setInt32(at, (width === 4 ? value : Math.floor(value / 2 ** 32)) ^ 0x8000_0000)
  if (width === 8) key.setInt32(at + 4, value | 0)
  return at + width
}

function writeSigned(row: DataView, from: number, width: number, key: DataView, at: number): number {
  if (width === 2) key.setInt16(at, row.getInt16(from) ^ 0x8000)
  else key.setInt32(at, row.getInt32(from) ^ 0x8000_0000)
  if (width === 8) key.setInt32(at + 4, row.getInt32(from + 4))
  return at + width
}

function invert(key: DataView, start: number, end: number): void {
  for (let at = start; at < end; at++) key.setUint8(at, ~key.getUint8(at))
}
