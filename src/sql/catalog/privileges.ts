/**
 * What a role may do, by the access control lists of the catalog.
 *
 *   "16385=ar*w/10"   the role 16385 may insert, read and change, and grant reading on; 10 has given it. No role: everybody
 *
 * An object without a list has what its kind begins with: all for the owner, for everybody what PostgreSQL gives PUBLIC. Roles
 * stand in lists by their ids, so that a new one never inherits what another of its name was granted; lists of older
 * catalogs have names. Superusers may do all.
 *
 * `m` is MAINTAIN, which owners have without an entry. GRANT ALL records it as `M`, which is mostly hidden, so that
 * programs for PostgreSQL 15 read the lists that they expect. `N` marks an owner from whom MAINTAIN was revoked.
 *
 * Not here: which rights a query needs (plan/query-privileges.ts), GRANT and REVOKE (ddl/access/grants.ts), has_table_privilege and its
 * kin (system/functions/privilege-functions.ts).
 */
import type { Catalog } from './catalog.ts'
import type { RelationDescriptor, RoleDescriptor, SchemaDescriptor } from './descriptors.ts'

/** Roles that PostgreSQL has from the start; nobody logs in as one. */
export const predefinedRoles: ReadonlyMap<number, string> = new Map([
  [6171, 'pg_database_owner'],
  [6181, 'pg_read_all_data'],
  [6182, 'pg_write_all_data'],
  [3373, 'pg_monitor'],
  [3374, 'pg_read_all_settings'],
  [3375, 'pg_read_all_stats'],
  [3377, 'pg_stat_scan_tables'],
  [4569, 'pg_read_server_files'],
  [4570, 'pg_write_server_files'],
  [4571, 'pg_execute_server_program'],
  [4200, 'pg_signal_backend'],
  [4544, 'pg_checkpoint'],
  [6337, 'pg_maintain'],
])
export const maintainRole = 6337
export const databaseOwner = 6171
export const readAllStats = 3375
export const readServerFiles = 4569
const readAllData = 6181
const writeAllData = 6182
const monitor = 3373
/** What members of pg_monitor are members of. */
const monitorRoles = [3374, readAllStats, 3377]

export type ObjectKind = 'relation' | 'sequence' | 'column' | 'schema' | 'database' | 'function' | 'type'

/** What there is to grant on an object of a kind, which its owner has from the start, and what everybody has. */
export const initialRights: Readonly<Record<ObjectKind, { readonly owner: string; readonly everybody: string }>> = {
  relation: { owner: 'arwdDxt', everybody: '' },
  sequence: { owner: 'rwU', everybody: '' },
  column: { owner: '', everybody: '' },
  schema: { owner: 'UC', everybody: '' },
  database: { owner: 'CTc', everybody: 'Tc' },
  function: { owner: 'X', everybody: 'X' },
  type: { owner: 'U', everybody: 'U' },
}

export interface Subject {
  readonly kind: ObjectKind
  readonly owner: number
  /** Undefined: what the kind begins with. */
  readonly acl: readonly string[] | undefined
  /** Where everybody begins with something else than the kind has it. */
  readonly everybody?: string
}

/** One entry of a list. */
export interface Grant {
  /** 0 is everybody. */
  readonly grantee: number
  readonly grantor: number
  /** Letters, and whether each may be granted on. */
  readonly rights: ReadonlyMap<string, boolean>
}

export function parseAcl(catalog: Catalog, acl: readonly string[]): Grant[] {
  const role = (text: string) =>
    text === '' ? 0 : /^\d+$/.test(text) ? Number(text) : (catalog.roleNamed(text)?.oid ?? -1)
  return acl.map((entry) => {
    const [, grantee, rights, grantor] = /^(.*)=([a-zA-Z*]*)\/(.*)$/.exec(entry)!
    return {
      grantee: role(grantee),
      grantor: role(grantor),
      rights: new Map([...rights.matchAll(/([a-zA-Z])(\*?)/g)].map(([, letter, star]) => [letter, star !== ''])),
    }
  })
}

/** The order in which PostgreSQL writes the letters. */
const order = 'arwdDxtXUCTcmMN'

export function formatAcl(grants: readonly Grant[], role: (oid: number) => string | number = (oid) => oid): string[] {
  return grants.map(({ grantee, grantor, rights }) => {
    const letters = [...order].filter((l) => rights.has(l)).map((l) => (rights.get(l) ? `${l}*` : l))
    return `${grantee === 0 ? '' : role(grantee)}=${letters.join('')}/${role(grantor)}`
  })
}

export function roleName(catalog: Catalog, oid: number): string {
  return catalog.role(oid)?.name ?? predefinedRoles.get(oid) ?? String(oid)
}

/** A list as PostgreSQL shows it, with names. */
export function shownAcl(catalog: Catalog, acl: readonly string[] | undefined, isDump = false): string[] | undefined {
  if (acl === undefined) return undefined
  const grants = parseAcl(catalog, acl).flatMap((grant) => {
    const rights = new Map(grant.rights)
    if (rights.delete('N') && rights.size === 0) return []
    // A role that cannot change rows must not seem unable to lock or refresh the relation.
    if (rights.delete('M') && (isDump || ![...'wdD'].some((letter) => rights.has(letter))))
      rights.set('m', isGrantable(grant, 'm'))
    return { ...grant, rights }
  })
  return formatAcl(grants, (oid) => quoted(roleName(catalog, oid)))
}

export const ownerLacksMaintain = (acl: readonly string[] | undefined): boolean =>
  acl?.some((entry) => /N\/\d+$/.test(entry)) === true

export function isGrantable({ rights }: Grant, letter: string): boolean {
  return 'mM'.includes(letter) ? rights.get('m') === true || rights.get('M') === true : rights.get(letter) === true
}

function quoted(name: string): string {
  return /^\w+$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`
}

/** The entries of an object, also of one that has no list. */
export function grantsOn(catalog: Catalog, { kind, owner, acl, everybody }: Subject): Grant[] {
  if (acl !== undefined) return parseAcl(catalog, acl)
  const initial = initialRights[kind]
  const entry = (grantee: number, letters: string): Grant[] =>
    letters === '' ? [] : [{ grantee, grantor: owner, rights: new Map([...letters].map((l) => [l, false])) }]
  const own = entry(owner, initial.owner)
  return everybody === undefined ? [...entry(0, initial.everybody), ...own] : [...own, ...entry(0, everybody)]
}

/** A built-in or extension function. The bootstrap superuser owns it. */
export function builtinSubject(catalog: Catalog, func: number): Subject {
  return { kind: 'function', owner: 10, acl: catalog.builtinAcls()?.find(({ oid }) => oid === func)?.acl }
}

/** The schema public belongs to whoever owns the database, unless it was given to somebody. */
export function schemaSubject({ oid, owner, acl }: SchemaDescriptor): Subject {
  const isPublic = oid === 2200
  return {
    kind: 'schema',
    owner: isPublic && owner === 10 ? databaseOwner : owner,
    acl,
    everybody: isPublic ? 'U' : '',
  }
}

/** Relations of the catalog that hold secrets, or what was read out of tables: superusers read them. */
const guarded: ReadonlySet<string> = new Set([
  'pg_authid',
  'pg_shadow',
  'pg_statistic',
  'pg_statistic_ext_data',
  'pg_user_mapping',
  'pg_largeobject',
  'pg_subscription',
  'pg_hba_file_rules',
  'pg_ident_file_mappings',
  'pg_file_settings',
  'pg_config',
  'pg_backend_memory_contexts',
  'pg_shmem_allocations',
  'pg_replication_origin_status',
])

/** What everybody may do with a relation of the catalog. */
function systemRights(name: string): string {
  return guarded.has(name) ? '' : 'r'
}

/** The list of one. */
export function systemAcl(name: string): string[] {
  return ['10=arwdDxt/10', ...(guarded.has(name) ? [] : ['=r/10'])]
}

export function relationSubject({ oid, name, relkind, owner, acl }: RelationDescriptor): Subject {
  return {
    kind: relkind === 'S' ? 'sequence' : 'relation',
    owner,
    acl,
    everybody: oid < 16384 ? systemRights(name) : '',
  }
}

export function membershipOption(member: RoleDescriptor, group: number, option: 'inherit' | 'set'): boolean {
  const usual = option === 'set' || member.inherit
  const grants = member.membershipOptions?.filter(({ role }) => role === group) ?? []
  return grants.length === 0 ? usual : grants.some((grant) => grant[option] ?? usual)
}

/** Returns a role and its direct and indirect groups. @param option follows only the memberships that have it */
export function membershipsOf(catalog: Catalog, role: RoleDescriptor, option?: 'inherit' | 'set'): Set<number> {
  const out = new Set<number>([role.oid])
  for (const oid of out) {
    const member = catalog.role(oid)
    if (oid === monitor) for (const group of monitorRoles) out.add(group)
    if (member === undefined) continue
    for (const group of member.memberOf)
      if (option === undefined || membershipOption(member, group, option)) out.add(group)
  }
  const owner = catalog.database(catalog.databaseOid)?.owner
  if (owner !== undefined && out.has(owner)) out.add(databaseOwner)
  return out
}

/** What a role may do, as the catalog is. */
export class Rights {
  readonly catalog: Catalog
  readonly role: RoleDescriptor
  readonly superuser: boolean
  #roles: ReadonlySet<number> | undefined
  /** The letters that it has on relations and schemas: names ask for them over and over, and sequences for each row. */
  readonly #held = new Map<RelationDescriptor | SchemaDescriptor, string>()

  constructor(catalog: Catalog, role: RoleDescriptor) {
    this.catalog = catalog
    this.role = role
    this.superuser = role.superuser
  }

  /** The roles whose rights it has, itself among them. */
  get roles(): ReadonlySet<number> {
    this.#roles ??= membershipsOf(this.catalog, this.role, 'inherit')
    return this.#roles
  }

  /** The roles that it may act as. */
  get memberships(): ReadonlySet<number> {
    return membershipsOf(this.catalog, this.role, 'set')
  }

  /** Whether it may do what the owner may, such as to change and drop the object. */
  owns(owner: number): boolean {
    return this.superuser || this.roles.has(owner)
  }

  /** Whether it may make others members of a role. */
  administers(oid: number): boolean {
    return (
      this.superuser ||
      [...membershipsOf(this.catalog, this.role)].some((m) => this.catalog.role(m)?.adminOf?.includes(oid) === true)
    )
  }

  /** The letters that it has. @param grantable those that it may grant on: all, to an owner */
  lettersOn(subject: Subject, grantable = false): string {
    const maintain = subject.kind === 'relation' ? 'm' : ''
    const all = initialRights[subject.kind].owner + maintain
    if (this.superuser || (grantable && this.roles.has(subject.owner))) return subject.kind === 'column' ? 'arwx' : all
    let letters = ''
    for (const { grantee, rights } of grantsOn(this.catalog, subject)) {
      if (grantee !== 0 && !this.roles.has(grantee)) continue
      for (const [letter, option] of rights) if (option || !grantable) letters += letter === 'M' ? 'm' : letter
    }
    if (grantable) return letters
    if ((this.roles.has(subject.owner) && !letters.includes('N')) || this.roles.has(maintainRole)) letters += maintain
    const reads = this.roles.has(readAllData)
    const writes = this.roles.has(writeAllData)
    if (reads && (subject.kind === 'relation' || subject.kind === 'sequence')) letters += 'r'
    if (writes && subject.kind === 'relation') letters += 'awd'
    if ((reads || writes) && subject.kind === 'schema') letters += 'U'
    return letters
  }

  may(subject: Subject, letter: string): boolean {
    return this.superuser || this.lettersOn(subject).includes(letter)
  }

  /** Whether it has one of the rights on a relation or a schema. */
  mayWith(object: RelationDescriptor | SchemaDescriptor, letters: string): boolean {
    if (this.superuser) return true
    let held = this.#held.get(object)
    if (held === undefined) {
      held = this.lettersOn(
        object.kind === 'schema' ? schemaSubject(object) : relationSubject(this.catalog.withGrants(object)),
      )
      this.#held.set(object, held)
    }
    return [...letters].some((letter) => held.includes(letter))
  }

  /** Whether it has USAGE on the relation's schema. Functions that take an OID check it, since no name lookup has. */
  reaches(relation: RelationDescriptor): boolean {
    const schema = this.catalog.schema(relation.schema)
    return schema === undefined || this.mayWith(schema, 'U')
  }

  /** Whether it may do anything with it: information_schema shows nobody what they may not touch. */
  touches(object: RelationDescriptor | SchemaDescriptor): boolean {
    if (this.owns(object.kind === 'schema' ? schemaSubject(object).owner : object.owner)) return true
    if (this.mayWith(object, 'rawdDxtUC')) return true
    return object.kind === 'relation' && object.columns.some((c) => this.mayWithColumn(object, c.number, 'rawx'))
  }

  /** As `mayWith`, for a column: rights on the table count, and those on the column alone. */
  mayWithColumn(relation: RelationDescriptor, column: number, letters: string): boolean {
    if (this.mayWith(relation, letters)) return true
    // As in PostgreSQL, only the connection string is secret. pg_dump counts the subscriptions as any role.
    const isSubscriptions = relation.oid < 16384 && relation.name === 'pg_subscription'
    if (isSubscriptions && letters.includes('r') && column > 0 && relation.columns[column - 1].name !== 'subconninfo')
      return true
    const acl = this.catalog.withGrants(relation).columns[column - 1]?.acl
    if (acl === undefined) return false
    const held = this.lettersOn({ kind: 'column', owner: relation.owner, acl })
    return [...letters].some((letter) => held.includes(letter))
  }
}

/** Whether policies decide what the role sees and writes of the table. */
export function isSecured({ superuser, role, roles }: Rights, table: RelationDescriptor): boolean {
  if (table.rowSecurity !== true || superuser || role.bypassRls) return false
  return table.forceRowSecurity === true || !roles.has(table.owner)
}

export function readsAllStats({ rights }: { readonly rights: Rights }): boolean {
  return rights.superuser || rights.roles.has(readAllStats)
}
