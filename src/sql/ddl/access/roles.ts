/**
 * CREATE, ALTER and DROP ROLE, and membership in roles.
 *
 * Not here: what members may do (catalog/privileges.ts), SET ROLE (session/settings/roles.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { RoleDescriptor } from '../../catalog/descriptors.ts'
import { predefinedRoles } from '../../catalog/privileges.ts'
import { superuser } from '../../session/database/database.ts'
import { timestamptzOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { plainContext } from '../../types/type.ts'
import type { Command, CommandTable, DdlContext } from '../context.ts'
import { addMember, forgetRole, type Group, type Options, removeMember } from './memberships.ts'
import { refuseDependents } from './ownership.ts'
import { storedPassword } from './role-password.ts'

export const roleCommands: CommandTable = {
  CreateRoleStmt: { transactional: 'inside', writes: true, run: create },
  AlterRoleStmt: { transactional: 'inside', writes: true, run: alter },
  DropRoleStmt: { transactional: 'inside', writes: true, run: drop },
  GrantRoleStmt: { transactional: 'inside', writes: true, run: grantRole },
}

function mayCreateRoles(session: DdlContext): boolean {
  return session.rights.superuser || session.rights.role.createRole
}

function refused(message: string): DbError {
  return new DbError('insufficient_privilege', message)
}

/** Raises insufficient_privilege unless the session may change the role: superusers are for superusers. */
export function requireRoleAdmin(session: DdlContext, role: RoleDescriptor): void {
  if (role.superuser && !session.rights.superuser) throw refused('must be superuser to alter superusers')
  if (!mayCreateRoles(session)) throw refused('permission denied')
}

/** The attributes that only superusers give, as they are after the options. */
function requireAttributes(session: DdlContext, before: RoleDescriptor | undefined, options: readonly any[]): void {
  if (session.rights.superuser) return
  const names = new Set(options.map((o) => o.DefElem.defname as string))
  if (before === undefined) {
    const on = (name: string) =>
      options.some((o) => o.DefElem.defname === name && o.DefElem.arg?.Boolean?.boolval === true)
    if (on('superuser')) throw refused('must be superuser to create superusers')
    if (on('isreplication')) throw refused('must be superuser to create replication users')
    if (on('bypassrls')) throw refused('must be superuser to create bypassrls users')
    if (!mayCreateRoles(session)) throw refused('permission denied to create role')
    return
  }
  if (before.superuser || names.has('superuser'))
    throw refused('must be superuser to alter superuser roles or change superuser attribute')
  if (before.replication || names.has('isreplication'))
    throw refused('must be superuser to alter replication roles or change replication attribute')
  if (names.has('bypassrls')) throw refused('must be superuser to change bypassrls attribute')
  // Everybody may change their own password.
  const isOwnPassword = before.oid === session.role && options.every((o) => o.DefElem.defname === 'password')
  if (!mayCreateRoles(session) && !isOwnPassword) throw refused('permission denied')
}

/** A time with its offset, which means the same whatever a session's settings are, and whenever it is read. */
function absolute(session: DdlContext, text: string): string {
  const type = builtinType(timestamptzOid)
  return type.format(type.parse(text, -1, session.types), plainContext(session.types))
}

function roleOptions(session: DdlContext, before: RoleDescriptor, options: readonly any[]): RoleDescriptor {
  let role = before
  for (const o of options) {
    const { defname, arg } = o.DefElem
    const on = arg?.Boolean === undefined ? true : arg.Boolean.boolval === true
    switch (defname) {
      case 'superuser':
        role = { ...role, superuser: on }
        break
      case 'inherit':
        role = { ...role, inherit: on }
        break
      case 'createrole':
        role = { ...role, createRole: on }
        break
      case 'createdb':
        role = { ...role, createDatabase: on }
        break
      case 'canlogin':
        role = { ...role, login: on }
        break
      case 'isreplication':
        role = { ...role, replication: on }
        break
      case 'bypassrls':
        role = { ...role, bypassRls: on }
        break
      case 'connectionlimit':
        role = { ...role, connectionLimit: arg.Integer.ival ?? 0 }
        break
      case 'password':
        role = {
          ...role,
          password: arg === undefined ? undefined : storedPassword(session, role.name, arg.String.sval ?? ''),
        }
        break
      case 'validUntil':
        role = { ...role, validUntil: absolute(session, arg.String.sval) }
        break
      case 'rolemembers':
      case 'adminmembers':
      case 'addroleto':
      case 'sysid':
        break
      default:
        throw new DbError('feature_not_supported', `role option "${defname}" is not supported`)
    }
  }
  return role
}

function* create(session: DdlContext, node: any): Command {
  const options: any[] = node.options ?? []
  requireAttributes(session, undefined, options)
  if (/^pg_/.test(node.role))
    throw new DbError('reserved_name', `role name "${node.role}" is reserved`, {
      detail: 'Role names starting with "pg_" are reserved.',
    })
  if (session.catalog.roleNamed(node.role) !== undefined)
    throw new DbError('duplicate_object', `role "${node.role}" already exists`)
  const oid = session.newOid()
  const fresh: RoleDescriptor = {
    kind: 'role',
    oid,
    name: node.role,
    owner: oid,
    superuser: false,
    inherit: true,
    createRole: false,
    createDatabase: false,
    login: node.stmt_type === 'ROLESTMT_USER',
    replication: false,
    bypassRls: false,
    connectionLimit: -1,
    password: undefined,
    validUntil: undefined,
    memberOf: [],
  }
  session.change('role', oid, roleOptions(session, fresh, options))
  const listed = (name: string) =>
    (options.find((o) => o.DefElem.defname === name)?.DefElem.arg.List.items ?? []) as any[]
  for (const r of listed('addroleto')) addMember(session, oid, groupNamed(session, r.RoleSpec.rolename))
  const own = { oid, name: node.role }
  for (const r of listed('rolemembers')) addMember(session, roleOf(session, r.RoleSpec).oid, own)
  for (const r of listed('adminmembers')) addMember(session, roleOf(session, r.RoleSpec).oid, own, { admin: true })
  return { tag: 'CREATE ROLE' }
}

function named(session: DdlContext, name: string): RoleDescriptor {
  const role = session.catalog.roleNamed(name)
  if (role === undefined) throw new DbError('undefined_object', `role "${name}" does not exist`)
  return role
}

/** Whom rights are granted to, or a schema is given to: predefined roles, too. */
export function granteeOf(session: DdlContext, spec: any): Group {
  return spec.roletype === 'ROLESPEC_CSTRING' ? groupNamed(session, spec.rolename) : roleOf(session, spec)
}

export function roleOf(session: DdlContext, spec: any): RoleDescriptor {
  if (spec.roletype === 'ROLESPEC_CURRENT_USER' || spec.roletype === 'ROLESPEC_CURRENT_ROLE')
    return session.roleOf(session.role)
  if (spec.roletype === 'ROLESPEC_SESSION_USER') return session.roleOf(session.sessionRole)
  return named(session, spec.rolename)
}

export function groupNamed(session: DdlContext, name: string): Group {
  const predefined = [...predefinedRoles].find(([, n]) => n === name)
  return predefined === undefined ? named(session, name) : { oid: predefined[0], name }
}

function* alter(session: DdlContext, node: any): Command {
  const role = roleOf(session, node.role)
  const options: any[] = node.options ?? []
  // ALTER GROUP … ADD and DROP USER.
  const members = options.find((o) => o.DefElem.defname === 'rolemembers')?.DefElem.arg.List.items as any[] | undefined
  if (members === undefined) requireAttributes(session, role, options)
  else if (!session.rights.administers(role.oid)) requireRoleAdmin(session, role)
  const next = roleOptions(session, role, options)
  if (role.oid === superuser && !next.superuser)
    throw new DbError('feature_not_supported', `role "${role.name}" must stay a superuser`, {
      detail: 'Background work runs as this role.',
    })
  session.change('role', role.oid, next)
  for (const m of members ?? []) {
    if (node.action < 0) removeMember(session, roleOf(session, m.RoleSpec).oid, role)
    else addMember(session, roleOf(session, m.RoleSpec).oid, role)
  }
  return { tag: 'ALTER ROLE' }
}

export function renameRole(session: DdlContext, role: RoleDescriptor, to: string): void {
  if (role.oid === session.sessionRole) throw new DbError('feature_not_supported', 'session user cannot be renamed')
  if (role.oid === session.role) throw new DbError('feature_not_supported', 'current user cannot be renamed')
  if (role.superuser && !session.rights.superuser) throw refused('must be superuser to rename superusers')
  if (!mayCreateRoles(session)) throw refused('permission denied to rename role')
  if (session.catalog.roleNamed(to) !== undefined) throw new DbError('duplicate_object', `role "${to}" already exists`)
  session.change('role', role.oid, { ...role, name: to })
}

function* drop(session: DdlContext, node: any): Command {
  if (!mayCreateRoles(session)) throw refused('permission denied to drop role')
  const dropped = (node.roles as any[]).map((r) => session.catalog.roleNamed(r.RoleSpec.rolename)?.oid)
  for (const r of node.roles as any[]) {
    const role = session.catalog.roleNamed(r.RoleSpec.rolename)
    if (role === undefined) {
      if (!node.missing_ok) throw new DbError('undefined_object', `role "${r.RoleSpec.rolename}" does not exist`)
      session.notice(`role "${r.RoleSpec.rolename}" does not exist, skipping`)
      continue
    }
    if (role.oid === session.role) throw new DbError('object_in_use', 'current user cannot be dropped')
    if (role.oid === session.sessionRole) throw new DbError('object_in_use', 'session user cannot be dropped')
    if (role.superuser && !session.rights.superuser) throw refused('must be superuser to drop superusers')
    if (role.oid === superuser)
      throw new DbError(
        'dependent_objects_still_exist',
        `cannot drop role ${role.name} because it is required by the database system`,
      )
    refuseDependents(session, role, dropped)
    forgetRole(session, role.oid)
    session.change('role', role.oid, undefined)
  }
  return { tag: 'DROP ROLE' }
}

function* grantRole(session: DdlContext, node: any): Command {
  let options: Options | undefined
  for (const {
    DefElem: { defname, arg },
  } of node.opt ?? []) {
    if (!['admin', 'inherit', 'set'].includes(defname))
      throw new DbError('syntax_error', `unrecognized role option "${defname}"`)
    options = { ...options, [defname]: arg.Boolean.boolval === true }
  }
  // A dump may name a grantor that was not restored.
  const isKnown = node.grantor?.roletype !== 'ROLESPEC_CSTRING' || session.catalog.roleNamed(node.grantor.rolename)
  const grantor = node.grantor && isKnown ? roleOf(session, node.grantor).oid : undefined
  for (const g of node.granted_roles as any[]) {
    const group = groupNamed(session, g.AccessPriv.priv_name)
    const isSuperuser = session.catalog.role(group.oid)?.superuser === true
    if (isSuperuser && !session.rights.superuser) throw refused('must be superuser to alter superusers')
    if (!mayCreateRoles(session) && !session.rights.administers(group.oid))
      throw refused(`must have admin option on role "${group.name}"`)
    for (const r of node.grantee_roles as any[]) {
      const { oid } = roleOf(session, r.RoleSpec)
      if (node.is_grant) addMember(session, oid, group, options, grantor)
      else removeMember(session, oid, group, options, grantor, node.behavior === 'DROP_CASCADE')
    }
  }
  return { tag: node.is_grant ? 'GRANT ROLE' : 'REVOKE ROLE' }
}
