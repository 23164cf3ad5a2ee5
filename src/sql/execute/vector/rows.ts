/** The two bridges between rows in registers and batches. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution, Operator } from '../execution.ts'
import { Arena } from './arena.ts'
import { BareBatch, type Batch } from './batch.ts'
import { valueVector } from './vector.ts'

export interface BatchSource {
  /** After ROW, `batch` has at least one row, and is valid until the next call. */
  nextBatch(x: Execution): Step
  readonly batch: Batch | undefined
}

/** Returns the size of the next batch from memory, after `returned` rows. It starts small if the consumer may stop early. */
export function batchRows(x: Execution, goal: number, returned: number): number {
  if (!knobs.batchExecution) return 1
  return Math.min(Math.max(goal, returned, 1), Math.max(x.pace, knobs.firstCollectedRows), batchCapacity)
}

/** Reads any operator in batches. It collects the rows of one that has none. */
export class BatchReader implements BatchSource {
  batch: Batch | undefined = undefined
  /** If positive, a collected batch ends after so many more rows, which may be all that the consumer needs. */
  pauseAfter = 0
  readonly #input: Operator
  readonly #limited: Operator
  readonly #needed: ReadonlySet<number>
  readonly #isOrdered: () => boolean
  readonly #arena = new Arena()
  #registers: readonly number[] | undefined = undefined
  /** The rows so far, by column. */
  #columns: Value[][] = []
  /** The input's registers, if it had yielded when the batch was returned. */
  #interrupted: Value[] | undefined = undefined
  #count = 0
  #bytes = 0
  #limit = 0
  #ended = false

  /**
   * @param isOrdered whether a user could tell that the input runs ahead of its consumer
   * @param limited batches start small if this operator has a row goal
   */
  constructor(input: Operator, needed: ReadonlySet<number>, isOrdered: () => boolean, limited = input) {
    this.#limited = limited
    this.#input = input
    this.#needed = needed
    this.#isOrdered = isOrdered
  }

  open(x: Execution): void {
    this.#reset()
    this.#input.open(x)
  }

  close(x: Execution): void {
    this.#reset()
    this.#input.close(x)
  }

  #reset(): void {
    this.#arena.release()
    this.batch = this.#interrupted = undefined
    if (this.#columns.length > 0) this.#columns = []
    this.#count = this.#bytes = this.#limit = 0
    this.#ended = false
  }

  nextBatch(x: Execution): Step {
    const input = this.#input
    if (input.hasBatches) {
      const step = input.nextBatch(x)
      this.batch = input.batch
      return step
    }
    const hasReturned = this.batch !== undefined
    this.#resume(x)
    if (this.#ended) return END
    if (hasReturned && this.#limit > 1 && x.spent) return YIELD
    if (this.#count === 0) this.#start(x)
    try {
      const step = this.#collect(x)
      // The next row may never come, as from an endless recursion under a LIMIT.
      if (step === YIELD && this.#count > 0) this.#interrupted = this.#registers!.map((register) => x.r[register])
      else if (step !== ROW && step !== END) return step
      this.#ended = step === END
    } catch (error) {
      if (this.#count === 0) throw error
      this.#arena.defer(error)
    }
    const count = this.#count
    if (count === 0) return END
    const vectors = this.#columns.map((values) => valueVector(values, count))
    this.batch = new BareBatch(count, this.#arena, x.r, this.#registers!, vectors)
    this.#count = this.#bytes = 0
    this.pauseAfter = Math.max(0, this.pauseAfter - count)
    return ROW
  }

  /** Goes on row by row, after the last batch. */
  next(x: Execution): Step {
    this.#resume(x)
    return this.#ended ? END : this.#input.next(x)
  }

  /** The input expects its last row in the registers, which the consumer has used meanwhile. */
  #resume(x: Execution): void {
    if (this.batch === undefined || this.#input.hasBatches) return
    const last = this.batch.count - 1
    const registers = this.#registers!
    const interrupted = this.#interrupted
    for (let k = 0; k < registers.length; k++) x.r[registers[k]] = interrupted ? interrupted[k] : this.#columns[k][last]
    this.batch = this.#interrupted = undefined
    this.#arena.advance()
  }

  #start(x: Execution): void {
    const input = this.#input
    const produced = input.produced()
    this.#registers ??= [...this.#needed].filter((register) => produced.has(register))
    this.#columns = this.#registers.map(() => [null])
    const grown =
      this.#limit > 0 ? 2 * this.#limit : this.#limited.rowGoal < batchCapacity ? 1 : knobs.firstCollectedRows
    this.#limit =
      this.#isOrdered() || !knobs.batchExecution
        ? 1
        : Math.min(grown, this.pauseAfter || grown, Math.max(x.pace, knobs.firstCollectedRows), batchCapacity)
  }

  #collect(x: Execution): Step {
    const { r } = x
    const registers = this.#registers!
    const columns = this.#columns
    while (this.#count < this.#limit && this.#bytes < knobs.maxBatchValueBytes) {
      const step = this.#input.next(x)
      if (step !== ROW) return step
      const row = this.#count++
      for (let k = 0; k < registers.length; k++) {
        const value = r[registers[k]] ?? null
        columns[k][row] = value
        if (typeof value !== 'number') this.#bytes += valueBytes(value)
      }
    }
    return ROW
  }
}

/** Puts the rows of batches into registers, one at a time. */
export class RowCursor {
  /** The next row of the batch, and its row count. */
  at = 0
  count = 0
  readonly #registers: readonly number[]
  #batch: Batch | undefined = undefined
  /** The values of the batch's rows from `#from` until `#to`, by column. */
  #columns: readonly Value[][] = []
  #from = 0
  #to = 0
  #hasSkipped = false

  constructor(registers: readonly number[]) {
    this.#registers = registers
  }

  /** Call it without a batch to drop the last one. */
  start(batch?: Batch): void {
    this.#batch = batch
    this.count = batch?.count ?? 0
    this.at = this.#from = this.#to = 0
    if (this.#columns.length > 0) this.#columns = []
  }

  /** @param goal the rows that the consumer may want */
  next(x: Execution, source: BatchSource, goal: number): Step {
    if (this.at === this.count) {
      this.start()
      const step = source.nextBatch(x)
      if (step !== ROW) return step
      this.start(source.batch)
    }
    if (x.tick()) return YIELD
    this.load(x, goal)
    return ROW
  }

  load({ r }: Execution, goal: number): void {
    const registers = this.#registers
    if (this.count === 1) {
      for (let k = 0; k < registers.length; k++) r[registers[k]] = this.#batch!.column(registers[k]).valueAt(0)
      this.at++
      return
    }
    if (this.at >= this.#to) this.#decode(goal)
    const columns = this.#columns
    const row = this.at++ - this.#from
    for (let k = 0; k < registers.length; k++) r[registers[k]] = columns[k][row]
  }

  skip(rows: number): number {
    const skipped = Math.min(rows, this.count - this.at)
    this.at += skipped
    this.#hasSkipped = skipped < rows
    return skipped
  }

  #decode(goal: number): void {
    this.#from = this.at
    this.#to = Math.min(this.count, this.at + (this.#hasSkipped ? 1 : Math.max(goal, this.at, 1)))
    this.#hasSkipped = false
    const rows = this.#batch!.slice(this.#from, this.#to)
    this.#columns = this.#registers.map((register) => rows.column(register).boxed())
  }
}
