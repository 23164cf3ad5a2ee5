/**
 * Index scans over key ranges, and look-ups of single keys. Index entries hold the tail of the row's key; rows are fetched
 * by it, unless entries hold all that is asked for (entry-reader.ts). The primary key's entries are the rows themselves, so that ranges of it come in batches of rows.
 */

import { compareBytes, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, hasOutOfLine } from '../../../encoding/index.ts'
import { type EngineCursor, type EntryBatch, prefixEnd, type Span } from '../../../storage/index.ts'
import { rowsEnd } from '../../../transaction/index.ts'
import { rowKey } from '../../bind/scope.ts'
import type { Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import type { IndexAccess, KeyCodec } from '../tables.ts'
import { AssemblingCursor, anyOutOfLine, isIncomplete } from './assembling-cursor.ts'
import { BatchedScan } from './batched-scan.ts'
import { DenseFetch } from './dense-fetch.ts'
import { EntryReader } from './entry-reader.ts'
import { rowKeyOf } from './key-scan.ts'
import { MergingCursor } from './merging-cursor.ts'
import { RowWindow } from './row-window.ts'
import type { ScanOptions } from './scan.ts'

export interface RangeEnd {
  readonly value: Eval
  readonly inclusive: boolean
  /** Of a row comparison: appends the values of the key's further columns. */
  readonly extend?: (x: Execution, key: ByteWriter) => void
}

/** Bounds of an index scan. Values are computed when it opens, from parameters and outer rows. */
export interface IndexRange {
  /** Equality on the first columns. At most one is a list: `list` is its position, its value an array's items. */
  readonly equals: readonly Eval[]
  readonly list: number
  /** Bounds on the next column. */
  readonly lower: RangeEnd | undefined
  readonly upper: RangeEnd | undefined
  /** The next column must not be NULL (a bound implies it). */
  readonly notNull: boolean
  /** Replaces all of the above by disjoint key spans, in order. */
  readonly spans?: (x: Execution) => Span[]
  readonly text: string | undefined
  readonly uses: ReadonlySet<number>
}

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

interface KeySpan {
  readonly start: Uint8Array
  readonly end: Uint8Array | undefined
  /** The length of the key columns that have an equality. */
  readonly prefixLength?: number
}

/** Among `equals`: the column IS NULL, where a value that is NULL equals nothing. */
export const nullKey = Symbol('null')

const noSpans: readonly KeySpan[] = []

export class IndexScan extends BatchedScan {
  declare readonly options: IndexScanOptions
  readonly #codec: KeyCodec
  #spans: readonly KeySpan[] = noSpans
  #span = 0
  #cursor: Omit<EngineCursor, 'seek'> | undefined
  #limit = knobs.firstIndexScanEntries
  /** Set where other nodes lead. A missing key or span is then fetched together with those after it. */
  #isRemote = false
  /** The mode in which the statement locks each row it finds; −1: it does not, or tests more than the key before. */
  lockMode = -1
  #fetching = false
  readonly #key = new ByteWriter(64)
  /** Of the span that was made last. */
  #prefixLength = 0
  #bound = false
  #window: RowWindow | undefined
  #windowRows = 0
  /** For the current batch of entries. Null if it has none, undefined until its first row is fetched. */
  #dense: DenseFetch | null | undefined
  /** The engine's count when the last batch of entries began. */
  #blocksRead = 0
  /** For the unique case: the key of the next look-up, once the one before is done. */
  #pending: Uint8Array | undefined
  /** Set when entries hold all that is asked for; null when they do not. */
  #entryReader: EntryReader | null | undefined

  constructor(options: IndexScanOptions) {
    super(options)
    this.#codec = options.index?.codec ?? options.access.key
  }

  /** Known once the plan is made: which columns are read is known then. */
  get #reader(): EntryReader | null {
    if (this.#entryReader === undefined) {
      const { access, index, registers, unique } = this.options
      const readsRow =
        [...registers.keys()].some((column) => column < 0 && column !== rowKey) ||
        (registers.has(rowKey) && (unique || this.lateColumns === undefined))
      this.#entryReader =
        !knobs.indexOnlyScans || index === undefined || (unique && index.info.include.length === 0) || readsRow
          ? null
          : (EntryReader.make(access, index, registers) ?? null)
      if (this.#entryReader !== null) probe('indexOnlyScans')
    }
    return this.#entryReader
  }

  open(x: Execution): void {
    x.session.requireFilled((this.options.index ?? this.options.access).descriptor)
    this.prepare()
    this.close()
    this.#span = 0
    this.#isRemote = x.tx.isRemote('read')
    this.#fetching = false
    this.#bound = false
    this.startBatches(x)
  }

  /** The values that bound the keys may have to be waited for: then this is called again. */
  #bind(x: Execution): void {
    const { unique, range } = this.options
    this.#limit = this.#isRemote ? this.firstBatch : knobs.firstIndexScanEntries
    if (unique && range.list < 0) {
      this.#spans = noSpans
      this.#pending = this.#equalPrefix(x)
    } else {
      this.#spans = this.#makeSpans(x)
      this.#pending = undefined
    }
    const firstKey = this.options.access.tableLayout?.firstKey
    if (firstKey !== undefined && this.options.index === undefined) this.#skipKeysBelow(firstKey)
    this.#bound = true
  }

  #skipKeysBelow(start: Uint8Array): void {
    if (this.#pending !== undefined && compareBytes(this.#pending, start) < 0) this.#pending = undefined
    this.#spans = this.#spans.flatMap((span) => {
      if (compareBytes(span.start, start) >= 0) return span
      return span.end === undefined || compareBytes(span.end, start) <= 0 ? [] : { start, end: span.end }
    })
  }

  next(x: Execution): Step {
    if (!this.#bound) this.#bind(x)
    if (this.selects) return this.nextSelected(x)
    const { filter, filterSuspends } = this.options
    for (;;) {
      if (!this.held) {
        if (this.options.batch !== undefined && this.at >= this.count) {
          const step = this.refill(x)
          if (step !== ROW) return step
          if (this.selects) return this.nextSelected(x)
        }
        const step = this.options.unique ? this.#nextUnique(x) : this.#nextEntry(x)
        if (step !== ROW) return step
      }
      if (filter === undefined) return ROW
      this.held = filterSuspends
      const pass = filter(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  close(): void {
    this.#window = undefined
    this.endBatches()
    this.#closeCursor()
    this.#closeDense()
  }

  #closeDense(): void {
    this.#dense?.cursor.close()
    this.#dense = undefined
  }

  #closeCursor(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }

  #spanAt(i: number): KeySpan {
    return this.#spans[this.options.reverse ? this.#spans.length - 1 - i : i]
  }

  #nextSpans(): KeySpan[] {
    const length = Math.min(this.#spans.length - this.#span, knobs.prefetchWindowRows, 8 * (this.rowGoal + this.#span))
    return Array.from({ length }, (_, i) => this.#spanAt(this.#span + i))
  }

  /** Fetches the next keys of a list, then the rows that their index entries point to. */
  #prefetchUnique(x: Execution): Step {
    const wantsRow = (entry: Uint8Array): boolean => {
      if (this.options.index === undefined || x.tx.get(entry) !== ROW) return false
      const { slab, valueStart, valueEnd } = x.tx.found
      return x.tx.want(this.#rowKeyOf(slab.bytes, valueStart, valueEnd))
    }
    const wants = ({ start }: KeySpan): boolean => x.tx.want(start) || wantsRow(start)
    const current = this.#spanAt(this.#span)
    if (!wants(current)) return ROW
    this.#nextSpans().forEach(wants)
    if (x.tx.get(current.start) !== WAIT) return ROW
    x.blocker = x.tx.blocker
    return WAIT
  }

  #wantSpan({ tx }: Execution, span: KeySpan): boolean {
    return tx.want({ span, reverse: this.options.reverse, limit: this.#limit })
  }

  /** Wants the first entries of the next spans of a list. */
  #wantSpans(x: Execution): void {
    if (this.#spans.length > 1 && this.#wantSpan(x, this.#spanAt(this.#span)))
      for (const span of this.#nextSpans()) this.#wantSpan(x, span)
  }

  /** Wants the rows of the batch's remaining entries, and of the later spans whose entries are at hand. */
  #wantLaterRows(x: Execution): void {
    let left = knobs.prefetchWindowRows
    const want = ({ slabs, slab, valueStart, valueEnd, count }: EntryBatch, from: number): void => {
      for (let i = from; i < count; i++, left--)
        x.tx.want(this.#rowKeyOf(slabs[slab[i]].bytes, valueStart[i], valueEnd[i]))
    }
    want(this.entries, this.at + 1)
    for (const span of this.#nextSpans()) {
      if (left <= 0 || this.#wantSpan(x, span)) break
      const cursor = x.tx.cursor(span, { reverse: this.options.reverse })
      try {
        const step = cursor.next(Math.min(left, this.#limit))
        if (step === WAIT) break
        if (step === ROW) want(cursor.batch, 0)
      } finally {
        cursor.close()
      }
    }
  }

  /** One look-up a span, without a cursor. */
  #nextUnique(x: Execution): Step {
    for (;;) {
      if (this.#pending === undefined) {
        if (this.#span >= this.#spans.length) return END
        if (this.#isRemote && this.#prefetchUnique(x) === WAIT) return WAIT
        this.#pending = this.#spanAt(this.#span).start
        this.#span++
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
        if (this.#reader?.read(x.r, this.#pending, 0, found.slab.bytes, found.valueStart)) {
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

  /** Returns the next row of a window. A full one is fetched when the entries end or it has `#windowRows` of them. */
  #nextInWindow(x: Execution, window: RowWindow): Step {
    for (;;) {
      while (!window.isFetching && window.count < this.#windowRows) {
        const step = this.fill(x)
        if (step === END) break
        if (step !== ROW) return step
        window.add(this.entries, 0)
        this.count = 0
      }
      if (window.count === 0) return END
      const fetched = window.at === 0 ? window.copyRows(x, x.session.cachedSettings.workMemory / 4) : ROW
      if (fetched !== ROW) return fetched
      if (window.at === window.count) {
        window.clear()
        this.#windowRows = Math.min(knobs.maxSortedFetchRows, 4 * this.#windowRows)
        continue
      }
      if (x.tick()) return YIELD
      let step = window.row()
      const { bytes, view } = window.tuples.slab
      if (step === WAIT || (step === ROW && hasOutOfLine(bytes, window.start)))
        step = this.fetchRow(x, window.key(window.at))
      else if (step === ROW) {
        this.decoder!.decode(x.r, bytes, view, window.start)
        if (this.wantsPseudo)
          this.pseudo(x, () => window.key(window.at), window.timestamp, window.tuples.slab, window.start, window.end)
      }
      if (step !== WAIT) window.at++
      if (step !== END) return step
    }
  }

  /** Begins windows once a long scan of local rows misses the block cache. */
  #considerWindow({ tx }: Execution): void {
    const blocksRead = tx.store.engine.reads?.blocksRead ?? 0
    const misses = blocksRead - this.#blocksRead
    this.#blocksRead = blocksRead
    if (
      misses < knobs.minSortedFetchMisses ||
      this.#limit < knobs.maxIndexScanEntries ||
      this.#isRemote ||
      this.#reader !== null
    )
      return
    if (!knobs.sortedFetch || this.rowGoal < 2 * knobs.firstSortedFetchRows) return
    probe('sortedFetch')
    this.#window = new RowWindow(this.options.access.descriptor.storage)
    this.#windowRows = knobs.firstSortedFetchRows
  }

  #nextEntry(x: Execution): Step {
    for (;;) {
      const isBatchDone = this.at >= this.count && this.count > 0 && this.count === this.entries.count
      if (isBatchDone && this.options.index !== undefined && this.#window === undefined) this.#considerWindow(x)
      if (this.#window !== undefined) return this.#nextInWindow(x, this.#window)
      if (this.at >= this.count) {
        const step = this.refill(x)
        if (step !== ROW) return step
      }
      if (this.options.index === undefined) {
        this.loadToTest(x, this.at++)
        return ROW
      }
      const batch = this.entries
      const i = this.at
      const { bytes } = batch.slabs[batch.slab[i]]
      if (this.#reader?.read(x.r, bytes, batch.keyStart[i], bytes, batch.valueStart[i])) {
        if (this.wantsPseudo) x.r[this.keyRegister()] = this.#rowKeyOf(bytes, batch.valueStart[i], batch.valueEnd[i])
        this.at++
        return ROW
      }
      const fetched = this.#isRemote || this.#dense === null ? END : this.#fetchDense(x, i)
      if (fetched !== END) return fetched
      const key = this.#rowKeyOf(bytes, batch.valueStart[i], batch.valueEnd[i])
      if (this.#isRemote && x.tx.want(key)) this.#wantLaterRows(x)
      const step = this.fetchRow(x, key)
      if (step === WAIT) return WAIT
      this.at++
      if (step === ROW) return ROW
    }
  }

  /** Returns END if the row has to be fetched by its key. */
  #fetchDense(x: Execution, i: number): Step {
    const dense = (this.#dense ??= DenseFetch.open(x, this.options.access.descriptor.storage, this.entries) ?? null)
    const step = dense?.find(x, this.entries, i) ?? END
    if (step !== ROW) return step
    const {
      at,
      cursor: { batch },
    } = dense!
    if (isIncomplete(batch.slabs[batch.slab[at]], batch.valueStart[at])) return END
    this.load(x, at, this.decoder!, batch)
    dense!.at++
    this.at++
    return ROW
  }

  /** The next entries of the index, or rows when it is the table's own order. */
  fill(x: Execution, acceptsColumns = false): Step {
    this.#closeDense()
    if (!this.#bound) this.#bind(x)
    for (;;) {
      if (this.#cursor === undefined) {
        if (this.#span >= this.#spans.length) return END
        if (this.#isRemote) this.#wantSpans(x)
        const span = this.#spanAt(this.#span)
        this.#span++
        const { merges, reverse } = this.options
        this.#cursor = merges && this.#spans.length > 1 ? this.#mergeSpans(x) : x.tx.cursor(span, { reverse })
      }
      if (x.spent) return YIELD
      // Few rows are asked for at first: most index scans are short.
      const step = this.#cursor.next(this.#limit, acceptsColumns && this.options.index === undefined)
      if (step === WAIT) {
        x.blocker = this.#cursor
        return WAIT
      }
      const mayAssemble = step === ROW && this.needsLargeValues && this.options.index === undefined
      if (mayAssemble && !(this.#cursor instanceof AssemblingCursor) && anyOutOfLine(this.#cursor.batch)) {
        this.#cursor = this.assembling(x, this.#cursor)
        continue
      }
      this.entries = this.#cursor.batch
      this.#limit = Math.min(knobs.maxIndexScanEntries, this.#limit * 4)
      this.at = 0
      this.count = step === ROW ? this.entries.count : 0
      if (this.count > 0) return ROW
      if (step === END) this.#closeCursor()
    }
  }

  #mergeSpans({ tx }: Execution): MergingCursor {
    const { reverse } = this.options
    probe('indexRangesMerged')
    this.#span = this.#spans.length
    const ranges = this.#spans.map((span) => ({
      cursor: tx.cursor(span, { reverse }),
      prefixLength: span.prefixLength!,
    }))
    return new MergingCursor(ranges, reverse)
  }

  #wait(x: Execution): Step {
    x.blocker = x.tx.blocker
    return WAIT
  }

  #rowKeyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
    return rowKeyOf(this.options.access.descriptor.storage, bytes, suffixStart(bytes, start), end)
  }

  /** The key of the columns with an equality, which is the whole key of a unique lookup. Undefined if a value is NULL. */
  #equalPrefix(x: Execution): Uint8Array | undefined {
    const key = this.#key
    const { equals } = this.options.range
    this.#codec.start(key)
    for (let i = 0; i < equals.length; i++) {
      const value = equals[i](x)
      if (value === null || value === undefined) return undefined
      this.#codec.write(i, value === nullKey ? null : value, key)
    }
    // Never used again: the transaction keeps it, among what it relies on, locks and writes.
    return key.copy()
  }

  #makeSpans(x: Execution): KeySpan[] {
    const { range } = this.options
    if (range.spans !== undefined) return range.spans(x).map(({ start, end }) => ({ start, end }))
    const values: Value[] = []
    for (let i = 0; i < range.equals.length; i++) values.push(range.equals[i](x))
    if (range.list < 0) {
      const span = this.#makeSpan(x, values)
      return span === undefined ? [] : [span]
    }
    const list = values[range.list]
    if (list === null) return []
    const spans: KeySpan[] = []
    for (const item of list.items) {
      values[range.list] = item
      const span = this.#makeSpan(x, values)
      if (span !== undefined) spans.push(this.options.merges ? { ...span, prefixLength: this.#prefixLength } : span)
    }
    spans.sort((a, b) => compareBytes(a.start, b.start))
    return spans.filter((s, i) => i === 0 || compareBytes(s.start, spans[i - 1].start) !== 0)
  }

  #makeSpan(x: Execution, values: readonly Value[]): KeySpan | undefined {
    const key = this.#key
    this.#codec.start(key)
    for (let i = 0; i < values.length; i++) {
      if (values[i] === null || values[i] === undefined) return undefined
      this.#codec.write(i, values[i] === nullKey ? null : values[i], key)
    }
    const { range } = this.options
    const prefix = key.copy()
    this.#prefixLength = prefix.length
    if (this.options.unique) return { start: prefix, end: undefined }
    if (range.lower === undefined && range.upper === undefined && !range.notNull) {
      if (values.length === 0) return { start: marked(prefix, 0), end: rowsEnd(this.#codec.storage) }
      return { start: prefix, end: prefixEnd(prefix) }
    }
    return this.#bounded(x, prefix, values.length)
  }

  #bounded(x: Execution, prefix: Uint8Array, column: number): KeySpan | undefined {
    const { lower, upper } = this.options.range
    const { descending } = this.#codec.columns[column]
    const low = lower === undefined ? undefined : lower.value(x)
    const high = upper === undefined ? undefined : upper.value(x)
    if (low === null || high === null) return undefined
    const encode = (value: Value, { extend }: RangeEnd): Uint8Array => {
      const key = this.#key
      key.reset()
      key.raw(prefix)
      this.#codec.write(column, value, key)
      extend?.(x, key)
      return key.copy()
    }
    // In a descending column the bounds trade places; NULLs carry another marker, so both ends stay clear of them.
    const [first, last] = descending ? [upper, lower] : [lower, upper]
    const [firstValue, lastValue] = descending ? [high, low] : [low, high]
    let start = marked(prefix, 1)
    let end: Uint8Array | undefined = marked(prefix, 2)
    if (first !== undefined) {
      const at = encode(firstValue, first)
      start = first.inclusive ? at : (prefixEnd(at) ?? at)
    }
    if (last !== undefined) {
      const at = encode(lastValue, last)
      end = last.inclusive ? prefixEnd(at) : at
    }
    if (end !== undefined && compareBytes(start, end) >= 0) return undefined
    return { start, end }
  }

  describe(): NodeDescription {
    const { index, range, reverse, access } = this.options
    const name = index?.descriptor.name ?? access.primary?.descriptor.name ?? access.descriptor.name
    const details: [string, string][] = range.text === undefined ? [] : [['Index Cond', range.text]]
    details.push(...this.details())
    const type = this.#reader === null ? 'Index Scan' : 'Index Only Scan'
    return {
      name: `${type}${reverse ? ' Backward' : ''}`,
      index: name,
      ...this.label,
      details,
      properties: { 'Node Type': type, 'Scan Direction': reverse ? 'Backward' : 'Forward' },
    }
  }
}

function marked(prefix: Uint8Array, marker: number): Uint8Array {
  const out = new Uint8Array(prefix.length + 1)
  out.set(prefix)
  out[prefix.length] = marker
  return out
}
