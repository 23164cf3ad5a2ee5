/**
 * Plans the statements that rules have made of one. They share the statement's builder, so the plan cache and the portal see
 * all their assumptions, locks and side effects.
 */
import { type RewrittenStatement, RewrittenStatements } from '../../execute/modify/rewritten.ts'
import type { Rewritten } from '../../query.ts'
import { type Planned, planQuery } from '../plan-query.ts'
import { ownerRights } from '../query-privileges.ts'
import type { PlanScope } from '../scope.ts'

export function planRewritten(scope: PlanScope, rewritten: readonly Rewritten[]): Planned {
  const { builder, query } = scope
  const outputs = (query.modify!.returning ?? []).map(() => builder.allocate())
  const statements = rewritten.map(({ query: q, counts, rule }): RewrittenStatement => {
    const reader = rule === undefined ? undefined : ownerRights(builder.context.names.catalog, rule.relation)
    const planned = planQuery(builder, q, undefined, reader)
    builder.complete(planned.operator, planned.outputs)
    return {
      operator: planned.operator,
      counts,
      returned: q.modify?.returning === undefined ? undefined : planned.outputs,
    }
  })
  return { operator: new RewrittenStatements(builder, statements, outputs), outputs, rows: 1 }
}
