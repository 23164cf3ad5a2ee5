/** The tables of a database, and the obstacles to replicating them from PostgreSQL. */
import { hash } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import {
  qualified,
  quoted,
  quotedName,
  requireLogical,
} from '../../operations/import/subscriptions/publisher-queries.ts'
import { importObject } from '../../operations/import/subscriptions/source-guard.ts'
import type { PublisherConnection } from '../../sql/ports/publisher.ts'
import type { Server } from './servers.ts'

export interface Obstacle {
  readonly object: string
  readonly cause: string
  readonly remedy: string
  /** Whether --skip-unsupported may leave the object out. */
  readonly skippable: boolean
}

export interface TableInfo {
  readonly oid: number
  /** With its schema, for messages and for the target. */
  readonly name: string
  /** The same for any server. */
  readonly sqlName: string
  /** The quoted names of the stored columns. */
  readonly columns: readonly string[]
  /** The names and types of the columns, in name order. */
  readonly signature: string
  readonly identity: 'full' | 'key' | 'none'
  /** The `attgenerated` letters of the replica identity's columns. */
  readonly generated: string
  readonly owner: string
  readonly isLogged: boolean
}

export const digestOf = (text: string): string => hash('sha1', text).slice(0, 12)

/** A condition on `n` in pg_namespace and an object in it: neither the system, an extension nor an import made the object. */
export const isUsers = (
  catalog = 'pg_class',
  oid = 'c.oid',
): string => `n.nspname !~ '^pg_' and n.nspname <> 'information_schema' and n.nspname !~ '${importObject}'
  and ${oid} not in (select objid from pg_depend where classid = '${catalog}'::regclass and deptype = 'e')`

export const thisDatabase = '(select oid from pg_database where datname = current_database())'

export async function listTables(server: Server): Promise<TableInfo[]> {
  const rows = await server.query(`select c.oid::text, n.nspname::text, c.relname::text,
      (select coalesce(json_agg(json_build_array(a.attname, format_type(a.atttypid, a.atttypmod), a.attnum, to_jsonb(a) ->> 'attgenerated') order by a.attnum), '[]')
        from pg_attribute a where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped)::text,
      c.relreplident::text,
      (select i.indnkeyatts || ' ' || i.indkey::text from pg_index i where i.indrelid = c.oid and i.indimmediate and i.indisvalid
        and (c.relreplident = 'd' and i.indisprimary or c.relreplident = 'i' and i.indisreplident)),
      c.relpersistence::text, pg_get_userbyid(c.relowner)::text
    from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.relkind = 'r' and ${isUsers()} order by 2, 3`)
  return (rows as string[][]).map(([oid, schema, name, list, identity, index, persistence, owner]) => {
    const columns: [name: string, type: string, number: number, generated: string][] = JSON.parse(list)
    const [width, ...numbers] = (index ?? '0').split(' ').map(Number)
    const key = columns.filter(([, , number]) => identity === 'f' || numbers.slice(0, width).includes(number))
    return {
      oid: Number(oid),
      name: qualified({ schema, name }),
      sqlName: quotedName({ schema, name }),
      columns: columns.filter((column) => column[3] !== 'v').map(([column]) => quoted(column)),
      signature: columns
        .map(([column, type]) => `${column} ${type}`)
        .sort()
        .join(', '),
      identity: identity === 'f' ? 'full' : width > 0 ? 'key' : 'none',
      generated: key.map((column) => column[3]).join(''),
      owner,
      isLogged: persistence === 'p',
    }
  })
}

/** Whether the source can publish stored generated columns. It then requires those of a replica identity. */
export async function publishesGenerated(source: Server): Promise<boolean> {
  return Number((await source.query('show server_version_num'))[0][0]) >= 180_000
}

/** Returns why a table must not be in a publication. */
export function tableObstacle(
  { name, identity, generated, isLogged }: TableInfo,
  sendsGenerated: boolean,
): Obstacle | undefined {
  const obstacle = (cause: string, remedy: string): Obstacle => ({
    object: `table ${name}`,
    cause,
    remedy: `On the source, ${remedy}.`,
    skippable: !isLogged,
  })
  const alter = `run ALTER TABLE ${name}`
  const harm = 'so publishing it would make its updates and deletes fail'
  if (!isLogged) return obstacle('it is unlogged, so PostgreSQL does not publish its rows', `${alter} SET LOGGED`)
  if (identity === 'none')
    return obstacle(
      `it has no key, or a deferrable one, ${harm}`,
      `add a primary key or ${alter} REPLICA IDENTITY FULL`,
    )
  if (generated.includes('v'))
    return obstacle(
      `its replica identity has a virtual generated column, ${harm}`,
      `give it a primary key and ${alter} REPLICA IDENTITY DEFAULT`,
    )
  if (identity === 'key' && generated !== '' && !sendsGenerated)
    return obstacle(
      'its key has a generated column, which PostgreSQL before 18 does not publish',
      `${alter} REPLICA IDENTITY FULL`,
    )
  return undefined
}

/** Checks the source's settings, and each privilege that a step of the import needs. */
export async function serverObstacles(source: PublisherConnection): Promise<Obstacle[]> {
  const obstacles: Obstacle[] = []
  const add = (object: string, cause: string, remedy: string, skippable = false): void =>
    void obstacles.push({ object, cause, remedy, skippable })
  await requireLogical(source).catch((error: unknown) => {
    if (!(error instanceof DbError) || error.hint === undefined) throw error
    add('the source', error.message, error.hint)
  })
  const [[role, database, slots, senders, largeObjects, isStandby, mayCreate, mayEmit]] = await source.query(`select
    quote_ident(current_user), quote_ident(current_database()),
    current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots),
    current_setting('max_wal_senders')::int - (select count(*) from pg_stat_replication where pid <> pg_backend_pid()),
    (select count(*) from pg_largeobject_metadata), pg_is_in_recovery(), has_database_privilege(current_database(), 'create'),
    (select bool_and(has_function_privilege(oid, 'execute')) from pg_proc where proname = 'pg_logical_emit_message')`)
  const grant = (privilege: string): string => `On the source, run GRANT ${privilege} TO ${role}.`
  if (isStandby === 't') add('the source', 'it is a standby, where no publication can be created', 'Name the primary.')
  if (Number(slots) < 2)
    add(
      'the source',
      `it has ${slots} free replication slots, and the import needs 2`,
      'Raise max_replication_slots, or drop unused slots.',
    )
  if (Number(senders) < 4)
    add('the source', `it has ${senders} free WAL senders, and the import needs 4`, 'Raise max_wal_senders.')
  if (largeObjects !== '0')
    add(`${largeObjects} large objects`, 'they are not supported', 'Move their contents into a bytea column.', true)
  if (mayCreate === 'f') add(`role ${role}`, 'it may not create a publication', grant(`CREATE ON DATABASE ${database}`))
  if (mayEmit === 'f')
    add(`role ${role}`, 'it may not flush the WAL', grant('EXECUTE ON FUNCTION pg_logical_emit_message(…)'))
  const relations =
    await source.query(`select c.oid::regclass, c.relkind, quote_ident(n.nspname), has_schema_privilege(n.oid, 'usage'),
      pg_has_role(c.relowner, 'usage'), has_table_privilege(c.oid, 'select'), row_security_active(c.oid)
    from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.relkind in ('r', 'p', 'S', 'm') and ${isUsers()} order by 1`)
  for (const schema of new Set(relations.filter((row) => row[3] === 'f').map((row) => row[2])))
    add(`schema ${schema}`, `role ${role} may not use it`, grant(`USAGE ON SCHEMA ${schema}`))
  for (const [name, kind, , , owns, reads, isFiltered] of relations) {
    const object = `${kind === 'S' ? 'sequence' : 'table'} ${name}`
    if (kind === 'r' && owns === 'f')
      add(object, 'only its owner can publish it', 'Connect as a superuser, or as a member of its owner.')
    else if (reads === 'f') add(object, `role ${role} may not read it`, grant(`SELECT ON ${name}`))
    else if (kind === 'r' && isFiltered === 't')
      add(object, `row security hides rows from role ${role}`, `On the source, run ALTER ROLE ${role} BYPASSRLS.`)
  }
  return obstacles
}
