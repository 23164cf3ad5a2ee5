/** Conditions on a range column, as the window of values that a matching range must reach. Rows are rechecked. */
import { functionRow } from '../../bind/calls.ts'
import type { Execution } from '../../execute/execution.ts'
import type { SqlRange } from '../../types/container/range.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { compile } from '../expressions/compile.ts'
import { type Condition, type Rel, relsOf } from '../joins/rel.ts'
import { type Bound, boundsOf, equal, type KeyColumn, matchesKey } from './key-bounds.ts'

export interface RangeWindow {
  /** Both are included, and null is unbounded. Undefined: only empty ranges can match. */
  readonly reach: { readonly low: Value; readonly high: Value } | undefined
  readonly wantsEmpty: boolean
}

export const wholeWindow: RangeWindow = { reach: { low: null, high: null }, wantsEmpty: true }
const noWindow: RangeWindow = { reach: undefined, wantsEmpty: false }

type WindowOf = (other: Value) => RangeWindow

const between = (low: Value, high: Value): RangeWindow => ({ reach: { low, high }, wantsEmpty: false })
const unlessEmpty =
  (window: (range: SqlRange) => RangeWindow): WindowOf =>
  (range) =>
    range.empty ? noWindow : window(range)
const overlapping = unlessEmpty(({ lower, upper }) => between(lower.value, upper.value))
const before = unlessEmpty(({ lower }) => between(null, lower.value))
const after = unlessEmpty(({ upper }) => between(upper.value, null))
const within: WindowOf = (range) => ({ ...overlapping(range), wantsEmpty: true })
const containing: WindowOf = (range) => (range.empty ? wholeWindow : overlapping(range))
const at: WindowOf = (value) => between(value, value)

/** By the operator's function: the window if the column is its first argument, and if it is its second. */
const windows: Readonly<Record<string, readonly (WindowOf | undefined)[]>> = {
  range_overlaps: [overlapping, overlapping],
  range_eq: [within, within],
  range_contains: [containing, within],
  range_contained_by: [within, containing],
  range_contains_elem: [at, undefined],
  elem_contained_by_range: [undefined, at],
  range_before: [before, after],
  range_after: [after, before],
}

export interface WindowCondition {
  readonly condition: Condition
  compile(): (x: Execution) => RangeWindow
}

export function windowCondition(
  rel: Rel,
  conditions: readonly Condition[],
  key: KeyColumn,
): WindowCondition | undefined {
  for (const condition of conditions) {
    const { expr, scope } = condition
    if (expr.kind !== 'func' || expr.func >= firstUserOid || condition.volatile) continue
    for (const [side, windowOf] of (windows[functionRow(scope.builder.context, expr.func)!.source] ?? []).entries()) {
      const other = expr.args[1 - side]
      if (windowOf === undefined || !matchesKey(rel, scope, expr.args[side], key) || relsOf(scope, other).has(rel))
        continue
      return {
        condition,
        compile: () => {
          const read = compile(scope, other).eval
          return (x) => {
            const value = read(x)
            return value === null ? noWindow : windowOf(value)
          }
        },
      }
    }
  }
  return undefined
}

/** Returns an equality with one value for each of the first keys, as far as there is one. */
export function leadingEqualities(rel: Rel, conditions: readonly Condition[], keys: readonly KeyColumn[]): Bound[] {
  const found: Bound[] = []
  for (const key of keys) {
    const bound = conditions.flatMap((c) => boundsOf(rel, c, key)).find((b) => b.strategy === equal && !b.list)
    if (bound === undefined) break
    found.push(bound)
  }
  return found
}
