/** The inner join of all pairs over batches. The right side is kept as vectors, and the condition tests a batch of pairs at once. */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'
import { Materialize } from '../operators/materialize.ts'
import { Arena } from '../vector/arena.ts'
import { Batch, Selection } from '../vector/batch.ts'
import { filter } from '../vector/evaluate.ts'
import { batchRows } from '../vector/rows.ts'
import { constantVector, type Vector } from '../vector/vector.ts'
import { workOf } from '../work.ts'
import type { Matcher } from './batch-loop.ts'
import { PairBatch } from './index-matcher.ts'
import type { NestedLoop } from './join.ts'

/** One row many times, as constants. */
class RepeatedRow extends Batch {
  readonly #row: Batch

  constructor(row: Batch, count: number, arena: Arena) {
    super(count, arena)
    this.#row = row
  }

  protected load(register: number): Vector {
    return constantVector(this.#row.column(register).valueAt(0), this.count)
  }

  override narrow(_rows: Int32Array, count: number, arena: Arena): Batch {
    return new RepeatedRow(this.#row, count, arena)
  }
}

export class PairMatcher implements Matcher {
  batch: Batch | undefined = undefined
  readonly #loop: NestedLoop
  readonly #right: Materialize
  readonly #arena = new Arena()
  /** The slice, and its next row. */
  #left: Batch | undefined = undefined
  #at = 0
  /** The right rows that the current left ones have met. -1: the right side is not open. */
  #met = -1
  /** The left rows that share this pass over the right side. Several do once that is known to be short. */
  #shared = 1
  #pairs = 0

  /** Returns undefined unless the loop is such a join, and its condition may be tested ahead. */
  static of(loop: NestedLoop): PairMatcher | undefined {
    const { type, right, condition } = loop
    const isVectorized = condition === undefined || condition.tests?.every(({ term }) => term !== undefined)
    if (type !== 'inner' || !(right instanceof Materialize) || !isVectorized) return undefined
    return new PairMatcher(loop, right)
  }

  private constructor(loop: NestedLoop, right: Materialize) {
    this.#loop = loop
    this.#right = right
  }

  get waiting(): number {
    return Math.max(0, this.#left!.count - this.#at - this.#shared)
  }

  start(_x: Execution, left: Batch): number {
    this.#left = left
    this.#at = 0
    return left.count
  }

  nextBatch(x: Execution): Step {
    const loop = this.#loop
    const right = this.#right
    const arena = this.#arena
    for (;;) {
      const hasPaired = this.batch !== undefined
      this.batch = undefined
      arena.advance()
      if (hasPaired && x.spent) return YIELD
      if (this.#met < 0) {
        if (this.#at === this.#left!.count || loop.rightTotal === 0) return END
        const most = batchRows(x, loop.rowGoal, this.#pairs)
        this.#shared = Math.max(1, Math.min(this.#left!.count - this.#at, Math.floor(most / (loop.rightTotal ?? most))))
        right.open(x)
        this.#met = 0
      }
      // Rows that share a pass must meet all right rows in one batch, or their order would change.
      right.wanted = this.#shared > 1 ? loop.rightTotal! : batchRows(x, loop.rowGoal, this.#pairs)
      const step = right.nextBatch(x)
      if (step !== ROW && step !== END) return step
      if (step === END) {
        loop.rightTotal = this.#met
        this.#at += this.#shared
        this.#met = -1
        continue
      }
      if (right.batch!.count < right.wanted) this.#shared = 1
      loop.rightRows = Math.max(loop.rightRows, (this.#met += right.batch!.count))
      const pairs = this.#pair(this.#left!.slice(this.#at, this.#at + this.#shared), right.batch!)
      this.#pairs += pairs.count
      x.session.work += pairs.count * workOf.vectorRow
      this.batch = loop.condition === undefined ? pairs : filter(x, pairs, loop.condition.tests!, arena)
      if (this.batch.count > 0) return ROW
    }
  }

  #pair(left: Batch, right: Batch): Batch {
    const arena = this.#arena
    const { rightRegisters } = this.#loop
    if (left.count === 1)
      return new PairBatch(new RepeatedRow(left, right.count, arena), right, rightRegisters, undefined)
    const [leftRows, rightRows] = [arena.integers(), arena.integers()]
    let count = 0
    for (let i = 0; i < left.count; i++)
      for (let k = 0; k < right.count; k++) {
        leftRows[count] = i
        rightRows[count++] = k
      }
    const repeated = new Selection(left, leftRows, count, arena)
    return new PairBatch(repeated, new Selection(right, rightRows, count, arena), rightRegisters, undefined)
  }

  reset(): void {
    this.#arena.release()
    this.batch = this.#left = undefined
    this.#met = -1
    this.#pairs = 0
  }
}
