/** The keys of a sort: each turns its column into doubles that order the rows, without boxing numbers or stored text. */
import { knobs } from '../../../base/index.ts'
import { abbreviatorOf, sortFormOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import type { ColumnStore } from '../vector/column-store.ts'
import { newValues } from '../vector/vector.ts'
import { collatedAbbreviator } from './collated-abbreviation.ts'
import type { KeyColumn, Slice, Tie } from './incremental-sort.ts'
import type { SortKey } from './sort-order.ts'

type Direction = Pick<SortKey, 'type' | 'descending' | 'nullsFirst'>

export function keyColumn(column: ColumnStore, key: Direction): KeyColumn {
  const form = sortFormOf(key.type)
  if (form === 'number' && column.hasNumbers) return new NumberKey(column.numbers, column.nulls, key)
  if (form === undefined || form === 'number') return new ValueKey(column, key)
  return hasOrderedBytes(column, key.type) ? new BytesKey(column, key) : new TextKey(column, key)
}

function hasOrderedBytes({ bytes }: ColumnStore, type: Type): boolean {
  return bytes !== undefined && (sortFormOf(bytes.type) ?? 'number') !== 'number' && sortFormOf(type) !== undefined
}

/** Returns about how much memory a sort by the column takes for decoded values. */
export function decodedBytes(column: ColumnStore, type: Type): number {
  return column.bytes === undefined || hasOrderedBytes(column, type) ? 0 : column.size
}

export class NumberKey implements KeyColumn {
  readonly #numbers: ArrayLike<number>
  readonly #nulls: Uint8Array | undefined
  readonly #sign: number
  readonly #nullSign: number

  constructor(numbers: ArrayLike<number>, nulls?: Uint8Array, key?: Direction) {
    this.#numbers = numbers
    this.#nulls = nulls
    this.#sign = key?.descending ? -1 : 1
    this.#nullSign = key?.nullsFirst ? -1 : 1
  }
  compare(a: number, b: number): number {
    const nulls = this.#nulls
    if (nulls !== undefined && (nulls[a] | nulls[b]) !== 0) return (nulls[a] - nulls[b]) * this.#nullSign
    const numbers = this.#numbers
    return numbers[a] < numbers[b] ? -this.#sign : numbers[a] > numbers[b] ? this.#sign : 0
  }
  fill(keys: Float64Array, order: Int32Array, from: number, to: number): void {
    const numbers = this.#numbers
    const nulls = this.#nulls
    const sign = this.#sign
    for (let i = from; i < to; i++) keys[i] = sign * numbers[order[i]]
    if (nulls === undefined) return
    for (let i = from; i < to; i++) if (nulls[order[i]] !== 0) keys[i] = this.#nullSign * Number.POSITIVE_INFINITY
  }
  tie(key: number): Tie {
    return Number.isFinite(key) ? 'equal' : 'unknown'
  }
}

/** Format: a piece of text is followed by three bits for the length that is left. This one means that more follows. */
const continues = 7
/** Format: the bytes, or the UTF-16 units, in a piece. */
const pieceBytes = 6
const pieceUnits = 3

function tieOfPiece(key: number): Tie {
  return Math.abs(key) % 8 === continues ? 'continues' : 'equal'
}

/** Stored UTF-8 or UUIDs, a piece at each depth. */
export class BytesKey implements KeyColumn {
  readonly #bytes: Uint8Array
  readonly #starts: Int32Array
  readonly #ends: Int32Array
  readonly #nulls: Uint8Array | undefined
  readonly #isPadded: boolean
  readonly #sign: number
  readonly #nullSign: number

  constructor({ bytes, nulls }: Pick<ColumnStore, 'bytes' | 'nulls'>, key: Direction) {
    // A column store has one slab.
    this.#bytes = bytes!.slabs[0].bytes
    this.#starts = bytes!.starts
    this.#ends = bytes!.ends
    this.#nulls = nulls
    this.#isPadded = sortFormOf(key.type) === 'padded'
    this.#sign = key.descending ? -1 : 1
    this.#nullSign = key.nullsFirst ? -1 : 1
  }
  #end(row: number): number {
    let end = this.#ends[row]
    if (this.#isPadded) while (end > this.#starts[row] && this.#bytes[end - 1] === 0x20) end--
    return end
  }
  compare(a: number, b: number): number {
    const nulls = this.#nulls
    if (nulls !== undefined && (nulls[a] | nulls[b]) !== 0) return (nulls[a] - nulls[b]) * this.#nullSign
    const bytes = this.#bytes
    const left = this.#starts[a]
    const right = this.#starts[b]
    const leftLength = this.#end(a) - left
    const rightLength = this.#end(b) - right
    for (let i = 0, length = Math.min(leftLength, rightLength); i < length; i++)
      if (bytes[left + i] !== bytes[right + i]) return (bytes[left + i] - bytes[right + i]) * this.#sign
    return (leftLength - rightLength) * this.#sign
  }
  fill(keys: Float64Array, order: Int32Array, from: number, to: number, depth: number): void {
    const bytes = this.#bytes
    const nulls = this.#nulls
    for (let i = from; i < to; i++) {
      const row = order[i]
      const start = this.#starts[row] + depth * pieceBytes
      const left = this.#end(row) - start
      let key = 0
      for (let k = 0; k < pieceBytes; k++) key = key * 256 + (k < left ? bytes[start + k] : 0)
      keys[i] =
        nulls !== undefined && nulls[row] !== 0
          ? this.#nullSign * Number.POSITIVE_INFINITY
          : this.#sign * (key * 8 + (left > pieceBytes ? continues : left))
    }
  }
  tie(key: number): Tie {
    return tieOfPiece(key)
  }
}

/** Limit: distinct strings are sorted without yielding. */
const maxRankedStrings = 1024
/** Limit: longer strings take too long to hash and to compare for that. */
const maxRankedLength = 256

/** Any type, by its abbreviation and its comparison function. */
class ValueKey implements KeyColumn {
  isEstimate = false
  protected readonly type: Type
  protected readonly sign: number
  protected readonly nullSign: number
  readonly #column: ColumnStore
  /** Stored values are decoded once, and only if the sort looks at them. */
  #decoded: Value[] | undefined = undefined
  #isRanked = false
  #abbreviate: ((value: Value) => number) | undefined = undefined

  constructor(column: ColumnStore, key: Direction) {
    this.#column = column
    this.type = key.type
    this.sign = key.descending ? -1 : 1
    this.nullSign = key.nullsFirst ? -1 : 1
  }
  protected valueAt(row: number): Value {
    const column = this.#column
    if (column.values !== undefined) return column.values[row]
    return ((this.#decoded ??= newValues(column.count))[row] ??= column.valueAt(row))
  }
  compare(a: number, b: number): number {
    const left = this.valueAt(a)
    const right = this.valueAt(b)
    if (left === null) return right === null ? 0 : this.nullSign
    if (right === null) return -this.nullSign
    const order = this.type.compare(left, right)
    return order < 0 ? -this.sign : order > 0 ? this.sign : 0
  }
  *prepare(slice: Slice): Generator<void, void, void> {
    const { type } = this
    const { count } = this.#column
    this.#abbreviate = abbreviatorOf(type)
    if (this.#abbreviate !== undefined || count < knobs.minCollatedKeyRows) return
    const ranks = yield* this.#rankStrings(slice)
    this.#isRanked = ranks !== undefined
    if (ranks !== undefined) this.#abbreviate = (value) => ranks.get(value)!
    if (ranks !== undefined || type.category !== 'S') return
    this.#abbreviate = yield* collatedAbbreviator(count, (row) => this.valueAt(row), type.compare.bind(type), slice)
    this.isEstimate = this.#abbreviate !== undefined
  }
  /** Returns each value's place in the order, if the values are strings of which few differ, such as the labels of an enum. */
  *#rankStrings(slice: Slice): Generator<void, Map<string, number> | undefined, void> {
    const { count } = this.#column
    const most = Math.min(maxRankedStrings, count / 4)
    const ranks = new Map<string, number>()
    for (let row = 0; row < count; row++) {
      const value = this.valueAt(row)
      if (value === null) continue
      if (typeof value !== 'string' || value.length > maxRankedLength || ranks.set(value, 0).size > most)
        return undefined
      if (row % knobs.sortKeysPerClockCheck === 0 && slice.spent) yield
    }
    const { type } = this
    const sorted = [...ranks.keys()].sort((a, b) => type.compare(a, b))
    for (let i = 1, rank = 0; i < sorted.length; i++)
      ranks.set(sorted[i], type.compare(sorted[i - 1], sorted[i]) === 0 ? rank : ++rank)
    return ranks
  }
  fill(keys: Float64Array, order: Int32Array, from: number, to: number, _depth: number): void {
    const abbreviate = this.#abbreviate
    for (let i = from; i < to; i++) {
      const value = this.valueAt(order[i])
      keys[i] = value === null ? this.nullSign * Number.POSITIVE_INFINITY : this.sign * (abbreviate?.(value) ?? 0)
    }
  }
  tie(_key: number): Tie {
    return this.#isRanked ? 'equal' : 'unknown'
  }
}

/** Strings in code point order, a piece at each depth. */
class TextKey extends ValueKey {
  override fill(keys: Float64Array, order: Int32Array, from: number, to: number, depth: number): void {
    const isPadded = sortFormOf(this.type) === 'padded'
    const start = depth * pieceUnits
    for (let i = from; i < to; i++) {
      const text: string | null = this.valueAt(order[i])
      if (text === null) {
        keys[i] = this.nullSign * Number.POSITIVE_INFINITY
        continue
      }
      let left = text.length - start
      if (isPadded) while (left > 0 && text.charCodeAt(start + left - 1) === 0x20) left--
      let key = 0
      for (let k = 0; k < pieceUnits; k++) {
        const unit = k < left ? text.charCodeAt(start + k) : 0
        // Surrogates come after all other units.
        key = key * 65_536 + (unit < 0xd800 ? unit : unit < 0xe000 ? unit + 0x2000 : unit - 0x800)
      }
      keys[i] = this.sign * (key * 8 + (left > pieceUnits ? continues : left))
    }
  }
  override tie(key: number): Tie {
    return tieOfPiece(key)
  }
}
