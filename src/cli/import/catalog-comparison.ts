/** Lists the objects of two databases with the same queries, and compares them by name. The publication plays no part. */
import { isUsed, listRoles } from './role-copy.ts'
import type { Server } from './servers.ts'
import { digestOf, isUsers, thisDatabase } from './source-inventory.ts'

/** Aspects, such as `owner`, by object, such as `table public.item`. */
export type Listing = ReadonlyMap<string, Readonly<Record<string, string>>>

export interface Difference {
  readonly object: string
  /** `existence`, or an aspect of the listing. Servers may spell an equal `definition` differently. */
  readonly aspect: string
  readonly source: string | undefined
  readonly target: string | undefined
}

const relations = `pg_class c join pg_namespace n on n.oid = c.relnamespace and ${isUsers()}`
const relationName = "n.nspname || '.' || c.relname"
const access = (owner: string, acl: string, kind: string): string =>
  `'owner', pg_get_userbyid(${owner}), 'privileges', coalesce(${acl}, acldefault((${kind})::"char", ${owner}))::text[]`
const select = (object: string, aspects: string, from: string): string =>
  `select ${object}, json_build_object(${aspects})::text from ${from}`
const inSchema = (catalog: string, prefix: string): string =>
  `${catalog} o join pg_namespace n on n.oid = o.${prefix}namespace and ${isUsers(catalog, 'o.oid')}`

const queries = (hasMaintain: boolean): string[] => [
  select("'the database'", access('datdba', 'datacl', "'d'"), `pg_database where oid = ${thisDatabase}`),
  select(
    "'schema ' || nspname",
    access('nspowner', 'nspacl', "'n'"),
    `pg_namespace n where ${isUsers('pg_namespace', 'n.oid')}`,
  ),
  select("'extension ' || extname", '', 'pg_extension'),
  select(
    `case c.relkind when 'S' then 'sequence ' when 'v' then 'view ' when 'm' then 'materialized view ' else 'table ' end || ${relationName}`,
    `${access('c.relowner', 'c.relacl', "case c.relkind when 'S' then 's' else 'r' end")}, ${hasMaintain ? `'MAINTAIN grantees', ${maintainers},` : ''}
      'row security', concat_ws(' and ', case when c.relrowsecurity then 'enabled' end, case when c.relforcerowsecurity then 'forced' end),
      'options', array(select o from unnest(c.reloptions) o where c.relkind = 'v'),
      'parents', array(select replace(inhparent::regclass::text, '"', '') from pg_inherits where inhrelid = c.oid),
      'parameters', (select concat_ws(' ', seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcycle) from pg_sequence where seqrelid = c.oid),
      'definition', concat_ws(' ', pg_get_expr(c.relpartbound, c.oid),
        case when c.relkind = 'p' then pg_get_partkeydef(c.oid) when c.relkind in ('v', 'm') then pg_get_viewdef(c.oid) end)`,
    `${relations} where c.relkind in ('r', 'p', 'f', 'S', 'v', 'm')`,
  ),
  select(
    `'column ' || a.attname || ' of ' || ${relationName}`,
    `'privileges', a.attacl::text[], 'type', case when c.relkind <> 'v' then replace(format_type(a.atttypid, a.atttypmod), '"', '') end,
      'definition', concat_ws(' ', case when a.attnotnull then 'not null' end, 'identity ' || nullif(a.attidentity::text, ''),
        'collate ' || nullif(k.collname, 'default'), pg_get_expr(d.adbin, d.adrelid))`,
    `${relations} join pg_attribute a on a.attrelid = c.oid left join pg_attrdef d on d.adrelid = c.oid and d.adnum = a.attnum
      left join pg_collation k on k.oid = a.attcollation where c.relkind in ('r', 'p', 'v', 'm', 'c') and a.attnum > 0 and not a.attisdropped
      and ${isUsers('pg_type', 'c.reltype')}`,
  ),
  select(
    `case when i.indisunique then 'unique index ' else 'index ' end || x.relname || ' of ' || ${relationName}`,
    "'definition', pg_get_indexdef(x.oid)",
    `${relations} join pg_index i on i.indrelid = c.oid join pg_class x on x.oid = i.indexrelid where i.indisvalid`,
  ),
  select(
    `'constraint ' || conname || ' of ' || ${relationName}`,
    "'definition', pg_get_constraintdef(o.oid)",
    `${relations} join pg_constraint o on conrelid = c.oid where contype not in ('n', 't') and conparentid = 0`,
  ),
  select(
    `'trigger ' || tgname || ' of ' || ${relationName}`,
    "'definition', pg_get_triggerdef(o.oid), 'state', case tgenabled when 'D' then 'disabled' else 'enabled' end",
    `${relations} join pg_trigger o on tgrelid = c.oid where not tgisinternal and coalesce(to_jsonb(o) ->> 'tgparentid', '0') = '0'`,
  ),
  select(
    "'policy ' || policyname || ' of ' || schemaname || '.' || tablename",
    "'roles', roles, 'command', permissive || ' ' || cmd, 'definition', concat(qual, ' with check ' || with_check)",
    'pg_policies',
  ),
  select(
    `'rule ' || rulename || ' of ' || ${relationName}`,
    "'definition', pg_get_ruledef(o.oid), 'state', ev_enabled",
    `${relations} join pg_rewrite o on ev_class = c.oid where rulename <> '_RETURN'`,
  ),
  select(
    `'function ' || nspname || '.' || proname || '(' || replace(oidvectortypes(proargtypes), '"', '') || ')'`,
    `${access('proowner', 'proacl', "'f'")}, 'definition', case when prokind <> 'a' then pg_get_functiondef(o.oid) end`,
    // The constructors of a range type belong to it.
    `${inSchema('pg_proc', 'pro')} where not exists (select from pg_type t where t.oid = prorettype and typtype in ('r', 'm') and typname = proname)`,
  ),
  select(
    "'type ' || nspname || '.' || typname",
    `${access('typowner', 'typacl', "'T'")}, 'labels', (select string_agg(enumlabel, ', ' order by enumsortorder) from pg_enum where enumtypid = o.oid),
      'definition', case when typtype = 'd' then concat_ws(' ', format_type(typbasetype, typtypmod), typnotnull, typdefault,
        (select string_agg(pg_get_constraintdef(k.oid), ' ' order by conname) from pg_constraint k where contypid = o.oid and contype = 'c' and convalidated)) end`,
    `${inSchema('pg_type', 'typ')} where typtype in ('d', 'e', 'r') or typrelid in (select oid from pg_class where relkind = 'c')`,
  ),
  select(
    "concat('default privileges (', defaclobjtype, ') for role ', pg_get_userbyid(defaclrole), ' in schema ' || nspname)",
    "'privileges', defaclacl::text[]",
    'pg_default_acl left join pg_namespace n on n.oid = defaclnamespace',
  ),
  ...[
    ['collation', 'pg_collation', 'coll'],
    ['operator', 'pg_operator', 'opr'],
    ['operator class', 'pg_opclass', 'opc'],
    ['statistics', 'pg_statistic_ext', 'stx'],
    ['text search configuration', 'pg_ts_config', 'cfg'],
    ['text search dictionary', 'pg_ts_dict', 'dict'],
  ].map(([kind, catalog, prefix]) =>
    select(
      `'${kind} ' || nspname || '.' || ${prefix}name`,
      `'owner', pg_get_userbyid(${prefix}owner)`,
      `${inSchema(catalog, prefix)} where o.oid >= 16384`,
    ),
  ),
  select("'event trigger ' || evtname", '', 'pg_event_trigger'),
  select("'foreign server ' || srvname", '', 'pg_foreign_server'),
  select("'large objects'", '', 'pg_largeobject_metadata limit 1'),
]

/** The target's lists hide a MAINTAIN that came with GRANT ALL, and PostgreSQL before 17 lacks the privilege. */
const maintainers = `array(select distinct coalesce(rolname::text, 'public') from aclexplode(c.relacl) left join pg_roles r on r.oid = grantee
  where c.relkind <> 'S' and grantee <> c.relowner and has_table_privilege(coalesce(rolname, 'public'), c.oid, 'maintain'))`

/** Merges the grantors of an access control list, and leaves MAINTAIN out. */
function privilegesOf(items: readonly string[]): string[] {
  const grants = items.map((item) => /^("(?:[^"]|"")*"|[^=]*)=([^/]*)/.exec(item)!)
  return [...Map.groupBy(grants, ([, grantee]) => grantee.replaceAll('"', ''))].flatMap(([grantee, own]) => {
    const letters = new Set(own.flatMap(([, , text]) => text.match(/[^m*]\*?/g) ?? []))
    return letters.size === 0 ? [] : `${grantee || 'public'}=${[...letters].sort().join('')}`
  })
}

export async function listCatalog(server: Server, side: 'source' | 'target'): Promise<Listing> {
  const listing = new Map<string, Record<string, string>>()
  const [[version]] = await server.query('show server_version_num')
  for (const query of queries(side === 'target' || Number(version) >= 170_000))
    for (const [object, json] of await server.query(query)) {
      const aspects = Object.entries<string | string[] | null>(JSON.parse(json!)).map(([aspect, value]) => [
        aspect,
        Array.isArray(value)
          ? (aspect === 'privileges' ? privilegesOf(value) : value).sort().join(', ')
          : (value ?? ''),
      ])
      listing.set(object!, Object.fromEntries(aspects))
    }
  for (const { name, attributes, password, memberships } of await listRoles(
    server,
    side === 'source' ? isUsed : undefined,
  ))
    listing.set(`role ${name}`, {
      attributes,
      memberships: Array.from(memberships, ([role, options]) => `${role}${options && ` (${options})`}`)
        .sort()
        .join(', '),
      ...(password?.startsWith('SCRAM') && { password: `digest ${digestOf(password)}` }),
    })
  return listing
}

/** The parts of a missing relation are not listed, and neither are the target's other roles. */
export function compareCatalogs(source: Listing, target: Listing): Difference[] {
  const objects = [...new Set([...source.keys(), ...target.keys()])]
  const lone = new Set(objects.filter((object) => source.has(object) !== target.has(object)))
  return objects.flatMap((object): Difference[] => {
    const [theirs, ours] = [source.get(object), target.get(object)]
    if (theirs !== undefined && ours !== undefined)
      return Object.keys(theirs)
        .filter((aspect) => theirs[aspect] !== ours[aspect])
        .map((aspect) => ({ object, aspect, source: theirs[aspect], target: ours[aspect] }))
    const whole = / of (.*)$/s.exec(object)?.[1]
    if (['table', 'view', 'materialized view', 'type'].some((kind) => lone.has(`${kind} ${whole}`))) return []
    if (theirs === undefined && object.startsWith('role ')) return []
    return [{ object, aspect: 'existence', source: theirs && 'present', target: ours && 'present' }]
  })
}

export function describeDifference({ object, aspect, source, target }: Difference): string {
  if (aspect === 'existence') return `${object}: only on the ${source === undefined ? 'target' : 'source'}`
  const shown = (text = ''): string => text.replace(/\s+/g, ' ').trim().slice(0, 300) || 'none'
  return `${object}: different ${aspect}\n  source: ${shown(source)}\n  target: ${shown(target)}`
}

export const fingerprintOf = (difference: Difference): string => digestOf(JSON.stringify(difference))
