/** The base of scans that get their rows a page at a time. It tests the filter, on rows or on vectors. */
import { ROW, type Step, YIELD } from '../base/index.ts'
import { type Execution, Operator } from '../sql/execute/execution.ts'
import type { Condition } from '../sql/execute/operators/basic.ts'
import { Arena } from '../sql/execute/vector/arena.ts'
import type { Batch } from '../sql/execute/vector/batch.ts'
import { filter } from '../sql/execute/vector/evaluate.ts'
import { batchRows } from '../sql/execute/vector/rows.ts'

export interface PagedScanOptions {
  /** The register of each column that is read, by attribute number. */
  readonly registers: ReadonlyMap<number, number>
  readonly filter: Condition | undefined
}

export abstract class PagedScan<Options extends PagedScanOptions> extends Operator {
  readonly options: Options
  /** Counts the rows that batches have dropped. */
  rejected = 0
  readonly #arena = new Arena()
  #read = 0
  /** The filter was suspended, so the same row is tested again. */
  #held = false

  constructor(options: Options) {
    super()
    this.options = options
  }

  /** Returns ROW once the current page has an unread row. */
  protected abstract fill(x: Execution): Step
  /** Puts that row into the registers. */
  protected abstract takeRow(x: Execution): void
  /** Returns the page's next rows: at least one, and at most `most`. */
  protected abstract takeRows(x: Execution, most: number, arena: Arena): Batch
  /** Whether it is likely to read many rows. */
  protected abstract get isLong(): boolean

  produces(): readonly number[] {
    return [...this.options.registers.values()]
  }

  require(): void {}

  override get rowFilter(): Condition | undefined {
    return this.options.filter
  }

  next(x: Execution): Step {
    const condition = this.options.filter
    for (;;) {
      if (!this.#held) {
        const step = x.tick() ? YIELD : this.fill(x)
        if (step !== ROW) return step
        this.takeRow(x)
      }
      if (condition === undefined) return ROW
      this.#held = condition.suspends
      const passes = condition.eval(x)
      this.#held = false
      if (passes === true) return ROW
    }
  }

  override get hasBatches(): boolean {
    const { filter: condition, registers } = this.options
    if (!this.isLong || [...registers.keys()].some((column) => column <= 0)) return false
    return condition === undefined || (condition.tests?.every(({ term }) => term !== undefined) ?? false)
  }

  override nextBatch(x: Execution): Step {
    for (const tests = this.options.filter?.tests; ;) {
      this.#arena.advance()
      const step = this.#read > 0 && x.spent ? YIELD : this.fill(x)
      if (step !== ROW) return step
      const all = this.takeRows(x, batchRows(x, this.rowGoal, this.#read), this.#arena)
      this.#read += all.count
      this.batch = tests === undefined ? all : filter(x, all, tests, all.arena)
      this.rejected += all.count - this.batch.count
      if (this.batch.count > 0) return ROW
    }
  }

  close(): void {
    this.#arena.release()
    this.batch = undefined
    this.#read = 0
    this.#held = false
  }
}
