/**
 * Sorting: in memory by abbreviated keys, keeping only the first rows when a limit is known; beyond the memory
 * budget in sorted runs on disk that are merged while they are read.
 */

import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import { RowSerializer } from '../spill.ts'
import type { Batch } from '../vector/batch.ts'
import { limitOf, union } from './basic.ts'
import { OneInput } from './one-input.ts'
import { SortBuffer, type SortLayout } from './sort-buffer.ts'
import { SortInput } from './sort-input.ts'
import { abbreviationsOf, cellOrder, type RowOrder, rowOrder, type SortKey } from './sort-order.ts'
import { SortRuns } from './sort-runs.ts'

export interface SortReport {
  readonly method: string
  readonly space: 'Memory' | 'Disk'
  readonly bytes: number
}

export class Sort extends OneInput {
  readonly keys: readonly SortKey[]
  /** LIMIT + OFFSET above, when known: only so many rows are kept. */
  readonly limit: Eval | undefined
  readonly offset: Eval | undefined
  /** How the last sort went; kept where EXPLAIN ANALYZE wants it. */
  report: SortReport | undefined
  reports = false
  /** Types of registers, for spilling. */
  readonly typeOfRegister: (register: number) => Type | undefined
  #registers: number[] = []
  #order: RowOrder | undefined
  #layout: SortLayout | undefined
  #source: SortInput | undefined
  #firstKeyAt = -1
  /** Undefined while the sort is closed. */
  #rows: SortBuffer | undefined
  /** The first `#bound` of `#rows`, while they are being copied. */
  #kept: SortBuffer | undefined
  /** The rows exceed the memory budget, and are being sorted for a run. */
  #spilling = false
  #filled = false
  #sorted = false
  #at = 0
  #bound = Number.POSITIVE_INFINITY
  /** The last of the first `#bound` rows so far: a limit will never show what does not come before it. */
  #last: Value[] | undefined
  /** There are enough rows beyond the limit to drop them. */
  #overfull = false
  /** Grows with each cut: an early first one rejects most later rows, but input in reverse order fills them all. */
  #spareRows = 0
  /** Counts rows between looks at the clock. */
  #taken = 0
  #started = false
  /** Set once the rows have exceeded the memory budget. */
  #runs: SortRuns | undefined

  constructor(
    input: Operator,
    keys: readonly SortKey[],
    typeOfRegister: (register: number) => Type | undefined,
    limit?: Eval,
    offset?: Eval,
  ) {
    super(input)
    this.keys = keys
    this.limit = limit
    this.offset = offset
    this.typeOfRegister = typeOfRegister
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  override require(needed: ReadonlySet<number>): void {
    const all = union(needed, new Set(this.keys.map((k) => k.register)))
    const produced = this.input.produced()
    this.#registers = [...all].filter((r) => produced.has(r))
    this.#firstKeyAt = this.#registers.indexOf(this.keys[0]?.register)
    // A column of an outer query is the same in all rows.
    const keys = this.keys.filter((k) => produced.has(k.register))
    const positions = keys.map((k) => this.#registers.indexOf(k.register))
    this.#order = rowOrder(keys, positions)
    const abbreviations = abbreviationsOf(keys)
    this.#layout = { width: this.#registers.length, positions, orders: keys.map(cellOrder), abbreviations }
    this.#source = new SortInput(this.input, this.#registers, (batch) => this.keepCandidates(batch))
    this.input.require(all)
  }
  override open(x: Execution): void {
    this.#release(x)
    this.#rows = new SortBuffer(this.#layout!)
    this.#filled = false
    this.#sorted = false
    this.#at = 0
    this.#started = false
    this.#last = undefined
    this.#spareRows = knobs.topSortSpareRows
    this.#overfull = this.#spilling = false
    this.input.open(x)
  }
  next(x: Execution): Step {
    if (!this.#sorted) {
      const step = this.#fill(x)
      if (step !== END) return step
    }
    if (x.tick()) return YIELD
    if (this.#runs !== undefined) return this.#runs.next(x, this.#registers)
    if (this.#at >= this.#rows!.count || this.#at >= this.#bound) return END
    this.#rows!.read(this.#at++, x.r, this.#registers)
    return ROW
  }
  #fill(x: Execution): Step {
    if (!this.#started) {
      const limit = limitOf(this.limit, x, 'LIMIT')
      this.#bound = limit === undefined ? Number.POSITIVE_INFINITY : limit + (limitOf(this.offset, x, 'OFFSET') ?? 0)
      this.#started = true
    }
    const source = this.#source!
    while (!this.#filled && !this.#spilling) {
      if (this.#overfull && this.#cut(x) === YIELD) return YIELD
      const step = source.next(x)
      if (step === END) this.#filled = true
      else if (step !== ROW) return step
      else if (this.#last === undefined || this.#order!(source.row, this.#last) < 0) this.#keep(x, source.row)
      if ((++this.#taken & 1023) === 0 && x.spent) return YIELD
    }
    return this.#finishSorting(x)
  }
  /** Drops the rows whose first key keeps them from being among the first ones. */
  keepCandidates(batch: Batch): Batch {
    if (this.#last === undefined || this.#firstKeyAt < 0) return batch
    const [{ register, descending }] = this.keys
    const [last, order] = [this.#last[this.#firstKeyAt], this.#layout!.orders[0]]
    const keys = batch.column(register)
    const rows = batch.arena.integers()
    const bound = keys.kind === 'decimal' && last?.scale === keys.scale ? last.coefficient : last
    let count = 0
    if (keys.hasNumbers && keys.nulls === undefined && typeof bound === 'number' && !Number.isNaN(bound)) {
      const { numbers } = keys
      for (let i = 0; i < batch.count; i++)
        if (descending ? numbers[i] >= bound : numbers[i] <= bound) rows[count++] = i
    } else {
      const values = keys.boxed()
      for (let i = 0; i < batch.count; i++) if (order(values[i], last) <= 0) rows[count++] = i
    }
    return batch.select(rows, count)
  }
  #keep(x: Execution, row: readonly Value[]): void {
    const rows = this.#rows!
    x.grow(rows.add(row))
    const { count, bytes } = rows
    this.#overfull =
      count >= 2 * this.#bound + this.#spareRows || (count >= 2 * this.#bound && bytes >= knobs.topSortSlackBytes)
    this.#spilling =
      bytes > x.session.cachedSettings.workMemory && this.#bound === Number.POSITIVE_INFINITY && this.#canSpill(x)
  }
  /** Sorts the rows in memory. They then become a run, or the output if the input has ended. */
  #finishSorting(x: Execution): Step {
    if (this.#rows!.sort(x) === YIELD) return YIELD
    if (this.#spilling || this.#runs !== undefined) {
      const step = this.#spill(x)
      if (step !== ROW) return step
      if (!this.#filled) return YIELD
    }
    this.#sorted = true
    if (this.reports) this.report = this.#howSorted()
    return END
  }
  /** In PostgreSQL's words. */
  #howSorted(): SortReport {
    if (this.#runs !== undefined) return { method: 'external merge', space: 'Disk', bytes: this.#runs.bytes }
    const method = this.#source!.count > this.#bound ? 'top-N heapsort' : 'quicksort'
    return { method, space: 'Memory', bytes: this.#rows!.bytes }
  }
  /** Drops what a limit will never show. */
  #cut(x: Execution): Step {
    const rows = this.#rows!
    if (rows.sort(x) === YIELD) return YIELD
    const kept = (this.#kept ??= new SortBuffer(this.#layout!))
    const { row } = this.#source!
    while (kept.count < this.#bound) {
      if (x.tick()) return YIELD
      rows.read(kept.count, row)
      kept.add(row)
    }
    x.shrink(rows.bytes - kept.bytes)
    this.#rows = kept
    this.#kept = undefined
    this.#overfull = false
    this.#spareRows = Math.min(1024, 2 * this.#spareRows)
    this.#last = kept.count === 0 ? undefined : [...row]
    return END
  }
  /** Drops the rows. */
  #release(x: Execution): void {
    x.shrink(this.#rows?.bytes ?? 0)
    this.#runs?.close()
    this.#rows = this.#kept = this.#runs = undefined
    this.#source?.reset()
  }
  #canSpill(x: Execution): boolean {
    return x.session.spill.available && this.#registers.every((r) => this.typeOfRegister(r) !== undefined)
  }
  /** Writes the sorted rows as a run. Returns ROW when it is done. */
  #spill(x: Execution): Step {
    const rows = this.#rows!
    const types = (): Type[] => this.#registers.map((r) => this.typeOfRegister(r)!)
    this.#runs ??= new SortRuns(x, new RowSerializer(types(), true), this.#order!)
    const step = this.#runs.write(x, rows)
    if (step !== ROW) return step
    this.#rows = new SortBuffer(this.#layout!)
    this.#spilling = false
    x.shrink(rows.bytes)
    return ROW
  }
  override close(x: Execution): void {
    this.input.close(x)
    this.#release(x)
  }
  describe(): NodeDescription {
    return { name: 'Sort', details: [['Sort Key', this.keys.map((k) => k.text)]] }
  }
}
