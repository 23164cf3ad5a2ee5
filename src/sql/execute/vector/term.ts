/** Compiled expressions as operators see them. Each has a closure over one row, and may tell how to compute it for a batch. */
import type { FunctionCode } from '../../functions/function.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution } from '../execution.ts'
import type { KeySet } from './key-set.ts'

export interface Term {
  readonly eval: Eval
  readonly constant?: { readonly value: Value }
  readonly register?: number
  readonly parameter?: boolean
  /** Has one value throughout an execution (plan/expressions/steady.ts). */
  readonly steady?: boolean
  shape?: Shape | undefined
  /** Of a term without a shape: the registers that its closure reads. */
  reads?: readonly number[] | undefined
}

export interface Membership {
  readonly arg: Term
  readonly type: Type
  readonly set: (x: Execution) => KeySet
}

export type Shape =
  /** A built-in function. `name` is its source in pg_proc, if its usual meaning holds for these arguments. */
  | {
      readonly kind: 'call'
      readonly name: string | undefined
      readonly code: FunctionCode
      readonly args: readonly Term[]
      readonly strict: boolean
    }
  /** A strict step. */
  | { readonly kind: 'map'; readonly map: (value: Value, x: Execution) => Value; readonly arg: Term }
  | { readonly kind: 'and' | 'or' | 'coalesce'; readonly args: readonly Term[] }
  | { readonly kind: 'not' | 'null' | 'not null'; readonly arg: Term }
  | {
      readonly kind: 'case'
      /** The tests read it from its register. */
      readonly operand: { readonly term: Term; readonly register: number } | undefined
      readonly tests: readonly Term[]
      readonly results: readonly Term[]
      readonly otherwise: Term
    }
  /** An uncorrelated subquery, or a test of membership in its rows. It suspends only until `isReady`. */
  | {
      readonly kind: 'subquery'
      readonly isReady: (x: Execution) => boolean
      readonly eval: Eval
      readonly member?: Membership
    }
  /** `= ANY` of a list that does not depend on the row. */
  | { readonly kind: 'in'; readonly arg: Term; readonly list: Term; readonly type: Type; readonly element: Type }

export interface Expression {
  readonly eval: Eval
  readonly uses: ReadonlySet<number>
  /** Set if it neither suspends nor has effects, so that it may be computed ahead, or twice. */
  readonly term?: Term | undefined
  /** Set instead if that holds once its subqueries have run. */
  readonly laterTerm?: Term | undefined
}

export function registerExpression(register: number): Expression {
  const read: Eval = (x) => x.r[register]
  return { eval: read, uses: new Set([register]), term: { eval: read, register } }
}

export function constantExpression(value: Value): Expression {
  const read: Eval = () => value
  return { eval: read, uses: new Set(), term: { eval: read, constant: { value } } }
}

/** Whether computing it can neither fail nor observe the session. */
export function isPlain({ term }: Expression): boolean {
  return term?.register !== undefined || term?.constant !== undefined
}

/** Costly built-in functions, by their source in pg_proc, whose result is NULL only if an argument is. */
const totalFunctions = /^(to_tsvector(_byid)?|tsvector_(setweight|concat)|textcat|lower|upper)$/

/** Whether the row in the registers gives a value other than NULL, as far as that is known without computing it. */
export function isSurelyNotNull(x: Execution, { constant, register, shape }: Term): boolean {
  if (constant !== undefined) return constant.value !== null
  if (register !== undefined) return (x.r[register] ?? null) !== null
  if (shape?.kind === 'coalesce') return shape.args.some((arg) => isSurelyNotNull(x, arg))
  const isTotal = shape?.kind === 'call' && totalFunctions.test(shape.name ?? '')
  return isTotal && shape.args.every((arg) => isSurelyNotNull(x, arg))
}
