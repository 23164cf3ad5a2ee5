/**
 * A column of a batch. It arrives in one representation, and gains others when an operator asks for them:
 *
 *   numbers   doubles with NULL flags: exact integers, floats other than NaN, booleans, or coefficients of one scale
 *   bytes     where the stored values lie
 *   codes     positions in a vector of `entries`, some of which may be unused. A constant has one entry
 *   values    as in registers
 */
import type { Slab } from '../../../storage/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Arena, noNulls, zeros } from './arena.ts'
import { decodeTexts, isPlainText } from './stored-text.ts'

/** The meaning of `numbers`. 'unknown': nobody has asked yet. 'other': some value has no such form. */
export type NumberKind = 'number' | 'boolean' | 'decimal' | 'unknown' | 'other'

export interface StoredBytes {
  /** Decodes them. */
  readonly type: Type
  readonly slabs: Slab[]
  starts: Int32Array
  ends: Int32Array
}

/** Estimate: fewer rows rarely repay the search for repeated values. */
const minCodedRows = 16

const noNumbers = new Float64Array(0)

export class Vector {
  count: number
  kind: NumberKind = 'unknown'
  /** A NULL's number is finite, and a NULL boolean's is 0 or 1. */
  numbers: Float64Array = noNumbers
  scale = 0
  /** 1 for NULL. Valid with `numbers` or `bytes`, and undefined without NULLs. */
  nulls: Uint8Array | undefined = undefined
  bytes: StoredBytes | undefined = undefined
  codes: Int32Array = zeros
  entries: Vector | undefined = undefined
  values: Value[] | undefined = undefined

  constructor(count: number) {
    this.count = count
  }

  get hasNumbers(): boolean {
    return this.kind !== 'unknown' && this.kind !== 'other'
  }

  get isConstant(): boolean {
    return this.entries?.count === 1
  }

  valueAt(i: number): Value {
    if (this.values !== undefined) return this.values[i]
    if (this.entries !== undefined) return this.entries.boxed()[this.codes[i]]
    if (this.nulls !== undefined && this.nulls[i] !== 0) return null
    if (this.kind === 'number') return this.numbers[i]
    if (this.kind === 'decimal') return new Numeric(this.numbers[i], this.scale)
    if (this.kind === 'boolean') return this.numbers[i] !== 0
    const { type, slabs, starts, ends } = this.bytes!
    return type.decode(slabs[i].bytes, starts[i], ends[i])
  }

  /** Returns all values. */
  boxed(): Value[] {
    if (this.values !== undefined) return this.values
    const { count, entries, codes, numbers, nulls, bytes } = this
    const out = newValues(count)
    if (entries !== undefined) {
      const from = entries.boxed()
      for (let i = 0; i < count; i++) out[i] = from[codes[i]]
    } else if (this.kind === 'number' && nulls === undefined) for (let i = 0; i < count; i++) out[i] = numbers[i]
    else if (bytes === undefined) for (let i = 0; i < count; i++) out[i] = this.valueAt(i)
    else if (isPlainText(bytes.type)) decodeTexts(bytes, nulls, out)
    else {
      const { type, slabs, starts, ends } = bytes
      for (let i = 0; i < count; i++) if (!nulls?.[i]) out[i] = type.decode(slabs[i].bytes, starts[i], ends[i])
    }
    return (this.values = out)
  }

  /** Fills `numbers` if all values have that form, and returns whether they have. */
  unbox(arena: Arena): boolean {
    if (this.kind !== 'unknown') return this.kind !== 'other'
    this.kind = 'other'
    if (this.entries !== undefined) {
      if (this.entries.unbox(arena)) copyNumbers(this.entries, this.codes, this, arena)
    } else if (this.values !== undefined) unboxValues(this, this.values, arena)
    return this.hasNumbers
  }

  /** Returns 1 for each NULL, without decoding a value. It is `noNulls` if there is certainly none. */
  nullFlags(arena: Arena): Uint8Array {
    if (this.hasNumbers || this.bytes !== undefined) return this.nulls ?? noNulls
    const { count, entries, values } = this
    if (entries !== undefined) {
      const flags = entries.nullFlags(arena)
      return flags === noNulls ? flags : takeFlags(flags, this.codes, count, arena)
    }
    if (!values!.includes(null)) return noNulls
    const out = arena.flags()
    for (let i = 0; i < count; i++) out[i] = values![i] === null ? 1 : 0
    return out
  }

  /** Returns the vector with codes, if it has them, or if its integers lie so close together that most repeat. */
  coded(arena: Arena): Vector | undefined {
    if (this.entries !== undefined) return this
    if (this.count < minCodedRows || !this.unbox(arena)) return undefined
    const { count, numbers, nulls = noNulls } = this
    const reach = count >> 1
    const offsets = arena.integers()
    let [first, least, most] = [Number.NaN, 0, 0]
    for (let i = 0; i < count; i++) {
      if (nulls[i] !== 0) continue
      if (Number.isNaN(first)) first = numbers[i]
      const offset = (offsets[i] = numbers[i] - first)
      least = Math.min(least, offset)
      most = Math.max(most, offset)
      // The last test also tells the two zeros apart.
      if (!(most - least < reach) || !Object.is(first + offsets[i], numbers[i])) return undefined
    }
    // NULL takes the place after the integers.
    for (let i = 0; i < count; i++) offsets[i] = nulls[i] === 0 ? offsets[i] - least : reach
    const places = arena.integers().fill(-1, 0, reach + 1)
    for (let i = 0; i < count; i++) offsets[i] = places[offsets[i]] < 0 ? (places[offsets[i]] = i) : places[offsets[i]]
    return takeDistinct(this, offsets, count, arena)
  }

  /** Returns the values at the first `count` of `rows`. */
  take(rows: Int32Array, count: number, arena: Arena): Vector {
    const { entries, codes } = this
    if (entries !== undefined) {
      // A shared entry would be unboxed into this arena, which may be recycled while the source is still read.
      if (entries.count === 1)
        return codedVector(entries.kind === 'unknown' ? takeEach(entries, zeros, 1, arena) : entries, zeros, count)
      if (!this.hasNumbers) return takeDistinct(entries, takeIntegers(codes, rows, count, arena), count, arena)
    }
    const repeats = !this.hasNumbers && 2 * this.count <= count
    return repeats ? takeDistinct(this, rows, count, arena) : takeEach(this, rows, count, arena)
  }
}

const nullValues: readonly Value[] = Array.from(zeros, () => null)

/** NULLs keep V8 from storing the array as doubles. A slice is faster than `fill`, which calls the runtime. */
export function newValues(count: number): Value[] {
  return count > nullValues.length ? new Array<Value>(count).fill(null) : nullValues.slice(0, count)
}

export function valueVector(values: Value[], count = values.length): Vector {
  const vector = new Vector(count)
  vector.values = values
  return vector
}

export function numberVector(
  kind: NumberKind,
  numbers: Float64Array,
  nulls: Uint8Array | undefined,
  count: number,
  scale = 0,
): Vector {
  const vector = new Vector(count)
  vector.kind = kind
  vector.numbers = numbers
  vector.nulls = nulls === noNulls ? undefined : nulls
  vector.scale = scale
  return vector
}

export function codedVector(entries: Vector, codes: Int32Array, count: number): Vector {
  const vector = new Vector(count)
  vector.entries = entries.entries === undefined ? entries : valueVector(entries.boxed())
  vector.codes = codes
  return vector
}

export function constantVector(value: Value, count: number): Vector {
  const values = newValues(1)
  values[0] = value
  return codedVector(valueVector(values), zeros, count)
}

export function takeIntegers(from: Int32Array, rows: Int32Array, count: number, arena: Arena): Int32Array {
  const out = arena.integers()
  for (let i = 0; i < count; i++) out[i] = from[rows[i]]
  return out
}

function takeFlags(from: Uint8Array, rows: Int32Array, count: number, arena: Arena): Uint8Array {
  const out = arena.flags()
  for (let i = 0; i < count; i++) out[i] = from[rows[i]]
  return out
}

function copyNumbers(from: Vector, rows: Int32Array, to: Vector, arena: Arena): void {
  const { numbers, nulls } = from
  const { count } = to
  const out = arena.numbers()
  if (from.count === 1) out.fill(numbers[0], 0, count)
  else for (let i = 0; i < count; i++) out[i] = numbers[rows[i]]
  to.kind = from.kind
  to.scale = from.scale
  to.numbers = out
  to.nulls = nulls && takeFlags(nulls, rows, count, arena)
}

function takeEach(from: Vector, rows: Int32Array, count: number, arena: Arena): Vector {
  const to = new Vector(count)
  const { values, bytes, nulls } = from
  if (from.hasNumbers) copyNumbers(from, rows, to, arena)
  else if (values !== undefined) {
    const out = (to.values = newValues(count))
    for (let i = 0; i < count; i++) out[i] = values[rows[i]]
  } else {
    const { type, slabs, starts, ends } = bytes!
    const own: Slab[] = newValues(count)
    for (let i = 0; i < count; i++) own[i] = slabs[rows[i]]
    to.bytes = {
      type,
      slabs: own,
      starts: takeIntegers(starts, rows, count, arena),
      ends: takeIntegers(ends, rows, count, arena),
    }
    to.nulls = nulls && takeFlags(nulls, rows, count, arena)
  }
  return to
}

/** @param from no longer than a batch */
function takeDistinct(from: Vector, rows: Int32Array, count: number, arena: Arena): Vector {
  const [places, used, codes] = [arena.integers().fill(-1, 0, from.count), arena.integers(), arena.integers()]
  let size = 0
  for (let i = 0; i < count; i++) {
    const row = rows[i]
    if (places[row] < 0) used[(places[row] = size++)] = row
    codes[i] = places[row]
  }
  const entries = takeEach(from, used, size, arena)
  return size === count ? entries : codedVector(entries, codes, count)
}

function unboxValues(vector: Vector, values: readonly Value[], arena: Arena): void {
  const { count } = vector
  let first = 0
  while (first < count && values[first] === null) first++
  if (first === count) return
  const sample = values[first]
  const kind = sample instanceof Numeric ? 'decimal' : typeof sample
  if (kind !== 'number' && kind !== 'boolean' && kind !== 'decimal') return
  const scale = kind === 'decimal' ? sample.scale : 0
  const out = arena.numbers()
  let nulls: Uint8Array | undefined
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (value === null) {
      ;(nulls ??= arena.flags().fill(0, 0, count))[i] = 1
      out[i] = 0
    } else if (kind === 'decimal') {
      if (value.scale !== scale || !Number.isSafeInteger(value.coefficient)) return
      out[i] = value.coefficient
    } else if (typeof value === kind && !Number.isNaN(value)) out[i] = Number(value)
    else return
  }
  vector.kind = kind
  vector.scale = scale
  vector.numbers = out
  vector.nulls = nulls
}
