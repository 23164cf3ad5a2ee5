/**
 * NOT NULL as a constraint with a name, NOT VALID and NO INHERIT. A column has at most one, and parents and children match
 * theirs by column. A plain one is only `Column.notNull`, and commands find it under its default name.
 */

import type { AlterTableCmd, Constraint as ConstraintNode } from '@pgsql/types'
import { DbError, type Steps } from '../../../base/index.ts'
import { shareUpdateExclusive } from '../../../transaction/index.ts'
import { isSystemColumn } from '../../bind/scope.ts'
import { nameParts } from '../../bind/type-name.ts'
import type { Column, NotNullConstraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import { liveColumn } from '../../catalog/inheritance.ts'
import { isNotNull, notNullCheck, notNullParents, passesOnNotNull, rejectsNull } from '../../catalog/not-null.ts'
import { asOwner } from '../../session/restricted.ts'
import { boolOid } from '../../types/oids.ts'
import { columnNamed, type DdlContext, lockRelation, objectName } from '../context.ts'
import { sequencesOf } from '../drop.ts'
import { containsNull } from '../index/indexes.ts'
import { interceptAlter } from '../table-hooks.ts'
import { requireAlterable } from './alter-constraint.ts'
import { replaceColumn, type WrittenConstraint } from './constraints.ts'
import { validateRows } from './validate-constraint.ts'
import { forEachFound, isFalse } from './validation-query.ts'

const inheritHint =
  'You might need to make the existing constraint inheritable using ALTER TABLE ... ALTER CONSTRAINT ... INHERIT.'
const validateHint = 'You might need to validate it using ALTER TABLE ... VALIDATE CONSTRAINT.'

function nameOf(table: RelationDescriptor, column: Column): string {
  return column.notNullConstraint?.name ?? column.notNullName ?? objectName([table.name, column.name], 'not_null')
}

/** Returns the column with the name of its plain NOT NULL stored, so that a rename or a copy keeps it. */
export function withNotNullName(table: RelationDescriptor, column: Column): Column {
  const isPlain = column.notNull && column.notNullConstraint === undefined && table.relkind === 'r'
  return isPlain ? { ...column, notNullName: nameOf(table, column) } : column
}

/** Returns the column whose NOT NULL constraint has the name. */
export function notNullNamed(table: RelationDescriptor, name: string | undefined): Column | undefined {
  if (table.constraints.some((c) => c.name === name)) return undefined
  const found = table.columns.filter((c) => !c.dropped && rejectsNull(c) && nameOf(table, c) === name)
  return found.find((c) => c.notNullConstraint !== undefined) ?? found[0]
}

/** Changes a column's constraint, and gives it an OID if it has none. */
export function recordNotNull(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
  change: Partial<NotNullConstraint> = {},
): NotNullConstraint {
  const notNullConstraint = {
    ...(column.notNullConstraint ?? { oid: session.newOid(), name: nameOf(table, column) }),
    ...change,
  }
  replaceColumn(session, table.oid, { ...column, notNullConstraint })
  return notNullConstraint
}

/** Returns the fields for a copy of the column in a new table, where the constraint is valid. */
export function copiedNotNull(
  session: DdlContext,
  column: Column,
  source?: RelationDescriptor,
): Pick<Column, 'notNull' | 'notNullConstraint' | 'notNullName'> {
  const own = column.notNullConstraint
  const { notNullName } = source ? withNotNullName(source, column) : column
  return { notNull: rejectsNull(column), notNullName, notNullConstraint: own && { ...own, oid: session.newOid() } }
}

function childrenOf({ heirs, partitioning }: RelationDescriptor): readonly number[] {
  return partitioning?.parts ?? heirs ?? []
}

function* withChildren(
  session: DdlContext,
  table: RelationDescriptor,
  { name }: Column,
  mode?: number,
): Steps<[RelationDescriptor, Column][]> {
  for (const oid of childrenOf(table)) yield* lockRelation(session, oid, mode)
  return childrenOf(table)
    .map((oid) => session.catalog.relationOf(oid))
    .map((child) => [child, columnNamed(child, name)])
}

/** Scans the table under an exclusive lock. */
export function* requireNoNulls(session: DdlContext, table: RelationDescriptor, columns: readonly Column[]): Steps {
  if (columns.length === 0) return
  const where = isFalse({ kind: 'and', args: columns.map(isNotNull), type: boolOid, typmod: -1 })
  yield* asOwner(session, table.owner, () =>
    forEachFound(session, table, { columns, where }, (values) => {
      throw containsNull(session.catalog, table, columns.find(({ number }) => values[number - 1] === null)!.name)
    }),
  )
}

function isTaken(table: RelationDescriptor, name: string | undefined): boolean {
  return table.constraints.some((c) => c.name === name) || notNullNamed(table, name)?.notNullConstraint !== undefined
}

function requireFreeName(table: RelationDescriptor, name: string): void {
  if (isTaken(table, name))
    throw new DbError('duplicate_object', `constraint "${name}" for relation "${table.name}" already exists`)
}

function define(session: DdlContext, table: RelationDescriptor, column: Column, node: ConstraintNode): void {
  const noInherit = node.is_no_inherit || undefined
  if (noInherit && table.partitioning !== undefined)
    throw new DbError('feature_not_supported', 'not-null constraints on partitioned tables cannot be NO INHERIT')
  const name = node.conname ?? nameOf(table, column)
  const next = { ...column, notNull: !node.skip_validation }
  if (name === nameOf(table, column) && next.notNull && !noInherit) return replaceColumn(session, table.oid, next)
  if (name !== column.notNullConstraint?.name) requireFreeName(table, name)
  recordNotNull(session, table, next, { name, noInherit })
}

function declaresNotNull({ node, column }: WrittenConstraint, { name }: Column): boolean {
  return node.contype === 'CONSTR_NOTNULL' && (column?.name ?? nameParts(node.keys)[0]) === name
}

function declaresPrimaryKey({ node, column }: WrittenConstraint, { name }: Column): boolean {
  return node.contype === 'CONSTR_PRIMARY' && (column ? column.name === name : nameParts(node.keys).includes(name))
}

export function requireFitForPrimaryKey(
  table: RelationDescriptor,
  { name, notNull, notNullConstraint: own }: Column,
): void {
  if (own === undefined || (notNull && !own.noInherit)) return
  const [mark, hint] = own.noInherit ? ['NO INHERIT', inheritHint] : ['NOT VALID', validateHint]
  const detail = `The constraint "${own.name}" on column "${name}" of table "${table.name}", marked ${mark}, is incompatible with a primary key.`
  throw new DbError('object_not_in_prerequisite_state', `cannot create primary key on column "${name}"`, {
    detail,
    hint,
  })
}

function constrainedColumn(table: RelationDescriptor, node: ConstraintNode): Column {
  const [key] = nameParts(node.keys)
  if (isSystemColumn(key))
    throw new DbError('feature_not_supported', `cannot add not-null constraint on system column "${key}"`)
  return columnNamed(table, key)
}

/** A new table's own declaration replaces the constraint that it would only inherit, and so does not take that name. */
function declareInherited(session: DdlContext, oid: number, written: readonly WrittenConstraint[]): void {
  const table = session.catalog.relationOf(oid)
  for (const column of table.columns) {
    if (column.notNullLocal !== false || notNullParents(session.catalog, table, column).length === 0) continue
    if (written.some((one) => declaresNotNull(one, column) || declaresPrimaryKey(one, column)))
      replaceColumn(session, oid, {
        ...column,
        notNullLocal: true,
        notNullConstraint: undefined,
        notNullName: undefined,
      })
  }
}

/** Adds the NOT NULL constraints of a new table or column. */
export function declareNotNulls(session: DdlContext, oid: number, written: readonly WrittenConstraint[]): void {
  declareInherited(session, oid, written)
  const names = new Map<number, string>()
  for (const { node, column: at } of written) {
    if (node.contype !== 'CONSTR_NOTNULL' || (at !== undefined && !node.conname && !node.is_no_inherit)) continue
    const table = session.catalog.relationOf(oid)
    const column = at === undefined ? constrainedColumn(table, node) : columnNamed(table, at.name)
    // PostgreSQL 15 accepts and discards any name in a column's definition.
    const cannotName =
      isTaken(table, node.conname) ||
      written.some((other) => other.node.contype !== node.contype && other.node.conname === node.conname)
    if (at !== undefined && !node.is_no_inherit && cannotName) continue
    const earlier = names.get(column.number)
    if (at === undefined && earlier !== undefined && earlier !== (node.conname ?? earlier))
      throw new DbError('syntax_error', `conflicting not-null constraint names "${earlier}" and "${node.conname}"`)
    if (node.is_no_inherit && notNullParents(session.catalog, table, column).length > 0)
      throw new DbError(
        'datatype_mismatch',
        `cannot define not-null constraint with NO INHERIT on column "${column.name}"`,
        { detail: 'The column has an inherited not-null constraint.' },
      )
    const isImplied =
      column.identity !== undefined || sequencesOf(session, oid).some((s) => s.sequence!.ownedColumn === column.number)
    const isInheritable = (other: WrittenConstraint): boolean =>
      declaresNotNull(other, column) && !other.node.is_no_inherit
    if (
      node.is_no_inherit &&
      (isImplied || written.some(isInheritable) || written.some((other) => declaresPrimaryKey(other, column)))
    )
      throw new DbError(
        'syntax_error',
        `conflicting NO INHERIT ${at ? 'declarations for not-null constraints' : 'declaration for not-null constraint'} on column "${column.name}"`,
      )
    names.set(column.number, node.conname ?? earlier)
    define(session, table, column, { ...node, skip_validation: false })
  }
}

export function requireValidNotNull(table: RelationDescriptor, column: Column): void {
  if (rejectsNull(column) && !column.notNull)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `incompatible NOT VALID constraint "${nameOf(table, column)}" on relation "${table.name}"`,
      { hint: validateHint },
    )
}

/** Throws unless a column's existing constraint can stand for the one that is added. */
function requireCompatible(
  table: RelationDescriptor,
  column: Column,
  node: ConstraintNode,
  isInherited: boolean,
): void {
  const [code, name] = ['object_not_in_prerequisite_state', nameOf(table, column)] as const
  const subject = `constraint "${name}" on relation "${table.name}"`
  if (!node.is_no_inherit !== passesOnNotNull(column))
    throw new DbError(code, `cannot change NO INHERIT status of NOT NULL ${subject}`, { hint: inheritHint })
  if (!node.skip_validation) requireValidNotNull(table, column)
  if (!isInherited && name !== (node.conname ?? name))
    throw new DbError(
      code,
      `cannot create not-null constraint "${node.conname}" on column "${column.name}" of table "${table.name}"`,
      { detail: `A not-null constraint named "${name}" already exists for this column.` },
    )
}

function* add(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
  node: ConstraintNode,
  isInherited = false,
): Steps {
  if (rejectsNull(column)) return requireCompatible(table, column, node, isInherited)
  // The table's method decides about it as it does about SET NOT NULL.
  if (interceptAlter(session, table, { subtype: 'AT_SetNotNull', name: column.name })) return
  if (!node.skip_validation) yield* requireNoNulls(session, table, [column])
  define(session, table, column, node)
  if (node.is_no_inherit) return
  const conname = node.conname ?? (node.skip_validation ? nameOf(table, column) : undefined)
  for (const [child, own] of yield* withChildren(session, table, column))
    yield* add(session, child, own, { ...node, conname }, true)
}

function* validate(session: DdlContext, table: RelationDescriptor, column: Column): Steps {
  if (column.notNull || !rejectsNull(column)) return
  yield* validateRows(session, table, notNullCheck(column))
  session.catalogWriter.changeUnfenced(table.oid, {
    ...table,
    columns: table.columns.with(column.number - 1, { ...column, notNull: true }),
  })
  if (passesOnNotNull(column))
    for (const [child, own] of yield* withChildren(session, table, column, shareUpdateExclusive))
      yield* validate(session, child, own)
}

export function* setNotNull(session: DdlContext, table: RelationDescriptor, name: string): Steps {
  const column = columnNamed(table, name)
  if (column.notNull) return
  yield* requireNoNulls(session, table, [column])
  const isNamed = !rejectsNull(column)
  // A CHECK that has proved the column often has the default name.
  let free = nameOf(table, column)
  for (let n = 1; isNamed && isTaken(table, free); n++) free = objectName([table.name, column.name], `not_null${n}`)
  const numbered = free === nameOf(table, column) ? undefined : { notNullName: free }
  replaceColumn(session, table.oid, { ...column, ...numbered, notNull: true })
}

/** Throws if SET NOT NULL, or a new primary key, would reach a constraint of the table or a descendant that cannot serve it. */
function* requireInheritable(session: DdlContext, table: RelationDescriptor, column: Column, isForKey: boolean): Steps {
  if (!rejectsNull(column))
    for (const [child, own] of yield* withChildren(session, table, column))
      yield* requireInheritable(session, child, own, isForKey)
  else if (isForKey) requireCompatible(table, column, {}, true)
  else if (!passesOnNotNull(column))
    throw new DbError(
      'feature_not_supported',
      `cannot change NO INHERIT status of NOT NULL constraint "${nameOf(table, column)}" on relation "${table.name}"`,
    )
}

/** Checks an action that passes a plain NOT NULL on to the table's children. */
export function* checkSpreadNotNull(session: DdlContext, table: RelationDescriptor, cmd: AlterTableCmd): Steps {
  const node = cmd.def !== undefined && 'Constraint' in cmd.def ? cmd.def.Constraint : undefined
  const isForKey = node?.contype === 'CONSTR_PRIMARY'
  for (const name of isForKey ? nameParts(node.keys ?? []) : cmd.subtype === 'AT_SetNotNull' ? [cmd.name!] : []) {
    const column = liveColumn(table, name)
    if (column !== undefined && !(isForKey && rejectsNull(column)))
      yield* requireInheritable(session, table, column, isForKey)
  }
}

function isInPrimaryKey({ catalog }: DdlContext, table: RelationDescriptor, { number }: Column): boolean {
  return table.constraints.some((c) => declaredType(catalog, c) === 'p' && c.columns.includes(number))
}

export function dropNotNull(session: DdlContext, table: RelationDescriptor, name: string): void {
  const column = columnNamed(table, name)
  if (isInPrimaryKey(session, table, column))
    throw new DbError('invalid_table_definition', `column "${name}" is in a primary key`)
  if (column.identity !== undefined)
    throw new DbError('syntax_error', `column "${name}" of relation "${table.name}" is an identity column`)
  const indexes = table.indexes.map((oid) => session.catalog.relationOf(oid).index!)
  if (indexes.some((index) => index.replicaIdentity && index.columns.some((c) => c.column === column.number)))
    throw new DbError('invalid_table_definition', `column "${name}" is in index used as replica identity`)
  replaceColumn(session, table.oid, {
    ...column,
    notNull: false,
    notNullConstraint: undefined,
    notNullName: undefined,
    notNullLocal: undefined,
  })
}

function* drop(session: DdlContext, table: RelationDescriptor, column: Column, only: boolean): Steps {
  if (interceptAlter(session, table, { subtype: 'AT_DropNotNull', name: column.name })) return
  dropNotNull(session, table, column.name)
  if (only || !passesOnNotNull(column)) return
  for (const [child, own] of yield* withChildren(session, table, column)) {
    const seemsLocal =
      !(own.onlyInherited && own.notNullConstraint === undefined) &&
      nameOf(child, own) !== nameOf(table, column) &&
      child.partitionOf === undefined
    const isLocal = own.notNullLocal ?? (seemsLocal || isInPrimaryKey(session, child, own))
    if (!isLocal && notNullParents(session.catalog, child, own).length === 0) yield* drop(session, child, own, false)
  }
}

export function* renameNotNull(session: DdlContext, table: RelationDescriptor, column: Column, name: string): Steps {
  requireFreeName(table, name)
  recordNotNull(session, table, column, { name })
  for (const [child, own] of yield* withChildren(session, table, column))
    if (nameOf(child, own) === nameOf(table, column)) yield* renameNotNull(session, child, own, name)
}

function* setInherited(session: DdlContext, table: RelationDescriptor, column: Column, inherits: boolean): Steps {
  const conname = nameOf(table, column)
  if (!inherits && table.partitioning !== undefined)
    throw new DbError(
      'feature_not_supported',
      `not-null constraint "${conname}" on partitioned table "${table.name}" cannot be NO INHERIT`,
    )
  if (!inherits && notNullParents(session.catalog, table, column).length > 0)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `cannot alter inherited constraint "${conname}" on relation "${table.name}"`,
    )
  recordNotNull(session, table, column, { noInherit: !inherits || undefined })
  if (inherits)
    for (const [child, own] of yield* withChildren(session, table, column))
      yield* add(session, child, own, { conname, skip_validation: rejectsNull(own) }, true)
}

/** Carries out an ALTER TABLE action, also on child tables, if it concerns a NOT NULL constraint. Returns whether it did. */
export function* alterNotNull(
  session: DdlContext,
  table: RelationDescriptor,
  { subtype, name, def }: AlterTableCmd,
  only: boolean,
): Steps<boolean> {
  if (table.relkind !== 'r' || !subtype!.endsWith('Constraint')) return false
  const sparesChildren = only && childrenOf(table).length > 0
  if (def !== undefined && 'Constraint' in def) {
    const node = def.Constraint
    if (node.contype !== 'CONSTR_NOTNULL') return false
    const column = constrainedColumn(table, node)
    if (sparesChildren && !node.is_no_inherit && !rejectsNull(column))
      throw new DbError('invalid_table_definition', 'constraint must be added to child tables too')
    yield* add(session, table, column, node)
    return true
  }
  const change = def !== undefined && 'ATAlterConstraint' in def ? def.ATAlterConstraint : undefined
  const column = notNullNamed(table, change?.conname ?? name)
  if (column === undefined) return false
  if (change !== undefined) {
    requireAlterable(table, change, 'n')
    yield* setInherited(session, table, column, !change.noinherit)
  } else if (subtype === 'AT_ValidateConstraint') {
    if (sparesChildren && !column.notNull && passesOnNotNull(column))
      throw new DbError('invalid_table_definition', 'constraint must be validated on child tables too')
    yield* validate(session, table, column)
  } else if (notNullParents(session.catalog, table, column).length > 0)
    throw new DbError(
      'invalid_table_definition',
      `cannot drop inherited constraint "${name}" of relation "${table.name}"`,
    )
  else yield* drop(session, table, column, only)
  return true
}
