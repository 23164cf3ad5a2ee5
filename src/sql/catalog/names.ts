/**
 * Names to objects: the search path and the built-in schemas, for one catalog snapshot and one session's settings.
 *
 * Built-in objects (pg_catalog, information_schema) are facts in data files or virtual relations; the rest are
 * descriptors. pg_catalog is searched first unless the path names it.
 *
 * Not here: type names in syntax (bind/type-name.ts), function choice (bind/calls.ts).
 */
import { DbError } from '../../base/index.ts'
import { builtinTypeNamed, builtinTypeNamespace } from '../types/registry.ts'
import type { Catalog } from './catalog.ts'
import type { RelationDescriptor, SchemaDescriptor } from './descriptors.ts'
import { factSpaces, schemaOfFact } from './extensions.ts'
import type { Rights } from './privileges.ts'
import { systemRelationNamed, systemSchemaNamed } from './system-schema.ts'

export const pgCatalog = 11
export const pgToast = 99
/** The oid that information_schema has in the facts of catalog/data; it is not fixed in PostgreSQL. */
export const informationSchema = 13207

export interface NameScope {
  readonly catalog: Catalog
  /** Schema names as SET search_path has them, "$user" included. */
  readonly searchPath: readonly string[]
  /** Whose name "$user" is, and whose rights count. */
  readonly rights: Rights
  /** The session's schema for temporary objects, 0 before the first. */
  readonly temporarySchema: number
}

/** Oids of the schemas that search_path names and the role may use, in order. */
export function explicitPath(scope: NameScope): number[] {
  const out: number[] = []
  for (const name of scope.searchPath) {
    const schema = schemaNamed(scope, name === '$user' ? scope.rights.role.name : name)
    if (schema !== undefined && !out.includes(schema) && mayUse(scope, schema)) out.push(schema)
  }
  return out
}

/** Oids of the schemas searched, in order, with pg_catalog and the temporary schema where they belong. */
export function effectivePath(scope: NameScope): number[] {
  const out = explicitPath(scope)
  if (!out.includes(pgCatalog)) out.unshift(pgCatalog)
  if (scope.temporarySchema !== 0 && !out.includes(scope.temporarySchema)) out.unshift(scope.temporarySchema)
  return out
}

export function schemaNamed(scope: NameScope, name: string): number | undefined {
  if (name === 'pg_temp') return scope.temporarySchema === 0 ? undefined : scope.temporarySchema
  return systemSchemaNamed(name) ?? scope.catalog.schemaNamed(name)?.oid
}

/** Whether names in the schema may be looked up. */
function mayUse({ catalog, rights, temporarySchema }: NameScope, oid: number): boolean {
  if (rights.superuser || oid === temporarySchema) return true
  const schema = catalog.schema(oid)
  return schema === undefined || rights.mayWith(schema, 'U')
}

/** The schema that a name is looked up in. Raises invalid_schema_name, insufficient_privilege. */
export function searchedSchema(scope: NameScope, name: string): number {
  const oid = requireSchema(scope, name)
  if (!mayUse(scope, oid)) throw new DbError('insufficient_privilege', `permission denied for schema ${name}`)
  return oid
}

/** Raises invalid_schema_name. */
export function requireSchema(scope: NameScope, name: string): number {
  const oid = schemaNamed(scope, name)
  if (oid === undefined) throw new DbError('invalid_schema_name', `schema "${name}" does not exist`)
  return oid
}

/** Returns the first name in the search path that objects can be created in, which may be pg_temp. */
export function creationSchemaName(scope: NameScope): string | undefined {
  return scope.searchPath
    .map((name) => (name === '$user' ? scope.rights.role.name : name))
    .find((name) => {
      const schema = scope.catalog.schemaNamed(name)
      return name === 'pg_temp' || (schema !== undefined && mayUse(scope, schema.oid))
    })
}

export function creationSchema(scope: NameScope): SchemaDescriptor {
  const schema = scope.catalog.schemaNamed(creationSchemaName(scope) ?? '')
  if (schema === undefined) throw new DbError('invalid_schema_name', 'no schema has been selected to create in')
  return schema
}

export function findRelation(
  scope: NameScope,
  schema: string | undefined,
  name: string,
): RelationDescriptor | undefined {
  if (schema !== undefined) {
    return schemaNamed(scope, schema) === undefined ? undefined : relationIn(scope, searchedSchema(scope, schema), name)
  }
  for (const oid of effectivePath(scope)) {
    const relation = relationIn(scope, oid, name)
    if (relation !== undefined) return relation
  }
  return undefined
}

/** Raises undefined_table. */
export function requireRelation(scope: NameScope, schema: string | undefined, name: string): RelationDescriptor {
  const relation = findRelation(scope, schema, name)
  if (relation === undefined) {
    throw new DbError(
      'undefined_table',
      `relation "${schema === undefined ? name : `${schema}.${name}`}" does not exist`,
    )
  }
  return relation
}

function relationIn(scope: NameScope, schema: number, name: string): RelationDescriptor | undefined {
  if (schema === pgCatalog || schema === informationSchema) return systemRelationNamed(schema, name)
  const own = scope.catalog.relationNamed(schema, name)
  if (own !== undefined) return own
  for (const space of factSpaces(scope.catalog, schema)) {
    const found = systemRelationNamed(space, name)
    if (found !== undefined) return found
  }
  return undefined
}

/** Whether the relation is a temporary one of another session. */
export function isForeignTemporary({ temporarySchema }: NameScope, relation: RelationDescriptor): boolean {
  return relation.persistence === 't' && relation.schema !== temporarySchema
}

/** Raises feature_not_supported for another session's temporary table. */
export function refuseForeignTemporary(scope: NameScope, relation: RelationDescriptor, verb = 'access'): void {
  if (relation.relkind === 'r' && isForeignTemporary(scope, relation))
    throw new DbError('feature_not_supported', `cannot ${verb} temporary tables of other sessions`)
}

/** Whether an unqualified name finds this relation. */
export function relationVisible(scope: NameScope, relation: RelationDescriptor): boolean {
  return findRelation(scope, undefined, relation.name)?.oid === relation.oid
}

/** A type by its name in one schema. */
export function typeIn(catalog: Catalog, schema: number, name: string): number | undefined {
  for (const space of schema === informationSchema ? [schema, pgCatalog] : factSpaces(catalog, schema)) {
    const found = builtinTypeNamed(name, space)
    if (found !== undefined) return found
  }
  return catalog.typeNamed(schema, name)?.oid
}

/** pg_catalog for a type that is not there. */
export function schemaOfType(catalog: Catalog, oid: number): number {
  return catalog.type(oid)?.schema ?? schemaOfFact(catalog, oid, builtinTypeNamespace.get(oid)) ?? pgCatalog
}

export function schemaOfFunction(catalog: Catalog, oid: number): number {
  return catalog.function(oid)?.schema ?? schemaOfFact(catalog, oid) ?? pgCatalog
}

/** Whether a type's name alone finds it. */
export function typeVisible(scope: NameScope, oid: number, name: string): boolean {
  for (const schema of effectivePath(scope)) {
    const found = typeIn(scope.catalog, schema, name)
    if (found !== undefined) return found === oid
  }
  return false
}

export function schemaName(scope: NameScope, oid: number): string {
  if (oid === pgCatalog) return 'pg_catalog'
  if (oid === informationSchema) return 'information_schema'
  if (oid === pgToast) return 'pg_toast'
  // Views of extensions are in what stands for the extension's schema.
  return scope.catalog.schema(schemaOfFact(scope.catalog, oid, oid) ?? oid)?.name ?? String(oid)
}

/** The names of a search_path value. */
export function splitPath(text: string): string[] {
  const out: string[] = []
  for (const m of text.matchAll(/\s*(?:"((?:[^"]|"")*)"|([^",\s][^,]*?))\s*(?:,|$)/g)) {
    const name = m[1] !== undefined ? m[1].replaceAll('""', '"') : m[2].toLowerCase()
    if (name !== '') out.push(name)
  }
  return out
}
