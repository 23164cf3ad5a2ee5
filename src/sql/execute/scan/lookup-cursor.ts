/**
 * Cursors over a list of an index's key spans. One returns the entries of each span in turn. The other returns the table's
 * rows, and fills a batch from as many spans as it takes.
 */
import { END, floatZero, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { ColumnsRead, EngineCursor, EntryBatch } from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'
import type { EntryReader } from './entry-reader.ts'
import type { IndexScanOptions } from './index-scan.ts'
import type { KeySpan } from './key-ranges.ts'
import { MergingCursor } from './merging-cursor.ts'
import { RowFetch } from './row-fetch.ts'

/** `next` may also return YIELD. */
export type ScanCursor = Omit<EngineCursor, 'seek'>

interface Scan {
  readonly options: IndexScanOptions
  readonly rowGoal: number
  readonly columnsRead: ColumnsRead | undefined
  /** Set for an index-only scan. */
  readonly entryReader: EntryReader | null
}

export class SpanCursor implements ScanCursor {
  batch!: EntryBatch
  /** The spans in the order of the scan, and the number of those that have been begun. */
  readonly spans: readonly KeySpan[]
  at = 0
  /** Limit: the entries that are returned of each span. */
  entriesPerSpan = Number.POSITIVE_INFINITY
  protected readonly x: Execution
  protected readonly scan: Scan
  /** Set where other nodes lead. A missing key or span is then fetched together with those after it. */
  protected readonly isRemote: boolean
  #cursor: ScanCursor | undefined = undefined
  /** The entries that the current span may still return. */
  #remaining = floatZero
  #blocker: Execution['blocker'] = undefined

  constructor(x: Execution, scan: Scan, spans: readonly KeySpan[]) {
    this.x = x
    this.scan = scan
    this.spans = spans
    this.isRemote = x.tx.isRemote('read')
  }

  next(limit: number, acceptsColumns: boolean): Step {
    const step = this.read(limit, acceptsColumns)
    if (step === WAIT) this.#blocker = this.x.blocker
    return step
  }

  /** Whether it has returned everything. */
  get isDone(): boolean {
    return this.#cursor === undefined && this.at === this.spans.length
  }

  /** As `next`, but what it waits for is the execution's blocker. */
  protected read(limit: number, acceptsColumns: boolean): Step {
    return this.nextEntries(limit, limit, acceptsColumns)
  }

  /** @param wanted the entries to request of each remote span */
  protected nextEntries(limit: number, wanted: number, acceptsColumns: boolean): Step {
    const { x, spans } = this
    for (let isFirst = true; ; isFirst = false) {
      if (this.#cursor === undefined) {
        if (this.at === spans.length) return END
        if (!isFirst && x.tick()) return YIELD
        const { merges, reverse } = this.scan.options
        this.#remaining = this.entriesPerSpan
        const most = Math.min(wanted, this.#remaining)
        if (this.isRemote && spans.length > 1 && x.tx.want({ span: spans[this.at], reverse, limit: most }))
          for (const span of this.laterSpans()) x.tx.want({ span, reverse, limit: most })
        this.#cursor = merges && spans.length > 1 ? this.#merge() : x.tx.cursor(spans[this.at], { reverse })
        this.at = merges ? spans.length : this.at + 1
      }
      const columns = acceptsColumns ? this.scan.columnsRead : undefined
      const step =
        this.#remaining === 0 ? END : this.#cursor.next(Math.min(limit, this.#remaining), acceptsColumns, columns)
      if (step === WAIT) x.blocker = this.#cursor
      if (step === ROW) this.#remaining -= (this.batch = this.#cursor.batch).count
      if (step !== END) return step
      this.#cursor.close()
      this.#cursor = undefined
    }
  }

  /** The next spans that are worth a request. */
  protected laterSpans(): readonly KeySpan[] {
    return this.spans.slice(this.at, this.at + Math.min(knobs.prefetchWindowRows, 8 * (this.scan.rowGoal + this.at)))
  }

  #merge(): MergingCursor {
    const { reverse } = this.scan.options
    probe('indexRangesMerged')
    const ranges = this.spans.map((span) => ({
      cursor: this.x.tx.cursor(span, { reverse }),
      prefixLength: span.prefixLength!,
    }))
    return new MergingCursor(ranges, reverse)
  }

  ready(): Promise<void> {
    return this.#blocker!.ready()
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }
}

export class LookupCursor extends SpanCursor {
  #fetch: RowFetch | undefined
  #phase: 'collect' | 'sort' | 'fetch' = 'collect'
  /** The keys that have been fetched. */
  #fetched = 0
  /** The keys that `skip` has dropped, and whether it is likely to drop more. */
  #skipped = 0
  #isSkipping = false
  /** The length of the next sorted list, or 0 while the rows are in the block cache. */
  #sortedKeys = 0
  /** The engine's count when the last list began. */
  #blocksRead = Number.POSITIVE_INFINITY

  constructor(x: Execution, scan: Scan, spans: readonly KeySpan[]) {
    super(x, scan, spans)
    this.#fetch = RowFetch.take(scan.options.access.descriptor.storage)
  }

  override get isDone(): boolean {
    return this.#fetch!.at === this.#fetch!.count && super.isDone
  }

  /** Returns the number of the span that an entry of the batch was found by. */
  spanOf(entry: number): number {
    return this.#fetch!.tags[entry]
  }

  /** Drops up to this many index entries without fetching their rows, and returns their count. */
  skip(rows: number): number {
    const fetch = this.#fetch!
    if (this.#phase !== 'fetch' && (fetch.count > 0 || this.#fetched === 0)) return 0
    let skipped = Math.min(rows, fetch.count - fetch.at)
    fetch.at += skipped
    const most = this.isRemote ? 0 : Math.min(rows, skipped + 4 * knobs.maxIndexScanEntries)
    while (skipped < most && this.nextEntries(most - skipped, 0, false) === ROW) skipped += this.batch.count
    this.#skipped += skipped
    this.#isSkipping = skipped < rows
    return skipped
  }

  protected override read(limit: number, acceptsColumns: boolean): Step {
    const fetch = this.#fetch!
    const { index, unique } = this.scan.options
    fetch.startBatch()
    const step =
      index === undefined && !unique ? this.#copyRows(limit, acceptsColumns) : this.#fetchRows(limit, acceptsColumns)
    this.batch = fetch.batch
    return fetch.batch.count > 0 ? ROW : step === ROW ? YIELD : step
  }

  #copyRows(limit: number, acceptsColumns: boolean): Step {
    const fetch = this.#fetch!
    while (fetch.batch.count < limit && !fetch.isFull) {
      const step = this.nextEntries(limit - fetch.batch.count, limit, acceptsColumns)
      if (step !== ROW) return step
      fetch.keep(this.batch, this.at - 1)
    }
    return ROW
  }

  #fetchRows(limit: number, acceptsColumns: boolean): Step {
    const { x } = this
    const fetch = this.#fetch!
    for (;;) {
      if (this.#phase === 'collect') {
        const step = this.#collectKeys(limit, this.#isSkipping && !this.isRemote ? 1 : this.#sortedKeys || limit)
        if (fetch.batch.count > 0) {
          this.#isSkipping = false
          this.#fetched += fetch.batch.count
          return ROW
        }
        if (step !== ROW && (step !== END || fetch.count === 0)) return step
        this.#phase = this.#sortedKeys > 0 && !this.#isSkipping ? 'sort' : 'fetch'
      }
      if (this.#phase === 'sort') {
        const step = fetch.fetchSorted(x, x.session.cachedSettings.workMemory / 4)
        if (step !== ROW) return step
        this.#phase = 'fetch'
      }
      if (fetch.at < fetch.count) {
        // A consumer that stops early leaves at most a third of the fetched rows unused.
        const wanted = this.scan.rowGoal - this.#skipped - this.#fetched
        const most = this.#isSkipping ? 1 : Math.min(limit, wanted > 0 ? wanted : 1 + (this.#fetched >> 1))
        const before = fetch.at
        const step = fetch.addRows(x, most, acceptsColumns)
        if (fetch.at > before) this.#isSkipping = false
        this.#fetched += fetch.at - before
        if (step !== ROW || fetch.batch.count > 0) return step
        if (x.spent) return YIELD
      } else {
        this.#considerSorting(fetch.count)
        fetch.clear()
        this.#phase = 'collect'
      }
    }
  }

  /** Returns ROW once the list and the batch have `size` rows. */
  #collectKeys(limit: number, size: number): Step {
    const fetch = this.#fetch!
    for (let room: number; (room = size - fetch.count - fetch.batch.count) > 0 && !fetch.isFull;) {
      const step = this.scan.options.unique ? this.#addKey() : this.#addEntries(limit, room)
      if (step !== ROW) return step
    }
    return ROW
  }

  #addEntries(limit: number, room: number): Step {
    const step = this.nextEntries(Math.min(limit, room), limit, false)
    if (step !== ROW) return step
    const { slabs, slab, keyStart, valueStart, valueEnd, timestamps, count } = this.batch
    const fetch = this.#fetch!
    const reader = this.scan.entryReader
    for (let i = 0; i < count; i++) {
      const entries = slabs[slab[i]]
      fetch.addEntry(
        reader,
        entries.bytes,
        keyStart[i],
        entries,
        valueStart[i],
        valueEnd[i],
        timestamps[i],
        this.at - 1,
      )
    }
    return ROW
  }

  #addKey(): Step {
    const { x, at } = this
    if (at === this.spans.length) return END
    const key = this.spans[at].start
    if (this.scan.options.index === undefined) this.#fetch!.add(key, 4, key.length, at)
    else {
      if (x.tick()) return YIELD
      if (this.isRemote && x.tx.want(key)) for (const { start } of this.laterSpans()) x.tx.want(start)
      const step = x.tx.get(key)
      if (step === WAIT) {
        x.blocker = x.tx.blocker
        return WAIT
      }
      const { slab, valueStart, valueEnd, timestamp } = x.tx.found
      if (step === ROW) this.#fetch!.addEntry(this.scan.entryReader, key, 0, slab, valueStart, valueEnd, timestamp, at)
    }
    this.at++
    return ROW
  }

  /** Begins sorted lists once a long scan of local rows misses the block cache. */
  #considerSorting(keys: number): void {
    const blocksRead = this.x.tx.store.engine.reads?.blocksRead ?? 0
    const misses = blocksRead - Math.min(blocksRead, this.#blocksRead)
    this.#blocksRead = blocksRead
    if (this.#sortedKeys > 0) this.#sortedKeys = Math.min(knobs.maxSortedFetchRows, 4 * this.#sortedKeys)
    else if (misses >= knobs.minSortedFetchMisses && 4 * keys >= knobs.maxIndexScanEntries && !this.isRemote) {
      if (!knobs.sortedFetch || this.scan.entryReader !== null || this.scan.rowGoal < 2 * knobs.firstSortedFetchRows)
        return
      probe('sortedFetch')
      this.#sortedKeys = knobs.firstSortedFetchRows
    }
  }

  override close(): void {
    super.close()
    this.#fetch?.release()
    this.#fetch = undefined
  }
}
