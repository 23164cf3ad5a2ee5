/**
 * Point reads and change checks over memtables and tables, synchronous while what they need is in memory.
 *
 *   get   memtable → older memtables → level 0, newest first → level 1 → …      the first version ≤ S decides
 *
 * Not here: scans (merge-cursor.ts).
 */

import { END, floatZero, knobs, probe, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import type { Found, Slab, Span } from '../engine.ts'
import type { StoredColumns } from './columnar/stored-columns.ts'
import { readTuples } from './columnar/tuple-buffer.ts'
import { filterHas } from './hash.ts'
import { storageIdBytes } from './key-counts.ts'
import type { LevelTable } from './level-table.ts'
import { lengthMask, type MemtableTree } from './memtable/memtable-tree.ts'
import { type BoundView, compareAt, firstEndingAfter, SearchKey } from './order.ts'
import { deletionBit, type Run } from './run.ts'
import type { BlockCache } from './sstable/block-cache.ts'
import type { TableFile } from './sstable/table-file.ts'
import type { Version } from './version.ts'

export class LsmFound implements Found {
  slab: Slab
  valueStart = 0
  valueEnd = 0
  timestamp: Timestamp = floatZero
  acceptsColumns = false
  isScan = false
  cachedIn: Slab | undefined = undefined
  keyStart = 0
  /** What the read waits for. */
  wantedFile: TableFile | undefined
  wantedBlock = 0
  /** Blocks loaded for this read: it must get through, however small the cache. */
  loaded: { file: TableFile; block: number; run: Run }[] | undefined

  constructor(slab: Slab) {
    this.slab = slab
  }

  async ready(): Promise<void> {
    const file = this.wantedFile
    // A table that compaction has replaced and closed meanwhile is not read any more: the read finds the new one.
    if (file === undefined || (file.dropped && file.references === 0)) return
    const block = this.wantedBlock
    file.references++
    try {
      const run = await file.load(block, 1, block)
      this.loaded ??= []
      this.loaded.push({ file, block, run })
    } finally {
      file.release()
    }
  }

  /** A block, if it is in memory; else notes that it is wanted. */
  block(file: TableFile, block: number): Run | undefined {
    const run = file.block(block)
    if (run !== undefined) return file.count(run)
    if (this.loaded !== undefined) {
      for (const held of this.loaded) if (held.file === file && held.block === block) return file.count(held.run)
    }
    const read = file.loadNow(block)
    if (read !== undefined) return file.count(read)
    this.wantedFile = file
    this.wantedBlock = block
    return undefined
  }
}

/** Returns a row of a column block as a tuple. */
function rebuild(columns: StoredColumns, row: number, found: Found): void {
  readTuples.reserve(columns.longestEntry)
  found.slab = readTuples.slab
  found.valueStart = readTuples.at
  found.valueEnd = readTuples.at = columns.writeValue(row, readTuples.slab, readTuples.at)
}

export class LsmReader {
  readonly #key = new SearchKey()
  readonly #end = new SearchKey()
  readonly #cache: BlockCache

  constructor(cache: BlockCache) {
    this.#cache = cache
  }

  get(memtables: readonly MemtableTree[], version: Version, key: Uint8Array, at: Timestamp, found: LsmFound): Step {
    const wanted = this.#key
    wanted.set(key)
    found.timestamp = 0
    const storage = key.length < storageIdBytes ? -1 : wanted.view.getUint32(0)
    for (let i = 0; i < memtables.length; i++) {
      const memtable = memtables[i]
      if (!memtable.mayHold(storage) || memtable.oldest > at) continue
      const header = memtable.find(wanted, at)
      if (header !== 0) return this.#inMemtable(memtable, header, found)
    }
    const runs = version.runs.of(storage)
    for (let i = 0; i < runs.length; i++) {
      const tables = runs[i]
      const index = firstEndingAfter(tables, wanted.view, 0, wanted.length)
      if (index === tables.length) continue
      const step = this.#inTable(tables[index], at, i === runs.length - 1, found)
      if (step !== -1) return step
    }
    found.loaded = undefined
    return END
  }

  changed(
    memtables: readonly MemtableTree[],
    version: Version,
    span: Span,
    after: Timestamp,
    upTo: Timestamp,
    found: LsmFound,
  ): Step {
    found.timestamp = 0
    const wanted = this.#key
    wanted.set(span.start)
    const end = span.end === undefined ? undefined : this.#end
    if (span.end !== undefined) this.#end.set(span.end)
    for (let i = 0; i < memtables.length; i++) {
      const memtable = memtables[i]
      if (memtable.newest <= after || memtable.oldest > upTo) continue
      const timestamp = memtable.changedWithin(wanted, end, after, upTo)
      if (timestamp === 0) continue
      found.timestamp = timestamp
      return ROW
    }
    for (const tables of version.levels) {
      for (let i = 0; i < tables.length; i++) {
        const { meta } = tables[i]
        if (meta.newest <= after || meta.oldest > upTo || !tables[i].overlaps(span)) continue
        const step = this.#changedTable(tables[i], end, after, upTo, found)
        if (step !== END) return step
      }
    }
    found.loaded = undefined
    return END
  }

  #inMemtable(memtable: MemtableTree, header: number, found: LsmFound): Step {
    const { words } = memtable
    const at32 = header >>> 2
    found.timestamp = memtable.doubles[header >>> 3]
    const value = words[at32 + 4]
    if (value === 0) return END
    const start = words[at32 + 2] + (words[at32 + 3] & lengthMask)
    found.slab = memtable
    found.valueStart = start
    found.valueEnd = start + value - 1
    return ROW
  }

  /**
   * ROW, END (a deletion) or WAIT; -1 when the table has no version of the key ≤ at.
   * @param table it ends after the key
   * @param last no table behind this one may have the key: most keys that are asked for are here.
   */
  #inTable(table: LevelTable, at: Timestamp, last: boolean, found: LsmFound): Step | -1 {
    const { meta, start, file } = table
    if (meta.oldest > at) return -1
    const { view, length } = this.#key
    if (compareAt(view, 0, length, start.view, 0, start.length) < 0) return -1
    if (!last && !this.#mayHave(file)) return -1
    if (found.isScan || file.index.count < knobs.minRowCacheBlocks) return this.#inFile(file, at, last, found)
    const { rows, reads } = this.#cache
    if (rows.get(file.number, this.#key, at, found)) {
      probe('rowCacheHits')
      this.#cache.hits++
      reads.blocksHit++
      found.loaded = undefined
      return ROW
    }
    const step = this.#inFile(file, at, last, found)
    if (step !== ROW || at < meta.newest || !rows.admits(this.#key)) return step
    if (found.slab.columns !== undefined) rebuild(found.slab.columns as StoredColumns, found.valueStart, found)
    rows.add(file.number, this.#key, found)
    return ROW
  }

  /** As `#inTable`, for a key within the table's bounds. */
  #inFile(file: TableFile, at: Timestamp, last: boolean, found: LsmFound): Step | -1 {
    const { view, length } = this.#key
    let block = file.blockOf(view, 0, length, at)
    // What is in memory is looked at as quickly as the filter, which spares reads from disk.
    if (last && file.slots[block] === undefined && !this.#mayHave(file)) return -1
    let run = found.block(file, block)
    if (run === undefined) return WAIT
    const { view: firstKeys, keyStart } = file.index
    const isNumbered =
      run.isNumbered(length) && compareAt(firstKeys, keyStart[block], run.prefix, view, 0, run.prefix) === 0
    const only = isNumbered ? run.numbered(view, length) : run.single(view, 0, length)
    if (only >= 0 && run.timestampOf(only) <= at) return this.#inBlock(run, only, length, found)
    let i = run.lowerBound(view, 0, length, at)
    if (i === run.count) {
      // The versions wanted may begin with the next block.
      block++
      if (block === file.index.count || file.compareFirst(block, view, 0, length) !== 0) return -1
      run = found.block(file, block)
      if (run === undefined) return WAIT
      i = 0
    }
    if (run.compareKey(i, view, 0, length) !== 0) return -1
    return this.#inBlock(run, i, length, found)
  }

  #mayHave(file: TableFile): boolean {
    return filterHas(file.filter, this.#key.hash >>> 0)
  }

  #inBlock(run: Run, i: number, keyLength: number, found: LsmFound): Step {
    found.timestamp = run.timestampOf(i)
    found.loaded = undefined
    if ((run.infoOf(i) & deletionBit) !== 0) return END
    const { columns } = run
    if (columns !== undefined && found.acceptsColumns && !(run.hasExceptions && columns.exceptions![i])) {
      found.slab = run
      found.keyStart = run.start[i]
      found.valueStart = i
      return ROW
    }
    if (columns !== undefined) {
      rebuild(columns, i, found)
      return ROW
    }
    found.slab = run
    found.valueStart = run.startOf(i) + keyLength
    found.valueEnd = run.startOf(i + 1)
    return ROW
  }

  #changedTable(
    table: LevelTable,
    spanEnd: BoundView | undefined,
    after: Timestamp,
    upTo: Timestamp,
    found: LsmFound,
  ): Step {
    const { file } = table
    let start: BoundView = this.#key
    let end: BoundView = table.end
    if (compareAt(table.start.view, 0, table.start.length, start.view, 0, start.length) > 0) start = table.start
    if (spanEnd && compareAt(end.view, 0, end.length, spanEnd.view, 0, spanEnd.length) > 0) end = spanEnd
    const { index } = file
    let block = file.blockOf(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    for (; block < index.count; block++) {
      if (file.compareFirst(block, end.view, 0, end.length) >= 0) break
      if (index.newest[block] <= after) continue
      const run = found.block(file, block)
      if (run === undefined) return WAIT
      const high = run.lowerBound(end.view, 0, end.length, Number.MAX_SAFE_INTEGER)
      for (let i = run.lowerBound(start.view, 0, start.length, Number.MAX_SAFE_INTEGER); i < high; i++) {
        const timestamp = run.timestamp[i]
        if (timestamp <= after || timestamp > upTo) continue
        found.timestamp = timestamp
        found.loaded = undefined
        return ROW
      }
    }
    return END
  }
}
