/**
 * The join problem: relations to be joined, and the conditions between them, before any order is chosen.
 *
 * Sub-queries that only select and join are opened up: their relations and conditions take part in the outer problem,
 * seen through their own scope. So a condition is an expression with the scope it is to be read in.
 */

import { getOrInsert } from '../../../base/index.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery, someChild } from '../../bind/scope.ts'
import { hasKeys } from '../../catalog/stored-constants.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, Query } from '../../query.ts'
import type { PlanScope, Source } from '../scope.ts'

/** A leaf of the join problem. */
export class Rel {
  readonly scope: PlanScope
  readonly entry: number
  readonly id: number
  /** Relations of the same problem that must be to its left (LATERAL). */
  readonly needs = new Set<Rel>()
  /** The same in each plan of the statement (cost/observed-rows.ts). */
  signature = 0
  /** On the nullable side of a LEFT JOIN that is in the problem: estimates the share of the rows without a match. */
  unmatchedShare: (() => number) | undefined = undefined
  /** In a live query: conditions on this table alone that are tested after the joins. */
  laterConditions: readonly Condition[] = []

  constructor(scope: PlanScope, entry: number, id: number) {
    this.scope = scope
    this.entry = entry
    this.id = id
  }
}

export interface Condition {
  readonly scope: PlanScope
  readonly expr: Expr
  readonly rels: ReadonlySet<Rel>
  readonly hasSublink: boolean
  readonly volatile: boolean
  /** Replaces the estimate, for a condition that others partly imply. */
  readonly selectivity?: number
  /** Shared by the equalities of one class (equivalence.ts). */
  readonly equivalence?: object
}

const relOf = new WeakMap<PlanScope, Map<number, Rel>>()

export function setRel(scope: PlanScope, entry: number, rel: Rel): void {
  const map = getOrInsert(relOf, scope, () => new Map())
  map.set(entry, rel)
}

export function getRel(scope: PlanScope, entry: number): Rel | undefined {
  return relOf.get(scope)?.get(entry)
}

/** Leaves of the scope's own problem that the expression refers to, through opened sub-queries. */
export function relsOf(scope: PlanScope, expr: Expr, out: Set<Rel> = new Set()): Set<Rel> {
  forEachRead(scope, expr, (rel) => {
    if (rel !== undefined && rel.scope.problem === scope.problem) out.add(rel)
  })
  return out
}

/** Whether the expression reads what queries around its problem have: it may differ from run to run. */
export function readsAround(scope: PlanScope, expr: Expr): boolean {
  let found = false
  forEachRead(scope, expr, (rel) => {
    if (rel === undefined || rel.scope.problem !== scope.problem) found = true
  })
  return found
}

/** Calls `read` for each column read: with its leaf, or undefined where it is none of a join problem. */
function forEachRead(scope: PlanScope, expr: Expr, read: (rel: Rel | undefined) => void): void {
  // A computed column may be mentioned twice at each level. Several sources may have one scope (`PlanScope.borrow`).
  const seen = new Map<Source, Set<number>>()
  const visit = (s: PlanScope, e: Expr, depth: number): void => {
    if (e.kind === 'var') {
      if (e.up < depth) return
      const owner = s.outer(e.up - depth)
      const source = owner.sources[e.entry]
      if (source?.kind === 'inlined') {
        const columns = getOrInsert(seen, source, () => new Set())
        if (columns.has(e.column)) return
        columns.add(e.column)
        if (e.column > 0) visit(source.scope, source.exprs[e.column - 1], 0)
        else for (const x of source.exprs) visit(source.scope, x, 0)
        return
      }
      read(getRel(owner, e.entry))
      return
    }
    if ((e.kind === 'agg' || e.kind === 'grouping') && e.up > depth) read(undefined)
    if (e.kind === 'sublink') visitQuery(s, e.query, depth + 1)
    forEachChild(e, (x) => visit(s, x, depth))
  }
  const visitQuery = (s: PlanScope, q: Query, depth: number): void => {
    forEachQueryExpr(q, (e) => visit(s, e, depth))
    forEachSubquery(q, (sub) => visitQuery(s, sub, depth + 1))
  }
  visit(scope, expr, 0)
}

export function queryRels(scope: PlanScope, query: Query): Set<Rel> {
  return relsOf(scope, { kind: 'sublink', link: 'exists', query, type: 16, typmod: -1 })
}

export function containsSublink(expr: Expr): boolean {
  if (expr.kind === 'sublink') return true
  return someChild(expr, containsSublink)
}

export function condition(scope: PlanScope, expr: Expr): Condition {
  return { scope, expr, rels: relsOf(scope, expr), hasSublink: containsSublink(expr), volatile: scope.isVolatile(expr) }
}

export function subset(a: ReadonlySet<Rel>, b: ReadonlySet<Rel>): boolean {
  for (const r of a) if (!b.has(r)) return false
  return true
}

/** An equality between the sides of a join that a hash can serve. */
export interface EquiKey {
  readonly condition: Condition
  readonly left: Expr
  readonly right: Expr
}

/** Relations of the two sides of an equality that can be hashed; found once a condition. */
interface Sides {
  readonly a: ReadonlySet<Rel>
  readonly b: ReadonlySet<Rel>
}

const sidesOf = new WeakMap<Condition, Sides | null>()

function hashableSides(c: Condition): Sides | null {
  let sides = sidesOf.get(c)
  if (sides !== undefined) return sides
  sides = null
  const args = hashable(c)
  if (args !== undefined) {
    const a = relsOf(c.scope, args[0])
    const b = relsOf(c.scope, args[1])
    if (a.size > 0 && b.size > 0) sides = { a, b }
  }
  sidesOf.set(c, sides)
  return sides
}

/** The two sides of an equality by which values can be hashed. */
function hashable({ scope, expr: e, hasSublink, volatile }: Condition): readonly Expr[] | undefined {
  if (e.kind !== 'func' || e.operator === undefined || e.args.length !== 2 || hasSublink || volatile) return undefined
  const operator = operatorByOid(e.operator)
  if (operator?.name !== '=' || !operator.canHash) return undefined
  // The operators of arrays and rows fail on parts without equality, such as points. A hash table would hide that.
  return hasKeys(scope.builder.context.types.types, e.args[0].type) ? e.args : undefined
}

/** The condition as an equality between what is known before the relation is read, left, and what its rows alone have, right. */
export function lookupKey(c: Condition, rel: Rel): EquiKey | undefined {
  const args = hashable(c)
  if (args === undefined || !c.rels.has(rel)) return undefined
  for (const [left, right] of [args, [args[1], args[0]]]) {
    const known = relsOf(c.scope, left)
    if (known.has(rel) || (known.size === 0 && !readsAround(c.scope, left))) continue
    if (relsOf(c.scope, right).size === 1 && !readsAround(c.scope, right)) return { condition: c, left, right }
  }
  return undefined
}

export function equiKey(c: Condition, left: ReadonlySet<Rel>, right: ReadonlySet<Rel>): EquiKey | undefined {
  const sides = hashableSides(c)
  if (sides === null) return undefined
  const [first, second] = (c.expr as Expr & { kind: 'func' }).args
  if (inside(sides.a, left, right) && inside(sides.b, right, left)) return { condition: c, left: first, right: second }
  if (inside(sides.b, left, right) && inside(sides.a, right, left)) return { condition: c, left: second, right: first }
  return undefined
}

/** Whether a set touches the one side and not the other. */
function inside(rels: ReadonlySet<Rel>, side: ReadonlySet<Rel>, other: ReadonlySet<Rel>): boolean {
  let touches = false
  for (const r of rels) {
    if (other.has(r)) return false
    if (side.has(r)) touches = true
  }
  return touches
}
