/**
 * Rows that any of several index scans finds, each once: what OR over several indexed columns comes to. Rows are told
 * apart by their keys.
 */
import { ROW, type Step } from '../../../base/index.ts'
import { keyText } from '../../../transaction/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { Concatenation } from '../prefetch.ts'

export class IndexUnion extends Operator {
  readonly scans: readonly Operator[]
  /** Where the scans put a row's key. */
  readonly key: number
  readonly label: string
  readonly condition: string
  readonly #rows = new Concatenation()
  #seen = new Set<string>()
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
    const bytes: Uint8Array = x.r[this.key]
    const key = keyText(bytes, 0, bytes.length)
    if (this.#seen.has(key)) return false
    this.#seen.add(key)
    this.#bytes += 64 + key.length
    x.grow(64 + key.length)
    return true
  }
  #forget(x: Execution): void {
    x.shrink(this.#bytes)
    this.#bytes = 0
    if (this.#seen.size > 0) this.#seen = new Set()
  }
  close(x: Execution): void {
    this.#rows.close(x)
    this.#forget(x)
  }
  describe(): NodeDescription {
    return { name: 'Index Union', alias: this.label, details: [['Union Cond', this.condition]] }
  }
}
