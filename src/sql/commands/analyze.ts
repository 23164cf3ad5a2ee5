/** ANALYZE: samples a table, and records its size and the distribution of each column. */

import { ROW, type Step, since, WAIT, YIELD } from '../../base/index.ts'
import type { EntryBatch } from '../../storage/index.ts'
import type {
  ColumnStatistics,
  JointStatistics,
  RelationDescriptor,
  StatisticsDescriptor,
} from '../catalog/descriptors.ts'
import { hasKeys } from '../catalog/stored-constants.ts'
import { supports } from '../catalog/table-traits.ts'
import { awaitedStep } from '../execute/awaited.ts'
import { rowSpan } from '../execute/tables.ts'
import type { CallContext, CatalogAccess, DdlContext, Waiting } from '../session/contexts.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'
import { columnStatistics, inSlices, WideValue } from './column-statistics.ts'
import { ElementSample } from './element-statistics.ts'
import { indexExpressions, type RowValue } from './index-expressions.ts'
import { jointStatistics, type SampledColumn } from './multicolumn-statistics.ts'
import { RowSample, sampleRows } from './row-sample.ts'

/** Reads the table and records sizes, common values, histograms. */
export function* analyzeTable(session: DdlContext, relation: RelationDescriptor): Generator<Step, void, void> {
  const tx = session.transaction()
  const access = session.tables.access(session.catalog, relation)
  yield* readOwnReplicas(session, relation)
  const cursor = tx.cursor(rowSpan(relation))
  const sample = new RowSample(access, session.database.memory.sessions.limit / 3)
  const stored = sample.columns.map(
    (n): RowValue => ({ type: access.types[n - 1], columns: [n], of: ([value]) => value }),
  )
  const isUpgraded = session.database.store.versionGate.allows(since.newDefinitions)
  const computed = isUpgraded ? indexExpressions(session, relation) : new Map<string, RowValue>()
  const elements = new ElementSample(session, access, isUpgraded ? [...stored, ...computed.values()] : [])
  let rows = 0
  let bytes = 0
  // Reservoir sampling (Vitter's R): every row has the same chance.
  const nextPlace = (): number => (rows++ < sample.capacity ? rows - 1 : session.database.io.random.below(rows))
  const sampleRowBatch = ({ count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd }: EntryBatch): void => {
    let batchBytes = 0
    for (let i = 0; i < count; i++) {
      const at = nextPlace()
      const { columns } = slabs[slab[i]]
      if (columns === undefined) {
        batchBytes += valueEnd[i] - valueStart[i] + keyEnd[i] - keyStart[i]
        if (at < sample.capacity) sample.setStored(at, slabs[slab[i]], valueStart[i], valueEnd[i])
      } else if (at < sample.capacity) {
        // Only sampled rows are rebuilt, so each one's size stands for those that were not.
        const tuple = columns.tuple(valueStart[i])
        batchBytes += (tuple.end - tuple.start + keyEnd[i] - keyStart[i]) * Math.max(1, rows / sample.capacity)
        sample.setStored(at, tuple.slab, tuple.start, tuple.end)
      }
    }
    bytes += Math.round(batchBytes)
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
      sampleRowBatch(cursor.batch)
      yield* elements.add(cursor.batch)
    }
  } finally {
    cursor.close()
  }
  const columns: Record<number, ColumnStatistics> = {}
  const joint: JointStatistics[] = []
  const { statisticsObjects: objects = [] } = relation
  const needed = new Map<number, SampledColumn>()
  for (const [i, number] of sample.columns.entries()) {
    const type = access.types[number - 1]
    const valueAt = (row: number): Value => sample.value(row, i)
    const target = Math.max(0, relation.columns[number - 1].statisticsTarget ?? 0) || undefined
    const found = yield* columnStatistics(session, valueAt, sample.size, rows, type, target)
    columns[number] = { ...found, elements: elements.statisticsOf(stored[i]) }
    if (objects.some((o) => o.columns.includes(number)))
      needed.set(number, yield* sampledColumn(session, valueAt, sample.size, type))
  }
  const expressions: Record<string, ColumnStatistics> = {}
  for (const [key, value] of computed) {
    const ofElements = elements.statisticsOf(value)
    // Containers, such as a text's words, take long to compute, and their whole values say little.
    const size = ofElements === undefined ? sample.size : 0
    const found = yield* columnStatistics(session, (row) => sample.computed(row, value), size, rows, value.type)
    expressions[key] = { ...found, elements: ofElements }
  }
  for (const object of objects) {
    const before = session.catalog.statistics(relation.oid)?.joint?.find((j) => j.oid === object.oid)
    const found = (yield* jointStatistics(session, relation, object, needed, rows)) ?? before
    if (found !== undefined) joint.push(found)
  }
  const descriptor: StatisticsDescriptor = {
    kind: 'statistics',
    oid: relation.oid,
    rows,
    bytes,
    columns,
    joint: joint.length === 0 ? undefined : joint,
    expressions: computed.size === 0 ? undefined : expressions,
  }
  session.change('statistics', relation.oid, descriptor)
}

/** Passes a read barrier if this node has a copy of a large table, whose rows would otherwise all be sent to it. */
function* readOwnReplicas(session: CallContext, relation: RelationDescriptor): Generator<Step, void, void> {
  const tx = session.transaction()
  const spans = [rowSpan(relation)]
  if (relation.persistence === 't' || !supports(relation, 'rewrite')) return
  if (session.database.store.engine.estimate(spans[0]).entries < sampleRows) return
  yield* awaitedStep(session, tx, () => tx.passBarrier(spans))
}

function* sampledColumn(
  session: Waiting & CatalogAccess,
  valueAt: (row: number) => Value,
  size: number,
  type: Type,
): Generator<Step, SampledColumn, void> {
  const plain = plainContext(session.types)
  const text = (v: Value) => (v === null ? null : v instanceof WideValue ? undefined : type.format(v, plain))
  const isHashable = hasKeys(session.types.types, type.oid)
  const key = (v: Value) => (v === null || v instanceof WideValue ? v : isHashable ? type.key(v) : text(v))
  const keys: unknown[] = []
  yield* inSlices(session, size, (row) => keys.push(key(valueAt(row))))
  return { keys, text: (row) => text(valueAt(row)) }
}
