/**
 * A nested loop that takes and gives batches. A matcher joins a slice of left rows at a time: an index scan looks them all
 * up together (index-matcher.ts), a materialized side is paired with them (pair-matcher.ts), and any other runs once for each (expansion.ts). A short loop, or one whose
 * order of work a user could see, stays with the rows of its base class.
 */
import { END, knobs, ROW, type Step } from '../../../base/index.ts'
import type { Execution, Operator } from '../execution.ts'
import { Lookahead } from '../lookahead.ts'
import { type Condition, Filter, union } from '../operators/basic.ts'
import { LateRegisters } from '../operators/rename.ts'
import { FunctionScan } from '../scan/sources.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchReader, RowCursor } from '../vector/rows.ts'
import { workOf } from '../work.ts'
import { Expansion } from './expansion.ts'
import { IndexMatcher } from './index-matcher.ts'
import { type LoopType, NestedLoop } from './join.ts'
import { PairMatcher } from './pair-matcher.ts'

export interface Matcher {
  readonly batch: Batch | undefined
  /** The rows of the slice that it has not reached. */
  readonly waiting: number
  /** Begins a slice. Returns how many of its first rows it takes, at least one. May suspend. */
  start(x: Execution, left: Batch): number
  /** Returns the joined rows in the order of the left ones, and END after the slice's last. */
  nextBatch(x: Execution): Step
  reset(x: Execution): void
}

export interface BatchLoopOptions {
  readonly isOrderVisible: () => boolean
  /** Whether many rows are expected, and their reads need no requests. */
  readonly isLong: boolean
  /** Tests each pair of a materialized right side. */
  readonly condition?: Condition | undefined
}

function isFunctionScan(operator: Operator): boolean {
  if (operator instanceof Filter) return isFunctionScan(operator.input)
  return (operator instanceof LateRegisters ? operator.source : operator) instanceof FunctionScan
}

export class BatchLoop extends NestedLoop {
  readonly #options: BatchLoopOptions
  #needed: ReadonlySet<number> | undefined = undefined
  /** Null if the loop takes rows. */
  #matcher: Matcher | null | undefined = undefined
  #reader: BatchReader | undefined = undefined
  #output: RowCursor | undefined = undefined
  /** The left rows that have been read and are in no slice yet. */
  #rest: Batch | undefined = undefined
  #isMatching = false

  constructor(type: LoopType, left: Operator, right: Operator, uses: ReadonlySet<number>, options: BatchLoopOptions) {
    super(type, left, right, options.condition, uses)
    this.#options = options
  }
  override get joinedLeftRows(): number {
    return this.leftRows - (this.#isMatching ? this.#matcher!.waiting : 0)
  }
  override require(needed: ReadonlySet<number>): void {
    this.requireWith(this.condition === undefined ? needed : union(needed, this.condition.uses), this.rightUses)
  }
  /** @param left the registers of the left side that the join itself reads */
  protected requireWith(needed: ReadonlySet<number>, left: ReadonlySet<number>): void {
    this.#needed = union(needed, this.#needed ?? needed)
    this.requireSides(this.#needed, left, new Set())
    if (this.#matcher instanceof IndexMatcher) this.#matcher.claim(false)
    this.#matcher = this.#output = undefined
  }
  override get hasBatches(): boolean {
    if (this.#needed === undefined) return false
    if (this.#matcher === undefined) {
      this.#matcher = this.#options.isOrderVisible() ? null : this.#makeMatcher()
      if (this.left instanceof Lookahead) this.left.isBypassed = this.#matcher !== null
      if (this.#matcher !== null) this.#reader = new BatchReader(this.left, new Set(this.leftKept), () => false, this)
    }
    return this.#matcher !== null
  }
  #makeMatcher(): Matcher | null {
    const { left, right } = this
    const { isLong } = this.#options
    if (this.readsRightOnce) return (isLong && PairMatcher.of(this)) || null
    const uses = [...this.rightUses].filter((register) => left.produced().has(register))
    const lookups = isLong ? IndexMatcher.of(this, uses) : undefined
    if (lookups !== undefined) return lookups
    // A Lookahead stays for a right side that may read a leaderless table.
    const expands = left instanceof Lookahead ? isLong && isFunctionScan(right) : isLong || isFunctionScan(right)
    return expands && this.leftSource.hasBatches ? new Expansion(this, uses) : null
  }
  override open(x: Execution): void {
    if (!this.hasBatches) return super.open(x)
    this.#reset(x)
    this.restart(x)
    this.#reader!.open(x)
  }
  override next(x: Execution): Step {
    if (!this.#matcher) return super.next(x)
    this.#output ??= new RowCursor([...this.produced()].filter((register) => this.#needed!.has(register)))
    return this.#output.next(x, this, this.rowGoal)
  }
  override nextBatch(x: Execution): Step {
    for (const matcher = this.#matcher!, { session } = x; ; this.#isMatching = false) {
      if (!this.#isMatching) {
        const step = (this.isBeyondLimit ? this.beyondLimit(x) : undefined) ?? this.#startSlice(x, matcher)
        if (!this.#isMatching) return step
      }
      const before = session.work
      const step = matcher.nextBatch(x)
      this.rightWork += session.work - before
      this.batch = matcher.batch
      if (step === ROW) this.rows += this.batch!.count
      if (step !== END) return step
    }
  }
  /** Slices double, so a consumer that stops early, or a switch of method, wastes at most half of the work. */
  #startSlice(x: Execution, matcher: Matcher): Step {
    const step = this.#readLeft(x)
    if (step === END) this.endLeft(x, this.leftSource, this.leftRows)
    if (step !== ROW) return step
    const rest = this.#rest!
    const first = Math.min(
      this.rowGoal,
      this.workLimit < Number.POSITIVE_INFINITY ? knobs.firstCollectedRows : rest.count,
    )
    const allowed = this.leftLimit > this.leftRows ? this.leftLimit - this.leftRows : rest.count
    const taken = matcher.start(x, rest.slice(0, Math.min(rest.count, allowed, Math.max(1, first, this.leftRows))))
    this.#rest = taken === rest.count ? undefined : rest.slice(taken, rest.count)
    this.leftRows += taken
    x.session.work += taken * workOf.lookup
    this.#isMatching = true
    return ROW
  }
  #readLeft(x: Execution): Step {
    if (this.#rest !== undefined) return ROW
    const step = this.#reader!.nextBatch(x)
    if (step === ROW) this.#rest = this.#reader!.batch
    return step
  }
  /** Hands the next left rows to another operator, as its batch. */
  passLeft(x: Execution, taker: Operator): Step {
    const step = this.#readLeft(x)
    taker.batch = this.#rest
    this.#rest = undefined
    return step
  }
  #reset(x: Execution): void {
    this.#matcher!.reset(x)
    this.#output?.start()
    this.batch = this.#rest = undefined
    this.#isMatching = false
  }
  override close(x: Execution): void {
    if (!this.#matcher) return super.close(x)
    this.#reset(x)
    this.#reader!.close(x)
    this.right.close(x)
  }
}
