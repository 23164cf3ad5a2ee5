/** The restrictions of virtual generated columns, and ALTER COLUMN … SET EXPRESSION and DROP EXPRESSION. */

import type { AlterTableCmd } from '@pgsql/types'
import { DbError, type ErrorCode, type Steps } from '../../../base/index.ts'
import { usesOf } from '../../bind/dependencies.ts'
import { columnsOf, isSystemColumn } from '../../bind/scope.ts'
import type { Column, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { Expr } from '../../query.ts'
import { isCoreOid } from '../../types/oids.ts'
import { columnNamed, type DdlContext } from '../context.ts'
import { publicationsUsing } from '../publication/publication-dependents.ts'
import { checkForeignKeys } from './column-type.ts'
import { bindGenerated, refuseNestedGeneration } from './columns.ts'
import { replaceColumn, saved } from './constraints.ts'
import { requireNoNulls } from './not-null.ts'
import { requireNoHolders } from './stored-rows.ts'
import { recompute } from './table-rewrite.ts'
import { checkRows } from './validate-constraint.ts'

/** A virtual column runs with its reader's privileges, so it must not reach a user's code. */
export function requireBuiltinsOnly(session: DdlContext, column: Column, expr: Expr): void {
  const refused = (message: string, what: string): DbError =>
    new DbError('feature_not_supported', message, {
      detail: `Virtual generated columns that make use of user-defined ${what} are not yet supported.`,
    })
  if (session.catalog.type(column.type)?.form === 'domain')
    throw new DbError('feature_not_supported', `virtual generated column "${column.name}" cannot have a domain type`)
  if (!isCoreOid(column.type))
    throw refused(`virtual generated column "${column.name}" cannot have a user-defined type`, 'types')
  const { functions, operators, types } = usesOf(expr, undefined)
  if (functions.size + operators.size > 0)
    throw refused('generation expression uses user-defined function', 'functions')
  if (types.size > 0) throw refused('generation expression uses user-defined type', 'types')
}

export function refuseVirtualKeys(table: RelationDescriptor, info: IndexInfo): void {
  const read = [
    ...info.columns.flatMap((c) => (c.expr ? columnsOf(c.expr) : c.column)),
    ...info.include,
    ...(info.predicate ? columnsOf(info.predicate) : []),
  ]
  if (!read.some((n) => table.columns[n - 1].virtual)) return
  const what = info.primary ? 'primary keys' : info.constraint !== undefined ? 'unique constraints' : 'indexes'
  throw new DbError('feature_not_supported', `${what} on virtual generated columns are not supported`)
}

export function requireSameGeneration(parent: Column, child: Column, code: ErrorCode = 'datatype_mismatch'): void {
  if (parent.virtual === child.virtual) return
  if (parent.generated === undefined && code === 'invalid_column_definition')
    throw new DbError(code, `child column "${child.name}" specifies generation expression`, {
      hint: 'A child table column cannot be generated unless its parent column is.',
    })
  if (parent.generated === undefined)
    throw new DbError(code, `column "${child.name}" in child table must not be a generated column`)
  const kind = ({ virtual }: Column): string => (virtual ? 'VIRTUAL' : 'STORED')
  throw new DbError(code, `column "${child.name}" inherits from generated column of different kind`, {
    detail: `Parent column is ${kind(parent)}, child column is ${kind(child)}.`,
  })
}

/** Checks the constraints on a generated column whose values have changed. */
export function* recheckColumn(session: DdlContext, oid: number, number: number): Steps {
  const table = session.catalog.relationOf(oid)
  const column = table.columns[number - 1]
  if (column.virtual && column.notNull) yield* requireNoNulls(session, table, [column])
  for (const c of table.constraints)
    if (c.validated && c.type === 'c' && c.columns.includes(number)) yield* checkRows(session, table, c)
}

export function* setExpression(session: DdlContext, table: RelationDescriptor, { name, def }: AlterTableCmd): Steps {
  if (isSystemColumn(name!)) throw new DbError('feature_not_supported', `cannot alter system column "${name}"`)
  const column = columnNamed(table, name!)
  if (column.generated === undefined)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `column "${name}" of relation "${table.name}" is not a generated column`,
    )
  const { catalog } = session
  const obstacle = table.constraints.some((c) => c.type === 'c')
    ? 'with check constraints'
    : publicationsUsing(session, table.oid).length > 0 && 'that are part of a publication'
  if (column.virtual && obstacle)
    throw new DbError(
      'feature_not_supported',
      `ALTER TABLE / SET EXPRESSION is not supported for virtual generated columns in tables ${obstacle}`,
      { detail: `Column "${name}" of relation "${table.name}" is a virtual generated column.` },
    )
  const generated = bindGenerated(session, table, column, def!)
  const next = { ...table, columns: table.columns.with(column.number - 1, { ...column, generated }) }
  refuseNestedGeneration(next)
  if (column.virtual || table.partitioning !== undefined) saved(session, next)
  else {
    requireCapability(table, 'rewrite', 'ALTER COLUMN … SET EXPRESSION')
    requireNoHolders(session, table)
    yield* recompute(session, table, next, column.number, generated)
    yield* checkForeignKeys(session, catalog, table.oid, [column.name])
  }
  yield* recheckColumn(session, table.oid, column.number)
}

export function dropExpression(session: DdlContext, table: RelationDescriptor, cmd: AlterTableCmd): void {
  const column = columnNamed(table, cmd.name!)
  const subject = `"${column.name}" of relation "${table.name}"`
  if (column.virtual)
    throw new DbError(
      'feature_not_supported',
      'ALTER TABLE / DROP EXPRESSION is not supported for virtual generated columns',
      { detail: `Column ${subject} is a virtual generated column.` },
    )
  if (column.generated !== undefined) return replaceColumn(session, table.oid, { ...column, generated: undefined })
  const problem = `column ${subject} is not a stored generated column`
  if (!cmd.missing_ok) throw new DbError('object_not_in_prerequisite_state', problem)
  session.notice(`${problem}, skipping`)
}
