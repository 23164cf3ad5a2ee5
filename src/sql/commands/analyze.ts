/** ANALYZE: samples a table, and records its size and the distribution of each column. */

import { ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import { copyBytes, OutOfLine } from '../../encoding/index.ts'
import type { ColumnBlock, EntryBatch } from '../../storage/index.ts'
import type {
  ColumnStatistics,
  JointStatistics,
  RelationDescriptor,
  StatisticsDescriptor,
} from '../catalog/descriptors.ts'
import { supports } from '../catalog/table-traits.ts'
import { gatherValues } from '../execute/batch/column-vectors.ts'
import { rowSpan, type TableAccess } from '../execute/tables.ts'
import type { CallContext, CatalogAccess, DdlContext } from '../session/contexts.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'
import { valueBytes } from '../types/value-bytes.ts'
import { columnStatistics, WideValue } from './column-statistics.ts'
import { jointStatistics, type SampledColumn } from './multicolumn-statistics.ts'

const sampleRows = 30_000
const widest = 1024

function sampled(value: Value): Value {
  if (value instanceof OutOfLine) return new WideValue(value.length)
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
  const sampleRowBatch = ({ count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd }: EntryBatch): void => {
    let batchBytes = 0
    for (let i = 0; i < count; i++) {
      const start = valueStart[i]
      const end = valueEnd[i]
      batchBytes += end - start + keyEnd[i] - keyStart[i]
      const at = nextPlace()
      if (at >= sampleRows) continue
      const { bytes: row, view } = slabs[slab[i]]
      if (end - start > widest) reservoir[at] = decode(row, view, start)
      else copyBytes(row, start, end, (reservoir[at] = Buffer.allocUnsafe(end - start)), 0)
    }
    bytes += batchBytes
  }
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
      sampleRowBatch(b)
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
    if (sample.push(values) % 64 === 0 && session.sliceSpent) yield YIELD
  }
  const columns: Record<number, ColumnStatistics> = {}
  for (const [i, c] of live.entries()) {
    if (session.sliceSpent) yield YIELD
    const values = sample.map((row) => row[i])
    if (session.sliceSpent) yield YIELD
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
  if (relation.persistence === 't' || !supports(relation, 'rewrite')) return
  if (session.database.store.engine.estimate(spans[0]).entries < sampleRows) return
  while (tx.passBarrier(spans) === WAIT) {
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
