/** A nested loop that hands the rest of its left rows to a hash join once there are far more than the planner expected, or its lookups cost far more. */
import { END, ROW, type Step } from '../../../base/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { Lookahead } from '../lookahead.ts'
import { union } from '../operators/basic.ts'
import { isDry } from '../speculation.ts'
import { type Join, type LoopType, NestedLoop } from './join.ts'

/** The rows that an open operator has not returned yet. Its owner opens and closes it. */
class Remainder extends Operator {
  readonly #input: Operator
  needed: ReadonlySet<number> = new Set()
  rows = 0
  ended = false

  constructor(input: Operator) {
    super()
    this.#input = input
  }
  produces(): readonly number[] {
    return this.#input.produces()
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = needed
  }
  open(): void {}
  next(x: Execution): Step {
    const step = this.#input.next(x)
    if (step === ROW) this.rows++
    this.ended = step === END
    return step
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'Remainder' }
  }
}

export interface HashFallback {
  /** The number of left rows after which to switch. */
  readonly threshold: number
  /** The work of the lookups (../work.ts) after which to switch. */
  readonly work: number
  /** Returns all right rows, in the registers of the loop's right side. */
  readonly right: Operator
  join(left: Operator, right: Operator): Join
}

export class AdaptiveLoop extends NestedLoop {
  readonly #remainder: Remainder
  readonly #hash: Join
  readonly #fallback: HashFallback
  #hashing = false
  #rowsBefore = 0
  /** The left rows before the last switch. */
  #switchedAfter: number | undefined

  constructor(type: LoopType, left: Operator, right: Operator, uses: ReadonlySet<number>, fallback: HashFallback) {
    super(type, left, right, undefined, uses)
    this.#fallback = fallback
    this.#remainder = new Remainder(left)
    this.#hash = fallback.join(this.#remainder, fallback.right)
    this.leftLimit = fallback.threshold
    this.workLimit = fallback.work
  }
  override get joinedLeftRows(): number {
    return this.#hashing ? this.#switchedAfter! + this.#hash.joinedLeftRows : this.leftRows
  }
  override inputs(): readonly Operator[] {
    return this.#switchedAfter === undefined ? [this.left, this.right] : this.possibleInputs()
  }
  override possibleInputs(): readonly Operator[] {
    return [this.left, this.right, this.#fallback.right]
  }
  override require(needed: ReadonlySet<number>): void {
    this.#hash.require(needed)
    this.requireSides(needed, union(this.rightUses, this.#remainder.needed), new Set())
  }
  override open(x: Execution): void {
    if (this.#hashing) this.#hash.close(x)
    this.#hashing = false
    super.open(x)
  }
  protected override beyondLimit(x: Execution): Step | undefined {
    if (!this.#hashing) {
      if (isDry(x)) return undefined
      if (this.left instanceof Lookahead) this.left.stop()
      this.#remainder.rows = 0
      this.#hash.open(x)
      this.#hashing = true
      this.#rowsBefore = this.rows
      this.#switchedAfter = this.leftRows
    }
    const step = this.#hash.next(x)
    this.rows = this.#rowsBefore + this.#hash.rows
    this.leftRows = this.#switchedAfter! + this.#remainder.rows
    if (step === END && this.#remainder.ended) this.endLeft(x, this.leftSource, this.leftRows)
    return step
  }
  override close(x: Execution): void {
    if (this.#hashing) this.#hash.close(x)
    this.#hashing = false
    super.close(x)
  }
  override describe(): NodeDescription {
    const loop = super.describe()
    if (this.#switchedAfter === undefined) return loop
    return { ...loop, details: [['Switched to Hash Join', `after ${this.#switchedAfter} rows`]] }
  }
}
