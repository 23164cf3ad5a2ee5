/**
 * Keeps the sources of closed cursors for the next ones. A nested loop, a correlated subquery or a foreign key check opens a
 * cursor for each row, and then moves the same iterators instead of building new ones.
 */
import { knobs, type Timestamp } from '../../base/index.ts'
import type { CursorOptions, Span } from '../engine.ts'
import type { Feed } from './feed.ts'
import { reaches } from './level-table.ts'
import { MemtableFeed } from './memtable/memtable-feed.ts'
import type { MemtableTree } from './memtable/memtable-tree.ts'
import { MergeCursor } from './merge-cursor.ts'
import { borrowKey } from './order.ts'
import type { SkipCounter } from './skip-counter.ts'
import { storageOfSpan } from './sorted-runs.ts'
import { Source } from './source.ts'
import { TableFeed } from './sstable/table-feed.ts'
import type { Version } from './version.ts'

export class SourcePool {
  readonly #ofTables: Source[] = []
  readonly #ofMemtables: Source[] = []
  readonly #MemtableFeed: typeof MemtableFeed

  constructor(memtableFeed = MemtableFeed) {
    this.#MemtableFeed = memtableFeed
  }

  cursor(
    all: readonly MemtableTree[],
    version: Version,
    span: Span,
    at: Timestamp,
    options: CursorOptions | undefined,
    skips: SkipCounter,
  ): MergeCursor {
    const reverse = options?.reverse ?? false
    const deletions = options?.deletions ?? false
    const start = borrowKey(span.start)
    const end = span.end && borrowKey(span.end)
    const until = reverse ? undefined : end
    const storage = storageOfSpan(start, end)
    const sources: Source[] = []
    const memtables: MemtableTree[] = []
    for (let i = 0; i < all.length; i++) {
      const memtable = all[i]
      if (memtable.oldest > at || !memtable.mayHold(storage) || !memtable.overlaps(start, end)) continue
      memtable.retain()
      memtables.push(memtable)
      const source = this.#ofMemtables.pop() ?? idleSource(new this.#MemtableFeed(memtable), skips)
      ;(source.feed as MemtableFeed).attach(memtable)
      sources.push(source.restart(sources.length, at, deletions, until, skips))
    }
    const runs = version.runs.of(storage)
    for (let i = 0; i < runs.length; i++) {
      const tables = runs[i]
      if (!reaches(tables[0], tables[tables.length - 1], start, end)) continue
      if (tables.length === 1 && tables[0].meta.oldest > at) continue
      const source = this.#ofTables.pop() ?? idleSource(new TableFeed(tables, end), skips)
      ;(source.feed as TableFeed).attach(tables, end, options?.fillCache ?? true)
      sources.push(source.restart(sources.length, at, deletions, until, skips))
    }
    return new MergeCursor(version, memtables, sources, reverse, start, end, skips, this)
  }

  /** Takes a source that has no read in flight. An idle one holds on to no block, table or memtable. */
  recycle(source: Source): void {
    const feed = source.feed as TableFeed | MemtableFeed
    const idle = feed instanceof TableFeed ? this.#ofTables : this.#ofMemtables
    if (idle.length >= knobs.maxPooledSources) return
    feed.detach()
    source.forgetRun()
    idle.push(source)
  }
}

function idleSource(feed: Feed, skips: SkipCounter): Source {
  return new Source(feed, 0, 0, false, undefined, skips)
}
