/**
 * Ranges: two bounds of another type, each with its value or none, inside or outside of the range.
 *
 *   text     [1,5)   (,10]   empty
 *   binary   flags: 01 empty, 02 lower inside, 04 upper inside, 08 no lower, 10 no upper │ (length, bound) for each there is
 *   key      00 for the empty range, or 01 │ 00 no lower bound, or 01 value 00 inside/01 outside
 *                                          │ 01 value 00 outside/01 inside, or 02 no upper bound
 *
 * Ranges of integers and dates have one form for what is the same: [lower, upper).
 * Not here: operators and functions (functions/ranges.ts), the reading of texts (range-input.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, canonical, fieldEnd, invalidBinary, shortData, type TypeFacts } from '../base-type.ts'
import { isDate } from '../datetime/calendar.ts'
import { dateOid, int4Oid, int8Oid } from '../oids.ts'
import { keyString } from '../scratch.ts'
import type { Type, TypeContext, Value } from '../type.ts'
import { quoteBound, readRange } from './range-input.ts'

export interface Bound {
  /** Null where the range goes on for ever. */
  readonly value: Value
  readonly inclusive: boolean
  readonly lower: boolean
}

export class SqlRange {
  readonly empty: boolean
  readonly lower: Bound
  readonly upper: Bound

  constructor(empty: boolean, lower: Bound, upper: Bound) {
    this.empty = empty
    this.lower = lower
    this.upper = upper
  }
}

export function lowerBound(value: Value, inclusive: boolean): Bound {
  return { value, inclusive: inclusive && value !== null, lower: true }
}

export function upperBound(value: Value, inclusive: boolean): Bound {
  return { value, inclusive: inclusive && value !== null, lower: false }
}

export const emptyRange = new SqlRange(true, lowerBound(null, false), upperBound(null, false))

/** The next value of the types whose values can be counted. */
const successors: Readonly<Record<number, (value: Value) => Value>> = {
  [int4Oid]: (value: number) => {
    if (value === 0x7fffffff) throw new DbError('numeric_value_out_of_range', 'integer out of range')
    return value + 1
  },
  [int8Oid]: (value: number | bigint) => {
    const next = BigInt(value) + 1n
    if (next > 0x7fffffffffffffffn) throw new DbError('numeric_value_out_of_range', 'bigint out of range')
    return canonical(next)
  },
  [dateOid]: (value: number) => {
    if (Number.isFinite(value) && !isDate(value + 1)) throw new DbError('datetime_field_overflow', 'date out of range')
    return value + 1
  },
}

const flags = { empty: 1, lowerInclusive: 2, upperInclusive: 4, noLower: 8, noUpper: 16 }

export class RangeType extends BaseType {
  readonly #subtype: () => Type
  readonly #next: ((value: Value) => Value) | undefined
  #resolved: Type | undefined

  /** The type of several such ranges. */
  readonly multirange: number

  /** @param subtype answers the bounds' type; asked on first use, since types refer to each other. */
  constructor(facts: TypeFacts, subtypeOid: number, multirange: number, subtype: () => Type) {
    super(facts, 'bytes')
    this.multirange = multirange
    this.#subtype = subtype
    this.#next = successors[subtypeOid]
  }

  get subtype(): Type {
    this.#resolved ??= this.#subtype()
    return this.#resolved
  }

  /** The range between two bounds in the one form that equal ranges share. Raises data_exception when they are crossed. */
  make(lower: Bound, upper: Bound): SqlRange {
    if (this.#crossed(lower, upper)) return emptyRange
    const next = this.#next
    if (next === undefined) return new SqlRange(false, lower, upper)
    const from = !lower.inclusive && isFiniteBound(lower) ? lowerBound(next(lower.value), true) : lower
    const to = upper.inclusive && isFiniteBound(upper) ? upperBound(next(upper.value), false) : upper
    return (from !== lower || to !== upper) && this.#crossed(from, to) ? emptyRange : new SqlRange(false, from, to)
  }

  /** Whether nothing lies between the bounds. */
  #crossed(lower: Bound, upper: Bound): boolean {
    if (lower.value === null || upper.value === null) return false
    const order = this.subtype.compare(lower.value, upper.value)
    if (order > 0)
      throw new DbError('data_exception', 'range lower bound must be less than or equal to range upper bound')
    return order === 0 && !(lower.inclusive && upper.inclusive)
  }

  /** Where bounds stand, whether their values are inside or not. */
  compareValues(a: Bound, b: Bound): number {
    if (a.value === null) return b.value === null && a.lower === b.lower ? 0 : a.lower ? -1 : 1
    if (b.value === null) return b.lower ? 1 : -1
    return this.subtype.compare(a.value, b.value)
  }

  /** Where bounds stand: a lower one that leaves its value out is after it, such an upper one before it. */
  compareBounds(a: Bound, b: Bound): number {
    const order = this.compareValues(a, b)
    return order !== 0 || a.value === null ? order : side(a) - side(b)
  }

  overlaps(a: SqlRange, b: SqlRange): boolean {
    return (
      !a.empty && !b.empty && this.compareBounds(a.lower, b.upper) <= 0 && this.compareBounds(b.lower, a.upper) <= 0
    )
  }

  /** Whether nothing lies between an upper bound and a lower one, and nothing in both. */
  touches(upper: Bound, lower: Bound): boolean {
    const order = this.compareValues(upper, lower)
    if (order === 0) return upper.inclusive !== lower.inclusive
    if (order > 0 || this.#next === undefined) return false
    return this.make(lowerBound(upper.value, !upper.inclusive), upperBound(lower.value, !lower.inclusive)).empty
  }

  first(a: Bound, b: Bound): Bound {
    return this.compareBounds(a, b) <= 0 ? a : b
  }

  last(a: Bound, b: Bound): Bound {
    return this.compareBounds(a, b) >= 0 ? a : b
  }

  /** The smallest range that both are in. */
  merge(a: SqlRange, b: SqlRange): SqlRange {
    if (a.empty) return b
    return b.empty ? a : this.make(this.first(a.lower, b.lower), this.last(a.upper, b.upper))
  }

  parse(text: string, typmod: number, context: TypeContext): SqlRange {
    const written = readRange(text)
    if (written === undefined) return emptyRange
    const { lower, upper, lowerInclusive, upperInclusive } = written
    const value = (bound: string | undefined) =>
      bound === undefined ? null : this.subtype.parse(bound, typmod, context)
    return this.make(lowerBound(value(lower), lowerInclusive), upperBound(value(upper), upperInclusive))
  }

  format({ empty, lower, upper }: SqlRange, context: TypeContext): string {
    if (empty) return 'empty'
    const text = (bound: Bound) => (bound.value === null ? '' : quoteBound(this.subtype.format(bound.value, context)))
    return `${lower.inclusive ? '[' : '('}${text(lower)},${text(upper)}${upper.inclusive ? ']' : ')'}`
  }

  encode({ empty, lower, upper }: SqlRange, out: ByteWriter, forClient = false): void {
    if (empty) {
      out.u8(flags.empty)
      return
    }
    out.u8(
      (lower.inclusive ? flags.lowerInclusive : 0) |
        (upper.inclusive ? flags.upperInclusive : 0) |
        (lower.value === null ? flags.noLower : 0) |
        (upper.value === null ? flags.noUpper : 0),
    )
    for (const { value } of [lower, upper]) {
      if (value === null) continue
      const at = out.length
      out.u32(0)
      this.subtype.encode(value, out, forClient)
      out.u32At(at, out.length - at - 4)
    }
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): SqlRange {
    if (end <= start) throw shortData()
    const flag = bytes[start]
    const first = start + 1
    const second = flag & (flags.empty | flags.noLower) ? first : fieldEnd(bytes, first, end)
    const low = second === first ? null : this.subtype.decode(bytes, first + 4, second, client)
    const last = flag & (flags.empty | flags.noUpper) ? second : fieldEnd(bytes, second, end)
    const high = last === second ? null : this.subtype.decode(bytes, second + 4, last, client)
    if (last !== end) throw invalidBinary(this.name)
    if (flag & flags.empty) return emptyRange
    const lower = lowerBound(low, (flag & flags.lowerInclusive) !== 0)
    const upper = upperBound(high, (flag & flags.upperInclusive) !== 0)
    return this.make(lower, upper)
  }

  override compare(a: SqlRange, b: SqlRange): number {
    if (a.empty || b.empty) return a.empty === b.empty ? 0 : a.empty ? -1 : 1
    return this.compareBounds(a.lower, b.lower) || this.compareBounds(a.upper, b.upper)
  }

  override key(value: SqlRange): string {
    return keyString(this, value)
  }

  override encodeKey({ empty, lower, upper }: SqlRange, out: ByteWriter): void {
    out.u8(empty ? 0 : 1)
    if (empty) return
    out.u8(lower.value === null ? 0 : 1)
    if (lower.value !== null) {
      this.subtype.encodeKey(lower.value, out)
      out.u8(lower.inclusive ? 0 : 1)
    }
    out.u8(upper.value === null ? 2 : 1)
    if (upper.value !== null) {
      this.subtype.encodeKey(upper.value, out)
      out.u8(upper.inclusive ? 1 : 0)
    }
  }

  /** Appends what stands after the keys of all ranges that begin at the value or before it. */
  encodeAfterStart(value: Value, out: ByteWriter): void {
    out.u8(1)
    out.u8(1)
    this.subtype.encodeKey(value, out)
    out.u8(2)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    if (bytes[start] === 0) return start + 1
    const at = bytes[start + 1] === 0 ? start + 2 : this.subtype.skipKey(bytes, start + 2) + 1
    return bytes[at] === 2 ? at + 1 : this.subtype.skipKey(bytes, at + 1) + 1
  }
}

function isFiniteBound({ value }: Bound): boolean {
  return value !== null && value !== Number.POSITIVE_INFINITY && value !== Number.NEGATIVE_INFINITY
}

/** Of bounds with one value: 0 at it, 1 after it, -1 before it. */
function side({ inclusive, lower }: Bound): number {
  return inclusive ? 0 : lower ? 1 : -1
}
