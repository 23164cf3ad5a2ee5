/** The statistics of an output of a subquery, view or CTE that is planned by itself: those of the column that it passes on. */
import { getOrInsert } from '../../../base/index.ts'
import { outputsOf } from '../../bind/collation.ts'
import { sameExpr } from '../../bind/scope.ts'
import { isBarrier } from '../../bind/view-target.ts'
import type { Query, Var } from '../../query.ts'
import { PlanScope } from '../scope.ts'
import { type ColumnRef, subjectOf } from './estimate.ts'

/** Limit: there may be twice as many subqueries at each level. */
export const maxDerivedLevels = 4
/** Apart from those of columns and of index expressions. */
const firstNumber = -10_000

const known = new WeakMap<PlanScope, Map<string, ColumnRef | null>>()

export function derivedColumn(
  scope: PlanScope,
  { up, entry: index, column }: Var,
  levels: number,
): ColumnRef | undefined {
  if (levels === 0 || column <= 0) return undefined
  const owner = scope.outer(up)
  const [source, entry] = [owner.sources[index], owner.entry(index)]
  const view = entry?.kind === 'relation' ? scope.builder.context.names.catalog.relation(entry.relation) : undefined
  if (view !== undefined && isBarrier(view)) return undefined
  if (source?.kind === 'inlined') return subjectOf(source.scope, source.exprs[column - 1], levels)
  const parent = entry.kind === 'cte' ? owner.outer(entry.up) : owner
  const cte = entry.kind === 'cte' ? parent.query.ctes.find(({ name }) => name === entry.name) : undefined
  const query = entry.kind === 'subquery' ? entry.query : cte?.recursive === false ? cte.query : view?.view
  if (query === undefined) return undefined
  const byColumn = getOrInsert(known, owner, () => new Map())
  return (
    getOrInsert(byColumn, `${index} ${column}`, () => outputOf(parent, query, column, levels - 1) ?? null) ?? undefined
  )
}

function outputOf(parent: PlanScope, query: Query, column: number, levels: number): ColumnRef | undefined {
  if (query.command !== 'select' || query.groupingSets !== undefined) return undefined
  const scope = new PlanScope(parent.builder, query, parent)
  if (query.setOperation !== undefined) {
    // The largest branch stands for all.
    const branches = query.entries.flatMap(
      (e) => (e.kind === 'subquery' && levels > 0 && outputOf(scope, e.query, column, levels - 1)) || [],
    )
    return branches.sort((a, b) => b.rows - a.rows)[0]
  }
  const outputs = outputsOf(query).map(({ expr }) => expr)
  const output = outputs[column - 1]
  const read = output && subjectOf(scope, output, levels)
  if (read?.statistics === undefined) return undefined
  const keys = query.distinct === undefined ? query.groupBy : query.distinct.length > 0 ? query.distinct : outputs
  const derived = { ...read, column: firstNumber - Math.abs(read.column) }
  if (keys.length === 0) return derived
  // Groups keep the values, but not their frequencies.
  const nullFraction = keys.length === 1 && sameExpr(keys[0], output) ? 0 : read.statistics.nullFraction
  return { ...derived, statistics: { ...read.statistics, nullFraction, commonValues: [], commonFrequencies: [] } }
}
