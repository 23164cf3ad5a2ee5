/** Keeps its input's rows to be read again, until it is closed: the inner side of a nested loop. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { BatchReader } from '../vector/rows.ts'
import { valueVector } from '../vector/vector.ts'
import { OneInput } from './one-input.ts'
import { KeptRows, waitFor } from './row-store.ts'

export class Materialize extends OneInput {
  readonly typeOfRegister: (register: number) => Type | undefined
  /** The most rows of the next batch. A loop calls either `next` or `nextBatch`. */
  wanted = 1
  readonly #arena = new Arena()
  #reader!: BatchReader
  #registers: number[] = []
  #rows: KeptRows | undefined
  #complete = false
  #at = 0

  constructor(input: Operator, typeOfRegister: (register: number) => Type | undefined) {
    super(input)
    this.typeOfRegister = typeOfRegister
  }
  override require(needed: ReadonlySet<number>): void {
    const produced = this.input.produced()
    this.#registers = [...needed].filter((r) => produced.has(r))
    this.input.require(needed)
    this.#reader = new BatchReader(this.input, needed, () => false)
  }
  override open(x: Execution): void {
    this.#at = 0
    if (this.#rows !== undefined) return
    this.#rows = new KeptRows(this.#registers.map(this.typeOfRegister))
    this.#complete = false
    this.#reader.open(x)
  }
  next(x: Execution): Step {
    const rows = this.#rows!
    const registers = this.#registers
    if (this.#at < rows.count) {
      const row = rows.find(x, this.#at)
      if (row === undefined) return waitFor(x, rows)
      this.#at++
      for (let i = 0; i < row.length; i++) x.r[registers[i]] = row[i]
      return ROW
    }
    if (this.#complete) return END
    if (rows.waiting) return waitFor(x, rows)
    const step = this.input.next(x)
    if (step === ROW) {
      rows.push(
        x,
        registers.map((r) => x.r[r]),
      )
      this.#at++
      rows.overflows(x)
    } else if (step === END) this.#complete = true
    return step
  }
  override nextBatch(x: Execution): Step {
    const rows = this.#rows!
    this.#arena.advance()
    if (this.#at === rows.count) {
      if (this.#complete) return END
      if (rows.waiting) return waitFor(x, rows)
      const step = this.#reader.nextBatch(x)
      this.#complete = step === END
      if (step !== ROW) return step
      const { count, arena } = this.#reader.batch!
      // Stored bytes would be decoded again for each left row.
      const columns = this.#registers.map((register) => this.#reader.batch!.column(register))
      rows.append(
        x,
        columns.map((column) => (column.unbox(arena) ? column : valueVector(column.boxed(), count))),
        count,
        arena,
      )
      rows.overflows(x)
    }
    this.batch = rows.batchAt(x, this.#at, this.wanted, this.#registers, this.#arena)
    if (this.batch === undefined) return waitFor(x, rows)
    this.#at += this.batch.count
    return ROW
  }
  override close(x: Execution): void {
    if (this.#rows === undefined) return
    this.#arena.release()
    this.batch = undefined
    this.#reader.close(x)
    this.#rows.close(x)
    this.#rows = undefined
  }
  describe(): NodeDescription {
    return { name: 'Materialize' }
  }
}
