/**
 * Records whether a table declared a NOT NULL that it also inherits (`Column.notNullLocal`). A local constraint outlives
 * the parent's. The count of parents is not stored, and a constraint without parents is always local.
 */

import type { AlterTableCmd } from '@pgsql/types'
import type { Step } from '../../../base/index.ts'
import { nameParts } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { liveColumn, withHeirs } from '../../catalog/inheritance.ts'
import { notNullParents, rejectsNull } from '../../catalog/not-null.ts'
import { withParts } from '../../catalog/partitions.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import { saved } from './constraints.ts'
import { lockLevelOf } from './lock-levels.ts'
import { withNotNullName } from './not-null.ts'

/** Returns the column with its locality. */
export function withLocality(column: Column, isLocal: boolean): Column {
  const isChanged = rejectsNull(column) && column.notNullLocal !== isLocal
  return isChanged ? { ...column, notNullLocal: isLocal } : column
}

/** Returns the table with `change` applied to the columns that inherit NOT NULL, or undefined if none has changed. */
function withInherited(
  { catalog }: DdlContext,
  table: RelationDescriptor,
  change: (column: Column) => Column,
): RelationDescriptor | undefined {
  const columns = table.columns.map((c) => (notNullParents(catalog, table, c).length > 0 ? change(c) : c))
  return columns.some((c, i) => c !== table.columns[i]) ? { ...table, columns } : undefined
}

/** An attached table's constraints become those of the parent. */
export function inheritNotNulls(session: DdlContext, oid: number): void {
  const table = withInherited(session, session.catalog.relationOf(oid), (c) => withLocality(c, false))
  if (table !== undefined) saved(session, table)
}

function declaredColumn({ subtype, name, def }: AlterTableCmd): string | undefined {
  if (subtype === 'AT_SetNotNull') return name
  const constraint = def !== undefined && 'Constraint' in def ? def.Constraint : undefined
  return constraint?.contype === 'CONSTR_NOTNULL' ? nameParts(constraint.keys)[0] : undefined
}

/**
 * Records the NOT NULL constraints that an ALTER TABLE action has declared or passed on. The latter keep their name.
 * @param before the catalog before the action
 */
export function* recordLocality(
  session: DdlContext,
  before: Catalog,
  target: number,
  cmd: AlterTableCmd,
): Generator<Step, void, void> {
  if (!/^AT_(Add(Column|Constraint|IndexConstraint|Inherit)|SetNotNull|AlterConstraint)$/.test(cmd.subtype!)) return
  const { catalog } = session
  const root = catalog.relationOf(target)
  for (const table of root.partitioning ? withParts(catalog, target) : withHeirs(catalog, root)) {
    const earlier = before.relationOf(table.oid)
    const next = withInherited(session, table, (column) => {
      const was = liveColumn(earlier, column.name)
      const isNew = was === undefined || !rejectsNull(was)
      if (isNew && table !== root && rejectsNull(column)) {
        const { notNullName } = withNotNullName(root, liveColumn(root, column.name)!)
        return withLocality(notNullName === undefined ? column : { ...column, notNullName }, false)
      }
      if (isNew || (table === root && declaredColumn(cmd) === column.name)) return withLocality(column, true)
      // ALTER CONSTRAINT … NO INHERIT leaves it local, also if another parent still passes it on.
      const parents = notNullParents(before, earlier, was).length
      const isLocal = parents === 0 || notNullParents(catalog, table, column).length < parents
      return isLocal ? withLocality(column, true) : column
    })
    if (next === undefined) continue
    yield* lockRelation(session, table.oid, lockLevelOf(cmd))
    saved(session, next)
  }
}
