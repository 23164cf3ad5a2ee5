/** The tables and roles of a PostgreSQL database, and the obstacles to replicating it. */
import { DbError } from '../../base/index.ts'
import { qualified, requireLogical } from '../../operations/import/subscriptions/publisher-queries.ts'
import { quoteIdentifier, quoteLiteral } from '../../sql/functions/string/quote.ts'
import type { PublisherConnection, TextRow } from '../../sql/ports/publisher.ts'

export interface Obstacle {
  readonly object: string
  readonly cause: string
  readonly remedy: string
  /** Whether --skip-unsupported may leave the object out. */
  readonly skippable: boolean
}

export interface TableInfo {
  /** Quoted, with its schema. */
  readonly name: string
  /** Quoted names. */
  readonly columns: readonly string[]
  /** The names and types of the columns, in name order. */
  readonly signature: string
  readonly hasIdentity: boolean
  readonly isLogged: boolean
}

/** A condition on `c` in pg_class and `n` in pg_namespace. */
export const isUsers = `n.nspname !~ '^pg_' and n.nspname <> 'information_schema' and not exists (
  select from pg_depend d where d.classid = 'pg_class'::regclass and d.objid = c.oid and d.deptype = 'e')`

/** Runs on both servers, with only pg_catalog in the search path. */
export const tablesQuery = `select n.nspname::text, c.relname::text,
    (select coalesce(json_agg(json_build_array(a.attname, format_type(a.atttypid, a.atttypmod)) order by a.attnum), '[]')
      from pg_attribute a where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped)::text,
    (c.relreplident = 'f' or exists (select from pg_index i where i.indrelid = c.oid and i.indimmediate
      and (c.relreplident = 'd' and i.indisprimary or c.relreplident = 'i' and i.indisreplident)))::text,
    c.relpersistence::text
  from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.relkind = 'r' and ${isUsers} order by 1, 2`

export function tablesOf(rows: readonly TextRow[]): TableInfo[] {
  return (rows as string[][]).map(([schema, name, list, hasIdentity, persistence]) => {
    const columns: [string, string][] = JSON.parse(list)
    return {
      name: qualified({ schema, name }),
      columns: columns.map(([column]) => quoteIdentifier(column)),
      signature: columns
        .map((column) => column.join(' '))
        .sort()
        .join(', '),
      hasIdentity: hasIdentity === 'true',
      isLogged: persistence === 'p',
    }
  })
}

export function tableObstacles({ name, hasIdentity, isLogged }: TableInfo): Obstacle[] {
  const object = `table ${name}`
  if (!isLogged)
    return [
      {
        object,
        cause: 'it is unlogged, so PostgreSQL does not publish its rows',
        remedy: `On the source, run ALTER TABLE ${name} SET LOGGED.`,
        skippable: true,
      },
    ]
  if (hasIdentity) return []
  const remedy = `On the source, add a primary key or run ALTER TABLE ${name} REPLICA IDENTITY FULL.`
  return [
    {
      object,
      cause: 'it has no key, so publishing it would make its updates and deletes fail',
      remedy,
      skippable: false,
    },
  ]
}

export async function serverObstacles(source: PublisherConnection): Promise<Obstacle[]> {
  const obstacles: Obstacle[] = []
  await requireLogical(source).catch((error: unknown) => {
    if (!(error instanceof DbError) || error.hint === undefined) throw error
    obstacles.push({ object: 'the source', cause: error.message, remedy: error.hint, skippable: false })
  })
  const [[freeSlots, largeObjects]] = await source.query(`select
    current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots),
    (select count(*) from pg_largeobject_metadata)`)
  if (Number(freeSlots) < 2)
    obstacles.push({
      object: 'the source',
      cause: `it has ${freeSlots} free replication slots, and the import needs 2`,
      remedy: 'Raise max_replication_slots, or drop unused slots.',
      skippable: false,
    })
  if (largeObjects !== '0')
    obstacles.push({
      object: `${largeObjects} large objects`,
      cause: 'they are not supported',
      remedy: 'Move their contents into a bytea column.',
      skippable: true,
    })
  const foreign =
    await source.query(`select c.oid::regclass from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.relkind = 'r' and ${isUsers} and not pg_has_role(c.relowner, 'usage')`)
  for (const [name] of foreign)
    obstacles.push({
      object: `table ${name}`,
      cause: 'only its owner can publish it',
      remedy: 'Connect as a superuser, or as a member of its owner.',
      skippable: false,
    })
  return obstacles
}

/** The roles that own or may use something in the database, with their members, that the target lacks. */
export async function missingRoles(
  source: PublisherConnection,
  existing: readonly string[],
): Promise<{ names: string[]; statements: string[] }> {
  const [[readsPasswords]] = await source.query("select has_table_privilege('pg_authid', 'select')")
  const roles = await source.query(`with recursive used (oid) as (
      select refobjid from pg_shdepend s, pg_database d where d.datname = current_database() and (s.dbid = d.oid or s.objid = d.oid)
      union select relowner from pg_class where oid >= 16384
      union select m.member from pg_auth_members m join used on used.oid = m.roleid where m.roleid >= 16384)
    select rolname, concat_ws(' ', case when rolsuper then 'superuser' end, case when rolcanlogin then 'login' end,
        case when not rolinherit then 'noinherit' end, case when rolcreatedb then 'createdb' end,
        case when rolcreaterole then 'createrole' end, case when rolbypassrls then 'bypassrls' end,
        'valid until ' || quote_literal(rolvaliduntil)),
      case when rolpassword like 'SCRAM-%' then rolpassword end
    from ${readsPasswords === 't' ? 'pg_authid' : 'pg_roles'} where oid in (table used) and rolname !~ '^pg_' order by 1`)
  const missing = roles.filter(([name]) => !existing.includes(name!))
  const names = missing.map(([name]) => name!)
  const grants = await source.query('select pg_get_userbyid(roleid), pg_get_userbyid(member) from pg_auth_members')
  const statements = [
    ...missing.map(
      ([name, options, password]) =>
        `create role ${quoteIdentifier(name!)} ${options}${password ? ` password ${quoteLiteral(password)}` : ''}`,
    ),
    ...grants
      .filter(([role, member]) => names.includes(member!) && [...names, ...existing].includes(role!))
      .map(([role, member]) => `grant ${quoteIdentifier(role!)} to ${quoteIdentifier(member!)}`),
  ]
  return { names, statements }
}
