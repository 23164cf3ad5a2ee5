/** Views, materialized views, CREATE TABLE AS and SELECT INTO. */

import type { ExecuteStmt } from '@pgsql/types'
import { DbError, END, ROW, type Step, type Steps, YIELD } from '../../base/index.ts'
import { exclusive } from '../../transaction/index.ts'
import { commonCollation, typeCollation } from '../bind/collation.ts'
import { type BindContext, ParameterTypes } from '../bind/context.ts'
import { usesOf } from '../bind/dependencies.ts'
import { bindSelectNode } from '../bind/select.ts'
import { formatType } from '../bind/type-name.ts'
import { checkOption, ownObstacle } from '../bind/view-target.ts'
import { collationName, defaultCollation, sameOrder } from '../catalog/collations.ts'
import type { Column, RelationDescriptor } from '../catalog/descriptors.ts'
import { awaited, relay } from '../execute/awaited.ts'
import { runChecks } from '../execute/constraints/checks.ts'
import { Execution, suspended } from '../execute/execution.ts'
import { MovableRun } from '../execute/operators/movable.ts'
import { type Batch, RenamedBatch } from '../execute/vector/batch.ts'
import type { Node } from '../parse/parser.ts'
import { locksFor } from '../plan/partition-reach.ts'
import { lockList, makePlan } from '../plan/plan.ts'
import type { Query, Target } from '../query.ts'
import type { Variables } from '../session/modules.ts'
import { relyOnWritten } from '../session/portals/plan-locks.ts'
import { asOwner } from '../session/restricted.ts'
import { executed } from '../session/statements/execute-arguments.ts'
import { textOid, unknownOid } from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import { initialAcl } from './access/grants.ts'
import { requireRelationOwner } from './access/privileges.ts'
import {
  type Command,
  type CommandTable,
  contextOf,
  createRowType,
  type DdlContext,
  isTemporary,
  lockRelation,
  openRelation,
  relationSchema,
  requireFree,
} from './context.ts'
import { refuseWritingView } from './definition-rules.ts'
import { insertRow, writerFor } from './index/indexes.ts'
import { requireUnused } from './relation-in-use.ts'
import { checkParameters, optionsOf } from './storage-parameters.ts'
import { BatchSteps, batchSink } from './stored-batches.ts'
import { columnType, stripped } from './table/columns.ts'
import { saved } from './table/constraints.ts'
import { replacedStoragesOf } from './table/older-snapshots.ts'
import { refitRows, renewHolders } from './table/stored-rows.ts'
import { emptyTable, newTable } from './table/tables.ts'
import { sharedTableHooks, storageReplaced, tableCreated, tableDefiners } from './table-hooks.ts'
import { type RowSink, ViewDifference } from './view-difference.ts'
import { refreshInPlace } from './view-refresh.ts'

export const viewCommands: CommandTable = {
  ViewStmt: { transactional: 'inside', writes: true, run: createView },
  CreateTableAsStmt: { transactional: 'inside', writes: true, run: createTableAs },
  RefreshMatViewStmt: { transactional: 'inside', writes: true, run: refresh },
}

function bindQuery(
  session: DdlContext,
  { node, text, parameters }: Source,
  transitions?: BindContext['transitions'],
): Query {
  const context = { ...session.bindContext(text, parameters), transitions }
  const query = bindSelectNode(context, undefined, node, true)
  return stripped(session, query)
}

/** A query as it was sent, or as it was prepared, with its parameters. */
interface Source {
  readonly node: Node
  readonly text: string
  readonly parameters: ParameterTypes
  readonly values: readonly Value[]
}

const none: Variables = { parameters: new ParameterTypes([], false), values: [] }

function sent(node: Node, text: string, variables = none): Source {
  return { node, text, ...variables }
}

/** The query that CREATE TABLE AS EXECUTE names. */
function* prepared(session: DdlContext, execute: ExecuteStmt): Generator<Step, Source, void> {
  const { statement, values } = yield* executed(session, execute)
  const { node, text, parameterTypes } = statement
  if (node === undefined || !('SelectStmt' in node))
    throw new DbError('wrong_object_type', 'prepared statement is not a SELECT')
  return { node, text, parameters: new ParameterTypes(parameterTypes.map((t) => t.oid)), values }
}

function outputs(query: Query): Target[] {
  return query.targets.filter((t) => !t.junk)
}

/** Columns of the query's outputs, renamed as written. */
function columnsOf(session: DdlContext, query: Query, names: readonly string[], tooMany: string): Column[] {
  const targets = outputs(query)
  if (names.length > targets.length) throw new DbError('syntax_error', tooMany)
  const context = contextOf(session)
  const columns = targets.map((t, i): Column => {
    const type = t.expr.type === unknownOid ? textOid : t.expr.type
    const name = names[i] ?? t.name
    columnType(session, name, type)
    return {
      number: i + 1,
      name,
      type,
      typmod: t.expr.typmod,
      notNull: false,
      dropped: false,
      collation: typeCollation(context, type) && commonCollation(context, { query, parent: undefined }, [t.expr]),
    }
  })
  const seen = new Set<string>()
  for (const c of columns) {
    if (seen.has(c.name)) throw new DbError('duplicate_column', `column "${c.name}" specified more than once`)
    seen.add(c.name)
  }
  return columns
}

function* createView(session: DdlContext, node: any, text: string): Command {
  const tag = 'CREATE VIEW'
  const name: string = node.view.relname
  const query = bindQuery(session, sent(node.query, text))
  const temporary = isTemporary(session, node.view) || readsTemporary(session, query)
  if (temporary && !isTemporary(session, node.view)) session.notice(`view "${name}" will be a temporary view`)
  const schema = relationSchema(session, node.view, temporary)
  const option = { LOCAL_CHECK_OPTION: 'local', CASCADED_CHECK_OPTION: 'cascaded' }[node.withCheckOption as string]
  const options = [...optionsOf(node), ...(option === undefined ? [] : [`check_option=${option}`])]
  checkParameters(options, 'view')
  refuseWritingView(query, false)
  const aliases = ((node.aliases ?? []) as any[]).map((a) => a.String.sval)
  const columns = columnsOf(session, query, aliases, 'CREATE VIEW specifies more column names than columns')
  const before = session.catalog.relationNamed(schema.oid, name)
  if (before !== undefined) {
    if (!node.replace) throw new DbError('duplicate_table', `relation "${name}" already exists`)
    if (before.relkind !== 'v') throw new DbError('wrong_object_type', `"${name}" is not a view`)
    requireRelationOwner(session, before)
    yield* lockRelation(session, before.oid)
    checkReplace(session, before, columns)
    // Defaults and rights of its columns stay.
    const kept = columns.map((c, i) => before.columns[i] ?? c)
    saveView(session, { ...before, columns: kept, view: query, options: options.length > 0 ? options : undefined })
    if (kept.length > before.columns.length) {
      refitRows(session, before.oid)
      yield* renewHolders(session, before.oid)
    }
    return { tag }
  }
  requireFree(session, schema.oid, name)
  const oid = session.newOid()
  const rowType = createRowType(session, oid, schema.oid, name)
  saveView(session, {
    kind: 'relation',
    oid,
    name,
    owner: session.role,
    schema: schema.oid,
    relkind: 'v',
    acl: initialAcl(session, schema.oid, 'relation'),
    persistence: temporary ? 't' : 'p',
    columns,
    storage: 0,
    layouts: [],
    constraints: [],
    indexes: [],
    rowType,
    view: query,
    options: options.length > 0 ? options : undefined,
    session: temporary ? session.processId : undefined,
  })
  return { tag }
}

export function saveView(session: DdlContext, view: RelationDescriptor): void {
  const reason = checkOption(view) === 'NONE' ? undefined : ownObstacle(session.catalog, view)
  if (reason !== undefined)
    throw new DbError('feature_not_supported', 'WITH CHECK OPTION is supported only on automatically updatable views', {
      hint: reason,
    })
  saved(session, view)
}

/** A view lives no longer than what it reads. */
function readsTemporary(session: DdlContext, query: Query): boolean {
  return [...usesOf(query, undefined).relations.keys()].some(
    (oid) => session.catalog.relation(oid)?.persistence === 't',
  )
}

function checkReplace(session: DdlContext, before: RelationDescriptor, columns: readonly Column[]): void {
  if (columns.length < before.columns.length)
    throw new DbError('invalid_table_definition', 'cannot drop columns from view')
  before.columns.forEach((c, i) => {
    if (columns[i].name !== c.name)
      throw new DbError(
        'invalid_table_definition',
        `cannot change name of view column "${c.name}" to "${columns[i].name}"`,
        { hint: 'Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.' },
      )
    if (columns[i].type !== c.type || columns[i].typmod !== c.typmod) {
      const context = contextOf(session)
      throw new DbError(
        'invalid_table_definition',
        `cannot change data type of view column "${c.name}" from ${formatType(context, c.type, c.typmod)} to ${formatType(context, columns[i].type, columns[i].typmod)}`,
      )
    }
    if (!sameOrder(c.collation, columns[i].collation)) {
      const [from, to] = [c, columns[i]].map(({ collation }) =>
        collationName(session.catalog, collation || defaultCollation),
      )
      throw new DbError(
        'invalid_table_definition',
        `cannot change collation of view column "${c.name}" from "${from}" to "${to}"`,
      )
    }
  })
}

function* createTableAs(session: DdlContext, node: any, text: string, bound?: Variables): Command {
  const { into } = node
  const materialized = node.objtype === 'OBJECT_MATVIEW'
  const what = materialized ? 'CREATE MATERIALIZED VIEW' : 'CREATE TABLE AS'
  const temporary = isTemporary(session, into.rel)
  const schema = relationSchema(session, into.rel, temporary)
  const name: string = into.rel.relname
  if (session.catalog.relationNamed(schema.oid, name) !== undefined) {
    if (!node.if_not_exists) throw new DbError('duplicate_table', `relation "${name}" already exists`)
    session.notice(`relation "${name}" already exists, skipping`, 'NOTICE', { code: 'duplicate_table' })
    return { tag: what }
  }
  requireFree(session, schema.oid, name)
  const { ExecuteStmt: execute } = node.query
  const source =
    execute === undefined
      ? sent(node.query, text, materialized ? none : (bound ?? session.procedures.variables))
      : yield* prepared(session, execute)
  const query = bindQuery(session, source, materialized ? undefined : session.procedures.transitions)
  const columns = columnsOf(
    session,
    query,
    ((into.colNames ?? []) as any[]).map((c) => c.String.sval),
    'too many column names were specified',
  )
  let options: readonly string[] = optionsOf(into)
  const names = columns.map((column) => column.name)
  if (materialized)
    for (const hooks of sharedTableHooks) options = hooks.viewOptions?.(session, query, names, options) ?? options
  checkParameters(options, materialized ? 'materialized view' : 'table')
  const method = tableDefiners.forNew({ relkind: materialized ? 'm' : 'r', options })
  if (!method.capabilities.has('createAs'))
    throw new DbError('feature_not_supported', `CREATE TABLE AS makes no table WITH (replication = ${method.name})`, {
      hint: 'CREATE TABLE first, then INSERT … SELECT.',
    })
  if (materialized && readsTemporary(session, query))
    throw new DbError('feature_not_supported', 'materialized views must not use temporary tables or views')
  if (materialized) refuseWritingView(query, true)
  const oid = session.newOid()
  let table = newTable(session, oid, name, schema.oid, columns, temporary, {
    ...into,
    relation: into.rel,
    oncommit: into.onCommit,
  })
  if (materialized) table = { ...table, relkind: 'm', view: query, unpopulated: into.skipData === true }
  if (options.length > 0) table = { ...table, options }
  if (method.define) table = yield* method.define(session, table)
  table = yield* tableCreated(session, saved(session, table))
  if (materialized && method.refresh) return { tag: what }
  const rows = into.skipData ? 0 : yield* fill(session, table, query, source)
  return { tag: into.skipData ? what : `SELECT ${rows}` }
}

/** Runs the query and writes its rows to the table. A materialized view is filled as its owner, whoever asks. */
export function fill(
  session: DdlContext,
  table: RelationDescriptor,
  query: Query,
  source: Omit<Source, 'node'>,
): Generator<Step, number, void> {
  const write = () => runQuery(session, query, source, () => rowsInto(session, table))
  return table.relkind === 'm' ? asOwner(session, table.owner, write) : write()
}

/** A sink that may also take batches, given the registers of their columns. */
type TableSink = RowSink & { readonly batches?: ((rows: Batch, outputs: readonly number[]) => Steps) | undefined }

function rowsInto(session: DdlContext, table: RelationDescriptor): TableSink {
  const { writer, x } = writerFor(session, table)
  const sink: RowSink = (row) => {
    const key = writer.keyOf(x, row)
    if (!writer.appendable) return relay(session, x, insertRow(writer, x, row, key, undefined))
    if (!writer.append(x, row, key)) writer.put(x, row, key)
    const { backlog } = x.tx.overlay
    return backlog && awaited(session, backlog)
  }
  const write = batchSink(session, x, writer, sink)
  const batches: TableSink['batches'] =
    write && ((rows, outputs) => write(new RenamedBatch(rows, outputs, writer.options.registers)))
  return Object.assign(sink, { batches })
}

/** @param openSink is called once the query has its locks and its snapshot */
function* runQuery(
  session: DdlContext,
  query: Query,
  { text, parameters, values }: Omit<Source, 'node'>,
  openSink: () => TableSink,
): Generator<Step, number, void> {
  parameters.values = values
  const plan = makePlan(session.bindContext(text, parameters), query, session.tables, session.tableRows)
  const planned = session.catalog
  const tx = session.transaction()
  const locks = locksFor(session, tx, plan, values)
  for (const { key, mode } of locks) yield* lockRelation(session, Number(key), mode, planned)
  relyOnWritten(session, plan, locks)
  if (tx.isolation === 'read committed') tx.startStatement('again')
  const sink = openSink()
  const x = new Execution(plan.registers, values, tx, session)
  x.transitions = session.procedures.transitions
  plan.builder.running = x
  session.running = x
  session.systemRows.refresh()
  for (const reset of plan.resets) reset(x)
  const { operator } = plan
  const takesBatches = operator.hasBatches && sink.batches !== undefined && !plan.builder.hasEffects
  const batches = takesBatches ? new BatchSteps(operator, plan.builder.pace) : undefined
  const source = batches ?? operator
  const movable = plan.isMovable ? Object.assign(new MovableRun(x, plan, false), { source }) : undefined
  x.readsAllRows = true
  operator.open(x)
  let rows = 0
  for (;;) {
    x.startSlice()
    let step: Step
    try {
      step = (movable ?? source).next(x)
    } catch (error) {
      if (error !== suspended) throw error
      step = x.suspendedStep
    }
    if (step === END) break
    if (step !== ROW) {
      session.blocker = x.blocker
      yield step
      continue
    }
    const batch = batches?.batch
    const writing = batch === undefined ? sink(plan.outputs.map((o) => x.r[o])) : sink.batches!(batch, plan.outputs)
    if (writing !== undefined) yield* writing
    rows += batch?.count ?? 1
    if (session.sliceSpent) yield YIELD
  }
  yield* runChecks(x)
  movable?.close()
  operator.close(x)
  return rows
}

function* refresh(session: DdlContext, node: any, text: string): Command {
  const view = yield* openRelation(session, node.relation, node.concurrent ? exclusive : undefined, 'm')
  if (view.relkind !== 'm') throw new DbError('wrong_object_type', `"${view.name}" is not a materialized view`)
  yield* requireUnused(session, view, 'REFRESH MATERIALIZED VIEW')
  const method = tableDefiners.of(view)
  if (method.refresh) {
    yield* lockRelation(session, view.oid)
    yield* method.refresh(session, view, node.skipData === true)
    return { tag: 'REFRESH MATERIALIZED VIEW' }
  }
  const access = session.tables.access(session.catalog, view)
  // Without a unique index, which PostgreSQL requires here, `fill` is a bulk load.
  const hasKey = access.indexes.some(({ info }) => info.unique)
  if (node.concurrent && !node.skipData && !view.unpopulated && hasKey) {
    const run = (sink: RowSink) => runQuery(session, view.view!, sent(node, text), () => sink)
    yield* refreshInPlace(session, access, run)
  } else if (!node.skipData && mayReadItself(session, view)) yield* refreshThroughSpool(session, view, sent(node, text))
  else {
    yield* replaceStorage(session, view, node.skipData === true)
    if (!node.skipData) yield* fill(session, session.catalog.relationOf(view.oid), view.view!, sent(node, text))
    // Readers use the old storage until here.
    yield* lockRelation(session, view.oid)
  }
  return { tag: 'REFRESH MATERIALIZED VIEW' }
}

/** A function, a policy or a replaced view can lead a materialized view's query back to it. */
function mayReadItself({ catalog }: DdlContext, view: RelationDescriptor): boolean {
  const below = lockList(view.view!, catalog).locks.map(({ key }) => catalog.relationOf(Number(key)))
  const { functions } = usesOf([view.view, below.map((relation) => relation.view)], undefined)
  return (
    below.some(({ oid, rowSecurity }) => oid === view.oid || rowSecurity) ||
    [...functions].some((oid) => catalog.function(oid) !== undefined)
  )
}

/** Computes the whole result while the view still has its old rows. */
function* refreshThroughSpool(session: DdlContext, view: RelationDescriptor, source: Source): Steps {
  const result = new ViewDifference(session, session.tables.access(session.catalog, view))
  try {
    yield* asOwner(session, view.owner, () => runQuery(session, view.view!, source, () => result.add))
    yield* replaceStorage(session, view, false)
    yield* asOwner(session, view.owner, () => result.replay(rowsInto(session, session.catalog.relationOf(view.oid))))
  } finally {
    result.close()
  }
  yield* lockRelation(session, view.oid)
}

function* replaceStorage(session: DdlContext, view: RelationDescriptor, unpopulated: boolean): Steps {
  emptyTable(session, { ...view, replacedStorages: replacedStoragesOf(view, view), unpopulated }, false)
  yield* storageReplaced(session, [view])
}
