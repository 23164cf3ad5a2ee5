/** Reads a sort's input into one reused row. */
import { ROW, type Step } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'

export class SortInput {
  /** The current row. */
  readonly row: Value[]
  /** The rows read so far, including skipped ones. */
  count = 0
  readonly #input: Operator
  readonly #registers: readonly number[]
  readonly #keep: (batch: Batch) => Batch
  /** The batch's values, by position in a row. */
  #columns: readonly Value[][] = []
  #next = 0
  #end = 0

  /** @param keep drops rows that a limit will never show */
  constructor(input: Operator, registers: readonly number[], keep: (batch: Batch) => Batch) {
    this.#input = input
    this.#registers = registers
    this.#keep = keep
    this.row = registers.map(() => null)
  }

  /** Call when the sort opens or closes. */
  reset(): void {
    this.count = this.#next = this.#end = 0
    this.row.fill(null)
    if (this.#columns.length > 0) this.#columns = []
  }

  next(x: Execution): Step {
    const input = this.#input
    const registers = this.#registers
    const { row } = this
    if (this.#end === 0 && !input.hasBatches) {
      const step = input.next(x)
      if (step !== ROW) return step
      this.count++
      for (let k = 0; k < registers.length; k++) row[k] = x.r[registers[k]]
      return ROW
    }
    while (this.#next === this.#end) {
      const step = input.nextBatch(x)
      if (step !== ROW) return step
      this.count += input.batch!.count
      const batch = this.#keep(input.batch!)
      if (batch.count === 0) continue
      this.#columns = registers.map((register) => batch.column(register).boxed())
      this.#next = 0
      this.#end = batch.count
    }
    const at = this.#next++
    for (let k = 0; k < row.length; k++) row[k] = this.#columns[k][at]
    return ROW
  }
}
