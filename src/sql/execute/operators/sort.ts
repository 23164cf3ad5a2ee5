/**
 * Sorting: in memory by abbreviated keys, keeping only the first rows when a limit is known; beyond the memory
 * budget in sorted runs on disk that are merged while they are read.
 */

import { assert, END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { File } from '../../../io/index.ts'
import { abbreviatorOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Eval, type Execution, type NodeDescription, Operator } from '../execution.ts'
import { rowBytes, valueBytes } from '../row-bytes.ts'
import { RowSerializer } from '../spill.ts'
import { limitOf, union } from './basic.ts'
import { GradualSort } from './incremental-sort.ts'

export interface SortKey {
  readonly register: number
  readonly type: Type
  readonly descending: boolean
  readonly nullsFirst: boolean
  readonly text: string
}

export type RowOrder = (a: readonly Value[], b: readonly Value[]) => number

/** The order of rows whose cells at `positions` are the keys. */
export function rowOrder(keys: readonly SortKey[], positions: readonly number[]): RowOrder {
  const orders = keys.map((k) => cellOrder(k))
  if (orders.length === 1) {
    const [order] = orders
    const [p] = positions
    return (a, b) => order(a[p], b[p])
  }
  return (a, b) => {
    for (let i = 0; i < orders.length; i++) {
      const d = orders[i](a[positions[i]], b[positions[i]])
      if (d !== 0) return d
    }
    return 0
  }
}

function cellOrder(key: SortKey): (a: Value, b: Value) => number {
  const sign = key.descending ? -1 : 1
  const nullSign = key.nullsFirst ? -1 : 1
  const { type } = key
  const numeric = type.storage === 'i32' || type.storage === 'i16'
  if (numeric) {
    return (a, b) => {
      if (a === null) return b === null ? 0 : nullSign
      if (b === null) return -nullSign
      return (a - b) * sign
    }
  }
  return (a, b) => {
    if (a === null) return b === null ? 0 : nullSign
    if (b === null) return -nullSign
    const d = type.compare(a, b)
    return d < 0 ? -sign : d > 0 ? sign : 0
  }
}

/** Abbreviates rows by the key at `position`. */
function rowAbbreviator(key: SortKey, position: number): ((row: readonly Value[]) => number) | undefined {
  const abbreviate = abbreviatorOf(key.type)
  const sign = key.descending ? -1 : 1
  const ofNull = key.nullsFirst ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  return abbreviate && ((row) => (row[position] === null ? ofNull : sign * abbreviate(row[position])))
}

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
  #abbreviate: ((row: readonly Value[]) => number) | undefined
  #firstKeyAt = -1
  #rows: Value[][] = []
  #sorting: GradualSort<Value[]> | undefined
  #filled = false
  #sorted = false
  #at = 0
  #bytes = 0
  #bound = Number.POSITIVE_INFINITY
  /** The last of the first `#bound` rows so far: a limit will never show what does not come before it. */
  #last: Value[] | undefined
  /** There are enough rows beyond the limit to drop them. */
  #overfull = false
  #dropping = false
  #seen = 0
  #started = false
  #runs: Run[] = []
  #merge: RunMerge | undefined
  #waiting: Promise<void> | undefined
  #failure: unknown
  /** How often it was opened or closed: a run that was written for a statement given up is removed. */
  #opened = 0
  #merging = false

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
    this.#order =
      keys.length === 0
        ? () => 0
        : rowOrder(
            keys,
            keys.map((k) => this.#registers.indexOf(k.register)),
          )
    this.#abbreviate = keys[0] && rowAbbreviator(keys[0], this.#registers.indexOf(keys[0].register))
    this.input.require(all)
  }
  open(x: Execution): void {
    this.#rows = []
    this.#sorting = undefined
    this.#filled = false
    this.#sorted = false
    this.#failure = undefined
    this.#waiting = undefined
    this.#opened++
    this.#at = 0
    this.#started = false
    this.#merging = false
    this.#merge = undefined
    this.#last = undefined
    this.#overfull = this.#dropping = false
    this.#seen = 0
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
    if (this.#merging) return this.#nextMerged(x)
    if (this.#at >= this.#rows.length) return END
    const row = this.#rows[this.#at++]
    const registers = this.#registers
    for (let i = 0; i < registers.length; i++) x.r[registers[i]] = row[i]
    return ROW
  }
  #fill(x: Execution): Step {
    if (!this.#started) {
      const limit = limitOf(this.limit, x, 'LIMIT')
      this.#bound = limit === undefined ? Number.POSITIVE_INFINITY : limit + (limitOf(this.offset, x, 'OFFSET') ?? 0)
      this.#started = true
    }
    const registers = this.#registers
    if (this.#sorting !== undefined && !this.#overfull) return this.#finishSorting(x)
    let row: Value[] | undefined
    for (;;) {
      if (this.#overfull && this.#cut(x) === YIELD) return YIELD
      const step = this.#filled ? END : this.input.next(x)
      if (step === END) break
      if (step !== ROW) return step
      row ??= new Array(registers.length)
      let bytes = 40 + 16 * registers.length
      for (let i = 0; i < registers.length; i++) {
        const v = x.r[registers[i]]
        row[i] = v
        if (typeof v === 'string') bytes += v.length
        else if (typeof v === 'object' && v !== null) bytes += valueBytes(v)
      }
      if ((++this.#seen & 1023) === 0 && x.spent) {
        this.#keep(x, row, bytes)
        return YIELD
      }
      if (this.#last !== undefined && this.#order!(row, this.#last) >= 0) continue
      this.#keep(x, row, bytes)
      row = undefined
      if (this.#bytes > x.session.workMemory && this.#bound === Number.POSITIVE_INFINITY && this.#canSpill(x)) {
        return this.#finishSorting(x)
      }
    }
    this.#filled = true
    return this.#finishSorting(x)
  }
  /** Returns false if no row with this value of the first key can be among the first rows. */
  mayKeep(value: number): boolean {
    const last = this.#last?.[this.#firstKeyAt]
    if (typeof last !== 'number') return true
    // A NaN keeps everything.
    return !(this.keys[0].descending ? value < last : value > last)
  }
  #keep(x: Execution, row: Value[], bytes: number): void {
    this.#rows.push(row)
    this.#bytes += bytes
    x.grow(bytes)
    const { length } = this.#rows
    this.#overfull = length >= 2 * this.#bound + 1024 || (length >= 2 * this.#bound && this.#bytes >= mostSlack)
  }
  #sort(x: Execution): Step {
    this.#sorting ??= new GradualSort(this.#rows, this.#order!, this.#abbreviate)
    const step = this.#sorting.step(x)
    if (step !== END) return step
    this.#rows = this.#sorting.rows
    this.#sorting = undefined
    return END
  }
  /** Sorts the rows in memory: all that are left are then read or merged, too many written out. */
  #finishSorting(x: Execution): Step {
    if (this.#sort(x) === YIELD) return YIELD
    if (!this.#filled) {
      this.#spill(x)
      return this.#wait(x)
    }
    this.#sorted = true
    if (this.reports) this.report = this.#howSorted()
    if (this.#rows.length > this.#bound) this.#rows.length = this.#bound
    if (this.#runs.length > 0) {
      this.#merging = true
      this.#merge = new RunMerge(this.#runs, this.#rows, this.#order!)
    }
    return END
  }
  /** In PostgreSQL's words. */
  #howSorted(): SortReport {
    if (this.#runs.length > 0)
      return { method: 'external merge', space: 'Disk', bytes: this.#runs.reduce((n, run) => n + run.bytes, 0) }
    const method = this.#seen > this.#bound ? 'top-N heapsort' : 'quicksort'
    return { method, space: 'Memory', bytes: this.#bytes }
  }
  /** Drops what a limit will never show. */
  #cut(x: Execution): Step {
    if (!this.#dropping && this.#sort(x) === YIELD) return YIELD
    this.#dropping = true
    while (this.#rows.length > this.#bound) {
      const bytes = rowBytes(this.#rows.pop()!)
      this.#bytes -= bytes
      x.shrink(bytes)
      if (x.tick()) return YIELD
    }
    this.#overfull = this.#dropping = false
    this.#last = this.#rows.at(-1)
    return END
  }
  #canSpill(x: Execution): boolean {
    return x.session.spill.available && this.#registers.every((r) => this.typeOfRegister(r) !== undefined)
  }
  #spill(x: Execution): void {
    const rows = this.#rows
    this.#rows = []
    x.shrink(this.#bytes)
    this.#bytes = 0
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
    this.#sorting = undefined
    this.#rows = []
    x.shrink(this.#bytes)
    this.#bytes = 0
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

interface Run {
  readonly file: File
  readonly bytes: number
  readonly serializer: RowSerializer
}

const blockBytes = 256 * 1024

async function writeRun(x: Execution, rows: readonly Value[][], serializer: RowSerializer): Promise<Run> {
  const file = await x.session.spill.create()
  const out = new ByteWriter(blockBytes * 2)
  let position = 0
  try {
    for (let i = 0; i < rows.length; i++) {
      serializer.write(rows[i], out)
      if (out.length >= blockBytes || i === rows.length - 1) {
        await file.write(out.buffer, 0, out.length, position)
        position += out.length
        out.reset()
      }
    }
  } catch (error) {
    await x.session.spill.remove(file).catch(() => {}) // the reason why it could not be written is told
    throw error
  }
  return { file, bytes: position, serializer }
}

/** Reads one run block by block. */
class RunReader {
  readonly run: Run
  row: Value[] | undefined
  loading: Promise<void> | undefined
  #buffer = Buffer.alloc(0)
  #view = new DataView(this.#buffer.buffer)
  #at = 0
  #position = 0

  constructor(run: Run) {
    this.run = run
  }
  /** Moves to the next row: true when `row` is set (undefined at the end), false while a block is loading. */
  advance(): boolean {
    const left = this.#buffer.length - this.#at
    const length = left >= 4 ? this.#view.getUint32(this.#at) : -1
    if (length >= 0 && left >= 4 + length) {
      this.row = this.run.serializer.read(this.#buffer, this.#view, this.#at)
      this.#at += 4 + length
      return true
    }
    if (this.#position >= this.run.bytes) {
      this.row = undefined
      return true
    }
    this.loading ??= this.#load(Math.max(blockBytes, length + 4))
    return false
  }
  async #load(count: number): Promise<void> {
    const rest = this.#buffer.subarray(this.#at)
    const size = Math.min(count, this.run.bytes - this.#position)
    const next = Buffer.alloc(rest.length + size)
    next.set(rest)
    await this.run.file.read(next, rest.length, size, this.#position)
    this.#position += size
    this.#buffer = next
    this.#view = new DataView(next.buffer, next.byteOffset, next.length)
    this.#at = 0
    this.loading = undefined
  }
}

/** Merges runs and the rows still in memory; few runs, so a scan over their heads finds the least. */
class RunMerge {
  readonly #readers: RunReader[]
  readonly #rows: readonly Value[][]
  readonly #order: RowOrder
  #at = 0
  #pending: RunReader[]

  constructor(runs: readonly Run[], rows: readonly Value[][], order: RowOrder) {
    this.#readers = runs.map((r) => new RunReader(r))
    this.#rows = rows
    this.#order = order
    this.#pending = [...this.#readers]
  }
  next(): readonly Value[] | undefined | 'wait' {
    this.#pending = this.#pending.filter((r) => !r.advance())
    if (this.#pending.length > 0) return 'wait'
    let best: readonly Value[] | undefined = this.#rows[this.#at]
    let from: RunReader | undefined
    for (const reader of this.#readers) {
      if (reader.row !== undefined && (best === undefined || this.#order(reader.row, best) < 0)) {
        best = reader.row
        from = reader
      }
    }
    if (best === undefined) return undefined
    if (from === undefined) this.#at++
    else this.#pending.push(from)
    return best
  }
  /** Resolves when nothing is being read. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#readers.map((r) => r.loading))
  }
  async ready(): Promise<void> {
    await Promise.all(this.#pending.map((r) => r.loading))
  }
}

export { YIELD }
