/** The description of an aggregation, as the planner makes it. */
import type { AggregateCode, CallSite } from '../../functions/function.ts'
import type { Type } from '../../types/type.ts'
import type { SortKey } from '../operators/sort-order.ts'
import type { Expression } from '../vector/term.ts'

export interface AggregateCall {
  readonly code: AggregateCode
  readonly site: CallSite
  /** The name and argument type of a built-in aggregate, such as `sum(int4)`, if `code` is that aggregate's own. */
  readonly signature: string | undefined
  /** Its result is its state, for another node to merge. */
  readonly isPartial?: boolean
  readonly args: readonly Expression[]
  readonly filter: Expression | undefined
  readonly distinct: boolean
  readonly argTypes: readonly Type[]
  /** DISTINCT: for a row on disk, the registers of `args`, `orderArgs` and the group. A type is missing if its values must stay in memory. */
  readonly spilled: readonly { readonly register: number; readonly type: Type | undefined }[]
  /** ORDER BY inside the call, or WITHIN GROUP. */
  readonly order: readonly SortKey[]
  readonly orderArgs: readonly Expression[]
  /** WITHIN GROUP: how many of `args` are direct. They are computed when the group's keys are in their registers. */
  readonly direct: number | undefined
  readonly output: number
  readonly uses: ReadonlySet<number>
  readonly strict: boolean
  /** rank(…) WITHIN GROUP and its like: rows are compared with the row that the direct arguments make. */
  readonly hypothetical: boolean
  /** Rows come in the order of DISTINCT and ORDER BY: none need be kept. */
  readonly presorted: boolean
  readonly text: string
}

export interface GroupKey {
  readonly input: Expression
  readonly output: number
  readonly type: Type
  readonly text: string
}

export interface GroupingSet {
  /** Which of the keys it groups by. */
  readonly keys: readonly number[]
  /** GROUPING() bits by call. */
  readonly grouping: readonly number[]
}
