/**
 * Rows that any of several index scans finds, each once: what OR over several indexed columns comes to. Rows are told
 * apart by their keys.
 */
import { ROW, type Step } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { Concatenation } from '../prefetch.ts'
import { StringTable } from '../vector/string-table.ts'

const rowKey = new ByteWriter(256)

export class IndexUnion extends Operator {
  readonly scans: readonly Operator[]
  /** Where the scans put a row's key. */
  readonly key: number
  readonly label: string
  readonly condition: string
  readonly #rows = new Concatenation()
  #seen = new StringTable()
  #bytes = 0

  constructor(scans: readonly Operator[], key: number, label: string, condition: string) {
    super()
    this.scans = scans
    this.key = key
    this.label = label
    this.condition = condition
  }
  produces(): readonly number[] {
    return this.scans[0].produces()
  }
  override inputs(): readonly Operator[] {
    return this.scans
  }
  require(needed: ReadonlySet<number>): void {
    for (const scan of this.scans) scan.require(needed)
  }
  open(x: Execution): void {
    this.#forget(x)
    this.#rows.start(x, this.scans)
  }
  next(x: Execution): Step {
    for (;;) {
      const step = this.#rows.next(x)
      if (step !== ROW || this.#isNew(x)) return step
    }
  }
  #isNew(x: Execution): boolean {
    const seen = this.#seen
    const { count, size } = seen
    rowKey.reset()
    rowKey.raw(x.r[this.key])
    if (seen.numberOf(rowKey.slab, 0, rowKey.length, true) < count) return false
    this.#bytes += seen.size - size
    x.grow(seen.size - size)
    return true
  }
  #forget(x: Execution): void {
    x.shrink(this.#bytes)
    this.#bytes = 0
    if (!this.#seen.clear()) this.#seen = new StringTable()
  }
  close(x: Execution): void {
    this.#rows.close(x)
    this.#forget(x)
  }
  describe(): NodeDescription {
    return { name: 'Index Union', alias: this.label, details: [['Union Cond', this.condition]] }
  }
}
