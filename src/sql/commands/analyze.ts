/** ANALYZE: samples a table, and records its size and the distribution of each column. */

import { ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import type { ColumnBlock } from '../../storage/index.ts'
import type {
  ColumnStatistics,
  JointStatistics,
  RelationDescriptor,
  StatisticsDescriptor,
} from '../catalog/descriptors.ts'
import { supports } from '../catalog/table-traits.ts'
import { gatherValues } from '../execute/batch/column-vectors.ts'
import { GradualSort } from '../execute/operators/incremental-sort.ts'
import { rowSpan, type TableAccess } from '../execute/tables.ts'
import type { CallContext, CatalogAccess, DdlContext, Waiting } from '../session/contexts.ts'
import { abbreviatorOf } from '../types/abbreviation.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'
import { valueBytes } from '../types/value-bytes.ts'
import { jointStatistics, type SampledColumn } from './multicolumn-statistics.ts'

const sampleRows = 30_000
const widest = 1024
const buckets = 100
const mostCommon = 100

/** Stands for a value of more than `widest` bytes, which is not compared with others: it counts as the only one of its kind. */
class WideValue {
  readonly bytes: number

  constructor(bytes: number) {
    this.bytes = bytes
  }
}

function sampled(value: Value): Value {
  const bytes = valueBytes(value)
  return bytes > widest ? new WideValue(bytes) : value
}

/** Reads the table and records sizes, common values, histograms. */
export function* analyzeTable(session: DdlContext, relation: RelationDescriptor): Generator<Step, void, void> {
  const tx = session.transaction()
  const access = session.tables.access(session.catalog, relation)
  yield* readOwnReplicas(session, relation)
  const cursor = tx.cursor(rowSpan(relation))
  const live = relation.columns.filter((c) => !c.dropped)
  // Most rows of the reservoir are replaced, so short ones are decoded only at the end.
  const reservoir: (Value[] | Buffer)[] = []
  const decode = (row: Uint8Array, view: DataView, start: number): Value[] =>
    live.map((c) => sampled(access.read(c.number, row, view, start)))
  let rows = 0
  let bytes = 0
  // Reservoir sampling (Vitter's R): every row has the same chance.
  const nextPlace = (): number => (rows++ < sampleRows ? rows - 1 : session.database.io.random.below(rows))
  try {
    for (;;) {
      const step = cursor.next(undefined, true)
      if (step === WAIT) {
        session.blocker = cursor
        yield WAIT
        continue
      }
      if (step !== ROW) break
      if (session.sliceSpent) yield YIELD
      const b = cursor.batch
      for (let i = 0; i < b.count; i++) {
        bytes += b.valueEnd[i] - b.valueStart[i] + b.keyEnd[i] - b.keyStart[i]
        const at = nextPlace()
        if (at >= sampleRows) continue
        const slab = b.slabs[b.slab[i]]
        const [start, end] = [b.valueStart[i], b.valueEnd[i]]
        reservoir[at] =
          end - start > widest ? decode(slab.bytes, slab.view, start) : Buffer.from(slab.bytes.subarray(start, end))
      }
      if (b.columns === undefined) continue
      bytes += b.columns.rowBytes()
      sampleColumns(b.columns, access, reservoir, nextPlace)
    }
  } finally {
    cursor.close()
  }
  const sample: Value[][] = []
  for (const row of reservoir) {
    const values = Array.isArray(row) ? row : decode(row, new DataView(row.buffer, row.byteOffset, row.length), 0)
    if (sample.push(values) % 256 === 0 && session.sliceSpent) yield YIELD
  }
  const columns: Record<number, ColumnStatistics> = {}
  for (const [i, c] of live.entries()) {
    if (session.sliceSpent) yield YIELD
    const values = sample.map((row) => row[i])
    columns[c.number] = yield* columnStatistics(session, values, rows, access.types[c.number - 1])
  }
  const joint: JointStatistics[] = []
  const { statisticsObjects: objects = [] } = relation
  const needed = live.flatMap((c, i) => {
    if (!objects.some((o) => o.columns.includes(c.number))) return []
    return [[c.number, sampledColumn(session, sample, i, access.types[c.number - 1])] as const]
  })
  for (const object of objects) {
    const before = session.catalog.statistics(relation.oid)?.joint?.find((j) => j.oid === object.oid)
    const found = (yield* jointStatistics(session, relation, object, new Map(needed), rows)) ?? before
    if (found !== undefined) joint.push(found)
  }
  const descriptor: StatisticsDescriptor = {
    kind: 'statistics',
    oid: relation.oid,
    rows,
    bytes,
    columns,
    joint: joint.length === 0 ? undefined : joint,
  }
  session.change('statistics', relation.oid, descriptor)
}

/** Passes a read barrier if this node has a copy of a large table, whose rows would otherwise all be sent to it. */
function* readOwnReplicas(session: CallContext, relation: RelationDescriptor): Generator<Step, void, void> {
  const tx = session.transaction()
  const spans = [rowSpan(relation)]
  if (tx.batch === undefined || relation.persistence === 't' || !supports(relation, 'rewrite')) return
  if (session.database.store.engine.estimate(spans[0]).entries < sampleRows) return
  while (tx.batch.passBarrier(spans) === WAIT) {
    session.blocker = tx.blocker
    yield WAIT
  }
}

function sampleColumns(
  block: ColumnBlock,
  access: TableAccess,
  sample: (Value[] | Buffer)[],
  nextPlace: () => number,
): void {
  const numbers = access.descriptor.columns.filter((c) => !c.dropped).map((c) => c.number)
  const rows: number[] = []
  const places: number[] = []
  for (let row = 0; row < block.count; row++) {
    const at = nextPlace()
    if (at >= sampleRows) continue
    rows.push(row)
    places.push(at)
  }
  const values = gatherValues(block, access, numbers, Int32Array.from(rows))
  for (const [i, at] of places.entries())
    sample[at] = values.slice(i * numbers.length, (i + 1) * numbers.length).map(sampled)
}

function sampledColumn(session: CatalogAccess, sample: readonly Value[][], at: number, type: Type): SampledColumn {
  const plain = plainContext(session.types)
  const text = (v: Value) => (v === null ? null : v instanceof WideValue ? undefined : type.format(v, plain))
  const key = (v: Value) => (v === null || v instanceof WideValue ? v : type.hashable ? type.key(v) : text(v))
  return { keys: sample.map((row) => key(row[at])), text: (row) => text(sample[row][at]) }
}

function* columnStatistics(
  session: Waiting & CatalogAccess,
  values: readonly Value[],
  total: number,
  type: Type,
): Generator<Step, ColumnStatistics, void> {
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
  const counts = new Map<unknown, { value: Value; count: number }>()
  let wide = 0
  for (let i = 0; i < present.length; i++) {
    if (i % 1024 === 0 && session.sliceSpent) yield YIELD
    const v = present[i]
    if (v instanceof WideValue) {
      wide++
      continue
    }
    const key = type.key(v)
    const known = counts.get(key)
    if (known === undefined) counts.set(key, { value: v, count: 1 })
    else known.count++
  }
  const d = counts.size + wide
  const once = [...counts.values()].filter((c) => c.count === 1).length + wide
  const n = present.length
  // Haas and Stokes' Duj1 estimator, as PostgreSQL's; a column without repetition counts as unique.
  const estimate = once === n ? total * (1 - nullFraction) : (n * d) / (n - once + (once * n) / Math.max(1, total))
  const distinct = estimate > 0.1 * total ? -Math.min(1, estimate / Math.max(1, total)) : Math.round(estimate)
  const plain = plainContext(session.types)
  const text = (v: Value): string => type.format(v, plain)
  const average = n / d
  const common = [...counts.values()]
    .filter((c) => c.count > 1 && c.count > average * 1.25)
    .sort((a, b) => b.count - a.count)
    .slice(0, mostCommon)
  let histogram: string[] = []
  if (type.ordered) {
    const isCommon = new Set(common)
    const abbreviate = abbreviatorOf(type)
    const sort = new GradualSort(
      [...counts.values()].filter((c) => !isCommon.has(c)),
      (a, b) => type.compare(a.value, b.value),
      abbreviate && ((c) => abbreviate(c.value)),
    )
    const slice = {
      get spent() {
        return session.sliceSpent
      },
    }
    while (sort.step(slice) === YIELD) yield YIELD
    const rest: Value[] = []
    for (const { value, count } of sort.rows) for (let i = Math.min(count, 1000); i > 0; i--) rest.push(value)
    if (rest.length >= 2) {
      const size = Math.min(buckets, rest.length - 1)
      histogram = Array.from({ length: size + 1 }, (_, i) => text(rest[Math.floor((i * (rest.length - 1)) / size)]))
    }
  }
  const widthOf = (v: Value): number => (v instanceof WideValue ? v.bytes : text(v).length)
  const width = present.slice(0, 100).reduce((s: number, v) => s + widthOf(v), 0) / Math.min(100, n)
  return {
    nullFraction,
    averageWidth: Math.round(width),
    distinct,
    commonValues: common.map((c) => text(c.value)),
    commonFrequencies: common.map((c) => c.count / values.length),
    histogram,
    correlation: 0,
  }
}
