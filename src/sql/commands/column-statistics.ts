/** The distribution of one column, from its values in ANALYZE's sample. */

import { knobs, type Step, YIELD } from '../../base/index.ts'
import type { ColumnStatistics } from '../catalog/descriptors.ts'
import { GradualSort } from '../execute/operators/incremental-sort.ts'
import type { CatalogAccess, Waiting } from '../session/contexts.ts'
import { abbreviatesIntegers, abbreviatorOf } from '../types/abbreviation.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'

const buckets = 100
const mostCommon = 100

/** Stands for a wide value, which is not compared with others: it counts as the only one of its kind. */
export class WideValue {
  readonly bytes: number

  constructor(bytes: number) {
    this.bytes = bytes
  }
}

/** A distinct value, and the number of its occurrences. */
interface Group {
  readonly value: Value
  count: number
}

type Steps<T> = Generator<Step, T, void>

/** Returns the groups in order. A native sort is several times faster than hashing. */
function groupNumbers(values: readonly number[]): Group[] {
  const sorted = new Float64Array(values).sort()
  const groups: Group[] = []
  for (let from = 0, to = 1; from < sorted.length; from = to++) {
    while (to < sorted.length && sorted[to] === sorted[from]) to++
    groups.push({ value: sorted[from], count: to - from })
  }
  return groups
}

function addToGroups(groups: Map<unknown, Group>, values: readonly Value[], type: Type): void {
  for (const value of values) {
    const key = type.key(value)
    const known = groups.get(key)
    if (known === undefined) groups.set(key, { value, count: 1 })
    else known.count++
  }
}

/** Returns the groups, in order if the type has one. */
function* groupValues(session: Waiting, values: readonly Value[], type: Type): Steps<Group[]> {
  if (abbreviatesIntegers(type) && values.every((value) => typeof value === 'number' && !Number.isNaN(value)))
    return groupNumbers(values)
  const groups = new Map<unknown, Group>()
  for (let from = 0; from < values.length; from += knobs.analyzeSliceValues) {
    if (session.sliceSpent) yield YIELD
    addToGroups(groups, values.slice(from, from + knobs.analyzeSliceValues), type)
  }
  if (!type.ordered) return [...groups.values()]
  const abbreviate = abbreviatorOf(type)
  const sort = new GradualSort(
    [...groups.values()],
    (a, b) => type.compare(a.value, b.value),
    abbreviate && ((group) => abbreviate(group.value)),
  )
  const slice = {
    get spent(): boolean {
      return session.sliceSpent
    },
  }
  while (sort.step(slice) === YIELD) yield YIELD
  return sort.rows
}

/** Returns the bounds of buckets with equally many of the sorted values. */
function bucketBounds(groups: readonly Group[]): Value[] {
  const values: Value[] = []
  for (const { value, count } of groups) for (let i = Math.min(count, 1000); i > 0; i--) values.push(value)
  if (values.length < 2) return []
  const size = Math.min(buckets, values.length - 1)
  return Array.from({ length: size + 1 }, (_, i) => values[Math.floor((i * (values.length - 1)) / size)])
}

/** @param total the table's row count */
export function* columnStatistics(
  session: Waiting & CatalogAccess,
  values: readonly Value[],
  total: number,
  type: Type,
): Steps<ColumnStatistics> {
  const present = values.filter((v) => v !== null)
  const nullFraction = values.length === 0 ? 0 : 1 - present.length / values.length
  const empty: ColumnStatistics = {
    nullFraction,
    averageWidth: 0,
    distinct: 0,
    commonValues: [],
    commonFrequencies: [],
    histogram: [],
    correlation: 0,
  }
  if (present.length === 0 || !type.hashable) return empty
  if (session.sliceSpent) yield YIELD
  const narrow = present.filter((v) => !(v instanceof WideValue))
  const groups = yield* groupValues(session, narrow, type)
  if (session.sliceSpent) yield YIELD
  const n = present.length
  const wide = n - narrow.length
  const d = groups.length + wide
  const once = groups.reduce((sum, { count }) => (count === 1 ? sum + 1 : sum), wide)
  // Haas and Stokes' Duj1 estimator, as PostgreSQL's; a column without repetition counts as unique.
  const estimate = once === n ? total * (1 - nullFraction) : (n * d) / (n - once + (once * n) / Math.max(1, total))
  const distinct = estimate > 0.1 * total ? -Math.min(1, estimate / Math.max(1, total)) : Math.round(estimate)
  const plain = plainContext(session.types)
  const text = (v: Value): string => type.format(v, plain)
  const common = groups
    .filter(({ count }) => count > 1 && count > (n / d) * 1.25)
    .sort((a, b) => b.count - a.count)
    .slice(0, mostCommon)
  if (session.sliceSpent) yield YIELD
  const isCommon = new Set(common)
  const widthOf = (v: Value): number => (v instanceof WideValue ? v.bytes : text(v).length)
  const width = present.slice(0, 100).reduce((s: number, v) => s + widthOf(v), 0) / Math.min(100, n)
  return {
    nullFraction,
    averageWidth: Math.round(width),
    distinct,
    commonValues: common.map(({ value }) => text(value)),
    commonFrequencies: common.map(({ count }) => count / values.length),
    histogram: type.ordered ? bucketBounds(groups.filter((group) => !isCommon.has(group))).map(text) : [],
    correlation: 0,
  }
}
