/**
 * Row tuples into registers: the columns that a plan reads of one table, decoded for each row without allocation.
 *
 * Rows of the current layout go through code made for exactly these columns; older ones take the general way.
 */
import { TextCache } from '../../../base/index.ts'
import type { RowLayout, Words } from '../../../encoding/index.ts'
import { copyBytes, copyWords, readFixed, readInt64, ValueSlice } from '../../../encoding/index.ts'
import type { Cell, Slab } from '../../../storage/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import { allocateShared, shared } from '../../types/shared-buffer.ts'
import type { Type, Value } from '../../types/type.ts'
import type { TableAccess } from '../tables.ts'

type Decode = (r: Value[], bytes: Uint8Array, view: DataView, start: number) => void

type Slicer = Pick<ValueSlice, 'set'>

let sharedWords: Words | undefined

/** Returns a slice that stays valid while its row waits for a lock, or in a window of rows. */
function keptSlice(bytes: Uint8Array, start: number, end: number, words?: Words): ValueSlice {
  const at = allocateShared(end - start)
  if (sharedWords?.bytes !== shared) sharedWords = { bytes: shared, view: new DataView(shared.buffer) }
  if (words === undefined) copyBytes(bytes, start, end, shared, at)
  else copyWords(words, start, end, sharedWords, at)
  return new ValueSlice().set(shared, at, at + end - start, sharedWords)
}

export class RowDecoder {
  readonly access: TableAccess
  readonly columns: readonly number[]
  readonly registers: readonly number[]
  readonly #current: Decode
  readonly #currentId: number

  /** By index in `columns`. */
  readonly #slices: readonly (Slicer | undefined)[]

  /**
   * @param columns attribute numbers; `registers[i]` receives column i.
   * @param copied variable-width columns whose values may come as a `ValueSlice`
   * @param keeps each slice has a copy of its bytes. Otherwise the next row overwrites it
   */
  constructor(
    access: TableAccess,
    columns: readonly number[],
    registers: readonly number[],
    copied?: ReadonlySet<number>,
    keeps = false,
  ) {
    const slicer = (): Slicer => (keeps ? { set: keptSlice } : new ValueSlice())
    this.#slices = copied === undefined ? [] : columns.map((n) => (copied.has(n) ? slicer() : undefined))
    this.access = access
    this.columns = columns
    this.registers = registers
    this.#current = makeDecode(
      access.current,
      columns.map((n) => access.positions[n - 1]),
      registers,
      this.#slices,
    )
    this.#currentId = access.current.id
  }

  /**
   * @param byColumn registers by attribute number; those of pseudo columns, and of columns that other tables have, are not set
   * @param copied as in the constructor. The slices are kept
   */
  static into(access: TableAccess, byColumn: ReadonlyMap<number, number>, copied?: ReadonlySet<number>): RowDecoder {
    const own = [...byColumn].filter(([c]) => c > 0 && c <= access.positions.length)
    return new RowDecoder(
      access,
      own.map(([c]) => c),
      own.map(([, r]) => r),
      copied,
      true,
    )
  }

  /** Decodes column n into element n - 1. */
  static byPosition(access: TableAccess, columns: readonly number[], copied?: ReadonlySet<number>): RowDecoder {
    return new RowDecoder(
      access,
      columns,
      columns.map((n) => n - 1),
      copied,
    )
  }

  /** @param at the start of a tuple, or a row of the slab's column block */
  read(r: Value[], { bytes, view, columns }: Slab, at: number): void {
    if (columns === undefined) return this.decode(r, bytes, view, at)
    const { access, registers } = this
    const positions = access.positionsOf[access.layout(columns.layout).id]
    for (let i = 0; i < registers.length; i++) {
      const n = this.columns[i] - 1
      const cell = positions[n] < 0 ? undefined : columns.cell(positions[n], at)
      const slice = i < this.#slices.length ? this.#slices[i] : undefined
      if (cell === undefined) r[registers[i]] = access.missing[n]
      else if (slice === undefined || cell === null || cell.isNumber)
        r[registers[i]] = valueInCell(cell, access.types[n])
      else r[registers[i]] = slice.set(cell.slab.bytes, cell.start, cell.end, cell.slab)
    }
  }

  decode(r: Value[], bytes: Uint8Array, view: DataView, start: number): void {
    if (((bytes[start] << 8) | bytes[start + 1]) === this.#currentId) {
      this.#current(r, bytes, view, start)
      return
    }
    for (let i = 0; i < this.columns.length; i++)
      r[this.registers[i]] = this.access.read(this.columns[i], bytes, view, start)
  }
}

export function valueInCell(cell: Cell | null, type: Type): Value {
  if (cell === null) return null
  const kind = type.storage
  if (cell.isNumber) {
    const { number, scale } = cell
    if (kind === 'bytes') return new Numeric(number, scale)
    if (kind === 'bool') return number !== 0
    const value = scale === 0 ? number : number / 10 ** scale
    return kind === 'f32' ? Math.fround(value) : value
  }
  const { slab, start, end } = cell
  return kind === 'bytes' ? type.decode(slab.bytes, start, end) : readFixed(kind, slab.view, start)
}

const made = new TextCache<(codecs: readonly unknown[], int64: typeof readInt64) => Decode>(2000, 1_000_000)

/** Straight-line code for these columns of this layout; shared by plans that read the same ones alike. */
function makeDecode(
  layout: RowLayout,
  positions: readonly number[],
  registers: readonly number[],
  slices: readonly (Slicer | undefined)[],
): Decode {
  const lines: string[] = []
  const codecs: unknown[] = []
  for (let i = 0; i < positions.length; i++) {
    const p = positions[i]
    const offset = layout.offsets[p]
    const target = `r[${registers[i]}]`
    // A dropped column has no position.
    const isNull = p < 0 || `(b[s + ${2 + (p >> 3)}] & ${1 << (p & 7)}) !== 0`
    lines.push(`${target} = ${isNull} ? null : ${reader(layout, p, offset, codecs, slices[i])};`)
  }
  const source = lines.join('\n')
  let make = made.get(source)
  if (make === undefined) {
    make = new Function('codecs', 'int64', `return function decode(r, b, v, s) {\n${source}\n}`) as never
    made.set(source, make!)
  }
  return make!(codecs, readInt64)
}

function reader(layout: RowLayout, p: number, offset: number, codecs: unknown[], slice: Slicer | undefined): string {
  switch (layout.kinds[p]) {
    case 'i32':
      return `v.getInt32(s + ${offset})`
    case 'u32':
      return `v.getUint32(s + ${offset})`
    case 'i16':
      return `v.getInt16(s + ${offset})`
    case 'bool':
      return `b[s + ${offset}] !== 0`
    case 'i64':
      return `int64(v, s + ${offset})`
    case 'f64':
      return `v.getFloat64(s + ${offset})`
    case 'f32':
      return `v.getFloat32(s + ${offset})`
    case 'bytes': {
      const codec = codecs.push(slice === undefined ? layout.codecs[p] : { decode: slice.set.bind(slice) }) - 1
      const end = layout.endsStart + 4 * offset
      const base = layout.variableStart
      const from = offset === 0 ? `s + ${base}` : `s + ${base} + v.getUint32(s + ${end - 4})`
      return `codecs[${codec}].decode(b, ${from}, s + ${base} + v.getUint32(s + ${end}))`
    }
    default: {
      const codec =
        codecs.push((bytes: Uint8Array, view: DataView, start: number) => layout.read(p, bytes, view, start)) - 1
      return `codecs[${codec}](b, v, s)`
    }
  }
}
