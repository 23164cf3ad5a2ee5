/**
 * ALTER COLUMN … TYPE. Constraints, indexes and their expressions mean what their text means over the new type.
 *
 * Not here: how rows are written anew (table-rewrite.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { baseType, tryCoerce } from '../../bind/coerce.ts'
import { declaredCollation, typeCollation } from '../../bind/collation.ts'
import { bindExpr } from '../../bind/expression.ts'
import { columnsOf } from '../../bind/scope.ts'
import { formatType, resolveTypeName } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import {
  collationName,
  defaultCollation,
  effectiveCollation,
  isNondeterministic,
  sameOrder,
} from '../../catalog/collations.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { withHeirs } from '../../catalog/inheritance.ts'
import { leavesOf, withParts } from '../../catalog/partitions.ts'
import { requireCapability, supports } from '../../catalog/table-traits.ts'
import { deparserOver } from '../../deparse/definitions.ts'
import { deparse } from '../../deparse/expression.ts'
import { referencesTo } from '../../execute/constraints/foreign-keys.ts'
import { operatorClasses } from '../../functions/registry.ts'
import { type Node, parse } from '../../parse/parser.ts'
import { inputsOf } from '../../plan/modify/plan-modify.ts'
import type { Expr } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import {
  bindCondition,
  bindOver,
  columnNamed,
  contextOf,
  type DdlContext,
  lockRelation,
  requireImmutable,
  tableScope,
} from '../context.ts'
import { type CatalogObject, catalogObject, DependencyGraph } from '../dependency/dependency-graph.ts'
import { describeObject } from '../dependency/object-names.ts'
import { columnNames, indexColumn, laidOut } from '../index/indexes.ts'
import { requireUnpublished } from '../publication/publication-dependents.ts'
import { alterSequence } from '../sequences.ts'
import { convertingValues, tableDefiners } from '../table-hooks.ts'
import { convertedText } from '../type/stored-values.ts'
import { columnType, requireIdentityType, stripped } from './columns.ts'
import { requireComparable, saved } from './constraints.ts'
import { requireBuiltinsOnly } from './generated-columns.ts'
import { keepsText, keepsValues } from './kept-values.ts'
import { requireOutsideKey } from './partitions.ts'
import { mayQuery, type RowConversion, withPrecomputedRows } from './precomputed-rows.ts'
import { forgetStatisticsOf, requireOrderForStatistics } from './statistics.ts'
import { refuseSelfHolding, requireNoHolders } from './stored-rows.ts'
import { rewriteWith, rowExpression } from './table-rewrite.ts'
import { requirePeriodType } from './temporal-keys.ts'
import { checkRows } from './validate-constraint.ts'

/** A column as it will be, and what it holds then, by the row as it is now; undefined where the bytes stay. */
interface Retyping {
  readonly column: Column
  readonly value: Expr | undefined
  readonly valuesStay: boolean
  readonly textStays: boolean
}

/** All of one statement at once: each USING reads the old row, and constraints need only make sense of the new one. */
export function* alterTypes(
  session: DdlContext,
  table: RelationDescriptor,
  cmds: readonly any[],
): Generator<Step, void, void> {
  if (table.relkind === 'c') {
    for (const cmd of cmds) alterAttribute(session, session.catalog.relationOf(table.oid), cmd)
    return
  }
  const changes = new Map<number, Retyping>()
  for (const cmd of cmds) {
    const { number, type, typmod } = columnNamed(table, cmd.name)
    const earlier = changes.get(number)?.column
    if (earlier !== undefined && (earlier.type !== type || earlier.typmod !== typmod))
      throw new DbError('feature_not_supported', `cannot alter type of column "${cmd.name}" twice`)
    const change = retyping(session, table, cmd)
    changes.set(number, supports(table, 'rewrite') ? change : inPlace(session, table, change))
    forgetStatisticsOf(session, table, number)
  }
  const computed = [...changes.values()].filter((c) => c.value !== undefined)
  const plans = new Map(computed.map((c) => [c.column.number, rowExpression(session, table, c.value!)]))
  const convert = (values: Value[]): Value[] => {
    const out = [...values]
    for (const [number, plan] of plans) if (!table.columns[number - 1].virtual) out[number - 1] = plan(values)
    return out
  }
  const columns = [...changes.values()].flatMap(({ column, valuesStay }) => {
    const { type, typmod } = table.columns[column.number - 1]
    return valuesStay && type === column.type && typmod === column.typmod ? [] : column
  })
  const widened = [...changes].flatMap(([number, { textStays }]) => (textStays ? number : []))
  const { options } = yield* convertingValues(session, table, {
    kind: 'retyped',
    columns,
    convert,
    widened,
    rewrites: computed.length > 0,
  })
  const apply = (rows: RowConversion): Generator<Step, void, void> => applyTypes(session, table, changes, options, rows)
  if (!computed.some(({ value }) => mayQuery(session, value!))) return yield* apply(convert)
  const after = table.columns.map((c) => changes.get(c.number)?.column ?? c)
  yield* withPrecomputedRows(session, table, after, convert, apply)
}

function* applyTypes(
  session: DdlContext,
  table: RelationDescriptor,
  changes: ReadonlyMap<number, Retyping>,
  options: RelationDescriptor['options'],
  convert: RowConversion,
): Generator<Step, void, void> {
  const computed = [...changes.values()].filter((c) => c.value !== undefined)
  const retyped = { ...retypeDependents(session, table, changes), options }
  const virtual = [...changes.values()].filter(({ column }) => column.virtual)
  for (const { column } of virtual) requireBuiltinsOnly(session, column, column.generated!)
  requireNoHolders(session, table)
  if (computed.length === 0) return void saved(session, retyped)
  // An empty table needs new storage too: an older snapshot would decode its deleted rows as the new types.
  if (table.storage === 0 || table.partitioning !== undefined) return void saved(session, retyped)
  const layout = retyped.columns.filter((c) => !c.dropped).map((c) => c.number)
  const columns = computed.flatMap(({ column, value }) => [column.number, ...inputsOf(value!)])
  const empties = computed.some(({ valuesStay }) => !valuesStay)
  const emptiedStorage = empties ? table.storage : table.emptiedStorage
  yield* rewriteWith(session, table, { ...retyped, layouts: [layout], emptiedStorage }, { convert, columns })
  const now = session.catalog.relationOf(table.oid)
  for (const c of now.constraints)
    if (c.check && c.validated && columnsOf(c.check).some((n) => changes.get(n)?.value))
      yield* checkRows(session, now, c)
}

/** For a table whose rows cannot be rewritten. Throws feature_not_supported unless they need no change. */
function inPlace({ types: { types } }: DdlContext, table: RelationDescriptor, change: Retyping): Retyping {
  const { column, textStays, valuesStay } = change
  const { type, typmod, collation, missing, generated } = table.columns[column.number - 1]
  const isSame = valuesStay && type === column.type && typmod === column.typmod
  const isWider = textStays && !generated && tableDefiners.of(table).readsAs!(types.type(type), types.type(column.type))
  if (!(isSame || isWider) || !sameOrder(collation, column.collation))
    requireCapability(table, 'rewrite', 'this ALTER COLUMN … TYPE')
  return { ...change, column: { ...column, missing }, value: undefined }
}

function targetOf(
  session: DdlContext,
  table: RelationDescriptor,
  cmd: any,
): Pick<Column, 'type' | 'typmod' | 'collation'> {
  const { type, typmod } = resolveTypeName(contextOf(session), cmd.def.ColumnDef.typeName)
  refuseSelfHolding(session, table, type)
  columnType(session, cmd.name, type)
  return {
    type,
    typmod,
    collation: declaredCollation(contextOf(session), type, cmd.def.ColumnDef.collClause?.collname),
  }
}

/** Without what made it fit the old type: a serial that becomes a bigint must not go through an integer. */
function asWritten(e: Expr): Expr {
  if (e.kind === 'const' || !('form' in e) || e.form !== 'implicit') return e
  return asWritten(e.kind === 'func' ? e.args[0] : e.arg)
}

function retyping(session: DdlContext, table: RelationDescriptor, cmd: any): Retyping {
  const column = columnNamed(table, cmd.name)
  const def = cmd.def.ColumnDef
  const context = contextOf(session)
  const target = targetOf(session, table, cmd)
  requireOutsideKey(table, column, 'alter')
  refuseUsers(session, table, column)
  if (table.statisticsObjects?.some(({ columns }) => columns.includes(column.number)))
    requireOrderForStatistics(session, column.name, target.type)
  if (column.generated !== undefined && def.raw_default)
    throw new DbError('invalid_column_definition', 'cannot specify USING when altering type of generated column', {
      detail: `Column "${column.name}" is a generated column.`,
    })
  if (column.identitySequence !== undefined) {
    requireIdentityType(target.type)
    const as = { DefElem: { defname: 'as', arg: { TypeName: def.typeName } } }
    alterSequence(session, session.catalog.relationOf(column.identitySequence), [as])
  }
  const current: Expr = {
    kind: 'var',
    up: 0,
    entry: 0,
    column: column.number,
    type: column.type,
    typmod: column.typmod,
  }
  let expr: Expr | undefined
  if (def.raw_default)
    expr = tryCoerce(
      context,
      bindExpr(tableScope(context, table, 'generated'), def.raw_default),
      target.type,
      target.typmod,
      'assignment',
    )
  else expr = tryCoerce(context, current, target.type, target.typmod, 'assignment')
  if (expr === undefined) {
    throw new DbError(
      'datatype_mismatch',
      `column "${column.name}" cannot be cast automatically to type ${formatType(context, target.type, target.typmod)}`,
      {
        hint: `You might need to specify "USING ${column.name}::${formatType(context, target.type, target.typmod)}".`,
      },
    )
  }
  const refitted = (e: Expr | undefined, what: string): Expr | undefined => {
    if (e === undefined) return undefined
    const converted = tryCoerce(context, asWritten(e), target.type, target.typmod, 'assignment')
    if (converted !== undefined) return stripped(session, converted)
    throw new DbError(
      'datatype_mismatch',
      `${what} for column "${column.name}" cannot be cast automatically to type ${formatType(context, target.type, -1)}`,
    )
  }
  // Checks, index expressions and index predicates may depend on the order.
  const reordered = !sameOrder(
    effectiveCollation(session.catalog, column.collation),
    effectiveCollation(session.catalog, target.collation),
  )
  const rowsStay = !def.raw_default && !reordered && unchangedBytes(session, column, { ...column, ...target })
  const isCast = !def.raw_default || isPlainUsing(session, def.raw_default, { ...column, ...target })
  const valuesStay = isCast && keepsValues(session, column, target)
  // Rows that stay, and the replaced rows of an older snapshot, may be older than the column.
  let missing = rowsStay || valuesStay ? column.missing : undefined
  if (missing !== undefined && !rowsStay)
    missing = convertedText(session, (_, value) => value, baseType(context, target.type), missing)
  const changed: Column = {
    ...column,
    ...target,
    default: refitted(column.default, 'default'),
    generated: refitted(column.generated, 'generation expression'),
    missing,
    storage: undefined,
    compression: undefined,
  }
  return {
    column: changed,
    valuesStay,
    textStays: isCast && keepsText(session, column, target),
    value: rowsStay ? undefined : stripped(session, expr),
  }
}

/** Foreign keys from and to columns must fit their new types, and hold of their values where a table was written anew. */
export function* checkForeignKeys(
  session: DdlContext,
  before: Catalog,
  oid: number,
  names: readonly string[],
): Generator<Step, void, void> {
  const { catalog } = session
  for (const table of withHeirs(catalog, catalog.relationOf(oid)).flatMap((t) => withParts(catalog, t.oid))) {
    const isChanged = (n: number) => names.includes(table.columns[n - 1].name)
    const own = table.constraints.filter((c) => c.type === 'f' && c.columns.some(isChanged))
    const others = referencesTo(catalog, table.oid).filter((r) => r.constraint.foreign!.columns.some(isChanged))
    const rewritten = leavesOf(catalog, table).some((t) => t.storage !== before.relation(t.oid)?.storage)
    for (const { child, constraint } of [...own.map((constraint) => ({ child: table, constraint })), ...others]) {
      requireComparable(session, child, catalog.relationOf(constraint.foreign!.table), constraint)
      if (!rewritten || !constraint.validated) continue
      yield* lockRelation(session, child.oid)
      yield* checkRows(session, session.catalog.relationOf(child.oid), constraint)
    }
  }
}

/** A composite type has no rows of its own; tables that have columns of it stand in the way. */
function alterAttribute(session: DdlContext, type: RelationDescriptor, cmd: any): void {
  const column = columnNamed(type, cmd.name)
  const changed: Column = { ...column, ...targetOf(session, type, cmd) }
  requireNoHolders(session, type)
  refuseUsers(session, type, column)
  saved(session, { ...type, columns: type.columns.map((c) => (c === column ? changed : c)) })
}

/** Throws feature_not_supported for a column with a dependent that cannot follow a change of its type. */
function refuseUsers(session: DdlContext, table: RelationDescriptor, { name, number }: Column): void {
  requireUnpublished(session, 'alter type of a column', table, number)
  const users = new DependencyGraph(session.catalog).dependentsOf(catalogObject(table, number))
  const isCheck = ({ kind }: CatalogObject): number => Number(kind === 'constraint')
  for (const user of users.sort((a, b) => isCheck(a) - isCheck(b) || a.oid - b.oid)) {
    const { kind, oid, column, holder } = user
    const relation = holder?.kind === 'relation' ? holder : undefined
    if (
      user.isAutomatic ||
      relation?.constraints.some((c) => c.oid === oid && (c.foreign || relation.oid === table.oid))
    )
      continue
    const isView = kind === 'relation' && relation!.view !== undefined
    const isGenerated = kind === 'relation' && column !== undefined
    const by =
      isView || kind === 'rule'
        ? 'by a view or rule'
        : isGenerated
          ? 'by a generated column'
          : kind === 'function'
            ? 'by a function or procedure'
            : `in a ${kind} definition`
    throw new DbError('feature_not_supported', `cannot alter type of a column used ${by}`, {
      detail: isGenerated
        ? `Column "${name}" is used by generated column "${relation!.columns[column - 1].name}".`
        : `${isView ? 'rule _RETURN on ' : ''}${describeObject(session, user)} depends on column "${name}"`,
    })
  }
}

/** Widening a varchar and the like leaves the stored bytes as they are. */
function unchangedBytes(session: DdlContext, before: Column, after: Column): boolean {
  const a = session.types.types.type(before.type)
  const b = session.types.types.type(after.type)
  const texts = [25, 1043]
  if (texts.includes(a.oid) && texts.includes(b.oid))
    return after.typmod === -1 || (before.typmod !== -1 && after.typmod >= before.typmod)
  return a.oid === b.oid && (before.typmod === after.typmod || after.typmod === -1)
}

/**
 * The table with the columns' new types. Checks, index expressions and predicates that read them are bound again from their
 * text: it may mean other operators now, or none.
 */
function retypeDependents(
  session: DdlContext,
  before: RelationDescriptor,
  changes: ReadonlyMap<number, Retyping>,
): RelationDescriptor {
  const after = { ...before, columns: before.columns.map((c) => changes.get(c.number)?.column ?? c) }
  const context = contextOf(session)
  const deparser = deparserOver(session, before, false)
  const reads = (e: Expr | undefined): e is Expr => e !== undefined && columnsOf(e).some((n) => changes.has(n))
  const written = (e: Expr): Node => {
    const select = parse(`select ${deparse(deparser, e)}`)[0].node as any
    return select.SelectStmt.targetList[0].ResTarget.val
  }
  const isRebuilt = [...changes.values()].some(({ value }) => value !== undefined)
  for (const oid of before.indexes) {
    const index = session.catalog.relationOf(oid)
    const info = index.index!
    if (info.withoutOverlaps) requirePeriodType(session, after.columns[info.columns.at(-1)!.column - 1])
    const columns = info.columns.map((c) => {
      if (!changes.has(c.column) && !reads(c.expr)) return c
      const expr = reads(c.expr) ? stripped(session, bindOver(context, after, written(c.expr), 'index')) : undefined
      if (expr !== undefined) requireImmutable(context, expr, 'functions in index expression must be marked IMMUTABLE')
      const { column, name, descending, nullsFirst } = c
      const named = operatorClasses.find((row) => row.oid === c.opclass && !row.isDefault)
      const natural = before.columns[column - 1]?.collation ?? defaultCollation
      const hasClause = ![0, natural, effectiveCollation(session.catalog, natural)].includes(c.collation)
      // An expression takes a nondeterministic collation from its columns.
      const isDerived = expr !== undefined && isNondeterministic(session.catalog, c.collation)
      const isKept = hasClause && !isDerived && typeCollation(context, (expr ?? after.columns[column - 1]).type) !== 0
      const collation = isKept ? collationName(session.catalog, c.collation) : undefined
      const kept = { name, descending, nullsFirst, method: info.method, opclass: named?.name, collation }
      const retyped = indexColumn(session, after, { ...kept, column: expr ? undefined : column, expr })
      // Entries that stay keep their layout.
      return isRebuilt ? retyped : { ...c, ...retyped, collation: c.pivots ? c.collation : retyped.collation }
    })
    const predicate = reads(info.predicate)
      ? stripped(session, bindCondition(context, after, written(info.predicate), 'index predicate', 'WHERE'))
      : info.predicate
    if (predicate !== info.predicate)
      requireImmutable(context, predicate!, 'functions in index predicate must be marked IMMUTABLE')
    // PostgreSQL creates an affected index again, with the present names.
    const isAffected = predicate !== info.predicate || columns.some((c, i) => c !== info.columns[i])
    const names = isAffected ? columnNames(after, info) : []
    const own = index.columns.map((c, i) => ({
      ...c,
      name: names[i] ?? c.name,
      type: columns[i].type,
      typmod: columns[i].typmod,
    }))
    const next = { ...info, columns, predicate }
    session.change('relation', oid, {
      ...index,
      columns: own,
      index: isAffected && isRebuilt ? laidOut(session, after, next) : next,
    })
  }
  const constraints = before.constraints.map((c) =>
    reads(c.check)
      ? {
          ...c,
          check: stripped(session, bindCondition(context, after, written(c.check), 'check', 'CHECK')),
        }
      : c,
  )
  return { ...after, constraints }
}

/** Whether a USING clause is only the column, or its cast to the new type. */
function isPlainUsing(session: DdlContext, using: any, column: Column): boolean {
  if (using.TypeCast === undefined) return using.ColumnRef?.fields.at(-1).String?.sval === column.name
  const { type, typmod } = resolveTypeName(contextOf(session), using.TypeCast.typeName)
  return (
    type === column.type && [-1, column.typmod].includes(typmod) && isPlainUsing(session, using.TypeCast.arg, column)
  )
}
