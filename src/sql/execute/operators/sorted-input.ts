/** The base of operators that read batches of sorted rows, and look for the places where keys change. */
import type { Type } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { KeyRuns } from '../vector/key-runs.ts'
import { BatchReader } from '../vector/rows.ts'

export interface RunKey {
  readonly register: number
  readonly type: Type
}

export abstract class SortedInput extends BatchOperator {
  readonly input: Operator
  readonly keys: readonly RunKey[]
  /** Whether a user could tell that the operator runs ahead of its consumer. */
  protected readonly isOrderVisible: () => boolean
  protected reader!: BatchReader
  readonly #runs: KeyRuns

  constructor(input: Operator, keys: readonly RunKey[], isOrderVisible: () => boolean) {
    super()
    this.input = input
    this.keys = keys
    this.#runs = new KeyRuns(keys.map(({ type }) => type))
    this.isOrderVisible = isOrderVisible
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  /** @param uses further registers that the operator reads */
  require(needed: ReadonlySet<number>, uses: Iterable<number> = []): void {
    this.needed = new Set([...this.needed, ...needed])
    const all = new Set([...this.needed, ...uses, ...this.keys.map(({ register }) => register)])
    this.input.require(all)
    this.reader = new BatchReader(this.input, all, this.isOrderVisible)
  }
  open(x: Execution): void {
    this.#runs.reset()
    this.dropBatch()
    this.reader.open(x)
  }
  close(x: Execution): void {
    this.#runs.reset()
    this.dropBatch()
    this.reader.close(x)
  }

  /** See `KeyRuns`. */
  protected equalKeys(batch: Batch): Int32Array {
    const keys = this.keys.map(({ register }) => batch.column(register))
    return this.#runs.equalKeys(keys, batch.count, batch.arena)
  }
}
