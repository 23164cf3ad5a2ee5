/**
 * Typed tables: CREATE TABLE … OF and ALTER TABLE … OF, NOT OF. Their columns are the attributes of a composite type, and
 * change with those only.
 */

import { DbError } from '../../../base/index.ts'
import { formatType, resolveTypeName } from '../../bind/type-name.ts'
import { collationName } from '../../catalog/collations.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { requireTypeUsage } from '../access/privileges.ts'
import { contextOf, type DdlContext } from '../context.ts'
import { saved } from './constraints.ts'

const wrong = (message: string) => new DbError('wrong_object_type', message)
const mismatch = (message: string) => new DbError('datatype_mismatch', message)

const live = (r: RelationDescriptor) => liveColumns(r.columns)

/** The relation that stands for a type that was made as a composite one. */
function compositeNamed(session: DdlContext, node: any): RelationDescriptor {
  const context = contextOf(session, session.latestStatement.text)
  const type = requireTypeUsage(session, resolveTypeName(context, node).type)
  const relation = session.catalog.relation(session.catalog.type(type)?.relation ?? 0)
  if (relation?.relkind !== 'c') throw wrong(`type ${formatType(context, type, -1)} is not a composite type`)
  return relation
}

/** The type of the table that a statement makes, and its elements with a definition for each attribute. */
export function typedDefinition(session: DdlContext, node: any): { ofType: number; tableElts: any[] } {
  const type = compositeNamed(session, node.ofTypename)
  const written = (node.tableElts ?? []) as any[]
  const options = written.flatMap((e) => e.ColumnDef ?? [])
  for (const { colname } of options)
    if (!live(type).some((c) => c.name === colname))
      throw new DbError('undefined_column', `column "${colname}" does not exist`)
  const twice = options.find((o, i) => options.slice(0, i).some((other) => other.colname === o.colname))
  if (twice !== undefined) throw new DbError('duplicate_column', `column "${twice.colname}" specified more than once`)
  const columns = live(type).map((c) => {
    const typeName = { names: [], typeOid: c.type, typemod: c.typmod }
    const collation = collationName(session.catalog, c.collation)
    const collClause = c.collation ? { collname: [{ String: { sval: collation } }] } : undefined
    return { ColumnDef: { ...options.find((o) => o.colname === c.name), colname: c.name, typeName, collClause } }
  })
  return { ofType: type.rowType, tableElts: [...columns, ...written.filter((e) => e.ColumnDef === undefined)] }
}

export function typedTables({ catalog }: DdlContext, type: number): RelationDescriptor[] {
  return catalog.mentioning('relation', type).filter((r) => r.ofType === type)
}

const refusals: Readonly<Record<string, string>> = {
  AT_AddColumn: 'cannot add column to typed table',
  AT_DropColumn: 'cannot drop column from typed table',
  AT_AlterColumnType: 'cannot alter column type of typed table',
  AT_AddInherit: 'cannot change inheritance of typed table',
  AT_DropInherit: 'cannot change inheritance of typed table',
}

/** Raises wrong_object_type for what is the type's to change. */
export function refuseTyped({ ofType }: RelationDescriptor, subtype: string): void {
  if (ofType !== undefined && refusals[subtype] !== undefined) throw wrong(refusals[subtype])
}

/** The tables that change with a type. Raises dependent_objects_still_exist without CASCADE. */
export function tablesChangedWith(
  session: DdlContext,
  type: RelationDescriptor,
  cascade: boolean,
): RelationDescriptor[] {
  const tables = type.relkind === 'c' ? typedTables(session, type.rowType) : []
  if (tables.length > 0 && !cascade)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot alter type "${type.name}" because it is the type of a typed table`,
      { hint: 'Use ALTER ... CASCADE to alter the typed tables too.' },
    )
  return tables
}

/** ALTER TABLE … OF. */
export function addType(session: DdlContext, table: RelationDescriptor, node: any): void {
  const type = compositeNamed(session, node)
  if (table.parents !== undefined) throw wrong('typed tables cannot inherit')
  const own = live(table)
  live(type).forEach((wanted, i) => {
    const column = own[i]
    if (column === undefined) throw mismatch(`table is missing column "${wanted.name}"`)
    if (column.name !== wanted.name)
      throw mismatch(`table has column "${column.name}" where type requires "${wanted.name}"`)
    if (column.type !== wanted.type || column.typmod !== wanted.typmod)
      throw mismatch(`table "${table.name}" has different type for column "${column.name}"`)
  })
  const extra = own[live(type).length]
  if (extra !== undefined) throw mismatch(`table has extra column "${extra.name}"`)
  saved(session, { ...table, ofType: type.rowType })
}

/** ALTER TABLE … NOT OF. */
export function removeType(session: DdlContext, table: RelationDescriptor): void {
  if (table.ofType === undefined) throw wrong(`"${table.name}" is not a typed table`)
  saved(session, { ...table, ofType: undefined })
}
