/** Joins each row of an input's batches with the rows of its set-returning calls. The input's columns stay vectors. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { batchRows, RowCursor } from '../vector/rows.ts'
import { valueVector } from '../vector/vector.ts'

export interface ExpansionOptions {
  /** The operator whose rows these are, and the registers that are read above it. */
  readonly owner: Operator
  readonly needed: ReadonlySet<number>
  /** It has batches. The owner opens and closes it. */
  readonly input: Operator
  /** Returns the rows for the input row in `uses`. It keeps no state in registers. */
  readonly sets: Pick<Operator, 'open' | 'next' | 'close'>
  readonly uses: readonly number[]
  /** The registers that `sets` sets and somebody reads. */
  readonly outputs: readonly number[]
  /** An input row without any gets one of NULLs. */
  readonly isOuter: boolean
  readonly isOrderVisible: () => boolean
}

export class Expansion {
  batch: Batch | undefined = undefined
  /** The input's rows since `reset`. */
  inputRows = 0
  readonly #options: ExpansionOptions
  readonly #arena = new Arena()
  readonly #cursor: RowCursor
  /** The input's batch, its current row, and the rows that this one has had so far. -1: `sets` is not open. */
  #source: Batch | undefined = undefined
  #loader: RowLoader | undefined = undefined
  #at = 0
  #matches = -1
  /** The batch that is being collected: each row's position in the input's batch, and the outputs. */
  #rows: Int32Array | undefined = undefined
  #columns: Value[][] = []
  #count = 0
  #bytes = 0
  #returned = 0

  constructor(options: ExpansionOptions) {
    this.#options = options
    this.#cursor = new RowCursor([...options.owner.produced()].filter((register) => options.needed.has(register)))
  }

  /** Call it from `open` and `close`. */
  reset(x: Execution): void {
    if (this.#matches >= 0) this.#options.sets.close(x)
    this.#cursor.start()
    this.#arena.release()
    this.batch = this.#source = this.#loader = this.#rows = undefined
    this.#columns = []
    this.#matches = -1
    this.#count = this.#returned = this.inputRows = 0
  }

  next(x: Execution): Step {
    return this.#cursor.next(x, this.#options.owner, this.#options.owner.rowGoal)
  }

  nextBatch(x: Execution): Step {
    const { input, uses, outputs } = this.#options
    const arena = this.#arena
    do {
      if (this.#rows === undefined) {
        arena.advance()
        if (this.#source === undefined || this.#at === this.#source.count) {
          this.#source = undefined
          const step = input.nextBatch(x)
          if (step !== ROW) return step
          this.#loader = new RowLoader(input.batch!, uses)
          this.#source = input.batch!
          this.#at = 0
          this.inputRows += this.#source.count
        }
        this.#rows = arena.integers()
        this.#columns = outputs.map(() => [null])
        this.#count = this.#bytes = 0
      }
      try {
        const step = this.#collect(x)
        if (step !== ROW) return step
      } catch (error) {
        if (this.#count === 0) throw error
        arena.defer(error)
      }
      if (this.#count === 0) this.#rows = undefined
    } while (this.#count === 0)
    const count = this.#count
    const vectors = this.#columns.map((values) => valueVector(values, count))
    this.batch = new Selection(this.#source!, this.#rows!, count, arena).with(outputs, vectors)
    this.#rows = undefined
    this.#returned += count
    return ROW
  }

  /** Returns ROW when the batch is full, or the input's batch has ended. */
  #collect(x: Execution): Step {
    const { owner, sets, outputs, isOuter, isOrderVisible } = this.#options
    const { r } = x
    const rows = this.#rows!
    const columns = this.#columns
    const most = isOrderVisible() ? 1 : batchRows(x, owner.rowGoal, this.#returned)
    const end = this.#source!.count
    // The consumer has used the registers meanwhile.
    if (this.#matches >= 0) this.#loader!.load(x, this.#at)
    while (this.#at < end && this.#count < most && this.#bytes < knobs.maxBatchValueBytes) {
      if (this.#matches < 0) {
        if (x.tick()) return YIELD
        sets.open(this.#loader!.load(x, this.#at))
        this.#matches = 0
      }
      const step = sets.next(x)
      if (step !== ROW && step !== END) return step
      if (step === ROW || (isOuter && this.#matches === 0)) {
        for (let k = 0; k < outputs.length; k++) {
          const value = step === ROW ? (r[outputs[k]] ?? null) : null
          columns[k][this.#count] = value
          if (typeof value !== 'number') this.#bytes += valueBytes(value)
        }
        rows[this.#count++] = this.#at
        this.#matches++
      }
      if (step === ROW) continue
      sets.close(x)
      this.#matches = -1
      this.#at++
    }
    return ROW
  }
}
