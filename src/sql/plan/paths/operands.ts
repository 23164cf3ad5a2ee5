/** Conditions that apply an operator to an index's key and a value: `key op value`, `value op key` and `key op ANY (array)`. */
import { functionRow } from '../../bind/calls.ts'
import type { Eval } from '../../execute/execution.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
import { ListScan } from '../../execute/scan/list-scan.ts'
import type { Expr } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { listLength } from '../cost/estimate.ts'
import { compile } from '../expressions/compile.ts'
import { type Condition, type Rel, relsOf } from '../joins/rel.ts'
import type { PlanScope } from '../scope.ts'
import { conditionFolding, type KeyColumn, matchesKey } from './key-bounds.ts'

/** By the source name of an operator's function: how an index serves it if the key is its first argument, and if it is its second. */
export type OperatorRules<Rule> = Readonly<Record<string, readonly (Rule | undefined)[]>>

export interface Operand<Rule = unknown> {
  readonly condition: Condition
  readonly rule: Rule
  readonly key: Expr
  /** Fixed for one scan, and read in the condition's scope. */
  readonly value: Expr
  /** The value is an array, one of whose items is meant. */
  readonly isList: boolean
}

export function rulesOf<Rule>(
  scope: PlanScope,
  func: number,
  rules: OperatorRules<Rule>,
): readonly (Rule | undefined)[] {
  return (func < firstUserOid && rules[functionRow(scope.builder.context, func)!.source]) || []
}

/** @param rules a table, or a function of the operator's function and the operator */
export function operandOf<Rule>(
  rel: Rel,
  condition: Condition,
  column: KeyColumn,
  rules: OperatorRules<Rule> | ((func: number, operator: number | undefined) => readonly (Rule | undefined)[]),
): Operand<Rule> | undefined {
  const { expr, scope } = condition
  const isList = expr.kind === 'anyall' && expr.any
  if (condition.volatile || !(isList || expr.kind === 'func')) return undefined
  const args = expr.kind === 'func' ? expr.args : [expr.left, expr.right]
  const sides = typeof rules === 'function' ? rules(expr.func, expr.operator) : rulesOf(scope, expr.func, rules)
  for (const [side, rule] of sides.slice(0, isList ? 1 : 2).entries()) {
    const [key, value] = [args[side], args[1 - side]]
    if (rule === undefined || !matchesKey(rel, scope, key, column) || relsOf(scope, value).has(rel)) continue
    return conditionFolding(condition) ? undefined : { condition, rule, key, value, isList }
  }
  return undefined
}

/** Returns the values that an operand's value stands for. NULL matches no row. */
export function itemsOf({ isList }: Operand, value: Value): Value[] {
  return value === null ? [] : isList ? value.items.filter((item: Value) => item !== null) : [value]
}

/** Estimates their number. */
export function itemCount({ condition, value, isList }: Operand): number {
  return isList ? listLength(condition.scope, value) : 1
}

/** @param scanOf returns a scan for one value, which may be NULL. A list runs it for each item */
export function keysOfEach({ condition, value, isList }: Operand, scanOf: (read: Eval) => KeyScan): KeyScan {
  const read = compile(condition.scope, value).eval
  return isList ? new ListScan(read, scanOf) : scanOf(read)
}
