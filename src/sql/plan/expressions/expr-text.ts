/** Expressions as EXPLAIN shows them: columns under their table's alias where several tables are read. */

import { spend } from '../../bind/effort.ts'
import { systemColumnName } from '../../bind/scope.ts'
import { quoteIdentifier } from '../../bind/type-name.ts'
import { deparse } from '../../deparse/expression.ts'
import type { Expr } from '../../query.ts'
import type { PlanScope } from '../scope.ts'

export function exprText(scope: PlanScope, e: Expr, pretty = false): string {
  const text = deparse(
    {
      context: scope.builder.context,
      windows: scope.query.windows,
      groups: scope.query.groupBy,
      pretty,
      query: () => 'SubPlan',
      column: (v) => {
        const owner = scope.outer(v.up)
        const source = owner.sources[v.entry]
        if (source?.kind === 'inlined' && v.column > 0) return exprText(source.scope, source.exprs[v.column - 1])
        const entry = owner.entry(v.entry)
        const name = v.column > 0 ? quoteIdentifier(entry.columns[v.column - 1].name) : systemColumnName(v.column)
        const alone = owner.query.entries.length === 1 && owner.parent === undefined && v.up === 0
        return alone ? name : `${quoteIdentifier(entry.alias)}.${name}`
      },
    },
    e,
  )
  spend(10 + (text.length >> 4))
  return text
}

/** Conditions that must all hold, as PostgreSQL writes them. */
export function conjunctionText(parts: readonly string[]): string {
  return parts.length === 1 ? parts[0] : `(${parts.join(' AND ')})`
}
