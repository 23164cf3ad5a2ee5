/**
 * Aggregates whose states are a few doubles, so that those of all groups lie in one typed array:
 *
 *   sum, avg of integers   [ sum │ count ]      what a double cannot hold is carried to a bigint beside the array
 *   sum of floats          [ sum │ count ]
 *   avg of floats          [ count │ sum │ squares ]
 *   min, max of floats     [ value │ seen ]
 *   count                  [ count ]
 *   min, max               [ value ]            NaN: none yet; bigints beside the array
 *
 * Each has two forms that must agree: source text for a loop over doubles, and a method for any value.
 * Aggregates that are not here keep an object a group, as everywhere else.
 *
 * Not here: the results, which are made from the states of the plain aggregates (aggregates.ts).
 */
import type { Value } from '../../types/type.ts'
import { overflow } from '../number/float.ts'

/** What does not fit doubles, by position in the array. */
export type Wide = Map<number, bigint>

export interface Accumulator {
  /** The doubles of a new group, which are all alike. */
  readonly initial: readonly number[]
  /** Set if the first double is the result. A value is NULL if the second is 0, or if it is NaN and there is no second. */
  readonly result?: 'count' | 'value'
  /**
   * Source that takes `value` (a finite double that is exact, or ±Infinity of a date or float) into the variables `s0` to `s2`,
   * which stand for the doubles of `acc` from `at` on.
   */
  readonly source: string
  /** Source that tests whether `take` must get the value instead. A call within the loop would keep its variables out of registers. */
  readonly isUnusual?: string
  /** The same as `source` for any value but null. Raises what the plain aggregate's step raises. */
  take(acc: Float64Array, at: number, wide: Wide, value: Value): void
  /** Writes what was taken into a fresh state of the plain aggregate. */
  save(acc: Float64Array, at: number, wide: Wide, state: any): void
}

const most = Number.MAX_SAFE_INTEGER

/** Adds a value to a sum's bigint. A double also takes the sum's double along, since that would leave the safe integers. */
function carry(wide: Wide, acc: Float64Array, at: number, value: number | bigint): void {
  wide.set(at, (wide.get(at) ?? 0n) + (typeof value === 'bigint' ? value : BigInt(acc[at]) + BigInt(value)))
  if (typeof value === 'number') acc[at] = 0
}

/** Of a sum of floats that became infinite or NaN. */
function overflowed(sum: number, value: number): void {
  if (Number.isFinite(sum) && Number.isFinite(value)) throw overflow()
}

const count: Accumulator = {
  initial: [0],
  result: 'count',
  source: 's0 += 1',
  take(acc, at) {
    acc[at]++
  },
  save(acc, at, _wide, state) {
    state.count = acc[at]
  },
}

function integerSum(result: Accumulator['result'], save: Accumulator['save']): Accumulator {
  return {
    result,
    initial: [0, 0],
    source: 's0 += value; s1 += 1',
    isUnusual: `Math.abs(s0 + value) > ${most}`,
    take(acc, at, wide, value) {
      const sum = typeof value === 'number' ? acc[at] + value : Number.NaN
      if (Number.isSafeInteger(sum)) acc[at] = sum
      else carry(wide, acc, at, value)
      acc[at + 1]++
    },
    save,
  }
}

/** sum of int2 and int4: one of 2^32 rows is still an int8. */
const smallSum = integerSum('value', (acc, at, wide, state) => {
  const carried = wide.get(at)
  state.count = acc[at + 1]
  const sum = carried === undefined ? acc[at] : carried + BigInt(acc[at])
  state.sum = typeof sum === 'bigint' && Number.isSafeInteger(Number(sum)) ? Number(sum) : sum
})

export const exactSum = integerSum(undefined, (acc, at, wide, state) => {
  state.count = acc[at + 1]
  state.sum = acc[at]
  state.carried = wide.get(at) ?? 0n
})

function floatSum(single: boolean): Accumulator {
  const rounded = single ? 'Math.fround' : ''
  return {
    initial: [0, 0],
    result: 'value',
    source: `s0 = s1 === 0 ? value : ${rounded}(s0 + value); s1 += 1`,
    isUnusual: `${rounded}(s0 + value) * 0 !== 0`,
    take(acc, at, _wide, value: number) {
      const first = acc[at + 1] === 0
      const sum = first ? value : single ? Math.fround(acc[at] + value) : acc[at] + value
      if (!Number.isFinite(sum)) overflowed(acc[at], value)
      acc[at] = sum
      acc[at + 1]++
    },
    save(acc, at, _wide, state) {
      state.count = acc[at + 1]
      state.sum = acc[at]
    },
  }
}

/** Of integers, dates and timestamps, among which there is no NaN. */
function extreme(largest: boolean): Accumulator {
  const beats = (a: number | bigint, b: number | bigint) => (largest ? a > b : a < b)
  return {
    initial: [Number.NaN],
    result: 'value',
    source: `if (!(value ${largest ? '<=' : '>='} s0)) s0 = value`,
    take(acc, at, wide, value: number | bigint) {
      if (typeof value === 'number') {
        if (Number.isNaN(acc[at]) || beats(value, acc[at])) acc[at] = value
        return
      }
      const known = wide.get(at)
      if (known === undefined || beats(value, known)) wide.set(at, value)
    },
    save(acc, at, wide, state) {
      const known = wide.get(at)
      if (!Number.isNaN(acc[at])) state.value = acc[at]
      if (known !== undefined && (state.value === null || beats(known, state.value))) state.value = known
    },
  }
}

/** NaN is the largest float. Of equal values, such as the two zeros, the last one counts. */
function floatExtreme(largest: boolean): Accumulator {
  return {
    initial: [0, 0],
    source: `if (${largest ? 'value >= s0' : '!(value > s0)'} || s1 === 0) s0 = value
      s1 = 1`,
    take(acc, at, _wide, value: number) {
      const replaces = Number.isNaN(value) ? largest : largest ? value >= acc[at] : !(value > acc[at])
      if (replaces || acc[at + 1] === 0) acc[at] = value
      acc[at + 1] = 1
    },
    save(acc, at, _wide, state) {
      if (acc[at + 1] !== 0) state.value = acc[at]
    },
  }
}

/**
 * The Youngs-Cramer sums of aggregates-statistics.ts. An average needs the squares only to raise an overflow, so it
 * leaves out those that are too small to contribute to one.
 */
const floatAverage: Accumulator = {
  initial: [0, 0, 0],
  source: 's0 += 1; s1 += value',
  isUnusual: '!(Math.abs(value) + Math.abs(s1 + value) < 1e100)',
  take(acc, at, _wide, value: number) {
    addSquare(acc, at, value)
    acc[at]++
    acc[at + 1] += value
  },
  save(acc, at, _wide, state) {
    Object.assign(state, { n: acc[at], sx: acc[at + 1], sxx: acc[at + 2] })
  },
}

/** Call it before an average takes the value. */
function addSquare(acc: Float64Array, at: number, value: number): void {
  const before = acc[at]
  const sum = acc[at + 1] + value
  const gap = value * (before + 1) - sum
  const squares = before > 0 ? acc[at + 2] + (gap * gap) / ((before + 1) * before) : 0
  const fits = Number.isFinite(sum) && Number.isFinite(squares)
  if (!fits) overflowed(acc[at + 1], value)
  acc[at + 2] = fits ? squares : Number.NaN
}

const ordered = new Set(['int2', 'int4', 'int8', 'oid', 'date', 'time', 'timestamp', 'timestamptz'])

const byKey: Record<string, Accumulator> = {
  'sum(int2)': smallSum,
  'sum(int4)': smallSum,
  'sum(int8)': exactSum,
  'avg(int2)': exactSum,
  'avg(int4)': exactSum,
  'avg(int8)': exactSum,
  'sum(float4)': floatSum(true),
  'sum(float8)': floatSum(false),
}
for (const type of ['float4', 'float8']) {
  byKey[`avg(${type})`] = floatAverage
  byKey[`min(${type})`] = floatExtreme(false)
  byKey[`max(${type})`] = floatExtreme(true)
}
const [largest, smallest] = [extreme(true), extreme(false)]
for (const type of ordered) Object.assign(byKey, { [`max(${type})`]: largest, [`min(${type})`]: smallest })

/** Takes a name with argument types. Returns undefined for aggregates that need more than doubles. */
export function accumulatorOf(key: string): Accumulator | undefined {
  return key.startsWith('count(') ? count : byKey[key]
}
