/** Lets a LIMIT reach the scans below window functions and UNION ALL, so that an index can stop them early. */
import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { forEachChild, sameExpr } from '../../bind/scope.ts'
import type { Expr, Query, SetOperation, SortItem, WindowCall } from '../../query.ts'
import { int8Oid } from '../../types/oids.ts'
import { rowsAsked } from '../cost/estimate.ts'
import { icuCollationOf } from '../expressions/collation.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { hasVolatile } from '../expressions/volatility.ts'
import { PlanScope } from '../scope.ts'

/** Returns LIMIT plus OFFSET as an expression that another query can use. */
export function firstRows(scope: PlanScope): Expr | undefined {
  const { limit, offset, withTies } = scope.query
  if (limit === undefined || withTies || !isFixed(scope, limit)) return undefined
  if (offset === undefined) return limit
  const [count, skipped] = [rowsAsked(limit) ?? -1, rowsAsked(offset) ?? -1]
  if (count < 0 || skipped < 0 || !Number.isSafeInteger(count + skipped)) return undefined
  return { kind: 'const', text: String(count + skipped), type: int8Oid, typmod: -1 }
}

/**
 * Returns the order of the query's only window, if its first output rows depend only on the first input rows in that order and
 * on their peers.
 */
export function pagedWindowOrder(scope: PlanScope): SortItem[] | undefined {
  if (!knobs.limitPushdown) return undefined
  const { query } = scope
  const [window] = query.windows
  if (query.windows.length !== 1 || query.distinct !== undefined || query.hasSrf || query.marks.length > 0)
    return undefined
  if (query.hasAggregates || query.groupBy.length > 0 || query.groupingSets || firstRows(scope) === undefined)
    return undefined
  const keys = [
    ...window.partitionBy.map((expr) => ({ expr, descending: false, nullsFirst: false })),
    ...window.orderBy,
  ]
  const agrees = (a: SortItem, b: SortItem | undefined): boolean =>
    b === undefined || (sameExpr(a.expr, b.expr) && a.descending === b.descending && a.nullsFirst === b.nullsFirst)
  if (keys.length === 0 || !keys.every((key, i) => agrees(key, query.orderBy[i]))) return undefined
  const frameLooksBack = window.frame.end.kind === 'current' || window.frame.end.kind === 'preceding'
  const looksBack = (call: WindowCall): boolean => {
    const { name } = functionRow(scope.builder.context, call.func)!
    if (call.aggregate || name.endsWith('_value')) return frameLooksBack
    return (
      /^(row_number|rank|dense_rank)$/.test(name) ||
      (name === 'lag' && (call.args.length < 2 || (rowsAsked(call.args[1]) ?? -1) >= 0))
    )
  }
  let holds = true
  const visit = (e: Expr): void => {
    if (e.kind === 'window') holds &&= looksBack(e)
    forEachChild(e, visit)
  }
  for (const { expr } of [...query.targets, ...query.orderBy]) visit(expr)
  return holds && !keys.some((key) => scope.isVolatile(key.expr)) ? keys : undefined
}

function isUnionAll(node: SetOperation['left']): boolean {
  // Chains lean to the left, and may be long.
  let at = node
  for (; at.kind === 'setop'; at = at.left) if (at.op !== 'union' || !at.all || !isUnionAll(at.right)) return false
  return true
}

/** Returns the query with its ORDER BY and LIMIT repeated in each branch of its UNION ALL, or of the one that it selects from. */
export function withLimitedBranches(scope: PlanScope): Query | undefined {
  if (!knobs.limitPushdown) return undefined
  const { query } = scope
  if (query.limit === undefined || query.orderBy.length === 0 || query.command !== 'select') return undefined
  const [only] = query.entries
  const selectsFromUnion =
    query.entries.length === 1 && only.kind === 'subquery' && only.query.setOperation !== undefined
  if (
    selectsFromUnion
      ? query.where !== undefined || !isPlain(query)
      : !query.setOperation || !isUnionAll(query.setOperation)
  )
    return undefined
  const limit = firstRows(scope)
  const columns = query.orderBy.map(({ expr }) => (expr.kind === 'var' && expr.up === 0 ? expr.column : 0))
  if (limit === undefined || columns.some((column) => column <= 0)) return undefined
  if (query.orderBy.some(({ expr }) => icuCollationOf(scope, [expr]) !== undefined)) return undefined
  const limited = (branch: Query): Query => {
    if (branch.limit || branch.offset || branch.orderBy.length > 0 || !isPlain(branch) || hasVolatile(scope, branch))
      return branch
    const outputs = branch.targets.filter((t) => !t.junk)
    const orderBy = query.orderBy.map((item, i) => ({ ...item, expr: outputs[columns[i] - 1].expr }))
    const inner = new PlanScope(scope.builder, branch, scope)
    const sortsAlike = orderBy.every(
      ({ expr }, i) => expr.type === query.orderBy[i].expr.type && icuCollationOf(inner, [expr]) === undefined,
    )
    return sortsAlike ? { ...branch, orderBy, limit } : branch
  }
  const entries = query.entries.map((e) => (e.kind === 'subquery' ? { ...e, query: limited(e.query) } : e))
  probe('limitPushdown')
  return { ...query, entries }
}

function isPlain({ distinct, hasSrf, hasAggregates, groupBy, groupingSets, windows, marks }: Query): boolean {
  return (
    distinct === undefined &&
    !hasSrf &&
    !hasAggregates &&
    !groupingSets &&
    groupBy.length + windows.length + marks.length === 0
  )
}
