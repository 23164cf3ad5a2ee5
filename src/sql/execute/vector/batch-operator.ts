/** The base of operators that compute batches. A consumer of rows gets them from those. */
import type { Step } from '../../../base/index.ts'
import { type Execution, Operator } from '../execution.ts'
import { RowCursor } from './rows.ts'

export abstract class BatchOperator extends Operator {
  /** The registers that are read above. */
  needed: ReadonlySet<number> = new Set()
  #rows: RowCursor | undefined = undefined

  override get hasBatches(): boolean {
    return true
  }

  abstract override nextBatch(x: Execution): Step

  next(x: Execution): Step {
    this.#rows ??= new RowCursor([...this.produced()].filter((register) => this.needed.has(register)))
    return this.#rows.next(x, this, this.rowGoal)
  }

  override skip(rows: number): number {
    return this.#rows?.skip(rows) ?? 0
  }

  /** Call it from `open` and `close`. */
  protected dropBatch(): void {
    this.#rows?.start()
    this.batch = undefined
  }
}
