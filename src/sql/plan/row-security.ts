/**
 * Row-level security: the policies of a table as conditions of what reads it, and as tests of rows that are written.
 *
 *   select … from note where id = 5     …and (owner = current_user or shared) and not secret
 *                                             permissive ones: any of them       restrictive ones: all
 *
 * They hold for whoever does not own the table, has no BYPASSRLS and is no superuser. Within a view its owner counts, as with
 * other rights.
 *
 * Not here: CREATE POLICY (ddl/access/policies.ts), keeping hidden rows from the query's conditions (barrier.ts).
 */

import { DbError } from '../../base/index.ts'
import { functionRow } from '../bind/calls.ts'
import { someInQuery } from '../bind/expression-walk.ts'
import { contains } from '../bind/function-call.ts'
import { conjuncts, forEachChild, forEachQueryExpr, forEachSubquery, someChild } from '../bind/scope.ts'
import { refuseCycle } from '../bind/view-cycles.ts'
import { isInvoker, openView, substitute, type ViewEvent } from '../bind/view-target.ts'
import type { Policy, RelationDescriptor } from '../catalog/descriptors.ts'
import { isSecured, Rights } from '../catalog/privileges.ts'
import { optionOf } from '../catalog/table-traits.ts'
import { mapTree } from '../catalog/tree.ts'
import type { InsertOptions, RowRule } from '../execute/modify/modify.ts'
import type { Expr, Query } from '../query.ts'
import { boolOid, firstUserOid } from '../types/oids.ts'
import { compile } from './expressions/compile.ts'
import { checkRights } from './query-privileges.ts'
import type { PlanScope } from './scope.ts'
import { tablePlanners } from './table-planner.ts'
import { expansionOf } from './view.ts'
import { withVirtualValues } from './virtual-columns.ts'

const roleFunctions = /^((current_|session_)?user|current_role|getpgusername|pg_has_role|has_.*_privilege)$/

type Command = 'r' | 'a' | 'w' | 'd'

/** Whose rights count for what a view reads. */
export function viewReader(scope: PlanScope, view: RelationDescriptor | undefined): Rights {
  return readerOf(scope.builder.context.names.rights, view)
}

function readerOf(own: Rights, view: RelationDescriptor | undefined): Rights {
  const owner = view === undefined ? undefined : own.catalog.role(view.owner)
  const invokes = owner === undefined || isInvoker(view!)
  return invokes ? own : new Rights(own.catalog, owner)
}

interface Rule {
  readonly test: Expr
  /** The restrictive policy that it is of. */
  readonly policy: string | undefined
}

/** What the policies for a command ask of a row. @param written of its new form */
function rulesFor(rights: Rights, table: RelationDescriptor, command: Command, written: boolean): Rule[] {
  const applying = (table.policies ?? []).filter(
    (p) =>
      (p.command === '*' || p.command === command) &&
      (p.roles.length === 0 || p.roles.some((r) => rights.roles.has(r))),
  )
  const testOf = (p: Policy) => (written ? (p.check ?? p.using) : p.using)
  const any = applying.flatMap((p) => (p.permissive ? (testOf(p) ?? []) : []))
  // Without a permissive policy there is nothing to see.
  const never: Expr = { kind: 'const', text: 'f', type: boolOid, typmod: -1 }
  const test: Expr = any.length > 1 ? { kind: 'or', args: any, type: boolOid, typmod: -1 } : (any[0] ?? never)
  const all = applying.flatMap((p): Rule[] => {
    const own = p.permissive || any.length === 0 ? undefined : testOf(p)
    return own === undefined ? [] : [{ test: own, policy: p.name }]
  })
  return [...all, { test, policy: undefined }]
}

/** Raises insufficient_privilege where the session would rather fail than see less. */
function requireFilter(scope: PlanScope, rights: Rights, table: RelationDescriptor): void {
  if (scope.builder.context.planning?.rowSecurity !== false) return
  throw new DbError(
    'insufficient_privilege',
    `query would be affected by row-level security policy for table "${table.name}"`,
    {
      hint: rights.roles.has(table.owner)
        ? "To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY."
        : undefined,
    },
  )
}

/** Returns the columns outside the primary key that a test reads. */
function cellsRead(table: RelationDescriptor, test: Expr): number[] {
  const key = table.constraints.find(({ type }) => type === 'p')!.columns
  const read = new Set<number>()
  mapTree(test, (node, depth) => {
    const e = node as Expr
    if (e.kind === 'var' && e.up === depth) read.add(e.column)
    return node
  })
  return table.columns.flatMap(({ number, dropped }) =>
    (read.has(number) || read.has(0)) && !dropped && !key.includes(number) ? number : [],
  )
}

/** Returns the columns outside the primary key that decide, for any role, which rows it may update or delete. */
export function ownerColumns(table: RelationDescriptor): number[] {
  const policies = table.rowSecurity ? (table.policies ?? []) : []
  return [
    ...new Set(policies.flatMap(({ command, using }) => (using && command !== 'r' ? cellsRead(table, using) : []))),
  ]
}

/** Cells merge separately, so two updates that each pass a check can together leave a row that fails it. */
function requireMergeable(table: RelationDescriptor, rules: readonly Rule[], assigned: readonly number[]): void {
  for (const cells of rules.flatMap(({ test }) => conjuncts(test)).map((test) => cellsRead(table, test))) {
    const written = cells.filter((number) => assigned.includes(number)).map((number) => table.columns[number - 1].name)
    const accumulates = written.some((name) => /^(counter|set)$/.test(optionOf(table, `merge.${name}`) ?? ''))
    if (accumulates || (written.length > 0 && written.length < cells.length))
      throw new DbError(
        'feature_not_supported',
        `a write policy of "${table.name}" cannot check this update of "${written[0]}" without coordination`,
        {
          detail: 'Concurrent updates could merge into a row that violates it.',
          hint: 'Assign all columns of the condition together, keep counters and sets out of it, or use a consensus table.',
        },
      )
  }
}

/** Computes `WriterOptions.policyColumns` for the query's target. */
export function policyColumns(scope: PlanScope, table: RelationDescriptor): number[] | undefined {
  const { command, modify } = scope.query
  if (modify === undefined || !table.rowSecurity || !tablePlanners.of(table).mergesByKey?.(table)) return undefined
  const rights = writer(scope)
  if (!isSecured(rights, table) || table.oid === scope.builder.context.replicated) return undefined
  const tests = [false, true]
    .flatMap((written) => rulesFor(rights, table, command === 'delete' ? 'd' : 'w', written))
    .map(({ test }) => test)
  const cells = [...new Set(tests.flatMap((test) => cellsRead(table, test)))]
  return cells.length > 0 || tests.some((test) => test.kind === 'const' && test.text === 'f') ? cells : undefined
}

/** Computes `InsertOptions.replacing`. */
export function replacingRules(scope: PlanScope, table: RelationDescriptor): InsertOptions['replacing'] {
  if (scope.query.modify!.conflict || !tablePlanners.of(table).insertReplaces || !policyColumns(scope, table))
    return undefined
  return { found: rowRules(scope, table, 'w', 'conflict'), policies: rowRules(scope, table, 'w') }
}

/** Stored tests read the table as entry 0; here it stands elsewhere. */
function over(table: RelationDescriptor, entry: number, test: Expr): Expr {
  if (entry === 0) return test
  const columns = table.columns.map(
    (c): Expr => ({ kind: 'var', up: 0, entry, column: c.number, type: c.type, typmod: c.typmod }),
  )
  return substitute(test, 0, columns, table)
}

/** Checks that the role may read what the tests read, and that they do not end up at the table again, also through views. */
function checkTests(scope: PlanScope, rights: Rights, table: RelationDescriptor, tests: readonly Expr[]): void {
  const { visit } = policyWalker(scope.builder.context.names.rights, new Set([table.oid]), checkRights)
  for (const test of tests) visit(test, rights, true)
}

/** Throws invalid_object_definition if the query reaches a recursive policy. */
export function refusePolicyCycle(rights: Rights, query: Query): void {
  policyWalker(rights, new Set(), () => {}).visitQuery(query, rights)
}

interface PolicyWalker {
  visit(e: Expr, reader: Rights, isPolicy: boolean): void
  visitQuery(query: Query, reader: Rights): void
}

const commandOf: Partial<Record<Query['command'], Command>> = { insert: 'a', update: 'w', delete: 'd' }

/** @param seen the tables whose policies are being expanded */
function policyWalker(
  rights: Rights,
  seen: Set<number>,
  checkSubquery: (reader: Rights, query: Query) => void,
): PolicyWalker {
  const visitQuery = (query: Query, reader: Rights): void => {
    for (const [at, e] of query.entries.entries()) {
      const inner = e.kind === 'relation' ? rights.catalog.relation(e.relation) : undefined
      if (inner !== undefined) refuseCycle(rights.catalog, inner)
      if (inner?.relkind === 'v' && inner.view !== undefined) visitQuery(inner.view, readerOf(rights, inner))
      if (inner === undefined || !isSecured(reader, inner)) continue
      const write = at === query.modify?.target ? commandOf[query.command] : undefined
      const rules = write === undefined || readsTarget(query) ? rulesFor(reader, inner, 'r', false) : []
      if (write !== undefined) rules.push(...rulesFor(reader, inner, write, write === 'a'))
      if (write === 'w') rules.push(...rulesFor(reader, inner, write, true))
      const subqueries = rules.filter((r) => contains(r.test, 'sublink'))
      if (subqueries.length === 0) continue
      if (seen.has(inner.oid))
        throw new DbError(
          'invalid_object_definition',
          `infinite recursion detected in policy for relation "${inner.name}"`,
        )
      seen.add(inner.oid)
      for (const r of subqueries) visit(r.test, reader, true)
      seen.delete(inner.oid)
    }
    forEachQueryExpr(query, (e) => visit(e, reader, false))
    forEachSubquery(query, (inner) => visitQuery(inner, reader))
  }
  const visit = (e: Expr, reader: Rights, isPolicy: boolean): void => {
    if (e.kind === 'sublink') {
      if (isPolicy) checkSubquery(reader, e.query)
      visitQuery(e.query, reader)
    }
    forEachChild(e, (child) => visit(child, reader, isPolicy))
  }
  return { visit, visitQuery }
}

/** Whether a test has a subquery, or calls a user's function that may have one. */
function mayReadRows(rights: Rights, test: Expr): boolean {
  const called = 'func' in test ? rights.catalog.function(test.func) : undefined
  return (
    test.kind === 'sublink' ||
    (called !== undefined && called.volatility !== 'i') ||
    someChild(test, (child) => mayReadRows(rights, child))
  )
}

/** Another role's view that asks who is reading, and may look that up in other rows, acts as a policy with a subquery. */
export function noteViewFilter({ builder }: PlanScope, view: RelationDescriptor, query: Query): void {
  const { context } = builder
  const { rights, catalog } = context.names
  if (view.oid < firstUserOid || rights.owns(view.owner) || rights.role.bypassRls || isInvoker(view)) return
  let [asksRole, sources] = [false, 0]
  const visitExpr = (e: Expr): void => {
    const isRoutine = 'func' in e && (catalog.function(e.func)?.volatility ?? 'i') !== 'i'
    const name = e.kind === 'sqlvalue' ? e.name : 'func' in e ? functionRow(context, e.func)?.name : undefined
    asksRole ||= isRoutine || roleFunctions.test(name ?? '')
    if (isRoutine) sources++
    if (e.kind === 'sublink') visit(e.query)
    forEachChild(e, visitExpr)
  }
  const visit = (part: Query): void => {
    for (const entry of part.entries) {
      const inner = entry.kind === 'relation' ? catalog.relation(entry.relation) : undefined
      if (inner === undefined) continue
      if (inner.relkind !== 'v' || seen.has(inner)) sources++
      else {
        seen.add(inner)
        visit(inner.view!)
      }
    }
    forEachQueryExpr(part, visitExpr)
    forEachSubquery(part, visit)
  }
  const seen = new Set([view])
  visit(query)
  if (asksRole && sources > 1) builder.policyReadsRows = `the filter of view "${view.name}"`
}

/** Returns the conditions under which the role sees a table's rows, over entry 0. */
export function readPolicies(rights: Rights, table: RelationDescriptor): Expr[] {
  return isSecured(rights, table) ? rulesFor(rights, table, 'r', false).map(({ test }) => test) : []
}

/** The conditions under which rows of an entry are there for the query. */
export function rowConditions(scope: PlanScope, entry: number, table: RelationDescriptor): Expr[] {
  const { catalog } = scope.builder.context.names
  const given = expansionOf(scope, entry)?.policies
  if (given !== undefined) return given.map((test) => withVirtualValues(catalog, over(table, entry, test), scope.query))
  const { modify, command, marks } = scope.query
  const isTarget = modify?.target === entry
  // The rows of a rule come from a copy of the statement, whose target is entry 0.
  const rights = isTarget || entry === 0 ? writer(scope) : scope.reader
  if (!isSecured(rights, table) || table.oid === scope.builder.context.replicated) return []
  requireFilter(scope, rights, table)
  const commands: Command[] = []
  if (isTarget && command === 'update') commands.push('w')
  else if (isTarget && command === 'delete') commands.push('d')
  else if ('isUpdated' in scope.query.entries[entry] || marks.some((m) => m.entries.includes(entry))) commands.push('w')
  if (!isTarget || command === 'merge' || readsTarget(scope.written)) commands.push('r')
  const tests = commands.flatMap((c) => rulesFor(rights, table, c, false).map((r) => r.test))
  checkTests(scope, rights, table, tests)
  if (tests.some((test) => mayReadRows(rights, test)))
    scope.builder.policyReadsRows = `row-level security policy of "${table.name}"`
  return tests.map((test) => withVirtualValues(rights.catalog, over(table, entry, test), scope.query))
}

/** Who writes: the owner of the view that the table is written by way of, or the session's role. */
function writer(scope: PlanScope): Rights {
  const { catalog } = scope.builder.context.names
  for (const e of scope.query.entries)
    if (e.kind === 'join' && e.view !== undefined)
      return viewReader(
        scope,
        openView(catalog, catalog.relationOf(e.view.relation), scope.query.command as ViewEvent).nearest,
      )
  return scope.reader
}

/** Whether the statement looks at rows of the table that it changes. */
function readsTarget(query: Query): boolean {
  const { target, conflict } = query.modify!
  const isOfTarget = (e: Expr, depth: number): boolean =>
    e.kind === 'var' && e.up === depth && (e.entry === target || query.entries[e.entry].kind === 'returned')
  return (conflict?.indexes.length ?? 0) > 0 || someInQuery(query, isOfTarget)
}

/**
 * The tests of rows that a command writes to the query's target; undefined when there are none.
 *
 * @param state 'new' as the row is written; otherwise as it was found, by ON CONFLICT or by MERGE
 */
export function rowRules(
  scope: PlanScope,
  table: RelationDescriptor,
  command: 'a' | 'w' | 'd',
  state: 'new' | 'conflict' | 'merge' = 'new',
): readonly RowRule[] | undefined {
  const rights = writer(scope)
  if (!isSecured(rights, table) || table.oid === scope.builder.context.replicated) return undefined
  requireFilter(scope, rights, table)
  const rules = rulesFor(rights, table, command, state === 'new')
  if (tablePlanners.of(table).mergesByKey?.(table)) {
    const { conflict, columns } = scope.query.modify!
    // An INSERT may overwrite a row that it has not read. If the key alone decides, the new row stands in for that one.
    if (command === 'a' && policyColumns(scope, table) === undefined)
      rules.push(...[false, true].flatMap((written) => rulesFor(rights, table, 'w', written)))
    if (command === 'w' && state === 'new')
      requireMergeable(table, rules, scope.query.command === 'update' ? columns : (conflict?.columns ?? []))
  }
  // What the statement shows must be visible to it.
  if (state !== 'merge' && readsTarget(scope.written)) rules.push(...rulesFor(rights, table, 'r', false))
  checkTests(
    scope,
    rights,
    table,
    rules.map((r) => r.test),
  )
  const { target } = scope.query.modify!
  return rules.map(({ test, policy }) => ({
    test: compile(scope, withVirtualValues(rights.catalog, over(table, target, test), { ...scope.query, from: [] })),
    message: `${state === 'merge' ? 'target' : 'new'} row violates row-level security policy ${policy === undefined ? '' : `"${policy}" `}${state === 'new' ? '' : '(USING expression) '}for table "${table.name}"`,
  }))
}
