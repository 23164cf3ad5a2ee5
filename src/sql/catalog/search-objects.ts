/** Resolves the names of text search configurations and dictionaries, built in or defined by users. */

import { DbError } from '../../base/index.ts'
import { configurationNames, dictionaryNames } from '../text-search/dictionaries.ts'
import type { Catalog } from './catalog.ts'
import type { SearchDescriptor } from './descriptors.ts'
import { schemaOfFact } from './extensions.ts'
import { effectivePath, type NameScope, schemaNamed, searchedSchema } from './names.ts'

export type SearchKind = SearchDescriptor['kind']
export type SearchObject = Pick<SearchDescriptor, 'kind' | 'oid' | 'name' | 'schema'>

export const searchKindNames = {
  searchConfiguration: 'text search configuration',
  searchDictionary: 'text search dictionary',
}
/** The OIDs of pg_ts_config and pg_ts_dict. */
export const searchClasses = { searchConfiguration: 3602, searchDictionary: 3600 }

const builtins = { searchConfiguration: configurationNames, searchDictionary: dictionaryNames }

const inverted = (oids: ReadonlyMap<string, number>): Map<number, string> =>
  new Map(Array.from(oids, ([name, oid]) => [oid, name]))
const builtinNames = {
  searchConfiguration: inverted(builtins.searchConfiguration),
  searchDictionary: inverted(builtins.searchDictionary),
}

export function searchObject(catalog: Catalog, kind: SearchKind, oid: number): SearchObject | undefined {
  const name = builtinNames[kind].get(oid)
  const schema = schemaOfFact(catalog, oid)
  return name === undefined || schema === undefined ? catalog[kind](oid) : { kind, oid, name, schema }
}

export function searchObjectIn(
  catalog: Catalog,
  kind: SearchKind,
  schema: number,
  name: string,
): SearchObject | undefined {
  const oid = builtins[kind].get(name)
  return oid !== undefined && schemaOfFact(catalog, oid) === schema
    ? { kind, oid, name, schema }
    : catalog.searchObjectNamed(kind, schema, name)
}

export function findSearchObject(
  scope: NameScope,
  kind: SearchKind,
  parts: readonly string[],
): SearchObject | undefined {
  const written = parts.at(-2)
  if (written !== undefined && schemaNamed(scope, written) === undefined) return undefined
  for (const schema of written === undefined ? effectivePath(scope) : [searchedSchema(scope, written)]) {
    const found = searchObjectIn(scope.catalog, kind, schema, parts.at(-1)!)
    if (found !== undefined) return found
  }
  return undefined
}

export function searchObjectNamed(scope: NameScope, kind: SearchKind, parts: readonly string[]): SearchObject {
  const found = findSearchObject(scope, kind, parts)
  if (found !== undefined) return found
  throw new DbError('undefined_object', `${searchKindNames[kind]} "${parts.join('.')}" does not exist`)
}

export function isSearchObjectVisible(scope: NameScope, { kind, name, oid }: SearchObject): boolean {
  return findSearchObject(scope, kind, [name])?.oid === oid
}

/** Returns the OIDs of a configuration's dictionaries, or of a dictionary's template. */
export function searchPartsOf(object: SearchDescriptor): number[] {
  return object.kind === 'searchDictionary'
    ? [object.template]
    : [...new Set(object.mappings.flatMap((m) => m.dictionaries))]
}
