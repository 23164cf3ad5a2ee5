/**
 * Reads tables that do not overlap, in key order: a level, or one table of level 0.
 *
 *   tables   [ T0 ][ T1 ][ T2 ]          blocks of a table   [ b0 ][ b1 ] …
 *
 * A block that is not in memory answers WAIT. `ready` reads it and, as a scan goes on, ever more of those behind it.
 *
 * Not here: caching (block-cache.ts), merging (source.ts).
 */
import { END, knobs, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { ColumnsRead } from '../../column-block.ts'
import type { Feed } from '../feed.ts'
import type { LevelTable } from '../level-table.ts'
import { type BoundView, compareAt, firstEndingAfter } from '../order.ts'
import { noRun, type Run } from '../run.ts'
import { UncachedReader } from './uncached-reader.ts'

const noTables: readonly LevelTable[] = []

/** What to do with a block once it is in memory. */
const takeWhole = 0
const takeFrom = 1
const takeBefore = 2

export class TableFeed implements Feed {
  run: Run = noRun
  low = 0
  high = 0
  inside = false
  #tables: readonly LevelTable[]
  /** Blocks that begin at or behind this key are not read. */
  #until: BoundView | undefined
  #table = 0
  #block = 0
  #readahead = 1
  /** Since the last seek. */
  #blocksLoadedNow = 0
  #pending = takeWhole
  #key: DataView | undefined
  #keyStart = 0
  #keyLength = 0
  #at = 0
  #backwards = false
  #loaded: Run | undefined
  #fillCache: boolean
  #cachedBytes = 0
  #uncached: UncachedReader | undefined

  constructor(tables: readonly LevelTable[], until: BoundView | undefined, fillCache = true) {
    this.#fillCache = fillCache
    this.#tables = tables
    this.#until = until
  }

  /** Makes a recycled feed like a new one. */
  attach(tables: readonly LevelTable[], until: BoundView | undefined, fillCache: boolean): void {
    this.#tables = tables
    this.#until = until
    this.#fillCache = fillCache
    this.#readahead = 1
    this.#cachedBytes = this.#blocksLoadedNow = 0
  }

  detach(): void {
    this.run = noRun
    this.#tables = noTables
    this.#loaded = this.#uncached = undefined
  }

  seek(key: DataView, keyStart: number, keyLength: number, at: number): Step {
    const tables = this.#tables
    this.#backwards = false
    this.#cachedBytes = this.#blocksLoadedNow = 0
    const low = firstEndingAfter(tables, key, keyStart, keyLength)
    this.#table = low
    if (low === tables.length || this.#beyond(tables[low])) return END
    const table = tables[low]
    const { start } = table
    if (compareAt(key, keyStart, keyLength, start.view, 0, start.length) <= 0) {
      return this.#find(start.view, 0, start.length, Number.MAX_SAFE_INTEGER, takeFrom)
    }
    return this.#find(key, keyStart, keyLength, at, takeFrom)
  }

  seekBefore(key: DataView | undefined, keyStart: number, keyLength: number): Step {
    const tables = this.#tables
    this.#backwards = true
    // The last table that begins before the key.
    let low = 0
    let high = tables.length
    while (key !== undefined && low < high) {
      const middle = (low + high) >>> 1
      const { start } = tables[middle]
      if (compareAt(start.view, 0, start.length, key, keyStart, keyLength) < 0) low = middle + 1
      else high = middle
    }
    this.#table = (key === undefined ? tables.length : low) - 1
    if (this.#table < 0) return END
    const { end } = tables[this.#table]
    if (key === undefined || compareAt(key, keyStart, keyLength, end.view, 0, end.length) > 0) {
      return this.#find(end.view, 0, end.length, Number.MAX_SAFE_INTEGER, takeBefore)
    }
    return this.#find(key, keyStart, keyLength, Number.MAX_SAFE_INTEGER, takeBefore)
  }

  next(): Step {
    const table = this.#tables[this.#table]
    this.#block++
    this.#pending = takeWhole
    const { end } = table
    // A block behind the table's end is another table's part of the file: it says nothing about the tables that follow.
    if (this.#block < table.file.index.count && table.file.compareFirst(this.#block, end.view, 0, end.length) < 0) {
      const until = this.#until
      if (until && table.file.compareFirst(this.#block, until.view, 0, until.length) >= 0) return END
      return this.again()
    }
    this.#table++
    if (this.#table === this.#tables.length || this.#beyond(this.#tables[this.#table])) return END
    const { start } = this.#tables[this.#table]
    return this.#find(start.view, 0, start.length, Number.MAX_SAFE_INTEGER, takeFrom)
  }

  nextKey(): Step {
    this.#block = Math.max(this.#block, this.#blockOfEntry(this.high - 1, -1) - 1)
    return this.next()
  }

  previousVersion(at: number): Step {
    // The version may be the first of the block after the one that the index names.
    this.#block = Math.min(this.#block, this.#blockOfEntry(this.low, at) + 2)
    return this.previous()
  }

  #blockOfEntry(i: number, at: number): number {
    const { run } = this
    return this.#tables[this.#table].file.blockOf(run.view, run.start[i], run.keyLength(i), at)
  }

  previous(): Step {
    const table = this.#tables[this.#table]
    const { start } = table
    this.#pending = takeWhole
    // The block at hand begins before the range: nothing visible lies before it.
    if (this.#block > 0 && table.file.compareFirst(this.#block, start.view, 0, start.length) >= 0) {
      this.#block--
      const step = this.again()
      if (step !== END) return step
    }
    this.#table--
    if (this.#table < 0) return END
    const { end } = this.#tables[this.#table]
    return this.#find(end.view, 0, end.length, Number.MAX_SAFE_INTEGER, takeBefore)
  }

  again(): Step {
    const table = this.#tables[this.#table]
    const run =
      table.file.block(this.#block) ??
      this.#loaded ??
      this.#uncached?.block(table.file, this.#block) ??
      this.#loadFirst(table)
    this.#loaded = undefined
    if (run === undefined) return WAIT
    this.#take(table, table.file.count(run))
    if (this.low < this.high) return ROW
    return this.#backwards ? this.previous() : this.next()
  }

  #take(table: LevelTable, run: Run): void {
    this.run = run
    this.low = 0
    this.high = run.count
    const pending = this.#pending
    if (pending === takeFrom) this.low = run.lowerBound(this.#key!, this.#keyStart, this.#keyLength, this.#at)
    else if (pending === takeBefore) this.high = run.lowerBound(this.#key!, this.#keyStart, this.#keyLength, this.#at)
    // The index of blocks tells mostly: what a block itself would be asked comes from far, block by block.
    this.inside = this.#until === undefined || this.#endsBefore(table, this.#until)
    if (this.#beginsBefore(table) || !this.#endsBefore(table, table.end)) this.#narrow(table, run)
  }

  async ready(columns?: ColumnsRead): Promise<void> {
    const table = this.#tables[this.#table]
    const block = this.#block
    const readahead = this.#backwards ? Math.min(this.#readahead, block + 1) : this.#readahead
    const count = table.file.readCount(block, readahead, this.#backwards)
    const first = this.#backwards ? block - count + 1 : block
    if (this.#readahead < knobs.maxReadaheadBlocks) this.#readahead *= 2
    // Kept until it is taken, however small the cache.
    if (this.#fillCache && table.file.admitsScan(readahead)) {
      this.#loaded = await table.file.load(first, count, block)
      this.#cachedBytes += count * this.#loaded.size
      this.#fillCache = this.#cachedBytes < table.file.maxScanBytes
      return
    }
    // A reverse scan may hold a version of any earlier block, whose memory must then stay as it is.
    const readsAhead = !this.#backwards && readahead >= knobs.maxReadaheadBlocks && table.file.coldObject === undefined
    const isBefore = (next: number, key: BoundView | undefined): boolean =>
      key === undefined || table.file.compareFirst(next, key.view, 0, key.length) < 0
    this.#uncached ??= new UncachedReader()
    await this.#uncached.load(
      table.file,
      first,
      count,
      block,
      columns,
      (next) => readsAhead && isBefore(next, table.end) && isBefore(next, this.#until),
    )
  }

  /** Most scans end in their first block or the next, and need no read-ahead. */
  #loadFirst({ file }: LevelTable): Run | undefined {
    if (!this.#fillCache || this.#blocksLoadedNow++ >= 2) return undefined
    return file.loadNow(this.#block)
  }

  #beyond(table: LevelTable): boolean {
    const until = this.#until
    const { start } = table
    return until !== undefined && compareAt(start.view, 0, start.length, until.view, 0, until.length) >= 0
  }

  #find(key: DataView, keyStart: number, keyLength: number, at: number, pending: number): Step {
    const { file } = this.#tables[this.#table]
    this.#block = file.blockOf(key, keyStart, keyLength, at)
    // Of a key to stop before, the block that begins with it holds nothing.
    if (pending === takeBefore && this.#block > 0 && file.compareFirst(this.#block, key, keyStart, keyLength) >= 0) {
      this.#block--
    }
    // What was loaded for the place before a seek is another block.
    this.#loaded = undefined
    this.#pending = pending
    this.#key = key
    this.#keyStart = keyStart
    this.#keyLength = keyLength
    this.#at = at
    return this.again()
  }

  /** Whether the index of blocks says that all keys of the block are < key. */
  #endsBefore(table: LevelTable, key: BoundView): boolean {
    const { file } = table
    const next = this.#block + 1
    return next < file.index.count && file.compareFirst(next, key.view, 0, key.length) < 0
  }

  /** Whether the block begins before the table's range does. */
  #beginsBefore(table: LevelTable): boolean {
    const { start, file } = table
    return file.compareFirst(this.#block, start.view, 0, start.length) < 0
  }

  /** Cuts what a block at the edge of the table's range has outside it. */
  #narrow(table: LevelTable, run: Run): void {
    const { start, end } = table
    if (run.compareKey(run.count - 1, end.view, 0, end.length) >= 0) {
      const bound = run.lowerBound(end.view, 0, end.length, Number.MAX_SAFE_INTEGER)
      if (bound < this.high) this.high = bound
    }
    if (this.low === 0 && run.compareKey(0, start.view, 0, start.length) < 0) {
      const bound = run.lowerBound(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
      if (bound > this.low) this.low = bound
    }
  }
}
