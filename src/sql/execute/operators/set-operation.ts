/** INTERSECT and EXCEPT, with or without ALL: different rows with their counts on either side, each as often as it stays. */
import { ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { BatchReader } from '../vector/rows.ts'

export class SetOperationScan extends BatchOperator {
  readonly op: 'intersect' | 'except'
  readonly all: boolean
  readonly groups: Operator
  /** Registers of the counts. */
  readonly left: number
  readonly right: number
  readonly #arena = new Arena()
  #reader!: BatchReader
  /** The groups that are being returned, the next of them, and how often it has been returned. */
  #counted: Batch | undefined = undefined
  #at = 0
  #repeated = 0

  constructor(op: 'intersect' | 'except', all: boolean, groups: Operator, left: number, right: number) {
    super()
    this.op = op
    this.all = all
    this.groups = groups
    this.left = left
    this.right = right
  }
  produces(): readonly number[] {
    return this.groups.produces()
  }
  override inputs(): readonly Operator[] {
    return this.groups.inputs()
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = new Set([...this.needed, ...needed])
    const all = new Set([...this.needed, this.left, this.right])
    this.groups.require(all)
    this.#reader = new BatchReader(this.groups, all, () => false)
  }
  open(x: Execution): void {
    this.#reset()
    this.#reader.open(x)
  }
  nextBatch(x: Execution): Step {
    const arena = this.#arena
    const hasReturned = this.batch !== undefined
    this.batch = undefined
    if (hasReturned && x.spent) return YIELD
    for (;;) {
      arena.advance()
      if (this.#counted === undefined) {
        const step = this.#reader.nextBatch(x)
        if (step !== ROW) return step
        this.#counted = this.#reader.batch!
        this.#at = this.#repeated = 0
      }
      const groups = this.#counted
      const [left, right, rows] = [groups.column(this.left), groups.column(this.right), arena.integers()]
      let count = 0
      for (; this.#at < groups.count; this.#at++, this.#repeated = 0) {
        const times = this.#times(left.valueAt(this.#at), right.valueAt(this.#at))
        for (; this.#repeated < times && count < batchCapacity; this.#repeated++) rows[count++] = this.#at
        if (this.#repeated < times) break
      }
      if (this.#at === groups.count) this.#counted = undefined
      if (count === 0) continue
      this.batch = new Selection(groups, rows, count, arena)
      return ROW
    }
  }
  #reset(): void {
    this.dropBatch()
    this.#arena.release()
    this.#counted = undefined
  }
  #times(left: number, right: number): number {
    if (this.op === 'intersect') return this.all ? Math.min(left, right) : left > 0 && right > 0 ? 1 : 0
    return this.all ? Math.max(0, left - right) : left > 0 && right === 0 ? 1 : 0
  }
  close(x: Execution): void {
    this.#reset()
    this.#reader.close(x)
  }
  describe(): NodeDescription {
    const command = `${this.op === 'intersect' ? 'Intersect' : 'Except'}${this.all ? ' All' : ''}`
    return {
      name: `HashSetOp ${command}`,
      properties: { 'Node Type': 'SetOp', Strategy: 'Hashed', Command: command },
    }
  }
}
