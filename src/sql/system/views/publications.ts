/** pg_publication and its related catalogs. */
import { attnumOf } from '../../catalog/column-order.ts'
import type { PublicationDescriptor } from '../../catalog/descriptors.ts'
import { liveMembers, type PublishedLeaf, publishedLeaves } from '../../catalog/publications.ts'
import { expressionText } from '../../deparse/definitions.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import { arrayOf } from '../../types/container/array.ts'
import { define, vector } from './relation.ts'
import { nodeTree } from './relations.ts'

function publications({ catalog }: CatalogAccess): PublicationDescriptor[] {
  return Array.from(catalog.publications(), (publication) => liveMembers(catalog, publication))
}

/** One entry for each table that subscribers see. */
export function shownTables({ catalog }: CatalogAccess, publication: PublicationDescriptor): PublishedLeaf[] {
  return [...new Map(publishedLeaves(catalog, publication).map((one) => [one.shown.oid, one])).values()]
}

export function definePublications(): void {
  define('pg_publication', (s) =>
    publications(s).map((p) => ({
      oid: p.oid,
      pubname: p.name,
      pubowner: p.owner,
      puballtables: p.allTables,
      pubviaroot: p.viaRoot,
      ...Object.fromEntries(p.actions.map((action) => [`pub${action}`, true])),
    })),
  )
  define('pg_publication_rel', (s) =>
    publications(s).flatMap((p) =>
      p.tables.map(({ oid, table, columns, where }) => ({
        oid,
        prpubid: p.oid,
        prrelid: table,
        prqual: where && nodeTree(where),
        prattrs:
          columns &&
          vector(
            21,
            columns.map((n) => attnumOf(s.catalog.relation(table), n)),
          ),
      })),
    ),
  )
  define('pg_publication_namespace', (s) =>
    publications(s).flatMap((p) => p.schemas.map(({ oid, schema }) => ({ oid, pnpubid: p.oid, pnnspid: schema }))),
  )
  define('pg_publication_tables', (s) =>
    publications(s).flatMap((p) =>
      shownTables(s, p).map(({ shown, entry }) => ({
        pubname: p.name,
        schemaname: s.catalog.schema(shown.schema)!.name,
        tablename: shown.name,
        attnames: arrayOf(
          19,
          shown.columns.filter((c) => !c.dropped && (entry?.columns?.includes(c.number) ?? true)).map((c) => c.name),
        ),
        rowfilter: entry?.where && expressionText(s, nodeTree(entry.where), shown.oid, false),
      })),
    ),
  )
}
