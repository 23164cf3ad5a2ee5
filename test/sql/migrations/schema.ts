/** The objects of a generated database, read from the system catalogs. Steps are drawn from PostgreSQL's. */

export interface SchemaObject {
  /** A `relkind`, or one of the words in `schemaQuery`. */
  readonly kind: string
  /** Qualified, unless the object has a parent. */
  readonly name: string
  /** The relation or type that it is part of, or ''. */
  readonly parent: string
  /** A column's type, a domain's base type, a function's argument types, or a constraint's `contype`. */
  readonly type: string
  /** A function's result type, or the flags of a column or constraint. */
  readonly detail: string
}

/** It runs with an empty search path, so every user's name is qualified. Generated names are a letter and a number. */
export const schemaQuery = `
  select relkind::text, oid::regclass::text, '', '', '', 0::float8 from pg_class where oid >= 16384 and relkind in ('r', 'p', 'v', 'm', 'S', 'c')
  union all select 'column', attname::text, attrelid::regclass::text, format_type(atttypid, atttypmod),
      concat(case when attnotnull then 'N' end, case when atthasdef then 'D' end, attidentity, attgenerated), attnum
    from pg_class c join pg_attribute on attrelid = c.oid
    where c.oid >= 16384 and attrelid >= 16384 and relkind in ('r', 'p', 'v', 'm', 'c') and attnum > 0 and not attisdropped
  union all select 'index', indexrelid::regclass::text, indrelid::regclass::text, '', '', 0 from pg_index
    where indexrelid >= 16384 and indexrelid::regclass::text !~ '^pg_toast'
  union all select 'child', inhrelid::regclass::text, inhparent::regclass::text, '', '', 0 from pg_inherits where inhparent::regclass::text ~ '\\.t\\d+$'
  union all select 'constraint', conname::text, case conrelid when 0 then contypid::regtype::text else conrelid::regclass::text end,
      contype::text, concat(convalidated, condeferrable), 0
    from pg_constraint where oid >= 16384 and connamespace <> 11 and contype <> 't' and (contype <> 'f' or conparentid = 0)
  union all select 'policy', polname::text, polrelid::regclass::text, '', '', 0 from pg_policy
  union all select 'rule', rulename::text, ev_class::regclass::text, '', '', 0 from pg_rewrite where oid >= 16384 and rulename <> '_RETURN'
  union all select 'trigger', tgname::text, tgrelid::regclass::text, '', '', 0 from pg_trigger where not tgisinternal and tgparentid = 0
  union all select case typtype when 'e' then 'enum' when 'd' then 'domain' else 'range' end, oid::regtype::text, '', format_type(typbasetype, typtypmod), '', 0
    from pg_type where oid >= 16384 and typtype in ('e', 'd', 'r')
  union all select 'label', enumlabel::text, enumtypid::regtype::text, '', '', enumsortorder from pg_enum
  union all select 'function', pronamespace::regnamespace || '.' || proname, '', oidvectortypes(proargtypes), prorettype::regtype::text, 0
    from pg_proc where oid >= 16384 and proname ~ '^[^y]\\d+$'
  union all select 'operator', oprnamespace::regnamespace || '.' || oprname, '', '', '', 0 from pg_operator where oid >= 16384 and oprname = '<+>'
  union all select 'cast', '(' || castsource::regtype || ' as integer)', '', '', '', 0 from pg_cast where oid >= 16384 and casttarget = 23
  union all select 'schema', nspname::text, '', '', '', 0 from pg_namespace where nspname ~ '^(public|s\\d+)$'
  union all select 'extension', extname::text, '', '', '', 0 from pg_extension where extname <> 'plpgsql'
  order by 1, 3, 6, 2, 4`

export const bare = (name: string): string => name.slice(name.indexOf('.') + 1)

/** The default names of indexes and constraints may differ after a rename, so steps do not use them. */
export const hasDerivedName = ({ name }: SchemaObject): boolean => /_(idx|key|fkey|excl|check)\d*$/.test(name)

export class Schema {
  readonly objects: readonly SchemaObject[]

  /** @param rows of `schemaQuery` */
  constructor(rows: readonly (readonly (string | null)[])[]) {
    this.objects = (rows as string[][]).map(([kind, name, parent, type, detail]) => ({
      kind,
      name,
      parent,
      type,
      detail,
    }))
  }

  /** @param kinds separated by spaces */
  all(kinds: string, parent?: string): SchemaObject[] {
    const wanted = kinds.split(' ')
    return this.objects.filter((o) => wanted.includes(o.kind) && (parent === undefined || o.parent === parent))
  }

  /** The first letter of a function's name tells its use: see routine-steps.ts. */
  functions(letter: string): SchemaObject[] {
    return this.all('function').filter(({ name }) => bare(name).startsWith(letter))
  }

  named(name: string): SchemaObject | undefined {
    return this.objects.find((o) => o.name === name && o.parent === '')
  }
}
