/** The questions and commands that a subscriber sends to its publisher. */
import { DbError } from '../../../base/index.ts'
import { quoteIdentifier, quoteLiteral } from '../../../sql/functions/string/quote.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { Lsn } from './subscription-records.ts'

export interface TableName {
  readonly schema: string
  readonly name: string
}

export interface PublishedTable extends TableName {
  readonly columns: readonly string[]
  readonly oid: number
  /** The FROM item and the condition that select the published rows. */
  readonly from: string
  readonly filter: string
}

/** Names for the publisher are always quoted, because it may reserve other words than this server. */
export const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`
export const quotedName = ({ schema, name }: TableName): string => `${quoted(schema)}.${quoted(name)}`

/** Whether an error may pass by itself: a lost connection, a conflict, a shutdown, or a busy slot, lock or server. */
export const isTransient = (sqlstate: string): boolean => /^(08|40|57|72|55006|55P03|53300)/.test(sqlstate)

export const qualified = ({ schema, name }: TableName): string => `${quoteIdentifier(schema)}.${quoteIdentifier(name)}`

/** Throws unless the server can publish. */
export async function requireLogical(publisher: PublisherConnection): Promise<void> {
  const [[level]] = await publisher.query('show wal_level')
  if (level === 'logical') return
  throw new DbError('object_not_in_prerequisite_state', `the publisher has wal_level = ${level}`, {
    hint: 'Run ALTER SYSTEM SET wal_level = logical there, and restart it.',
  })
}

export async function publishedTables(
  publisher: PublisherConnection,
  publications: readonly string[],
): Promise<PublishedTable[]> {
  const known = (await publisher.query('select pubname from pg_publication')).flat()
  const missing = publications.find((name) => !known.includes(name))
  if (missing !== undefined)
    throw new DbError('undefined_object', `publication "${missing}" does not exist on the publisher`, {
      hint: 'Run CREATE PUBLICATION there.',
    })
  // to_jsonb reads the columns that older servers lack.
  const rows = await publisher.query(`select p.schemaname, p.tablename, c.relkind, to_jsonb(p) ->> 'rowfilter',
      (select json_agg(a.attname order by a.attnum) from pg_attribute a
        where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
          and (coalesce(to_jsonb(a) ->> 'attgenerated', '') = '' or current_setting('server_version_num')::int >= 180000)
          and coalesce(to_jsonb(p) -> 'attnames' ? a.attname::text, true)), c.oid
    from pg_publication_tables p join pg_namespace n on n.nspname = p.schemaname
      join pg_class c on c.relnamespace = n.oid and c.relname = p.tablename
    where p.pubname in (${publications.map(quoteLiteral)}) order by 1, 2`)
  return Array.from(Map.groupBy(rows, ([schema, name]) => `${schema}\0${name}`).values(), (entries) => {
    const [schema, name, kind, , list, oid] = entries[0] as string[]
    const columns: string[] = JSON.parse(list ?? '[]')
    const filters = entries.map((entry) => entry[3])
    const from = `${kind === 'p' ? '' : 'only '}${quotedName({ schema, name })}`
    return {
      oid: Number(oid),
      schema,
      name,
      columns,
      from,
      filter: filters.includes(null) ? 'true' : filters.join(' or '),
    }
  })
}

/** Returns the position up to which the slot is confirmed, or undefined if there is no such slot. */
export async function slotPosition(publisher: PublisherConnection, slot: string): Promise<Lsn | undefined> {
  const rows = await publisher.query(
    `select confirmed_flush_lsn from pg_replication_slots where slot_name = ${quoteLiteral(slot)}`,
  )
  return rows[0]?.[0] ?? undefined
}

export async function createSlot(publisher: PublisherConnection, slot: string, plugin = 'pgoutput'): Promise<Lsn> {
  return (await publisher.query(`CREATE_REPLICATION_SLOT "${slot}" LOGICAL ${plugin} NOEXPORT_SNAPSHOT`))[0][1]!
}

/** Begins a transaction that sees exactly the commits before the returned position. */
export async function beginSnapshot(publisher: PublisherConnection, unique: string): Promise<Lsn> {
  await publisher.query('begin read only isolation level repeatable read')
  const slot = `lattice_snapshot_${unique}`
  const [[, position]] = await publisher.query(
    `CREATE_REPLICATION_SLOT ${slot} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT`,
  )
  return position!
}

/** Ends the slot's walsender, whose subscriber may be gone without having closed its connection. */
export async function releaseSlot(publisher: PublisherConnection, slot: string): Promise<void> {
  await publisher.query(
    `select pg_terminate_backend(active_pid) from pg_replication_slots where slot_name = ${quoteLiteral(slot)} and active`,
  )
}

export async function dropSlot(publisher: PublisherConnection, slot: string): Promise<void> {
  await releaseSlot(publisher, slot)
  await publisher.query(`DROP_REPLICATION_SLOT "${slot}" WAIT`).catch((error: unknown) => {
    if (!(error instanceof DbError) || error.code !== 'undefined_object') throw error
  })
}

export function dropSlotHint(slot: string): string {
  return `run SELECT pg_drop_replication_slot('${slot}') on the publisher, which keeps its WAL until then`
}
