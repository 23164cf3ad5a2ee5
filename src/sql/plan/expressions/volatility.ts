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

const effectWords = /\b(insert|update|delete|merge|create|alter|drop|truncate|call|commit|notify|nextval|set_config)\b/i

/** Guesses from a routine's text. The guess only spares a worker thread an attempt that would be in vain. */
export function mayHaveEffects(body: string): boolean {
  return effectWords.test(body)
}
