/**
 * Index scans over key ranges, and lookups of single keys. Index entries hold the tail of the row's key. Rows are fetched by it, a
 * batch at a time (lookup-cursor.ts), unless the entries hold all that is asked for (entry-reader.ts). The primary key's entries are the rows themselves.
 */

import { compareBytes, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { rowKey } from '../../bind/scope.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import type { IndexAccess } from '../tables.ts'
import type { Batch } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { AssemblingCursor, anyOutOfLine } from './assembling-cursor.ts'
import { BatchedScan } from './batched-scan.ts'
import { EntryReader } from './entry-reader.ts'
import { type IndexRange, KeyRanges, type KeySpan } from './key-ranges.ts'
import { rowKeyOf } from './key-scan.ts'
import { LookupCursor, type ScanCursor, SpanCursor } from './lookup-cursor.ts'
import type { ScanOptions } from './scan.ts'

export { type IndexRange, nullKey, type RangeEnd } from './key-ranges.ts'

export interface IndexScanOptions extends ScanOptions {
  /** Undefined: the table's own key. */
  readonly index: IndexAccess | undefined
  readonly range: IndexRange
  readonly reverse: boolean
  /** Every key column is given and the index is unique: at most one row per key. */
  readonly unique: boolean
  /** The ranges of a list are merged by the columns after the equalities. */
  readonly merges?: boolean
}

const noSpans: readonly KeySpan[] = []
const coveredRow = new ByteWriter(256)

export class IndexScan extends BatchedScan {
  declare readonly options: IndexScanOptions
  /** The mode in which the statement locks each row it finds; −1: it does not, or tests more than the key before. */
  lockMode = -1
  /** Set if each `open` is followed by `lookUp`. */
  isLookedUp = false
  readonly #ranges: KeyRanges
  /** In the order of the scan. Undefined until the bounds have been computed. */
  #spans: readonly KeySpan[] | undefined
  #cursor: ScanCursor | undefined
  #limit = 0
  /** After `lookUp`: the cursor below any assembling one, and the outer row of each span. */
  #lookups: LookupCursor | undefined
  #outerRows: number[] | undefined
  /** For lookups row by row: the next span, the key to read, and whether that is a row's key from an index entry. */
  #span = 0
  #pending: Uint8Array | undefined
  #fetching = false
  /** Set when entries hold all that is asked for; null when they do not. */
  #entryReader: EntryReader | null | undefined

  constructor(options: IndexScanOptions) {
    super(options)
    this.#ranges = new KeyRanges(options, options.index?.codec ?? options.access.key)
  }

  /** Known once the plan is made: which columns are read is known then. */
  get entryReader(): EntryReader | null {
    if (this.#entryReader === undefined) {
      const { access, index, registers, unique } = this.options
      const readsRow =
        [...registers.keys()].some((column) => column < 0 && column !== rowKey) ||
        (registers.has(rowKey) && (unique || this.lateColumns === undefined))
      this.#entryReader =
        !knobs.indexOnlyScans || index === undefined || (unique && index.info.include.length === 0) || readsRow
          ? null
          : (EntryReader.make(access, index, registers.keys()) ?? null)
      if (this.#entryReader !== null) probe('indexOnlyScans')
    }
    return this.#entryReader
  }

  override get hasBatches(): boolean {
    if (!super.hasBatches || this.lockMode >= 0) return false
    return this.options.index === undefined || this.needed !== undefined
  }

  /** Whether `lookUp` works, once the scan has been vectorized. Known once the plan is made. */
  get takesOuterBatches(): boolean {
    const { range, merges } = this.options
    return range.list < 0 && range.spans === undefined && !merges
  }

  open(x: Execution): void {
    x.session.requireFilled((this.options.index ?? this.options.access).descriptor)
    this.prepare()
    this.close()
    this.#span = 0
    this.#fetching = false
    this.startBatches(x, !this.isLookedUp)
  }

  /**
   * Makes an open scan return the matches of many outer rows, in their order. Returns how many of the first rows it has taken: it stops
   * before one whose bounds fail or suspend, and throws if that is the first.
   * @param uses the outer registers that the scan reads
   * @param most the matches of each row, before any filter
   */
  lookUp(x: Execution, outer: Batch, uses: readonly number[], most: number): number {
    const loader = new RowLoader(outer, this.onOpen ? uses : uses.filter((one) => this.options.range.uses.has(one)))
    const spans: KeySpan[] = []
    const outerRows: number[] = []
    let row = 0
    try {
      for (; row < outer.count; row++) {
        const [span] = this.#spansOf(loader.load(x, row))
        this.onOpen?.(x)
        if (span !== undefined && most > 0) outerRows[spans.push(span) - 1] = row
      }
    } catch (error) {
      if (row === 0) throw error
    }
    this.#outerRows = outerRows
    this.#spans = spans
    this.#limit = this.rowGoal < knobs.maxIndexScanEntries ? this.firstBatch : knobs.maxIndexScanEntries
    this.#cursor = this.#lookups = new LookupCursor(x, this, spans)
    this.#lookups.entriesPerSpan = most
    this.setOuter(outer, uses)
    return row
  }

  override outerRowOf(entry: number): number {
    const cursor = this.#cursor
    return this.#outerRows![this.#lookups!.spanOf(cursor instanceof AssemblingCursor ? cursor.sources[entry] : entry)]
  }

  /** The values that bound the keys may have to be waited for: then this is called again. */
  #bind(x: Execution): void {
    const { unique, range, reverse, filter } = this.options
    // Few rows are asked for at first: most index scans are short.
    const first = Math.min(knobs.firstIndexScanEntries, filter === undefined ? Math.max(1, this.rowGoal) : Infinity)
    this.#limit = x.tx.isRemote('read') ? this.firstBatch : first
    const isOneKey = unique && range.list < 0 && this.options.access.tableLayout === undefined && !this.hasBatches
    this.#pending = isOneKey ? this.#ranges.equalPrefix(x) : undefined
    this.#spans = isOneKey ? noSpans : reverse ? this.#spansOf(x).reverse() : this.#spansOf(x)
  }

  #spansOf(x: Execution): KeySpan[] {
    const spans = this.#ranges.spans(x)
    const start = this.options.access.tableLayout?.firstKey
    if (start === undefined || this.options.index !== undefined) return spans
    return spans.flatMap((span) => {
      if (compareBytes(span.start, start) >= 0) return span
      return span.end === undefined || compareBytes(span.end, start) <= 0 ? [] : { start, end: span.end }
    })
  }

  next(x: Execution): Step {
    if (this.#spans === undefined) this.#bind(x)
    if (this.selects) return this.nextSelected(x)
    const { filter, filterSuspends, unique } = this.options
    for (const isPointwise = unique && !this.hasBatches; ;) {
      if (!this.held) {
        if (!isPointwise && this.at >= this.count) {
          const step = this.refill(x)
          if (step !== ROW) return step
          if (this.selects) return this.nextSelected(x)
        }
        if (isPointwise) {
          const step = this.#nextUnique(x)
          if (step !== ROW) return step
        } else this.loadToTest(x, this.at++)
      }
      if (filter === undefined) return ROW
      this.held = filterSuspends
      const pass = filter(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  close(): void {
    this.endBatches()
    this.#cursor?.close()
    this.#cursor = this.#lookups = this.#spans = this.#outerRows = undefined
  }

  /** Fetches the next keys of a list, then the rows that their index entries point to. */
  #prefetchUnique(x: Execution, spans: readonly KeySpan[]): Step {
    const wantsRow = (entry: Uint8Array): boolean => {
      if (this.options.index === undefined || x.tx.get(entry) !== ROW) return false
      const { slab, valueStart, valueEnd } = x.tx.found
      return x.tx.want(this.#rowKeyOf(slab.bytes, valueStart, valueEnd))
    }
    const wants = ({ start }: KeySpan): boolean => x.tx.want(start) || wantsRow(start)
    const current = spans[this.#span]
    if (!wants(current)) return ROW
    spans
      .slice(this.#span, this.#span + Math.min(knobs.prefetchWindowRows, 8 * (this.rowGoal + this.#span)))
      .forEach(wants)
    return x.tx.get(current.start) === WAIT ? this.#wait(x) : ROW
  }

  /** One look-up a span, without a cursor. */
  #nextUnique(x: Execution): Step {
    for (const spans = this.#spans!; ;) {
      if (this.#pending === undefined) {
        if (this.#span >= spans.length) return END
        if (x.tx.isRemote('read') && this.#prefetchUnique(x, spans) === WAIT) return WAIT
        this.#pending = spans[this.#span++].start
        this.#fetching = false
      }
      if (this.options.index !== undefined && !this.#fetching) {
        const step = x.tx.get(this.#pending)
        if (step === WAIT) return this.#wait(x)
        if (step === END) {
          this.#pending = undefined
          continue
        }
        const { found } = x.tx
        if (this.entryReader?.covers(found.slab.bytes, found.valueStart)) {
          coveredRow.reset()
          this.entryReader.writeTuple(this.#pending, 0, found.slab, found.valueStart, coveredRow)
          this.decoder!.read(x.r, coveredRow.slab, 0)
          this.#pending = undefined
          return ROW
        }
        this.#pending = this.#rowKeyOf(found.slab.bytes, found.valueStart, found.valueEnd)
        this.#fetching = true
      }
      const step = this.fetchRow(x, this.#pending, this.lockMode)
      if (step === WAIT) return WAIT
      this.#pending = undefined
      if (step === ROW) return ROW
    }
  }

  protected override skipUnread(rows: number): number {
    return this.#cursor instanceof LookupCursor && !this.options.unique ? this.#cursor.skip(rows) : 0
  }

  fill(x: Execution): Step {
    return this.#fill(x, true)
  }

  /** Brings the next entries of a secondary index. */
  fillEntries(x: Execution): Step {
    return this.#fill(x, false)
  }

  #fill(x: Execution, wantsRows: boolean): Step {
    if (this.#cursor instanceof SpanCursor && this.#cursor.isDone) return END
    if (this.#spans === undefined) this.#bind(x)
    const { index, unique } = this.options
    this.#cursor ??= new (wantsRows && (index !== undefined || unique) ? LookupCursor : SpanCursor)(
      x,
      this,
      this.#spans!,
    )
    for (;;) {
      if (x.spent) return YIELD
      const cursor: ScanCursor = this.#cursor
      const step = cursor.next(this.#limit, wantsRows)
      if (step === WAIT) x.blocker = cursor
      if (step !== ROW) return step
      if (wantsRows && this.needsLargeValues && !(cursor instanceof AssemblingCursor) && anyOutOfLine(cursor.batch)) {
        this.#cursor = this.assembling(x, cursor, this.#lookups === undefined)
        continue
      }
      this.entries = cursor.batch
      this.#limit = Math.min(knobs.maxIndexScanEntries, this.#limit * 4)
      this.at = 0
      this.count = this.entries.count
      return ROW
    }
  }

  #wait(x: Execution): Step {
    x.blocker = x.tx.blocker
    return WAIT
  }

  #rowKeyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
    return rowKeyOf(this.options.access.descriptor.storage, bytes, suffixStart(bytes, start), end)
  }

  describe(): NodeDescription {
    const { index, range, reverse, access } = this.options
    const name = index?.descriptor.name ?? access.primary?.descriptor.name ?? access.descriptor.name
    const details: [string, string][] = range.text === undefined ? [] : [['Index Cond', range.text]]
    details.push(...this.details())
    const type = this.entryReader === null ? 'Index Scan' : 'Index Only Scan'
    return {
      name: `${type}${reverse ? ' Backward' : ''}`,
      index: name,
      ...this.label,
      details,
      properties: { 'Node Type': type, 'Scan Direction': reverse ? 'Backward' : 'Forward' },
    }
  }
}
