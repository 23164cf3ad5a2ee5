/**
 * The statistics of a partitioned table or an inheritance tree, merged from those of its members when they are first needed.
 * They are not stored, so they follow each member's ANALYZE, ATTACH and DETACH, and no job reads the whole tree.
 */
import { getOrInsert, partitionPoint } from '../../base/index.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'
import type { ColumnStatistics, ElementStatistics, RelationDescriptor, StatisticsDescriptor } from './descriptors.ts'
import { liveColumn, tablesNamed } from './inheritance.ts'
import type { NameScope } from './names.ts'
import { sampledValue } from './sampled-value.ts'

const buckets = 100
/** Limit: as many as ANALYZE lists of one table. */
const mostCommon = 200
/** Limit: of larger trees, only some of each member's histogram bounds are read. */
const maxBounds = 4000

interface Part {
  readonly column: ColumnStatistics
  readonly rows: number
  /** Of the tree's rows. */
  readonly share: number
}

interface Member {
  readonly table: RelationDescriptor
  readonly statistics: StatisticsDescriptor
}

export class TreeStatistics {
  /** The row count of the members that have statistics. */
  readonly rows: number
  readonly #table: RelationDescriptor
  readonly #members: readonly Member[]
  readonly #columns = new Map<number, ColumnStatistics | undefined>()

  static readonly #known = new WeakMap<RelationDescriptor, TreeStatistics>()

  /** Returns undefined for a table without members, and until one of them is analyzed. */
  static of(names: NameScope, table: RelationDescriptor): TreeStatistics | undefined {
    if (table.partitioning === undefined && table.heirs === undefined) return undefined
    const members = tablesNamed(names, table, false).flatMap((member) => {
      const statistics = names.catalog.statistics(member.oid)
      return statistics === undefined ? [] : { table: member, statistics }
    })
    if (members.length === 0) return undefined
    const known = TreeStatistics.#known.get(table)
    const isSame = ({ statistics }: Member, i: number): boolean => statistics === members[i].statistics
    if (known !== undefined && known.#members.length === members.length && known.#members.every(isSame)) return known
    const merged = new TreeStatistics(table, members)
    TreeStatistics.#known.set(table, merged)
    return merged
  }

  private constructor(table: RelationDescriptor, members: readonly Member[]) {
    this.#table = table
    this.#members = members
    this.rows = members.reduce((sum, { statistics }) => sum + statistics.rows, 0)
  }

  column(number: number, context: TypeContext): ColumnStatistics | undefined {
    return getOrInsert(this.#columns, number, () => {
      const { columns, partitioning } = this.#table
      const own = columns[number - 1]
      const found = this.#members.flatMap(({ table, statistics: { columns: known, rows } }) => {
        const column = known[liveColumn(table, own.name)?.number ?? 0]
        return column === undefined || rows === 0 ? [] : { column, rows }
      })
      const rows = found.reduce((sum, part) => sum + part.rows, 0)
      if (rows === 0) return undefined
      const parts = found.map((part) => ({ ...part, share: part.rows / rows }))
      const isKey = partitioning?.columns.length === 1 && partitioning.columns[0] === number
      return merge(parts, rows, isKey, context.types.type(own.type), context)
    })
  }
}

/** Returns each text's frequency in the tree, the most common first. */
function frequenciesOf(lists: readonly [readonly string[], readonly number[], share: number][]): [string, number][] {
  const sums = new Map<string, number>()
  for (const [texts, frequencies, share] of lists)
    for (const [i, text] of texts.entries()) sums.set(text, (sums.get(text) ?? 0) + frequencies[i] * share)
  return [...sums].sort(([, a], [, b]) => b - a)
}

/** @param isKey no two members have the same value */
function merge(
  parts: readonly Part[],
  rows: number,
  isKey: boolean,
  type: Type,
  context: TypeContext,
): ColumnStatistics {
  const average = (of: (column: ColumnStatistics) => number): number =>
    parts.reduce((sum, { column, share }) => sum + of(column) * share, 0)
  const listed = frequenciesOf(parts.map(({ column, share }) => [column.commonValues, column.commonFrequencies, share]))
  const common = listed.slice(0, mostCommon)
  const points = (texts: readonly string[], weight: number): Point[] =>
    texts.flatMap((text) => {
      const value = type.ordered ? sampledValue(type, text, context) : null
      return value === null ? [] : { text, value, weight }
    })
  const bounds = parts.map(({ column: { histogram, nullFraction, commonFrequencies }, share }) => {
    const step = Math.ceil((parts.length * histogram.length) / maxBounds)
    const kept = histogram.filter((_, i) => i % step === 0 || i === histogram.length - 1)
    const rest = commonFrequencies.reduce((left, frequency) => left - frequency, 1 - nullFraction)
    return points(kept, (Math.max(0, rest) * share) / kept.length)
  })
  const others = listed.slice(mostCommon, mostCommon + maxBounds).flatMap(([text, weight]) => points([text], weight))
  const distinct = Math.max(listed.length, distinctOf(parts, isKey ? undefined : overlapsOf(bounds, type)))
  return {
    nullFraction: average((column) => column.nullFraction),
    averageWidth: Math.round(average((column) => column.averageWidth)),
    distinct: distinct > 0.1 * rows ? -Math.min(1, distinct / rows) : Math.round(distinct),
    commonValues: common.map(([text]) => text),
    commonFrequencies: common.map(([, frequency]) => frequency),
    histogram: quantiles([...bounds.flat(), ...others].sort((a, b) => type.compare(a.value, b.value))),
    correlation: 0,
    elements: mergeElements(parts),
  }
}

/** A value that stands for a share of the rows. */
interface Point {
  readonly text: string
  readonly value: Value
  readonly weight: number
}

function quantiles(sorted: readonly Point[]): string[] {
  if (sorted.length < 2) return []
  const total = sorted.reduce((sum, { weight }) => sum + weight, 0)
  const bounds: string[] = []
  let below = 0
  for (const { text, weight } of sorted)
    for (below += weight; bounds.length < buckets && (bounds.length * total) / buckets <= below;) bounds.push(text)
  return [...bounds, sorted.at(-1)!.text]
}

/** For each member, the number of members whose histogram spans its median. */
function overlapsOf(bounds: readonly (readonly Point[])[], type: Type): number[] {
  const ends = (at: number): Value[] =>
    bounds.flatMap((own) => (own.length === 0 ? [] : [own.at(at)!.value])).sort((a, b) => type.compare(a, b))
  const [lows, highs] = [ends(0), ends(-1)]
  return bounds.map((own) => {
    if (own.length === 0) return bounds.length
    const { value } = own[own.length >> 1]
    const begun = partitionPoint(0, lows.length, (i) => type.compare(lows[i], value) <= 0)
    return Math.max(1, begun - partitionPoint(0, highs.length, (i) => type.compare(highs[i], value) < 0))
  })
}

/** Members that span one range are taken to share their values, unless those hardly repeat within a member. */
function distinctOf(parts: readonly Part[], overlaps: readonly number[] | undefined): number {
  let [sum, most] = [0, 0]
  for (const [i, { column, rows }] of parts.entries()) {
    const own = column.distinct < 0 ? -column.distinct * rows : column.distinct
    const uniqueness = own / Math.max(1, rows * (1 - column.nullFraction))
    sum += own * Math.max(1 / (overlaps?.[i] ?? 1), uniqueness ** 4)
    most = Math.max(most, own)
  }
  return Math.max(sum, most)
}

function mergeElements(parts: readonly Part[]): ElementStatistics | undefined {
  const known = parts.flatMap(({ column: { elements }, share }) =>
    elements === undefined ? [] : { ...elements, share },
  )
  const total = known.reduce((sum, { share }) => sum + share, 0)
  if (total === 0) return undefined
  const listed = frequenciesOf(known.map(({ values, frequencies, share }) => [values, frequencies, share / total]))
  const common = listed.slice(0, 5 * mostCommon)
  return {
    values: common.map(([text]) => text),
    frequencies: common.map(([, frequency]) => frequency),
    rareFrequency: known.reduce((sum, { rareFrequency, share }) => sum + (rareFrequency * share) / total, 0),
  }
}
