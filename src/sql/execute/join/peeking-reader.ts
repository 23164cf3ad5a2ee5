/** The probe side of a hash join. It can read ahead before the table is built, which shows a side with far fewer rows than expected. */
import { END, floatZero, ROW, type Step } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { RowStore, storedRange } from '../vector/column-store.ts'
import { BatchReader } from '../vector/rows.ts'

export class PeekingReader extends BatchReader {
  /** The input's row count, if `peek` has reached its end. */
  total: number | undefined = undefined
  readonly #arena = new Arena()
  /** The rows that were read ahead, and the next one to return. */
  #kept: RowStore | undefined = undefined
  #at = 0
  #bytes = 0
  #work = floatZero
  /** The input's own last batch, while `batch` has kept rows. */
  #last: Batch | undefined = undefined
  #failure: unknown = undefined

  /**
   * As the first `nextBatch`, but reads on until it has `rows` rows, or has done that much counted work.
   * @param registers those that are read of the rows
   */
  peek(x: Execution, registers: readonly number[], rows: number, work: number): Step {
    for (let isEnough = false; !isEnough;) {
      const before = x.session.work
      let step: Step
      try {
        step = super.nextBatch(x)
      } catch (error) {
        if (this.#kept === undefined) throw error
        // It is raised after the rows before it, if it is a row's error.
        this.#arena.defer(error)
        this.#arena.release()
        this.#failure = error
        break
      }
      this.#work += x.session.work - before
      if (step === END && this.#kept !== undefined) this.total = this.#kept.count
      else if (step !== ROW) return step
      if (step === END) break
      isEnough = (this.#kept?.count ?? 0) + this.batch!.count >= rows || this.#work >= work
      if (isEnough && this.#kept === undefined) return ROW
      this.#kept ??= new RowStore(registers)
      this.#kept.append(this.batch!)
      x.grow(this.#kept.size - this.#bytes)
      this.#bytes = this.#kept.size
      isEnough ||= this.#bytes > x.session.cachedSettings.workMemory / 4
    }
    this.#last = this.batch
    return this.nextBatch(x)
  }

  override nextBatch(x: Execution): Step {
    const kept = this.#kept
    if (kept === undefined || this.#at === kept.count) return this.#resumes(x) ? super.nextBatch(x) : END
    this.#arena.advance()
    const count = Math.min(batchCapacity, kept.count - this.#at)
    this.batch = storedRange(kept, this.#at, count, this.#arena, x.r)
    this.#at += count
    return ROW
  }

  /** Whether the input may have rows after the kept ones. */
  #resumes(x: Execution): boolean {
    if (this.#kept === undefined) return true
    if (this.#failure !== undefined) throw this.#failure
    if (this.total !== undefined) return false
    this.batch = this.#last
    this.#drop(x)
    return true
  }

  override open(x: Execution): void {
    this.#drop(x)
    super.open(x)
  }

  override close(x: Execution): void {
    this.#drop(x)
    super.close(x)
  }

  #drop(x: Execution): void {
    this.#work = 0
    if (this.#kept === undefined) return
    this.#arena.release()
    x.shrink(this.#bytes)
    this.#kept = this.#last = this.#failure = this.total = undefined
    this.#at = this.#bytes = 0
  }
}
