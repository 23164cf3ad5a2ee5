/** The tables, schemas, column lists and row filters that a publication command names. */
import type { Node, PublicationObjSpec, PublicationTable } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { accessShare, shareUpdateExclusive } from '../../../transaction/index.ts'
import { usesOf } from '../../bind/dependencies.ts'
import { forEachChild } from '../../bind/scope.ts'
import type { PublicationDescriptor, PublishedTable, RelationDescriptor } from '../../catalog/descriptors.ts'
import { withHeirs } from '../../catalog/inheritance.ts'
import { creationSchema, requireSchema } from '../../catalog/names.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { Writing } from '../../execute/modify/row-writer.ts'
import type { Expr } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { requireRelationOwner } from '../access/privileges.ts'
import {
  bindCondition,
  columnNamed,
  contextOf,
  type DdlContext,
  lockRelation,
  openRelation,
  requireImmutable,
} from '../context.ts'

export type Members = Pick<PublicationDescriptor, 'tables' | 'schemas'>

export function requireSuperuser(session: DdlContext, action: string): void {
  if (!session.rights.superuser) throw new DbError('insufficient_privilege', `must be superuser to ${action}`)
}

/** @param adds false for ALTER PUBLICATION … DROP, which needs no privilege on the tables */
export function* readMembers(session: DdlContext, nodes: readonly Node[], adds: boolean): Writing<Members> {
  const tables = new Map<number, PublishedTable>()
  const schemas = new Set<number>()
  for (const spec of nodes.flatMap((node) => ('PublicationObjSpec' in node ? node.PublicationObjSpec : []))) {
    const { pubtable } = spec
    if (pubtable === undefined) {
      schemas.add(readSchema(session, spec))
      continue
    }
    if (!adds && (pubtable.whereClause ?? pubtable.columns) !== undefined)
      throw new DbError(
        'syntax_error',
        'cannot use a WHERE clause or a column list when removing a table from a publication',
      )
    const named = yield* openRelation(session, pubtable.relation, accessShare, '')
    for (const table of pubtable.relation?.inh ? withHeirs(session.catalog, named) : [named]) {
      if (adds) requirePublishable(session, table)
      if (session.rights.owns(table.owner)) yield* lockRelation(session, table.oid, shareUpdateExclusive)
      const entry = readTable(session, table, pubtable)
      if (tables.has(table.oid) && [entry, tables.get(table.oid)!].some(({ columns, where }) => columns ?? where))
        throw new DbError(
          'duplicate_object',
          `conflicting or redundant WHERE clauses or column lists for table "${table.name}"`,
        )
      tables.set(table.oid, entry)
    }
  }
  return { tables: [...tables.values()], schemas: [...schemas].map((schema) => ({ oid: session.newOid(), schema })) }
}

function readSchema(session: DdlContext, { name }: PublicationObjSpec): number {
  const schema =
    name === undefined ? creationSchema(session.names) : session.catalog.schema(requireSchema(session.names, name))
  if (schema === undefined || schema.name.startsWith('pg_'))
    throw new DbError('invalid_parameter_value', `cannot add schema "${name}" to publication`, {
      detail: 'System and temporary schemas cannot be replicated.',
    })
  return schema.oid
}

function requirePublishable(session: DdlContext, table: RelationDescriptor): void {
  requireRelationOwner(session, table)
  if (table.relkind !== 'r' || table.persistence !== 'p')
    throw new DbError('invalid_parameter_value', `cannot add relation "${table.name}" to publication`, {
      detail: 'Only permanent tables can be published.',
    })
  requireCapability(table, 'changeFeed', 'logical replication')
}

function readTable(session: DdlContext, table: RelationDescriptor, node: PublicationTable): PublishedTable {
  const names = node.columns?.map((column) => ('String' in column ? column.String.sval! : ''))
  const columns = names?.map((name, i) => {
    const column = columnNamed(table, name)
    if (column.generated !== undefined)
      throw new DbError('invalid_column_reference', `cannot use generated column "${name}" in publication column list`)
    if (names.indexOf(name) < i)
      throw new DbError('duplicate_object', `duplicate column "${name}" in publication column list`)
    return column.number
  })
  const where = node.whereClause && readFilter(session, table, node.whereClause)
  return { oid: session.newOid(), table: table.oid, columns: columns?.sort((a, b) => a - b), where }
}

/** A filter runs on past rows with the consumer's privileges, so it may depend on nothing but the row. */
function readFilter(session: DdlContext, table: RelationDescriptor, node: Node): Expr {
  const context = contextOf(session)
  const where = bindCondition(context, table, node, 'where', 'PUBLICATION WHERE')
  const message = 'invalid publication WHERE expression'
  const { functions, operators, types } = usesOf(where, table.oid)
  if ([...functions, ...operators, ...types].some((oid) => oid >= firstUserOid))
    throw new DbError('feature_not_supported', message, { detail: 'User-defined functions and types are not allowed.' })
  const visit = (e: Expr): void => {
    if (e.kind === 'var' && e.column <= 0)
      throw new DbError('feature_not_supported', message, { detail: 'System columns are not allowed.' })
    if (e.kind === 'var' && table.columns[e.column - 1].virtual) visit(table.columns[e.column - 1].generated!)
    forEachChild(e, visit)
  }
  visit(where)
  requireImmutable(context, where, `${message}: it must be immutable`)
  return where
}

/** Rejects column lists and filters that would be ignored. */
export function checkMembers({ catalog }: DdlContext, { name, tables, schemas, viaRoot }: PublicationDescriptor): void {
  for (const { table, columns, where } of tables) {
    const relation = catalog.relationOf(table)
    const reject = (detail: string): DbError => {
      const what = columns === undefined ? 'WHERE clause' : 'column list'
      const message = `cannot use ${what} for relation "${relation.name}" in publication "${name}"`
      return new DbError('invalid_parameter_value', message, { detail })
    }
    if (columns !== undefined && schemas.length > 0)
      throw reject('Column lists cannot be specified in publications containing FOR TABLES IN SCHEMA elements.')
    if ((columns ?? where) !== undefined && relation.partitioning !== undefined && !viaRoot)
      throw reject('A partitioned table needs publish_via_partition_root for it.')
  }
}
