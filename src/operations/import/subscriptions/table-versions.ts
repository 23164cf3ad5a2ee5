/**
 * The catalog facts that `test_decoding` omits. Its changes name a table, but neither its OID nor its key, so they are valid only
 * while the table keeps the name and replica identity that it had before its copy. A version records both.
 */
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { TableName } from './publisher-queries.ts'

export interface VersionedTable extends TableName {
  readonly oid: number
  /** The OID, a colon, and the other facts as JSON. */
  readonly version: string
  /** The columns that pgoutput would send. */
  readonly columns: readonly string[]
  readonly omitted: readonly string[]
  /** The columns of the replica identity. Undefined if the table has none. */
  readonly key: readonly string[] | undefined
  readonly full: boolean
}

type ColumnFacts = [name: string, number: number, isSent: boolean]

/** Omits the tables that were dropped. */
export async function readVersions(publisher: PublisherConnection, oids: Iterable<number>): Promise<VersionedTable[]> {
  // A rename also updates the table's row type, so its xmin reveals a rename that was undone.
  const rows = await publisher.query(`select c.oid, n.nspname, c.relname, c.relreplident, t.xmin, i.indexrelid,
      i.indnkeyatts || ' ' || i.indkey::text,
      (select json_agg(json_build_array(attname, attnum,
          attgenerated = '' or attgenerated = 's' and current_setting('server_version_num')::int >= 180000) order by attnum)
        from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped)
    from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_type t on t.oid = c.reltype
      left join pg_index i on i.indrelid = c.oid and i.indimmediate and i.indisvalid
        and (c.relreplident = 'd' and i.indisprimary or c.relreplident = 'i' and i.indisreplident)
    where c.oid = any ('{${[...oids]}}')`)
  return (rows as string[][]).map(([oid, schema, name, identity, xmin, index, indexed, list]) => {
    const all: ColumnFacts[] = JSON.parse(list ?? '[]')
    const full = identity === 'f'
    const [width, ...numbers] = (indexed ?? '0').split(' ').map(Number)
    const key = all.filter(([, number, isSent]) => (full ? isSent : numbers.slice(0, width).includes(number)))
    const sent = all.filter((column) => column[2] || key.includes(column))
    const namesOf = (columns: ColumnFacts[]): string[] => columns.map(([column]) => column)
    return {
      oid: Number(oid),
      schema,
      name,
      version: `${oid}:${JSON.stringify([schema, name, identity, xmin, index, key])}`,
      columns: namesOf(sent),
      omitted: namesOf(all.filter((column) => !sent.includes(column))),
      key: full || width > 0 ? namesOf(key) : undefined,
      full,
    }
  })
}
