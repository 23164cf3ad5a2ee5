/** Indexes: CREATE INDEX, and the filling of a new index from the rows that are there. */

import { DbError, type Step, type Steps, since, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import type { Transaction } from '../../../transaction/index.ts'
import { share } from '../../../transaction/index.ts'
import { foldingCollation } from '../../bind/collation.ts'
import { bindExpr } from '../../bind/expression.ts'
import { relationEntry } from '../../bind/from.ts'
import { figureName } from '../../bind/target.ts'
import { formatType, nameParts } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { collationNamed, isNondeterministic } from '../../catalog/collations.ts'
import type { IndexColumn, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { schemaOfFact } from '../../catalog/extensions.ts'
import { withLayouts } from '../../catalog/index-layout.ts'
import { replicationOf, requireCapability, supports } from '../../catalog/table-traits.ts'
import { classInput } from '../../catalog/type-lookup.ts'
import { awaitedStep, nextBatch, relay } from '../../execute/awaited.ts'
import { immediateChecks, runChecks } from '../../execute/constraints/checks.ts'
import {
  type CompiledExclusion,
  excludedValues,
  findExcluding,
  putExcluded,
} from '../../execute/constraints/exclusion.ts'
import { Execution, patiently, suspended } from '../../execute/execution.ts'
import { LargeValueReader, readFoundRow } from '../../execute/large-values.ts'
import { hasVectors } from '../../execute/modify/batch-entries.ts'
import { EntryWriter, TermWriter } from '../../execute/modify/index-writer.ts'
import type { RowWriter } from '../../execute/modify/row-writer.ts'
import { copiedColumns } from '../../execute/modify/write-inputs.ts'
import { Progress } from '../../execute/progress.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import { type IndexAccess, rowSpan, storageSpan, type TableAccess } from '../../execute/tables.ts'
import { castBetween, defaultOperatorClass, operatorClassByOid, operatorClassNamed } from '../../functions/registry.ts'
import { standaloneWriter } from '../../plan/modify/plan-modify.ts'
import type { Expr } from '../../query.ts'
import { asOwner } from '../../session/restricted.ts'
import { onlyAddsIndexes } from '../../session/transaction/index-additions.ts'
import type { Value } from '../../types/type.ts'
import { requireCreate } from '../access/privileges.ts'
import {
  bindCondition,
  type Command,
  type CommandTable,
  columnNamed,
  contextOf,
  type DdlContext,
  freeName,
  openRelation,
  refuseInBlock,
  refuseSubqueries,
  refuseSystemColumns,
  requireFree,
  requireImmutable,
  tableFields,
  tableScope,
} from '../context.ts'
import { missingOperatorClass, typesWithoutBtree } from '../definition-rules.ts'
import { requireUnused } from '../relation-in-use.ts'
import { checkParameters, optionsOf } from '../storage-parameters.ts'
import { batchSink, forEachBatch, forEachVectors } from '../stored-batches.ts'
import { stripped } from '../table/columns.ts'
import { saved } from '../table/constraints.ts'
import { refuseVirtualKeys } from '../table/generated-columns.ts'
import { replacedStoragesOf } from '../table/older-snapshots.ts'
import { alignParts, requireKeyColumns } from '../table/partitions.ts'
import { hooksOf, storageReplaced, tableDefiners } from '../table-hooks.ts'
import { accessMethod, indexDefiners } from './index-definer.ts'
import { SortedBuild } from './sorted-build.ts'

const maxKeyColumns = 32

export const indexCommands: CommandTable = {
  IndexStmt: { transactional: 'inside', writes: true, run: create },
}

/** An index column from what is written about it. */
export function indexColumn(
  session: DdlContext,
  relation: RelationDescriptor,
  part: {
    column?: number
    expr?: Expr
    name?: string
    opclass?: string
    collation?: string
    descending?: boolean
    nullsFirst?: boolean
    method?: string
  },
): IndexColumn {
  const column = part.column === undefined ? undefined : relation.columns[part.column - 1]
  const type = column?.type ?? part.expr!.type
  const t = session.types.types.type(type)
  const method = part.method ?? 'btree'
  const am = accessMethod(session, method)
  // btree_gist and btree_gin have one class for each type, which is the default.
  const scalarClass = { gist: `gist_${t.name}_ops`, gin: `${t.name}_ops` }[method]
  if (
    part.opclass === scalarClass &&
    am.hasDefaultClass(t, session) &&
    operatorClassNamed(am.oid, scalarClass ?? '') === undefined
  )
    part = { ...part, opclass: undefined }
  if (
    part.opclass === undefined &&
    (!am.hasDefaultClass(t, session) || (method === 'btree' && typesWithoutBtree.has(type)))
  )
    throw missingOperatorClass(formatType(contextOf(session), type, -1), method)
  let opclass = part.opclass === undefined ? undefined : operatorClassNamed(am.oid, part.opclass)
  if (part.opclass !== undefined && (opclass === undefined || schemaOfFact(session.catalog, opclass.oid) === undefined))
    throw new DbError(
      'undefined_object',
      `operator class "${part.opclass}" does not exist for access method "${method}"`,
    )
  const input = classInput(t)
  const isAccepted = opclass?.input === input || castBetween(input, opclass?.input ?? 0)?.method === 'b'
  if (opclass !== undefined && !isAccepted)
    throw new DbError(
      'datatype_mismatch',
      `operator class "${part.opclass}" does not accept data type ${formatType(contextOf(session), type, -1)}`,
    )
  opclass ??= defaultOperatorClass(am.oid, input)
  const typmod = column?.typmod ?? part.expr?.typmod ?? -1
  const level = { query: { entries: [relationEntry(relation, undefined)], ctes: [] }, parent: undefined }
  const collation =
    part.collation === undefined
      ? part.expr && foldingCollation(contextOf(session), level, [part.expr])
      : collationNamed(session.catalog, part.collation)
  const descending = part.descending === true
  const result: IndexColumn = {
    column: part.column ?? 0,
    expr: part.expr,
    name: part.name,
    type,
    typmod,
    descending,
    nullsFirst: part.nullsFirst ?? descending,
    opclass: opclass?.oid ?? 0,
    collation: collation ?? column?.collation ?? (t.category === 'S' ? 100 : 0),
  }
  if (part.opclass?.endsWith('_pattern_ops') && isNondeterministic(session.catalog, result.collation))
    throw new DbError(
      'feature_not_supported',
      `nondeterministic collations are not supported for operator class "${part.opclass}"`,
    )
  am.checkColumn?.(result)
  return result
}

/** What an index calls its columns: each has a name of its own. */
export function columnNames(
  table: RelationDescriptor,
  { columns, include }: Pick<IndexInfo, 'columns' | 'include'>,
): string[] {
  const names: string[] = []
  for (const c of [...columns, ...include.map((column) => ({ column, name: undefined }))]) {
    const first = c.column > 0 ? table.columns[c.column - 1].name : (c.name ?? 'expr')
    let name = first
    for (let i = 1; names.includes(name); i++) name = `${first}${i}`
    names.push(name)
  }
  return names
}

/** The names from which a copy of the index gets its own. As in PostgreSQL, key columns keep theirs when the table's are renamed. */
export function originalNames(table: RelationDescriptor, { columns, index }: RelationDescriptor): string[] {
  return columnNames(table, index!).map((name, i) => columns[i]?.name ?? name)
}

export function indexDescriptor(
  table: RelationDescriptor,
  { oid, storage, name }: Pick<RelationDescriptor, 'oid' | 'storage' | 'name'>,
  info: IndexInfo,
): RelationDescriptor {
  refuseVirtualKeys(table, info)
  const names = columnNames(table, info)
  return {
    kind: 'relation',
    oid,
    name,
    owner: table.owner,
    schema: table.schema,
    relkind: 'i',
    persistence: table.persistence,
    storage,
    columns: info.columns.map((c, i) => ({
      number: i + 1,
      name: names[i],
      type: c.type,
      typmod: c.typmod,
      notNull: false,
      dropped: false,
      collation: c.collation,
    })),
    layouts: [],
    constraints: [],
    indexes: [],
    rowType: 0,
    // What was chosen of an index is not of those that are made like it.
    index: {
      ...info,
      build: undefined,
      copyOf: undefined,
      postingLists: undefined,
      clustered: undefined,
      replicaIdentity: undefined,
    },
  }
}

/** Creates an index and fills it. A primary key takes the table over: its rows are kept under the key from then on. */
export function* createIndex(
  session: DdlContext,
  table: RelationDescriptor,
  name: string,
  info: IndexInfo,
): Generator<Step, { table: RelationDescriptor; index: number }, void> {
  requireFree(session, table.schema, name)
  const oid = session.newOid()
  const empty = yield* isEmpty(session, table)
  // Another transaction may have committed an index meanwhile.
  const present = session.catalog.relation(table.oid)
  if (present !== undefined && onlyAddsIndexes(table, present)) table = present
  const clustered = info.primary && info.unique && table.relkind === 'r' && table.partitioning === undefined
  // The table's keys change form: with rows, they move to new storage.
  const storage = clustered ? (empty ? table.storage : session.newOid()) : session.newOid()
  // The definition may be a copy from another table.
  const index = indexDescriptor(table, { oid, storage, name }, indexFor(session, table, info))
  session.change('relation', oid, index)
  const next: RelationDescriptor = {
    ...table,
    storage: clustered ? storage : table.storage,
    indexes: [...table.indexes, oid],
  }
  if (!empty) {
    // Rows that move take their other indexes with them: entries hold the rows' keys.
    for (const other of clustered ? table.indexes : []) {
      const before = session.catalog.relationOf(other)
      session.catalogWriter.dropStorage(before.storage)
      session.change('relation', other, { ...before, storage: session.newOid() })
    }
    if (!clustered) {
      yield* fillIndex(session, table, saved(session, next), oid)
      return { table: session.catalog.relationOf(table.oid), index: oid }
    }
    yield* rewriteTable(session, table, next)
  }
  const replacedStorages = session.catalog.relation(table.oid)?.replacedStorages
  return { table: saved(session, { ...next, replacedStorages }), index: oid }
}

export function* isEmpty(
  session: DdlContext,
  table: RelationDescriptor,
  span = storageSpan(table.storage),
): Generator<Step, boolean, void> {
  const tx = session.transaction()
  const cursor = tx.cursor(span, { latest: 'locked' })
  try {
    return !(yield* nextBatch(session, cursor, 1))
  } finally {
    cursor.close()
  }
}

/** Calls `each` with every row of a table, newest versions, own writes included; once more when it was suspended. */
export function* forEachRow(
  session: DdlContext,
  access: TableAccess,
  each: (key: Uint8Array, values: Value[]) => Generator<Step, void, void> | undefined,
  cursor = session.transaction().cursor(rowSpan(access.descriptor), { latest: 'locked' }),
  /** Stops after the batch that reaches this many rows. */
  enough = Number.POSITIVE_INFINITY,
  /** The only columns to decode. The others are NULL. */
  only?: readonly number[],
  /** Must read as the cursor does. */
  largeValues = new LargeValueReader(session.transaction(), session, access, 'latest', only, false),
  /** See `RowDecoder`. */
  copied?: ReadonlySet<number>,
): Generator<Step, void, void> {
  requireCapability(access.descriptor, 'rewrite', 'a command that reads all stored rows')
  const { columns } = access.descriptor
  const decoder = RowDecoder.byPosition(
    access,
    columns.flatMap((c) => (c.dropped || only?.includes(c.number) === false ? [] : c.number)),
    copied,
  )
  const scan = { access, cursor, largeValues, only }
  yield* forEachBatch(session, scan, function* ({ count, slabs, slab, keyStart, keyEnd, valueStart }) {
    for (let i = 0; i < count; i++) {
      const values: Value[] = columns.map(() => null)
      decoder.read(values, slabs[slab[i]], valueStart[i])
      const key = copyOf(slabs[slab[i]].bytes, keyStart[i], keyEnd[i])
      let wait: ReturnType<typeof each>
      for (let isDone = false; !isDone;) {
        try {
          wait = each(key, values)
          isDone = true
        } catch (error) {
          if (error !== suspended) throw error
          session.blocker = session.running!.blocker
          yield session.running!.suspendedStep
        }
      }
      if (wait !== undefined) yield* wait
      // Others have their turn while a large table is read.
      if (session.sliceSpent) yield YIELD
    }
    return (enough -= count) > 0
  })
}

/** A writer of the table as this transaction sees it, with an execution to run it in. */
export function writerFor(
  session: DdlContext,
  relation: RelationDescriptor,
  copiesRows = false,
): { writer: RowWriter; x: Execution } {
  const builder = Object.assign(session.planBuilder(contextOf(session)), { copiesRows })
  const { writer } = standaloneWriter(builder, relation)
  const x = new Execution(builder.registers, [], session.transaction(), session)
  x.deadline = Number.POSITIVE_INFINITY
  session.running = x
  return { writer, x }
}

/**
 * Puts all rows of a table into an index that is new and empty. Its functions run as the table's owner, whoever asks.
 * @param snapshot reads the rows, if writers are not locked out
 */
export function fillIndex(
  session: DdlContext,
  before: RelationDescriptor,
  table: RelationDescriptor,
  oid: number,
  snapshot?: Transaction,
): Generator<Step, void, void> {
  return asOwner(session, table.owner, () => fillEntries(session, before, table, oid, snapshot))
}

function* fillEntries(
  session: DdlContext,
  before: RelationDescriptor,
  table: RelationDescriptor,
  oid: number,
  snapshot: Transaction | undefined,
): Generator<Step, void, void> {
  const { writer, x } = writerFor(session, table)
  const access = session.tables.access(session.catalog, before)
  const exclusion = writer.options.exclusions.find((e) => e.access.descriptor.oid === oid)
  if (exclusion !== undefined) return yield* fillExclusion(session, access, writer, x, exclusion)
  const unordered = writer.indexWriter(oid)
  if (unordered !== undefined && !(unordered instanceof EntryWriter)) {
    const { index } = unordered
    return yield* indexDefiners.of(index.access.info).build!({ session, source: access, writer, x, index })
  }
  const compiled = writer.options.indexes.find((i) => i.access.descriptor.oid === oid)!
  const progress = new Progress(session.transaction(), 'create_index', 'CREATE INDEX', table.oid)
  progress.index = oid
  progress.enter('building index: scanning table', Math.round(session.catalog.statistics(table.oid)?.rows ?? 0))
  const terms = unordered instanceof TermWriter ? unordered : undefined
  const mayList = replicationOf(table) === 'consensus'
  const entries = new SortedBuild(session, terms, mayList && snapshot === undefined)
  const index = unordered?.index ?? compiled
  const key = new ByteWriter(64)
  const addRow = (row: Uint8Array, values: Value[]): Generator<Step, void, void> | undefined => {
    if (unordered === undefined) {
      const unique = writer.writeEntryKey(x, index, values, row, 0, row.length)
      const value = writer.entryValue(index, values, row)
      if (unique >= 0) entries.add(writer.entryKey, value.slab, 0, value.length, unique)
    } else if (terms !== undefined) {
      key.reset()
      key.raw(row)
      if (terms.includes(x, writer, values)) entries.addTerms(x, values, key.slab, 4, row.length)
    } else
      for (const entry of unordered.entries(x, writer, values, row)) {
        key.reset()
        key.raw(entry)
        key.range(row, 4, row.length)
        const valueEnd = key.length
        key.length = entry.length
        entries.add(key, key.slab, key.length, valueEnd)
      }
    progress.done++
    return entries.catchUp()
  }
  const only = index.inputs.some((column) => column <= 0) ? undefined : index.inputs
  try {
    const cursor = snapshot?.cursor(rowSpan(before)) ?? x.tx.cursor(rowSpan(before), { latest: 'locked' })
    const largeValues = new LargeValueReader(
      snapshot ?? x.tx,
      session,
      access,
      snapshot ? 'snapshot' : 'latest',
      only,
      false,
    )
    const [scan, source] = [
      { access, cursor, largeValues, only },
      { x, access, writer, index },
    ]
    if (unordered === undefined && hasVectors(index))
      yield* forEachVectors(session, x, writer, scan, (rows, stored, first) => {
        progress.done += rows.count
        return entries.addVectors(rows, stored, first, source)
      })
    else if (terms !== undefined && !index.needsRegisters)
      yield* forEachBatch(session, scan, (batch) => entries.addTermBatch(batch, source, progress))
    else yield* forEachRow(session, access, addRow, cursor, undefined, only, largeValues)
    const repeated = yield* entries.write(progress)
    if (repeated !== undefined)
      yield* duplicated(session, writer, x, compiled.access, writer.rowKey(repeated, 0, repeated.length), snapshot)
    const built = session.catalog.relationOf(oid)
    const postingLists = entries.hasLists || undefined
    if (postingLists !== built.index!.postingLists)
      session.change('relation', oid, { ...built, index: { ...built.index!, postingLists } })
  } finally {
    entries.close()
    progress.end()
  }
}

/** Row by row, as if they came now. */
function* fillExclusion(
  session: DdlContext,
  access: TableAccess,
  writer: RowWriter,
  x: Execution,
  exclusion: CompiledExclusion,
): Generator<Step, void, void> {
  const add = function* (key: Uint8Array, row: readonly Value[]): Generator<Step, void, void> {
    const values = yield* patiently(x, () => excludedValues(x, writer, exclusion, row))
    const there = values && (yield* findExcluding(x, writer, exclusion, values, undefined))
    if (there !== undefined) throw cannotExclude(writer, x, exclusion.access, row, there.values)
    putExcluded(x, writer, exclusion, row, key)
  }
  yield* forEachRow(session, access, (key, row) => relay(session, x, add(key, row)))
}

function cannotExclude(
  writer: RowWriter,
  x: Execution,
  index: IndexAccess,
  row: readonly Value[],
  there: readonly Value[],
): DbError {
  const { name } = index.descriptor
  const [key, other] = [writer.describeKey(x, index, row), writer.describeKey(x, index, row, there)]
  return new DbError('exclusion_violation', `could not create exclusion constraint "${name}"`, {
    // The row that was there first is the one that PostgreSQL finds first.
    detail: `Key ${other} conflicts with key ${key}.`,
    ...tableFields(x.session.catalog, writer.options.access.descriptor),
    constraint: name,
  })
}

/** Raises unique_violation for the row with a key. */
export function* duplicated(
  session: DdlContext,
  writer: RowWriter,
  x: Execution,
  index: IndexAccess,
  row: Uint8Array,
  snapshot?: Transaction,
): Generator<Step, void, void> {
  const [{ access }, tx] = [writer.options, snapshot ?? x.tx]
  yield* awaitedStep(session, tx, () => snapshot?.get(row) ?? tx.getLatest(row))
  throw yield* duplicateKeyError(
    writer,
    x,
    index,
    yield* readFoundRow(tx, session, access, row, snapshot && 'snapshot'),
  )
}

export function* duplicateKeyError(
  writer: RowWriter,
  x: Execution,
  index: IndexAccess,
  values: readonly Value[],
): Generator<Step, DbError, void> {
  const { access } = writer.options
  const key = yield* patiently(x, () => writer.describeKey(x, index, values))
  return new DbError('unique_violation', `could not create unique index "${index.descriptor.name}"`, {
    detail: `Key ${key} is duplicated.`,
    ...tableFields(x.session.catalog, access.descriptor),
    constraint: index.descriptor.name,
  })
}

export interface Rewriting {
  readonly convert: (values: Value[]) => Value[]
  /** The only columns whose values it reads or replaces. The others are copied as bytes. 0 is the whole row, which is the default. */
  readonly columns?: readonly number[]
}

const unchangedRows: Rewriting = { convert: (values) => values, columns: [] }

/** Copies all rows to the new form of the table, with its own keys and indexes. Old storages are dropped at commit. */
export function rewriteTable(
  session: DdlContext,
  source: RelationDescriptor | TableAccess,
  after: RelationDescriptor,
  rewriting = unchangedRows,
): Generator<Step, void, void> {
  const before = 'descriptor' in source ? source.descriptor : source
  requireCapability(before, 'rewrite', 'a command that rewrites the rows')
  tableDefiners.of(before).rewriting?.(session, before)
  return asOwner(session, after.owner, () => copyRows(session, source, after, rewriting))
}

function* copyRows(
  session: DdlContext,
  source: RelationDescriptor | TableAccess,
  after: RelationDescriptor,
  { convert, columns = [0] }: Rewriting,
): Generator<Step, void, void> {
  const old = 'descriptor' in source ? source : session.tables.access(session.catalog, source)
  const before = old.descriptor
  const next = saved(session, { ...after, replacedStorages: replacedStoragesOf(before, after) })
  yield* storageReplaced(session, [next])
  const { writer, x } = writerFor(session, next, true)
  session.catalogWriter.dropStorage(before.storage)
  session.catalogWriter.noteRewrite(before.storage, next.storage)
  const progress = new Progress(session.transaction(), 'cluster', 'ALTER TABLE', next.oid)
  const primary = writer.options.access.primary
  const required = next.columns.filter(
    (c) => (c.notNull && !c.virtual) || writer.options.access.keyColumns.includes(c.number),
  )
  function* catchUp(): Generator<Step, void, void> {
    yield* awaitedStep(session, x, () => writer.claimTail(x))
  }
  x.shared.set(immediateChecks, true)
  writer.onRepeatedRow = (_x, { values }) => duplicatedIn(writer, x, values, primary)
  const write = (values: Value[]) => {
    for (const c of required) if (values[c.number - 1] === null) throw containsNull(session.catalog, next, c.name)
    const key = writer.keyOf(x, values)
    // The new storage is ours alone: rows in key order need no look-ups.
    if (writer.appendable && writer.append(x, values, key)) return x.tx.overlay.backlog && catchUp()
    return relay(session, x, insertRow(writer, x, values, key, primary?.descriptor.name))
  }
  progress.enter('seq scanning heap')
  try {
    const sink = convert === unchangedRows.convert ? batchSink(session, x, writer, write) : undefined
    const cursor = x.tx.cursor(rowSpan(before), { latest: 'locked' })
    if (sink === undefined) {
      const readsAll = columns.some((n) => n === 0 || before.columns[n - 1]?.virtual)
      const copied = readsAll ? undefined : copiedColumns(writer).difference(new Set(columns))
      const each = (_key: Uint8Array, row: Value[]): Steps | undefined => {
        const values = convert(row)
        progress.done++
        return write(values)
      }
      yield* forEachRow(session, old, each, cursor, undefined, undefined, undefined, copied)
    } else {
      const largeValues = new LargeValueReader(x.tx, session, old, 'latest', undefined, false)
      yield* forEachVectors(session, x, writer, { access: old, cursor, largeValues }, (rows) => {
        progress.done += rows.count
        return sink(rows)
      })
    }
    yield* runChecks(x)
  } finally {
    progress.end()
  }
}

export function containsNull(catalog: Catalog, table: RelationDescriptor, column: string): DbError {
  return new DbError('not_null_violation', `column "${column}" of relation "${table.name}" contains null values`, {
    ...tableFields(catalog, table),
    column,
  })
}

/** Raises unique_violation in the words of CREATE INDEX. */
export function* insertRow(
  writer: RowWriter,
  x: Execution,
  values: readonly Value[],
  key: Uint8Array,
  primary: string | undefined,
): Generator<Step, void, void> {
  const conflict = yield* writer.findConflict(x, values, key, undefined)
  if (conflict?.excluding !== undefined) throw cannotExclude(writer, x, conflict.index!, values, conflict.excluding)
  if (conflict !== undefined) throw duplicatedIn(writer, x, values, conflict.index, primary)
  writer.put(x, values, key)
}

function duplicatedIn(
  writer: RowWriter,
  x: Execution,
  values: readonly Value[],
  index?: IndexAccess,
  primary = '',
): DbError {
  const name = index?.descriptor.name ?? primary
  const detail = index && `Key ${writer.describeKey(x, index, values)} is duplicated.`
  return new DbError('unique_violation', `could not create unique index "${name}"`, { detail, constraint: name })
}

function* create(session: DdlContext, node: any): Command {
  if (node.concurrent) refuseInBlock(session, 'CREATE INDEX CONCURRENTLY')
  const definition = yield* defineIndex(session, node, share)
  if (definition === undefined) return { tag: 'CREATE INDEX' }
  const { table, name, info, options } = definition
  const { index } = yield* createIndex(session, table, name, info)
  if (options.length > 0) saved(session, { ...session.catalog.relationOf(index), options })
  if (node.relation.inh) yield* alignParts(session, table, share)
  return { tag: 'CREATE INDEX' }
}

interface IndexDefinition {
  readonly table: RelationDescriptor
  readonly name: string
  readonly info: IndexInfo
  readonly options: readonly string[]
}

/** Locks the table and binds CREATE INDEX. Returns undefined if IF NOT EXISTS skips it. */
export function* defineIndex(
  session: DdlContext,
  node: any,
  lockMode: number,
): Generator<Step, IndexDefinition | undefined, void> {
  const table = yield* openRelation(session, node.relation, lockMode)
  requireCreate(session, session.catalog.schema(table.schema)!)
  if (table.relkind !== 'r' && table.relkind !== 'm')
    throw new DbError('wrong_object_type', `cannot create index on relation "${table.name}"`)
  requireCapability(table, 'indexes', 'CREATE INDEX')
  yield* requireUnused(session, table, 'CREATE INDEX')
  const method = node.accessMethod ?? 'btree'
  const am = accessMethod(session, method)
  const options = optionsOf(node)
  checkParameters(options, am.parameters ?? 'index')
  if (node.idxname && session.catalog.relationNamed(table.schema, node.idxname) !== undefined) {
    if (!node.if_not_exists) throw new DbError('duplicate_table', `relation "${node.idxname}" already exists`)
    session.notice(`relation "${node.idxname}" already exists, skipping`, 'NOTICE', { code: 'duplicate_table' })
    return undefined
  }
  const parts = (node.indexParams as any[]).map((p) => p.IndexElem)
  const lacks = (what: string) =>
    new DbError('feature_not_supported', `access method "${method}" does not support ${what}`)
  if (node.unique && !am.sorted) throw lacks('unique indexes')
  if (!am.multicolumn && parts.length > 1) throw lacks('multicolumn indexes')
  if (!am.sorted && parts.some((p) => p.ordering !== 'SORTBY_DEFAULT')) throw lacks('ASC/DESC options')
  if (!am.sorted && parts.some((p) => p.nulls_ordering !== 'SORTBY_NULLS_DEFAULT'))
    throw lacks('NULLS FIRST/LAST options')
  if (node.indexIncludingParams && !am.includes) throw lacks('included columns')
  if (parts.length > maxKeyColumns)
    throw new DbError('too_many_columns', `cannot use more than ${maxKeyColumns} columns in an index`)
  const columns = parts.map((p) => writtenColumn(session, table, p, method))
  am.checkParameters?.(options)
  const version = versionOf(table, method, columns)
  const definers = new Set(columns.map((column) => indexDefiners.of({ method, version, columns: [column] })))
  if (definers.size > 1 || (columns.length > 1 && [...definers][0].singleColumn))
    throw new DbError(
      'feature_not_supported',
      `these columns need different structures and cannot share one ${method} index`,
      {
        hint: 'Create an index for each column. The planner intersects them.',
      },
    )
  const include = ((node.indexIncludingParams ?? []) as any[]).map((p) => columnNamed(table, p.IndexElem.name).number)
  const predicate = node.whereClause
    ? stripped(
        session,
        bindCondition(
          contextOf(session, session.latestStatement.text),
          table,
          node.whereClause,
          'index predicate',
          'WHERE',
        ),
      )
    : undefined
  if (predicate !== undefined) {
    refuseSystemColumns(predicate, 'WHERE')
    requireImmutable(contextOf(session), predicate, 'functions in index predicate must be marked IMMUTABLE')
  }
  const labels = columnNames(table, { columns, include })
  const name = node.idxname ?? freeName(session, table.schema, [table.name, ...labels], 'idx')
  const info: IndexInfo = {
    table: table.oid,
    columns,
    include,
    unique: node.unique === true,
    nullsNotDistinct: node.nulls_not_distinct === true,
    primary: false,
    predicate,
    method,
    version,
  }
  if (table.partitioning !== undefined) {
    if (node.concurrent)
      throw new DbError(
        'feature_not_supported',
        `cannot create index on partitioned table "${table.name}" concurrently`,
      )
    if (info.unique) requireKeyColumns(table, info, 'UNIQUE')
  }
  for (const hooks of hooksOf(table)) hooks.checkIndex?.(table, info)
  return { table, name, info: laidOut(session, table, info), options }
}

/** Returns the definition with the structure that the table's mode gives a new index. */
export function indexFor(session: DdlContext, table: RelationDescriptor, info: IndexInfo): IndexInfo {
  const version = info.exclusion === undefined ? versionOf(table, info.method, info.columns) : undefined
  return { ...laidOut(session, table, info), version }
}

export function laidOut(session: DdlContext, table: RelationDescriptor, info: IndexInfo): IndexInfo {
  const replication = replicationOf(table)
  if (
    replication !== 'consensus' &&
    info.columns.some(({ collation }) => isNondeterministic(session.catalog, collation))
  )
    throw new DbError(
      'feature_not_supported',
      `nondeterministic collations are not supported for keys of ${replication} tables`,
      {
        hint: 'Store the key in lower case, or use a consensus table.',
      },
    )
  const isAvailable = replication === 'consensus'
  const mayUseLabels = session.database.store.versionGate.allows(since.newDefinitions)
  return { ...info, columns: withLayouts(session.catalog, info, isAvailable, mayUseLabels) }
}

/** Returns 2 if that version selects another index method than the first release's. */
function versionOf(table: RelationDescriptor, method: string, columns: readonly IndexColumn[]): 2 | undefined {
  // Hash indexes remain B-trees on quorum and local tables.
  if (method === 'hash' && !supports(table, 'rewrite')) return undefined
  const changes = (column: IndexColumn): boolean =>
    indexDefiners.of({ method, version: 2, columns: [column] }) !== indexDefiners.of({ method, columns: [column] })
  return columns.some(changes) ? 2 : undefined
}

function checkClassOptions(method: string, column: IndexColumn, options: readonly string[]): void {
  if (options.length === 0) return
  const parameters = indexDefiners.of({ method, columns: [column] }).classParameters?.(method)
  if (parameters === undefined)
    throw new DbError(
      'invalid_parameter_value',
      `operator class ${operatorClassByOid(column.opclass)?.name} has no options`,
    )
  checkParameters(options, parameters)
}

/** An index column from its parse node. */
export function writtenColumn(session: DdlContext, table: RelationDescriptor, p: any, method: string): IndexColumn {
  const nulls =
    p.nulls_ordering === 'SORTBY_NULLS_FIRST' ? true : p.nulls_ordering === 'SORTBY_NULLS_LAST' ? false : undefined
  const common = {
    opclass: p.opclass === undefined ? undefined : nameParts(p.opclass).at(-1),
    collation: p.collation === undefined ? undefined : nameParts(p.collation).at(-1),
    descending: p.ordering === 'SORTBY_DESC',
    nullsFirst: nulls,
    method,
  }
  if (p.name) {
    const column = indexColumn(session, table, { ...common, column: columnNamed(table, p.name, true).number })
    checkClassOptions(method, column, optionsOf({ options: p.opclassopts }))
    return column
  }
  const expr = stripped(
    session,
    bindExpr(tableScope(contextOf(session, session.latestStatement.text), table, 'index'), p.expr),
  )
  refuseSubqueries(expr, 'INDEX')
  refuseSystemColumns(expr, 'INDEX')
  requireImmutable(contextOf(session), expr, 'functions in index expression must be marked IMMUTABLE')
  if (expr.kind === 'var' && expr.column === 0)
    throw new DbError('feature_not_supported', 'an index on a whole row is not supported', {
      hint: 'List its columns.',
    })
  if (expr.kind === 'var') return indexColumn(session, table, { ...common, column: expr.column })
  const name = figureName(p.expr)
  return indexColumn(session, table, { ...common, expr, name: name === '?column?' ? undefined : name })
}
