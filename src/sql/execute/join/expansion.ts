/** Collects the results of a nested loop for each row of a left batch, so that the left columns stay vectors. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution } from '../execution.ts'
import { LateRegisters } from '../operators/rename.ts'
import { FunctionScan } from '../scan/sources.ts'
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
  /** The right side of an inner join, if it is a scan of functions. A call's array is then copied at once. */
  readonly #functions: FunctionScan | undefined
  readonly #arena = new Arena()
  /** The slice, and its current row. */
  #left: Batch | undefined = undefined
  #loader: RowLoader | undefined = undefined
  #at = 0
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
    const source = loop.right instanceof LateRegisters ? loop.right.source : loop.right
    this.#functions = source instanceof FunctionScan && loop.type === 'inner' && !loop.condition ? source : undefined
    this.#outputs = loop.type === 'semi' || loop.type === 'anti' ? [] : loop.rightRegisters
  }

  get waiting(): number {
    return Math.max(0, this.#left!.count - this.#at - 1)
  }

  reset(x: Execution): void {
    if (this.#loop.isInRow) this.#loop.right.close(x)
    this.#loop.isInRow = false
    this.#arena.release()
    this.batch = this.#left = this.#loader = this.#rows = this.#saved = undefined
    this.#columns = []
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
    if (this.#loop.isInRow) this.#saved = outputs.map((register) => x.r[register])
    const vectors = this.#columns.map((values) => valueVector(values, count))
    this.batch = new Selection(this.#left!, rows, count, arena).with(outputs, vectors)
    return ROW
  }

  /** Returns ROW when the batch is full, or the slice has ended. */
  #collect(x: Execution): Step {
    const loop = this.#loop
    const { r } = x
    const outputs = this.#outputs
    const rows = this.#rows!
    const columns = this.#columns
    const most = batchRows(x, loop.rowGoal, loop.rows)
    const end = this.#left!.count
    if (this.#saved !== undefined) {
      this.#loader!.load(x, this.#at)
      for (let k = 0; k < outputs.length; k++) r[outputs[k]] = this.#saved[k]
      this.#saved = undefined
    }
    while (this.#at < end && this.#count < most && this.#bytes < knobs.maxBatchValueBytes) {
      if (!loop.isInRow) {
        if (x.tick()) return YIELD
        loop.beginRow(this.#loader!.load(x, this.#at))
      }
      const first = this.#count
      const ready = this.#functions?.start(x) ?? -1
      if (ready >= 0) {
        const count = Math.min(ready, most - first)
        this.#functions!.copyAhead(outputs, columns, first, count)
        this.#count += loop.right.skip(count)
        x.session.work += workOf.row + count * workOf.vectorRow
        if (count === ready) loop.endRow(x)
      } else {
        const step = loop.nextOfRow(x)
        if (step !== ROW && step !== END) return step
        if (step === ROW) for (let k = 0; k < outputs.length; k++) columns[k][first] = r[outputs[k]] ?? null
        if (step === ROW) this.#count++
      }
      for (let i = first; i < this.#count; i++) {
        rows[i] = this.#at
        for (let k = 0; k < outputs.length; k++) this.#bytes += valueBytes(columns[k][i])
      }
      if (!loop.isInRow) this.#at++
    }
    return ROW
  }
}
