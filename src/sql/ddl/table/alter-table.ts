/** ALTER TABLE: columns and constraints of tables, in one pass over the written actions. */

import { DbError, type Step } from '../../../base/index.ts'
import { share } from '../../../transaction/index.ts'
import { domainDefault } from '../../bind/modify.ts'
import { plainColumnsOf } from '../../bind/object-dependencies.ts'
import { attributesOf } from '../../bind/scope.ts'
import type { Column, Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { withHeirs } from '../../catalog/inheritance.ts'
import { refuseForeignTemporary } from '../../catalog/names.ts'
import { withParts } from '../../catalog/partitions.ts'
import { storedContext } from '../../catalog/stored-constants.ts'
import { optionOf, requireCapability, supports } from '../../catalog/table-traits.ts'
import { rowSpan } from '../../execute/tables.ts'
import { standaloneWriter } from '../../plan/modify/plan-modify.ts'
import type { Expr } from '../../query.ts'
import { evaluate } from '../../session/statements/execute-arguments.ts'
import type { StorageKind } from '../../types/type.ts'
import { giveRelation } from '../access/ownership.ts'
import { requireNewOwner } from '../access/privileges.ts'
import { roleOf } from '../access/roles.ts'
import {
  type Command,
  type CommandTable,
  columnNamed,
  contextOf,
  type DdlContext,
  isSkipped,
  lockRelation,
  openRelation,
  queueForForeignKeys,
  relationTags,
} from '../context.ts'
import { checkColumnSettings, refusePartitionedFillfactor } from '../definition-rules.ts'
import { catalogObject } from '../dependency/dependency-graph.ts'
import { dropDependents, dropIndex, dropObjects } from '../dependency/drop-objects.ts'
import { containsNull, isEmpty, rewriteTable } from '../index/indexes.ts'
import { setPersistence } from '../persistence.ts'
import { requireUnused } from '../relation-in-use.ts'
import { requireAction, requireKind } from '../relation-kinds.ts'
import { enableRule } from '../routine/rules.ts'
import { enableTriggers } from '../routine/triggers.ts'
import { alterSequence, linked } from '../sequences.ts'
import { changedOptions, kindOf } from '../storage-parameters.ts'
import { columnsChanged, droppingColumn, hooksOf, interceptAlter, tableDefiners } from '../table-hooks.ts'
import { saveView } from '../views.ts'
import { inOrder } from './action-order.ts'
import { alterConstraint } from './alter-constraint.ts'
import { inheritedColumns } from './column-dependents.ts'
import { alterTypes, checkForeignKeys } from './column-type.ts'
import {
  bindDefault,
  bindGenerated,
  defineColumn,
  identityColumn,
  refuseNestedGeneration,
  refuseSystemName,
} from './columns.ts'
import {
  addConstraint,
  adoptable,
  ConstraintNames,
  replaceColumn,
  saved,
  type WrittenConstraint,
} from './constraints.ts'
import { checkDeferrablePrimaryKey } from './deferrable-keys.ts'
import { dropExpression, recheckColumn, setExpression } from './generated-columns.ts'
import { chooseIndex } from './index-marks.ts'
import { addParent, changeHeirs, dropParent, refuseInherited } from './inheritance.ts'
import { isTriggerSwitch, lockAndRenew, lockLevelOf } from './lock-levels.ts'
import { assumingRows } from './method-scan.ts'
import {
  alterNotNull,
  checkSpreadNotNull,
  copiedNotNull,
  declareNotNulls,
  dropNotNull,
  requireFitForPrimaryKey,
  requireNoNulls,
  requireValidNotNull,
  setNotNull,
} from './not-null.ts'
import { recordLocality } from './not-null-locality.ts'
import {
  alignParts,
  attachPartition,
  detachPartition,
  partCommand,
  requireOutsideKey,
  sparesParts,
} from './partitions.ts'
import { withoutRepeatedKeys } from './repeated-keys.ts'
import { withoutStatisticsOf } from './statistics.ts'
import {
  addingField,
  rebuildRowKeys,
  refitRows,
  refuseSelfHolding,
  renewHolders,
  requireNoHolders,
  withoutField,
} from './stored-rows.ts'
import { recompute } from './table-rewrite.ts'
import { mergeAttributes } from './tables.ts'
import { addType, refuseTyped, removeType, tablesChangedWith } from './typed-tables.ts'
import { checkRows, validateRows } from './validate-constraint.ts'

export const alterTableCommands: CommandTable = {
  AlterTableStmt: { transactional: 'inside', writes: true, run: alterRelation },
}

const recursingActions = /^AT_((Add|Drop)Column|AlterColumnType|ColumnDefault|(Set|Drop)(NotNull|Expression))$/

export function* alterRelation(session: DdlContext, node: any): Command {
  const tag = node.objtype === 'OBJECT_TYPE' ? 'ALTER TYPE' : (relationTags[node.objtype] ?? 'ALTER TABLE')
  if (isSkipped(session, node)) return { tag }
  const cmds = (node.cmds as any[]).map((n) => n.AlterTableCmd)
  yield* queueForForeignKeys(session, node.relation, cmds)
  const relation = yield* openRelation(session, node.relation, Math.max(...cmds.map(lockLevelOf)))
  requireKind(relation, node.objtype)
  const only = node.relation.inh !== true
  const recurses = !only && cmds.some(({ subtype }) => recursingActions.test(subtype))
  const descendants = (): RelationDescriptor[] =>
    relation.partitioning ? withParts(session.catalog, relation.oid) : withHeirs(session.catalog, relation)
  for (const table of recurses ? descendants() : [relation]) {
    refuseForeignTemporary(session.names, table, 'alter')
    yield* requireUnused(session, table, 'ALTER TABLE')
  }
  const retyped = cmds.filter((cmd) => cmd.subtype === 'AT_AlterColumnType')
  const { catalog } = session
  for (const cmd of inOrder(cmds, retyped)) yield* actionWithOthers(session, relation.oid, cmd, only)
  // Only now: both ends of a foreign key may have changed.
  if (retyped.length > 0)
    yield* checkForeignKeys(
      session,
      catalog,
      relation.oid,
      retyped.map((cmd) => cmd.name),
    )
  return { tag }
}

/** What is changed of a table changes in its partitions, and in those that inherit from it. */
export function* actionWithOthers(
  session: DdlContext,
  oid: number,
  cmd: any,
  only: boolean,
  byType = false,
): Generator<Step, void, void> {
  const { catalog } = session
  const before = catalog.relationOf(oid)
  if (yield* alterNotNull(session, before, cmd, only)) return yield* recordLocality(session, catalog, oid, cmd)
  if (!byType) refuseTyped(before, cmd.subtype)
  const typed = tablesChangedWith(session, before, cmd.behavior === 'DROP_CASCADE')
  if (before.partitionOf !== undefined || before.parents !== undefined) refuseInherited(session, before, cmd)
  if (!only) yield* checkSpreadNotNull(session, before, cmd)
  yield* action(session, oid, cmd, !only)
  tableDefiners.of(before).altered?.(session, session.catalog.relationOf(oid), cmd)
  if (before.heirs !== undefined) yield* changeHeirs(session, before, cmd, only, { action, addColumn })
  if (before.partitioning !== undefined && !(only && sparesParts(session, before, cmd)))
    yield* changeParts(session, before, cmd)
  yield* recordLocality(session, catalog, oid, cmd)
  for (const table of typed) {
    yield* lockRelation(session, table.oid)
    yield* actionWithOthers(session, table.oid, cmd, false, true)
  }
}

/** The same for the partitions of a table, which has changed already. */
function* changeParts(session: DdlContext, before: RelationDescriptor, cmd: any): Generator<Step, void, void> {
  const { columns, partitioning } = session.catalog.relationOf(before.oid)
  if (cmd.subtype === 'AT_AddConstraint' || cmd.subtype === 'AT_AddIndexConstraint')
    return yield* alignParts(session, before, cmd.def.Constraint.contype === 'CONSTR_UNIQUE' ? share : lockLevelOf(cmd))
  if (isTriggerSwitch(cmd.subtype)) return yield* lockAndRenew(session, before.oid)
  for (const oid of partitioning!.parts) {
    const part = session.catalog.relationOf(oid)
    const own = partCommand(before, part, cmd)
    if (own === undefined) continue
    yield* lockRelation(session, oid, lockLevelOf(cmd))
    if (cmd.subtype === 'AT_AddColumn') {
      if (part.columns.length < columns.length) yield* addColumn(session, part, cmd, columns[columns.length - 1])
    } else yield* action(session, oid, own)
    if (part.partitioning !== undefined) yield* changeParts(session, part, own)
  }
  if (cmd.subtype === 'AT_AddColumn') yield* alignParts(session, before)
}

/** @param recurses the action goes on to the table's descendants */
function* action(session: DdlContext, oid: number, cmd: any, recurses = false): Generator<Step, void, void> {
  const table = session.catalog.relationOf(oid)
  requireAction(table, cmd.subtype)
  if (interceptAlter(session, table, cmd)) return
  const cascade = cmd.behavior === 'DROP_CASCADE'
  switch (cmd.subtype) {
    case 'AT_AddColumn':
      return yield* assumingRows(session, table, addColumn(session, table, cmd))
    case 'AT_DropColumn':
      if (cmd.missing_ok && !table.columns.some((c) => !c.dropped && c.name === cmd.name)) {
        session.notice(`column "${cmd.name}" of relation "${table.name}" does not exist, skipping`)
        return
      }
      return yield* dropColumn(session, table, cmd.name, cascade, recurses)
    case 'AT_AlterColumnType':
      yield* alterTypes(session, table, cmd.together)
      refitRows(session, oid)
      return yield* columnsChanged(session, oid)
    case 'AT_ColumnDefault':
      return setDefault(session, table, cmd)
    case 'AT_SetNotNull':
      return yield* setNotNull(session, table, cmd.name)
    case 'AT_DropNotNull':
      dropNotNull(session, table, cmd.name)
      return yield* columnsChanged(session, oid)
    case 'AT_AddConstraint':
    case 'AT_AddIndexConstraint':
      return yield* addAndCheck(session, session.catalog.relationOf(oid), {
        node: cmd.def.Constraint,
        column: undefined,
      })
    case 'AT_DropConstraint':
      return yield* dropConstraint(session, session.catalog.relationOf(oid), cmd, cascade)
    case 'AT_ValidateConstraint':
      return yield* validate(session, table, cmd.name)
    case 'AT_AlterConstraint': {
      const change = cmd.def.ATAlterConstraint
      return yield* alterConstraint(session, table, constraintNamed(table, cmd.name ?? change.conname), change)
    }
    case 'AT_SetLogged':
    case 'AT_SetUnLogged':
      return setPersistence(session, table, cmd.subtype === 'AT_SetLogged' ? 'p' : 'u')
    case 'AT_AddIdentity': {
      const column = columnNamed(table, cmd.name)
      if (column.identity !== undefined)
        throw new DbError(
          'object_not_in_prerequisite_state',
          `column "${column.name}" of relation "${table.name}" is already an identity column`,
        )
      requireValidNotNull(table, column)
      if (!column.notNull)
        throw new DbError(
          'object_not_in_prerequisite_state',
          `column "${column.name}" of relation "${table.name}" must be declared NOT NULL before identity can be added`,
        )
      if (column.default !== undefined || column.generated !== undefined)
        throw new DbError(
          'object_not_in_prerequisite_state',
          `column "${column.name}" of relation "${table.name}" already has a default value`,
        )
      const place = {
        table: table.oid,
        tableName: table.name,
        schema: table.schema,
        temporary: table.persistence === 't',
      }
      return replaceColumn(session, table.oid, identityColumn(session, place, column, cmd.def.Constraint))
    }
    case 'AT_SetIdentity':
      return setIdentity(session, table, cmd)
    case 'AT_DropIdentity':
      return yield* dropIdentity(session, table, cmd)
    case 'AT_SetExpression':
      return yield* setExpression(session, table, cmd)
    case 'AT_DropExpression':
      dropExpression(session, table, cmd)
      return yield* columnsChanged(session, oid, cmd.name)
    case 'AT_ChangeOwner': {
      const role = roleOf(session, cmd.newowner)
      if (table.index !== undefined && role.oid !== session.catalog.relationOf(table.index.table).owner)
        return session.notice(`cannot change owner of index "${table.name}"`, 'WARNING', {
          code: 'wrong_object_type',
          hint: "Change the ownership of the index's table, instead.",
        })
      const linkedTo = session.catalog.relation(table.sequence?.ownedTable ?? 0)
      if (linkedTo !== undefined && role.oid !== table.owner && role.oid !== linkedTo.owner)
        throw linked(session, table, `cannot change owner of sequence "${table.name}"`)
      requireNewOwner(session, role.oid, table.schema)
      return giveRelation(session, table, role.oid)
    }
    case 'AT_SetStatistics':
      return configureColumn(session, oid, statisticsColumn(table, cmd), {
        statisticsTarget: cmd.def === undefined ? undefined : (cmd.def.Integer.ival ?? 0),
      })
    case 'AT_SetOptions':
    case 'AT_ResetOptions': {
      const column = columnNamed(table, cmd.name)
      return replaceColumn(session, oid, { ...column, options: changedOptions(column.options, cmd, 'column') })
    }
    case 'AT_SetCompression':
      return configureColumn(session, oid, columnNamed(table, cmd.name), { compression: cmd.def.String.sval })
    case 'AT_SetStorage':
      return configureColumn(session, oid, columnNamed(table, cmd.name), { storage: cmd.def.String.sval })
    case 'AT_SetRelOptions':
    case 'AT_ResetRelOptions':
      return yield* setOptions(session, table, cmd)
    case 'AT_EnableRowSecurity':
    case 'AT_DisableRowSecurity': {
      const rowSecurity = cmd.subtype === 'AT_EnableRowSecurity' || undefined
      if (rowSecurity) requireCapability(table, 'rowSecurity', 'ROW LEVEL SECURITY')
      return void saved(session, { ...table, rowSecurity })
    }
    case 'AT_ForceRowSecurity':
    case 'AT_NoForceRowSecurity':
      return void saved(session, {
        ...table,
        forceRowSecurity: cmd.subtype === 'AT_ForceRowSecurity' || undefined,
      })
    case 'AT_ClusterOn':
    case 'AT_DropCluster':
      return chooseIndex(session, table, 'clustered', cmd.name)
    case 'AT_DropOids':
      return
    case 'AT_AddOf':
      return addType(session, table, cmd.def.TypeName)
    case 'AT_DropOf':
      return removeType(session, table)
    case 'AT_AddInherit':
      return yield* addParent(session, table, cmd.def.RangeVar)
    case 'AT_DropInherit':
      return yield* dropParent(session, table, cmd.def.RangeVar)
    case 'AT_AttachPartition':
      return yield* attachPartition(session, table, cmd.def.PartitionCmd)
    case 'AT_DetachPartitionFinalize':
      // DETACH CONCURRENTLY commits once, so it is never left pending.
      throw new DbError(
        'object_not_in_prerequisite_state',
        `cannot complete detaching partition "${cmd.def.PartitionCmd.name.relname}"`,
        { detail: "There's no pending concurrent detach." },
      )
    case 'AT_DetachPartition':
      return yield* detachPartition(session, table, cmd.def.PartitionCmd)
    case 'AT_EnableTrig':
    case 'AT_EnableAlwaysTrig':
    case 'AT_EnableReplicaTrig':
    case 'AT_DisableTrig':
    case 'AT_EnableTrigAll':
    case 'AT_DisableTrigAll':
    case 'AT_EnableTrigUser':
    case 'AT_DisableTrigUser':
      return yield* enableTriggers(session, table, cmd, recurses)
    case 'AT_EnableRule':
    case 'AT_EnableAlwaysRule':
    case 'AT_EnableReplicaRule':
    case 'AT_DisableRule':
      return enableRule(session, table, cmd)
    case 'AT_ReplicaIdentity':
      chooseIndex(session, table, 'replicaIdentity', cmd.def.ReplicaIdentityStmt.name)
      return void saved(session, { ...table, replicaIdentity: cmd.def.ReplicaIdentityStmt.identity_type })
    default:
      throw new DbError('feature_not_supported', `ALTER TABLE ${String(cmd.subtype).slice(3)} is not supported`)
  }
}

function configureColumn(session: DdlContext, table: number, column: Column, settings: Partial<Column>): void {
  checkColumnSettings(contextOf(session), { type: column.type, ...settings })
  replaceColumn(session, table, { ...column, ...settings })
}

/** Expressions of indexes are named by their numbers. */
function statisticsColumn(relation: RelationDescriptor, { name, num }: any): Column {
  if (name !== undefined && columnNamed(relation, name).virtual)
    throw new DbError('feature_not_supported', `cannot alter statistics on virtual generated column "${name}"`)
  if (name !== undefined) return columnNamed(relation, name)
  if (relation.index === undefined)
    throw new DbError('feature_not_supported', 'cannot refer to non-index column by number')
  const column = relation.columns[num - 1]
  if (column === undefined)
    throw new DbError('undefined_column', `column number ${num} of relation "${relation.name}" does not exist`)
  if (relation.index.columns[num - 1].expr !== undefined) return column
  throw new DbError(
    'feature_not_supported',
    `cannot alter statistics on non-expression column "${column.name}" of index "${relation.name}"`,
    { hint: 'Alter statistics on table column instead.' },
  )
}

function replaceConstraint(table: RelationDescriptor, constraint: Constraint): RelationDescriptor {
  return { ...table, constraints: table.constraints.map((c) => (c.oid === constraint.oid ? constraint : c)) }
}

function constraintNamed(table: RelationDescriptor, name: string): Constraint {
  const found = table.constraints.find((c) => c.name === name)
  if (found === undefined)
    throw new DbError('undefined_object', `constraint "${name}" of relation "${table.name}" does not exist`)
  return found
}

// ---- columns

/** @param inherited the column as the table has it from the one above */
function* addColumn(
  session: DdlContext,
  table: RelationDescriptor,
  cmd: any,
  inherited?: Column,
): Generator<Step, void, void> {
  const def = cmd.def.ColumnDef
  if (table.columns.some((c) => !c.dropped && c.name === def.colname)) {
    if (!cmd.missing_ok)
      throw new DbError('duplicate_column', `column "${def.colname}" of relation "${table.name}" already exists`)
    session.notice(`column "${def.colname}" of relation "${table.name}" already exists, skipping`, 'NOTICE', {
      code: 'duplicate_column',
    })
    return
  }
  const place = { table: table.oid, tableName: table.name, schema: table.schema, temporary: table.persistence === 't' }
  let column = inherited
    ? { ...inherited, ...copiedNotNull(session, inherited) }
    : defineColumn(session, place, def, table.columns.length + 1)
  refuseSelfHolding(session, table, column.type)
  refuseSystemName(table, column.name)
  const written: WrittenConstraint[] = []
  let generated: any
  for (const c of inherited === undefined ? ((def.constraints ?? []) as any[]).map((n) => n.Constraint) : []) {
    if (c.contype === 'CONSTR_GENERATED') generated = c.raw_expr
    else written.push({ node: c, column })
  }
  if (generated !== undefined)
    column = {
      ...column,
      generated: bindGenerated(session, { ...table, columns: [...table.columns, column] }, column, generated),
    }
  // Composite types have no rows; events may come from anywhere, also from before.
  const empty =
    table.relkind === 'c' || (supports(table, 'rewrite') && (yield* isEmpty(session, table, rowSpan(table))))
  const value =
    column.generated ??
    column.default ??
    (column.identitySequence === undefined
      ? domainDefault(contextOf(session), column)
      : ({ kind: 'nextval', sequence: column.identitySequence, type: column.type, typmod: -1 } as Expr))
  if (!empty && value === undefined && column.notNull) throw containsNull(session.catalog, table, column.name)
  const columns = [...table.columns, column]
  const layouts = [...table.layouts, columns.filter((c) => !c.dropped).map((c) => c.number)]
  let next: RelationDescriptor = { ...table, columns, layouts }
  refuseNestedGeneration(next)
  const isFilled =
    column.generated ??
    (column.default?.kind === 'const' && column.default.text === null ? undefined : column.default) ??
    column.identity ??
    (table.relkind === 'r' && hasDomainRules(session, column.type))
  // PostgreSQL accepts a virtual column of a partitioned table.
  if (isFilled && !(column.virtual && table.partitioning)) requireNoHolders(session, table)
  yield* addingField(session, table, column)
  // An older snapshot may have rows in an empty table.
  if (column.virtual) {
    saved(session, next)
    yield* recheckColumn(session, table.oid, column.number)
  } else if (value !== undefined && (!empty || (table.relkind === 'r' && isConstant(session, table, value)))) {
    const constant = isConstant(session, table, value) ? yield* missingValue(session, value, empty) : undefined
    if (constant !== undefined) {
      if (constant === null && column.notNull && !empty) throw containsNull(session.catalog, table, column.name)
      // Rows that are there get the value when they are read: nothing is rewritten.
      if (constant !== null) {
        const missing = session.types.types.type(column.type).format(constant, storedContext(session.types))
        next = { ...next, columns: columns.map((c) => (c.number === column.number ? { ...c, missing } : c)) }
      }
      saved(session, next)
    } else if (!supports(table, 'rewrite'))
      throw new DbError(
        'feature_not_supported',
        `column "${column.name}" of a table that ${tableDefiners.of(table).description} cannot be added with a non-constant default`,
        { hint: 'Add it without a default, then ALTER COLUMN … SET DEFAULT.' },
      )
    else yield* recompute(session, table, next, column.number, value)
  } else saved(session, next)
  refitRows(session, table.oid)
  yield* columnsChanged(session, table.oid, column.name)
  yield* renewHolders(session, table.oid)
  yield* rebuildRowKeys(session, table)
  declareNotNulls(session, table.oid, written)
  const names = new ConstraintNames(session, session.catalog.relationOf(table.oid))
  for (const w of withoutRepeatedKeys(mergeAttributes(written))) {
    if (['CONSTR_PRIMARY', 'CONSTR_UNIQUE', 'CONSTR_CHECK', 'CONSTR_FOREIGN'].includes(w.node.contype)) {
      yield* addAndCheck(session, session.catalog.relationOf(table.oid), w, names)
    }
  }
}

function hasDomainRules(session: DdlContext, type: number): boolean {
  const domain = session.catalog.type(type)
  return (
    domain?.form === 'domain' &&
    Boolean(domain.default || domain.notNull || domain.checks?.length || hasDomainRules(session, domain.base!))
  )
}

/** Whether every row gets the same value: no columns, nothing volatile. now() counts, as in PostgreSQL. */
function isConstant(session: DdlContext, table: RelationDescriptor, expr: Expr): boolean {
  if (attributesOf(expr).length > 0 || expr.kind === 'nextval') return false
  const builder = session.planBuilder(contextOf(session))
  const { scope } = standaloneWriter(builder, { ...table, constraints: [], indexes: [] })
  return !scope.isVolatile(expr)
}

/** An empty table accepts a default that cannot be evaluated yet, such as one that reads a setting of the application. */
function* missingValue(session: DdlContext, expr: Expr, isEmptyTable: boolean): ReturnType<typeof evaluate> {
  try {
    return yield* evaluate(session, expr)
  } catch (error) {
    // Connection failures, conflicts, cancellations and system errors do not come from the expression.
    if (!isEmptyTable || !(error instanceof DbError) || /^(08|40|5[378]|XX)/.test(error.sqlstate)) throw error
    return null
  }
}

/** @param withChildren also reports and drops the dependents in the descendants, which then lose the column one by one */
function* dropColumn(
  session: DdlContext,
  table: RelationDescriptor,
  name: string,
  cascade: boolean,
  withChildren = false,
): Generator<Step, void, void> {
  const column = columnNamed(table, name)
  requireOutsideKey(table, column, 'drop')
  const inherited = withChildren ? yield* inheritedColumns(session, table, name) : []
  for (const child of inherited) requireOutsideKey(child.table, child.column, 'drop')
  yield* dropDependents(
    session,
    [...inherited, { table, column }].map((one) => catalogObject(one.table, one.column.number)),
    cascade,
  )
  yield* removeColumn(session, table, column)
}

/** Removes a column whose dependents are gone. */
export function* removeColumn(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
): Generator<Step, void, void> {
  const options = droppingColumn(session, session.catalog.relationOf(table.oid), column)
  for (const c of session.catalog.relationOf(table.oid).constraints)
    if (c.type === 'p' && plainColumnsOf(session.catalog.relationOf(c.index!).index!).includes(column.number))
      yield* dropPrimary(session, session.catalog.relationOf(table.oid), c)
  yield* withoutField(session, session.catalog.relationOf(table.oid), column, () =>
    saved(session, { ...withoutColumn(session, table, column), ...(options && { options }) }),
  )
  if (session.catalog.comment(table.oid, column.number)) session.change('comment', table.oid, undefined, column.number)
  yield* columnsChanged(session, table.oid)
  yield* renewHolders(session, table.oid)
}

function withoutColumn(session: DdlContext, table: RelationDescriptor, column: Column): RelationDescriptor {
  const now = withoutStatisticsOf(session, session.catalog.relationOf(table.oid), column.number)
  const columns = now.columns.map(
    (c): Column =>
      c.number === column.number
        ? {
            ...c,
            dropped: true,
            type: lastingType(session, c.type),
            name: `........pg.dropped.${c.number}........`,
            notNull: false,
            default: undefined,
            missing: undefined,
            notNullConstraint: undefined,
            virtual: undefined,
            generated: undefined,
            identity: undefined,
            identitySequence: undefined,
          }
        : c,
  )
  const layouts =
    now.relkind === 'c' ? now.layouts : [...now.layouts, columns.filter((c) => !c.dropped).map((c) => c.number)]
  return { ...now, columns, layouts }
}

/** A type of the system that is stored alike: rows keep the column longer than a user's type may be there. */
function lastingType(session: DdlContext, type: number): number {
  return type < 16_384 ? type : storedAs[session.types.types.type(type).storage]
}
const storedAs: Record<StorageKind, number> = {
  bool: 16,
  i16: 21,
  i32: 23,
  i64: 20,
  u32: 26,
  f32: 700,
  f64: 701,
  date: 1082,
  timestamp: 1114,
  bytes: 25,
}

export function removeConstraint(session: DdlContext, table: number, constraint: number): void {
  const now = session.catalog.relationOf(table)
  const found = now.constraints.find((c) => c.oid === constraint)
  saved(session, { ...now, constraints: now.constraints.filter((c) => c.oid !== constraint) })
  if (found !== undefined && (found.type === 'u' || found.type === 'x') && found.index !== undefined)
    dropIndex(session, session.catalog.relationOf(found.index))
}

function setDefault(session: DdlContext, table: RelationDescriptor, cmd: any): void {
  const column = columnNamed(table, cmd.name)
  if (column.identity !== undefined)
    throw new DbError('syntax_error', `column "${column.name}" of relation "${table.name}" is an identity column`)
  if (column.generated !== undefined)
    throw new DbError('syntax_error', `column "${column.name}" of relation "${table.name}" is a generated column`, {
      hint: column.virtual && cmd.def && 'Use ALTER TABLE ... ALTER COLUMN ... SET EXPRESSION instead.',
    })
  replaceColumn(session, table.oid, {
    ...column,
    default: cmd.def === undefined ? undefined : bindDefault(session, column, cmd.def),
  })
}

function setIdentity(session: DdlContext, table: RelationDescriptor, cmd: any): void {
  const column = columnNamed(table, cmd.name)
  if (column.identitySequence === undefined)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `column "${column.name}" of relation "${table.name}" is not an identity column`,
    )
  const options = (cmd.def.List.items as any[]).filter((o) => o.DefElem.defname !== 'generated')
  const generated = (cmd.def.List.items as any[]).find((o) => o.DefElem.defname === 'generated')
  if (options.length > 0) alterSequence(session, session.catalog.relationOf(column.identitySequence), options)
  if (generated !== undefined) {
    const code = generated.DefElem.arg.Integer.ival
    replaceColumn(session, table.oid, { ...column, identity: String.fromCharCode(code) as 'a' | 'd' })
  }
}

function* dropIdentity(session: DdlContext, table: RelationDescriptor, cmd: any): Generator<Step, void, void> {
  const column = columnNamed(table, cmd.name)
  if (column.identitySequence === undefined) {
    if (!cmd.missing_ok)
      throw new DbError(
        'object_not_in_prerequisite_state',
        `column "${column.name}" of relation "${table.name}" is not an identity column`,
      )
    session.notice(`column "${column.name}" of relation "${table.name}" is not an identity column, skipping`)
    return
  }
  const sequence = session.catalog.relation(column.identitySequence)
  replaceColumn(session, table.oid, { ...column, identity: undefined, identitySequence: undefined })
  if (sequence?.sequence?.ownedTable === table.oid) yield* dropObjects(session, [catalogObject(sequence)], false)
}

function* setOptions(session: DdlContext, table: RelationDescriptor, cmd: any): Generator<Step, void, void> {
  const changed = { ...table, options: changedOptions(table.options, cmd, kindOf(table)) }
  for (const hooks of hooksOf(table)) if (hooks.changingOptions) yield* hooks.changingOptions(session, table, changed)
  const next = saved(session, changed)
  if (optionOf(table, 'fillfactor') !== optionOf(next, 'fillfactor')) refusePartitionedFillfactor(next)
  if (next.relkind === 'v') saveView(session, next)
  checkDeferrablePrimaryKey(session, next)
  const event = cmd.subtype === 'AT_SetRelOptions' ? 'optionsSet' : 'optionsReset'
  for (const hooks of hooksOf(next)) if (hooks[event]) yield* hooks[event](session, next, table)
}

// ---- constraints

export function* addAndCheck(
  session: DdlContext,
  table: RelationDescriptor,
  written: WrittenConstraint,
  names = new ConstraintNames(session, table),
): Generator<Step, void, void> {
  const before = new Set(table.constraints.filter((c) => !c.notEnforced).map((c) => c.oid))
  // A second primary key is refused before any row is read.
  if (
    written.node.contype === 'CONSTR_PRIMARY' &&
    !table.constraints.some((c) => declaredType(session.catalog, c) === 'p')
  ) {
    const columns = keyColumns(session, table, written)
    for (const column of columns) requireFitForPrimaryKey(table, column)
    yield* requireNoNulls(
      session,
      table,
      columns.filter((c) => !c.notNull),
    )
  }
  const after = yield* addConstraint(session, table, written, names)
  for (const c of after.constraints) if (!before.has(c.oid) && c.validated) yield* checkRows(session, after, c)
}

/** The columns of a key that is to be added: those listed, the one it stands at, or those of the index it adopts. */
function keyColumns(session: DdlContext, table: RelationDescriptor, { node, column }: WrittenConstraint): Column[] {
  if (node.indexname) return adoptable(session, table, node).index!.columns.map((c) => table.columns[c.column - 1])
  const names: string[] = node.keys === undefined ? [column!.name] : node.keys.map((k: any) => k.String.sval)
  return names.map((n) => columnNamed(table, n))
}

function* validate(session: DdlContext, table: RelationDescriptor, name: string): Generator<Step, void, void> {
  const c = constraintNamed(table, name)
  if (c.type !== 'c' && c.type !== 'f')
    throw new DbError(
      'wrong_object_type',
      `constraint "${name}" of relation "${table.name}" is not a foreign key or check constraint`,
    )
  if (c.notEnforced) throw new DbError('object_not_in_prerequisite_state', 'cannot validate NOT ENFORCED constraint')
  if (c.validated) return
  yield* validateRows(session, table, c)
  session.catalogWriter.changeUnfenced(table.oid, replaceConstraint(table, { ...c, validated: true }))
}

function* dropConstraint(
  session: DdlContext,
  table: RelationDescriptor,
  cmd: any,
  cascade: boolean,
): Generator<Step, void, void> {
  const c = table.constraints.find((x) => x.name === cmd.name)
  if (c === undefined) {
    if (!cmd.missing_ok) constraintNamed(table, cmd.name)
    session.notice(`constraint "${cmd.name}" of relation "${table.name}" does not exist, skipping`)
    return
  }
  if (c.type !== 'c' && c.type !== 'f')
    yield* dropDependents(session, [{ kind: 'constraint', oid: c.oid, holder: table }], cascade)
  const now = session.catalog.relationOf(table.oid)
  if (session.catalog.comment(c.oid)) session.change('comment', c.oid, undefined)
  if (c.type === 'p') yield* dropPrimary(session, now, c)
  else removeConstraint(session, table.oid, c.oid)
}

/** Without its primary key a table's rows are kept under row ids: they move to new storage. */
function* dropPrimary(session: DdlContext, table: RelationDescriptor, c: Constraint): Generator<Step, void, void> {
  const index = session.catalog.relationOf(c.index!)
  const clustered = index.storage === table.storage
  const bare: RelationDescriptor = {
    ...table,
    constraints: table.constraints.filter((x) => x.oid !== c.oid),
    indexes: table.indexes.filter((i) => i !== index.oid),
  }
  if (!clustered || (yield* isEmpty(session, table))) {
    session.change('relation', index.oid, undefined)
    if (!clustered) session.catalogWriter.dropStorage(index.storage)
    saved(session, bare)
    return
  }
  const storage = session.newOid()
  for (const oid of bare.indexes) {
    const other = session.catalog.relationOf(oid)
    session.catalogWriter.dropStorage(other.storage)
    session.change('relation', oid, { ...other, storage: session.newOid() })
  }
  const access = table
  yield* rewriteTable(session, access, { ...bare, storage })
  session.change('relation', index.oid, undefined)
}
