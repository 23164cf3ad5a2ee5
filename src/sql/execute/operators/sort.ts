/**
 * Sorting: in memory by abbreviated keys, keeping only the first rows when a limit is known; beyond the memory
 * budget in sorted runs on disk that are merged while they are read.
 */

import { assert, END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Eval, type Execution, type NodeDescription, Operator } from '../execution.ts'
import { RowSerializer } from '../spill.ts'
import { limitOf, union } from './basic.ts'
import { SortBuffer, type SortLayout } from './sort-buffer.ts'
import { SortInput } from './sort-input.ts'
import { cellAbbreviator, cellOrder, type RowOrder, rowOrder, type SortKey } from './sort-order.ts'
import { type Run, RunMerge, writeRun } from './sort-runs.ts'

/** Bytes that rows beyond a limit may take before they are dropped: embeddings are large. */
const mostSlack = 1 << 20

export interface SortReport {
  readonly method: string
  readonly space: 'Memory' | 'Disk'
  readonly bytes: number
}

export class Sort extends Operator {
  readonly input: Operator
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
  /** Counts rows between looks at the clock. */
  #taken = 0
  #started = false
  #runs: Run[] = []
  #merge: RunMerge | undefined
  #waiting: Promise<void> | undefined
  #failure: unknown
  /** How often it was opened or closed: a run that was written for a statement given up is removed. */
  #opened = 0

  constructor(
    input: Operator,
    keys: readonly SortKey[],
    typeOfRegister: (register: number) => Type | undefined,
    limit?: Eval,
    offset?: Eval,
  ) {
    super()
    this.input = input
    this.keys = keys
    this.limit = limit
    this.offset = offset
    this.typeOfRegister = typeOfRegister
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  require(needed: ReadonlySet<number>): void {
    const all = union(needed, new Set(this.keys.map((k) => k.register)))
    const produced = this.input.produced()
    this.#registers = [...all].filter((r) => produced.has(r))
    this.#firstKeyAt = this.#registers.indexOf(this.keys[0]?.register)
    // A column of an outer query is the same in all rows.
    const keys = this.keys.filter((k) => produced.has(k.register))
    const positions = keys.map((k) => this.#registers.indexOf(k.register))
    this.#order = rowOrder(keys, positions)
    const abbreviate = keys[0] && cellAbbreviator(keys[0])
    this.#layout = { width: this.#registers.length, positions, orders: keys.map(cellOrder), abbreviate }
    this.#source = new SortInput(this.input, this.#registers, this.#layout)
    this.input.require(all)
  }
  open(x: Execution): void {
    this.#release(x)
    this.#rows = new SortBuffer(this.#layout!)
    this.#filled = false
    this.#sorted = false
    this.#failure = undefined
    this.#waiting = undefined
    this.#opened++
    this.#at = 0
    this.#started = false
    this.#merge = undefined
    this.#last = undefined
    this.#overfull = this.#spilling = false
    this.input.open(x)
  }
  next(x: Execution): Step {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#waiting !== undefined) return this.#wait(x)
    if (!this.#sorted) {
      const step = this.#fill(x)
      if (step !== END) return step
    }
    if (x.tick()) return YIELD
    if (this.#merge !== undefined) return this.#nextMerged(x)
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
      const step = source.next(x, this.#last)
      if (step === END) this.#filled = true
      else if (step !== ROW) return step
      else if (this.#last === undefined || this.#order!(source.row, this.#last) < 0) this.#keep(x, source.row)
      if ((++this.#taken & 1023) === 0 && x.spent) return YIELD
    }
    return this.#finishSorting(x)
  }
  /** Returns false if no row with this value of the first key can be among the first rows. */
  mayKeep(value: number): boolean {
    const last = this.#last?.[this.#firstKeyAt]
    if (typeof last !== 'number') return true
    // A NaN keeps everything.
    return !(this.keys[0].descending ? value < last : value > last)
  }
  #keep(x: Execution, row: readonly Value[]): void {
    const rows = this.#rows!
    x.grow(rows.add(row))
    const { count, bytes } = rows
    this.#overfull = count >= 2 * this.#bound + 1024 || (count >= 2 * this.#bound && bytes >= mostSlack)
    this.#spilling = bytes > x.session.workMemory && this.#bound === Number.POSITIVE_INFINITY && this.#canSpill(x)
  }
  /** Sorts the rows in memory. They then become a run, or the output if the input has ended. */
  #finishSorting(x: Execution): Step {
    if (this.#rows!.sort(x) === YIELD) return YIELD
    if (this.#spilling) {
      this.#spill(x)
      return this.#wait(x)
    }
    this.#sorted = true
    if (this.reports) this.report = this.#howSorted()
    if (this.#runs.length > 0) this.#merge = new RunMerge(this.#runs, this.#rows!, this.#order!)
    return END
  }
  /** In PostgreSQL's words. */
  #howSorted(): SortReport {
    if (this.#runs.length > 0)
      return { method: 'external merge', space: 'Disk', bytes: this.#runs.reduce((n, run) => n + run.bytes, 0) }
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
    this.#last = kept.count === 0 ? undefined : [...row]
    return END
  }
  /** Drops the rows in memory. */
  #release(x: Execution): void {
    x.shrink(this.#rows?.bytes ?? 0)
    this.#rows = this.#kept = undefined
    this.#source?.reset()
  }
  #canSpill(x: Execution): boolean {
    return x.session.spill.available && this.#registers.every((r) => this.typeOfRegister(r) !== undefined)
  }
  #spill(x: Execution): void {
    const rows = this.#rows!
    this.#rows = new SortBuffer(this.#layout!)
    this.#spilling = false
    x.shrink(rows.bytes)
    const serializer = new RowSerializer(this.#registers.map((r) => this.typeOfRegister(r)!))
    const opened = this.#opened
    this.#waiting = writeRun(x, rows, serializer).then(
      (run) => {
        if (opened !== this.#opened) {
          x.session.spill.remove(run.file).catch(() => {}) // then it goes at the next start
          return
        }
        this.#runs.push(run)
        this.#waiting = undefined
      },
      (error) => {
        if (opened !== this.#opened) return
        this.#failure = error
        this.#waiting = undefined
      },
    )
  }
  #wait(x: Execution): Step {
    const waiting = this.#waiting
    assert(waiting !== undefined, 'something to wait for')
    x.blocker = { ready: () => waiting }
    return WAIT
  }
  #nextMerged(x: Execution): Step {
    const merge = this.#merge!
    const row = merge.next()
    if (row === 'wait') {
      x.blocker = merge
      return WAIT
    }
    if (row === undefined) return END
    const registers = this.#registers
    for (let i = 0; i < registers.length; i++) x.r[registers[i]] = row[i]
    return ROW
  }
  close(x: Execution): void {
    this.input.close(x)
    this.#opened++
    this.#waiting = undefined
    this.#release(x)
    const { spill } = x.session
    const files = this.#runs.map((run) => run.file)
    this.#runs = []
    // A block that is being read comes to its end first. What cannot be removed now goes at the next start.
    const reading = this.#merge?.idle() ?? Promise.resolve()
    this.#merge = undefined
    if (files.length > 0) void reading.then(() => Promise.allSettled(files.map((file) => spill.remove(file))))
  }
  describe(): NodeDescription {
    return { name: 'Sort', details: [['Sort Key', this.keys.map((k) => k.text)]] }
  }
}
