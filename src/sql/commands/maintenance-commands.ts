/** VACUUM, ANALYZE, CHECKPOINT, REINDEX: work on tables that changes no rows. */

import { DbError, ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import type { ColumnBlock } from '../../storage/index.ts'
import { diskFull } from '../../storage/index.ts'
import { share } from '../../transaction/index.ts'
import { lookUpRelation } from '../bind/from.ts'
import type {
  ColumnStatistics,
  JointStatistics,
  RelationDescriptor,
  StatisticsDescriptor,
} from '../catalog/descriptors.ts'
import { supports } from '../catalog/table-traits.ts'
import { requireRelationOwner } from '../ddl/access/privileges.ts'
import { contextOf, lockRelation, refuseInBlock } from '../ddl/context.ts'
import { indexDefiners, maintainIndexes } from '../ddl/index/index-definer.ts'
import { fillIndex } from '../ddl/index/indexes.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { awaited } from '../execute/awaited.ts'
import { gatherValues } from '../execute/batch/column-vectors.ts'
import { GradualSort } from '../execute/operators/incremental-sort.ts'
import { valueBytes } from '../execute/row-bytes.ts'
import { rowSpan, type TableAccess } from '../execute/tables.ts'
import type { Command, CommandTable } from '../session/portals/utility-portal.ts'
import type { Session } from '../session/session.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'
import { jointStatistics, type SampledColumn } from './multicolumn-statistics.ts'

export const maintenanceCommands: CommandTable = {
  VacuumStmt: { transactional: 'inside', writes: false, run: vacuum },
  CheckPointStmt: { transactional: 'inside', writes: false, run: checkpoint },
  ReindexStmt: { transactional: 'inside', writes: false, run: (s, node) => withClaims(s, () => reindex(s, node)) },
}

/** How many rows statistics are made from: 300 per histogram bucket, as PostgreSQL samples. */
const sampleRows = 30_000
const widest = 1024
const buckets = 100
const mostCommon = 100
/** pg_checkpoint. */
const checkpointRole = 4544
/** How often CHECKPOINT looks whether the disk has run full. */
const lookMs = 100

export function hasStatistics(r: RelationDescriptor): boolean {
  return 'rm'.includes(r.relkind) && r.oid >= 16384 && supports(r, 'statistics')
}

function* vacuum(session: Session, node: any): Command {
  const isVacuum = node.is_vacuumcmd === true
  if (isVacuum) refuseInBlock(session, 'VACUUM')
  const analyze = !isVacuum || ((node.options ?? []) as any[]).some((o) => o.DefElem.defname === 'analyze')
  const named = ((node.rels ?? []) as any[]).map((r) => lookUpRelation(contextOf(session), r.VacuumRelation.relation))
  const isOurs = (r: RelationDescriptor) => r.persistence !== 't' || r.schema === session.temporarySchema
  const relations = named.length > 0 ? named : [...session.catalog.relations()].filter(hasStatistics).filter(isOurs)
  const owned = relations.filter((r) => mayMaintain(session, r, isVacuum ? 'vacuum' : 'analyze'))
  for (const { oid } of analyze ? owned : []) {
    // It may have been changed or dropped while the others were read.
    const now = session.catalog.relation(oid)
    if (now !== undefined && hasStatistics(now)) yield* analyzeTable(session, now)
  }
  const { database, databaseOid } = session
  let over = false
  const background = { database, databaseOid, restMs: 0, stopped: () => over || database.io.dead }
  try {
    for (const r of owned) if (r.oid >= 16384) yield* awaited(session, maintainIndexes(background, r, isVacuum))
  } finally {
    over = true
  }
  if (isVacuum) database.store.collect()
  return { tag: isVacuum ? 'VACUUM' : 'ANALYZE' }
}

/** Others' tables are passed over. */
function mayMaintain(session: Session, relation: RelationDescriptor, doing: string): boolean {
  const database = session.catalog.database(session.databaseOid)
  if (session.rights.owns(relation.owner) || session.rights.owns(database?.owner ?? 0)) return true
  session.notice(`skipping "${relation.name}" --- only table or database owner can ${doing} it`, 'WARNING')
  return false
}

function* checkpoint(session: Session): Command {
  if (!session.rights.superuser && !session.rights.roles.has(checkpointRole))
    throw new DbError(
      'insufficient_privilege',
      'must be superuser or have privileges of pg_checkpoint to do CHECKPOINT',
    )
  const { store, io } = session.database
  let flushed: Promise<true> | undefined
  // A flush waits for room for as long as it takes; a client is not to.
  while (!store.full) {
    flushed ??= store.engine.flush().then(() => true)
    const pause = Promise.withResolvers<void>()
    const timer = io.tasks.after(lookMs, pause.resolve)
    const done = Promise.race([flushed, pause.promise]).finally(() => timer.cancel())
    if (yield* awaited(session, done)) return { tag: 'CHECKPOINT' }
  }
  throw diskFull()
}

function* reindex(session: Session, node: any): Command {
  if (node.params?.some((o: any) => o.DefElem.defname === 'concurrently'))
    refuseInBlock(session, 'REINDEX CONCURRENTLY')
  // Indexes always match their rows, so only those that degrade with use are rebuilt.
  if (node.relation === undefined) return { tag: 'REINDEX' }
  const relation = lookUpRelation(contextOf(session), node.relation)
  requireRelationOwner(session, relation)
  const table = relation.index === undefined ? relation : session.catalog.relationOf(relation.index.table)
  for (const oid of relation.index === undefined ? relation.indexes : [relation.oid]) {
    if (!indexDefiners.of(session.catalog.relationOf(oid).index!).degrades) continue
    yield* lockRelation(session, table.oid, share)
    const index = session.catalog.relationOf(oid)
    session.dropStorage(index.storage)
    session.change('relation', oid, { ...index, storage: session.newOid() })
    yield* fillIndex(session, table, session.catalog.relationOf(table.oid), oid)
  }
  return { tag: 'REINDEX' }
}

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
export function* analyzeTable(session: Session, relation: RelationDescriptor): Generator<Step, void, void> {
  const tx = session.transaction()
  const access = session.tables.access(session.catalog, relation)
  const cursor = tx.cursor(rowSpan(relation))
  const live = relation.columns.filter((c) => !c.dropped)
  const sample: Value[][] = []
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
        sample[at] = live.map((c) => sampled(access.read(c.number, slab.bytes, slab.view, b.valueStart[i])))
      }
      if (b.columns === undefined) continue
      bytes += b.columns.rowBytes()
      sampleColumns(b.columns, access, sample, nextPlace)
    }
  } finally {
    cursor.close()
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

function sampleColumns(block: ColumnBlock, access: TableAccess, sample: Value[][], nextPlace: () => number): void {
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

function sampledColumn(session: Session, sample: readonly Value[][], at: number, type: Type): SampledColumn {
  const plain = plainContext(session.types)
  const text = (v: Value) => (v === null ? null : v instanceof WideValue ? undefined : type.format(v, plain))
  const key = (v: Value) => (v === null || v instanceof WideValue ? v : type.hashable ? type.key(v) : text(v))
  return { keys: sample.map((row) => key(row[at])), text: (row) => text(sample[row][at]) }
}

function* columnStatistics(
  session: Session,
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
  const counts = new Map<any, { value: Value; count: number }>()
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
    const sort = new GradualSort(
      [...counts.values()].filter((c) => !isCommon.has(c)),
      (a, b) => type.compare(a.value, b.value),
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
