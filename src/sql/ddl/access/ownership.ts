/**
 * REASSIGN OWNED, DROP OWNED, and what keeps a role from being dropped: the objects of this database that are a role's, and
 * what was granted to it.
 *
 * Not here: ALTER … OWNER TO (rename.ts, alter-table.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RelationDescriptor, RoleDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { isConstructor } from '../../catalog/descriptors.ts'
import { roleName } from '../../catalog/privileges.ts'
import type { Command, CommandTable, DdlContext } from '../context.ts'
import { catalogObject } from '../dependency/dependency-graph.ts'
import { dropObjects } from '../dependency/drop-objects.ts'
import { describeObject, describeRelation } from '../dependency/object-names.ts'
import { dropPublication } from '../publication/publications.ts'
import { removeStatistics, replaceStatistics, statisticsWords } from '../table/statistics.ts'
import { hooksOf } from '../table-hooks.ts'
import { mentions, ownedBy, withoutGrants } from './grants.ts'
import { dependentGrants, revokeGrantsBy } from './memberships.ts'
import { policyWords, withoutRole } from './policies.ts'
import { roleOf } from './roles.ts'

export const ownershipCommands: CommandTable = {
  ReassignOwnedStmt: { transactional: 'inside', writes: true, run: reassign },
  DropOwnedStmt: { transactional: 'inside', writes: true, run: dropOwned },
}

function rolesOf(session: DdlContext, node: any): Set<number> {
  return new Set((node.roles as any[]).map((r) => roleOf(session, r.RoleSpec).oid))
}

function* reassign(session: DdlContext, node: any): Command {
  const roles = rolesOf(session, node)
  const owner = roleOf(session, node.newrole).oid
  for (const oid of [...roles, owner]) requireReach(session, oid, 'reassign')
  const { catalog } = session
  for (const r of [...catalog.relations()])
    if (roles.has(r.owner)) session.change('relation', r.oid, ownedBy(session, r, owner))
  for (const t of [...catalog.types()])
    if (roles.has(t.owner)) session.change('type', t.oid, ownedBy(session, t, owner))
  for (const { table, object } of [...session.catalog.statisticsObjects()])
    if (roles.has(object.owner)) replaceStatistics(session, table.oid, { ...object, owner })
  for (const f of [...catalog.functions()])
    if (roles.has(f.owner)) session.change('function', f.oid, ownedBy(session, f, owner))
  for (const s of [...catalog.schemas()])
    if (roles.has(s.owner)) session.change('schema', s.oid, ownedBy(session, s, owner))
  for (const d of [...catalog.databases()])
    if (roles.has(d.owner)) session.change('database', d.oid, ownedBy(session, d, owner))
  for (const e of [...catalog.eventDatabases()]) if (roles.has(e.owner)) session.change(e.kind, e.oid, { ...e, owner })
  for (const p of [
    ...catalog.publications(),
    ...catalog.collations(),
    ...catalog.searchObjects(),
    ...catalog.all('operator'),
  ])
    if (roles.has(p.owner)) session.change(p.kind, p.oid, { ...p, owner })
  return { tag: 'REASSIGN OWNED' }
}

/** A relation's new owner gets its indexes, its row type and its own sequences, too. */
export function giveRelation(session: DdlContext, relation: RelationDescriptor, owner: number): void {
  const { catalog } = session
  const parts = relation.indexes.map((oid) => catalog.relationOf(oid))
  for (const r of catalog.mentioning('relation', relation.oid))
    if (r.sequence?.ownedTable === relation.oid) parts.push(r)
  for (const r of [relation, ...parts]) session.change('relation', r.oid, ownedBy(session, r, owner))
  for (const hooks of hooksOf(relation)) hooks.ownerChanged?.(session, relation, owner)
  const row = catalog.type(relation.rowType)
  for (const t of [row, row && catalog.type(row.array)])
    if (t !== undefined) session.change('type', t.oid, ownedBy(session, t, owner))
}

function requireReach(session: DdlContext, role: number, what: string): void {
  if (!session.rights.superuser && !session.rights.roles.has(role))
    throw new DbError('insufficient_privilege', `permission denied to ${what} objects`)
}

/** Arrays, multiranges and the row types of tables belong to another object. */
function declaredTypes(catalog: Catalog): TypeDescriptor[] {
  return catalog
    .all('type')
    .filter((t) => (t.element ?? t.range) === undefined && (catalog.relation(t.relation ?? 0)?.relkind ?? 'c') === 'c')
}

function* dropOwned(session: DdlContext, node: any): Command {
  const roles = rolesOf(session, node)
  for (const oid of roles) requireReach(session, oid, 'drop')
  const cascade = node.behavior === 'DROP_CASCADE'
  for (const p of [...session.catalog.publications()]) if (roles.has(p.owner)) dropPublication(session, p.name, false)
  for (const s of [...session.catalog.statisticsObjects()]) if (roles.has(s.object.owner)) removeStatistics(session, s)
  const { catalog } = session
  const objects = [
    ...catalog.all('relation').filter((r) => !'ic'.includes(r.relkind) && r.sequence?.ownedTable === undefined),
    ...declaredTypes(catalog),
    ...catalog.all('function').filter((f) => !isConstructor(f)),
    ...catalog.searchObjects(),
    ...catalog.collations(),
    ...catalog.all('operator'),
    ...catalog.schemas(),
  ]
  yield* dropObjects(
    session,
    objects.flatMap((object) => (roles.has(object.owner) ? catalogObject(object) : [])),
    cascade,
  )
  for (const oid of roles) withoutRole(session, oid)
  for (const oid of roles) withoutGrants(session, session.catalog.role(oid)!)
  for (const oid of roles) revokeGrantsBy(session, oid)
  return { tag: 'DROP OWNED' }
}

/** Raises dependent_objects_still_exist for a role that owns objects here, or was granted something. */
export function refuseDependents(
  session: DdlContext,
  role: RoleDescriptor,
  dropped: readonly (number | undefined)[],
): void {
  const { catalog } = session
  const found: { readonly oid: number; readonly text: string }[] = []
  const granted = (acl: readonly string[] | undefined) => mentions(session, acl, role.oid)
  const note = (o: { oid: number; owner: number; acl?: readonly string[] }, what: string, onColumns = false) => {
    if (o.owner === role.oid) found.push({ oid: o.oid, text: `owner of ${what}` })
    else if (onColumns || granted(o.acl)) found.push({ oid: o.oid, text: `privileges for ${what}` })
  }
  for (const r of catalog.relations())
    for (const p of r.policies ?? [])
      if (p.roles.includes(role.oid))
        found.push({ oid: p.oid, text: `target of ${policyWords(session, { table: r, policy: p })}` })
  for (const { object } of session.catalog.statisticsObjects()) note(object, statisticsWords(session, object))
  const onColumns = (r: RelationDescriptor) => r.columns.some((c) => granted(c.acl))
  for (const r of [...catalog.relations(), ...catalog.systemGrants()])
    if (!'ic'.includes(r.relkind)) note(r, describeRelation(session, r), onColumns(r))
  const declared = new Set(declaredTypes(catalog))
  for (const t of catalog.types())
    if (t.owner !== role.oid || declared.has(t)) note(t, `type ${session.types.names.display('regtype', t.oid)}`)
  for (const s of catalog.schemas()) note(s, `schema ${s.name}`)
  for (const f of catalog.functions()) note(f, `function ${session.types.names.display('regprocedure', f.oid)}`)
  for (const { oid, acl } of catalog.builtinAcls() ?? [])
    note({ oid, owner: 0, acl }, `function ${session.types.names.display('regprocedure', oid)}`)
  for (const p of [...catalog.publications(), ...catalog.collations()]) note(p, `${p.kind} ${p.name}`)
  for (const o of [...catalog.searchObjects(), ...catalog.all('operator')]) note(o, describeObject(session, o))
  for (const d of catalog.databases()) note(d, `database ${d.name}`)
  for (const r of catalog.roles())
    if (r.defaultAcls?.some((d) => d.database === session.databaseOid && granted(d.acl)) && r.oid !== role.oid)
      found.push({ oid: r.oid, text: `privileges for default privileges on new objects of role ${r.name}` })
  const detail = found.sort((a, b) => a.oid - b.oid).map((f) => f.text)
  for (const { member, role: group } of dependentGrants(catalog, role.oid))
    if (!dropped.includes(member.oid) && !dropped.includes(group))
      detail.push(`privileges for membership of role ${member.name} in role ${roleName(catalog, group)}`)
  for (const d of catalog.databases()) {
    if (d.oid === session.databaseOid || !session.database.knows(d.oid)) continue
    const other = session.database.catalog(d.oid)
    const relations = [...other.relations(), ...other.systemGrants()].filter((r) => !'ic'.includes(r.relkind))
    const count =
      declaredTypes(other).filter((t) => t.owner === role.oid && !granted(t.acl)).length +
      relations.flatMap((r) => r.policies ?? []).filter((p) => p.roles.includes(role.oid)).length +
      relations.filter((r) => r.owner === role.oid || granted(r.acl) || onColumns(r)).length +
      [...other.functions(), ...other.schemas()].filter((o) => o.owner === role.oid || granted(o.acl)).length +
      [...other.types(), ...(d.builtinAcls ?? [])].filter(({ acl }) => granted(acl)).length +
      [...other.publications(), ...other.collations(), ...other.searchObjects(), ...other.all('operator')].filter(
        (p) => p.owner === role.oid,
      ).length
    if (count > 0) detail.push(`${count} object${count === 1 ? '' : 's'} in database ${d.name}`)
  }
  if (detail.length === 0) return
  throw new DbError(
    'dependent_objects_still_exist',
    `role "${role.name}" cannot be dropped because some objects depend on it`,
    { detail: detail.join('\n') },
  )
}
