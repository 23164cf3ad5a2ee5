/**
 * Selectivity from a column's statistics, read as a weighted sample: the most common values with their frequencies, and the
 * histogram's bounds for the other rows.
 */
import { getOrInsert, partitionPoint, unlessDbError } from '../../../base/index.ts'
import type { ColumnStatistics } from '../../catalog/descriptors.ts'
import { sampledValue } from '../../catalog/sampled-value.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'

export class ColumnSample {
  readonly #type: Type
  /** Of the estimate that is being made. A sample outlives sessions. */
  context!: TypeContext
  readonly #statistics: ColumnStatistics
  /** The fraction of rows that are neither NULL nor a common value. */
  readonly #rest: number
  #parsedCommon: Value[] | undefined
  #parsedBounds: Value[] | undefined
  #byKey: ReadonlyMap<unknown, number> | undefined

  constructor(statistics: ColumnStatistics, type: Type) {
    this.#type = type
    this.#statistics = statistics
    this.#rest = restOf(statistics)
  }

  get #common(): Value[] {
    this.#parsedCommon ??= this.#parse(this.#statistics.commonValues)
    return this.#parsedCommon
  }

  get #bounds(): Value[] {
    this.#parsedBounds ??= this.#parse(this.#statistics.histogram).filter((v) => v !== null)
    return this.#parsedBounds
  }

  #parse(texts: readonly string[]): Value[] {
    return texts.map((text) => sampledValue(this.#type, text, this.context))
  }

  /** Returns undefined for a value that is not listed. */
  frequency(value: Value): number | undefined {
    const type = this.#type
    const { commonFrequencies } = this.#statistics
    if (!type.hashable || commonFrequencies.length === 0) return undefined
    this.#byKey ??= new Map(this.#common.flatMap((v, i) => (v === null ? [] : [[type.key(v), commonFrequencies[i]]])))
    return this.#byKey.get(type.key(value))
  }

  /** The fraction of rows for which `test` is true. `guess` stands for rows that the statistics do not describe. */
  fraction(test: (value: Value) => boolean, guess: number): number {
    const bounds = this.#bounds
    const passed = bounds.filter(test).length
    // No match among n bounds shows only that fewer than one row in n matches.
    const floor = Math.min(guess, 0.5 / bounds.length)
    const ceiling = Math.max(guess, 1 - 0.5 / bounds.length)
    const others = bounds.length === 0 ? guess : Math.min(ceiling, Math.max(floor, passed / bounds.length))
    return this.#commonFraction(test) + this.#rest * others
  }

  /**
   * The fraction of rows that pass a comparison with a constant.
   * @param less the test holds for small values, not for large ones
   * @param limit the constant, if it has the column's representation. It places the cut within a bucket.
   */
  range(test: (value: Value) => boolean, less: boolean, limit: Value, guess: number): number {
    const bounds = this.#bounds
    if (bounds.length < 2) return this.#commonFraction(test) + this.#rest * guess
    const low = partitionPoint(0, bounds.length, (i) => test(bounds[i]) === less)
    const inside = low > 0 && low < bounds.length ? this.#position(bounds[low - 1], bounds[low], limit) : 0
    const below = Math.min(1, Math.max(0, low - 1 + inside) / (bounds.length - 1))
    return this.#commonFraction(test) + this.#rest * (less ? below : 1 - below)
  }

  #commonFraction(test: (value: Value) => boolean): number {
    const { commonFrequencies } = this.#statistics
    return this.#common.reduce((sum, v, i) => (v !== null && test(v) ? sum + commonFrequencies[i] : sum), 0)
  }

  /** Where a value lies in a bucket, from 0 to 1. */
  #position(low: Value, high: Value, value: Value): number {
    const [a, b, v] = [low, high, value].map((one) => this.#scalar(one))
    const position = (v - a) / (b - a)
    return Number.isFinite(position) ? Math.min(1, Math.max(0, position)) : 0.5
  }

  #scalar(value: Value): number {
    if (typeof value === 'number' || typeof value === 'bigint') return Number(value)
    if (value === undefined || this.#type.name !== 'numeric') return Number.NaN
    return Number(this.#type.format(value, this.context))
  }
}

/** The fraction of rows that are neither NULL nor a common value. */
export function restOf({ nullFraction, commonFrequencies }: ColumnStatistics): number {
  return Math.max(0, 1 - nullFraction - commonFrequencies.reduce((a, b) => a + b, 0))
}

const samples = new WeakMap<ColumnStatistics, WeakMap<Type, ColumnSample>>()

function sampleOf(statistics: ColumnStatistics, type: Type): ColumnSample {
  const byType = getOrInsert(samples, statistics, () => new WeakMap())
  return getOrInsert(byType, type, () => new ColumnSample(statistics, type))
}

/** Returns `use`'s estimate, or undefined if a sampled value makes it raise an error. */
export function withSample(
  statistics: ColumnStatistics,
  type: Type,
  context: TypeContext,
  use: (sample: ColumnSample) => number | undefined,
): number | undefined {
  const sample = sampleOf(statistics, type)
  sample.context = context
  return unlessDbError(() => use(sample))
}

/** Returns the frequency of a common value. A cached plan calls it at each execution. */
export function frequencyIn(
  statistics: ColumnStatistics,
  type: Type,
  context: TypeContext,
): (value: Value) => number | undefined {
  const sample = sampleOf(statistics, type)
  return (value) => {
    sample.context = context
    return unlessDbError(() => sample.frequency(value))
  }
}

/** A column in an equijoin, with its number of distinct values. */
type JoinSide = readonly [statistics: ColumnStatistics, distinct: number]

const places = new WeakMap<ColumnStatistics, ReadonlyMap<string, number>>()

/** The fraction of all pairs of rows that have equal values. Common values are matched, and the others spread evenly, as in PostgreSQL. */
export function joinFraction([a, distinctA]: JoinSide, [b, distinctB]: JoinSide): number {
  const inB = getOrInsert(places, b, () => new Map(b.commonValues.map((text, i) => [text, i])))
  let [both, matches, matchedA, matchedB] = [0, 0, 0, 0]
  for (let i = 0; i < a.commonValues.length && inB.size > 0; i++) {
    const j = inB.get(a.commonValues[i])
    if (j === undefined) continue
    matches++
    matchedA += a.commonFrequencies[i]
    matchedB += b.commonFrequencies[j]
    both += a.commonFrequencies[i] * b.commonFrequencies[j]
  }
  const [leftA, leftB] = [1 - a.nullFraction - matchedA, 1 - b.nullFraction - matchedB]
  return both + (Math.max(0, leftA) * Math.max(0, leftB)) / Math.max(1, distinctA - matches, distinctB - matches)
}
