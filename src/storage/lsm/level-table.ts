/**
 * A table in a level: a file and the range of keys of it that is visible.
 *
 * Not here: the file's contents (table-file.ts).
 */
import type { Span } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import { type BoundView, boundView, compareBounds } from './order.ts'
import type { TableFile } from './sstable/table-file.ts'
import type { TableMeta } from './sstable/table-meta.ts'

export class LevelTable {
  readonly meta: TableMeta
  readonly file: TableFile
  readonly start: BoundView
  readonly end: BoundView
  #visibleBytes: number | undefined

  constructor(meta: TableMeta, file: TableFile) {
    this.meta = meta
    this.file = file
    this.start = boundView(meta.start)
    this.end = boundView(meta.end)
  }

  /** Stored bytes of the blocks that overlap the visible range. */
  get visibleBytes(): number {
    this.#visibleBytes ??= this.file.bytesOfBlocks(this.#blockOf(this.start), this.#blockOf(this.end))
    return this.#visibleBytes
  }

  /** Bytes and versions of the visible blocks that overlap the span. */
  estimate(span: Span): { bytes: number; entries: number } {
    if (!this.overlaps(span)) return { bytes: 0, entries: 0 }
    const { start, end } = this.meta
    return this.#blocks({
      start: compareKeys(span.start, start) > 0 ? span.start : start,
      end: span.end !== undefined && compareKeys(span.end, end) < 0 ? span.end : end,
    })
  }

  /** Live keys of a storage id with the given span, scaled down if only a part of them is visible. */
  liveKeys(storage: number, span: Span): number {
    const visible = this.estimate(span).entries
    const counted = this.file.keyCounts?.get(storage)
    return visible === 0 || counted === undefined
      ? visible
      : Math.round((counted * visible) / this.#blocks(span).entries)
  }

  #blocks({ start, end }: Span): { bytes: number; entries: number } {
    const { file } = this
    const last = end === undefined ? file.index.count - 1 : this.#blockOf(boundView(end))
    const sum = { bytes: 0, entries: 0 }
    for (let block = this.#blockOf(boundView(start)); block <= last; block++) {
      sum.bytes += file.bytesOfBlocks(block, block)
      sum.entries += file.index.entries[block]
    }
    return sum
  }

  /** Returns whether [start, end) covers one of the file's blocks. */
  coversBlock(start: BoundView, end: BoundView): boolean {
    return reaches(this, this, start, end) && this.#blockOf(end) > this.#blockOf(start) + 1
  }

  #blockOf({ view, length }: BoundView): number {
    return this.file.blockOf(view, 0, length, Number.MAX_SAFE_INTEGER)
  }

  overlaps(span: Span): boolean {
    return (
      compareKeys(this.meta.end, span.start) > 0 &&
      (span.end === undefined || compareKeys(this.meta.start, span.end) < 0)
    )
  }
}

/** Returns whether [start, end) overlaps the keys from the start of one table to the end of another. */
export function reaches(first: LevelTable, last: LevelTable, start: BoundView, end: BoundView | undefined): boolean {
  return compareBounds(last.end, start) > 0 && (end === undefined || compareBounds(first.start, end) < 0)
}
