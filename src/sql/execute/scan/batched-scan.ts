/** A scan that gets its rows from a cursor, many at a time. A long one tests them, and passes them on, as vectors. */
import { knobs, probe, ROW, type Step, YIELD } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import type { EntryBatch, Slab } from '../../../storage/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { Arena, ascending } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { RowCursor } from '../vector/rows.ts'
import { entryPosition, StoredBatch, type StoredRows } from '../vector/stored-batch.ts'
import { workOf } from '../work.ts'
import type { RowDecoder } from './decoder.ts'
import { TableScan } from './scan.ts'

const hasColumns = ({ columns }: Slab): boolean => columns !== undefined

export abstract class BatchedScan extends TableScan {
  /** Records the read of a live query. */
  onOpen: ((x: Execution) => void) | undefined
  /** What `fill` has brought. */
  entries!: EntryBatch
  /** The next entry, and the end of those that may be read before the next look at the clock. */
  protected at = 0
  protected count = 0
  /** `next` takes its rows from batches. */
  protected selects = false
  /** Whether `fill` brings the entries in the order of their keys. */
  protected readonly isInKeyOrder: boolean = false
  /** The entries after `count`. */
  #rest = 0
  #arena: Arena | undefined
  /** For a row that is tested alone. In the batch's arena, each would keep arrays of a whole batch's size. */
  #rowArena: Arena | undefined
  /** For `next`: over the batch's columns, or else over the positions of its entries. */
  #rows: RowCursor | undefined
  #positions: readonly number[] | undefined
  /** The session's epoch when the batch was tested. */
  #epoch = 0
  /** The rows that still wait for the filter's subqueries, how many of them are tested alone, and how many after those. */
  #untested: Batch | undefined
  #singles = 0
  #tries = 0
  /** By register: its attribute number, or 0 for a pseudo column or an outer one. */
  #columns: Map<number, number> | undefined
  #outer: Batch | undefined
  #outerRegisters: readonly number[] = []
  /** The filter's columns and the others. Null if rows are decoded in one go. */
  #halves: readonly [tested: RowDecoder, rest: RowDecoder] | null | undefined
  /** The entry that has only the filter's columns in the registers, or -1. */
  #halfLoaded = -1

  /** Brings the next rows, those of column blocks by position. */
  abstract fill(x: Execution): Step

  /** Puts an entry's row into the registers. */
  load(x: Execution, i: number, decoder = this.decoder!, entries = this.entries): void {
    const entry = entries.slabs[entries.slab[i]]
    const rebuilt = this.readsTuples ? entry.columns?.tuple(entries.valueStart[i]) : undefined
    const slab = rebuilt?.slab ?? entry
    const start = rebuilt?.start ?? entries.valueStart[i]
    decoder.read(x.r, slab, start)
    if (!this.wantsPseudo) return
    const key = (): Uint8Array => copyOf(entry.bytes, entries.keyStart[i], entries.keyEnd[i])
    this.pseudo(x, key, entries.timestamps[i], slab, start, rebuilt?.end ?? entries.valueEnd[i])
  }

  /** The entries to ask for first, by the row goal. A LIMIT sets that only after `open`. */
  protected get firstBatch(): number {
    return Math.min(batchCapacity, Math.max(16, this.rowGoal))
  }

  /** To be called by `open`. */
  protected startBatches(x: Execution, isRecorded = true): void {
    if (isRecorded) this.onOpen?.(x)
    this.endBatches()
    this.at = this.count = this.#rest = 0
    this.selects = false
    this.held = false
    this.#halfLoaded = -1
  }

  /** To be called by `close`. */
  protected endBatches(): void {
    this.#arena?.release()
    this.#rowArena?.release()
    this.#rows?.start()
    this.batch = this.#positions = this.#untested = this.#outer = undefined
  }

  /** Makes these registers columns of the scan's batches, with the values of the row that `outerRowOf` names. */
  protected setOuter(rows: Batch, registers: readonly number[]): void {
    this.#outer = rows
    for (const register of registers) this.#columnsByRegister().set(register, 0)
    this.#outerRegisters = registers
  }

  /** Returns the outer row that an entry matches. */
  outerRowOf(_entry: number): number {
    return 0
  }

  override get hasBatches(): boolean {
    return this.options.batch?.whole === true
  }

  override nextBatch(x: Execution): Step {
    const arena = (this.#arena ??= new Arena())
    const filter = this.options.batch!
    for (;;) {
      this.#rowArena?.advance()
      if (this.#untested === undefined) {
        arena.advance()
        const step = this.at < this.count ? ROW : this.refill(x)
        if (step !== ROW) return step
        const count = this.count - this.at
        const rows = ascending.subarray(this.at)
        this.at = this.count
        this.#epoch = x.session.epoch.value
        this.batch = filter.apply(x, new StoredBatch(this.#storedRows(x), rows, count, arena, true))
        if (filter.later.length > 0 && this.batch.count > 0) {
          this.#untested = this.batch
          this.#singles = 0
          this.#tries = 1
        }
      }
      if (this.#untested !== undefined) this.batch = this.#testLater(x, this.#untested)
      if (this.batch!.count > 0) return ROW
    }
  }

  /** Single rows run the subqueries when PostgreSQL would, and may suspend. After ever more of them, the others are tried together. */
  #testLater(x: Execution, rows: Batch): Batch {
    if (this.#singles === 0) {
      const passed = this.options.batch!.applyLater(x, rows)
      if (passed !== undefined) {
        this.#untested = undefined
        return passed
      }
      this.#singles = this.#tries
      this.#tries *= 4
    }
    const row = new Selection(rows, ascending, 1, (this.#rowArena ??= new Arena()))
    // The filter also uses the registers of its subqueries, which may be suspended.
    const own = [...this.options.filterUses].filter((register) => this.#columns!.has(register))
    const passes = this.options.filter!(new RowLoader(row, own).load(x, 0)) === true
    this.#singles--
    this.#untested = rows.count === 1 ? undefined : rows.slice(1, rows.count)
    return row.slice(0, passes ? 1 : 0)
  }

  #columnsByRegister(): Map<number, number> {
    const { access, registers } = this.options
    return (this.#columns ??= new Map(
      [...registers].filter(([n]) => n <= access.positions.length).map(([n, register]) => [register, Math.max(0, n)]),
    ))
  }

  #storedRows(x: Execution): StoredRows {
    const columns = this.#columnsByRegister()
    return {
      access: this.options.access,
      entries: this.entries,
      isInKeyOrder: this.isInKeyOrder,
      outer: x.r,
      columnOf: (register) => columns.get(register),
      pseudoValue: (register, entry) => {
        if (this.#outerRegisters.includes(register))
          return this.#outer!.column(register).valueAt(this.outerRowOf(entry))
        if (this.hasRowColumns) this.load(x, entry, (this.#noColumns ??= this.decoderOf(new Set())))
        else this.tableColumns(x)
        return x.r[register]
      },
    }
  }
  #noColumns: RowDecoder | undefined

  /** Splitting pays if a rejected row would allocate a value or a copy of its key. */
  #splitDecoder(): readonly [RowDecoder, RowDecoder] | null {
    const { access, filter, filterUses, registers } = this.options
    if (!knobs.lateColumns || filter === undefined) return null
    if ([...registers].some(([column, register]) => column <= 0 && filterUses.has(register))) return null
    const decoded = this.decoder!.registers
    const rest = this.decoderOf(new Set(decoded.filter((register) => !filterUses.has(register))))
    if (this.keyRegister() < 0 && !rest.columns.some((n) => access.types[n - 1].storage === 'bytes')) return null
    probe('testedColumnsFirst')
    return [this.decoderOf(new Set(decoded.filter((register) => filterUses.has(register)))), rest]
  }

  /** As `load`, but only the filter's columns may be set until `passed` is called. */
  protected loadToTest(x: Execution, i: number): void {
    if (this.#halves === undefined) this.#halves = this.#splitDecoder()
    const halves = this.#halves
    const { entries } = this
    const slab = entries.slabs[entries.slab[i]]
    if (halves === null) return this.load(x, i)
    halves[0].read(x.r, slab, entries.valueStart[i])
    this.#halfLoaded = i
  }

  /** Completes the row that has passed the filter. Returns ROW. */
  protected passed(x: Execution): Step {
    if (this.#halfLoaded >= 0) this.load(x, this.#halfLoaded, this.#halves![1])
    this.#halfLoaded = -1
    return ROW
  }

  /** Admits as many entries as may pass between two looks at the clock. */
  protected refill(x: Execution): Step {
    if (this.#rest === 0) {
      const step = this.fill(x)
      if (step !== ROW) return step
      const { batch } = this.options
      // Without a filter, tuples are decoded faster row by row.
      if (batch !== undefined && this.count >= knobs.minVectorEntries)
        this.selects ||= !batch.isEmpty || (!this.hasRowColumns && this.entries.slabs.some(hasColumns))
      x.session.work += this.count * (batch === undefined ? workOf.row : workOf.vectorRow)
      this.#rest = this.count
      this.count = 0
    } else if (x.spent) return YIELD
    const more = Math.min(this.#rest, x.pace)
    this.#rest -= more
    this.count += more
    return ROW
  }

  #entryOf(row: number): number {
    return (this.#positions ??= this.batch!.column(entryPosition).boxed())[row]
  }

  /** Rows that need no further test are counted, and neither fetched nor decoded. */
  override skip(rows: number): number {
    let skipped = this.selects && this.hasBatches ? (this.#rows?.skip(rows) ?? 0) : 0
    if (this.options.filter !== undefined || this.options.batch?.isEmpty === false) return skipped
    const entries = Math.min(rows - skipped, this.count + this.#rest - this.at)
    skipped += entries
    this.at += entries
    this.#rest -= Math.max(0, this.at - this.count)
    this.count = Math.max(this.count, this.at)
    return skipped < rows ? skipped + this.skipUnread(rows - skipped) : skipped
  }

  /** As `skip`, for the rows after `entries`. */
  protected skipUnread(_rows: number): number {
    return 0
  }

  /** As `next`, by way of batches. */
  protected nextSelected(x: Execution): Step {
    const { batch, filter, filterSuspends } = this.options
    const rows = (this.#rows ??= new RowCursor(this.#readRegisters()))
    for (;;) {
      if (!this.held) {
        if (rows.count > 0 && this.#epoch !== x.session.epoch.value && batch!.readsSession) return this.#testAgain(x)
        if (rows.at === rows.count) {
          rows.start()
          const step = this.nextBatch(x)
          if (step !== ROW) return step
          rows.start(this.batch)
          this.#positions = undefined
        }
        this.#halfLoaded = -1
        if (!this.hasRowColumns) rows.load(x, this.rowGoal)
        else if (batch!.whole) this.load(x, this.#entryOf(rows.at++))
        else this.loadToTest(x, this.#entryOf(rows.at++))
        if (batch!.whole) return ROW
      }
      this.held = filterSuspends
      const pass = filter!(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  /** A setting has changed since the batch was tested, so the scan goes on row by row. */
  #testAgain(x: Execution): Step {
    const { at } = this.#rows!
    this.at = this.#entryOf(at - 1) + 1
    this.endBatches()
    this.selects = false
    return this.next(x)
  }

  /** It leaves out the columns that only a filter of batches reads. */
  #readRegisters(): number[] {
    const { needed, options } = this
    const isRead = (register: number): boolean =>
      needed === undefined || needed.has(register) || !this.hasBatches || !options.filterUses.has(register)
    return [...options.registers].flatMap(([n, r]) => (n <= options.access.positions.length && isRead(r) ? r : []))
  }
}
