/**
 * What the joins of a running plan have counted so far, as corrections of its estimates.
 *
 * An input that has ended has an exact count, and any other a lower bound. The rows that a join has taken are also a sample, which
 * corrects the selectivity of its conditions in every join order that tests them.
 */
import { knobs } from '../../../base/index.ts'
import type { Operator } from '../../execute/execution.ts'
import { Join } from '../../execute/join/join.ts'
import { Filter } from '../../execute/operators/basic.ts'
import type { Path } from '../paths/access-path.ts'

/** Row counts by signature, which identifies a set of relations with their conditions, and the entries of `floorKey` and `factorKey`. */
export type Corrections = ReadonlyMap<number, number>

/** The key of a lower bound on a signature's rows. */
export const floorKey = (signature: number): number => -signature
/** The key of a factor for the rows of each join over an edge, which is the sum of the signatures that a condition connects. */
export const factorKey = (edge: number): number => edge + 0.5

type Input = Pick<Path, 'rows' | 'signature'>

/** What the planner expects of a join. */
export interface JoinEstimate {
  readonly left: Input
  /** The right side by itself. Undefined if the join's rows are not proportional to it. */
  readonly right: Input | undefined
  readonly rows: number
  /** With its inputs, but without returning its rows, which the last join of every plan does. */
  readonly cost: number
  readonly edges: readonly number[]
}

export class JoinCounts {
  /** A hash of the joins' order and methods. */
  shape = 0
  #joinCost = 0
  #countedCost = 0
  readonly #applied: Corrections | undefined
  readonly #joins: { readonly join: Join; readonly estimate: JoinEstimate }[] = []

  /** @param applied the corrections that the plan is made with */
  constructor(applied: Corrections | undefined) {
    this.#applied = applied
  }

  get count(): number {
    return this.#joins.length
  }

  get haveEnded(): boolean {
    return this.#joins.every(({ join }) => join.leftTotal !== undefined)
  }

  /** Of the costliest join, without the relations that an earlier plan has read to their end. Their costs may be overestimates. */
  get cost(): number {
    return this.#joinCost - this.#countedCost
  }

  /** Returns `build` for a relation's path. */
  withCounted(signature: number | undefined, cost: number, build: () => Operator): () => Operator {
    if (signature === undefined || !this.#applied?.has(signature)) return build
    return () => {
      this.#countedCost += cost
      return build()
    }
  }

  /** Call it for the inputs of a join first. Returns the operator. */
  watch(operator: Operator, estimate: JoinEstimate): Operator {
    const join = operator instanceof Filter ? operator.input : operator
    if (!(join instanceof Join)) return operator
    const { left, right, edges } = estimate
    // A cached plan must not keep the paths alive.
    const of = ({ rows, signature }: Input): Input => ({ rows, signature })
    this.#joins.push({ join, estimate: { ...estimate, left: of(left), right: right && of(right) } })
    this.#joinCost = Math.max(this.#joinCost, estimate.cost)
    for (const part of [left.signature ?? 0, ...edges, join.readsRightOnce ? 1 : 0, join.type.length])
      this.shape = Math.imul(this.shape ^ part, 0x9e37_79b1) + 1
    return operator
  }

  reset(): void {
    for (let i = 0; i < this.#joins.length; i++) this.#joins[i].join.resetCounts()
  }

  /** Returns undefined unless a count is far from its estimate. */
  corrections(): Corrections | undefined {
    const out = new Map<number, number>()
    let error = 1
    const ratio = (actual: number, expected: number): number => {
      const quotient = (actual + 1) / (expected + 1)
      error = Math.max(error, quotient, 1 / quotient)
      return quotient
    }
    const note = ({ rows, signature }: Input, seen: number, total: number | undefined): void => {
      if (total === undefined && seen <= rows) return
      ratio(total ?? seen, rows)
      if (signature === undefined) return
      // At a random moment, half of the rows have come.
      if (total === undefined) out.set(floorKey(signature), 2 * seen)
      else out.set(signature, Math.max(1, total))
    }
    for (const { join, estimate } of this.#joins) {
      const { left, right, rows, edges } = estimate
      // The planner's left side is the hashed one of a right join.
      if (join.type === 'right') note(left, join.rightRows, join.rightTotal)
      else note(left, join.leftRows, join.leftFilter === undefined ? join.leftTotal : undefined)
      const scales = right !== undefined && join.readsRightOnce
      if (scales) note(right, join.rightRows, join.rightTotal)
      const taken = join.joinedLeftRows
      if (taken * edges.length === 0 || join.type === 'right' || join.leftFilter === 'own') continue
      if (scales && !join.rightTotal) continue
      const factor = ratio(join.rows, rows * (taken / left.rows) * (scales ? join.rightTotal! / right.rows : 1))
      for (const key of edges.map(factorKey))
        out.set(key, (this.#applied?.get(key) ?? 1) * factor ** (1 / edges.length))
    }
    return error < knobs.feedbackErrorFactor ? undefined : out
  }
}
