/** Outer join simplification (Galindo-Legaria and Rosenthal, 1997), and join elimination. */
import { functionRow } from '../../bind/calls.ts'
import { outputsOf } from '../../bind/collation.ts'
import { spend } from '../../bind/effort.ts'
import { walkExpr } from '../../bind/expression-walk.ts'
import { conjuncts, sameExpr } from '../../bind/scope.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, FromNode, Query } from '../../query.ts'
import { acts, hasVolatile } from '../expressions/volatility.ts'
import { subqueryKeys } from '../paths/list-lookup.ts'
import { isPlainlyStored } from '../plan.ts'
import type { PlanScope } from '../scope.ts'
import { columnsRead } from '../unread-columns.ts'
import { equatedSides } from './operands.ts'

type Join = FromNode & { kind: 'join' }

/** At least one of these columns of the entry is not NULL. */
interface NonNull {
  readonly entry: number
  readonly columns: readonly number[]
}

export function hasOuterJoin(node: FromNode): boolean {
  return node.kind === 'join' && (node.join !== 'inner' || hasOuterJoin(node.left) || hasOuterJoin(node.right))
}

/** `a LEFT JOIN b … WHERE b.x = 1` becomes an inner join, since the condition rejects the added rows. It may then start from `b`. */
export function reduceOuterJoins(scope: PlanScope, query: Query): Query | undefined {
  if (!query.from.some(hasOuterJoin)) return undefined
  const from = reducedFrom(scope, () => {})
  return from.every((node, i) => node === query.from[i]) ? undefined : { ...query, from }
}

/** Returns sets of an entry's columns. A row that is NULL in all columns of a set stays out of the query's result. */
export function nonNullColumns(scope: PlanScope, entry: number): (readonly number[])[] {
  const found: (readonly number[])[] = []
  reducedFrom(scope, (leaf, nonNull) => {
    if (leaf === entry) found.push(...nonNull.filter((v) => v.entry === entry).map(({ columns }) => columns))
  })
  return found
}

function reducedFrom(scope: PlanScope, atLeaf: (entry: number, nonNull: readonly NonNull[]) => void): FromNode[] {
  const visit = (node: FromNode, above: readonly NonNull[]): FromNode => {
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
  const outputs = scope.nonNullOutputs?.().flatMap((set) => inEach(set.map((e) => nonNullIfKnown(scope, e)))) ?? []
  const required = [...nonNullIfTrue(scope, scope.query.where), ...outputs]
  return scope.query.from.map((node) => visit(node, required))
}

function includes(node: FromNode, entry: number): boolean {
  spend(1)
  return node.kind === 'entry' ? node.entry === entry : includes(node.left, entry) || includes(node.right, entry)
}

const isStrict = (scope: PlanScope, func: number): boolean => functionRow(scope.builder.context, func)?.strict === true

/** Returns what holds whichever of the alternatives does. */
function inEach([first, ...others]: readonly (readonly NonNull[])[]): NonNull[] {
  return first.flatMap(({ entry, columns }) => {
    const all = new Set(columns)
    for (const alternative of others) {
      spend(alternative.length)
      const own = alternative.filter((v) => v.entry === entry)
      if (own.length === 0) return []
      for (const column of (own.find((v) => v.columns.every((c) => all.has(c))) ?? own[0]).columns) all.add(column)
    }
    return { entry, columns: [...all] }
  })
}

/** Returns the query's columns that cannot be NULL if the condition is true. */
function nonNullIfTrue(scope: PlanScope, e: Expr | undefined): NonNull[] {
  if (e?.kind === 'and') return e.args.flatMap((arg) => nonNullIfTrue(scope, arg))
  if (e?.kind === 'or') return inEach(e.args.map((arg) => nonNullIfTrue(scope, arg)))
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
function nonNullIfKnown(scope: PlanScope, e: Expr): NonNull[] {
  spend(1)
  switch (e.kind) {
    case 'var':
      return e.up === 0 && e.column > 0 ? [{ entry: e.entry, columns: [e.column] }] : []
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
