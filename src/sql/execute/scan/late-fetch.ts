/** Late materialization: reads more columns of rows that have passed a sort and a limit with only their keys. */
import { ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { union } from '../operators/basic.ts'
import { type ScanOptions, TableScan } from './scan.ts'

export class LateFetch extends TableScan {
  readonly #input: Operator
  /** The register of the row's key, which is NULL where an outer join found no row. */
  readonly #rowKey: number

  constructor(options: ScanOptions, input: Operator, rowKey: number) {
    super(options)
    this.#input = input
    this.#rowKey = rowKey
  }

  override produces(): readonly number[] {
    return [...this.#input.produces(), ...super.produces()]
  }

  override inputs(): readonly Operator[] {
    return [this.#input]
  }

  override require(needed: ReadonlySet<number>): void {
    this.#input.require(union(needed, new Set([this.#rowKey])))
  }

  open(x: Execution): void {
    this.prepare()
    this.held = false
    this.#input.open(x)
  }

  next(x: Execution): Step {
    const step = this.held ? ROW : this.#input.next(x)
    if (step !== ROW) return step
    const key: Uint8Array | null = x.r[this.#rowKey]
    if (key === null) for (const register of this.decoder!.registers) x.r[register] = null
    // The row is in the statement's snapshot, where the scan found it.
    this.held = key !== null && this.fetchRow(x, key) === WAIT
    return this.held ? WAIT : ROW
  }

  close(x: Execution): void {
    this.#input.close(x)
  }

  describe(): NodeDescription {
    return { name: 'Late Fetch', ...this.label }
  }
}
