/**
 * Lets the joins of a statement with effects start again (replanner.ts). Writes, row locks and volatile calls come after FROM and
 * WHERE, so those are planned again by themselves, and their first rows are held before any effect.
 */
import { DbError } from '../../../base/index.ts'
import { bounded } from '../../bind/effort.ts'
import type { Operator } from '../../execute/execution.ts'
import type { SortItem } from '../../query.ts'
import { fromPath } from '../clauses/from-path.ts'
import type { Path } from '../paths/access-path.ts'
import { planSort } from '../plan-query.ts'
import { type PlanBuilder, PlanScope } from '../scope.ts'
import { replanning } from './replanner.ts'

const effectCount = ({ unsteady, calls }: PlanBuilder): number => unsteady + calls.effects

/** Returns `fromPath`'s result, whose operator can replace itself if the builder asks for that. */
export function restartableFrom(scope: PlanScope, keys: readonly SortItem[], goal: number | undefined): Path {
  const { builder } = scope
  if (!builder.restartsJoins) return fromPath(scope, keys, goal)
  const effects = effectCount(builder)
  const path = fromPath(scope, keys, goal)
  const { ordered } = path
  const build = (): Operator => {
    const joins = builder.observed.joins.count
    const operator = path.build()
    if (builder.observed.joins.count === joins || effectCount(builder) > effects || scope.correlated) return operator
    return replannedFrom(scope, operator, keys, goal, ordered)
  }
  return { ...path, build }
}

/** A function of its own, so that a cached plan does not keep the paths alive. */
function replannedFrom(
  scope: PlanScope,
  first: Operator,
  keys: readonly SortItem[],
  goal: number | undefined,
  isOrdered: boolean,
): Operator {
  return replanning(scope.builder, first, (adjust, registers) =>
    bounded(scope.builder.context, () => {
      const builder = scope.builder.forSameStatement()
      adjust(builder)
      const copy = new PlanScope(builder, scope.written, scope.parent, scope.problem, scope.reader)
      copy.query = scope.query
      copy.carried = scope.carried
      copy.commonTables.push(...scope.commonTables)
      const path = fromPath(copy, keys, goal)
      const operator = isOrdered && !path.ordered ? planSort(copy, path.build(), keys, undefined) : path.build()
      const counterparts = new Map(columnRegisters(scope, copy, new Set(registers)))
      if (counterparts.size < registers.length) throw new DbError('feature_not_supported', 'a register is no column')
      return { builder, planned: { operator, outputs: registers.map((r) => counterparts.get(r)!), rows: path.rows } }
    }),
  )
}

/** Pairs each of these registers of one plan's columns with that of the same column in another plan. */
function* columnRegisters(
  first: PlanScope,
  other: PlanScope,
  wanted: ReadonlySet<number>,
): Generator<[number, number]> {
  for (const entry of first.query.entries.keys()) {
    const [source, counterpart] = [first.sources[entry], other.source(entry)]
    if (source?.kind === 'inlined' && counterpart.kind === 'inlined')
      yield* columnRegisters(source.scope, counterpart.scope, wanted)
    else if (source?.kind === 'registers' && counterpart.kind === 'registers')
      for (const [column, register] of source.byColumn)
        if (wanted.has(register)) yield [register, other.register(entry, column)]
  }
}
