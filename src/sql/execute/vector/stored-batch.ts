/** Rows of a table as a batch. Its columns are read from column blocks and row tuples alike, a stretch of one slab at a time. */
import {
  ByteWriter,
  type ColumnKind,
  layoutMask,
  outOfLineValues,
  readCoefficient,
  readFixed,
} from '../../../encoding/index.ts'
import type { EntryBatch, NumberColumn, Slab, StringColumn } from '../../../storage/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import { numericTypmod } from '../../types/number/numeric-type.ts'
import { numericOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { valueInCell } from '../scan/decoder.ts'
import type { TableAccess } from '../tables.ts'
import type { Arena } from './arena.ts'
import { Batch } from './batch.ts'
import { blockNumbers, keepWithin, prefetchRow } from './block-numbers.ts'
import { codedVector, constantVector, newValues, numberVector, takeIntegers, Vector, valueVector } from './vector.ts'

/** The register under which a batch has each row's position among the entries. */
export const entryPosition = -1

/** Estimate: fewer rows are gathered faster than they are copied by a native call. */
const minAdjacentRows = 64

export interface StoredRows {
  readonly access: TableAccess
  readonly entries: EntryBatch
  /** Whether the entries are in the order of their keys. */
  readonly isInKeyOrder?: boolean
  /** Returns the attribute number of a register, 0 for a pseudo column, or undefined if the scan does not set it. */
  columnOf(register: number): number | undefined
  /** Returns a pseudo column of an entry. */
  pseudoValue(register: number, entry: number): Value
  readonly outer: readonly Value[]
}

export class StoredBatch extends Batch {
  /** Each row's position among the entries. */
  readonly rows: Int32Array
  readonly #source: StoredRows
  /** Whether no row repeats, as it may above a join. They never descend. */
  readonly #isDistinct: boolean
  /** By row: its position in a column block, or the start of its tuple. */
  #places: Int32Array | undefined = undefined
  /** The stretches: their slabs, and the row after each. */
  readonly #slabs: Slab[] = []
  readonly #ends: number[] = []

  constructor(source: StoredRows, rows: Int32Array, count: number, arena: Arena, isDistinct: boolean) {
    super(count, arena)
    this.#isDistinct = isDistinct
    this.#source = source
    this.rows = rows
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): StoredBatch {
    const isWhole = this.#isDistinct && this.rows[this.count - 1] === this.count - 1
    return new StoredBatch(
      this.#source,
      isWhole ? rows : takeIntegers(this.rows, rows, count, arena),
      count,
      arena,
      false,
    )
  }

  /** Whether the rows [from, to) of one column block are neighbours there, and among the entries. */
  #areAdjacent(from: number, to: number): boolean {
    const last = to - 1 - from
    const [places, rows] = [this.#places!, this.rows]
    if (last < minAdjacentRows || !this.#isDistinct || !this.#source.isInKeyOrder) return false
    return places[to - 1] - places[from] === last && rows[to - 1] - rows[from] === last
  }

  #locate(): Int32Array {
    if (this.#places !== undefined) return this.#places
    const { rows, count } = this
    const { slabs, slab, valueStart, isSequential } = this.#source.entries
    const isDense = rows[count - 1] - rows[0] === count - 1 && this.#isDistinct
    this.#places = isDense ? valueStart.subarray(rows[0]) : takeIntegers(valueStart, rows, count, this.arena)
    for (let i = 0; i < count;) {
      const current = slab[rows[i]]
      const isLong = isSequential && i + 2 < count && slab[rows[i + 2]] === current
      for (let high = isLong ? count : 0; i + 1 < high;) {
        const middle = (i + high) >>> 1
        if (slab[rows[middle]] === current) i = middle
        else high = middle
      }
      while (i < count && slab[rows[i]] === current) i++
      this.#slabs.push(slabs[current])
      this.#ends.push(i)
    }
    return this.#places
  }

  /**
   * Returns each stretch's column: undefined for tuples, and null if the block is older than the column. The cache misses of
   * short loops overlap, which scattered rows and the small blocks of wide tables depend on.
   */
  #columnsOf(column: number): (NumberColumn | StringColumn | null | undefined)[] {
    const { access } = this.#source
    const places = this.#locate()
    const slabs = this.#slabs
    const ends = this.#ends
    const out: (NumberColumn | StringColumn | null | undefined)[] = newValues(slabs.length)
    for (let s = 0, layout = -1, position = -1; s < slabs.length; s++) {
      const { columns } = slabs[s]
      if (columns !== undefined && columns.layout !== layout)
        position = access.positionsOf[access.layout((layout = columns.layout)).id][column - 1]
      out[s] = columns && (position < 0 ? null : columns.column(position))
    }
    if (slabs.length > 2) for (let s = 0; s < slabs.length; s++) if (out[s]) prefetchRow(out[s]!, places[ends[s] - 1])
    return out
  }

  /** Returns the scale that a numeric column's type prescribes, or else 0. */
  scaleOf(register: number): number {
    const { type, typmod } = this.#source.access.descriptor.columns[(this.#source.columnOf(register) || 1) - 1] ?? {}
    return type === numericOid && typmod >= 4 ? Math.max(0, numericTypmod(typmod).scale) : 0
  }

  /**
   * Returns the rows whose integer or coefficient lies within the bounds, which have that scale. A column block is compared
   * in its stored form, or decided by its minimum and maximum. Returns undefined if some value has no such form.
   */
  within(register: number, low: number, high: number, scale: number): StoredBatch | undefined {
    const { rows, arena } = this
    const { access } = this.#source
    const column = this.#source.columnOf(register)
    if (!column) return undefined
    const places = this.#locate()
    const columns = this.#columnsOf(column)
    const kept = arena.integers()
    let tuples: Vector | undefined
    let count = 0
    for (let s = 0, from = 0; s < this.#slabs.length; from = this.#ends[s++]) {
      const slab = this.#slabs[s]
      const to = this.#ends[s]
      const stored = columns[s]
      if (stored === undefined) {
        const vector = (tuples ??= numberVector('number', arena.numbers(), undefined, this.count, scale))
        for (let i = from; i < to;)
          if ((i = tupleNumbers(access, column, slab, places, i, to, vector, arena)) < 0) return undefined
        for (let i = from; i < to; i++)
          if (vector.numbers[i] >= low && vector.numbers[i] <= high && !vector.nulls?.[i]) kept[count++] = rows[i]
        continue
      }
      if (!stored?.isNumbers || stored.scale !== scale) return undefined
      if (stored.max >= low && stored.min <= high && low <= high)
        count = keepWithin(stored, low, high, places, rows, from, to, this.#areAdjacent(from, to), kept, count)
    }
    return count === this.count ? this : new StoredBatch(this.#source, kept, count, arena, this.#isDistinct)
  }

  protected load(register: number): Vector {
    const { count, rows } = this
    const source = this.#source
    if (register === entryPosition) {
      const positions = this.arena.numbers()
      positions.set(rows.subarray(0, count))
      return numberVector('number', positions, undefined, count)
    }
    const column = source.columnOf(register)
    if (column === undefined) return constantVector(source.outer[register] ?? null, count)
    if (column === 0) return valueVector(newValues(count).map((_, i) => source.pseudoValue(register, rows[i])))
    const type = source.access.types[column - 1]
    const isNumber = type.storage !== 'bytes' || type.oid === numericOid
    return (isNumber ? this.#numbers(column) : this.#strings(column)) ?? this.#values(column)
  }

  /** Returns undefined if some value is no double, or has another scale. */
  #numbers(column: number): Vector | undefined {
    const { count, arena } = this
    const { access } = this.#source
    const kind = access.types[column - 1].storage
    const places = this.#locate()
    const columns = this.#columnsOf(column)
    const out = numberVector(numberKindOf(kind), arena.numbers(), undefined, count, kind === 'bytes' ? -1 : 0)
    for (let s = 0, from = 0; s < this.#slabs.length; from = this.#ends[s++]) {
      const slab = this.#slabs[s]
      const to = this.#ends[s]
      const stored = columns[s]
      if (stored === undefined) {
        for (let i = from; i < to;) {
          i = tupleNumbers(access, column, slab, places, i, to, out, arena)
          if (i < 0) return undefined
        }
        continue
      }
      if (stored === null) {
        if (!fillMissing(access.missing[column - 1], from, to, out, arena)) return undefined
        continue
      }
      if (!stored.isNumbers || (kind === 'bytes' && !takeScale(out, stored.scale))) return undefined
      blockNumbers(stored, places, from, to, this.#areAdjacent(from, to), out.numbers)
      if (kind !== 'bytes' && (stored.scale > 0 || kind === 'f32')) unscale(out.numbers, from, to, stored.scale, kind)
      if (stored.nulls !== undefined) copyNulls(stored.nulls, places, from, to, nullsOf(out, arena))
    }
    out.scale = Math.max(0, out.scale)
    return out
  }

  /** The strings of a block's dictionary appear once. Returns undefined if some row has no stored bytes. */
  #strings(column: number): Vector | undefined {
    const { count, arena } = this
    const { access } = this.#source
    const places = this.#locate()
    const columns = this.#columnsOf(column)
    const entries = new Vector(count)
    const slabs: Slab[] = []
    const starts = arena.integers()
    const ends = arena.integers()
    const codes = arena.integers()
    entries.bytes = { type: access.types[column - 1], slabs, starts, ends }
    let size = 0
    let dictionary: StringColumn | undefined
    let known: Int32Array | undefined
    let nullEntry = -1
    let isCoded = false
    /** Set if all strings of that dictionary are entries, from this one on. */
    let first = -1
    for (let s = 0, from = 0; s < this.#slabs.length; from = this.#ends[s++]) {
      const slab = this.#slabs[s]
      const to = this.#ends[s]
      const stored = columns[s]
      if (stored === undefined) {
        if (!tupleStrings(access, column, slab, places, from, to, entries, size, arena)) return undefined
        for (let i = from; i < to; i++) codes[i] = size++
        continue
      }
      if (stored === null) {
        codes.fill(size, from, to)
        addMissing(access.missing[column - 1], entries, size, ++size, arena)
        continue
      }
      if (stored.isNumbers) return undefined
      const { nulls, offset, bounds, codes: own } = stored
      const isShared = own !== undefined && stored.size <= codes.length
      if (isShared && stored !== dictionary) {
        dictionary = stored
        first = nulls === undefined && 8 * stored.size <= to - from ? size : -1
        if (first < 0) known = (known ?? arena.integers()).fill(-1, 0, stored.size)
        else
          for (let string = 0; string < stored.size; string++, size++) {
            slabs[size] = stored.slab
            starts[size] = offset + bounds[string]
            ends[size] = offset + bounds[string + 1]
          }
      }
      if (isShared && first >= 0) {
        for (let i = from; i < to; i++) codes[i] = first + own[places[i]]
        isCoded = true
        continue
      }
      for (let i = from; i < to; i++) {
        const row = places[i]
        if (nulls !== undefined && nulls[row] !== 0) {
          if (nullEntry < 0 || !isShared) {
            nullsOf(entries, arena)[(nullEntry = size++)] = 1
            slabs[nullEntry] = stored.slab
            starts[nullEntry] = ends[nullEntry] = 0
          }
          codes[i] = nullEntry
          continue
        }
        const string = own === undefined ? row : own[row]
        let code = isShared ? known![string] : -1
        if (code < 0) {
          slabs[(code = size++)] = stored.slab
          starts[code] = offset + bounds[string]
          ends[code] = offset + bounds[string + 1]
          if (isShared) known![string] = code
        }
        codes[i] = code
      }
    }
    entries.count = size
    return size === count && !isCoded ? entries : codedVector(entries, codes, count)
  }

  #values(column: number): Vector {
    const { access } = this.#source
    const type = access.types[column - 1]
    const places = this.#locate()
    const out = newValues(this.count)
    for (let s = 0, from = 0; s < this.#slabs.length; from = this.#ends[s++]) {
      const { bytes, view, columns } = this.#slabs[s]
      const position = columns === undefined ? -1 : access.positionsOf[access.layout(columns.layout).id][column - 1]
      for (let i = from; i < this.#ends[s]; i++) {
        const row = places[i]
        if (columns === undefined) out[i] = access.read(column, bytes, view, row)
        else if (position < 0) out[i] = access.missing[column - 1]
        else out[i] = valueInCell(columns.cell(position, row), type)
      }
    }
    return valueVector(out)
  }
}

function numberKindOf(kind: ColumnKind): 'decimal' | 'boolean' | 'number' {
  return kind === 'bytes' ? 'decimal' : kind === 'bool' ? 'boolean' : 'number'
}

function nullsOf(vector: Vector, arena: Arena): Uint8Array {
  return (vector.nulls ??= arena.flags().fill(0, 0, vector.count))
}

/** The first value decides the vector's scale. */
function takeScale(vector: Vector, scale: number): boolean {
  if (vector.scale < 0) vector.scale = scale
  return vector.scale === scale
}

function unscale(numbers: Float64Array, from: number, to: number, scale: number, kind: ColumnKind): void {
  const divisor = 10 ** scale
  if (kind === 'f32') for (let i = from; i < to; i++) numbers[i] = Math.fround(numbers[i] / divisor)
  else for (let i = from; i < to; i++) numbers[i] /= divisor
}

function copyNulls(nulls: Uint8Array, places: Int32Array, from: number, to: number, out: Uint8Array): void {
  for (let i = from; i < to; i++) out[i] = nulls[places[i]]
}

/** Rows that are older than a column all have one value in it. */
function fillMissing(value: Value, from: number, to: number, out: Vector, arena: Arena): boolean {
  const number =
    value instanceof Numeric ? value.coefficient : typeof value === 'boolean' ? Number(value) : (value ?? 0)
  if (typeof number !== 'number' || !Number.isFinite(number)) return false
  if (value === null) nullsOf(out, arena).fill(1, from, to)
  out.numbers.fill(number, from, to)
  return !(value instanceof Numeric) || takeScale(out, value.scale)
}

/** Reads tuples while they have one layout. Returns the next row, or -1 for a value that the vector cannot hold. */
function tupleNumbers(
  access: TableAccess,
  column: number,
  { bytes, view }: Slab,
  starts: Int32Array,
  from: number,
  to: number,
  vector: Vector,
  arena: Arena,
): number {
  const id = view.getUint16(starts[from])
  const layout = access.layout(id & layoutMask)
  const position = access.positionsOf[layout.id][column - 1]
  if (id !== layout.id && outOfLineValues(layout, bytes, starts[from]).has(position)) return -1
  if (position < 0) return fillMissing(access.missing[column - 1], from, from + 1, vector, arena) ? from + 1 : -1
  const { kinds, offsets, endsStart, variableStart } = layout
  const end = id === layout.id ? to : from + 1
  const kind = kinds[position]
  const offset = offsets[position]
  const out = vector.numbers
  const nullByte = 2 + (position >> 3)
  const nullBit = 1 << (position & 7)
  let i = from
  for (; i < end && view.getUint16(starts[i]) === id; i++) {
    const start = starts[i]
    if ((bytes[start + nullByte] & nullBit) !== 0) {
      nullsOf(vector, arena)[i] = 1
      out[i] = 0
    } else if (kind === 'i32') out[i] = view.getInt32(start + offset)
    else if (kind === 'bytes') {
      const at = start + variableStart + (offset === 0 ? 0 : view.getUint32(start + endsStart + 4 * offset - 4))
      if (vector.scale < 0) vector.scale = view.getUint16(at + 6)
      if (Number.isNaN((out[i] = readCoefficient(bytes, at, vector.scale)))) return -1
    } else {
      const value = readFixed(kind, view, start + offset)
      if (typeof value === 'bigint' || Number.isNaN((out[i] = Number(value)))) return -1
    }
  }
  return i
}

/** Fills some entries with the value of rows that are older than the column. */
function addMissing(value: Value, entries: Vector, from: number, to: number, arena: Arena): void {
  const { type, slabs, starts, ends } = entries.bytes!
  const stored = new ByteWriter(16)
  if (value === null) nullsOf(entries, arena).fill(1, from, to)
  else type.store(value, stored)
  for (let i = from; i < to; i++) slabs[i] = stored.slab
  starts.fill(0, from, to)
  ends.fill(stored.length, from, to)
}

/** Fills the entries from `first` on. Returns false at an out-of-line value. */
function tupleStrings(
  access: TableAccess,
  column: number,
  slab: Slab,
  tuples: Int32Array,
  from: number,
  to: number,
  entries: Vector,
  first: number,
  arena: Arena,
): boolean {
  const { bytes, view } = slab
  const { slabs, starts, ends } = entries.bytes!
  for (let i = from, entry = first; i < to;) {
    const id = view.getUint16(tuples[i])
    const layout = access.layout(id & layoutMask)
    const position = access.positionsOf[layout.id][column - 1]
    if (id !== layout.id && outOfLineValues(layout, bytes, tuples[i]).has(position)) return false
    let end = id === layout.id ? to : i + 1
    if (position < 0) {
      end = i + 1
      while (end < to && view.getUint16(tuples[end]) === id) end++
      addMissing(access.missing[column - 1], entries, entry, (entry += end - i), arena)
      i = end
      continue
    }
    const { offsets, endsStart, variableStart } = layout
    const endAt = endsStart + 4 * offsets[position]
    for (; i < end && view.getUint16(tuples[i]) === id; i++, entry++) {
      const tuple = tuples[i]
      if ((bytes[tuple + 2 + (position >> 3)] & (1 << (position & 7))) !== 0) nullsOf(entries, arena)[entry] = 1
      slabs[entry] = slab
      starts[entry] = tuple + variableStart + (endAt === endsStart ? 0 : view.getUint32(tuple + endAt - 4))
      ends[entry] = tuple + variableStart + view.getUint32(tuple + endAt)
    }
  }
  return true
}
