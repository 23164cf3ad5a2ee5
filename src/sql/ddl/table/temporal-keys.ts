/** Temporal keys: WITHOUT OVERLAPS declares an exclusion constraint, which foreign keys with PERIOD can reference. */

import type { Constraint as ConstraintNode } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import type { Column, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { DdlContext } from '../context.ts'
import { indexColumn } from '../index/indexes.ts'
import { requireKeyColumns } from './partitions.ts'

export function requirePeriodType(session: DdlContext, { name, type }: Column): void {
  if (session.types.types.type(type).category !== 'R')
    throw new DbError('datatype_mismatch', `column "${name}" in WITHOUT OVERLAPS is not a range or multirange type`)
}

export function temporalKey(
  session: DdlContext,
  table: RelationDescriptor,
  columns: readonly Column[],
  type: 'p' | 'u',
): IndexInfo {
  const period = columns.at(-1)!
  requirePeriodType(session, period)
  if (columns.length < 2)
    throw new DbError('syntax_error', 'constraint using WITHOUT OVERLAPS needs at least two columns')
  requireCapability(table, 'exclusion', 'WITHOUT OVERLAPS')
  const keys = columns.map(({ number }) => indexColumn(session, table, { column: number, method: 'gist' }))
  if (table.partitioning !== undefined)
    requireKeyColumns(table, { columns: keys.slice(0, -1) }, type === 'p' ? 'PRIMARY KEY' : 'UNIQUE')
  const exclusion = columns.map((column) => (column === period ? '&&' : '='))
  return {
    table: table.oid,
    columns: keys,
    include: [],
    unique: false,
    primary: false,
    nullsNotDistinct: false,
    method: 'gist',
    exclusion,
    withoutOverlaps: type,
  }
}

export function requireSamePeriod(referencing = false, referenced = false): void {
  if (referencing === referenced) return
  const [has, lacks] = referencing ? ['referencing', 'referenced'] : ['referenced', 'referencing']
  throw new DbError('invalid_foreign_key', `foreign key uses PERIOD on the ${has} table but not the ${lacks} table`)
}

export function checkTemporalReference(key: IndexInfo, node: ConstraintNode): void {
  const isTemporal = key.withoutOverlaps !== undefined
  if (isTemporal && !node.fk_with_period && node.pk_attrs !== undefined)
    throw new DbError(
      'invalid_foreign_key',
      'foreign key must use PERIOD when referencing a primary key using WITHOUT OVERLAPS',
    )
  requireSamePeriod(node.fk_with_period, isTemporal)
  const event = node.fk_upd_action !== 'a' ? 'UPDATE' : node.fk_del_action !== 'a' ? 'DELETE' : undefined
  if (isTemporal && event !== undefined)
    throw new DbError('feature_not_supported', `unsupported ON ${event} action for foreign key constraint using PERIOD`)
}
