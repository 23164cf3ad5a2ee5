/** Reads the NOT NULL constraints of columns. ddl/table/not-null.ts changes them. */

import type { Expr } from '../query.ts'
import { boolOid } from '../types/oids.ts'
import type { Catalog } from './catalog.ts'
import type { Column, Constraint, RelationDescriptor } from './descriptors.ts'
import { liveColumn } from './inheritance.ts'

/** Whether new rows must have a value. Unlike `notNull`, it includes a NOT VALID constraint. */
export function rejectsNull(column: Column): boolean {
  return column.notNull || column.notNullConstraint !== undefined
}

/** Whether child tables must reject NULL too. */
export function passesOnNotNull(column: Column): boolean {
  return rejectsNull(column) && !column.notNullConstraint?.noInherit
}

/** Returns the test, over the table as entry 0. */
export function isNotNull({ number, type, typmod }: Column): Expr {
  const arg: Expr = { kind: 'var', up: 0, entry: 0, column: number, type, typmod }
  return { kind: 'isnull', arg, negated: true, row: false, type: boolOid, typmod: -1 }
}

/** Returns the columns of the table's parents from which a column inherits NOT NULL. */
export function notNullParents(catalog: Catalog, table: RelationDescriptor, { name }: Column): Column[] {
  const parents = table.partitionOf === undefined ? (table.parents ?? []) : [table.partitionOf.parent]
  return parents.flatMap((oid) => liveColumn(catalog.relationOf(oid), name) ?? []).filter(passesOnNotNull)
}

/** `pg_constraint.conislocal` of a column's NOT NULL. */
export function isLocalNotNull(catalog: Catalog, table: RelationDescriptor, column: Column): boolean {
  const parents = notNullParents(catalog, table, column)
  if (parents.length === 0) return true
  if (column.notNullLocal !== undefined) return column.notNullLocal
  const name = column.notNullConstraint?.name
  return (
    table.partitionOf === undefined &&
    !parents.some((p) => [p.notNullConstraint?.name, column.notNullName].includes(name))
  )
}

/**
 * Whether a dump must declare a column's NOT NULL, which the restore then makes local. Otherwise the parent's restores it.
 * ATTACH PARTITION makes it inherited again, so a partition's is declared whenever it differs from the parent's.
 */
export function isDumpedNotNull(catalog: Catalog, table: RelationDescriptor, column: Column): boolean {
  const alike = notNullParents(catalog, table, column).filter((p) => p.notNull || !column.notNull)
  if (table.partitionOf === undefined && column.notNullLocal !== undefined)
    return column.notNullLocal || alike.length === 0
  const name = column.notNullConstraint?.name
  return name === undefined || !alike.some((p) => p.notNullConstraint?.name === name && p.notNull === column.notNull)
}

/** Returns the CHECK that is equivalent to a column's `notNullConstraint`. */
export function notNullCheck(column: Column): Constraint {
  return {
    ...column.notNullConstraint!,
    type: 'c',
    columns: [column.number],
    check: isNotNull(column),
    deferrable: false,
    deferred: false,
    validated: column.notNull,
  }
}
