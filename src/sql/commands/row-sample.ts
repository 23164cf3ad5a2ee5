/** ANALYZE's reservoir. Short rows stay encoded and off the JavaScript heap, so that collections do not copy them. */
import { copyBytes, OutOfLine } from '../../encoding/index.ts'
import { type Slab, slabOf } from '../../storage/index.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { Value } from '../types/type.ts'
import { rowBytes, valueBytes } from '../types/value-bytes.ts'
import { WideValue } from './column-statistics.ts'
import type { RowValue } from './index-expressions.ts'

export const sampleRows = 30_000
/** Limit: a wider value counts as unique, as in PostgreSQL. */
const widest = 1024
/** Estimate: the unused end of a slab is then under 2 %. */
const slabBytes = 64 * widest
/** Estimate: a row's memory as a multiple of its size, with the rows that it has replaced and its sort keys. */
const overhead = 3

function sampled(value: Value): Value {
  if (value instanceof OutOfLine) return new WideValue(value.length)
  const bytes = valueBytes(value)
  return bytes > widest ? new WideValue(bytes) : value
}

export class RowSample {
  /** The numbers of the columns that have not been dropped. */
  readonly columns: readonly number[]
  size = 0
  /** The most rows. It is lowered to `size` when the first rows have used up the memory. */
  capacity = sampleRows
  #freeBytes: number
  readonly #access: TableAccess
  readonly #slabs: Slab[] = []
  /** By place: the row's offset in all slabs together, and the space there. */
  #offsets = new Int32Array(64)
  #capacities = new Int32Array(64)
  #end = 0
  /** By place: wide rows. */
  readonly #decoded = new Map<number, Value[]>()

  constructor(access: TableAccess, maxBytes: number) {
    this.#freeBytes = maxBytes
    this.#access = access
    this.columns = access.descriptor.columns.filter((c) => !c.dropped).map((c) => c.number)
  }

  /** @param place at most `size` */
  setStored(place: number, { bytes, view }: Slab, start: number, end: number): void {
    const length = end - start
    if (length > widest)
      return this.setValues(
        place,
        this.columns.map((column) => this.#access.read(column, bytes, view, start)),
      )
    this.#reserve(place, length)
    this.#decoded.delete(place)
    if (length > this.#capacities[place]) {
      if (this.#end + length > this.#slabs.length * slabBytes)
        this.#end = (this.#slabs.push(slabOf(new Uint8Array(slabBytes))) - 1) * slabBytes
      this.#offsets[place] = this.#end
      this.#capacities[place] = length
      this.#end += length
    }
    const offset = this.#offsets[place]
    copyBytes(bytes, start, end, this.#slabs[Math.floor(offset / slabBytes)].bytes, offset % slabBytes)
  }

  /** @param values one for each of `columns` */
  setValues(place: number, values: readonly Value[]): void {
    const kept = values.map(sampled)
    this.#reserve(place, rowBytes(kept))
    this.#decoded.set(place, kept)
  }

  /** @param column a position in `columns` */
  value(place: number, column: number): Value {
    const decoded = this.#decoded.get(place)
    if (decoded !== undefined) return decoded[column]
    const offset = this.#offsets[place]
    const { bytes, view } = this.#slabs[Math.floor(offset / slabBytes)]
    return sampled(this.#access.read(this.columns[column], bytes, view, offset % slabBytes))
  }

  /** The result is wide if a column is. */
  computed(place: number, { columns, of }: RowValue): Value {
    const values = columns.map((column) => this.value(place, this.columns.indexOf(column)))
    return values.find((value) => value instanceof WideValue) ?? sampled(of(values))
  }

  #reserve(place: number, bytes: number): void {
    if (place < this.size) return
    this.size++
    this.#freeBytes -= overhead * bytes
    if (this.#freeBytes < 0) this.capacity = this.size
    if (this.size <= this.#offsets.length) return
    const [offsets, capacities] = [this.#offsets, this.#capacities]
    this.#offsets = new Int32Array(2 * place)
    this.#capacities = new Int32Array(2 * place)
    this.#offsets.set(offsets)
    this.#capacities.set(capacities)
  }
}
