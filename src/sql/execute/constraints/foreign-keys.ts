/**
 * Foreign keys: a child row's parent is locked (FOR KEY SHARE) and must be there; a parent's key may go only when no
 * child has it, or takes its children along (CASCADE, SET NULL, SET DEFAULT).
 *
 * Checks run when the statement ends, or at commit when deferred. They read newest versions, own writes included.
 *
 * Not here: running many checks as one sorted batch (key-batch.ts).
 */

import { DbError, getOrInsert, knobs, ROW, sameBytes, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { forKeyShare, forNoKeyUpdate, forUpdate, keyText, rowExclusive, rowShare } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { CatalogMemo } from '../../catalog/catalog-memo.ts'
import { byReferencedTable } from '../../catalog/descriptor-indexes.ts'
import type { Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf, indexOfPart } from '../../catalog/partitions.ts'
import { isPartitionedByRegion, isReferenceTable, isRegional } from '../../catalog/regional-tables.ts'
import { isIdentical } from '../../types/identical.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, evaluate, patiently } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { readFoundRow } from '../large-values.ts'
import { PartitionRouter } from '../modify/partition-router.ts'
import { concurrent, isBacklogged, latest, latestEntry, lock, newest } from '../modify/row-locks.ts'
import type { RowWriter, Writing } from '../modify/row-writer.ts'
import { forEachPrefetched } from '../prefetch.ts'
import { ChildScan } from '../scan/child-scan.ts'
import { isDry, requireRealRun } from '../speculation.ts'
import type { IndexAccess, TableAccess } from '../tables.ts'
import { checkedInput } from '../user-calls.ts'
import { moveIn, moveOut, routeRow } from './cascade-moves.ts'
import { queueCheck } from './checks.ts'
import { mayReadColumns } from './disclosure.ts'
import { hasOrphan, isCovered } from './periods.ts'
import { QueuedParents } from './queued-parents.ts'
import { excludeChildren, holdParent, isGuarded } from './reference-guards.ts'
import type { TableTriggers } from './triggers.ts'

export interface Reference {
  readonly child: RelationDescriptor
  readonly constraint: Constraint
}

/** Where keys are put together, each within one step. */
const keys = new ByteWriter(64)

const referencing = new CatalogMemo<Map<number, Reference[]>>()

/** Foreign keys that point at a table. */
export function referencesTo(catalog: Catalog, table: number): readonly Reference[] {
  let map = referencing.get(catalog)
  if (map === undefined) referencing.set(catalog, (map = new Map()))
  return getOrInsert(map, table, () =>
    catalog
      .find('relation', byReferencedTable, [table])
      .flatMap((child) =>
        child.constraints.filter((c) => c.foreign?.table === table).map((constraint) => ({ child, constraint })),
      ),
  )
}

/** Foreign keys that rows of a table are looked up by: those that point at what it is a partition of, too. */
export function referencesToRows(catalog: Catalog, table: RelationDescriptor): readonly Reference[] {
  const own = referencesTo(catalog, table.oid)
  if (table.partitionOf === undefined) return own
  const above = ancestorsOf(catalog, table).flatMap((t) => referencesTo(catalog, t.oid))
  const here = above.map(({ child, constraint }): Reference => {
    const index = indexOfPart(catalog, table, constraint.index!)
    return { child, constraint: { ...constraint, index, foreign: { ...constraint.foreign!, table: table.oid } } }
  })
  return [...own, ...here]
}

/** The attribute numbers of a table's own foreign keys. */
export function referencingColumns({ constraints }: RelationDescriptor): number[] {
  return constraints.flatMap(({ type, columns }) => (type === 'f' ? columns : []))
}

/** The attribute numbers that foreign keys refer to. */
export function referencedColumns(catalog: Catalog, table: RelationDescriptor): number[] {
  return referencesToRows(catalog, table).flatMap(({ constraint }) => constraint.foreign!.columns)
}

/** Whether DISABLE TRIGGER ALL has switched off the table's side of a foreign key. */
export function skipsForeignKey(table: RelationDescriptor, constraint: number): boolean {
  return table.foreignKeysDisabled === true && (table.disabledKeys?.includes(constraint) ?? true)
}

/** Makes a writer of a table other than the statement's own, for cascading. */
export interface WriterOf {
  (table: number): RowWriter
  /** Whether the statement locked the table for writing before it started. */
  isLocked(table: number): boolean
  /** The catalog for which the writers are compiled. */
  readonly catalog: Catalog
}

/** Returns the writer for a cascade. DDL may have changed a table between the statement's start and its lock. */
function cascadeWriter(x: Execution, table: number, writerOf: WriterOf): RowWriter {
  if (isDry(x) || writerOf.isLocked(table)) return writerOf(table)
  let writers: Map<number, RowWriter> | undefined = x.shared.get(writerOf)
  if (writers === undefined) x.shared.set(writerOf, (writers = new Map()))
  if (!writers.has(table))
    writers.set(table, writerOf.catalog === x.session.catalog ? writerOf(table) : x.session.compileWriter(x, table))
  return writers.get(table)!
}

function keyValues(columns: readonly number[], values: readonly Value[]): Value[] {
  return columns.map((c) => values[c - 1] ?? null)
}

/**
 * A key of one table's columns in the types of another's, which may differ (bigint and integer, date and timestamp).
 * Undefined when no values of those types equal it.
 */
export function keyAs(
  x: Execution,
  key: readonly Value[],
  from: RelationDescriptor,
  fromColumns: readonly number[],
  to: RelationDescriptor,
  toColumns: readonly number[],
): Value[] | undefined {
  const { casts } = x.session
  const out = key.map((v, i) =>
    casts.equal(v, from.columns[fromColumns[i] - 1].type, to.columns[toColumns[i] - 1].type),
  )
  return out.includes(undefined) ? undefined : out
}

function sameKey(table: TableAccess, columns: readonly number[], a: readonly Value[], b: readonly Value[]): boolean {
  return columns.every((c) => keyOrNull(table, c, a) === keyOrNull(table, c, b))
}

function identicalKey(
  table: TableAccess,
  columns: readonly number[],
  a: readonly Value[],
  b: readonly Value[],
): boolean {
  return columns.every((c) => isIdentical(table.types[c - 1], a[c - 1] ?? null, b[c - 1] ?? null))
}

// ---- child side

/** Queues the checks of a written row's own foreign keys; of those that have changed, when it was there `before`. */
export function checkParentsLater(
  x: Execution,
  child: TableAccess,
  values: readonly Value[],
  before: readonly Value[] | undefined,
): void {
  const { descriptor } = child
  if (x.session.cachedSettings.isReplica) return
  for (const c of descriptor.constraints) {
    if (c.type !== 'f' || c.notEnforced || (before !== undefined && sameKey(child, c.columns, before, values))) continue
    if (skipsForeignKey(descriptor, c.oid)) continue
    const queued = isDry(x) || c.period ? undefined : QueuedParents.of(x)
    if (queued?.add(x, child, c, values) === false) continue
    queueCheck(x, {
      constraint: c,
      table: child.descriptor.oid,
      batched: c.period ? undefined : { kind: 'parent', table: child, constraint: c },
      values: keyValues(c.columns, values),
      prefetches: true,
      run: (y, key) => checkRemaining(y, descriptor, c, key),
      shape: () => ({ name: `parent ${c.oid}`, types: c.columns.map((n) => child.types[n - 1]) }),
    })
    queued?.noteQueued(x)
  }
}

/** Takes those of the locks that the statement's checks of a new row will need which are free. */
export function* lockParentsEarly(x: Execution, child: RelationDescriptor, values: readonly Value[]): Writing {
  const { catalog, tables, cachedSettings } = x.session
  if (child.foreignKeysDisabled || cachedSettings.isReplica) return
  for (const { foreign, columns, index, deferrable, notEnforced, period } of child.constraints) {
    const parent = foreign && !(deferrable || notEnforced || period) ? catalog.relation(foreign.table) : undefined
    if (parent === undefined || parent.oid === child.oid || parent.partitioning || isReferenceTable(parent)) continue
    const { primary, tableLayout } = tables.access(catalog, parent)
    const own = keyValues(columns, values)
    if (primary?.descriptor.oid !== index || tableLayout !== undefined || own.includes(null)) continue
    const key = keyAs(x, own, child, columns, parent, foreign!.columns)
    yield* lockRelated(x, parent.oid, rowShare)
    if (key !== undefined) yield* lock(x, entryOf(primary!, foreign!.columns, key), forKeyShare, 'skip')
  }
}

/** By now the row may be gone or have another parent, and the constraint may be dropped. */
function* checkRemaining(x: Execution, child: RelationDescriptor, c: Constraint, key: readonly Value[]): Writing {
  yield* lockRelated(x, c.foreign!.table, rowShare)
  const now = tableWith(x, child, c)
  if (now === undefined || (yield* hasParent(x, child, c, key)) || isDry(x)) return
  const wanted = keyAs(x, key, child, c.columns, now, c.columns)
  if (wanted === undefined) return
  const scan = new ChildScan(x, x.session.tables.access(x.session.catalog, now), c.columns, wanted)
  try {
    for (let rows: Uint8Array[]; (rows = yield* scan.take(1)).length > 0;)
      if (yield* scan.stillHas(rows[0])) throw noParent(x, child, c, key)
  } finally {
    scan.close()
  }
}

/** Locks a table across a foreign key, with its partitions. An UPDATE has not locked it beforehand (plan/plan.ts). */
export function* lockRelated(x: Execution, table: number, mode: number): Writing {
  if (isDry(x)) return
  while (x.tx.lockTable(String(table), mode) === WAIT) {
    x.blocker = x.tx.blocker
    yield WAIT
  }
  for (const part of x.session.catalog.relation(table)?.partitioning?.parts ?? []) yield* lockRelated(x, part, mode)
}

/** The table as it is now, if it still has the constraint. */
export function tableWith(
  x: Execution,
  table: RelationDescriptor,
  { oid }: Constraint,
): RelationDescriptor | undefined {
  const now = x.session.catalog.relation(table.oid)
  return now === table || now?.constraints.some((c) => c.oid === oid) ? now : undefined
}

/** The referenced row of a child's values must be there. */
function* checkParent(x: Execution, child: RelationDescriptor, c: Constraint, values: readonly Value[]): Writing {
  const key = keyValues(c.columns, values)
  if (!(yield* hasParent(x, child, c, key)) && !isDry(x)) throw noParent(x, child, c, key)
}

/** Returns the error for a row without a parent at the snapshot. Takes no lock and relies on no schema fence. */
export function* parentViolation(
  x: Execution,
  child: RelationDescriptor,
  c: Constraint,
  values: readonly Value[],
): Writing<DbError | undefined> {
  const key = keyValues(c.columns, values)
  return (yield* hasParent(x, child, c, key, false)) ? undefined : noParent(x, child, c, key)
}

/** Locks the parent; true also when the key needs none. */
function* hasParent(
  x: Execution,
  child: RelationDescriptor,
  c: Constraint,
  own: readonly Value[],
  locking = true,
): Writing<boolean> {
  const foreign = c.foreign!
  if (own.includes(null)) return foreign.match === 's' || own.every((v) => v === null)
  const { catalog } = x.session
  const named = catalog.relationOf(foreign.table)
  const key = keyAs(x, own, child, c.columns, named, foreign.columns)
  if (key === undefined) return false
  const reference = locking && isReferenceTable(named) ? x.session.tables.access(catalog, named) : undefined
  if (reference !== undefined && isGuarded(x, reference, child, c))
    if (yield* holdParent(x, named.oid, child, entryOf(reference.primary!, foreign.columns, key))) return true
  if (locking) x.session.relyOn(foreign.table)
  // Of a partitioned table one partition can have the row: its unique keys hold the columns that it is divided by.
  const holding = named.partitioning === undefined ? named : partitionWith(x, named, foreign.columns, key)
  if (holding === undefined) return false
  if (locking && holding !== named && isRegional(catalog, named)) x.session.relyOn(holding.oid)
  const index = holding === named ? c.index! : indexOfPart(catalog, holding, c.index!)
  if (c.period)
    return yield* isCovered(x, x.session.tables.access(catalog, holding), index, foreign.columns, key, locking)
  return yield* lockByIndex(x, x.session.tables.access(catalog, holding), index, foreign.columns, key, locking)
}

function keyWords(x: Execution, table: RelationDescriptor, columns: readonly number[], key: readonly Value[]): string {
  return mayReadColumns(x, table, columns) ? `Key ${describe(x, table, columns, key)}` : 'Key'
}

function noParent(x: Execution, child: RelationDescriptor, c: Constraint, key: readonly Value[]): DbError {
  const { catalog } = x.session
  return new DbError(
    'foreign_key_violation',
    `insert or update on table "${child.name}" violates foreign key constraint "${c.name}"`,
    {
      detail: key.includes(null)
        ? 'MATCH FULL does not allow mixing of null and nonnull key values.'
        : `${keyWords(x, child, c.columns, key)} is not present in table "${catalog.relationOf(c.foreign!.table).name}".`,
      schema: catalog.schema(child.schema)?.name,
      table: child.name,
      constraint: c.name,
    },
  )
}

function partitionWith(
  x: Execution,
  table: RelationDescriptor,
  columns: readonly number[],
  key: readonly Value[],
): RelationDescriptor | undefined {
  const values: Value[] = []
  columns.forEach((c, i) => {
    values[c - 1] = key[i]
  })
  return new PartitionRouter(x.session.catalog, table, x.types).find(values)
}

function entryOf(index: IndexAccess, columns: readonly number[], key: readonly Value[]): Uint8Array {
  index.codec.start(keys)
  index.info.columns.forEach((column, i) => {
    index.codec.write(i, key[columns.indexOf(column.column)], keys)
  })
  return keys.copy()
}

/** Locks the row that a unique index holds for the key; false when there is none. */
function* lockByIndex(
  x: Execution,
  table: TableAccess,
  indexOid: number,
  columns: readonly number[],
  key: readonly Value[],
  locking = true,
): Writing<boolean> {
  const index = [table.primary, ...table.indexes].find((i) => i?.descriptor.oid === indexOid)
  if (index === undefined) throw new DbError('internal_error', `index ${indexOid} of a foreign key is gone`)
  const entry = entryOf(index, columns, key)
  while (!locking) {
    const step = x.tx.get(entry)
    if (step !== WAIT) return step === ROW
    x.blocker = x.tx.blocker
    yield WAIT
  }
  for (;;) {
    let rowKey = entry
    if (index !== table.primary) {
      const step = yield* latest(x, entry, 0)
      if (step !== ROW) return false
      rowKey = tail(table, x)
    }
    yield* lock(x, rowKey, forKeyShare)
    const step = yield* rowKey === entry ? latest(x, entry) : latestEntry(x, entry, rowKey)
    if (step !== ROW) {
      // The snapshot may show it: who tries again sees why it is refused.
      if (x.tx.isolation !== 'read committed' && (yield* newest(x, entry)) > x.tx.snapshot) throw concurrent('delete')
      return false
    }
    if (index === table.primary || sameBytes(tail(table, x), rowKey)) return true
    requireRealRun(x)
  }
}

function tail(table: TableAccess, x: Execution): Uint8Array {
  const { found } = x.tx
  const out = keys
  out.reset()
  out.u32(table.descriptor.storage)
  out.range(found.slab.bytes, suffixStart(found.slab.bytes, found.valueStart), found.valueEnd)
  return out.copy()
}

// ---- parent side

/** A row was deleted (`values` undefined) or changed: queues what sees to it that no children are left behind. */
export function checkChildrenLater(
  x: Execution,
  parent: TableAccess,
  before: readonly Value[],
  values: readonly Value[] | undefined,
  writerOf: WriterOf,
  references = referencesToRows(x.session.catalog, parent.descriptor),
): void {
  if (x.session.cachedSettings.isReplica) return
  for (const ref of references) {
    if (ref.constraint.notEnforced || skipsForeignKey(parent.descriptor, ref.constraint.oid)) continue
    const { columns, onDelete, onUpdate } = ref.constraint.foreign!
    // An equal key satisfies NO ACTION. The other actions also follow a change of spelling.
    if (values !== undefined && (onUpdate === 'a' ? sameKey : identicalKey)(parent, columns, before, values)) continue
    const deleted = values === undefined
    const action = deleted ? onDelete : onUpdate
    const kind = action === 'a' || action === 'r' ? 'no child' : deleted && action === 'c' ? 'cascade' : undefined
    const { child, constraint } = ref
    const spansRegions = isReferenceTable(parent.descriptor) || isPartitionedByRegion(x.session.catalog, child)
    queueCheck(x, {
      // Only NO ACTION may be put off to the commit.
      constraint: action === 'a' ? constraint : undefined,
      table: parent.descriptor.oid,
      batched:
        kind === undefined || constraint.period || spansRegions
          ? undefined
          : { kind, table: parent, child, constraint, writerOf },
      values: [...keyValues(columns, before), ...keyValues(columns, values ?? [])],
      prefetches: true,
      run: (y, keys) =>
        parentChanged(
          y,
          parent,
          keys.slice(0, columns.length),
          deleted ? undefined : keys.slice(columns.length),
          ref,
          writerOf,
        ),
      shape: () => ({
        name: `children ${parent.descriptor.oid} ${ref.constraint.oid} ${deleted}`,
        types: [...columns, ...columns].map((n) => parent.types[n - 1]),
      }),
    })
  }
}

/**
 * A row has left a partition for another one below `root`. As in PostgreSQL, that is an update for the keys that reference `root`,
 * and a delete for those that reference the partition. `values` is undefined if a trigger discarded the row on its way.
 */
export function checkMovedLater(
  x: Execution,
  root: RelationDescriptor,
  from: TableAccess,
  before: readonly Value[],
  values: readonly Value[] | undefined,
  writerOf: WriterOf,
): void {
  const { catalog, tables } = x.session
  for (const { oid, name } of ancestorsOf(catalog, from.descriptor)) {
    if (oid === root.oid) break
    if (referencesTo(catalog, oid).some(({ constraint }) => !constraint.notEnforced))
      throw new DbError(
        'feature_not_supported',
        'cannot move tuple across partitions when a non-root ancestor of the source partition is directly referenced in a foreign key',
        {
          detail: `A foreign key points to ancestor "${name}" but not the root ancestor "${root.name}".`,
          hint: `Consider defining the foreign key on table "${root.name}".`,
        },
      )
  }
  checkChildrenLater(x, from, before, undefined, writerOf, referencesTo(catalog, from.descriptor.oid))
  checkChildrenLater(x, tables.access(catalog, root), before, values, writerOf)
}

/** Whether the child is a regional partition whose bounds exclude the key. */
function isInOtherRegion(
  x: Execution,
  parent: TableAccess,
  { child, constraint }: Reference,
  key: readonly Value[],
): boolean {
  const { catalog } = x.session
  const above = child.partitionOf && catalog.relation(child.oid) === child && catalog.relation(child.partitionOf.parent)
  if (!above || constraint.partOf === undefined || constraint.period || !isRegional(catalog, above)) return false
  const isFlat = above.partitioning!.parts.every((part) => catalog.relationOf(part).partitioning === undefined)
  if (!isFlat || !above.partitioning!.columns.every((column) => constraint.columns.includes(column))) return false
  const wanted = keyAs(x, key, parent.descriptor, constraint.foreign!.columns, child, constraint.columns)
  const holding = wanted && partitionWith(x, above, constraint.columns, wanted)
  return holding !== undefined && holding.oid !== child.oid
}

/** @param values the parent's new key, or undefined if it was deleted */
function* parentChanged(
  x: Execution,
  parent: TableAccess,
  oldKey: readonly Value[],
  values: readonly Value[] | undefined,
  ref: Reference,
  writerOf: WriterOf,
): Writing {
  const { constraint, child } = ref
  const foreign = constraint.foreign!
  const action = values === undefined ? foreign.onDelete : foreign.onUpdate
  const cascades = action !== 'a' && action !== 'r'
  if (oldKey.includes(null) || isInOtherRegion(x, parent, ref, oldKey)) return
  const locksLate = cascades && !writerOf.isLocked(child.oid)
  if (values !== undefined || locksLate) yield* lockRelated(x, child.oid, cascades ? rowExclusive : rowShare)
  const now = tableWith(x, child, constraint)
  if (now === undefined) return
  // A dry run takes no table lock, so it has only the plan's writer.
  if (locksLate && isDry(x) && now !== writerOf.catalog.relation(child.oid)) return
  x.session.relyOn(child.oid)
  if (isGuarded(x, parent, now, constraint))
    yield* excludeChildren(x, now, entryOf(parent.primary!, foreign.columns, oldKey))
  // A partitioned table's empty storage lies in one region. Each of its partitions has the constraint too.
  if (now.partitioning !== undefined && isRegional(x.session.catalog, now)) return
  const table = x.session.tables.access(x.session.catalog, now)
  const writer = cascades ? cascadeWriter(x, child.oid, writerOf) : undefined
  const triggers = !cascades || isDry(x) ? undefined : statementTriggers(x, ref, writerOf)
  if (triggers === undefined) return yield* eachChild(x, parent, values, ref, writerOf, oldKey, table, writer)
  const event = action === 'c' && values === undefined ? 'delete' : 'update'
  yield* triggers.begin(x, event, constraint.columns)
  yield* eachChild(x, parent, values, ref, writerOf, oldKey, table, writer)
  triggers.finish(x, event)
}

export function statementTriggers(x: Execution, ref: Reference, writerOf: WriterOf): TableTriggers | undefined {
  return cascadeWriter(x, declaringTable(x, ref).oid, writerOf).options.triggers
}

/** An action is a statement on the table that declares the foreign key, not on its partitions. */
function declaringTable(x: Execution, ref: Reference): RelationDescriptor {
  let { child, constraint } = ref
  while (constraint.partOf !== undefined) {
    child = x.session.catalog.relationOf(child.partitionOf!.parent)
    constraint = child.constraints.find((c) => c.oid === constraint.partOf)!
  }
  return child
}

/** Refuses, or changes, the rows that have the key. */
function* eachChild(
  x: Execution,
  parent: TableAccess,
  values: readonly Value[] | undefined,
  ref: Reference,
  writerOf: WriterOf,
  oldKey: readonly Value[],
  table: TableAccess,
  writer: RowWriter | undefined,
): Writing {
  const { constraint } = ref
  const action = values === undefined ? constraint.foreign!.onDelete : constraint.foreign!.onUpdate
  const wanted = keyAs(x, oldKey, parent.descriptor, constraint.foreign!.columns, table.descriptor, constraint.columns)
  if (wanted === undefined) return
  if (constraint.period) {
    if (
      !isDry(x) &&
      (yield* hasOrphan(x, table, constraint.columns, wanted, (key) => hasParent(x, table.descriptor, constraint, key)))
    )
      throw stillReferenced(x, parent, ref, oldKey)
    return
  }
  const refuses = action === 'a' || action === 'r'
  const mode = refuses ? forKeyShare : action === 'c' && values === undefined ? forUpdate : forNoKeyUpdate
  let scan: ChildScan
  /** Children that were found and then were not there. One may have moved to a key that the scan has passed. */
  const vanished = new Set<string>()
  const change = (key: Uint8Array): Writing => {
    if (refuses) throw stillReferenced(x, parent, ref, oldKey)
    return applyAction(x, table, writer!, key, ref, action, values, writerOf)
  }
  const visit = (key: Uint8Array): Writing => visitChild(x, scan, key, mode, vanished, change)
  for (let known = -1; vanished.size > known;) {
    scan = new ChildScan(x, table, constraint.columns, wanted, { latest: known < 0 || 'again', keepsDeleted: !refuses })
    known = vanished.size
    try {
      for (let keys: Uint8Array[]; (keys = yield* scan.take(refuses ? 1 : knobs.prefetchWindowRows)).length > 0;) {
        // Another parent row with the key may have come in its place.
        if (action === 'a' && (yield* parentStillThere(x, parent, constraint, oldKey))) return
        yield* forEachPrefetched(x, keys, visit)
        if (isDry(x)) return
        while (isBacklogged(x)) yield WAIT
      }
    } finally {
      scan.close()
    }
  }
}

/** Locks a child and changes it, or else adds its key to `vanished`. */
function* visitChild(
  x: Execution,
  scan: ChildScan,
  key: Uint8Array,
  mode: number,
  vanished: Set<string>,
  change: (key: Uint8Array) => Writing,
): Writing {
  yield* lock(x, key, mode)
  // Who was waited for may have deleted the child, or given it another parent.
  if (yield* scan.stillHas(key)) yield* change(key)
  else if (!isDry(x) && x.tx.overlay.writtenBy(key) < 0) vanished.add(keyText(key, 0, key.length))
}

function keyOrNull(parent: TableAccess, column: number, values: readonly Value[]): Value {
  const v = values[column - 1]
  return v === null || v === undefined ? null : parent.types[column - 1].key(v)
}

function* parentStillThere(x: Execution, parent: TableAccess, c: Constraint, key: readonly Value[]): Writing<boolean> {
  const { columns } = c.foreign!
  if (parent.descriptor.partitioning === undefined) return yield* lockByIndex(x, parent, c.index!, columns, key)
  const { catalog, tables } = x.session
  const part = partitionWith(x, parent.descriptor, columns, key)
  return (
    part !== undefined &&
    (yield* lockByIndex(x, tables.access(catalog, part), indexOfPart(catalog, part, c.index!), columns, key))
  )
}

function* applyAction(
  x: Execution,
  table: TableAccess,
  writer: RowWriter,
  key: Uint8Array,
  ref: Reference,
  action: string,
  newKey: readonly Value[] | undefined,
  writerOf: WriterOf,
): Writing {
  const { constraint } = ref
  const foreign = constraint.foreign!
  // What the snapshot does not show is not to be changed behind its back.
  if (x.tx.isolation !== 'read committed' && (yield* newest(x, key)) > x.tx.snapshot) throw concurrent('update')
  const before = yield* readFoundRow(x.tx, x, table, key)
  const { triggers } = writer.options
  const keeper = statementTriggers(x, ref, writerOf)
  if (action === 'c' && newKey === undefined) {
    if (triggers !== undefined && !(yield* triggers.row(x, 'before', 'delete', before, undefined))) return
    yield* writer.delete(x, key, before)
    checkChildrenLater(x, table, before, undefined, writerOf)
    if (keeper?.keeps) yield* keeper.keep(x, 'delete', before, undefined)
    if (triggers !== undefined) yield* triggers.after(x, 'delete', before, undefined)
    return
  }
  let values: Value[] | undefined = [...before]
  const setColumns = newKey === undefined && foreign.setColumns?.length ? foreign.setColumns : constraint.columns
  for (const [i, column] of constraint.columns.entries()) {
    if (action === 'c') {
      const from = x.session.catalog.relationOf(foreign.table).columns[foreign.columns[i] - 1]
      const to = table.descriptor.columns[column - 1]
      const cast = () => x.session.casts.assigned(newKey![i] ?? null, from.type, to.type, to.typmod)
      values[column - 1] = yield* patiently(x, () => checkedInput(x, cast, cast))
    } else if (setColumns.includes(column)) {
      const declaring = action === 'n' ? undefined : x.session.tables.access(x.session.catalog, declaringTable(x, ref))
      values[column - 1] =
        declaring === undefined ? null : (yield* evaluate(x, [x.session.defaultOf(declaring, column)]))[0]
    }
  }
  if (triggers !== undefined) values = yield* triggers.row(x, 'before', 'update', before, values, setColumns)
  if (values === undefined) return
  const row = values
  if (constraint.partOf !== undefined && !(yield* patiently(x, () => writer.options.belongs!(x, row)))) {
    // A dry run locks no table, so it may lack the other partition's writer.
    if (isDry(x)) return
    yield* lockRelated(x, declaringTable(x, ref).oid, rowExclusive)
    const root = declaringTable(x, ref)
    const to = yield* routeRow(x, root, row, (oid) => cascadeWriter(x, oid, writerOf))
    x.session.relyOn(to.options.access.descriptor.oid)
    if (!(yield* moveOut(x, writer, key, before))) return
    const moved = yield* moveIn(x, to, row)
    if (moved !== undefined) checkParentsLater(x, to.options.access, moved, undefined)
    checkMovedLater(x, root, table, before, moved, writerOf)
    if (keeper?.keeps) yield* keeper.keep(x, 'update', before, moved)
    return
  }
  yield* writer.completing(x, values, before, setColumns)
  yield* writer.update(x, key, before, values)
  checkParentsLater(x, table, values, before)
  checkChildrenLater(x, table, before, values, writerOf)
  if (keeper?.keeps) yield* keeper.keep(x, 'update', before, values)
  if (triggers !== undefined) yield* triggers.after(x, 'update', before, values, setColumns)
  // The default may be the very key that has gone.
  if (action === 'd') yield* checkParent(x, table.descriptor, constraint, values)
}

function stillReferenced(x: Execution, parent: TableAccess, ref: Reference, key: readonly Value[]): DbError {
  const { constraint, child } = ref
  const foreign = constraint.foreign!
  return new DbError(
    'foreign_key_violation',
    `update or delete on table "${parent.descriptor.name}" violates foreign key constraint "${constraint.name}" on table "${child.name}"`,
    {
      detail: `${keyWords(x, parent.descriptor, foreign.columns, key)} is still referenced from table "${child.name}".`,
      schema: x.session.catalog.schema(child.schema)?.name,
      table: child.name,
      constraint: constraint.name,
    },
  )
}

function describe(x: Execution, table: RelationDescriptor, columns: readonly number[], key: readonly Value[]): string {
  const names = columns.map((c) => table.columns[c - 1].name)
  const cells = columns.map((c, i) =>
    key[i] === null ? 'null' : x.types.types.type(table.columns[c - 1].type).format(key[i], x.types),
  )
  return `(${names.join(', ')})=(${cells.join(', ')})`
}
