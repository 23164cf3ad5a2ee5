/**
 * Bridges between numbering: a sub-query's outputs as an entry's columns, and sources whose columns are known only when
 * the whole plan is (a register is given to a column at its first use, which may be above).
 */
import { ROW, type Step } from '../../../base/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { RenamedBatch } from '../vector/batch.ts'
import { constantVector } from '../vector/vector.ts'
import { OneInput } from './one-input.ts'

const presence = -100

/** Copies a sub-query's outputs to the registers of the entry's columns. */
export class Rename extends OneInput {
  readonly #byColumn: ReadonlyMap<number, number>
  readonly #outputs: readonly number[]
  /** The size of `#byColumn` that the next three were computed for. */
  #known = 0
  #from: number[] = []
  #to: number[] = []
  #presence = -1

  constructor(input: Operator, byColumn: ReadonlyMap<number, number>, outputs: readonly number[]) {
    super(input)
    this.#byColumn = byColumn
    this.#outputs = outputs
  }
  override produces(): readonly number[] {
    return [...this.#byColumn.values()]
  }
  override require(_needed: ReadonlySet<number>): void {
    this.input.require(new Set(this.#outputs))
  }
  override open(x: Execution): void {
    if (this.#known !== this.#byColumn.size) {
      const columns = [...this.#byColumn].filter(([column]) => column > 0)
      this.#from = columns.map(([column]) => this.#outputs[column - 1])
      this.#to = columns.map(([, register]) => register)
      this.#presence = this.#byColumn.get(presence) ?? -1
      this.#known = this.#byColumn.size
    }
    this.input.open(x)
  }
  next(x: Execution): Step {
    const step = this.input.next(x)
    if (step !== ROW) return step
    for (let i = 0; i < this.#from.length; i++) x.r[this.#to[i]] = x.r[this.#from[i]]
    if (this.#presence >= 0) x.r[this.#presence] = true
    return ROW
  }
  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    const step = this.input.nextBatch(x)
    if (step !== ROW) return step
    const batch = new RenamedBatch(this.input.batch!, this.#from, this.#to)
    this.batch = this.#presence < 0 ? batch : batch.with([this.#presence], [constantVector(true, batch.count)])
    return ROW
  }
  override close(x: Execution): void {
    this.batch = undefined
    super.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Subquery Scan' }
  }
}

/** A source made at its first opening, when every column that is read has its register. */
export class LateRegisters extends Operator {
  readonly #make: (byColumn: ReadonlyMap<number, number>) => Operator
  readonly #byColumn: ReadonlyMap<number, number>
  #source: Operator | undefined
  /** The plan is complete, so the source may be made. */
  #isRequired = false
  /** The size of `#byColumn` that `#presence` was read at. */
  #known = 0
  #presence = -1

  constructor(make: (byColumn: ReadonlyMap<number, number>) => Operator, byColumn: ReadonlyMap<number, number>) {
    super()
    this.#make = make
    this.#byColumn = byColumn
  }
  get source(): Operator {
    this.#source ??= this.#make(this.#byColumn)
    return this.#source
  }
  produces(): readonly number[] {
    return [...this.#byColumn.values()]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.source]
  }
  require(_needed: ReadonlySet<number>): void {
    this.#isRequired = true
  }
  override get hasBatches(): boolean {
    return this.#isRequired && this.source.hasBatches
  }
  override nextBatch(x: Execution): Step {
    const step = this.#source!.nextBatch(x)
    if (step !== ROW) return step
    const batch = this.#source!.batch!
    this.batch = this.#presence < 0 ? batch : batch.with([this.#presence], [constantVector(true, batch.count)])
    return ROW
  }
  open(x: Execution): void {
    if (this.#known !== this.#byColumn.size) this.#presence = this.#byColumn.get(presence) ?? -1
    this.#known = this.#byColumn.size
    this.source.open(x)
  }
  next(x: Execution): Step {
    const step = this.#source!.next(x)
    if (step === ROW && this.#presence >= 0) x.r[this.#presence] = true
    return step
  }
  override skip(rows: number): number {
    return this.#source?.skip(rows) ?? 0
  }
  close(x: Execution): void {
    this.batch = undefined
    this.#source?.close(x)
  }
  describe(): NodeDescription {
    return this.source.describe()
  }
}
