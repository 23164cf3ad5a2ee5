/** A column that an operator keeps: numbers and stored bytes stay as they are, as long as all its vectors agree. */
import { ByteWriter, OutOfLine } from '../../../encoding/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Arena } from './arena.ts'
import { BareBatch, Batch, Selection } from './batch.ts'
import { constantVector, newValues, takeIntegers, Vector } from './vector.ts'

/** Estimate: fewer values are kept in a plain array, which is cheaper to allocate than a typed one. */
const minTypedRows = 64

export class ColumnStore extends Vector {
  /** About how much memory it takes. */
  size = 0
  #text: ByteWriter | undefined = undefined

  constructor() {
    super(0)
  }

  append(vector: Vector, arena: Arena): void {
    if (this.count <= minTypedRows && this.count + vector.count > minTypedRows && this.values !== undefined) {
      const few = new Vector(this.count)
      few.values = this.values
      this.values = undefined
      this.count = this.size = 0
      this.#adopt(vector, arena)
      this.#add(few, arena)
    } else if (this.count === 0) {
      if (vector.count > minTypedRows) this.#adopt(vector, arena)
      else this.values = newValues(vector.count)
    }
    this.#add(vector, arena)
  }

  /** Takes the representation of a vector. */
  #adopt(vector: Vector, arena: Arena): void {
    if (vector.bytes !== undefined && vector.values === undefined) {
      this.#text = new ByteWriter(4096)
      this.bytes = { type: vector.bytes.type, slabs: [], starts: new Int32Array(0), ends: new Int32Array(0) }
    } else if (vector.unbox(arena)) {
      this.kind = vector.kind
      this.scale = vector.scale
    } else this.values = [null]
  }

  #add(vector: Vector, arena: Arena): void {
    const at = this.count
    const { count } = vector
    if (this.values === undefined) {
      const nulls = vector.nullFlags(arena).subarray(0, count)
      const fits =
        this.bytes !== undefined
          ? !(vector.entries ?? vector).values?.some((value) => value instanceof OutOfLine)
          : vector.unbox(arena) && vector.kind === this.kind && vector.scale === this.scale
      if (fits || !nulls.includes(0)) {
        if (this.nulls !== undefined || nulls.includes(1)) {
          this.nulls = withRoom(this.nulls ?? new Uint8Array(0), at + count)
          this.nulls.set(nulls, at)
        }
        if (this.bytes !== undefined) this.#addBytes(vector, nulls)
        else {
          this.numbers = withRoom(this.numbers, at + count)
          if (fits) this.numbers.set(vector.numbers.subarray(0, count), at)
          this.size += 12 * count
        }
        this.count += count
        return
      }
      this.boxed()
      this.kind = 'other'
      this.bytes = this.#text = undefined
      this.numbers = new Float64Array(0)
      this.size += 24 * at
    }
    const from = vector.boxed()
    const to = this.values!
    let size = 16 * count
    for (let i = 0; i < count; i++) size += valueBytes((to[at + i] = from[i]))
    this.size += size
    this.count += count
  }

  #addBytes(vector: Vector, nulls: Uint8Array): void {
    const own = this.bytes!
    const text = this.#text!
    const { entries, codes, count } = vector
    const { bytes } = entries ?? vector
    const [before, slab] = [text.length, text.slab]
    const starts = (own.starts = withRoom(own.starts, this.count + count))
    const ends = (own.ends = withRoom(own.ends, this.count + count))
    for (let i = 0, at = this.count; i < count; i++, at++) {
      const from = entries === undefined ? i : codes[i]
      starts[at] = text.length
      if (nulls[i] !== 0) {
        ends[at] = text.length
        continue
      }
      if (bytes === undefined) own.type.store(vector.valueAt(i), text)
      else {
        // Values that lie side by side, as in a column block, are copied together.
        const source = bytes.slabs[from]
        const start = bytes.starts[from]
        let end = bytes.ends[from]
        while (entries === undefined && i + 1 < count && nulls[i + 1] === 0) {
          if (bytes.slabs[i + 1] !== source || bytes.starts[i + 1] !== end) break
          ends[at] = starts[at + 1] = text.length + end - start
          end = bytes.ends[++i]
          at++
        }
        text.words(source, start, end)
      }
      ends[at] = text.length
    }
    if (text.slab !== slab) own.slabs.fill(text.slab)
    for (let i = 0; i < count; i++) own.slabs.push(text.slab)
    this.size += 20 * count + text.length - before
  }
}

/** Returns the array, or a longer copy of it. */
export function withRoom<T extends Float64Array | Int32Array | Uint8Array>(array: T, length: number): T {
  if (length <= array.length) return array
  const grown = new (array.constructor as new (length: number) => T)(Math.max(length, 2 * array.length, 8))
  if (array.length > 0) grown.set(array)
  return grown
}

/** Rows that an operator keeps, by register. */
export class RowStore {
  count = 0
  readonly registers: readonly number[]
  readonly columns: readonly ColumnStore[]

  constructor(registers: readonly number[]) {
    this.registers = registers
    this.columns = registers.map(() => new ColumnStore())
  }

  get size(): number {
    let size = 0
    for (const column of this.columns) size += column.size
    return size
  }

  append(batch: Batch): void {
    const { registers, columns } = this
    for (let k = 0; k < columns.length; k++) columns[k].append(batch.column(registers[k]), batch.arena)
    this.count += batch.count
  }

  appendNulls(arena: Arena): void {
    for (const column of this.columns) column.append(constantVector(null, 1), arena)
    this.count++
  }

  /** Puts the first `width` columns of a row into their registers. */
  load(row: number, r: unknown[], width = this.columns.length): void {
    for (let k = 0; k < width; k++) r[this.registers[k]] = this.columns[k].valueAt(row)
  }
}

interface Columns {
  readonly registers: readonly number[]
  readonly columns: readonly Vector[]
}

/** Returns `count` kept rows from `first` on. @param outer the execution's registers */
export function storedRange(
  store: Columns,
  first: number,
  count: number,
  arena: Arena,
  outer: readonly Value[],
): Batch {
  const rows = arena.integers()
  for (let i = 0; i < count; i++) rows[i] = first + i
  return new JoinedBatch(new BareBatch(count, arena, outer), store, rows, arena)
}

/** Kept rows beside the rows of a batch. */
export class JoinedBatch extends Batch {
  readonly #left: Batch
  readonly #store: Columns
  readonly #matches: Int32Array

  /** @param matches a row of the store for each row of `left` */
  constructor(left: Batch, store: Columns, matches: Int32Array, arena: Arena) {
    super(left.count, arena)
    this.#left = left
    this.#store = store
    this.#matches = matches
  }

  override cached(register: number): Vector | undefined {
    return (
      super.cached(register) ?? (this.#store.registers.includes(register) ? undefined : this.#left.cached(register))
    )
  }

  protected load(register: number): Vector {
    const at = this.#store.registers.indexOf(register)
    return at < 0 ? this.#left.column(register) : this.#store.columns[at].take(this.#matches, this.count, this.arena)
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    const left = new Selection(this.#left, rows, count, arena)
    return new JoinedBatch(left, this.#store, takeIntegers(this.#matches, rows, count, arena), arena)
  }
}
