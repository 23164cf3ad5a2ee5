/** A nested loop that hands the rest of its left rows to a hash join once there are far more than the planner expected, or its lookups cost far more. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Lookahead } from '../lookahead.ts'
import { union } from '../operators/basic.ts'
import { isDry } from '../speculation.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { BatchLoop, type BatchLoopOptions } from './batch-loop.ts'
import type { Join, LoopType } from './join.ts'

/** The left rows that a loop has not joined. The loop opens and closes their source. */
class Remainder extends BatchOperator {
  readonly #loop: BatchLoop
  rows = 0
  ended = false

  constructor(loop: BatchLoop) {
    super()
    this.#loop = loop
  }
  override get hasBatches(): boolean {
    return this.#loop.hasBatches
  }
  produces(): readonly number[] {
    return this.#loop.left.produces()
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = needed
  }
  open(): void {
    this.dropBatch()
  }
  override next(x: Execution): Step {
    return this.hasBatches ? super.next(x) : this.#count(this.#loop.left.next(x), 1)
  }
  nextBatch(x: Execution): Step {
    return this.#count(this.#loop.passLeft(x, this), this.batch?.count ?? 0)
  }
  #count(step: Step, rows: number): Step {
    if (step === ROW) this.rows += rows
    this.ended = step === END
    return step
  }
  close(): void {
    this.dropBatch()
  }
  describe(): NodeDescription {
    return { name: 'Remainder' }
  }
}

export interface HashFallback extends BatchLoopOptions {
  /** The number of left rows after which to switch. */
  readonly threshold: number
  /** The work of the lookups (../work.ts) after which to switch. */
  readonly work: number
  /** Returns all right rows, in the registers of the loop's right side. */
  readonly right: Operator
  join(left: Operator, right: Operator): Join
}

export class AdaptiveLoop extends BatchLoop {
  readonly #remainder: Remainder
  readonly #hash: Join
  readonly #fallback: HashFallback
  #hashing = false
  #rowsBefore = 0
  /** The left rows before the last switch. */
  #switchedAfter: number | undefined

  constructor(type: LoopType, left: Operator, right: Operator, uses: ReadonlySet<number>, fallback: HashFallback) {
    super(type, left, right, uses, fallback)
    this.#fallback = fallback
    this.#remainder = new Remainder(this)
    this.#hash = fallback.join(this.#remainder, fallback.right)
    this.leftLimit = fallback.threshold
    this.workLimit = fallback.work
  }
  override get joinedLeftRows(): number {
    return this.#hashing ? this.#switchedAfter! + this.#hash.joinedLeftRows : super.joinedLeftRows
  }
  override inputs(): readonly Operator[] {
    return this.#switchedAfter === undefined ? [this.left, this.right] : this.possibleInputs()
  }
  override possibleInputs(): readonly Operator[] {
    return [this.left, this.right, this.#fallback.right]
  }
  override require(needed: ReadonlySet<number>): void {
    this.#hash.require(needed)
    this.requireWith(needed, union(this.rightUses, this.#remainder.needed))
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
    const step = this.hasBatches ? this.#hash.nextBatch(x) : this.#hash.next(x)
    this.batch = this.#hash.batch
    this.rows = this.#rowsBefore + this.#hash.rows
    this.leftRows = this.#switchedAfter! + this.#remainder.rows
    if (step === END && this.#remainder.ended) this.endLeft(x, this.leftSource, this.leftRows)
    return step
  }
  override close(x: Execution): void {
    if (this.#hashing) this.#hash.close(x)
    this.#hashing = false
    this.batch = undefined
    super.close(x)
  }
  override describe(): NodeDescription {
    const loop = super.describe()
    if (this.#switchedAfter === undefined) return loop
    return { ...loop, details: [['Switched to Hash Join', `after ${this.#switchedAfter} rows`]] }
  }
}
