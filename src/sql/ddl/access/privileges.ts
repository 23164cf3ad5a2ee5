/**
 * Who may change objects: their owners, members of those, and superusers. All raise insufficient_privilege.
 *
 * Not here: rights that queries need (plan/query-privileges.ts), who may change roles (roles.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor, SchemaDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { membershipsOf, Rights, roleName, schemaSubject } from '../../catalog/privileges.ts'
import { denied, relationWords } from '../../plan/query-privileges.ts'
import type { CatalogAccess, DdlContext } from '../../session/contexts.ts'

/** @param what as the error calls it: schema shop */
export function requireOwner(session: CatalogAccess, owner: number, what: string): void {
  if (!session.rights.owns(owner)) throw new DbError('insufficient_privilege', `must be owner of ${what}`)
}

export function requireRelationOwner(session: CatalogAccess, relation: RelationDescriptor): void {
  requireOwner(session, relation.owner, relationWords(relation))
}

/** For REINDEX and REFRESH. The message is PostgreSQL 15's, which has no MAINTAIN. */
export function requireMaintain(session: CatalogAccess, relation: RelationDescriptor): void {
  const table = relation.index === undefined ? relation : session.catalog.relationOf(relation.index.table)
  if (session.rights.mayWith(table, 'm')) return
  requireRelationOwner(session, relation)
  throw denied(relation)
}

export function requireTypeOwner(session: DdlContext, type: TypeDescriptor): void {
  if (!session.rights.owns(type.owner)) requireOwner(session, type.owner, `type ${typeWords(session, type)}`)
}

/** A type as errors call it: with its schema where the name alone does not find it. */
export function typeWords(session: DdlContext, { oid }: TypeDescriptor): string {
  return session.types.names.display('regtype', oid)
}

/** To drop something: whoever owns a schema may drop what is in it. */
export function requireDroppable(session: DdlContext, object: { owner: number; schema: number }, what: string): void {
  const schema = session.catalog.schema(object.schema)
  if (schema === undefined || !session.rights.owns(schemaSubject(schema).owner))
    requireOwner(session, object.owner, what)
}

export function requireSchemaOwner(session: DdlContext, schema: SchemaDescriptor): void {
  requireOwner(session, schemaSubject(schema).owner, `schema ${schema.name}`)
}

/** The right to a table or sequence, for commands that are no queries. */
export function requireRight(session: DdlContext, relation: RelationDescriptor, letter: string): void {
  if (!session.rights.mayWith(relation, letter)) throw denied(relation)
}

/** Temporary objects take a right on the database, others one on their schema. */
export function requireCreate(session: DdlContext, schema: SchemaDescriptor): void {
  if (schema.oid !== session.temporarySchema && !session.rights.mayWith(schema, 'C'))
    throw new DbError('insufficient_privilege', `permission denied for schema ${schema.name}`)
}

/** @param letter C: to create schemas, T: temporary tables */
export function mayInDatabase(session: DdlContext, letter: string): boolean {
  const database = session.catalog.database(session.databaseOid)
  if (database === undefined) return true
  return session.rights.may({ kind: 'database', owner: database.owner, acl: database.acl }, letter)
}

/** To give an object away: whoever gets it must be able to make one there, and the session to act as them. */
export function requireNewOwner(session: DdlContext, role: number, schema?: number): void {
  if (session.rights.superuser) return
  requireMember(session, role)
  const place = schema === undefined ? undefined : session.catalog.schema(schema)
  if (place !== undefined && !new Rights(session.catalog, session.roleOf(role)).mayWith(place, 'C'))
    throw new DbError('insufficient_privilege', `permission denied for schema ${place.name}`)
}

export function requireDatabaseCreate(session: DdlContext): void {
  if (!mayInDatabase(session, 'C'))
    throw new DbError('insufficient_privilege', `permission denied for database ${session.databaseName}`)
}

export function requireMember(session: DdlContext, role: number): void {
  const { rights, catalog } = session
  if (rights.superuser || rights.memberships.has(role)) return
  const need = membershipsOf(catalog, rights.role).has(role) ? 'able to SET ROLE' : 'member of role'
  throw new DbError('insufficient_privilege', `must be ${need} "${roleName(catalog, role)}"`)
}

/** A definition may use a type only with USAGE on it, or on an array's element type. Returns the type. */
export function requireTypeUsage(session: DdlContext, oid: number): number {
  const type = session.catalog.type(session.catalog.type(oid)?.element ?? oid)
  if (type === undefined || session.rights.may({ kind: 'type', owner: type.owner, acl: type.acl }, 'U')) return oid
  throw new DbError('insufficient_privilege', `permission denied for type ${typeWords(session, type)}`)
}
