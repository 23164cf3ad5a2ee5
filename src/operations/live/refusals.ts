/** Rejects the clauses and calls that a live query or its views may not have. The planner checks what the query reads. */
import { functionRow } from '../../sql/bind/calls.ts'
import type { BindContext } from '../../sql/bind/context.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery } from '../../sql/bind/scope.ts'
import { systemRelation } from '../../sql/catalog/system-schema.ts'
import { notLive } from '../../sql/execute/reads/read-recorder.ts'
import { unfollowedRelation } from '../../sql/plan/reads/followed-sources.ts'
import type { Expr, Query } from '../../sql/query.ts'

export function requireLiveForm(context: BindContext, root: Query): void {
  const { catalog } = context.names
  const seen = new Set<Query>()
  const visitQuery = (query: Query): void => {
    if (seen.has(query)) return
    seen.add(query)
    if (query.modify !== undefined) throw notLive(`cannot run ${query.command.toUpperCase()}`, 'Use a SELECT.')
    if (query.marks.length > 0) throw notLive('cannot lock rows', 'Remove FOR UPDATE or FOR SHARE.')
    for (const entry of query.entries) {
      if (entry.kind !== 'relation') continue
      if (entry.sample !== undefined) throw notLive('cannot use TABLESAMPLE', 'Filter by a hash of the key instead.')
      const system = systemRelation(entry.relation)
      if (system !== undefined) throw unfollowedRelation('system relation', system.descriptor.name)
      const { name, persistence, relkind, view } = catalog.relationOf(entry.relation)
      if (persistence === 't') throw unfollowedRelation('temporary relation', name)
      if (relkind === 'v') visitQuery(view!)
    }
    forEachQueryExpr(query, visit)
    forEachSubquery(query, visitQuery)
  }
  const visit = (expr: Expr): void => {
    if (expr.kind === 'sublink') visitQuery(expr.query)
    for (const oid of 'func' in expr ? [expr.func] : expr.kind === 'sublink' ? (expr.funcs ?? []) : []) {
      const [row, routine] = [functionRow(context, oid), catalog.function(oid)]
      if (row?.volatility !== 'v' || routine?.prokind === 'a') continue
      const hint = routine
        ? 'Declare it STABLE if it only reads.'
        : 'Compute the value in the program and pass it as a parameter.'
      throw notLive(`cannot call the volatile function ${row.name}()`, hint)
    }
    forEachChild(expr, visit)
  }
  visitQuery(root)
}
