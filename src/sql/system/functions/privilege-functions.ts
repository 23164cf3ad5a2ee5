/**
 * has_*_privilege and pg_has_role: what a role may do, as it is enforced.
 *
 *   has_table_privilege(user, table, privilege)   user and object each by name or oid; the user may be left out
 *
 * Not here: what a list of rights means (catalog/privileges.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor, RoleDescriptor } from '../../catalog/descriptors.ts'
import { factsOf } from '../../catalog/facts.ts'
import { findRelation, schemaName } from '../../catalog/names.ts'
import {
  builtinSubject,
  isSecured,
  membershipsOf,
  predefinedRoles,
  Rights,
  relationSubject,
  type Subject,
  schemaSubject,
} from '../../catalog/privileges.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import { splitName } from '../../session/reg-names.ts'
import { privilegeLetter } from '../../types/privilege-letters.ts'
import { plpgsqlOid } from '../views/types.ts'
import { sessionFunction } from './session-functions.ts'

const allowed: Record<string, string> = {
  table: 'rawdDxtm',
  any_column: 'rawx',
  column: 'rawx',
  schema: 'CU',
  database: 'CTc',
  sequence: 'rwU',
  function: 'X',
  type: 'U',
  language: 'U',
  tablespace: 'C',
  server: 'U',
  foreign_data_wrapper: 'U',
  parameter: 'sA',
}

type Named = string | number
/** Whether the role has a right, by its letter; undefined where there is no such object. */
type Test = ((rights: Rights, letter: string, grantable: boolean) => boolean) | undefined

function on(subject: Subject): Test {
  return (rights, letter, grantable) => rights.lettersOn(subject, grantable).includes(letter)
}

/** Kinds whose rights are not recorded: everybody has these, and others are the superusers'. */
function fixed(everybody: string): Test {
  return (rights, letter, grantable) => rights.superuser || (!grantable && everybody.includes(letter))
}

function relationOf(s: CatalogAccess, object: Named): RelationDescriptor | undefined {
  if (typeof object === 'number') return s.catalog.relation(object) ?? systemRelation(object)?.descriptor
  const parts = splitName(object)
  const r = findRelation(s.names, parts.length > 1 ? parts[parts.length - 2] : undefined, parts[parts.length - 1])
  if (r === undefined) throw new DbError('undefined_table', `relation "${object}" does not exist`)
  return s.catalog.withGrants(r)
}

function relationTest(s: CatalogAccess, object: Named): Test {
  const r = relationOf(s, object)
  return r && on(relationSubject(r))
}

/** @param column undefined: any of them */
function columnTest(s: CatalogAccess, object: Named, column: Named | undefined): Test {
  const r = relationOf(s, object)
  if (r === undefined) return undefined
  const found = r.columns.filter(
    (c) => !c.dropped && (column === undefined || c.name === column || (c.position ?? c.number) === column),
  )
  if (found.length === 0 && typeof column === 'string')
    throw new DbError('undefined_column', `column "${column}" of relation "${r.name}" does not exist`)
  if (found.length === 0) return undefined
  const whole = on(relationSubject(r))!
  return (rights, letter, grantable) =>
    whole(rights, letter, grantable) ||
    found.some(({ acl }) => on({ kind: 'column', owner: r.owner, acl })!(rights, letter, grantable))
}

function schemaTest(s: CatalogAccess, object: Named): Test {
  const schema = typeof object === 'number' ? s.catalog.schema(object) : s.catalog.schemaNamed(object)
  if (schema !== undefined) return on(schemaSubject(schema))
  const name = typeof object === 'number' ? schemaName(s.names, object) : object
  if (['pg_catalog', 'information_schema', 'pg_toast'].includes(name)) return fixed(name === 'pg_toast' ? '' : 'U')
  if (typeof object === 'string') throw new DbError('invalid_schema_name', `schema "${object}" does not exist`)
  return undefined
}

function databaseTest(s: CatalogAccess, object: Named): Test {
  const d = typeof object === 'number' ? s.catalog.database(object) : s.catalog.databaseNamed(object)
  if (d === undefined && typeof object === 'string')
    throw new DbError('invalid_catalog_name', `database "${object}" does not exist`)
  return d && on({ kind: 'database', owner: d.owner, acl: d.acl })
}

/** For kinds of objects that users cannot create. @param existing returns their OIDs and names */
function builtinOnly(
  kind: string,
  privileges: string,
  existing: () => Named[],
): (s: CatalogAccess, object: Named) => Test {
  let known: Named[] | undefined
  return (_, object) => {
    if ((known ??= existing()).includes(object)) return fixed(privileges)
    if (typeof object === 'string') throw new DbError('undefined_object', `${kind} "${object}" does not exist`)
    return undefined
  }
}

const tests: Record<string, (s: CatalogAccess, object: Named) => Test> = {
  table: relationTest,
  sequence: relationTest,
  any_column: (s, object) => columnTest(s, object, undefined),
  schema: schemaTest,
  database: databaseTest,
  function: (s, object) => {
    const oid = typeof object === 'number' ? object : s.types.names.lookup('regprocedure', object)
    const f = s.catalog.function(oid)
    return on(f === undefined ? builtinSubject(s.catalog, oid) : { kind: 'function', owner: f.owner, acl: f.acl })
  },
  type: (s, object) => {
    const oid = typeof object === 'number' ? object : s.types.names.lookup('regtype', object)
    const type = s.catalog.type(s.catalog.type(oid)?.element ?? oid)
    return type === undefined ? fixed('U') : on({ kind: 'type', owner: type.owner, acl: type.acl })
  },
  language: builtinOnly('language', 'U', () => [
    ...factsOf('pg_language').flatMap(({ oid, lanname }) => [Number(oid), lanname!]),
    plpgsqlOid,
    'plpgsql',
  ]),
  tablespace: builtinOnly('tablespace', '', () => [1663, 1664, 'pg_default', 'pg_global']),
  server: builtinOnly('server', '', () => []),
  foreign_data_wrapper: builtinOnly('foreign-data wrapper', '', () => []),
}

/** Raises invalid_parameter_value for a privilege that objects of the kind do not have. */
const privilegesOf = cachedParser((text, kind) =>
  text.split(',').map((part) => {
    const name = part.trim().toUpperCase()
    const privilege = name.replace(/ WITH GRANT OPTION$/, '')
    const letter = privilege === 'RULE' ? '' : privilegeLetter(privilege)
    if (letter === undefined || (letter !== '' && !allowed[kind].includes(letter)))
      throw new DbError('invalid_parameter_value', `unrecognized privilege type: "${part.trim()}"`)
    return { letter, grantable: name.endsWith(' WITH GRANT OPTION') }
  }),
)

/** Whether the role has one of the privileges listed. */
function holds(rights: Rights, kind: string, test: Test, text: string): boolean | null {
  const wanted = privilegesOf(text, kind)
  if (test === undefined) return null
  return wanted.some((w) => w.letter !== '' && test(rights, w.letter, w.grantable))
}

const everybody: RoleDescriptor = {
  kind: 'role',
  oid: 0,
  name: 'public',
  owner: 0,
  superuser: false,
  inherit: false,
  createRole: false,
  createDatabase: false,
  login: false,
  replication: false,
  bypassRls: false,
  connectionLimit: -1,
  password: undefined,
  validUntil: undefined,
  memberOf: [],
}

function rightsOf(s: CatalogAccess, user: Named): Rights {
  const role =
    user === 'public' ? everybody : typeof user === 'number' ? s.catalog.role(user) : s.catalog.roleNamed(user)
  if (role === undefined && typeof user === 'string')
    throw new DbError('undefined_object', `role "${user}" does not exist`)
  return new Rights(s.catalog, role ?? everybody)
}

const modesOf = cachedParser((text) => text.split(',').map((part) => [part.trim(), part.trim().toUpperCase()]))

function memberOf(s: CatalogAccess, user: Rights, group: Named, mode: string): boolean {
  const oid =
    typeof group === 'number'
      ? group
      : (s.catalog.roleNamed(group)?.oid ?? [...predefinedRoles].find(([, name]) => name === group)?.[0])
  if (oid === undefined) throw new DbError('undefined_object', `role "${group}" does not exist`)
  return modesOf(mode).some(([part, name]) => {
    if (/^(USAGE|MEMBER|SET) WITH (ADMIN|GRANT) OPTION$/.test(name)) return user.administers(oid)
    if (name !== 'USAGE' && name !== 'MEMBER' && name !== 'SET')
      throw new DbError('invalid_parameter_value', `unrecognized privilege type: "${part}"`)
    return (
      user.superuser ||
      membershipsOf(s.catalog, user.role, ({ USAGE: 'inherit', SET: 'set', MEMBER: undefined } as const)[name]).has(oid)
    )
  })
}

export function registerPrivilegeFunctions(): void {
  for (const [kind, test] of Object.entries(tests)) {
    for (const object of ['name', 'id']) {
      sessionFunction(`has_${kind}_privilege_${object}`, (s, o: Named, privilege: string) =>
        holds(s.rights, kind, test(s, o), privilege),
      )
      for (const user of ['name', 'id'])
        sessionFunction(`has_${kind}_privilege_${user}_${object}`, (s, u: Named, o: Named, privilege: string) =>
          holds(rightsOf(s, u), kind, test(s, o), privilege),
        )
    }
  }
  for (const object of ['name', 'id']) {
    for (const column of ['name', 'attnum']) {
      sessionFunction(`has_column_privilege_${object}_${column}`, (s, o: Named, c: Named, privilege: string) =>
        holds(s.rights, 'column', columnTest(s, o, c), privilege),
      )
      for (const user of ['name', 'id'])
        sessionFunction(
          `has_column_privilege_${user}_${object}_${column}`,
          (s, u: Named, o: Named, c: Named, privilege: string) =>
            holds(rightsOf(s, u), 'column', columnTest(s, o, c), privilege),
        )
    }
  }
  sessionFunction('has_parameter_privilege_name', (s, _name: string, privilege: string) =>
    holds(s.rights, 'parameter', fixed(''), privilege),
  )
  for (const user of ['name', 'id'])
    sessionFunction(`has_parameter_privilege_${user}_name`, (s, u: Named, _name: string, privilege: string) =>
      holds(rightsOf(s, u), 'parameter', fixed(''), privilege),
    )
  for (const group of ['name', 'id']) {
    sessionFunction(`pg_has_role_${group}`, (s, g: Named, mode: string) => memberOf(s, s.rights, g, mode))
    for (const user of ['name', 'id'])
      sessionFunction(`pg_has_role_${user}_${group}`, (s, u: Named, g: Named, mode: string) =>
        memberOf(s, rightsOf(s, u), g, mode),
      )
  }
  const secured = (s: CatalogAccess, oid: number) => {
    const table = s.catalog.relation(oid)
    return table !== undefined && isSecured(s.rights, table)
  }
  sessionFunction('row_security_active', secured)
  sessionFunction('row_security_active_name', (s, name: string) => secured(s, s.types.names.lookup('regclass', name)))
}
