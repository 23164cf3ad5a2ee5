/**
 * Sorting: in memory by columns, keeping only the first rows when a limit is known; beyond the memory budget in sorted
 * runs on disk that are merged while they are read.
 */

import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import { sortFormOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch, type Batch } from '../vector/batch.ts'
import { JoinedBatch, RowStore } from '../vector/column-store.ts'
import { BatchReader, batchRows } from '../vector/rows.ts'
import { limitOf, union } from './basic.ts'
import { KeySort, sortBytesPerRow } from './incremental-sort.ts'
import { OneInput } from './one-input.ts'
import { decodedBytes, keyColumn } from './sort-keys.ts'
import { type CellOrder, cellOrder, type SortKey } from './sort-order.ts'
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
  /** The keys that vary, their orders, and their positions among the registers. */
  #keys: readonly SortKey[] = []
  #orders: readonly CellOrder[] = []
  #positions: readonly number[] = []
  #reader!: BatchReader
  readonly #arena = new Arena()
  /** Undefined while the sort is closed. */
  #rows: RowStore | undefined
  /** The accounted size of `#rows`. */
  #bytes = 0
  /** Set from when no more rows may be added to `#rows`. */
  #sort: KeySort | undefined
  /** The first `#bound` of `#rows`, while they are being copied. */
  #kept: RowStore | undefined
  /** The part of the input's batch that is not added yet. */
  #pending: Batch | undefined
  #state: 'new' | 'reading' | 'cutting' | 'spilling' | 'sorting' | 'sorted' = 'new'
  #inputRows = 0
  #at = 0
  #bound = Number.POSITIVE_INFINITY
  /** The keys of the last of the first `#bound` rows so far: a limit will never show what does not come before it. */
  #last: Value[] | undefined
  /** Grows with each cut: an early first one rejects most later rows, but input in reverse order fills them all. */
  #spareRows = 0
  /** Set once the rows have exceeded the memory budget. */
  #runs: SortRuns | undefined
  /** The same, once they are all written. */
  #merged: SortRuns | undefined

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
    // A column of an outer query is the same in all rows.
    this.#keys = this.keys.filter((k) => produced.has(k.register))
    this.#orders = this.#keys.map(cellOrder)
    this.#positions = this.#keys.map((k) => this.#registers.indexOf(k.register))
    // All of the input is read before the first row is returned, so nobody sees it run ahead.
    this.#reader = new BatchReader(this.input, all, () => false)
    this.input.require(all)
  }
  override open(x: Execution): void {
    this.#release(x)
    this.#rows = new RowStore(this.#registers)
    this.#state = 'new'
    this.#at = this.#inputRows = 0
    this.#spareRows = knobs.topSortSpareRows
    this.#reader.open(x)
  }
  next(x: Execution): Step {
    if (this.#state !== 'sorted') {
      const step = this.#fill(x)
      if (step !== END) return step
    }
    if (this.#merged !== undefined) return this.#merged.next(x)
    if (x.tick()) return YIELD
    if (this.#left === 0) return END
    this.#rows!.load(this.#sort!.order[this.#at++], x.r)
    return ROW
  }
  override get hasBatches(): boolean {
    return true
  }
  override nextBatch(x: Execution): Step {
    if (this.#state !== 'sorted') {
      const step = this.#fill(x)
      if (step !== END) return step
    }
    if (this.#merged !== undefined) {
      const step = this.#merged.nextBatch(x)
      this.batch = this.#merged.batch
      return step
    }
    const hasReturned = this.batch !== undefined
    this.batch = undefined
    this.#arena.advance()
    if (this.#left === 0) return END
    if (hasReturned && x.spent) return YIELD
    this.batch = this.#sorted(x, this.#at, Math.min(this.#left, batchRows(x, this.rowGoal, this.#at)))
    this.#at += this.batch.count
    return ROW
  }
  override skip(rows: number): number {
    if (this.#merged !== undefined) return this.#merged.skip(rows)
    const skipped = this.#state === 'sorted' ? Math.min(rows, this.#left) : 0
    this.#at += skipped
    return skipped
  }
  get #left(): number {
    return Math.min(this.#rows!.count, this.#bound) - this.#at
  }
  #sorted(x: Execution, from: number, count: number): Batch {
    const arena = this.#arena
    const { order } = this.#sort!
    const rows = arena.integers()
    for (let i = 0; i < count; i++) rows[i] = order[from + i]
    return new JoinedBatch(new BareBatch(count, arena, x.r), this.#rows!, rows, arena)
  }
  /** Returns END when the rows are sorted. */
  #fill(x: Execution): Step {
    if (this.#state === 'new') {
      const limit = limitOf(this.limit, x, 'LIMIT')
      this.#bound = limit === undefined ? Number.POSITIVE_INFINITY : limit + (limitOf(this.offset, x, 'OFFSET') ?? 0)
      this.#state = 'reading'
    }
    while (this.#state !== 'sorted') {
      const step = this.#state === 'reading' ? this.#read(x) : this.#sortRows(x)
      if (step !== ROW) return step
    }
    if (this.reports) this.report = this.#howSorted()
    return END
  }
  #read(x: Execution): Step {
    if (this.#pending === undefined) {
      const step = this.#reader.nextBatch(x)
      if (step === END) this.#state = 'sorting'
      if (step !== ROW) return step === END ? ROW : step
      this.#pending = this.#reader.batch!
      this.#inputRows += this.#pending.count
    }
    const batch = this.#beforeLast(this.keepCandidates(this.#pending))
    const rows = this.#rows!
    const bound = this.#bound
    const count = bound === 0 ? 0 : Math.min(batch.count, 2 * bound + this.#spareRows - rows.count)
    this.#pending = count > 0 && count < batch.count ? batch.slice(count, batch.count) : undefined
    if (count === 0) return ROW
    rows.append(batch.slice(0, count))
    this.#account(x)
    if (rows.count >= 2 * bound + (this.#bytes < knobs.topSortSlackBytes ? this.#spareRows : 0)) this.#state = 'cutting'
    else if (this.#bytes > x.session.cachedSettings.workMemory && this.#canSpill(x)) this.#state = 'spilling'
    return ROW
  }
  #account(x: Execution): void {
    const { size, count, columns } = this.#rows!
    let bytes = size + sortBytesPerRow * count
    for (let k = 0; k < this.#keys.length; k++) bytes += decodedBytes(columns[this.#positions[k]], this.#keys[k].type)
    const more = bytes - this.#bytes
    this.#bytes = bytes
    if (more > 0) x.grow(more)
    else x.shrink(-more)
  }
  /** Drops the rows whose first key keeps them from being among the first ones. */
  keepCandidates(batch: Batch): Batch {
    if (this.#last === undefined || this.#keys[0] !== this.keys[0]) return batch
    const [{ register, descending, type }] = this.keys
    const [last, order] = [this.#last[0], this.#orders[0]]
    const keys = batch.column(register)
    const rows = batch.arena.integers()
    const bound = keys.kind === 'decimal' && last?.scale === keys.scale ? last.coefficient : last
    const hasNumbers = keys.hasNumbers && keys.nulls === undefined && sortFormOf(type) === 'number'
    let count = 0
    if (hasNumbers && typeof bound === 'number' && !Number.isNaN(bound)) {
      const { numbers } = keys
      for (let i = 0; i < batch.count; i++)
        if (descending ? numbers[i] >= bound : numbers[i] <= bound) rows[count++] = i
    } else {
      const values = keys.boxed()
      for (let i = 0; i < batch.count; i++) if (order(values[i], last) <= 0) rows[count++] = i
    }
    return batch.select(rows, count)
  }
  /** The same by all keys. */
  #beforeLast(batch: Batch): Batch {
    const last = this.#last
    if (last === undefined || batch.count === 0) return batch
    const orders = this.#orders
    const keys = this.#keys.map(({ register }) => batch.column(register))
    const rows = batch.arena.integers()
    let count = 0
    for (let i = 0; i < batch.count; i++) {
      let order = 0
      for (let k = 0; k < keys.length && order === 0; k++) order = orders[k](keys[k].valueAt(i), last[k])
      if (order < 0) rows[count++] = i
    }
    return batch.select(rows, count)
  }
  /** Sorts the rows in memory. They are then cut, or become a run or the output. Returns ROW when that is done. */
  #sortRows(x: Execution): Step {
    const rows = this.#rows!
    this.#sort ??= new KeySort(
      rows.count,
      this.#keys.map((key, k) => keyColumn(rows.columns[this.#positions[k]], key)),
    )
    if (this.#sort.step(x) === YIELD) return YIELD
    if (this.#state === 'cutting') return this.#cut(x)
    if (this.#state === 'spilling' || this.#runs !== undefined) return this.#spill(x)
    this.#state = 'sorted'
    return ROW
  }
  /** In PostgreSQL's words. */
  #howSorted(): SortReport {
    if (this.#runs !== undefined) return { method: 'external merge', space: 'Disk', bytes: this.#runs.bytes }
    const method = this.#inputRows > this.#bound ? 'top-N heapsort' : 'quicksort'
    return { method, space: 'Memory', bytes: this.#bytes }
  }
  /** Drops what a limit will never show. */
  #cut(x: Execution): Step {
    const kept = (this.#kept ??= new RowStore(this.#registers))
    while (kept.count < this.#bound) {
      kept.append(this.#sorted(x, kept.count, Math.min(batchCapacity, this.#bound - kept.count)))
      this.#arena.release()
      if (kept.count < this.#bound && x.spent) return YIELD
    }
    this.#last = this.#positions.map((at) => kept.columns[at].valueAt(kept.count - 1))
    this.#spareRows = Math.min(batchCapacity, 2 * this.#spareRows)
    this.#restart(x, kept)
    return ROW
  }
  #restart(x: Execution, rows: RowStore): void {
    this.#rows = rows
    this.#kept = this.#sort = undefined
    this.#state = 'reading'
    this.#account(x)
  }
  /** Drops the rows. */
  #release(x: Execution): void {
    x.shrink(this.#bytes)
    this.#bytes = 0
    this.#arena.release()
    this.#runs?.close()
    this.#rows = this.#kept = this.#sort = this.#runs = this.#merged = this.#pending = this.#last = undefined
    this.batch = undefined
  }
  #canSpill(x: Execution): boolean {
    if (this.#bound !== Number.POSITIVE_INFINITY) return false
    return x.session.spill.available && this.#registers.every((r) => this.typeOfRegister(r) !== undefined)
  }
  /** Writes the sorted rows as a run. Returns ROW when it is done. */
  #spill(x: Execution): Step {
    const registers = this.#registers
    const types = (): Type[] => registers.map((r) => this.typeOfRegister(r)!)
    this.#runs ??= new SortRuns(x, registers, types(), this.#keys)
    const step = this.#runs.write(x, this.#rows!, this.#sort!.order)
    if (step !== ROW) return step
    const isLast = this.#state === 'sorting'
    this.#restart(x, new RowStore(registers))
    if (!isLast) return ROW
    this.#merged = this.#runs
    this.#merged.expect(this.rowGoal)
    this.#state = 'sorted'
    return ROW
  }
  override close(x: Execution): void {
    this.#reader.close(x)
    this.#release(x)
  }
  describe(): NodeDescription {
    return { name: 'Sort', details: [['Sort Key', this.keys.map((k) => k.text)]] }
  }
}
