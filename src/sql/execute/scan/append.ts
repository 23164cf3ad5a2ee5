/**
 * Reads several tables as one, all into the same registers: the partitions of a table, or a table and those that inherit
 * from it. Of partitions those are read that may hold rows with the key that is asked for. Values of parameters and of
 * outer relations count: it is looked at each time.
 */
import { END, type Step } from '../../../base/index.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { Operator } from '../execution.ts'
import { Concatenation } from '../prefetch.ts'

export interface AppendOptions {
  /** By the object id of the table. */
  readonly scans: ReadonlyMap<number, Operator>
  /** Set under a limit. The tables that it selects are read first, and may spare the requests to other regions. */
  readonly isNear?: ((table: number) => boolean) | undefined
  readonly registers: ReadonlyMap<number, number>
  /** Returns the scans that an execution reads, and may suspend. Without it all are read. */
  readonly choose: ((x: Execution) => readonly Operator[]) | undefined
}

export class Append extends Operator {
  readonly options: AppendOptions
  readonly #all: readonly Operator[]
  readonly #rows = new Concatenation()
  #chosen = false
  #hasBatches: boolean | undefined
  #far: readonly Operator[] | undefined

  constructor(options: AppendOptions) {
    super()
    this.options = options
    this.#all = [...options.scans.values()]
  }
  produces(): readonly number[] {
    return [...this.options.registers.values()]
  }
  override inputs(): readonly Operator[] {
    return this.#all
  }
  require(needed: ReadonlySet<number>): void {
    for (const scan of this.#all) scan.require(needed)
  }
  open(): void {
    this.#chosen = false
  }
  override get hasBatches(): boolean {
    return (this.#hasBatches ??= this.#all.every((scan) => scan.hasBatches))
  }
  override nextBatch(x: Execution): Step {
    return this.#advance(x, this)
  }
  next(x: Execution): Step {
    return this.#advance(x, undefined)
  }
  #advance(x: Execution, taker: Operator | undefined): Step {
    // A value may have to be waited for: then this is called again.
    if (!this.#chosen) this.#rows.start(x, this.#nearOf(this.options.choose?.(x) ?? this.#all))
    this.#chosen = true
    const step = this.#rows.next(x, taker)
    if (step !== END || this.#far === undefined) return step
    this.#rows.close(x)
    this.#rows.start(x, this.#far)
    this.#far = undefined
    return this.#rows.next(x, taker)
  }
  #nearOf(chosen: readonly Operator[]): readonly Operator[] {
    const { isNear, scans } = this.options
    if (isNear === undefined) return chosen
    const near = new Set([...scans].flatMap(([table, scan]) => (isNear(table) ? scan : [])))
    this.#far = chosen.filter((scan) => !near.has(scan))
    return chosen.filter((scan) => near.has(scan))
  }
  close(x: Execution): void {
    this.batch = undefined
    this.#rows.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Append' }
  }
}
