/**
 * Grants of membership in a role. As in PostgreSQL 16, each grantor has its own grant, and the member has every option that one of
 * them gives. A membership whose grants never named INHERIT or SET follows version 15: it is one grant, which any administrator changes.
 */
import { DbError } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { MembershipGrant, RoleDescriptor } from '../../catalog/descriptors.ts'
import { membershipOption, membershipsOf, roleName } from '../../catalog/privileges.ts'
import { superuser } from '../../session/database/database.ts'
import { jsonOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { DdlContext } from '../context.ts'

/** A role that can have members, which includes the predefined roles. */
export type Group = Pick<RoleDescriptor, 'oid' | 'name'>
export type Options = Partial<Record<'admin' | 'inherit' | 'set', boolean>>

const hasOptions = ({ inherit, set }: Options): boolean => inherit !== undefined || set !== undefined
const grantorOf = (grant: MembershipGrant): number => grant.grantor ?? superuser

/** Includes the grants that a restore has announced. */
function grantsIn(member: RoleDescriptor, role: number): MembershipGrant[] {
  const stored = member.membershipOptions?.filter((grant) => grant.role === role) ?? []
  if (stored.length > 1 || !member.memberOf.includes(role)) return stored
  return [{ ...stored[0], role, admin: member.adminOf?.includes(role) }]
}

function withGrants(
  member: RoleDescriptor,
  role: number,
  grants: readonly MembershipGrant[],
  isMember = grants.length > 0,
): RoleDescriptor {
  const listed = (roles: readonly number[], isIn: boolean): readonly number[] =>
    isIn ? [...new Set([...roles, role])] : roles.filter((oid) => oid !== role)
  const stored = grants
    .filter((grant) => grants.length > 1 || hasOptions(grant) || grantorOf(grant) !== superuser)
    .map((grant) => ({ ...grant, admin: (grants.length > 1 && grant.admin) || undefined }))
  const all = [...(member.membershipOptions ?? []).filter((grant) => grant.role !== role), ...stored]
  const adminOf = listed(member.adminOf ?? [], isMember && grants.some(({ admin }) => admin))
  return {
    ...member,
    memberOf: listed(member.memberOf, isMember),
    adminOf: adminOf.length > 0 ? adminOf : undefined,
    membershipOptions: all.length > 0 ? all : undefined,
  }
}

/** Superusers grant as the bootstrap superuser, and others as the nearest of their roles that has ADMIN. */
function chooseGrantor(session: DdlContext, group: Group, named: number | undefined): number {
  const { catalog, rights } = session
  const isAdmin = (oid: number): boolean => catalog.role(oid)?.adminOf?.includes(group.oid) === true
  if (named === undefined) return rights.superuser ? superuser : ([...rights.roles].find(isAdmin) ?? session.role)
  // A dump names its own server's bootstrap superuser.
  return catalog.role(named)?.superuser && !isAdmin(named) ? superuser : named
}

function requireGrantor({ rights, catalog }: DdlContext, named: number | undefined, isGrant: boolean): void {
  if (named === undefined || rights.owns(named)) return
  const name = roleName(catalog, named)
  const action = isGrant ? 'grant privileges as' : 'revoke privileges granted by'
  throw new DbError('insufficient_privilege', `permission denied to ${action} role "${name}"`, {
    detail: `Only roles with privileges of role "${name}" may ${action} this role.`,
  })
}

/** @param named the role of GRANTED BY */
export function addMember(session: DdlContext, oid: number, group: Group, options: Options = {}, named?: number): void {
  const { catalog } = session
  const member = catalog.role(oid)!
  const role = group.oid
  const itself = catalog.role(role)
  if (oid === role || (itself !== undefined && membershipsOf(catalog, itself).has(oid)))
    throw new DbError('invalid_grant_operation', `role "${group.name}" is a member of role "${member.name}"`)
  const grants = grantsIn(member, role)
  const isMember = member.memberOf.includes(role)
  const isAnnounced = !isMember && grants.length > 0
  const isByGrantor = !isAnnounced && [options, ...grants].some(hasOptions)
  if (isByGrantor) requireGrantor(session, named, true)
  const isAllowed = named === undefined || session.rights.owns(named)
  const grantor = chooseGrantor(session, group, isAllowed ? named : undefined)
  const before = isByGrantor
    ? grants.find((grant) => grantorOf(grant) === grantor)
    : (grants.find(({ admin }) => admin) ?? grants[0])
  const fresh = {
    role,
    grantor: grantor === superuser ? undefined : grantor,
    inherit: isByGrantor ? member.inherit : undefined,
  }
  const after = { ...(before ?? fresh), ...options }
  const stateOf = ({ admin = false, inherit = member.inherit, set = true }: Options): string =>
    `${admin} ${inherit} ${set}`
  if (isMember && before !== undefined && stateOf(after) === stateOf(before))
    session.notice(
      isByGrantor
        ? `role "${member.name}" has already been granted membership in role "${group.name}" by role "${roleName(catalog, grantor)}"`
        : `role "${member.name}" is already a member of role "${group.name}"`,
    )
  session.change('role', oid, withGrants(member, role, [...grants.filter((grant) => grant !== before), after]))
}

/** @param only the options to revoke in place of the membership */
export function removeMember(
  session: DdlContext,
  oid: number,
  group: Group,
  only?: Options,
  named?: number,
  cascade = false,
): void {
  const { catalog } = session
  const member = catalog.role(oid)!
  if (!member.memberOf.includes(group.oid))
    return session.notice(`role "${member.name}" is not a member of role "${group.name}"`, 'WARNING')
  const grants = grantsIn(member, group.oid)
  const isByGrantor = [only ?? {}, ...grants].some(hasOptions)
  if (isByGrantor) requireGrantor(session, named, false)
  const grantor = chooseGrantor(session, group, named)
  const revoked = grants.filter((grant) => !isByGrantor || grantorOf(grant) === grantor)
  if (revoked.length === 0)
    return session.notice(
      `role "${member.name}" has not been granted membership in role "${group.name}" by role "${roleName(catalog, grantor)}"`,
      'WARNING',
    )
  const rest = grants.flatMap((grant) => (!revoked.includes(grant) ? grant : only ? { ...grant, ...only } : []))
  session.change('role', oid, withGrants(member, group.oid, rest))
  if (!member.adminOf?.includes(group.oid) || session.catalog.role(oid)!.adminOf?.includes(group.oid)) return
  if (!cascade && dependentGrants(session.catalog, oid).some(({ role }) => role === group.oid))
    throw new DbError('dependent_objects_still_exist', 'dependent privileges exist', {
      hint: 'Use CASCADE to revoke them too.',
    })
  revokeGrantsBy(session, oid, group.oid)
}

/** Returns the memberships that depend on a grantor. Those of version 15 depend on none. */
export function dependentGrants(catalog: Catalog, grantor: number): { member: RoleDescriptor; role: number }[] {
  return [...catalog.roles()].flatMap((member) =>
    member.memberOf.flatMap((role) => {
      const grants = grantsIn(member, role)
      return grants.some(hasOptions) && grants.some((grant) => grant.grantor === grantor) ? { member, role } : []
    }),
  )
}

/** Revokes a grantor's dependent grants, and those that depend on them. */
export function revokeGrantsBy(session: DdlContext, grantor: number, group?: number): void {
  for (const { member, role } of dependentGrants(session.catalog, grantor)) {
    if (group !== undefined && role !== group) continue
    const before = session.catalog.role(member.oid)!
    const after = withGrants(
      before,
      role,
      grantsIn(before, role).filter((grant) => grant.grantor !== grantor),
    )
    session.change('role', member.oid, after)
    if (before.adminOf?.includes(role) && !after.adminOf?.includes(role)) revokeGrantsBy(session, member.oid, role)
  }
}

/** Ends the memberships in a dropped role. The bootstrap superuser takes over its grants, since version 15 lets a grantor be dropped. */
export function forgetRole(session: DdlContext, dropped: number): void {
  for (const before of [...session.catalog.roles()]) {
    let member = before
    if (grantsIn(member, dropped).length > 0) member = withGrants(member, dropped, [])
    for (const { role } of before.membershipOptions?.filter(({ grantor }) => grantor === dropped) ?? []) {
      const grants = grantsIn(member, role).map((g) => (g.grantor === dropped ? { ...g, grantor: undefined } : g))
      const own = grants.filter((grant) => grantorOf(grant) === superuser)
      const joint = { ...member, membershipOptions: own }
      const [inherit, set] = [membershipOption(joint, role, 'inherit'), membershipOption(joint, role, 'set')]
      const merged = own.length > 1 ? [{ role, admin: own.some(({ admin }) => admin), inherit, set }] : own
      const others = grants.filter((grant) => !own.includes(grant))
      member = withGrants(member, role, [...others, ...merged], member.memberOf.includes(role))
    }
    if (member !== before) session.change('role', member.oid, member)
  }
}

/** pg_dumpall reads no membership options from version 15. They travel as this setting of the member. */
export const membershipSetting = 'lattice.membership_options'

/** Returns the setting as name=value, if the member needs it. The value is a JSON object with the grants by group name. */
export function dumpedMemberships(catalog: Catalog, { membershipOptions = [] }: RoleDescriptor): string[] {
  const entries = [...Map.groupBy(membershipOptions, ({ role }) => roleName(catalog, role))]
    .filter(([, grants]) => grants.some(hasOptions))
    .map(([name, grants]) => [
      name,
      grants.map(({ grantor, admin, inherit, set }) => ({
        grantor: grantor && roleName(catalog, grantor),
        ...{ admin, inherit, set },
      })),
    ])
  return entries.length === 0 ? [] : [`${membershipSetting}=${JSON.stringify(Object.fromEntries(entries))}`]
}

/** Announces the grants of the GRANT commands that follow in a dump. */
export function restoreMemberships(
  session: DdlContext,
  member: RoleDescriptor,
  text: string,
  oidOf: (name: string) => number,
): void {
  if (!session.rights.superuser)
    throw new DbError('insufficient_privilege', `permission denied to set parameter "${membershipSetting}"`)
  const groups: object | null = JSON.parse(builtinType(jsonOid).parse(text, -1, session.types))
  let next = member
  for (const [name, listed] of Object.entries(groups ?? {})) {
    const role = oidOf(name)
    const grants = [listed].flat().map((grant): MembershipGrant => {
      const { grantor, admin, inherit, set } = grant ?? {}
      const isFlag = (value: unknown): boolean => value === undefined || typeof value === 'boolean'
      if (![admin, inherit, set].every(isFlag) || typeof (grantor ?? '') !== 'string')
        throw new DbError('invalid_parameter_value', `invalid value for parameter "${membershipSetting}": "${text}"`, {
          hint: 'Use GRANT … WITH INHERIT or SET.',
        })
      return { role, grantor: grantor ? oidOf(grantor) : undefined, admin, inherit, set }
    })
    const isAdmin = grants.length === 1 && next.adminOf?.includes(role)
    if (grants.length > 0)
      next = withGrants(next, role, isAdmin ? [{ ...grants[0], admin: true }] : grants, next.memberOf.includes(role))
  }
  session.change('role', next.oid, next)
}
