/** An import's memory of how it began, stored as JSON in the comment of its publication on the source. */
import { DbError } from '../../base/index.ts'
import { quoteLiteral } from '../../sql/functions/string/quote.ts'
import { compareCatalogs, fingerprintOf, listCatalog } from './catalog-comparison.ts'
import { onTarget, type Server, type Servers } from './servers.ts'
import { listTables } from './source-inventory.ts'

export interface Manifest {
  readonly version: 2
  /** The user made the target's schema, which may differ on purpose. */
  readonly isDataOnly: boolean
  /** By the source's OID: the digest of the table's signature, and the OID of its copy unless it was left out. */
  readonly tables: Record<number, { readonly digest: string; readonly target?: number }>
  /** The fingerprints of the catalogs' differences at the start. */
  readonly baseline: readonly string[]
}

export const commentOn = (name: string, manifest: Manifest): string =>
  `comment on publication ${name} is ${quoteLiteral(JSON.stringify(manifest))}`

export async function publishedOids(source: Server, name: string): Promise<Set<number>> {
  const rows = await source.query(
    `select prrelid from pg_publication_rel join pg_publication p on p.oid = prpubid where pubname = '${name}'`,
  )
  return new Set(rows.map(([oid]) => Number(oid)))
}

export async function readManifest(servers: Servers, name: string): Promise<Manifest> {
  const [row] = await servers.source.query(
    `select obj_description(oid, 'pg_publication') from pg_publication where pubname = '${name}'`,
  )
  if (row === undefined)
    throw new DbError('undefined_object', `the source lacks publication ${name}, which the target's import follows`, {
      hint: 'Name the source that the import began with, or end that import with --abandon.',
    })
  const stored = JSON.parse(row[0] ?? '{}')
  return stored.version === 2 ? stored : fromDigests(servers, name, stored)
}

/** The previous release stored only the digests, by table name. */
function fromDigests(servers: Servers, name: string, digests: Readonly<Record<string, string>>): Promise<Manifest> {
  const { source } = servers
  return onTarget(servers, async (target) => {
    const published = await publishedOids(source, name)
    const ours = new Map((await listTables(target)).map((table) => [table.name, table.oid]))
    const tables: Manifest['tables'] = {}
    for (const { oid, name: table } of await listTables(source)) {
      const isEmpty = !ours.has(table) || (await target.query(`select from only ${table} limit 1`)).length === 0
      if (published.has(oid)) tables[oid] = { digest: digests[table], target: ours.get(table) }
      else if (table in digests && isEmpty) tables[oid] = { digest: digests[table] }
    }
    const imported = new Set(Object.keys(digests).map((table) => `table ${table.replaceAll('"', '')}`))
    const differences = compareCatalogs(await listCatalog(source, 'source'), await listCatalog(target, 'target'))
    const older = differences.filter((one) => one.target === undefined || !imported.has(one.object))
    return { version: 2, isDataOnly: true, tables, baseline: older.map(fingerprintOf) }
  })
}
