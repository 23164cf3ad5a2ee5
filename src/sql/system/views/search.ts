/** Index scans of system relations: equalities on key columns select the descriptors from which rows are made. */
import { knobs, probe } from '../../../base/index.ts'
import type { Catalog, DescriptorOf } from '../../catalog/catalog.ts'
import { byMention, byName, byOid, byQualifiedName } from '../../catalog/descriptor-indexes.ts'
import type { Descriptor, Kind } from '../../catalog/descriptors.ts'
import { factsOf } from '../../catalog/facts.ts'
import {
  type ColumnBound,
  keyClasses,
  type RowReader,
  type Rows,
  type SearchKey,
  type SearchKeys,
  systemSchemaNamed,
} from '../../catalog/system-schema.ts'
import type { DdlContext } from '../../session/contexts.ts'
import { SqlArray } from '../../types/container/array.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'

/** The objects whose rows a maker yields. They may be more than the query needs, because the scan tests each row. */
export interface Selection {
  /** Whether it includes the rows that come from no selectable descriptor. */
  readonly builtins: boolean
  of<K extends Kind>(kind: K): readonly DescriptorOf<K>[]
}

interface Term {
  readonly key: SearchKey
  readonly values: readonly Value[]
}

/** Ids of the keys of the catalogs: their index's, moved to where no other object is. */
export const firstKey = 0x7000_0000

function selection(builtins: boolean, of: (kind: Kind) => readonly Descriptor[]): Selection {
  return { builtins, of: of as Selection['of'] }
}

export function everything(catalog: Catalog): Selection {
  return selection(true, (kind) => catalog.all(kind))
}

function withOids(catalog: Catalog, kind: Kind, oids: readonly number[]): Descriptor[] {
  if (kind === 'comment') return catalog.find(kind, byOid, oids)
  // The stored copy of a system relation only holds its privileges.
  const own = [...new Set(oids)].filter((oid) => kind !== 'relation' || oid >= firstUserOid)
  return own.sort((a, b) => a - b).flatMap((oid) => catalog.descriptor(kind, oid, 0) ?? [])
}

function withTableParts(catalog: Catalog, kind: Kind, tables: readonly number[]): Descriptor[] {
  const parts = tables.flatMap((oid) => catalog.relation(oid)?.[kind === 'trigger' ? 'triggers' : 'indexes'] ?? [])
  return withOids(catalog, kind, [...tables, ...parts])
}

function selectByIdentity(catalog: Catalog, { key, values }: Term): Selection | undefined {
  if (key === 'uniqueName') return selection(true, (kind) => catalog.find(kind, byName, values))
  const builtins = values.some((oid) => oid < firstUserOid || oid >= firstKey)
  if (key === 'oid') return selection(builtins, (kind) => withOids(catalog, kind, values))
  if (key === 'part') return selection(builtins, (kind) => catalog.find(kind, byMention, values))
  // A domain's constraints have table 0.
  if (key === 'table')
    return values.includes(0) ? undefined : selection(builtins, (kind) => withTableParts(catalog, kind, values))
  // Other dependencies may be implicit, such as that of a grouped view on a primary key.
  if (builtins || !values.every((oid) => catalog.relation(oid) ?? catalog.type(oid) ?? catalog.function(oid)))
    return undefined
  return selection(true, (kind) => catalog.mentioning(kind, values))
}

let builtinNames: ReadonlySet<string | null> | undefined

function isBuiltinRelationName(name: string): boolean {
  builtinNames ??= new Set([...factsOf('pg_class'), ...factsOf('pg_index')].map((fact) => fact.relname))
  return builtinNames.has(name)
}

function selectByName(catalog: Catalog, { key, values }: Term, schemas: readonly number[] | undefined): Selection {
  const qualified = schemas?.flatMap((schema) => values.map((name) => `${schema}.${name}`))
  const named = (kind: Kind): Descriptor[] =>
    qualified && kind !== 'trigger'
      ? catalog.find(kind, byQualifiedName, qualified)
      : catalog.find(kind, byName, values)
  return selection(key === 'name' || values.some(isBuiltinRelationName), (kind) =>
    key === 'tableName'
      ? withTableParts(
          catalog,
          kind,
          named('relation').map(({ oid }) => oid),
        )
      : named(kind),
  )
}

function schemasOf(catalog: Catalog, { key, values }: Term): readonly number[] {
  return key === 'schema'
    ? values
    : values.flatMap((name) => systemSchemaNamed(name) ?? catalog.schemaNamed(name)?.oid ?? [])
}

function selectBySchema(catalog: Catalog, schemas: readonly number[]): Selection {
  const builtins = schemas.some((oid) => !catalog.schema(oid)) || catalog.inSchema('extension', ...schemas).length > 0
  return selection(builtins, (kind) =>
    kind === 'trigger'
      ? withTableParts(
          catalog,
          kind,
          catalog.inSchema('relation', ...schemas).map(({ oid }) => oid),
        )
      : catalog.inSchema(kind, ...schemas),
  )
}

/** Uses the most selective terms. Returns undefined if no index serves any. */
function select(catalog: Catalog, terms: readonly Term[]): Selection | undefined {
  const { oid = [], name, schema } = Object.groupBy(terms, ({ key }) => keyClasses[key])
  for (const term of oid) {
    const found = selectByIdentity(catalog, term)
    if (found !== undefined) return found
  }
  const schemas = schema && schemasOf(catalog, schema[0])
  const isFew = name && schemas && name[0].values.length * schemas.length <= knobs.maxCatalogSearches
  if (name !== undefined) return selectByName(catalog, name[0], isFew ? schemas : undefined)
  return schemas && selectBySchema(catalog, schemas)
}

/**
 * Returns a reader of the session's present catalog. Later DDL does not change its rows, so a loop may alter what it lists.
 * @param make returns the rows of a selection, or all rows
 */
export function searchingReader(session: DdlContext, keys: SearchKeys, make: (from?: Selection) => Rows): RowReader {
  const { catalog } = session
  const rowsOf = (from?: Selection): Rows => session.withCatalog(catalog, () => make(from))
  const found = new Map<string, readonly Rows[]>()
  let builtins: Rows | undefined
  let all: readonly Rows[] | undefined
  // Once the searches have kept about as many rows as a full scan makes, that serves all further ones.
  let budget = knobs.maxCatalogSearches + catalog.count('relation')

  const search = (bounds: readonly ColumnBound[]): readonly Rows[] | undefined => {
    const terms = bounds.flatMap(({ column, value }) => {
      const values: readonly Value[] = value instanceof SqlArray ? value.items : [value]
      return values.length > knobs.maxCatalogSearches
        ? []
        : { key: keys[column], values: values.filter((v) => v !== null) }
    })
    const text = JSON.stringify(terms)
    if (found.has(text)) return found.get(text)
    const from = select(catalog, terms)
    if (from === undefined) return undefined
    probe('catalogSearch')
    const own = rowsOf({ ...from, builtins: false })
    const parts = from.builtins ? [(builtins ??= rowsOf(selection(true, () => []))), own] : [own]
    budget -= 1 + (own.length + text.length) / 64
    found.set(text, parts)
    return parts
  }
  return (bounds) => (budget > 0 && bounds.length > 0 && search(bounds)) || (all ??= [rowsOf()])
}
