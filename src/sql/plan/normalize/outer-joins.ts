/** Outer join simplification (Galindo-Legaria and Rosenthal, 1997), and join elimination. */
import { functionRow } from '../../bind/calls.ts'
import { outputsOf } from '../../bind/collation.ts'
import { spend } from '../../bind/effort.ts'
import { walkExpr } from '../../bind/expression-walk.ts'
import { conjuncts, sameExpr } from '../../bind/scope.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, FromNode, Query, Var } from '../../query.ts'
import { acts, hasVolatile } from '../expressions/volatility.ts'
import { subqueryKeys } from '../paths/list-lookup.ts'
import { isPlainlyStored } from '../plan.ts'
import type { PlanScope } from '../scope.ts'
import { columnsRead } from '../unread-columns.ts'
import { equatedSides } from './operands.ts'

type Join = FromNode & { kind: 'join' }

export function hasOuterJoin(node: FromNode): boolean {
  return node.kind === 'join' && (node.join !== 'inner' || hasOuterJoin(node.left) || hasOuterJoin(node.right))
}

/** `a LEFT JOIN b … WHERE b.x = 1` becomes an inner join, since the condition rejects the added rows. It may then start from `b`. */
export function reduceOuterJoins(scope: PlanScope, query: Query): Query | undefined {
  if (!query.from.some(hasOuterJoin)) return undefined
  const from = reducedFrom(scope, () => {})
  return from.every((node, i) => node === query.from[i]) ? undefined : { ...query, from }
}

/** Returns the columns of an entry in which a NULL keeps the entry's row out of the query's result. */
export function nonNullColumns(scope: PlanScope, entry: number): number[] {
  const found: number[] = []
  reducedFrom(scope, (leaf, nonNull) => {
    if (leaf === entry)
      found.push(...nonNull.filter((v) => v.entry === entry && v.column > 0).map(({ column }) => column))
  })
  return found
}

function reducedFrom(scope: PlanScope, atLeaf: (entry: number, nonNull: readonly Var[]) => void): FromNode[] {
  const visit = (node: FromNode, above: readonly Var[]): FromNode => {
    spend(1 + above.length)
    if (node.kind === 'entry') {
      atLeaf(node.entry, above)
      return node
    }
    const isNeeded = (side: FromNode): boolean => above.some(({ entry }) => includes(side, entry))
    const keepsLeft = (node.join === 'left' || node.join === 'full') && !isNeeded(node.right)
    const keepsRight = (node.join === 'right' || node.join === 'full') && !isNeeded(node.left)
    const join = keepsLeft ? (keepsRight ? 'full' : 'left') : keepsRight ? 'right' : 'inner'
    const both = [...above, ...nonNullIfTrue(scope, node.on)]
    const [left, right] = [visit(node.left, keepsLeft ? above : both), visit(node.right, keepsRight ? above : both)]
    return join === node.join && left === node.left && right === node.right ? node : { ...node, join, left, right }
  }
  const outputs = scope.nonNullOutputs?.().flatMap((e) => nonNullIfKnown(scope, e)) ?? []
  const required = [...nonNullIfTrue(scope, scope.query.where), ...outputs]
  return scope.query.from.map((node) => visit(node, required))
}

function includes(node: FromNode, entry: number): boolean {
  spend(1)
  return node.kind === 'entry' ? node.entry === entry : includes(node.left, entry) || includes(node.right, entry)
}

const isStrict = (scope: PlanScope, func: number): boolean => functionRow(scope.builder.context, func)?.strict === true

/** Returns the query's columns that cannot be NULL if the condition is true. */
function nonNullIfTrue(scope: PlanScope, e: Expr | undefined): Var[] {
  if (e?.kind === 'and') return e.args.flatMap((arg) => nonNullIfTrue(scope, arg))
  if (e?.kind === 'or') {
    const [first, ...others] = e.args.map((arg) => nonNullIfTrue(scope, arg))
    // Different columns of one entry still need a row of that entry, which column 0 stands for.
    return first.flatMap((v) => {
      if (others.every((arm) => arm.some((w) => w.entry === v.entry && w.column === v.column))) return v
      return others.every((arm) => arm.some((w) => w.entry === v.entry)) ? { ...v, column: 0 } : []
    })
  }
  if (e?.kind === 'isnull') return e.negated && !e.row ? nonNullIfKnown(scope, e.arg) : []
  if (e?.kind === 'booltest') return e.negated === (e.test === 'unknown') ? nonNullIfKnown(scope, e.arg) : []
  if (e?.kind === 'anyall') return e.any && isStrict(scope, e.func) ? nonNullIfKnown(scope, e.left) : []
  if (e?.kind === 'sublink') {
    const { left, operators } = subqueryKeys(e) ?? { left: [], operators: [] }
    const isCompared = (i: number): boolean => isStrict(scope, operatorByOid(operators[i])?.code ?? 0)
    return left.length > 1 && e.test !== undefined && e.test !== '='
      ? []
      : left.flatMap((key, i) => (isCompared(i) ? nonNullIfKnown(scope, key) : []))
  }
  return e === undefined ? [] : nonNullIfKnown(scope, e)
}

/** Returns the query's columns that make the expression NULL if they are. */
function nonNullIfKnown(scope: PlanScope, e: Expr): Var[] {
  spend(1)
  switch (e.kind) {
    case 'var':
      return e.up === 0 && e.column > 0 ? [e] : []
    case 'func':
      return isStrict(scope, e.func) ? e.args.flatMap((arg) => nonNullIfKnown(scope, arg)) : []
    case 'not':
    case 'relabel':
    case 'collate':
    case 'viatext':
      return nonNullIfKnown(scope, e.arg)
    default:
      return []
  }
}

/** `a LEFT JOIN b ON b.id = a.b` becomes `a` if nothing reads `b`, since each row of `a` then appears once. */
export function removeUnusedJoins(scope: PlanScope, query: Query): Query | undefined {
  if (query.command !== 'select' || query.marks.length > 0 || !query.from.some(hasOuterJoin)) return undefined
  const readOutside = columnsRead({ ...query, from: [] })
  const joins: Join[] = []
  const collect = (node: FromNode): void => {
    if (node.kind === 'entry') return
    joins.push(node)
    collect(node.left)
    collect(node.right)
  }
  query.from.forEach(collect)
  const unused = joins.find((node) => {
    const { join, on } = node
    const right = join === 'right' ? node.left : node.right
    if (join === 'inner' || join === 'full' || right.kind !== 'entry' || readOutside[right.entry].size > 0) return false
    if (on === undefined || acts(scope, on) || !matchesOnce(scope, right.entry, on)) return false
    return joins.every((other) => other === node || other.on === undefined || !reads(other.on, right.entry))
  })
  if (unused === undefined) return undefined
  const without = (node: FromNode): FromNode =>
    node === unused
      ? unused[unused.join === 'right' ? 'right' : 'left']
      : node.kind === 'entry'
        ? node
        : { ...node, left: without(node.left), right: without(node.right) }
  return { ...query, from: query.from.map(without) }
}

function reads(expr: Expr, entry: number): boolean {
  let found = false
  walkExpr(expr, (e, depth) => !(found ||= e.kind === 'var' && e.up === depth && e.entry === entry))
  return found
}

/** Whether the condition equates all columns of a unique key of the entry. */
function matchesOnce(scope: PlanScope, entry: number, on: Expr): boolean {
  const equated = conjuncts(on)
    .flatMap((part) => equatedSides(scope, part))
    .flatMap(([a, b]) => (a.kind === 'var' && a.up === 0 && a.entry === entry && !reads(b, entry) ? a.column : []))
  return uniqueKeys(scope, entry).some((key) => key.every((column) => column > 0 && equated.includes(column)))
}

function uniqueKeys(scope: PlanScope, index: number): number[][] {
  const entry = scope.entry(index)
  if (entry.kind === 'subquery') {
    const { groupBy, groupingSets, hasSrf } = entry.query
    if (groupBy.length === 0 || groupingSets !== undefined || hasSrf || hasVolatile(scope, entry.query)) return []
    return [groupBy.map((key) => 1 + outputsOf(entry.query).findIndex(({ expr }) => sameExpr(expr, key)))]
  }
  const { catalog } = scope.builder.context.names
  const table = entry.kind === 'relation' && entry.sample === undefined ? catalog.relation(entry.relation) : undefined
  if (table === undefined || table.heirs !== undefined || table.unpopulated) return []
  return table.indexes
    .map((oid) => catalog.relationOf(oid).index!)
    .filter((info) => info.unique && !info.build && !info.predicate && (info.primary || isPlainlyStored(table)))
    .map(({ columns }) => columns.map(({ column }) => column))
}
