/**
 * ALTER COLUMN … TYPE. Constraints, indexes and their expressions mean what their text means over the new type.
 *
 * Not here: how rows are written anew (rewriting.ts).
 */
import { DbError, type Step } from '../../base/index.ts'
import { tryCoerce } from '../bind/coerce.ts'
import { bindExpr } from '../bind/expression.ts'
import { columnsOf } from '../bind/scope.ts'
import { formatType, resolveTypeName } from '../bind/type-name.ts'
import type { Column, RelationDescriptor, TriggerDescriptor } from '../catalog/descriptors.ts'
import { deparserOver } from '../deparse/definitions.ts'
import { deparse } from '../deparse/expression.ts'
import { referencesTo } from '../execute/foreign-keys.ts'
import { operatorClasses } from '../functions/registry.ts'
import { type Node, parse } from '../parse/parser.ts'
import type { Expr } from '../query.ts'
import { stripped } from './columns.ts'
import { saved } from './constraints.ts'
import { bindCondition, bindOver, columnNamed, contextOf, lockRelation, type Session, tableScope } from './context.ts'
import { describeRelation, viewsReading } from './drop.ts'
import { bodiesUsing } from './function-users.ts'
import { requireNoHolders, viewsOfField } from './held-rows.ts'
import { indexColumn, isEmpty } from './indexes.ts'
import { requireOutsideKey } from './partitions.ts'
import { policiesReading, policyWords } from './policies.ts'
import { checkRows, rewriteWith, rowExpression } from './rewriting.ts'
import { rulesUsing, ruleWords } from './rules.ts'
import { forgetStatisticsOf } from './statistics.ts'

/** Whether a trigger is about the column, by UPDATE OF or WHEN. */
export function readsColumn(t: TriggerDescriptor, column: number): boolean {
  return t.columns.includes(column) || (t.when !== undefined && columnsOf(t.when).includes(column))
}

export function* alterType(session: Session, table: RelationDescriptor, cmd: any): Generator<Step, void, void> {
  const column = columnNamed(table, cmd.name)
  const def = cmd.def.ColumnDef
  const context = contextOf(session)
  const target = resolveTypeName(context, def.typeName)
  if (table.relkind === 'c') return alterAttribute(session, table, column, target)
  requireOutsideKey(table, column, 'alter')
  refuseUsers(session, table, column)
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
  let defaultExpr = column.default
  if (defaultExpr !== undefined) {
    const converted = tryCoerce(context, defaultExpr, target.type, target.typmod, 'assignment')
    if (converted === undefined)
      throw new DbError(
        'datatype_mismatch',
        `default for column "${column.name}" cannot be cast automatically to type ${formatType(context, target.type, -1)}`,
      )
    defaultExpr = stripped(session, converted)
  }
  const type = session.types.types.type(target.type)
  const rowsStay = !def.raw_default && unchangedBytes(session, column, { ...column, ...target })
  const changed: Column = {
    ...column,
    type: target.type,
    typmod: target.typmod,
    default: defaultExpr,
    collation: type.category === 'S' ? column.collation || 100 : 0,
    // Rows that stay as they are may be older than the column.
    missing: rowsStay ? column.missing : undefined,
  }
  const retyped = retypeDependents(session, table, changed)
  forgetStatisticsOf(session, table, column.number)
  if (rowsStay) return void saved(session, retyped)
  requireNoHolders(session, table)
  if (yield* isEmpty(session, table)) return void saved(session, retyped)
  const value = rowExpression(session, table, stripped(session, expr))
  const layout = retyped.columns.filter((c) => !c.dropped).map((c) => c.number)
  yield* rewriteWith(session, table, { ...retyped, layouts: [layout] }, (values) => {
    const out = [...values]
    out[column.number - 1] = value(values)
    return out
  })
  const now = session.catalog.relationOf(table.oid)
  for (const c of now.constraints)
    if (c.check && columnsOf(c.check).includes(column.number)) yield* checkRows(session, now, c)
}

/** Foreign keys from and to a column must hold of its new values, if the table was written anew. */
export function* checkForeignKeys(
  session: Session,
  before: RelationDescriptor,
  name: string,
): Generator<Step, void, void> {
  const table = session.catalog.relationOf(before.oid)
  const column = table.columns.find((c) => c.name === name)
  if (column === undefined || table.storage === before.storage) return
  for (const c of table.constraints)
    if (c.type === 'f' && c.validated && c.columns.includes(column.number)) yield* checkRows(session, table, c)
  for (const { child, constraint } of referencesTo(session.catalog, table.oid)) {
    if (!constraint.validated || !constraint.foreign!.columns.includes(column.number)) continue
    yield* lockRelation(session, child.oid)
    yield* checkRows(session, session.catalog.relationOf(child.oid), constraint)
  }
}

/** A composite type has no rows of its own; tables that have columns of it stand in the way. */
function alterAttribute(
  session: Session,
  type: RelationDescriptor,
  column: Column,
  target: { readonly type: number; readonly typmod: number },
): void {
  requireNoHolders(session, type)
  const collation = session.types.types.type(target.type).category === 'S' ? column.collation || 100 : 0
  const changed: Column = { ...column, ...target, collation }
  saved(session, { ...type, columns: type.columns.map((c) => (c === column ? changed : c)) })
}

/** Raises feature_not_supported for a column that a view, a function, a generated column or a trigger reads. */
function refuseUsers(session: Session, table: RelationDescriptor, column: Column): void {
  const { name, number } = column
  const refuse = (by: string, detail: string) => {
    throw new DbError('feature_not_supported', `cannot alter type of a column used ${by}`, { detail })
  }
  const [view] = [...viewsReading(session, table.oid, number), ...viewsOfField(session, table, column)]
  if (view !== undefined)
    refuse('by a view or rule', `rule _RETURN on ${describeRelation(session, view)} depends on column "${name}"`)
  const [rule] = rulesUsing(session, table.oid, number)
  if (rule !== undefined) refuse('by a view or rule', `${ruleWords(session, rule)} depends on column "${name}"`)
  const [body] = bodiesUsing(session, (uses) => uses.relations.get(table.oid)?.has(number) === true, '')
  if (body !== undefined) refuse('by a function or procedure', `${body.name} depends on column "${name}"`)
  const generated = table.columns.find((c) => !c.dropped && c.generated && columnsOf(c.generated).includes(number))
  if (generated !== undefined && generated.number !== number)
    refuse('by a generated column', `Column "${name}" is used by generated column "${generated.name}".`)
  const trigger = session.catalog.triggersOf(table.oid).find((t) => readsColumn(t, number))
  if (trigger !== undefined) {
    const on = describeRelation(session, table)
    refuse('in a trigger definition', `trigger ${trigger.name} on ${on} depends on column "${name}"`)
  }
  const [policy] = policiesReading(session, table.oid, number)
  if (policy !== undefined)
    refuse('in a policy definition', `${policyWords(session, policy)} depends on column "${name}"`)
}

/** Widening a varchar and the like leaves the stored bytes as they are. */
function unchangedBytes(session: Session, before: Column, after: Column): boolean {
  const a = session.types.types.type(before.type)
  const b = session.types.types.type(after.type)
  const texts = [25, 1043]
  if (texts.includes(a.oid) && texts.includes(b.oid))
    return after.typmod === -1 || (before.typmod !== -1 && after.typmod >= before.typmod)
  return a.oid === b.oid && (before.typmod === after.typmod || after.typmod === -1)
}

/**
 * The table with the column's new type. Checks, index expressions and predicates that read it are bound again from their
 * text: it may mean other operators now, or none.
 */
function retypeDependents(session: Session, before: RelationDescriptor, changed: Column): RelationDescriptor {
  const { number } = changed
  const after = { ...before, columns: before.columns.map((c) => (c.number === number ? changed : c)) }
  const context = contextOf(session)
  const deparser = deparserOver(session, before, false)
  const reads = (e: Expr | undefined): e is Expr => e !== undefined && columnsOf(e).includes(number)
  const written = (e: Expr): Node => {
    const select = parse(`select ${deparse(deparser, e)}`)[0].node as any
    return select.SelectStmt.targetList[0].ResTarget.val
  }
  for (const oid of before.indexes) {
    const index = session.catalog.relationOf(oid)
    const info = index.index!
    const columns = info.columns.map((c) => {
      if (c.column !== number && !reads(c.expr)) return c
      const expr = reads(c.expr) ? stripped(session, bindOver(context, after, written(c.expr), 'index')) : undefined
      const { column, name, descending, nullsFirst } = c
      const named = operatorClasses.find((row) => row.oid === c.opclass && !row.isDefault)
      const kept = { name, descending, nullsFirst, method: info.method, opclass: named?.name }
      return indexColumn(session, after, { ...kept, column: expr ? undefined : column, expr })
    })
    const predicate = reads(info.predicate)
      ? stripped(session, bindCondition(context, after, written(info.predicate), 'index predicate', 'WHERE'))
      : info.predicate
    const own = index.columns.map((c, i) => ({ ...c, type: columns[i].type, typmod: columns[i].typmod }))
    session.change('relation', oid, { ...index, columns: own, index: { ...info, columns, predicate } })
  }
  const constraints = before.constraints.map((c) =>
    reads(c.check)
      ? { ...c, check: stripped(session, bindCondition(context, after, written(c.check), 'check', 'CHECK')) }
      : c,
  )
  return { ...after, constraints }
}
