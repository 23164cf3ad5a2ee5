/**
 * The plain aggregates: count, sum, avg, min, max, the boolean and bitwise ones, and those that collect (string_agg,
 * array_agg). A state is a small object that is changed in place.
 *
 * Not here: statistics (aggregates-statistics.ts), ordered sets (aggregates-ordered.ts), JSON (aggregates-json.ts).
 */

import { DbError } from '../../../base/index.ts'
import { copyBytes } from '../../../encoding/index.ts'
import { arrayOf, requireDimensions, SqlArray } from '../../types/container/array.ts'
import { addIntervals, type Interval, negateInterval } from '../../types/datetime/interval.ts'
import {
  add,
  divide,
  fromInteger,
  isFiniteNumeric,
  Numeric,
  numericInfinity,
  numericMinusInfinity,
  numericNaN,
  numericOf,
  numericZero,
  round,
  subtract,
} from '../../types/number/numeric.ts'
import { bpcharOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import { divideInterval } from '../datetime/interval.ts'
import type { AggregateCode } from '../function.ts'
import { overflow } from '../number/float.ts'
import { addInt8, subtractInt8 } from '../number/formulas.ts'
import { type Int8, toInt8 } from '../number/integer.ts'
import { moneyCode } from '../number/money.ts'
import { byteaCode } from '../string/bytea.ts'

const numericOid = 1700

interface Sum<T> {
  count: number
  sum: T
}

const countRows: AggregateCode<Sum<number>> = {
  strict: true,
  init: () => ({ count: 0, sum: 0 }),
  step(state) {
    state.count++
    return state
  },
  unstep(state) {
    state.count--
    return state
  },
  finish: (state) => state.count,
  partial: {
    save: (state) => state.count,
    merge(state, saved: number) {
      state.count += saved
      return state
    },
  },
}

/** sum of int2 and int4: an int8. */
const sumSmall: AggregateCode<Sum<Int8>> = {
  strict: true,
  init: () => ({ count: 0, sum: 0 }),
  step(state, value: number) {
    state.count++
    const sum = state.sum
    if (typeof sum === 'number') {
      const next = sum + value
      if (next <= Number.MAX_SAFE_INTEGER && next >= Number.MIN_SAFE_INTEGER) {
        state.sum = next
        return state
      }
    }
    state.sum = addInt8(sum, value)
    return state
  },
  unstep(state, value: number) {
    state.count--
    state.sum = subtractInt8(state.sum, value)
    return state
  },
  finish: (state) => (state.count === 0 ? null : state.sum),
  partial: {
    save: (state) => [state.count, String(state.sum)],
    merge(state, [count, sum]: [number, string]) {
      state.count += count
      state.sum = addInt8(state.sum, toInt8(BigInt(sum)))
      return state
    },
  },
}

/** An exact integer sum that grows without bound; a number while it is safe. */
interface BigSum {
  count: number
  sum: number
  /** What was carried out of `sum`. */
  carried: bigint
}

const bigSum = {
  strict: true,
  init: (): BigSum => ({ count: 0, sum: 0, carried: 0n }),
  step(state: BigSum, value: Int8): BigSum {
    state.count++
    return accumulate(state, value)
  },
  unstep(state: BigSum, value: Int8): BigSum {
    state.count--
    return accumulate(state, typeof value === 'number' ? 0 - value : -value)
  },
  partial: {
    save: (state: BigSum) => [state.count, String(state.carried + BigInt(state.sum))],
    merge(state: BigSum, [count, sum]: [number, string]): BigSum {
      state.count += count
      state.carried += BigInt(sum)
      return state
    },
  },
}

function accumulate(state: BigSum, value: Int8): BigSum {
  if (typeof value === 'bigint') {
    state.carried += value
    return state
  }
  const next = state.sum + value
  if (Number.isSafeInteger(next)) {
    state.sum = next
  } else {
    state.carried += BigInt(state.sum) + BigInt(value)
    state.sum = 0
  }
  return state
}

function total(state: BigSum): Numeric {
  return state.carried === 0n ? new Numeric(state.sum, 0) : numericOf(state.carried + BigInt(state.sum), 0)
}

const sumInt8: AggregateCode<BigSum> = { ...bigSum, finish: (state) => (state.count === 0 ? null : total(state)) }

const averageInteger: AggregateCode<BigSum> = {
  ...bigSum,
  finish: (state) => (state.count === 0 ? null : divide(total(state), fromInteger(state.count))),
}

const numericSum = {
  strict: true,
  init: (): Sum<Numeric> => ({ count: 0, sum: fromInteger(0) }),
  step(state: Sum<Numeric>, value: Numeric): Sum<Numeric> {
    state.count++
    state.sum = state.count === 1 ? value : add(state.sum, value)
    return state
  },
  partial: {
    save: (state: Sum<Numeric>, plain: TypeContext) => [state.count, builtinType(numericOid).format(state.sum, plain)],
    merge(state: Sum<Numeric>, [count, text]: [number, string], plain: TypeContext): Sum<Numeric> {
      if (count === 0) return state
      const sum = builtinType(numericOid).parse(text, -1, plain) as Numeric
      state.sum = state.count === 0 ? sum : add(state.sum, sum)
      state.count += count
      return state
    },
  },
}

interface MovingSum extends Sum<Numeric> {
  /** The values of each scale. The sum has the largest one, and leaves out NaN and the infinities. */
  readonly scales: number[]
  /** How many values are -Infinity, NaN and Infinity. */
  readonly special: number[]
}

const specialNumerics = [numericMinusInfinity, numericNaN, numericInfinity]

function specialOf({ coefficient }: Numeric): number {
  return coefficient < 0 ? 0 : coefficient > 0 ? 2 : 1
}

function ofNumericSum(finish: (sum: Numeric, count: number) => Numeric): AggregateCode<Sum<Numeric>> {
  const moving: AggregateCode<MovingSum> = {
    strict: true,
    init: () => ({ count: 0, sum: numericZero, scales: [0], special: [0, 0, 0] }),
    step(state, value: Numeric) {
      const { scales, special } = state
      state.count++
      if (!isFiniteNumeric(value)) special[specialOf(value)]++
      else {
        while (scales.length <= value.scale) scales.push(0)
        scales[value.scale]++
        state.sum = add(state.sum, value)
      }
      return state
    },
    unstep(state, value: Numeric) {
      const { scales, special } = state
      state.count--
      if (!isFiniteNumeric(value)) special[specialOf(value)]--
      else {
        scales[value.scale]--
        while (scales.length > 1 && scales[scales.length - 1] === 0) scales.pop()
        state.sum = round(subtract(state.sum, value), scales.length - 1)
      }
      return state
    },
    finish({ count, sum, special }) {
      for (let k = 0; k < special.length; k++) if (special[k] > 0) sum = add(sum, specialNumerics[k])
      return count === 0 ? null : finish(sum, count)
    },
  }
  return { ...numericSum, moving, finish: ({ count, sum }) => (count === 0 ? null : finish(sum, count)) }
}

const sumNumeric = ofNumericSum((sum) => sum)
const averageNumeric = ofNumericSum((sum, count) => divide(sum, fromInteger(count)))

function floatSum(single: boolean): AggregateCode<Sum<number>> {
  return {
    strict: true,
    init: () => ({ count: 0, sum: 0 }),
    step(state, value: number) {
      const first = state.count++ === 0
      const sum = first ? value : single ? Math.fround(state.sum + value) : state.sum + value
      if (!Number.isFinite(sum) && Number.isFinite(state.sum) && Number.isFinite(value)) throw overflow()
      state.sum = sum
      return state
    },
    finish: (state) => (state.count === 0 ? null : state.sum),
  }
}

const intervalSum = {
  strict: true,
  init: (): Sum<Interval | undefined> => ({ count: 0, sum: undefined }),
  step(state: Sum<Interval | undefined>, value: Interval): Sum<Interval | undefined> {
    state.count++
    state.sum = state.sum === undefined ? value : addIntervals(state.sum, value)
    return state
  },
  unstep(state: Sum<Interval | undefined>, value: Interval): Sum<Interval | undefined> {
    state.count--
    state.sum = addIntervals(state.sum!, negateInterval(value))
    return state
  },
}

const sumInterval: AggregateCode<Sum<Interval | undefined>> = {
  ...intervalSum,
  finish: (state) => (state.count === 0 ? null : state.sum!),
}

const averageInterval: AggregateCode<Sum<Interval | undefined>> = {
  ...intervalSum,
  finish: (state) => (state.count === 0 ? null : divideInterval(state.sum!, state.count)),
}

interface Extreme {
  readonly type: Type
  value: Value
}

function extreme(sign: 1 | -1): AggregateCode<Extreme> {
  // Of equal values the last stays, as in PostgreSQL, but of those of `character` the first.
  const replaces = ({ type, value: best }: Extreme, value: Value): boolean =>
    best === null || type.compare(value, best) * sign >= (type.oid === bpcharOid ? Number.MIN_VALUE : 0)
  return {
    strict: true,
    init: (site, context) => ({ type: site.orderedType ?? context.types.type(site.argTypes[0]), value: null }),
    step(state, value) {
      if (replaces(state, value)) state.value = value
      return state
    },
    finish: (state) => state.value,
    partial: {
      save: ({ type, value }, plain) => (value === null ? null : type.format(value, plain)),
      merge(state, saved: string | null, plain) {
        if (saved === null) return state
        const value = state.type.parse(saved, -1, plain)
        if (replaces(state, value)) state.value = value
        return state
      },
    },
  }
}

interface Truths {
  yes: number
  no: number
}

function truths(finish: (state: Truths) => boolean): AggregateCode<Truths> {
  return {
    strict: true,
    init: () => ({ yes: 0, no: 0 }),
    step(state, value: boolean) {
      if (value) state.yes++
      else state.no++
      return state
    },
    unstep(state, value: boolean) {
      if (value) state.yes--
      else state.no--
      return state
    },
    finish: (state) => (state.yes + state.no === 0 ? null : finish(state)),
    partial: {
      save: ({ yes, no }) => [yes, no],
      merge(state, [yes, no]: [number, number]) {
        state.yes += yes
        state.no += no
        return state
      },
    },
  }
}

function bits(operation: (a: bigint, b: bigint) => bigint): AggregateCode<{ value: bigint | undefined }> {
  return {
    strict: true,
    init: () => ({ value: undefined }),
    step(state, value: Int8) {
      state.value = state.value === undefined ? BigInt(value) : operation(state.value, BigInt(value))
      return state
    },
    finish: (state) => (state.value === undefined ? null : toInt8(BigInt.asIntN(64, state.value))),
    partial: {
      save: ({ value }) => (value === undefined ? null : String(value)),
      merge(state, saved: string | null) {
        if (saved === null) return state
        state.value = state.value === undefined ? BigInt(saved) : operation(state.value, BigInt(saved))
        return state
      },
    },
  }
}

const stringAgg: AggregateCode<{ text: string | undefined }> = {
  strict: false,
  collects: true,
  init: () => ({ text: undefined }),
  step(state, value: string | null, delimiter: string | null) {
    if (value === null) return state
    state.text = state.text === undefined ? value : state.text + (delimiter ?? '') + value
    return state
  },
  finish: (state) => state.text ?? null,
}

const bytesAgg: AggregateCode<{ parts: Uint8Array[] }> = {
  strict: false,
  collects: true,
  init: () => ({ parts: [] }),
  step(state, value: Uint8Array | null, delimiter: Uint8Array | null) {
    if (value === null) return state
    if (state.parts.length > 0 && delimiter !== null) state.parts.push(delimiter)
    state.parts.push(value)
    return state
  },
  finish({ parts }) {
    if (parts.length === 0) return null
    const out = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
    for (let i = 0, at = 0; i < parts.length; at += parts[i++].length) copyBytes(parts[i], 0, parts[i].length, out, at)
    return out
  },
}

interface Collected {
  readonly element: number
  readonly items: Value[]
}

const arrayAgg: AggregateCode<Collected> = {
  strict: false,
  collects: true,
  init: (site) => ({ element: site.argTypes[0], items: [] }),
  step(state, value) {
    state.items.push(value)
    return state
  },
  finish: (state) => (state.items.length === 0 ? null : arrayOf(state.element, state.items.slice())),
}

const sameSizes = (a: readonly number[], b: readonly number[]): boolean =>
  a.length === b.length && a.every((size, i) => size === b[i])

/** array_agg of arrays: one more dimension; all must have the same shape. */
const arrayOfArrays: AggregateCode<{ arrays: SqlArray[] }> = {
  strict: false,
  collects: true,
  init: () => ({ arrays: [] }),
  step(state, value: SqlArray | null) {
    if (value === null) throw new DbError('null_value_not_allowed', 'cannot accumulate null arrays')
    if (value.dimensions.length === 0) throw new DbError('array_subscript_error', 'cannot accumulate empty arrays')
    requireDimensions(value.dimensions.length + 1)
    const first = state.arrays[0]
    if (first !== undefined && !sameSizes(first.dimensions, value.dimensions)) {
      throw new DbError('array_subscript_error', 'cannot accumulate arrays of different dimensionality')
    }
    state.arrays.push(value)
    return state
  },
  finish(state) {
    const first = state.arrays[0]
    if (first === undefined) return null
    const dimensions = [state.arrays.length, ...first.dimensions]
    const items: Value[] = []
    for (const array of state.arrays) for (const item of array.items) items.push(item)
    return new SqlArray(first.elementOid, dimensions, [1, ...first.lowerBounds], items)
  },
}

/** An aggregate whose state is a value of its argument's type, and starts as the first one that is not NULL. */
export function reducing(combine: (state: Value, value: Value) => Value): AggregateCode<{ value: Value }> {
  return {
    strict: true,
    init: () => ({ value: null }),
    step(state, value) {
      state.value = state.value === null ? value : combine(state.value, value)
      return state
    },
    finish: ({ value }) => value,
  }
}

const maximum = extreme(1)
const minimum = extreme(-1)
const and = truths((state) => state.no === 0)
const or = truths((state) => state.yes > 0)

/** By name and argument types, or by name alone. */
export const aggregateCode: Record<string, AggregateCode> = {
  count: countRows,
  'sum(int2)': sumSmall,
  'sum(int4)': sumSmall,
  'sum(int8)': sumInt8,
  'sum(numeric)': sumNumeric,
  'sum(float4)': floatSum(true),
  'sum(float8)': floatSum(false),
  'sum(interval)': sumInterval,
  'avg(int2)': averageInteger,
  'avg(int4)': averageInteger,
  'avg(int8)': averageInteger,
  'avg(numeric)': averageNumeric,
  'avg(interval)': averageInterval,
  'sum(money)': reducing(moneyCode.cash_pl),
  any_value: reducing((first) => first),
  max: maximum,
  min: minimum,
  bool_and: and,
  every: and,
  bool_or: or,
  bit_and: bits((a, b) => a & b),
  bit_or: bits((a, b) => a | b),
  bit_xor: bits((a, b) => a ^ b),
  'bit_and(bit)': reducing(byteaCode.bit_and),
  'bit_or(bit)': reducing(byteaCode.bit_or),
  'bit_xor(bit)': reducing(byteaCode.bitxor),
  'string_agg(text,text)': stringAgg,
  'string_agg(bytea,bytea)': bytesAgg,
  'array_agg(anynonarray)': arrayAgg,
  'array_agg(anyarray)': arrayOfArrays,
}

/** "sum(int4)": what tells overloads apart. */
export function aggregateKey(row: { readonly name: string; readonly args: readonly number[] }): string {
  return `${row.name}(${row.args.map((oid) => builtinType(oid).name).join(',')})`
}
