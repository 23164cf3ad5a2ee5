/**
 * PostgreSQL's EvalPlanQual for a join: once a locked row's registers hold its newest version, the conditions on it are tested
 * again with the rows that it was joined to. Subqueries still read the statement's snapshot.
 */
import { conjuncts } from '../../bind/scope.ts'
import { type Eval, patiently } from '../../execute/execution.ts'
import type { JoinRecheck } from '../../execute/modify/lock-rows.ts'
import type { Expr, FromNode } from '../../query.ts'
import { acts } from '../expressions/volatility.ts'
import { type Condition, condition, type Rel } from '../joins/rel.ts'
import { compileAll } from '../paths/access-path.ts'
import type { PlanScope } from '../scope.ts'

export type LockedEntry = Pick<Rel, 'scope' | 'entry'>

interface Test {
  readonly conditions: readonly Condition[]
  /** The side of an outer join that becomes NULL if they fail. Otherwise the row is dropped. */
  readonly nullable: readonly LockedEntry[] | undefined
}

function entriesOf(scope: PlanScope, node: FromNode): LockedEntry[] {
  if (node.kind === 'join') return [...entriesOf(scope, node.left), ...entriesOf(scope, node.right)]
  const source = scope.source(node.entry)
  if (source.kind === 'registers') return [{ scope, entry: node.entry }]
  return source.scope.query.from.flatMap((inner) => entriesOf(source.scope, inner))
}

function hasLocks(tree: unknown): boolean {
  if (typeof tree !== 'object' || tree === null) return false
  return ('marks' in tree && (tree.marks as unknown[]).length > 0) || Object.values(tree).some(hasLocks)
}

/** Lists the conditions that a change of the locked rows can affect, innermost first. */
function testsOf(top: PlanScope, locked: readonly LockedEntry[]): Test[] {
  const tests: Test[] = []
  const changing = [...locked]
  const changes = (rel: LockedEntry): boolean => changing.some((l) => l.scope === rel.scope && l.entry === rel.entry)
  const add = (scope: PlanScope, exprs: readonly Expr[], nullable?: readonly LockedEntry[]): void => {
    const conditions = exprs.map((e) => condition(scope, e)).filter(({ rels }) => [...rels].some(changes))
    if (conditions.length === 0) return
    tests.push({ conditions, nullable })
    changing.push(...(nullable ?? []))
  }
  const visit = (scope: PlanScope, node: FromNode, nullable?: readonly LockedEntry[]): void => {
    if (node.kind === 'entry') {
      const source = scope.source(node.entry)
      return source.kind === 'inlined' ? visitQuery(source.scope, nullable) : undefined
    }
    const [kept, other] = node.join === 'right' ? [node.right, node.left] : [node.left, node.right]
    const isPair = node.join === 'inner' || (scope.query.command === 'merge' && node === scope.query.from[0])
    const side = isPair ? nullable : entriesOf(scope, other)
    visit(scope, kept, nullable)
    visit(scope, other, side)
    add(scope, conjuncts(node.on), side)
  }
  const visitQuery = (scope: PlanScope, nullable?: readonly LockedEntry[]): void => {
    add(scope, scope.policies, nullable)
    for (const node of scope.query.from) visit(scope, node, nullable)
    add(scope, conjuncts(scope.query.where), nullable)
  }
  visitQuery(top)
  return tests
}

/** Returns undefined if a condition has a subquery that must not run twice. Call it after the joins are planned. */
export function planJoinRecheck(scope: PlanScope, locked: readonly LockedEntry[]): JoinRecheck | undefined {
  const tests = testsOf(scope, locked)
  const hasEffects = (c: Condition): boolean => c.hasSublink && (acts(c.scope, c.expr) || hasLocks(c.expr))
  if (tests.some(({ conditions }) => conditions.some(hasEffects))) return undefined
  const uses = new Set<number>()
  const { subplans } = scope.builder
  const explained = subplans.length
  const passes = tests.map(({ conditions }): Eval => {
    const compiled = compileAll(conditions)
    for (const register of compiled.uses) uses.add(register)
    return compiled.eval
  })
  subplans.length = explained
  return {
    uses,
    *passes(x) {
      for (const [i, { nullable }] of tests.entries()) {
        if ((yield* patiently(x, passes[i])) === true) continue
        if (nullable === undefined) return false
        for (const source of nullable.map((one) => one.scope.source(one.entry)))
          if (source.kind === 'registers') for (const register of source.byColumn.values()) x.r[register] = null
      }
      return true
    },
  }
}
