/** Plans a subquery. One that a writing statement only reads, and that needs no outer row, may move to a worker thread. */
import { thread } from '../../../base/index.ts'
import type { Rights } from '../../catalog/privileges.ts'
import { Movable } from '../../execute/operators/movable.ts'
import type { Query } from '../../query.ts'
import { isCorrelated } from '../correlation.ts'
import { type Planned, planQuery } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'

/** @param reader see `planQuery` */
export function planSubquery(
  parent: PlanScope,
  query: Query,
  reader?: Rights,
  plan = (): Planned => planQuery(parent.builder, query, parent, reader),
): Planned {
  const { builder } = parent
  if (!isMovable(parent, query, reader)) return plan()
  const before = { ...builder.calls }
  const planned = plan()
  const { routines, inlined, effects } = builder.calls
  const calls = {
    routines: routines - before.routines,
    inlined: inlined - before.inlined,
    effects: effects - before.effects,
  }
  const { operator, outputs } = planned
  const role = builder.context.names.rights.role.oid
  return { ...planned, operator: new Movable({ query, operator, outputs, role, calls }) }
}

function isMovable(parent: PlanScope, query: Query, reader: Rights | undefined): boolean {
  const { context, widths } = parent.builder
  if (thread.isWorker || widths !== undefined || query.command !== 'select') return false
  // A worker knows neither a view's owner, nor the arguments of an inlined function, nor an outer locking clause.
  if ((reader ?? parent.reader) !== context.names.rights || context.replicated !== undefined) return false
  let writes = false
  for (let scope: PlanScope | undefined = parent; scope !== undefined; scope = scope.parent) {
    const { modify, ctes, marks } = scope.query
    if (marks.length > 0 || scope.inlined !== undefined) return false
    writes ||= modify !== undefined || ctes.some((cte) => cte.query.modify !== undefined)
  }
  return writes && !isCorrelated(parent, query, () => true)
}
