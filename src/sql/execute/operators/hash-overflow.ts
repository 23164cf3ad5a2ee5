/** The rows that a full hash table cannot take are sorted, which spills, and come back with equal keys side by side. */
import { ROW, type Step } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { Sort } from './sort.ts'

export interface OverflowOptions {
  readonly keys: readonly { readonly register: number; readonly type: Type }[]
  /** The other registers that come back. */
  readonly registers: readonly number[]
  readonly typeOfRegister: (register: number) => Type | undefined
  /** Returns the next rows that the table has not taken, or a step other than ROW. */
  readonly next: (x: Execution) => Batch | Step
}

/** The table's owner opens and closes the input behind it. */
class Unmatched extends BatchOperator {
  readonly #options: OverflowOptions

  constructor(options: OverflowOptions) {
    super()
    this.#options = options
  }
  produces(): readonly number[] {
    return [...this.#options.registers, ...this.#options.keys.map((key) => key.register)]
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = needed
  }
  open(): void {}
  nextBatch(x: Execution): Step {
    const next = this.#options.next(x)
    if (typeof next !== 'object') return next
    this.batch = next
    return ROW
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'Unmatched' }
  }
}

/** Returns undefined if the rows cannot go to disk. */
export function sortedRest(x: Execution, options: OverflowOptions): Operator | undefined {
  const { keys, typeOfRegister } = options
  const rest = new Unmatched(options)
  if (!x.session.spill.available || !rest.produces().every(typeOfRegister)) return undefined
  const order = keys.map((key) => ({ ...key, descending: false, nullsFirst: false, text: '' }))
  return new Sort(rest, order, typeOfRegister)
}
