/**
 * Makes the keys of an index on plain columns from stored rows, without decoding a value. The key of an integer or a time is its
 * stored bytes with the sign bit flipped, and that of a text or a uuid is a copy. The result is that of `RowWriter.writeEntryKey`.
 */
import { knobs, probe } from '../../../base/index.ts'
import { type ByteWriter, columnWidths, copyWords, type RowLayout } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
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
        endsWithZero: type.encodeKey === TextType.prototype.encodeKey,
        descending,
        nullMarker: nullsFirst ? nullFirst : nullLast,
      })
    }
    probe('storedKeys')
    return new StoredKeys(current, index, columns)
  }

  /** Whether the tuple has the current layout, and no out-of-line value. */
  accepts({ view }: Slab, tuple: number): boolean {
    return view.getUint16(tuple) === this.#layout.id
  }

  /** Writes the key of an accepted row's entry. Returns the length of the prefix that a unique constraint compares, or 0. */
  write(row: Slab, keyStart: number, keyEnd: number, tuple: number, out: ByteWriter): number {
    const columns = this.#columns
    let hasNull = false
    out.reset()
    out.reserve(4)
    out.slab.view.setInt32(0, this.#storage)
    out.length = 4
    for (let i = 0; i < columns.length; i++) {
      const column = columns[i]
      const { position } = column
      const isNull = (row.view.getUint8(tuple + 2 + (position >> 3)) & (1 << (position & 7))) !== 0
      if (isNull) out.u8(column.nullMarker)
      else this.#writeValue(column, row, tuple, out)
      hasNull ||= isNull
    }
    const compared = this.#isChecked && (!hasNull || this.#nullsAreEqual) ? out.length : 0
    if (!this.#isUnique || compared === 0) out.words(row, keyStart + 4, keyEnd)
    return compared
  }

  #writeValue(column: StoredColumn, row: Slab, tuple: number, out: ByteWriter): void {
    const bounds = this.#bounds
    const { position, width } = column
    if (width === 0) this.#layout.locate(position, row.view, tuple, bounds)
    else bounds.end = (bounds.start = tuple + this.#layout.offsets[position]) + width
    const at = out.length + 1
    let end = at + bounds.end - bounds.start
    out.reserve(end + 1 - out.length)
    const { slab } = out
    const { view } = slab
    view.setUint8(at - 1, present)
    copyWords(row, bounds.start, bounds.end, slab, at)
    if (width > 0) view.setUint8(at, row.view.getUint8(bounds.start) ^ 0x80)
    if (column.endsWithZero) view.setUint8(end++, 0)
    if (column.descending) for (let i = at; i < end; i++) view.setUint8(i, ~view.getUint8(i))
    out.length = end
  }
}
