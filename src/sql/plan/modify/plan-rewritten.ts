/** The statements that rules have made of one: each is a plan of its own, in registers of its own. */
import { type RewrittenStatement, RewrittenStatements } from '../../execute/modify/rewritten.ts'
import type { Rewritten } from '../../query.ts'
import { type Planned, planQuery } from '../plan-query.ts'
import { ownerRights } from '../query-privileges.ts'
import { PlanBuilder, type PlanScope } from '../scope.ts'

export function planRewritten(scope: PlanScope, rewritten: readonly Rewritten[]): Planned {
  const { builder, query } = scope
  const outputs = (query.modify!.returning ?? []).map(() => builder.allocate())
  const statements = rewritten.map(({ query: q, counts, rule }): RewrittenStatement => {
    const own = new PlanBuilder(builder.context, builder.tables, builder.rows, builder.widths !== undefined)
    const reader = rule === undefined ? undefined : ownerRights(builder.context.names.catalog, rule.relation)
    const planned = planQuery(own, q, undefined, reader)
    own.complete(planned.operator, planned.outputs)
    builder.slowDown(own.pace)
    if (own.reuse === 'never' || (own.reuse === 'same-catalog' && builder.reuse === 'always')) builder.reuse = own.reuse
    return {
      operator: planned.operator,
      registers: () => own.registers,
      resets: own.resets,
      running: (x) => {
        own.running = x
      },
      counts,
      returned: q.modify?.returning === undefined ? undefined : planned.outputs,
    }
  })
  return { operator: new RewrittenStatements(statements, outputs), outputs, rows: 1 }
}
