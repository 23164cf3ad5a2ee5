/**
 * Policies of row-level security: CREATE, ALTER, DROP, RENAME and COMMENT ON POLICY, and what keeps others from dropping what
 * they read. A table lists its policies, so that whoever has planned by the table learns of them.
 *
 * Not here: what they do (plan/row-security.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { coerceBoolean } from '../../bind/coerce.ts'
import { nameParts } from '../../bind/type-name.ts'
import type { Policy, RelationDescriptor } from '../../catalog/descriptors.ts'
import { findRelation } from '../../catalog/names.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { Expr } from '../../query.ts'
import { bindOver, type Command, type CommandTable, contextOf, type DdlContext, openRelation } from '../context.ts'
import { describeRelation } from '../dependency/object-names.ts'
import { stripped } from '../table/columns.ts'
import { saved } from '../table/constraints.ts'
import { requireRelationOwner } from './privileges.ts'
import { roleOf } from './roles.ts'

export const policyCommands: CommandTable = {
  CreatePolicyStmt: { transactional: 'inside', writes: true, run: create },
  AlterPolicyStmt: { transactional: 'inside', writes: true, run: alter },
}

const commands: Readonly<Record<string, Policy['command']>> = {
  all: '*',
  select: 'r',
  insert: 'a',
  update: 'w',
  delete: 'd',
}

function* opened(session: DdlContext, node: any): Generator<Step, RelationDescriptor, void> {
  const table = yield* openRelation(session, node)
  if (table.relkind !== 'r') throw new DbError('wrong_object_type', `"${table.name}" is not a table`)
  requireRelationOwner(session, table)
  requireCapability(table, 'rowSecurity', 'CREATE POLICY')
  return table
}

function rolesOf(session: DdlContext, nodes: readonly any[]): number[] {
  const specs = nodes.map((n) => n.RoleSpec)
  if (specs.some((s) => s.roletype === 'ROLESPEC_PUBLIC')) {
    if (specs.length > 1)
      session.notice('ignoring specified roles other than PUBLIC', 'WARNING', {
        hint: 'All roles are members of the PUBLIC role.',
      })
    return []
  }
  return [...new Set(specs.map((s) => roleOf(session, s).oid))]
}

function test(session: DdlContext, table: RelationDescriptor, node: any): Expr | undefined {
  if (node === undefined) return undefined
  const context = contextOf(session, session.latestStatement.text)
  return stripped(session, coerceBoolean(context, bindOver(context, table, node, 'policy'), 'POLICY'))
}

function policyNamed(table: RelationDescriptor, name: string): Policy {
  const found = table.policies?.find((p) => p.name === name)
  if (found === undefined)
    throw new DbError('undefined_object', `policy "${name}" for table "${table.name}" does not exist`)
  return found
}

function requireFree(table: RelationDescriptor, name: string): void {
  if (table.policies?.some((p) => p.name === name))
    throw new DbError('duplicate_object', `policy "${name}" for table "${table.name}" already exists`)
}

/** By name, as they are shown and tested. */
function withPolicies(session: DdlContext, table: RelationDescriptor, policies: readonly Policy[]): void {
  const sorted = policies.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  saved(session, { ...table, policies: sorted.length === 0 ? undefined : sorted })
}

function replace(session: DdlContext, table: RelationDescriptor, policy: Policy): void {
  withPolicies(session, table, [...(table.policies ?? []).filter((p) => p.oid !== policy.oid), policy])
}

function checkTests(command: Policy['command'], using: unknown, check: unknown): void {
  if (check !== undefined && (command === 'r' || command === 'd'))
    throw new DbError('syntax_error', 'WITH CHECK cannot be applied to SELECT or DELETE')
  if (using !== undefined && command === 'a')
    throw new DbError('syntax_error', 'only WITH CHECK expression allowed for INSERT')
}

function* create(session: DdlContext, node: any): Command {
  const command = commands[node.cmd_name]
  checkTests(command, node.qual, node.with_check)
  const table = yield* opened(session, node.table)
  const name: string = node.policy_name
  const policy: Policy = {
    oid: session.newOid(),
    name,
    command,
    permissive: node.permissive === true,
    roles: rolesOf(session, node.roles),
    using: test(session, table, node.qual),
    check: test(session, table, node.with_check),
  }
  requireFree(table, name)
  replace(session, table, policy)
  return { tag: 'CREATE POLICY' }
}

function* alter(session: DdlContext, node: any): Command {
  const table = yield* opened(session, node.table)
  const before = policyNamed(table, node.policy_name)
  checkTests(before.command, node.qual, node.with_check)
  replace(session, table, {
    ...before,
    roles: node.roles === undefined ? before.roles : rolesOf(session, node.roles),
    using: test(session, table, node.qual) ?? before.using,
    check: test(session, table, node.with_check) ?? before.check,
  })
  return { tag: 'ALTER POLICY' }
}

export function* renamePolicy(session: DdlContext, node: any): Generator<Step, void, void> {
  const table = yield* opened(session, node.relation)
  const policy = policyNamed(table, node.subname)
  requireFree(table, node.newname)
  replace(session, table, { ...policy, name: node.newname })
}

export function* dropPolicy(session: DdlContext, object: any, missingOk: boolean): Generator<Step, void, void> {
  const parts = nameParts(object.List.items)
  const [name, table] = [parts.at(-1)!, parts.slice(0, -1).join('.')]
  if (missingOk) {
    const found = findRelation(session.names, parts.at(-3), parts.at(-2)!)
    if (found === undefined) return session.notice(`relation "${table}" does not exist, skipping`)
    if (!found.policies?.some((p) => p.name === name))
      return session.notice(`policy "${name}" for relation "${table}" does not exist, skipping`)
  }
  const relation = yield* opened(session, { schemaname: parts.at(-3), relname: parts.at(-2) })
  removePolicy(session, relation, policyNamed(relation, name))
}

export function removePolicy(session: DdlContext, { oid }: RelationDescriptor, policy: Policy): void {
  if (session.catalog.comment(policy.oid) !== undefined) session.change('comment', policy.oid, undefined)
  const table = session.catalog.relationOf(oid)
  withPolicies(
    session,
    table,
    table.policies!.filter((p) => p.oid !== policy.oid),
  )
}

/** The policy that table.policy means in COMMENT. */
export function policyOf(session: DdlContext, parts: readonly string[]): Dependent {
  const table = findRelation(session.names, parts.at(-3), parts.at(-2)!)
  if (table === undefined) throw new DbError('undefined_table', `relation "${parts.at(-2)}" does not exist`)
  return { table, policy: policyNamed(table, parts.at(-1)!) }
}

export interface Dependent {
  readonly table: RelationDescriptor
  readonly policy: Policy
}

/** As those who would drop what it reads are told of it. */
export function policyWords(session: DdlContext, { table, policy }: Dependent): string {
  return `policy ${policy.name} on ${describeRelation(session, table)}`
}

/** DROP OWNED: policies are no longer for the role; those for nobody else are dropped. */
export function withoutRole(session: DdlContext, role: number): void {
  for (const table of [...session.catalog.relations()])
    for (const policy of (table.policies ?? []).filter((p) => p.roles.includes(role))) {
      const roles = policy.roles.filter((r) => r !== role)
      const now = session.catalog.relationOf(table.oid)
      if (roles.length === 0) removePolicy(session, now, policy)
      else replace(session, now, { ...policy, roles })
    }
}
