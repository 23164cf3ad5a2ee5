/**
 * Index scans over key ranges, and look-ups of single keys. Index entries hold the tail of the row's key; rows are fetched
 * by it, unless entries hold all that is asked for (entry-reader.ts). The primary key's entries are the rows themselves, so that ranges of it come in batches of rows.
 */
import { compareBytes, END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import { type EngineCursor, type EntryBatch, prefixEnd } from '../../../storage/index.ts'
import type { BatchedAccess } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription } from '../execution.ts'
import { fetchWanted, windowRows } from '../prefetch.ts'
import { type IndexAccess, type KeyCodec, storageSpan } from '../tables.ts'
import { EntryReader } from './entry-reader.ts'
import { BatchedScan, type ScanOptions } from './scan.ts'
import { SharedEntries } from './shared-entries.ts'

/** Bounds of an index scan. Values are computed when it opens, from parameters and outer rows. */
export interface IndexRange {
  /** Equality on the first columns. At most one is a list: `list` is its position, its value an array's items. */
  readonly equals: readonly Eval[]
  readonly list: number
  /** Bounds on the next column. */
  readonly lower: { readonly value: Eval; readonly inclusive: boolean } | undefined
  readonly upper: { readonly value: Eval; readonly inclusive: boolean } | undefined
  /** The next column must not be NULL (a bound implies it). */
  readonly notNull: boolean
  /** Instead of all that, in an inverted index: alternatives, one of which a row must have all tokens of. */
  readonly tokens?: (x: Execution) => readonly (readonly string[])[]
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
}

interface KeySpan {
  readonly start: Uint8Array
  readonly end: Uint8Array | undefined
  /** In an inverted index: rows must have entries in these, too. */
  readonly others?: readonly KeySpan[]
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
  #limit = 16
  /** Set where other nodes lead. A missing key or span is then fetched together with those after it. */
  #remote: BatchedAccess | undefined
  readonly #rowKey = new ByteWriter(64)
  /** The mode in which the statement locks each row it finds; −1: it does not, or tests more than the key before. */
  lockMode = -1
  #fetching = false
  #pseudo = false
  readonly #key = new ByteWriter(64)
  #bound = false
  /** For the unique case: the key of the next look-up, once the one before is done. */
  #pending: Uint8Array | undefined
  /** Set when entries hold all that is asked for; null when they do not. */
  #entries: EntryReader | null | undefined

  constructor(options: IndexScanOptions) {
    super(options)
    this.#codec = options.index?.codec ?? options.access.key
  }

  /** Known once the plan is made: which columns are read is known then. */
  get #reader(): EntryReader | null {
    if (this.#entries === undefined) {
      const { access, index, registers, unique } = this.options
      const readsRow = [...registers.keys()].some((column) => column < 0)
      this.#entries =
        index === undefined || unique || readsRow ? null : (EntryReader.make(access, index, registers) ?? null)
    }
    return this.#entries
  }

  open(x: Execution): void {
    x.session.requireFilled((this.options.index ?? this.options.access).descriptor)
    this.prepare()
    this.close()
    this.#pseudo = this.wantsPseudo
    this.#span = 0
    this.#remote = x.tx.batch?.remote ? x.tx.batch : undefined
    this.#fetching = false
    this.#bound = false
    this.startBatches(x)
  }

  /** The values that bound the keys may have to be waited for: then this is called again. */
  #bind(x: Execution): void {
    const { unique, range } = this.options
    this.#limit = this.#remote === undefined ? 16 : this.firstBatch
    if (unique && range.list < 0) {
      this.#spans = noSpans
      this.#pending = this.#onlyKey(x)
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
        const step = this.options.unique ? this.#nextUnique(x) : this.#nextEntry(x)
        if (step !== ROW) return step
      }
      if (filter === undefined) return ROW
      this.held = filterSuspends
      const pass = filter(x)
      this.held = false
      if (pass === true) return ROW
    }
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }

  #spanAt(i: number): KeySpan {
    return this.#spans[this.options.reverse ? this.#spans.length - 1 - i : i]
  }

  #nextSpans(): KeySpan[] {
    const length = Math.min(this.#spans.length - this.#span, windowRows, 8 * (this.rowGoal + this.#span))
    return Array.from({ length }, (_, i) => this.#spanAt(this.#span + i))
  }

  /** Fetches the next keys of a list, then the rows that their index entries point to. */
  #prefetchUnique(x: Execution, remote: BatchedAccess): Step {
    const wantsRow = (entry: Uint8Array): boolean => {
      if (this.options.index === undefined || x.tx.get(entry) !== ROW) return false
      const { slab, valueStart, valueEnd } = x.tx.found
      return remote.wantRead(this.#rowKeyOf(slab.bytes, valueStart, valueEnd))
    }
    const wants = ({ start }: KeySpan): boolean => remote.wantRead(start) || wantsRow(start)
    if (!wants(this.#spanAt(this.#span))) return ROW
    this.#nextSpans().forEach(wants)
    return fetchWanted(x)
  }

  /** Fetches the first entries of the next spans of a list. */
  #prefetchSpans(x: Execution, remote: BatchedAccess): Step {
    const current = this.#spanAt(this.#span)
    if (this.#spans.length === 1 && current.others === undefined) return ROW
    const wants = (span: KeySpan): boolean => remote.wantScan(span, this.options.reverse, this.#limit)
    if (!wants(current)) return ROW
    for (const span of this.#nextSpans()) for (const one of [span, ...(span.others ?? [])]) wants(one)
    return fetchWanted(x)
  }

  /** Wants the rows of the batch's remaining entries, and of the later spans whose entries are at hand. */
  #wantLaterRows(x: Execution, remote: BatchedAccess): void {
    let left = windowRows
    const want = ({ slabs, slab, valueStart, valueEnd, count }: EntryBatch, from: number): void => {
      for (let i = from; i < count; i++, left--)
        remote.wantRead(this.#rowKeyOf(slabs[slab[i]].bytes, valueStart[i], valueEnd[i]))
    }
    want(this.batch, this.at + 1)
    for (const span of this.#nextSpans()) {
      if (left <= 0 || remote.wantScan(span, this.options.reverse, this.#limit)) break
      const cursor = x.tx.cursor(span, this.options.reverse)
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
        if (this.#remote !== undefined && this.#prefetchUnique(x, this.#remote) === WAIT) return WAIT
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
        this.#pending = this.#rowKeyOf(found.slab.bytes, found.valueStart, found.valueEnd)
        this.#fetching = true
      }
      const step = this.lockMode < 0 ? x.tx.get(this.#pending) : x.tx.getLocked(this.#pending, this.lockMode)
      if (step === WAIT) return this.#wait(x)
      const key = this.#pending
      this.#pending = undefined
      if (step === END) continue
      this.#loadFound(x, key)
      return ROW
    }
  }

  #nextEntry(x: Execution): Step {
    for (;;) {
      if (this.at >= this.count) {
        const step = this.refill(x)
        if (step !== ROW) return step
      }
      if (this.options.index === undefined) {
        this.load(x, this.at++)
        return ROW
      }
      const { batch } = this
      const i = this.at
      const reader = this.#reader
      if (reader !== null) {
        reader.read(x.r, batch.slabs[batch.slab[i]].bytes, batch.keyStart[i], batch.valueStart[i])
        this.at++
        return ROW
      }
      const key = this.#rowKeyOf(batch.slabs[batch.slab[i]].bytes, batch.valueStart[i], batch.valueEnd[i])
      if (this.#remote?.wantRead(key)) this.#wantLaterRows(x, this.#remote)
      const step = x.tx.get(key)
      if (step === WAIT) return this.#wait(x)
      this.at++
      if (step === END) continue
      this.#loadFound(x, key)
      return ROW
    }
  }

  /** The next entries of the index, or rows when it is the table's own order. */
  fill(x: Execution, acceptsColumns = false): Step {
    if (!this.#bound) this.#bind(x)
    for (;;) {
      if (this.#cursor === undefined) {
        if (this.#span >= this.#spans.length) return END
        if (this.#remote !== undefined && this.#prefetchSpans(x, this.#remote) === WAIT) return WAIT
        const span = this.#spanAt(this.#span)
        this.#span++
        this.#cursor = this.#open(x, span)
      }
      if (x.spent) return YIELD
      // Few rows are asked for at first: most index scans are short.
      const step = this.#cursor.next(this.#limit, acceptsColumns)
      if (step === WAIT) {
        x.blocker = this.#cursor
        return WAIT
      }
      this.batch = this.#cursor.batch
      this.#limit = Math.min(1024, this.#limit * 4)
      this.at = 0
      this.count = step === ROW ? this.batch.count : 0
      if (this.count > 0 || (step === ROW && this.batch.columns !== undefined)) return ROW
      if (step === END) this.close()
    }
  }

  #open(x: Execution, span: KeySpan): Omit<EngineCursor, 'seek'> {
    const cursor = x.tx.cursor(span, this.options.reverse)
    if (span.others === undefined || span.others.length === 0) return cursor
    return new SharedEntries(
      cursor,
      span.start,
      span.others.map((other) => ({ cursor: x.tx.cursor(other), start: other.start })),
    )
  }

  load(x: Execution, i: number): void {
    const { batch } = this
    const slab = batch.slabs[batch.slab[i]]
    this.decoder!.decode(x.r, slab.bytes, slab.view, batch.valueStart[i])
    if (this.#pseudo) this.pseudo(x, () => copyOf(slab.bytes, batch.keyStart[i], batch.keyEnd[i]), batch.timestamps[i])
  }

  #wait(x: Execution): Step {
    x.blocker = x.tx.blocker
    return WAIT
  }

  #loadFound(x: Execution, key: Uint8Array): void {
    const { found } = x.tx
    this.decoder!.decode(x.r, found.slab.bytes, found.slab.view, found.valueStart)
    if (this.#pseudo) this.pseudo(x, () => key, found.timestamp)
  }

  #rowKeyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
    this.#rowKey.reset()
    this.#rowKey.u32(this.options.access.descriptor.storage)
    this.#rowKey.range(bytes, start, end)
    return this.#rowKey.copy()
  }

  /** The key of the one row that a unique look-up may find; undefined: a value is NULL. */
  #onlyKey(x: Execution): Uint8Array | undefined {
    const key = this.#key
    const { equals } = this.options.range
    this.#codec.start(key)
    for (let i = 0; i < equals.length; i++) {
      const value = equals[i](x)
      if (value === null || value === undefined) return undefined
      this.#codec.write(i, value, key)
    }
    // Never used again: the transaction keeps it, among what it relies on, locks and writes.
    return key.copy()
  }

  #makeSpans(x: Execution): KeySpan[] {
    const { range } = this.options
    if (range.tokens !== undefined)
      return range.tokens(x).map((tokens) => {
        const [span, ...others] = tokens.map((token) => this.#makeSpan(x, [token])!)
        return { ...span, others }
      })
    const values: Value[] = range.equals.map((e) => e(x))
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
      if (span !== undefined) spans.push(span)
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
    if (this.options.unique) return { start: prefix, end: undefined }
    if (range.lower === undefined && range.upper === undefined && !range.notNull) {
      if (values.length === 0) return storageSpan(this.#codec.storage)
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
    const encode = (value: Value): Uint8Array => {
      const key = this.#key
      key.reset()
      key.raw(prefix)
      this.#codec.write(column, value, key)
      return key.copy()
    }
    // In a descending column the bounds trade places; NULLs carry another marker, so both ends stay clear of them.
    const [first, last] = descending ? [upper, lower] : [lower, upper]
    const [firstValue, lastValue] = descending ? [high, low] : [low, high]
    let start = marked(prefix, 1)
    let end: Uint8Array | undefined = marked(prefix, 2)
    if (first !== undefined) {
      const at = encode(firstValue)
      start = first.inclusive ? at : (prefixEnd(at) ?? at)
    }
    if (last !== undefined) {
      const at = encode(lastValue)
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
    const type = this.scanName(this.#reader === null ? 'Index Scan' : 'Index Only Scan')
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
