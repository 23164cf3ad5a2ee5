/** INSERT, UPDATE and DELETE: the rows to write as a plan, and the writer of the target table. */

import { DbError, getOrInsert, knobs, storageOfKey } from '../../../base/index.ts'
import { rowExclusive } from '../../../transaction/index.ts'
import { coerce } from '../../bind/coerce.ts'
import { relationEntry } from '../../bind/from.ts'
import { defaultOf } from '../../bind/modify.ts'
import { conjuncts, rowKey, rowPresence, tableOidColumn } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { byReferencedTable } from '../../catalog/descriptor-indexes.ts'
import type { IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { isNotNull, rejectsNull } from '../../catalog/not-null.ts'
import { isPublished } from '../../catalog/publications.ts'
import type { WriterOf } from '../../execute/constraints/foreign-keys.ts'
import { closeTransitions } from '../../execute/constraints/transition-tables.ts'
import { keeperFromBelow } from '../../execute/constraints/triggers.ts'
import type { Execution } from '../../execute/execution.ts'
import { oncePerRow } from '../../execute/journal.ts'
import type { Recheck } from '../../execute/modify/lock-rows.ts'
import { type ChangeOptions, type ConflictAction, Delete, Insert, Update } from '../../execute/modify/modify.ts'
import { keyColumnsAbove, partitionTest } from '../../execute/modify/partition-router.ts'
import type { RowCopy, RowVersions } from '../../execute/modify/row-versions.ts'
import type { CompiledIndex, RowWriter } from '../../execute/modify/row-writer.ts'
import type { CompiledCheck } from '../../execute/modify/writer-options.ts'
import type { Computation } from '../../execute/operators/basic.ts'
import { BatchedScan } from '../../execute/scan/batched-scan.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import type { IndexAccess, TableAccess } from '../../execute/tables.ts'
import { constantExpression, registerExpression } from '../../execute/vector/term.ts'
import { type VersionRegisters, xmaxColumn, xminColumn } from '../../execute/version-columns.ts'
import type { Expr, Modify, Query, Target } from '../../query.ts'
import { generatesUniqueValues } from '../cluster-planning.ts'
import { type Compiled, compile, typeOf } from '../expressions/compile.ts'
import { exprText } from '../expressions/expr-text.ts'
import { indexPlanners } from '../index-planner.ts'
import { condition, Rel, setRel } from '../joins/rel.ts'
import { compileAll } from '../paths/access-path.ts'
import { byStorage, type Member, membersOf, ownColumns } from '../paths/members.ts'
import { keyCompiler } from '../paths/partition-key.ts'
import { lockList } from '../plan.ts'
import { type Planned, planFrom, planSets } from '../plan-query.ts'
import { policyColumns, replacingRules, rowRules } from '../row-security.ts'
import { type PlanBuilder, PlanScope } from '../scope.ts'
import { requireModifiable, tablePlanners } from '../table-planner.ts'
import { addColumns, carriedColumns, slicedColumns } from './carried-columns.ts'
import { drawnAhead } from './drawn-columns.ts'
import { compileExclusion } from './exclusion-plan.ts'
import { conflictIn, type InsertInto, memberChange, partitionInsert } from './member-change-plan.ts'
import { planInsteadOf } from './plan-instead-of.ts'
import { planMerge } from './plan-merge.ts'
import { compileTriggers, keepingTriggers } from './plan-triggers.ts'

export function planModify(scope: PlanScope): Planned {
  const modify = scope.query.modify!
  const relation = scope.builder.context.names.catalog.relationOf(modify.relation)
  if (relation.relkind === 'v') return planInsteadOf(scope, modify, relation)
  const access = scope.builder.tableAccess(modify.relation)
  requireModifiable(access.descriptor, scope.query)
  if (modify.merge !== undefined) return planMerge(scope, modify, access)
  return scope.query.command === 'insert' ? planInsert(scope, modify, access) : planChange(scope, modify, access)
}

/** Compiled indexes, checks and generated columns of a table whose columns stand in the scope's entry. */
export function makeWriter(scope: PlanScope, entry: number, access: TableAccess): RowWriter {
  const { descriptor } = access
  const registers = descriptor.columns.map((c) => scope.register(entry, c.number))
  const on = (e: Expr): Compiled => compile(scope, retarget(e, entry))
  const check = (name: string, e: Expr): CompiledCheck => {
    const expression = on(e)
    return { name, test: oncePerRow(expression), expression }
  }
  const compiled = (index: IndexAccess): CompiledIndex => {
    const exprs = index.info.columns.map((c) => (c.column > 0 ? undefined : on(c.expr!)))
    const predicate = index.info.predicate === undefined ? undefined : on(index.info.predicate)
    const computed = [...exprs, predicate].filter((one) => one !== undefined)
    const columns = index.info.columns.map(({ column }, i) => exprs[i] ?? registerExpression(registers[column - 1]))
    return {
      access: index,
      exprs: exprs.map((one) => one && oncePerRow(one)),
      text: (i) => exprText(scope, retarget(index.info.columns[i].expr!, entry), true),
      predicate: predicate && oncePerRow(predicate),
      vectors: computed.every(({ term }) => term !== undefined) ? { columns, predicate } : undefined,
      needsRegisters: computed.length > 0,
      inputs: indexInputs(index.info),
      suspends: computed.some(({ suspends }) => suspends),
    }
  }
  const isReplica = scope.builder.context.replicated !== undefined
  const isWritten = ({ info }: IndexAccess): boolean => !isReplica || info.build !== 'queued'
  const indexes = access.indexes.filter(isWritten).map(compiled)
  const exclusions = access.exclusions.map((index) => compileExclusion(scope, descriptor, compiled(index)))
  const batchRows = Math.min(knobs.minWriteBatchRows, scope.builder.pace)
  // A row may have thousands of entries, or is compared with many centroids.
  if (access.unordered.length > 0) scope.builder.slowDown(16)
  const unordered = access.unordered
    .filter(isWritten)
    .map((index) => indexPlanners.of(index.info).writer!(compiled(index), scope))
  const checks = [
    ...descriptor.columns
      .filter((c) => c.virtual && (isReplica ? c.notNull : rejectsNull(c)))
      .map((c) => ({ ...check(c.name, isNotNull(c)), isNotNull: true })),
    ...descriptor.constraints
      .filter((c) => c.type === 'c' && !c.notEnforced && (c.validated || !isReplica))
      .map((c) => check(c.name, c.check!)),
  ]
  const generated = descriptor.columns
    .filter((c) => !c.dropped && c.generated !== undefined)
    .map((c) => {
      const expression = c.virtual ? undefined : on(converted(scope, c.generated!, c.type, c.typmod))
      const value = expression === undefined ? () => null : oncePerRow(expression)
      return {
        column: c.number,
        value,
        expression: expression ?? constantExpression(null),
        inputs: inputsOf(c.generated!),
      }
    })
  const triggers = compileTriggers(scope.builder, descriptor)
  const { context } = scope.builder
  const belongs = partitionTest(context.names.catalog, descriptor, context.types, keyCompiler(scope.builder))
  const tableoid = registerOf(scope, entry, tableOidColumn)
  const options = {
    access,
    registers,
    tableoid,
    indexes,
    unordered,
    exclusions,
    checks,
    generated,
    triggers,
    belongs,
    partitionColumns: belongs && keyColumnsAbove(context.names.catalog, descriptor),
    batchRows,
    isReplica,
    isRecorded: !scope.builder.copiesRows && isPublished(context.names.catalog, descriptor),
    policyColumns: policyColumns(scope, descriptor),
  }
  return tablePlanners.of(descriptor).writer(options, context.names.catalog, scope.query)
}

export function inputsOf(expr: Expr): number[] {
  const columns = new Set<number>()
  addColumns(expr, columns)
  return [...columns]
}

function indexInputs({ columns, include, predicate }: IndexInfo): number[] {
  const keys = columns.flatMap(({ column, expr }) => (column > 0 ? [column] : inputsOf(expr!)))
  return [...keys, ...include, ...(predicate === undefined ? [] : inputsOf(predicate))]
}

function converted(scope: PlanScope, e: Expr, type: number, typmod: number): Expr {
  return e.type === type ? e : coerce(scope.builder.context, e, type, typmod, 'assignment')
}

/** Stored expressions of a table read entry 0; here the table may stand elsewhere. */
export function retarget(e: Expr, entry: number): Expr {
  if (entry === 0) return e
  return JSON.parse(JSON.stringify(e), (key, value) => (key === 'entry' && typeof value === 'number' ? entry : value))
}

/** A writer of a table apart from any query: for cascading actions and COPY. */
export function standaloneWriter(
  builder: PlanBuilder,
  relation: RelationDescriptor,
): { writer: RowWriter; scope: PlanScope } {
  const query: Query = { ...emptyQuery(), entries: [relationEntry(relation, undefined)] }
  const scope = new PlanScope(builder, query, undefined)
  const access = builder.tableAccess(relation.oid)
  return { writer: makeWriter(scope, 0, access), scope }
}

export function writerOf(scope: PlanScope): WriterOf {
  const { catalog } = scope.builder.context.names
  const made = new Map<number, RowWriter>()
  const of = (table: number): RowWriter => {
    return getOrInsert(made, table, () => standaloneWriter(scope.builder, catalog.relationOf(table)).writer)
  }
  let locked: number[] | undefined
  const isLocked = (table: number): boolean => {
    locked ??= lockList(scope.query, catalog).locks.flatMap(({ key, mode }) =>
      mode === rowExclusive ? Number(key) : [],
    )
    return locked.includes(table)
  }
  return Object.assign(of, { isLocked, catalog })
}

/** Compiles a writer, with an unused builder, for a running execution. Its registers follow those of the plan. */
export function lateWriter(builder: PlanBuilder, x: Execution, relation: RelationDescriptor): RowWriter {
  builder.registers = x.r.length
  builder.running = x
  const { writer } = standaloneWriter(builder, relation)
  x.r.length = builder.registers
  for (const reset of builder.resets) reset(x)
  // The plan closes transition tables only if it expected some.
  if (builder.keepsTransitions) x.session.block.tx!.onEnd(() => closeTransitions(x))
  return writer
}

/** Writers of tables that cascading may reach must be made while planning: their registers belong to the plan. */
export function prepareCascades(scope: PlanScope, of: (table: number) => RowWriter, table: number): void {
  const { catalog } = scope.builder.context.names
  const seen = new Set<number>([])
  const visit = (oid: number): void => {
    for (const child of catalog.find('relation', byReferencedTable, [oid])) {
      if (seen.has(child.oid)) continue
      if (child.constraints.some((c) => c.type === 'f' && c.foreign!.table === oid)) {
        seen.add(child.oid)
        of(child.oid)
        visit(child.oid)
      }
    }
  }
  visit(table)
}

/** The table that a statement changes, and those that inherit from it: foreign keys refer to each by itself. */
export function withKeysOfTheirOwn(
  { descriptor }: TableAccess,
  members: readonly Member[] | undefined,
): RelationDescriptor[] {
  const heirs = (members ?? []).filter((m) => m.numbers !== undefined)
  return [descriptor, ...heirs.map((m) => m.access.descriptor)]
}

export function returningOf(
  scope: PlanScope,
  returning: readonly Target[] | undefined,
  targetRegister = (column: number): number => scope.register(scope.query.modify!.target, column),
): { computations: Computation[] | undefined; outputs: number[]; versions?: RowVersions; returned?: Set<number> } {
  if (returning === undefined) return { computations: undefined, outputs: [] }
  const computations: Computation[] = []
  const { entries, command } = scope.query
  const hasVersions = entries.some((e) => e.kind === 'returned')
  for (const [i, e] of entries.entries()) if (e.kind === 'returned') setRel(scope, i, new Rel(scope, i, -1))
  const outputs = returning.map((t) => {
    const c = compile(scope, t.expr)
    if (c.register !== undefined && !hasVersions && command !== 'merge') return c.register
    const register = scope.builder.allocate(typeOf(scope, t.expr.type))
    computations.push({ eval: c.eval, register, uses: c.uses, suspends: c.suspends })
    return register
  })
  const copyOf = (version: keyof RowVersions): RowCopy => {
    const source = scope.sources[entries.findIndex((e) => e.kind === 'returned' && e.holds === version)]
    const read = source?.kind === 'registers' ? [...source.byColumn] : []
    return read.map(([column, to]) => ({ to, from: column === rowPresence ? undefined : targetRegister(column) }))
  }
  const versions = hasVersions ? { old: copyOf('old'), new: copyOf('new') } : undefined
  const returned = new Set(versions?.new.flatMap(({ from }) => from ?? []))
  addReturnedUses(returned, { computations, outputs, versions })
  return { computations, outputs, versions, returned }
}

/** See `ModifyOptions.hasEffects`. The answer is final once the statement is planned. */
export function effectsOf({ builder }: PlanScope): () => boolean {
  return () => builder.calls.effects > 0 || builder.callsVolatileRoutine
}

/** Adds the registers that RETURNING needs from the input. */
export function addReturnedUses(
  uses: Set<number>,
  { computations = [], outputs, versions }: ReturnType<typeof returningOf>,
): void {
  for (const register of [...outputs, ...computations.flatMap((c) => [...c.uses])]) uses.add(register)
  for (const { from } of versions?.old ?? []) if (from !== undefined) uses.add(from)
}

/** The value of a column an INSERT does not mention. */
export function compileDefault(scope: PlanScope, access: TableAccess, column: number): Compiled | undefined {
  const c = access.descriptor.columns[column - 1]
  if (c.dropped || c.generated !== undefined) return undefined
  return compile(scope, converted(scope, defaultOf(scope.builder.context, c), c.type, c.typmod))
}

function planInsert(scope: PlanScope, modify: Modify, access: TableAccess): Planned {
  const from = planFrom(scope)
  const { targets, hasSrf } = scope.query
  const exprs = targets.map((t) => t.expr)
  const source = hasSrf ? planSets(scope, from.operator, exprs) : from.operator
  const isLong = from.rows >= knobs.minBulkInsertRows
  const isInputVolatile = scope.builder.callsVolatile
  setRel(scope, modify.target, new Rel(scope, modify.target, -1))
  const uses = new Set<number>()
  const byColumn = new Map<number, Compiled>()
  targets.forEach((t, i) => {
    const c = compile(scope, t.expr)
    for (const u of c.uses) uses.add(u)
    byColumn.set(modify.columns[i], c)
  })
  const given = access.descriptor.columns.map((c) => byColumn.get(c.number) ?? compileDefault(scope, access, c.number))
  const of = writerOf(scope)
  if (modify.conflict?.action === 'update') prepareCascades(scope, of, modify.relation)
  const conflict = modify.conflict === undefined ? undefined : planConflict(scope, modify, access.descriptor)
  const { computations, outputs, versions, returned } = returningOf(scope, modify.returning)
  const checks = viewChecks(scope, modify)
  const key = registerOf(scope, modify.target, rowKey)
  const policies = rowRules(scope, access.descriptor, 'a')
  const replacing = replacingRules(scope, access.descriptor)
  const tableoid = registerOf(scope, modify.target, tableOidColumn)
  const keeper = keepingTriggers(scope.builder, access.descriptor)
  const sourceOf = (column: number): Expr =>
    targets[modify.columns.indexOf(column)]?.expr ??
    defaultOf(scope.builder.context, access.descriptor.columns[column - 1])
  const { builder } = scope
  const hasEffects = effectsOf(scope)
  // The statement's own values are drawn row by row, so only its input may not run ahead of a sequence.
  const mayRunAhead = (): boolean =>
    isInputVolatile ? !builder.isOrderVisible() : !hasEffects() && !builder.hasLockingClause
  const mayDraw = isLong && !isInputVolatile && !hasEffects() && !hasWritingCte(scope)
  const inserted = { input: source, row: given }
  const { input, row } = mayDraw ? drawnAhead(scope, access.descriptor, inserted) : inserted
  for (const one of row) if (one?.register !== undefined) uses.add(one.register)
  const values = row.map((one) => one?.eval)
  const hasGeneratedKey = access.keyColumns.some((column) => generatesUniqueValues(scope, sourceOf(column)))
  const expressions = isLong ? row : undefined
  const mayCollect = isLong && !hasWritingCte(scope) ? mayRunAhead : undefined
  const insertInto: InsertInto = (table, own) => {
    const writer = makeWriter(scope, modify.target, table)
    return new Insert(input, {
      writer,
      triggers: writer.options.triggers,
      checks,
      policies,
      tableoid,
      rowKey: key,
      ...versionRegisters(scope),
      writerOf: of,
      keeper,
      returning: computations,
      versions,
      returned,
      hasEffects,
      rowRegisters: writer.options.registers,
      uses,
      values: own,
      expressions,
      mayCollect,
      // In a cluster, claiming a tail takes a round trip for each table partition.
      appends: table === access || !builder.clustered,
      conflict: conflict === undefined ? undefined : conflictIn(scope.builder.context.names.catalog, table, conflict),
      conflictDecoder: conflict?.update && table === access ? conflictDecoder(scope, modify, writer) : undefined,
      replacing,
      hasGeneratedKey: hasGeneratedKey && writer.options.triggers === undefined,
    })
  }
  const operator =
    access.descriptor.partitioning === undefined
      ? insertInto(access, values)
      : partitionInsert(scope, access, input, {
          values,
          expressions,
          mayCollect,
          uses,
          returning: computations,
          returned,
          insertInto,
          conflict,
        })
  return { operator, outputs, rows: from.rows }
}

/** Reading its rows ahead would write and lock ahead. */
function hasWritingCte({ query, parent }: PlanScope): boolean {
  return query.ctes.some((cte) => cte.query.modify !== undefined) || (parent !== undefined && hasWritingCte(parent))
}

function conflictDecoder({ builder }: PlanScope, modify: Modify, writer: RowWriter): RowDecoder | undefined {
  const { access } = writer.options
  const carried = () => carriedColumns(builder.context.names.catalog, modify, access, modify.conflict!.columns)
  const sliced = slicedColumns(writer, carried)
  const columns = access.descriptor.columns.filter((c) => !c.dropped)
  return sliced && RowDecoder.into(access, new Map(columns.map(({ number }) => [number, number - 1])), sliced)
}

function planConflict(scope: PlanScope, modify: Modify, table: RelationDescriptor): ConflictAction {
  const c = modify.conflict!
  const entry = scope.entry(c.excluded)
  const excluded = entry.columns.map((_, i) => scope.register(c.excluded, i + 1))
  const expressions = c.values.map((e) => compile(scope, e))
  return {
    indexes: c.indexes.length === 0 ? undefined : new Set(c.indexes),
    update: c.action === 'update',
    columns: c.columns,
    values: expressions.map((one) => one.eval),
    expressions,
    where: c.where === undefined ? undefined : compile(scope, c.where),
    excluded,
    found: c.action === 'update' ? rowRules(scope, table, 'w', 'conflict') : undefined,
    policies: c.action === 'update' ? rowRules(scope, table, 'w') : undefined,
  }
}

function planChange(scope: PlanScope, modify: Modify, access: TableAccess): Planned {
  const { query } = scope
  const key = scope.register(modify.target, rowKey)
  const registers = access.descriptor.columns
    .filter((c) => !c.dropped)
    .map((c) => scope.register(modify.target, c.number))
  const { catalog } = scope.builder.context.names
  const hasMembers = access.descriptor.partitioning !== undefined || access.descriptor.heirs !== undefined
  const carried = () => carriedColumns(catalog, query, access, query.command === 'update' ? modify.columns : undefined)
  if (!hasMembers && !isPublished(catalog, access.descriptor))
    scope.carried = { entry: modify.target, columns: carried }
  const from = planFrom(scope)
  const uses = new Set([key, ...registers])
  const expressions = query.targets.map((t) => compile(scope, t.expr))
  for (const one of expressions) for (const u of one.uses) uses.add(u)
  const values = expressions.map((one) => one.eval)
  const recheck = recheckOf(scope, modify.target, access)
  const of = writerOf(scope)
  const members = membersOf(scope, modify.target)
  for (const { oid } of withKeysOfTheirOwn(access, members)) prepareCascades(scope, of, oid)
  const { computations, outputs, versions, returned } = returningOf(scope, modify.returning)
  addReturnedUses(uses, { computations, outputs, versions })
  const checks = viewChecks(scope, modify)
  const { columns } = modify
  const policies = query.command === 'update' ? rowRules(scope, access.descriptor, 'w') : undefined
  const tableoid = registerOf(scope, modify.target, tableOidColumn)
  const keeper = keepingTriggers(scope.builder, access.descriptor)
  const options = (writer: RowWriter, row = writer.options.registers): ChangeOptions => ({
    writer,
    triggers: writer.options.triggers,
    checks,
    policies,
    tableoid,
    rowKey: key,
    ...versionRegisters(scope),
    writerOf: of,
    keeper,
    returning: computations,
    versions,
    returned,
    hasEffects: effectsOf(scope),
    rowRegisters: row,
    uses,
    key,
    recheck,
    columns,
    values,
    expressions,
    expectedRows: from.rows,
  })
  const own = () => options(makeWriter(scope, modify.target, access))
  const { command } = query
  if (command !== 'update' && command !== 'delete')
    throw new DbError('internal_error', `${command} does not change rows`)
  if (members !== undefined) {
    const optionsFor = ({ access: table, numbers }: Member): ChangeOptions => {
      if (numbers === undefined) return options(makeWriter(scope, modify.target, table))
      const row = numbers.map((n) => scope.register(modify.target, n))
      // What heirs have more of comes from the scans, too.
      for (const r of row) uses.add(r)
      const { writer } = standaloneWriter(scope.builder, table.descriptor)
      const positions = access.descriptor.columns.map((c) => numbers.indexOf(c.number))
      return {
        ...options(writer, row),
        keeper: keeper && keeperFromBelow(keeper, positions),
        columns: ownColumns(numbers, columns),
      }
    }
    const operator = memberChange(scope, access, members, from.operator, command, own(), optionsFor)
    return { operator, outputs, rows: from.rows }
  }
  const change = own()
  if (scope.carried !== undefined) scope.carried.isUnread = command === 'delete' && change.writer.deletesByKey
  // Joins and sorts keep their rows as vectors, which hold no slices.
  if (scope.carried !== undefined && command === 'update' && from.operator instanceof BatchedScan)
    from.operator.copiedColumns = slicedColumns(change.writer, carried)
  const operator = command === 'update' ? new Update(from.operator, change) : new Delete(from.operator, change)
  return { operator, outputs, rows: from.rows }
}

/** The register of a written row's system column, when something reads it. */
export function registerOf(scope: PlanScope, entry: number, column: number): number | undefined {
  const source = scope.source(entry)
  return source.kind === 'registers' ? source.byColumn.get(column) : undefined
}

export function versionRegisters(scope: PlanScope): VersionRegisters {
  const { target } = scope.query.modify!
  return { xmin: registerOf(scope, target, xminColumn), xmax: registerOf(scope, target, xmaxColumn) }
}

export function viewChecks(scope: PlanScope, { checks }: Modify): ChangeOptions['checks'] {
  return checks?.map((c) => ({ view: c.view, test: compile(scope, c.test).eval }))
}

/** How a row of an entry is looked at again after its lock was waited for. */
export function recheckOf(scope: PlanScope, entry: number, access: TableAccess): Recheck {
  const { query } = scope
  const only = query.from.length === 1 && query.from[0].kind === 'entry' && scope.parent === undefined
  const parts = [...scope.policies, ...conjuncts(query.where)]
  const conditions = parts.map((e) => condition(scope, e))
  const single = only && !conditions.some((c) => c.hasSublink)
  if (!single) scope.builder.reruns = true
  scope.builder.locksRows = true
  const members = membersOf(scope, entry)
  const tables = members && byStorage(members)
  const decoders = new Map<TableAccess, RowDecoder>()
  const tableOf = (key: Uint8Array) => tables?.get(storageOfKey(key))?.seen ?? access
  return {
    single,
    table: tableOf,
    xmin: () => registerOf(scope, entry, xminColumn),
    condition: single && conditions.length > 0 ? compileAll(conditions).eval : undefined,
    decoder: (key) => {
      const table = tableOf(key)
      return getOrInsert(decoders, table, () => {
        const source = scope.source(entry)
        return RowDecoder.into(table, source.kind === 'registers' ? source.byColumn : new Map())
      })
    },
  }
}
