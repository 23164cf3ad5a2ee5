/** What must be computed as often as it is written, no more and no less: calls of volatile functions, however deep they stand. */
import { forEachChild, forEachQueryExpr, forEachSubquery } from '../../bind/scope.ts'
import type { Expr, Query } from '../../query.ts'
import type { PlanScope } from '../scope.ts'
import { viewQuery } from '../view.ts'

/** Whether computing it may have effects, in sub-queries too. */
export function acts(scope: PlanScope, expr: Expr): boolean {
  let found = scope.isVolatile(expr)
  const visit = (e: Expr): void => {
    if (e.kind === 'sublink') found ||= hasVolatile(scope, e.query)
    if (!found) forEachChild(e, visit)
  }
  visit(expr)
  return found
}

export function hasVolatile(scope: PlanScope, query: Query): boolean {
  let found = query.entries.some((e) => {
    const view = e.kind === 'relation' ? viewQuery(scope, e.relation) : undefined
    return view !== undefined && hasVolatile(scope, view)
  })
  forEachQueryExpr(query, (e) => {
    found ||= acts(scope, e)
  })
  forEachSubquery(query, (q) => {
    found ||= hasVolatile(scope, q)
  })
  return found
}
