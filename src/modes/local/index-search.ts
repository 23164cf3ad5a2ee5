/** Matches conditions with an index of a local table: equalities on its first columns, then a list or a range. */
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { typeOf } from '../../sql/plan/expressions/compile.ts'
import { conjunctionText } from '../../sql/plan/expressions/expr-text.ts'
import type { Condition, Rel } from '../../sql/plan/joins/rel.ts'
import { type Bound, boundsOf, boundText, compileBound, equal } from '../../sql/plan/paths/key-bounds.ts'
import type { Value } from '../../sql/types/type.ts'
import { indexDefinition, type TermRange, termOf } from './local-index.ts'

export interface IndexSearch {
  readonly index: RelationDescriptor
  readonly definition: string
  readonly text: string
  ranges(x: Execution): TermRange[]
}

/** Returns the bounds that serve the index, by column. */
export function indexBounds(rel: Rel, index: RelationDescriptor, conditions: readonly Condition[]): Bound[][] {
  const used: Bound[][] = []
  for (const { column } of index.index!.columns) {
    const bounds = conditions.flatMap((condition) => boundsOf(rel, condition, { column }))
    const fixed = bounds.find(({ strategy }) => strategy === equal)
    if (bounds.length > 0) used.push(fixed ? [fixed] : bounds)
    if (fixed === undefined || fixed.list) break
  }
  return used
}

export function indexSearch({ scope }: Rel, index: RelationDescriptor, bounds: readonly Bound[][]): IndexSearch {
  const { catalog } = scope.builder.context.names
  const table = catalog.relationOf(index.index!.table)
  const types = index.index!.columns.map(({ column }) => typeOf(scope, table.columns[column - 1].type))
  const first = bounds.slice(0, -1).map(([bound]) => compileBound(bound).eval)
  const last = bounds.at(-1)!
  const [lower, upper] = [last.find((b) => b.strategy >= equal), last.find((b) => b.strategy < equal)].map(
    (bound) => bound && compileBound(bound).eval,
  )
  return {
    index,
    definition: indexDefinition(catalog, table, index),
    text: conjunctionText([...new Set(bounds.flat().map(boundText))]),
    ranges(x) {
      const prefix = first.map((value) => value(x))
      const [low, high] = [lower?.(x), upper?.(x)]
      if ([...prefix, low, high].includes(null)) return []
      const term = (value: Value): Uint8Array => termOf(types, value === undefined ? prefix : [...prefix, value])
      if (last[0].strategy !== equal) return [{ low: term(low), high: term(high) }]
      const values: Value[] = last[0].list ? low.items : [low]
      return values
        .filter((value) => value !== null)
        .map(term)
        .map((one) => ({ low: one, high: one }))
    },
  }
}
