/** Incremental sort: the input is sorted by the first keys, so each run of equal ones is sorted by itself. */
import { END, ROW, type Step } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Type } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { OneInput } from './one-input.ts'
import { Sort } from './sort.ts'
import type { SortKey } from './sort-order.ts'
import { SortedInput } from './sorted-input.ts'

export class PartialSort extends OneInput {
  readonly #runs: Runs
  readonly #sort: Sort

  /** @param limit the LIMIT directly above, which bounds the rows that each sort keeps */
  constructor(
    input: Operator,
    keys: readonly SortKey[],
    sortedKeys: number,
    typeOfRegister: (register: number) => Type | undefined,
    isOrderVisible: () => boolean,
    limit?: { readonly count: Eval | undefined; readonly offset: Eval | undefined },
  ) {
    super(input)
    this.#runs = new Runs(input, keys.slice(0, sortedKeys), isOrderVisible)
    this.#sort = new Sort(this.#runs, keys, typeOfRegister, limit?.count, limit?.offset)
  }
  /** A run ends only with the next one's first row, and the last run may have more rows than are wanted. */
  override expect(rows: number): void {
    this.rowGoal = this.#runs.rowGoal = rows
    this.input.expect(2 * (rows + 1))
  }
  override require(needed: ReadonlySet<number>): void {
    this.#sort.require(needed)
  }
  override open(x: Execution): void {
    this.#runs.start(x)
    this.#sort.open(x)
  }
  next(x: Execution): Step {
    for (;;) {
      const step = this.#sort.next(x)
      if (step !== END || this.#runs.isLast) return step
      this.#sort.open(x)
    }
  }
  override close(x: Execution): void {
    this.#sort.close(x)
  }
  describe(): NodeDescription {
    const texts = this.#sort.keys.map(({ text }) => text)
    const details = [
      ['Sort Key', texts],
      ['Presorted Key', texts.slice(0, this.#runs.keys.length)],
    ] as const
    return { name: 'Incremental Sort', details }
  }
}

/** Returns END after whole runs, and goes on when it is opened again. Short runs of one batch are sorted together. */
class Runs extends SortedInput {
  /** The input has ended. */
  isLast = false
  /** The start of the next run. */
  #rest: Batch | undefined = undefined
  #hasRows = false
  #isCut = false
  #hasRead = false

  start(x: Execution): void {
    this.isLast = this.#hasRead = false
    this.#rest = undefined
    super.open(x)
  }
  override open(): void {
    this.#hasRows = this.#isCut = false
  }
  nextBatch(x: Execution): Step {
    if (this.#isCut) return END
    if (this.#rest !== undefined) {
      this.batch = this.#rest
      this.#rest = undefined
      this.#hasRows = true
      return ROW
    }
    if (!this.#hasRead) this.reader.pauseAfter = this.rowGoal < batchCapacity ? Math.ceil(this.rowGoal) + 1 : 0
    this.#hasRead = true
    const step = this.reader.nextBatch(x)
    this.isLast = step === END
    if (step !== ROW) return step
    const batch = this.reader.batch!
    const equal = this.equalKeys(batch)
    let cut = batch.count - 1
    while (cut >= 0 && equal[cut] === this.keys.length) cut--
    this.#isCut = cut > 0 || (cut === 0 && this.#hasRows)
    this.#hasRows = true
    if (this.#isCut) this.#rest = batch.slice(cut, batch.count)
    if (this.#isCut && cut === 0) return END
    this.batch = this.#isCut ? batch.slice(0, cut) : batch
    return ROW
  }
  override close(x: Execution): void {
    this.#rest = undefined
    super.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Runs' }
  }
}
