/** Reads a sort's input into one reused row, from batches if the input has them. */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import type { RowBatch } from '../batch/row-batch.ts'
import type { Execution, Operator } from '../execution.ts'
import type { SortLayout } from './sort-buffer.ts'

export class SortInput {
  /** The current row. */
  readonly row: Value[]
  /** The rows read so far, including skipped ones. */
  count = 0
  readonly #input: Operator
  readonly #registers: readonly number[]
  readonly #layout: SortLayout
  /** The batch's values, by position in a row. */
  readonly #vectors: readonly Value[][]
  /** Undefined until the input has started. */
  #hasBatches: boolean | undefined
  #gathered: 'all' | 'first key' | 'none' = 'none'
  #next = 0
  #end = 0

  constructor(input: Operator, registers: readonly number[], layout: SortLayout) {
    this.#input = input
    this.#registers = registers
    this.#layout = layout
    this.row = registers.map(() => null)
    this.#vectors = input.batches === undefined ? [] : registers.map(() => [])
  }

  /** Call when the sort opens or closes. */
  reset(): void {
    this.#hasBatches = this.#input.batches === undefined ? false : undefined
    this.#gathered = 'none'
    this.count = this.#next = this.#end = 0
    this.row.fill(null)
    for (const vector of this.#vectors) vector.length = 0
  }

  /** @param last rows whose first key sorts after this row's may be skipped */
  next(x: Execution, last: readonly Value[] | undefined): Step {
    if (this.#hasBatches === undefined) {
      const started = this.#input.batches!.start(x)
      if (started !== ROW && started !== END) return started
      this.#hasBatches = started === ROW
    }
    if (this.#hasBatches) return this.#nextOfBatch(x, last)
    const step = this.#input.next(x)
    if (step !== ROW) return step
    this.count++
    return this.#fromRegisters(x)
  }

  #fromRegisters(x: Execution): Step {
    const registers = this.#registers
    for (let i = 0; i < registers.length; i++) this.row[i] = x.r[registers[i]]
    return ROW
  }

  #nextOfBatch(x: Execution, last: readonly Value[] | undefined): Step {
    const source = this.#input.batches!
    const { positions, orders } = this.#layout
    const vectors = this.#vectors
    for (;;) {
      if (this.#gathered === 'first key') {
        const keys = vectors[positions[0]]
        const bound = last![positions[0]]
        while (this.#next < this.#end && orders[0](keys[this.#next], bound) > 0) this.#next++
      }
      if (this.#next < this.#end) break
      if (x.spent) return YIELD
      const step = source.next(x)
      if (step !== ROW) return step
      this.#gather(source.batch, last !== undefined && orders.length > 0)
    }
    if (this.#gathered === 'all') {
      for (let i = 0; i < vectors.length; i++) this.row[i] = vectors[i][this.#next]
      this.#next++
      return ROW
    }
    if (x.tick()) return YIELD
    source.batch.load(x, this.#next++)
    return this.#fromRegisters(x)
  }

  #gather(batch: RowBatch, isBounded: boolean): void {
    const registers = this.#registers
    this.#next = 0
    this.#end = batch.count
    this.count += batch.count
    const gathers =
      batch.storedBytes() <= knobs.maxGatheredSortBytes && registers.every((register) => batch.has(register))
    this.#gathered = !gathers ? 'none' : isBounded ? 'first key' : 'all'
    for (let i = 0; gathers && i < registers.length; i++)
      if (!isBounded || i === this.#layout.positions[0]) batch.gather(registers[i], this.#vectors[i])
  }
}
