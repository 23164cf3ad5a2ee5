/** Conditions on a range column, as the window of values that a matching range must reach. Rows are rechecked. */
import type { Execution } from '../../execute/execution.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
import type { SqlRange } from '../../types/container/range.ts'
import type { Value } from '../../types/type.ts'
import type { Condition, Rel } from '../joins/rel.ts'
import { type Bound, boundsOf, equal, type KeyColumn } from './key-bounds.ts'
import { keysOfEach, type Operand, type OperatorRules, operandOf } from './operands.ts'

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
const windows: OperatorRules<WindowOf> = {
  range_overlaps: [overlapping, overlapping],
  range_eq: [within, within],
  range_contains: [containing, within],
  range_contained_by: [within, containing],
  range_contains_elem: [at, undefined],
  elem_contained_by_range: [undefined, at],
  range_before: [before, after],
  range_after: [after, before],
}

export function windowOperand(
  rel: Rel,
  conditions: readonly Condition[],
  key: KeyColumn,
): Operand<WindowOf> | undefined {
  return conditions.map((c) => operandOf(rel, c, key, windows)).find((operand) => operand !== undefined)
}

/** Returns the keys that `scanOf` finds for each of the operand's windows, or for no window if there is no operand. */
export function keysInWindows(
  operand: Operand<WindowOf> | undefined,
  scanOf: (windowOf: ((x: Execution) => RangeWindow) | undefined) => KeyScan,
): KeyScan {
  if (operand === undefined) return scanOf(undefined)
  return keysOfEach(operand, (read) =>
    scanOf((x) => {
      const value = read(x)
      return value === null ? noWindow : operand.rule(value)
    }),
  )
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
