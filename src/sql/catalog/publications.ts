/** The tables of a publication, and the replica identity of a table. */
import type { Catalog } from './catalog.ts'
import type { Column, PublicationDescriptor, PublishedTable, RelationDescriptor } from './descriptors.ts'
import { ancestorsOf } from './partitions.ts'
import { supports } from './table-traits.ts'

/** A table that holds rows, and the way a publication shows it. */
export interface PublishedLeaf {
  readonly leaf: RelationDescriptor
  /** The table that subscribers see: the leaf, or its topmost published ancestor with publish_via_partition_root. */
  readonly shown: RelationDescriptor
  /** The column list and row filter of `shown`, if it has either. */
  readonly entry: PublishedTable | undefined
}

export function isPublishable(relation: RelationDescriptor): boolean {
  return relation.relkind === 'r' && relation.persistence === 'p' && supports(relation, 'changeFeed')
}

/** Whether some publication includes the table, itself or through an ancestor. */
export function isPublished(catalog: Catalog, table: RelationDescriptor): boolean {
  for (const { allTables, tables, schemas } of catalog.publications()) {
    if (!isPublishable(table)) return false
    const isMember = ({ oid, schema }: RelationDescriptor): boolean =>
      tables.some((one) => one.table === oid) || schemas.some((one) => one.schema === schema)
    if (allTables || [table, ...ancestorsOf(catalog, table)].some(isMember)) return true
  }
  return false
}

/** Whether the writers of a table and of its partitions are valid under both catalogs. */
export function isPublishedAlike(before: Catalog, now: Catalog, table: RelationDescriptor): boolean {
  if (table.partitioning !== undefined && !before.samePublications(now)) return false
  return isPublished(before, table) === isPublished(now, table)
}

/** Omits the tables and schemas that have been dropped. OIDs are not reused, so DROP need not edit publications. */
export function liveMembers(catalog: Catalog, publication: PublicationDescriptor): PublicationDescriptor {
  return {
    ...publication,
    tables: publication.tables.filter(({ table }) => catalog.relation(table) !== undefined),
    schemas: publication.schemas.filter(({ schema }) => catalog.schema(schema) !== undefined),
  }
}

export function publishedLeaves(catalog: Catalog, publication: PublicationDescriptor): PublishedLeaf[] {
  const entries = new Map(publication.tables.map((entry) => [entry.table, entry]))
  const isWhole = (table: RelationDescriptor): boolean =>
    publication.allTables || publication.schemas.some(({ schema }) => schema === table.schema)
  const out: PublishedLeaf[] = []
  const listsLeaves =
    !publication.allTables &&
    publication.schemas.length === 0 &&
    publication.tables.every(({ table }) => catalog.relation(table)?.partitioning === undefined)
  for (const leaf of listsLeaves ? catalog.mentioning('relation', entries.keys()) : catalog.relations()) {
    if (leaf.partitioning !== undefined || !isPublishable(leaf)) continue
    const top = [leaf, ...ancestorsOf(catalog, leaf)].findLast((table) => isWhole(table) || entries.has(table.oid))
    if (top === undefined) continue
    const shown = publication.viaRoot ? top : leaf
    out.push({ leaf, shown, entry: isWhole(shown) ? undefined : entries.get(shown.oid) })
  }
  return out
}

/** Generated columns are not replicated. */
export function publishedColumns({ shown, entry }: PublishedLeaf): Column[] {
  return shown.columns.filter(
    (c) => !c.dropped && c.generated === undefined && (entry?.columns?.includes(c.number) ?? true),
  )
}

/** Returns the index whose columns identify a row to subscribers, if there is one. */
export function replicaIdentityIndex(catalog: Catalog, table: RelationDescriptor): RelationDescriptor | undefined {
  const { replicaIdentity = 'd' } = table
  if (replicaIdentity !== 'd' && replicaIdentity !== 'i') return undefined
  return table.indexes
    .map((oid) => catalog.relationOf(oid))
    .find(({ oid, index }) => {
      if (replicaIdentity === 'i') return index!.replicaIdentity
      if (index!.withoutOverlaps !== 'p') return index!.primary
      return !table.constraints.some((c) => c.index === oid && c.deferrable)
    })
}
