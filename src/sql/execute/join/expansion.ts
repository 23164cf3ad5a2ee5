/** Runs a nested loop's right side for each row of a left batch. The left columns stay vectors. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { batchRows } from '../vector/rows.ts'
import { valueVector } from '../vector/vector.ts'
import { workOf } from '../work.ts'
import type { Matcher } from './batch-loop.ts'
import type { NestedLoop } from './join.ts'

export class Expansion implements Matcher {
  batch: Batch | undefined = undefined
  readonly #loop: NestedLoop
  /** The left registers that the right side reads, and its own that are read above. */
  readonly #uses: readonly number[]
  readonly #outputs: readonly number[]
  readonly #arena = new Arena()
  /** The slice, its current row, and the matches that this one has had so far. -1: the right side is not open. */
  #left: Batch | undefined = undefined
  #loader: RowLoader | undefined = undefined
  #at = 0
  #matches = -1
  /** The outputs as an open right side left them, while the consumer uses the registers. */
  #saved: Value[] | undefined = undefined
  /** The batch that is being collected: each row's position in the slice, and the outputs. */
  #rows: Int32Array | undefined = undefined
  #columns: Value[][] = []
  #count = 0
  #bytes = 0

  constructor(loop: NestedLoop, uses: readonly number[]) {
    this.#loop = loop
    this.#uses = uses
    this.#outputs = loop.type === 'semi' || loop.type === 'anti' ? [] : loop.rightRegisters
  }

  get waiting(): number {
    return Math.max(0, this.#left!.count - this.#at - 1)
  }

  reset(x: Execution): void {
    if (this.#matches >= 0) this.#loop.right.close(x)
    this.#arena.release()
    this.batch = this.#left = this.#loader = this.#rows = this.#saved = undefined
    this.#columns = []
    this.#matches = -1
  }

  start(_x: Execution, left: Batch): number {
    this.#loader = new RowLoader(left, this.#uses)
    this.#left = left
    this.#at = 0
    return left.count
  }

  nextBatch(x: Execution): Step {
    const outputs = this.#outputs
    const arena = this.#arena
    if (this.#rows === undefined) {
      arena.advance()
      if (this.#at === this.#left!.count) return END
      this.#rows = arena.integers()
      this.#columns = outputs.map(() => [null])
      this.#count = this.#bytes = 0
    }
    try {
      const step = this.#collect(x)
      // After YIELD the next row may never come, as from an endless recursion under a LIMIT.
      if (step !== ROW && (step !== YIELD || this.#count === 0)) return step
    } catch (error) {
      if (this.#count === 0) throw error
      arena.defer(error)
    }
    const [rows, count] = [this.#rows, this.#count]
    this.#rows = undefined
    if (count === 0) return END
    if (this.#matches >= 0) this.#saved = outputs.map((register) => x.r[register])
    const vectors = this.#columns.map((values) => valueVector(values, count))
    this.batch = new Selection(this.#left!, rows, count, arena).with(outputs, vectors)
    return ROW
  }

  /** Returns ROW when the batch is full, or the slice has ended. */
  #collect(x: Execution): Step {
    const { type, right, rowGoal, rows: returned } = this.#loop
    const { r, session } = x
    const outputs = this.#outputs
    const rows = this.#rows!
    const columns = this.#columns
    const most = batchRows(x, rowGoal, returned)
    const end = this.#left!.count
    const [keepsMatches, keepsUnmatched] = [type !== 'anti', type === 'left' || type === 'anti']
    const wantsAll = type === 'inner' || type === 'left'
    if (this.#saved !== undefined) {
      this.#loader!.load(x, this.#at)
      for (let k = 0; k < outputs.length; k++) r[outputs[k]] = this.#saved[k]
      this.#saved = undefined
    }
    while (this.#at < end && this.#count < most && this.#bytes < knobs.maxBatchValueBytes) {
      if (this.#matches < 0) {
        if (x.tick()) return YIELD
        right.open(this.#loader!.load(x, this.#at))
        this.#matches = 0
      }
      const step = right.next(x)
      if (step !== ROW && step !== END) return step
      session.work += workOf.row
      if (step === ROW ? keepsMatches : keepsUnmatched && this.#matches === 0) {
        for (let k = 0; k < outputs.length; k++) {
          const value = step === ROW ? (r[outputs[k]] ?? null) : null
          columns[k][this.#count] = value
          if (typeof value !== 'number') this.#bytes += valueBytes(value)
        }
        rows[this.#count++] = this.#at
        this.#matches++
      }
      if (step === ROW && wantsAll) continue
      right.close(x)
      this.#matches = -1
      this.#at++
    }
    return ROW
  }
}
