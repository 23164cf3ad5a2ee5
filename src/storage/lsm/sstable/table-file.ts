/**
 * An open table: its index and filter in memory, its blocks through the cache.
 *
 *   point read   filter → index (learned, or binary search) → block slot → binary search in the block
 *
 * Not here: which tables make up the store (version.ts), order across tables (table-feed.ts).
 */

import { crc32 } from 'node:zlib'
import { assert, checkVersion, DbError, formats, isChunkKey, knobs, storageIds } from '../../../base/index.ts'
import { getSafe } from '../../../encoding/index.ts'
import type { File, Io } from '../../../io/index.ts'
import { ColdFile } from '../../cold/cold-file.ts'
import type { SharedTable } from '../../engine-view.ts'
import { type DecodedBlock, deferSection, ownCopy, tableCorrupted } from '../codec.ts'
import { alignTo, isColumnBlock } from '../columnar/column-format.ts'
import { KeyCounts, storageIdBytes } from '../key-counts.ts'
import { type BoundView, commonPrefix, compareAt, keyWord } from '../order.ts'
import { keyLengthMask, type Run } from '../run.ts'
import { openBlock } from './block.ts'
import type { BlockCache } from './block-cache.ts'
import { type BlockSection, blockSections } from './block-sections.ts'
import { LearnedIndex, searchAbove, searchBelow } from './learned-index.ts'
import { expandBlock, openDecoded, openExpanded, openForScan } from './open-block.ts'
import { decodeBlock, type StoredBlocks } from './stored-blocks.ts'
import { footerBytes, tableMagic, tableVersions } from './table-builder.ts'
import type { TableStorage } from './table-storage.ts'

/** Columns of a table's index; see docs/formats/sstable.md. */
export interface TableIndex {
  readonly count: number
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly first: Float64Array
  readonly newest: Float64Array
  readonly offset: Float64Array
  readonly stored: Uint32Array
  /** The offset of each block's heap, and then the end of the last. Undefined if no heap is stored apart. */
  readonly heapOffset: Float64Array | undefined
  readonly entries: Uint32Array
  readonly keyStart: Uint32Array
  /** Bytes that all keys share, and the words behind them, as in a run. */
  readonly prefix: number
  readonly words: Uint32Array
  readonly learned: LearnedIndex | undefined
  /** By storage id. */
  readonly sections: ReadonlyMap<number, BlockSection> | undefined
}

const allocate = (length: number): Buffer => Buffer.allocUnsafeSlow(length)

const scratch = Buffer.allocUnsafeSlow(64 * 1024)
const imageChunk = 1 << 20
const firstUserKey = new DataView(new ArrayBuffer(storageIdBytes))
firstUserKey.setUint32(0, storageIds.firstUser)

export class TableFile {
  readonly number: number
  readonly bytes: number
  readonly index: TableIndex
  readonly filter: Uint8Array
  readonly lastKey: Uint8Array
  /** Undefined only if a file of format 3 could not be counted. */
  keyCounts: KeyCounts | undefined
  /** Whether its builder knew the shapes of tables, and so stored their rows by column where that pays. */
  readonly hasShapes: boolean
  /** The cached blocks. */
  readonly slots: (Run | undefined)[]
  /** Versions and cursors that use the file. */
  references = 0
  /** No version names it any more: it goes with its last reference. */
  dropped = false
  /** The blocks that failed their checksum when they were last read. */
  readonly damagedBlocks = new Set<number>()
  /** Its filter, index or footer is damaged on disk. The copies in memory serve reads until a compaction replaces it. */
  needsRewrite = false
  readonly #io: Io
  #file: File
  /** Reads in flight on `#file`. */
  #reads = new Set<Promise<number>>()
  readonly #cache: BlockCache
  #pinnedBytes: number
  readonly #loading = new Map<number, Promise<Run>>()
  #shared: SharedTable | undefined

  constructor(io: Io, number: number, file: File, cache: BlockCache, bytes: number, parts: TableParts) {
    this.#io = io
    this.number = number
    this.bytes = bytes
    this.#file = file
    this.#cache = cache
    this.index = parts.index
    this.filter = parts.filter
    this.lastKey = parts.lastKey
    this.keyCounts = parts.keyCounts
    this.hasShapes = parts.hasShapes ?? false
    this.slots = new Array(parts.index.count).fill(undefined)
    const isShared = parts.filter.buffer instanceof SharedArrayBuffer
    this.#pinnedBytes = (isShared ? 0 : parts.filter.length + parts.index.bytes.length) + 16 * parts.index.count
    cache.pinnedBytes += this.#pinnedBytes
  }

  get path(): string {
    return this.#file.path
  }

  /** Returns what another thread needs to read the table. All of them use one copy of the index and the filter. */
  share(): SharedTable {
    if (this.#shared === undefined) {
      const { number, bytes, path, lastKey, index, filter } = this
      const filterAt = 8 + index.bytes.length
      const buffer = new SharedArrayBuffer(filterAt + filter.length)
      const memory = new Uint8Array(buffer)
      memory.set(index.bytes, 8)
      memory.set(filter, filterAt)
      const descriptor = new Int32Array(buffer, 0, 1).fill(this.#file.descriptor ?? -1)
      const parts = { index: memory.subarray(8, filterAt), filter: memory.subarray(filterAt), lastKey }
      this.#shared = { number, bytes, path, descriptor, ...parts, keyCounts: this.keyCounts?.encode() }
      this.#pinnedBytes += memory.length
      this.#cache.pinnedBytes += memory.length
    }
    return this.#shared
  }

  get stored(): File {
    return this.#file
  }

  /** The name of its object, if it is in the cold tier. */
  get coldObject(): string | undefined {
    return this.#file instanceof ColdFile ? this.#file.stub.object : undefined
  }

  /** Stored bytes of the blocks from `first` to `last`, both included, with their heaps. */
  bytesOfBlocks(first: number, last: number): number {
    const { heapOffset } = this.index
    return this.#bytesBeforeHeaps(first, last + 1) + (heapOffset ? heapOffset[last + 1] - heapOffset[first] : 0)
  }

  #bytesBeforeHeaps(first: number, end: number): number {
    const { offset, stored } = this.index
    return offset[end - 1] + stored[end - 1] - offset[first]
  }

  /** The offsets of the blocks that hold only tables and indexes, and of the heaps. Undefined if there are none. */
  coldRange(): [start: number, end: number] | undefined {
    const { count, offset, stored, heapOffset } = this.index
    const first = this.#firstUserBlock()
    return first === count ? undefined : [offset[first], heapOffset?.[count] ?? offset[count - 1] + stored[count - 1]]
  }

  #firstUserBlock(): number {
    const block = this.blockOf(firstUserKey, 0, storageIdBytes, Number.MAX_SAFE_INTEGER)
    return this.compareFirst(block, firstUserKey, 0, storageIdBytes) < 0 ? block + 1 : block
  }

  /** Reads the whole file. */
  async image(): Promise<Buffer> {
    const bytes = allocate(this.bytes)
    for (let at = 0; at < bytes.length; at += imageChunk)
      await this.readAt(bytes.subarray(at, at + imageChunk), Math.min(imageChunk, bytes.length - at), at)
    return bytes
  }

  /** Continues with another copy of the same bytes, and removes the previous copy if it has another path. */
  async switchTo(file: File): Promise<void> {
    const [old, reads] = [this.#file, this.#reads]
    this.#file = file
    if (this.#shared !== undefined) Atomics.store(this.#shared.descriptor, 0, file.descriptor ?? -1)
    this.#reads = new Set()
    await Promise.allSettled(reads)
    await old.close()
    if (old.path === file.path) return
    await this.#io.disk.remove(old.path)
    await this.#io.disk.syncDirectory(old.path.slice(0, old.path.lastIndexOf('/')))
  }

  async readAt(into: Buffer, length: number, position: number): Promise<void> {
    const reads = this.#reads
    const reading = this.#file.read(into, 0, length, position)
    reads.add(reading)
    try {
      const count = await reading
      if (count < length) throw tableCorrupted(this.path, position + count, 'the file is truncated')
    } finally {
      reads.delete(reading)
    }
  }

  /** The last block whose first version is at or before (key, at); 0 when all are behind it. */
  blockOf(key: DataView, keyStart: number, keyLength: number, at: number): number {
    const { index } = this
    const { view, keyStart: starts, first, learned } = index
    const section = keyLength < storageIdBytes ? undefined : index.sections?.get(key.getUint32(keyStart))
    const prefix = section === undefined ? index.prefix : section.prefix
    const words = section === undefined ? index.words : section.words
    const from = section === undefined ? 0 : section.first
    let low = Math.max(0, from - 1)
    let high = section === undefined ? index.count - 1 : section.last
    if (prefix > 0) {
      const side = compareAt(view, starts[from], prefix, key, keyStart, keyLength < prefix ? keyLength : prefix)
      if (side !== 0) return side > 0 ? low : high
    }
    const wanted = keyWord(key, keyStart, keyLength, prefix)
    if (learned !== undefined && section === undefined) {
      const predicted = learned.predict(wanted)
      low = Math.max(low, predicted - searchBelow)
      high = Math.min(high, predicted + searchAbove)
    }
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      let atOrBefore: boolean
      if (words[middle] !== wanted) atOrBefore = words[middle] < wanted
      else {
        const start = starts[middle]
        const order = compareAt(view, start, starts[middle + 1] - start, key, keyStart, keyLength)
        atOrBefore = order < 0 || (order === 0 && first[middle] >= at)
      }
      if (atOrBefore) low = middle
      else high = middle - 1
    }
    return low
  }

  /** Whether the file has a key in [start, end). Undefined if only a block that is not in memory can tell. */
  holds(start: BoundView, end: BoundView): boolean | undefined {
    const block = this.blockOf(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    if (this.compareFirst(block, start.view, 0, start.length) >= 0)
      return this.compareFirst(block, end.view, 0, end.length) < 0
    if (block + 1 < this.index.count && this.compareFirst(block + 1, end.view, 0, end.length) < 0) return true
    const run = this.slots[block]
    if (run === undefined) return undefined
    const i = run.lowerBound(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    return i < run.count && run.compareKey(i, end.view, 0, end.length) < 0
  }

  /** The sign of (first key of a block) − key. */
  compareFirst(block: number, key: DataView, keyStart: number, keyLength: number): number {
    const { view, keyStart: starts } = this.index
    return compareAt(view, starts[block], starts[block + 1] - starts[block], key, keyStart, keyLength)
  }

  /** A scan that has loaded this many bytes stops filling the cache, or it would evict everything else. */
  get maxScanBytes(): number {
    return (this.#cache.budgetBytes + (this.#cache.shared?.bytes ?? 0)) / 4
  }

  /** Whether a scan's read of `count` blocks may fill the cache. */
  admitsScan(count: number): boolean {
    return count < knobs.longScanBlocks || this.#cache.admitsScan(count * knobs.sstableBlockBytes)
  }

  /** A block in memory, or undefined: load it then. */
  block(index: number): Run | undefined {
    const run = this.slots[index]
    if (run === undefined) {
      const raw = this.#cache.shared?.get(this.number, index)
      if (raw === undefined) this.#cache.misses++
      else this.#cache.hits++
      return raw && this.#keep(index, openExpanded(raw))
    }
    this.#cache.hits++
    if (!run.used) run.used = true
    return run
  }

  /** Loads a block without a wait, if the file can be read at once. Otherwise, or if the block is damaged, `load` it. */
  loadNow(index: number): Run | undefined {
    const file = this.#file
    const length = this.bytesOfBlocks(index, index)
    const stored = this.index.stored[index]
    if (length + 8 > scratch.length || file.readNow?.(scratch, stored, this.index.offset[index]) !== true)
      return undefined
    const blocks = this.#blocksIn(scratch, index, index + 1, true)
    if (length > stored && !file.readNow(scratch.subarray(blocks.heapsAt), length - stored, blocks.heapOffsets![0]))
      return undefined
    const raw = this.#tryDecode(blocks, index, index)
    return raw && this.#open(index, raw, true)
  }

  /** Counts a reader's use of a block. Its first reader is charged for reading it, also if it was read ahead. */
  count(run: Run): Run {
    const { reads } = this.#cache
    if (run.taken) reads.blocksHit++
    else {
      run.taken = true
      reads.blocksRead++
      reads.bytesDecoded += run.size
    }
    return run
  }

  /**
   * Brings `count` blocks into memory with one read and answers with one of them, which may have left the cache again
   * when the promise is settled. Throws data_corrupted.
   */
  async load(first: number, count: number, wanted: number): Promise<Run> {
    for (;;) {
      const cached = this.slots[wanted]
      if (cached !== undefined) return cached
      const under = this.#loading.get(wanted)
      if (under === undefined) break
      await under
    }
    // Read-ahead must not make a read of system keys depend on the cold store.
    const local = this.coldObject === undefined ? 0 : this.#firstUserBlock()
    const end = Math.min(first + count, wanted < local ? local : this.index.count)
    const loading = this.#read(first, end, wanted)
    for (let i = first; i < end; i++) if (!this.#loading.has(i)) this.#loading.set(i, loading)
    try {
      return await loading
    } finally {
      for (let i = first; i < end; i++) if (this.#loading.get(i) === loading) this.#loading.delete(i)
    }
  }

  /**
   * Opens the result of `readStored`, without adding it to the cache. The heaps of column blocks stay in its bytes until they are
   * first used. Throws data_corrupted for `wanted`.
   */
  openUncached(blocks: StoredBlocks, first: number, wanted: number): Run[] {
    const runs: Run[] = []
    for (const [i, raw] of this.#decodeAround(blocks, first, wanted)) runs[i - first] = openForScan(raw)
    return runs
  }

  /** Returns the wanted block and those after or else before it, within the limit of read-ahead. Throws data_corrupted for `wanted`. */
  #decodeAround(
    blocks: StoredBlocks,
    first: number,
    wanted: number,
    cached: readonly unknown[] = [],
  ): [block: number, DecodedBlock][] {
    const end = first + blocks.offsets.length
    const step = wanted === end - 1 ? -1 : 1
    const decoded: [number, DecodedBlock][] = [[wanted, this.#decode(blocks, first, wanted)]]
    let bytes = decoded[0][1].bytes.length
    for (let i = wanted + step; first <= i && i < end && bytes < knobs.maxReadaheadBytes; i += step) {
      const raw = cached[i] === undefined ? this.#tryDecode(blocks, first, i) : undefined
      if (raw !== undefined) decoded.push([i, raw])
      bytes += raw?.bytes.length ?? 0
    }
    return decoded
  }

  /** Returns how many of `count` blocks from or up to a block may be read at once. At least one. */
  readCount(block: number, count: number, backwards: boolean): number {
    let most = Math.min(count, backwards ? block + 1 : this.index.count - block)
    const bytes = (): number =>
      backwards ? this.bytesOfBlocks(block - most + 1, block) : this.bytesOfBlocks(block, block + most - 1)
    while (most > 1 && bytes() > knobs.maxReadaheadBytes) most >>= 1
    return most
  }

  /** Checks up to `count` blocks on the disk, and updates `damagedBlocks`. Returns the bytes that it read. */
  async verify(first: number, count: number): Promise<number> {
    const end = Math.min(first + count, this.index.count)
    const all = await this.#tryRead(first, end)
    for (let i = first; i < end; i++) {
      // An encrypted file fails the whole read, so each block is read again.
      const blocks = all ?? (await this.#tryRead(i, i + 1))
      if (blocks === undefined) this.damagedBlocks.add(i)
      else if (this.#tryDecode(blocks, all ? first : i, i) !== undefined) this.damagedBlocks.delete(i)
    }
    return this.bytesOfBlocks(first, end - 1)
  }

  /** Checks the filter, index, properties and footer on the disk, and sets `needsRewrite`. */
  async verifyMetadata(): Promise<void> {
    const file = this.#file
    await readParts(file, this.number, this.bytes).catch((error: unknown) => {
      // `switchTo` has closed it.
      if (file !== this.#file) return
      if (!isCorruption(error) && (error as DbError).code !== 'incompatible_format') throw error
      this.#io.log.error('storage-corrupted', { during: 'scrub', error: String(error), detail: this.path })
      this.needsRewrite = true
    })
  }

  #tryRead(first: number, end: number): Promise<StoredBlocks | undefined> {
    return this.readStored(first, end).catch((error: unknown) => {
      if (!isCorruption(error)) throw error
      return undefined
    })
  }

  /** @param first the number of the first of `blocks` */
  #decode(blocks: StoredBlocks, first: number, block: number): DecodedBlock {
    try {
      const raw = decodeBlock(blocks, block - first)
      // A row block is opened in place, and must not hold on to other bytes.
      const isOwn = blocks.offsets.length === 1 && blocks.bytes.buffer.byteLength <= this.index.stored[block]
      if (isOwn || raw.bytes.buffer !== blocks.bytes.buffer || isColumnBlock(raw.bytes)) return raw
      return { bytes: ownCopy(raw.bytes), heap: undefined, timestamp: raw.timestamp }
    } catch (error) {
      if (isCorruption(error)) this.damagedBlocks.add(block)
      throw error
    }
  }

  /** For read-ahead, which must not fail on a block that nobody asked for. */
  #tryDecode(blocks: StoredBlocks, first: number, block: number): DecodedBlock | undefined {
    try {
      return this.#decode(blocks, first, block)
    } catch (error) {
      if (!isCorruption(error)) throw error
      return undefined
    }
  }

  #blocksIn(bytes: Uint8Array, first: number, end: number, withHeaps: boolean): StoredBlocks {
    const { offset, heapOffset } = this.index
    const heapsAt = withHeaps ? alignTo(this.#bytesBeforeHeaps(first, end), 8) : -1
    const [offsets, heapOffsets] = [offset.slice(first, end), heapOffset?.slice(first, end + 1)]
    return { bytes, file: this.number, path: this.path, offsets, heapOffsets, heapsAt }
  }

  /** Reads blocks [first, end) as they are stored, past the cache, into memory that `room` gives. */
  async readStored(first: number, end: number, room = allocate, withHeaps = true): Promise<StoredBlocks> {
    const length = this.#bytesBeforeHeaps(first, end)
    const heapBytes = withHeaps ? this.bytesOfBlocks(first, end - 1) - length : 0
    const bytes = room(heapBytes === 0 ? length : alignTo(length, 8) + heapBytes)
    const blocks = this.#blocksIn(bytes, first, end, withHeaps)
    const heads = this.readAt(bytes, length, blocks.offsets[0])
    if (heapBytes === 0) await heads
    else {
      const reads = [heads, this.readAt(bytes.subarray(blocks.heapsAt), heapBytes, blocks.heapOffsets![0])]
      // After a failure, no read may still write to the caller's memory.
      await Promise.allSettled(reads)
      await Promise.all(reads)
    }
    return blocks
  }

  /** Gives back a reference; the last one to a table that no version names removes the file. */
  release(): void {
    this.references--
    if (this.references > 0 || !this.dropped) return
    void this.remove()
  }

  async close(): Promise<void> {
    this.#cache.pinnedBytes -= this.#pinnedBytes
    this.#pinnedBytes = 0
    this.#cache.drop(this.slots)
    await this.#file.close()
  }

  protected async remove(): Promise<void> {
    try {
      await this.close()
      await this.#io.disk.remove(this.path)
    } catch (error) {
      // Left over: the next start removes what no manifest names.
      this.#io.log.warn('table-not-removed', { path: this.path, error: String(error) })
    }
  }

  async #read(first: number, end: number, wanted: number): Promise<Run> {
    const blocks = await this.readStored(first, end).catch(async (error: unknown) => {
      if (isCorruption(error) && this.coldObject === undefined) await this.verify(first, end - first)
      throw error
    })
    const [[, raw], ...others] = this.#decodeAround(blocks, first, wanted, this.slots)
    for (const [i, other] of others) this.#open(i, other)
    return this.#open(wanted, raw)
  }

  #open(index: number, raw: DecodedBlock, isCheap = false): Run {
    const { bytes, keyStart, count } = this.index
    // A chunk is read once. The last one's block is also where searches for absent rows end.
    const next = index + 1
    if (
      raw.bytes.length > scratch.length &&
      next < count &&
      isChunkKey(bytes, keyStart[next], keyStart[next + 1] - keyStart[next])
    )
      return openDecoded(raw)
    const { shared } = this.#cache
    if (shared === undefined) return this.#keep(index, openDecoded(raw), isCheap)
    const known = shared.get(this.number, index)
    if (known !== undefined) return this.#keep(index, openExpanded(known))
    const expanded = expandBlock(raw)
    return this.#keep(index, openExpanded(shared.put(this.number, index, expanded) ?? expanded))
  }

  /** A block that is not shared has memory of its own, so that blocks can leave one by one. */
  #keep(index: number, run: Run, isCheap = false): Run {
    if (this.slots[index] !== undefined) return run
    if (isCheap) this.#cache.offer(run, this.slots, index)
    else this.#cache.add(run, this.slots, index, this.#cache.shared && run.bytes.buffer)
    return run
  }
}

function isCorruption(error: unknown): boolean {
  return error instanceof DbError && error.code === 'data_corrupted'
}

interface TableParts {
  readonly index: TableIndex
  readonly filter: Uint8Array
  readonly lastKey: Uint8Array
  readonly keyCounts: KeyCounts | undefined
  readonly hasShapes?: boolean
}

/** Opens a table and checks its footer, index, filter and properties. */
export async function openTable(storage: TableStorage, number: number, cache: BlockCache): Promise<TableFile> {
  const { io } = storage
  const file = await storage.open(number)
  try {
    const size = await file.size()
    const parts = await readParts(file, number, size)
    const table = new TableFile(io, number, file, cache, size, parts)
    // A damaged block is reported when a query reads it.
    table.keyCounts ??= await countKeys(table).catch(() => undefined)
    return table
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Format 3 stores no key counts. Reads the blocks in which a storage id ends, and takes other blocks as all live. */
async function countKeys(table: TableFile): Promise<KeyCounts | undefined> {
  const { view, keyStart, count, entries } = table.index
  const counts = new KeyCounts()
  const lengthOf = (block: number) => keyStart[block + 1] - keyStart[block]
  const storageOf = (block: number) => (lengthOf(block) > storageIdBytes ? view.getUint32(keyStart[block]) : -1)
  for (let block = 0; block < count && !counts.full; block++) {
    if (block + 1 < count && storageOf(block) >= 0 && storageOf(block) === storageOf(block + 1)) {
      counts.add(view, keyStart[block], lengthOf(block), entries[block])
      continue
    }
    const run = openBlock(decodeBlock(await table.readStored(block, block + 1), 0).bytes)
    for (let i = 0; i < run.count; i++)
      if (run.info[i] <= keyLengthMask) counts.add(run.view, run.start[i], run.info[i], 1)
  }
  return counts.full ? undefined : counts
}

async function readParts(file: File, number: number, size: number): Promise<TableParts> {
  const { path } = file
  if (size < footerBytes) throw tableCorrupted(path, 0, 'the file is too short')
  const at = size - footerBytes
  const footer = Buffer.allocUnsafeSlow(footerBytes)
  await file.read(footer, 0, footerBytes, at)
  const view = new DataView(footer.buffer)
  const sound = tableMagic.compare(footer, 0, 8) === 0 && view.getUint32(12, true) === crc32(footer.subarray(16))
  if (!sound || getSafe(view, 16) !== number) throw tableCorrupted(path, at, 'invalid footer')
  checkVersion(formats.sstable, view.getUint32(8, true), `the table ${path}`)
  const filterAt = getSafe(view, 24)
  const indexAt = getSafe(view, 32)
  const propertiesAt = getSafe(view, 40)
  if (filterAt > indexAt || indexAt > propertiesAt || propertiesAt > at) {
    throw tableCorrupted(path, at, 'the footer points outside the file')
  }
  const tail = Buffer.allocUnsafeSlow(at - filterAt)
  await file.read(tail, 0, tail.length, filterAt)
  const section = (offset: number) => deferSection(tail, offset - filterAt, path, number, offset)()
  const properties = section(propertiesAt)
  const propertiesView = new DataView(properties.buffer, properties.byteOffset, properties.byteLength)
  const lastKey = Uint8Array.prototype.slice.call(properties, 60, 60 + propertiesView.getUint32(56, true))
  const keyCounts = view.getUint32(8, true) < 4 ? undefined : KeyCounts.decode(propertiesView, 60 + lastKey.length)
  return {
    keyCounts,
    hasShapes: view.getUint32(8, true) >= tableVersions.columns,
    index: openIndex(section(indexAt)),
    filter: section(filterAt),
    lastKey,
  }
}

/** @param bytes aligned to 8 */
export function openIndex(bytes: Uint8Array): TableIndex {
  const { buffer, byteOffset } = bytes
  const view = new DataView(buffer, byteOffset, bytes.length)
  const count = view.getUint32(0, true)
  assert(count > 0, 'a table has a block')
  const words = byteOffset + 8 + 24 * count
  const keyStart = new Uint32Array(buffer, words + 8 * count, count + 1)
  const lengthOf = (block: number) => keyStart[block + 1] - keyStart[block]
  const last = count - 1
  const heapsAt = alignTo(keyStart[count], 8)
  const prefix = commonPrefix(view, keyStart[0], lengthOf(0), view, keyStart[last], lengthOf(last))
  const keyWords = new Uint32Array(count)
  for (let i = 0; i < count; i++) keyWords[i] = keyWord(view, keyStart[i], lengthOf(i), prefix)
  return {
    count,
    bytes,
    view,
    first: new Float64Array(buffer, byteOffset + 8, count),
    newest: new Float64Array(buffer, byteOffset + 8 + 8 * count, count),
    offset: new Float64Array(buffer, byteOffset + 8 + 16 * count, count),
    stored: new Uint32Array(buffer, words, count),
    heapOffset: heapsAt < bytes.length ? new Float64Array(buffer, byteOffset + heapsAt, count + 1) : undefined,
    entries: new Uint32Array(buffer, words + 4 * count, count),
    keyStart,
    prefix,
    words: keyWords,
    learned: LearnedIndex.fit(keyWords),
    sections: blockSections(view, keyStart),
  }
}
