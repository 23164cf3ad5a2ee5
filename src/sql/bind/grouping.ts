/**
 * GROUP BY, grouping sets, and the rule that what is not grouped stands inside an aggregate.
 */
import type { GroupingSet, Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import { declaredType } from '../catalog/index-traits.ts'
import type { Aggregate, Expr, Query, Target, Var } from '../query.ts'
import { type BindContext, errorAt, placeOf } from './context.ts'
import { spend } from './effort.ts'
import { bindExpr, settleUnknown } from './expression.ts'
import {
  exprKey,
  findColumn,
  forEachChild,
  forEachQueryExpr,
  forEachSubquery,
  mapChildren,
  type QueryScope,
  repeated,
  sameExpr,
} from './scope.ts'
import { outputExpr, positionOf, requireEquality } from './select.ts'

interface Grouping {
  readonly exprs: Expr[]
  readonly sets: number[][] | undefined
}

const maxGroupingSets = 4096

export function bindGroupBy(
  scope: QueryScope,
  nodes: readonly Node[] | undefined,
  targets: readonly Target[],
  distinct: boolean,
): Grouping {
  const exprs: Expr[] = []
  const places = new Map<Target | string, number>()
  if (nodes === undefined || nodes.length === 0) return { exprs, sets: undefined }
  scope.clause = 'group by'
  const hasSets = nodes.some((n) => 'GroupingSet' in n)
  const add = (node: any): number => {
    const expr = groupExpr(scope, node, targets)
    requireEquality(scope.context, expr.type)
    // In grouping sets, two output columns are two keys even if their expressions are equal.
    const target = hasSets ? targetOf(targets, expr) : undefined
    const key = target ?? exprKey(expr)
    const same = places.get(key)
    if (same !== undefined) return same
    places.set(key, exprs.length)
    exprs.push(target?.expr ?? expr)
    return exprs.length - 1
  }
  let sets: number[][] = [[]]
  for (const node of nodes as any[]) {
    if (!hasSets) {
      oneGroup(node, add)
      continue
    }
    const alternatives = node.GroupingSet ? expand(node.GroupingSet, add) : [oneGroup(node, add)]
    if (sets.length * alternatives.length > maxGroupingSets)
      throw new DbError('program_limit_exceeded', `too many grouping sets present (maximum ${maxGroupingSets})`)
    sets = sets.flatMap((s) => alternatives.map((a) => [...new Set([...s, ...a])]))
  }
  scope.clause = 'select'
  if (distinct) {
    const keyOf = (set: readonly number[]) => set.toSorted((a, b) => a - b).join()
    sets = [...new Map(sets.toReversed().map((set) => [keyOf(set), set])).values()].reverse()
  }
  return { exprs, sets: hasSets ? sets : undefined }
}

/** The output column that a grouping key names, else the first one with an equal expression. */
function targetOf(targets: readonly Target[], key: Expr): Target | undefined {
  return targets.find((t) => t.expr === key) ?? targets.find((t) => sameExpr(t.expr, key))
}

/** A plain item; (a, b) is both of its columns. */
function oneGroup(node: any, add: (n: any) => number): number[] {
  if (node.RowExpr && node.RowExpr.row_format === 'COERCE_IMPLICIT_CAST') return node.RowExpr.args.map(add)
  return [add(node)]
}

function expand(set: GroupingSet, add: (n: any) => number): number[][] {
  const content = (set.content ?? []) as any[]
  switch (set.kind) {
    case 'GROUPING_SET_EMPTY':
      return [[]]
    case 'GROUPING_SET_ROLLUP': {
      const parts = content.map((n) => oneGroup(n, add))
      return Array.from({ length: parts.length + 1 }, (_, i) => parts.slice(0, parts.length - i).flat())
    }
    case 'GROUPING_SET_CUBE': {
      const parts = content.map((n) => oneGroup(n, add))
      if (parts.length > 12) throw new DbError('program_limit_exceeded', 'CUBE is limited to 12 elements')
      spend(5 * parts.flat().length * 2 ** parts.length)
      const out: number[][] = []
      for (let bits = (1 << parts.length) - 1; bits >= 0; bits--)
        out.push(parts.filter((_, i) => bits & (1 << (parts.length - 1 - i))).flat())
      return out
    }
    case 'GROUPING_SET_SETS':
      return content.flatMap((n) => (n.GroupingSet ? expand(n.GroupingSet, add) : [oneGroup(n, add)]))
    default:
      return [content.flatMap((n) => oneGroup(n, add))]
  }
}

/** A bare name is an input column first, an output column second. */
function groupExpr(scope: QueryScope, node: any, targets: readonly Target[]): Expr {
  const visible = targets.filter((t) => !t.junk)
  const position = positionOf(scope, node, visible.length, 'GROUP BY')
  if (position !== undefined) return checkGroupable(visible[position].expr)
  const fields = node.ColumnRef?.fields
  if (fields?.length === 1 && fields[0].String) {
    const name = fields[0].String.sval
    const own = findColumn(scope, name)
    if (own === undefined || own.up > 0) return checkGroupable(outputExpr(scope, node, targets, 'group by', 'GROUP BY'))
  }
  return settleUnknown(scope, bindExpr(scope, node))
}

function checkGroupable(expr: Expr): Expr {
  const visit = (e: Expr): void => {
    if ((e.kind === 'agg' || e.kind === 'grouping') && e.up === 0)
      throw new DbError('grouping_error', 'aggregate functions are not allowed in GROUP BY')
    if (e.kind === 'window') throw new DbError('windowing_error', 'window functions are not allowed in GROUP BY')
    forEachChild(e, visit)
  }
  visit(expr)
  return repeated(expr)
}

/** Turns the arguments of GROUPING(…) into positions of the grouped expressions, which `keys` lists as written. */
export function resolveGrouping(query: Query, keys: readonly Expr[]): Query {
  const resolve = (e: Expr): Expr => {
    if (e.kind === 'grouping') {
      const groups = (e.groups as readonly (number | Expr)[]).map((g) => {
        if (typeof g === 'number') return g
        const at = keys.findIndex((x) => sameExpr(x, g))
        if (at < 0)
          throw new DbError(
            'grouping_error',
            'arguments to GROUPING must be grouping expressions of the associated query level',
          )
        return at
      })
      return { ...e, groups }
    }
    return mapChildren(e, resolve)
  }
  const sorted = (items: Query['orderBy']) => items.map((o) => ({ ...o, expr: resolve(o.expr) }))
  return {
    ...query,
    targets: query.targets.map((t) => ({ ...t, expr: resolve(t.expr) })),
    having: query.having === undefined ? undefined : resolve(query.having),
    orderBy: sorted(query.orderBy),
    distinct: query.distinct?.map(resolve),
    windows: query.windows.map((w) => ({ ...w, partitionBy: w.partitionBy.map(resolve), orderBy: sorted(w.orderBy) })),
  }
}

/**
 * A key is NULL in the grouping sets that omit it, and the planner finds its uses by expression equality. That is wrong for
 * a constant, which keeps its value elsewhere in the query, and for a key that equals the key of an earlier output column.
 * Each such key and its output column are wrapped in no-op casts until no other expression equals them.
 */
export function separateKeys(query: Query): Query {
  if (query.groupingSets === undefined) return query
  const separated = new Map<Expr, Expr>()
  const keys = new Set(query.groupBy)
  const repeats = new Map<string, number>()
  for (const key of new Set([...query.targets.map((t) => t.expr).filter((e) => keys.has(e)), ...keys])) {
    const casts = repeats.get(exprKey(key)) ?? (key.kind === 'const' || key.kind === 'param' ? 1 : 0)
    repeats.set(exprKey(key), casts + 1)
    let arg = key
    for (let i = 0; i < casts; i++) arg = { kind: 'relabel', type: key.type, typmod: key.typmod, arg, form: 'implicit' }
    if (casts > 0) separated.set(key, arg)
  }
  if (separated.size === 0) return query
  const separate = (e: Expr): Expr => separated.get(e) ?? e
  return {
    ...query,
    groupBy: query.groupBy.map(separate),
    targets: query.targets.map((t) => ({ ...t, expr: separate(t.expr) })),
    orderBy: query.orderBy.map((o) => ({ ...o, expr: separate(o.expr) })),
    distinct: query.distinct?.map(separate),
  }
}

/** Raises grouping_error for a column that is neither grouped nor aggregated. */
export function checkGrouping(context: BindContext, scope: QueryScope, query: Query): void {
  let dependent: Set<number> | undefined
  forEachUngrouped(query, (v, depth, detail) => {
    dependent ??= functionallyDependent(context, query)
    if (!dependent.has(v.entry)) throw errorAt(context, placeOf(v), ungrouped(scope, v, depth, detail))
  })
}

/** In a query that was accepted, these are the columns that follow from their table's primary key. */
export function forEachUngrouped(query: Query, each: (v: Var, depth: number, detail?: string) => void): void {
  const grouped = query.groupBy.length > 0 || query.groupingSets !== undefined || query.hasAggregates
  if (!grouped) return
  const keys = new Set(query.groupBy.map(exprKey))
  const visit = (e: Expr, depth: number, detail?: string): void => {
    if (depth === 0 && keys.has(exprKey(e))) return
    if (e.kind === 'agg' && e.up === depth) {
      if (e.direct !== undefined) for (const a of e.args) visit(a, depth, directDetail)
      return
    }
    if (e.kind === 'grouping') return
    if (e.kind === 'var' && e.up === depth) {
      if (depth > 0 && keys.has(exprKey({ ...e, up: 0 }))) return
      each(e, depth, detail)
    }
    if (e.kind === 'sublink') visitQuery(e.query, depth + 1)
    forEachChild(e, (x) => visit(x, depth, detail))
  }
  const visitQuery = (q: Query, depth: number): void => {
    forEachQueryExpr(q, (e) => visit(e, depth))
    forEachSubquery(q, (s) => visitQuery(s, depth + 1))
  }
  for (const t of query.targets) visit(t.expr, 0)
  if (query.having) visit(query.having, 0)
  for (const o of query.orderBy) visit(o.expr, 0)
  if (query.distinct) for (const d of query.distinct) visit(d, 0)
  for (const w of query.windows) {
    for (const p of w.partitionBy) visit(p, 0)
    for (const o of w.orderBy) visit(o.expr, 0)
  }
}

const directDetail = 'Direct arguments of an ordered-set aggregate must use only grouped columns.'

function ungrouped(scope: QueryScope, v: Var, depth: number, detail: string | undefined): DbError {
  const entry = scope.entries[v.entry]
  const name = v.column > 0 ? `${entry.alias}.${entry.columns[v.column - 1].name}` : entry.alias
  if (depth > 0) return new DbError('grouping_error', `subquery uses ungrouped column "${name}" from outer query`)
  return new DbError(
    'grouping_error',
    `column "${name}" must appear in the GROUP BY clause or be used in an aggregate function`,
    { detail },
  )
}

/** Entries whose primary key is all among the grouped columns: their other columns follow from it. */
function functionallyDependent(context: BindContext, query: Query): Set<number> {
  const out = new Set<number>()
  // The key must be in every set.
  const sets = query.groupingSets ?? [query.groupBy.map((_, i) => i)]
  const always = query.groupBy.filter((_, i) => sets.every((set) => set.includes(i)))
  query.entries.forEach((entry, i) => {
    if (entry.kind !== 'relation') return
    const primary = context.names.catalog
      .relation(entry.relation)
      ?.constraints.find((c) => declaredType(context.names.catalog, c) === 'p' && !c.deferrable)
    if (primary === undefined) return
    const has = (column: number) =>
      always.some((g) => g.kind === 'var' && g.up === 0 && g.entry === i && g.column === column)
    if (primary.columns.every(has)) out.add(i)
  })
  return out
}

export type { Aggregate }
