/**
 * Builds a table file in memory: versions come in order, bytes come out. Pure, so that it runs on a worker.
 *
 *   blocks … │ heaps … │ filter │ index │ properties │ footer       docs/formats/sstable.md
 *
 * Not here: writing the file, choosing what goes in.
 */

import { crc32 } from 'node:zlib'
import {
  isChunkKey,
  largeValueMark,
  nodeLocalSpaces,
  storageIds,
  storageOfKey,
  type Timestamp,
} from '../../../base/index.ts'
import { copyOf, putSafe } from '../../../encoding/index.ts'
import type { TableFormat, TableShape } from '../../engine.ts'
import {
  type Codec,
  encodeStored,
  type Section,
  sectionChecksum,
  sectionHeader,
  splitHeap,
  timestampBytes,
  timestampFlag,
} from '../codec.ts'
import { BlockSizer } from '../columnar/block-sizer.ts'
import { alignTo } from '../columnar/column-format.ts'
import { addAllToFilter, filterBytes, hashKey } from '../hash.ts'
import { KeyCounts, storageIdBytes } from '../key-counts.ts'
import { deletionBit, keyLengthMask, type Run, sameKeyBit } from '../run.ts'
import { BlockBuilder } from './block.ts'
import type { TableProperties } from './table-meta.ts'
import type { TableSegment } from './table-segment.ts'

export const footerBytes = 64
export const tableMagic = Buffer.from('LATTTBL1', 'latin1')

/** Format: a file has the lowest version that describes it. */
export const tableVersions = { rows: 4, stamped: 6, columns: 7, heaps: 8 } as const

export type { TableFormat }

export interface TableImage {
  readonly bytes: Uint8Array
  readonly properties: TableProperties
}

interface IndexRow {
  readonly key: Uint8Array
  readonly first: number
  readonly newest: number
  readonly offset: number
  readonly stored: number
  readonly entries: number
}

/** Estimate: the size of the out-of-line value that a tombstone hides in an older SSTable. */
const assumedLargeValueBytes = 128 * 1024

/** The file number of a builder that ends with `finishSegment`. A segment's blocks get their checksums in a file. */
export const noFile = -1

export class TableBuilder {
  readonly #file: number
  readonly #format: TableFormat
  readonly #block = new BlockBuilder()
  readonly #index: IndexRow[] = []
  /** By block: its heap, if that is stored apart. */
  readonly #heaps: (Section | undefined)[] = []
  #heapBytes = 0
  readonly #keyCounts = new KeyCounts()
  readonly #adoptedShapes = new Map<number, TableShape>()
  #out: Buffer
  /** The codec of the open block, and the storage id of its last key. */
  #codec: Codec
  #storage = -1
  /** Whether that key is a row's. Otherwise it is a schema fence, an out-of-line value or a change record. */
  #isRow = false
  /** Set while the open block holds rows of a table that is stored by column. */
  #sizer: BlockSizer | undefined
  #version: number = tableVersions.rows
  #length = 0
  #hashes = new Uint32Array(4096)
  #keys = 0
  #entries = 0
  #deletions = 0
  #superseded = 0
  #supersededBytes = 0
  #deletedLargeValues = 0
  #oldest = Number.MAX_SAFE_INTEGER
  #newest = 0
  #collectable: Timestamp = Number.MAX_SAFE_INTEGER
  #rawBytes = 0
  #lastTimestamp = 0
  #lastKey: Uint8Array = new Uint8Array(0)

  /** @param room where the file is put together; memory of its own takes over when that is too little. */
  constructor(file: number, format: TableFormat, room: Buffer = Buffer.allocUnsafeSlow(1 << 20)) {
    this.#file = file
    this.#format = format
    this.#out = room
    this.#codec = format.codec
  }

  get entries(): number {
    return this.#entries
  }

  /** Bytes of finished blocks. */
  get bytes(): number {
    return this.#length + this.#heapBytes + this.#block.size
  }

  /**
   * Adds a version: the key at `start`, its value directly behind it up to `end`. `view` looks at the whole of `from`.
   * Info as in a run: key length, same key as the version before, deletion.
   */
  add(from: Uint8Array, view: DataView, start: number, end: number, info: number, timestamp: number): void {
    this.#note(view, start, end - start, info, timestamp)
    this.#block.add(from, start, end, info, timestamp, view)
    if (this.#blockIsFull()) this.#endBlock()
  }

  /** Adds a version whose key and value lie apart; info as in `add`. */
  addApart(key: Uint8Array, value: Uint8Array, info: number, timestamp: number): void {
    const view = new DataView(key.buffer, key.byteOffset, key.byteLength)
    this.#note(view, 0, key.length + value.length, info, timestamp)
    this.#block.addApart(key, value, info, timestamp)
    if (this.#blockIsFull()) this.#endBlock()
  }

  /** Keeps a column block's table in columns if the format lacks its shape, as it does before the catalog is loaded. */
  adoptShape({ view, start, columns }: Run): void {
    if (columns === undefined || columns.tupleCount === 0) return
    const storage = view.getUint32(start[0])
    if (this.#shapeOf(storage) !== undefined) return
    this.#adoptedShapes.set(storage, columns.shape)
    this.#storage = -1
  }

  #shapeOf(storage: number): TableShape | undefined {
    return this.#format.shapes?.get(storage) ?? this.#adoptedShapes.get(storage)
  }

  /**
   * Adds a column block as it is. It must have one live version of each key, and the first key must be new.
   * Returns false for a block that is better encoded again.
   */
  addBlock(run: Run): boolean {
    const { bytes, view, start, info, timestamp, count } = run
    const { stored, newest, rowBytes, tupleCount } = run.columns!
    this.#enter(view, start[0], info[0])
    if (this.#sizer === undefined || this.#sizer.isSmall(count, stored.length) || 2 * tupleCount < count) return false
    if (this.#block.count > 0) this.#endBlock()
    for (let i = 0; i < count; i++) this.#note(view, start[i], 0, info[i], timestamp[i])
    this.#rawBytes += rowBytes
    const keyAt = (i: number): Uint8Array => copyOf(bytes, start[i], start[i] + info[i])
    this.#lastKey = keyAt(count - 1)
    this.#version = tableVersions.columns
    const offset = this.#blockSection(sectionOf(stored, this.#codec))
    this.#index.push({
      key: keyAt(0),
      first: timestamp[0],
      newest,
      offset,
      stored: this.#length - offset,
      entries: count,
    })
    return true
  }

  /** Adds a segment's blocks as they are. Its keys follow all earlier ones, and `add` has not been called. */
  addSegment(segment: TableSegment, timestamp: Timestamp): void {
    const { blocks, hashes, lastKey, deletions, liveKeys, rawBytes } = segment
    for (const block of blocks) {
      const offset = this.#blockSection(block, timestamp)
      const [key, stored] = [new Uint8Array(block.firstKey), this.#length - offset]
      this.#index.push({ key, first: timestamp, newest: timestamp, offset, stored, entries: block.entries })
    }
    const count = hashes.length / 4
    this.#reserveHashes(count)
    new Uint8Array(this.#hashes.buffer).set(hashes, 4 * this.#keys)
    this.#keys += count
    this.#entries += count
    this.#deletions += deletions
    this.#rawBytes += rawBytes
    this.#keyCounts.addTo(storageOfKey(lastKey), liveKeys)
    this.#oldest = this.#newest = timestamp
    if (deletions > 0) this.#collectable = timestamp
    this.#lastKey = new Uint8Array(lastKey)
    this.#version = Math.max(this.#version, segment.hasColumns ? tableVersions.columns : tableVersions.stamped)
  }

  /** As `finish`, for one version each of the keys of one storage id. The result refers to the builder's memory. */
  finishSegment(): TableSegment {
    if (this.#block.count > 0) this.#endBlock()
    const out = this.#out
    const blocks = this.#index.map(({ key, entries, offset, stored }) => ({
      firstKey: key,
      entries,
      codec: out[offset + 4],
      rawBytes: out.readUInt32LE(offset + 12),
      stored: out.subarray(offset + sectionHeader, offset + stored),
    }))
    return {
      blocks,
      hasColumns: this.#version === tableVersions.columns,
      hashes: new Uint8Array(this.#hashes.buffer, 0, 4 * this.#keys),
      lastKey: this.#lastKey,
      deletions: this.#deletions,
      liveKeys: this.#keyCounts.get(storageOfKey(this.#lastKey))!,
      rawBytes: this.#rawBytes,
    }
  }

  finish(): TableImage {
    if (this.#block.count > 0) this.#endBlock()
    const filter = new Uint8Array(filterBytes(this.#keys))
    addAllToFilter(filter, this.#hashes.subarray(0, this.#keys))
    const properties: TableProperties = {
      entries: this.#entries,
      deletions: this.#deletions,
      superseded: this.#garbageWeight(),
      oldest: this.#oldest,
      newest: this.#newest,
      collectable: this.#collectable,
      firstKey: this.#index[0].key,
      lastKey: this.#lastKey,
      rawBytes: this.#rawBytes,
    }
    const heapOffsets = this.#writeHeaps()
    const [filterAt, indexAt, propertiesAt] = [
      filter,
      encodeIndex(this.#index, heapOffsets),
      Buffer.concat([encodeProperties(properties), this.#keyCounts.encode()]),
    ].map((stored) => this.#section({ codec: 0, rawBytes: stored.length, stored }))
    this.#reserve(footerBytes)
    const footer = this.#out.subarray(this.#length, this.#length + footerBytes).fill(0)
    footer.set(tableMagic, 0)
    footer.writeUInt32LE(this.#version, 8)
    const view = new DataView(footer.buffer, footer.byteOffset, footerBytes)
    putSafe(view, 16, this.#file)
    putSafe(view, 24, filterAt)
    putSafe(view, 32, indexAt)
    putSafe(view, 40, propertiesAt)
    footer.writeUInt32LE(crc32(footer.subarray(16)), 12)
    this.#length += footerBytes
    return { bytes: this.#out.subarray(0, this.#length), properties }
  }

  /** See `TableProperties.superseded`. */
  #garbageWeight(): number {
    if (4 * this.#deletedLargeValues * assumedLargeValueBytes > this.#rawBytes) return this.#entries
    const byBytes = Math.floor((this.#entries * this.#supersededBytes) / Math.max(1, this.#rawBytes))
    return byBytes > 2 * this.#superseded ? byBytes : this.#superseded
  }

  #note(view: DataView, start: number, length: number, info: number, timestamp: number): void {
    this.#enter(view, start, info & keyLengthMask)
    this.#entries++
    this.#rawBytes += length
    if (timestamp < this.#oldest) this.#oldest = timestamp
    if (timestamp > this.#newest) this.#newest = timestamp
    if ((info & sameKeyBit) !== 0) {
      this.#superseded++
      this.#supersededBytes += length
      if (this.#lastTimestamp < this.#collectable) this.#collectable = this.#lastTimestamp
    } else {
      if (this.#keys === this.#hashes.length) this.#reserveHashes(1)
      this.#hashes[this.#keys++] = hashKey(view, start, info & keyLengthMask)
      if ((info & deletionBit) === 0) this.#keyCounts.add(view, start, info & keyLengthMask, 1)
    }
    if ((info & deletionBit) !== 0) {
      this.#deletions++
      const mark = (info & keyLengthMask) > storageIdBytes + 1 ? view.getUint16(start + storageIdBytes) : 0
      // A second mark begins a change record, which hides no value.
      if (mark >> 8 === largeValueMark && (mark & 0xff) !== largeValueMark) this.#deletedLargeValues++
      if (timestamp < this.#collectable) this.#collectable = timestamp
    }
    this.#lastTimestamp = timestamp
  }

  #reserveHashes(count: number): void {
    if (this.#keys + count <= this.#hashes.length) return
    const grown = new Uint32Array(2 * (this.#keys + count))
    grown.set(this.#hashes)
    this.#hashes = grown
  }

  #blockIsFull(): boolean {
    return this.#sizer === undefined ? this.#block.size >= this.#format.blockBytes : this.#sizer.isFull(this.#block)
  }

  /** A block has one codec, and a column block the rows of one table, so it ends where either changes. */
  #enter(view: DataView, start: number, keyLength: number): void {
    const storage = storageOf(view, start, keyLength)
    const isRow =
      keyLength > storageIdBytes &&
      view.getUint8(start + storageIdBytes) !== largeValueMark &&
      view.getUint32(start) === storage
    if (storage === this.#storage && isRow === this.#isRow) return
    this.#storage = storage
    this.#isRow = isRow
    const shape = isRow ? this.#shapeOf(storage) : undefined
    const codec = this.#format.overrides?.get(storage) ?? this.#format.codec
    const isBoundary = codec !== this.#codec || shape !== undefined || this.#sizer !== undefined
    if (isBoundary && this.#block.count > 0) this.#endBlock()
    this.#sizer = shape && new BlockSizer(shape, this.#format.blockBytes)
    this.#codec = codec
  }

  #endBlock(): void {
    const block = this.#block
    const raw = this.#sizer?.finish(block) ?? block.finish()
    const key = block.firstKey()
    this.#lastKey = block.lastKey()
    // Also if the rows stay a row block, since another rewrite would not change that.
    if (this.#sizer !== undefined) this.#version = tableVersions.columns
    // A chunk is deleted by its commit, and is often compressed already.
    const isChunk = raw.length > 2 * this.#format.blockBytes && isChunkKey(this.#lastKey, 0, this.#lastKey.length)
    const offset = this.#blockSection(sectionOf(raw, isChunk ? 'none' : this.#codec))
    this.#index.push({
      key,
      first: block.firstTimestamp,
      newest: block.newest,
      offset,
      stored: this.#length - offset,
      entries: block.count,
    })
    block.reset()
  }

  /** As `section`, but a file keeps a large heap for `finish`. */
  #blockSection(block: Section, timestamp?: Timestamp): number {
    const [head, heap] = this.#file === noFile ? [block] : splitHeap(block)
    // The encoder reuses its memory.
    this.#heaps.push(heap && { ...heap, stored: new Uint8Array(heap.stored) })
    this.#heapBytes += heap?.stored.length ?? 0
    return this.#section(head, timestamp)
  }

  /** Returns the offset of each block's heap and the end of the last, or nothing if there are no heaps. */
  #writeHeaps(): number[] {
    if (this.#heapBytes === 0) return []
    this.#version = tableVersions.heaps
    const next = (): number => alignTo(this.#length, 8)
    return [...this.#heaps.map((heap) => (heap === undefined ? next() : this.#section(heap))), next()]
  }

  /**
   * Appends a section and returns its offset.
   * @param timestamp replaces the block's own when it is read
   */
  #section(section: Section, timestamp?: Timestamp): number {
    const { codec, rawBytes, stored } = section
    const length = stored.length + (timestamp === undefined ? 0 : timestampBytes)
    this.#reserve(sectionHeader + length + 8)
    // Sections begin at multiples of 8, so that blocks can be opened where they were read to.
    const at = alignTo(this.#length, 8)
    const out = this.#out
    out.fill(0, this.#length, at)
    out.writeUInt32LE(codec | (timestamp === undefined ? 0 : timestampFlag << 8), at + 4)
    out.writeUInt32LE(length, at + 8)
    out.writeUInt32LE(rawBytes, at + 12)
    if (timestamp !== undefined) out.writeDoubleLE(timestamp, at + sectionHeader)
    const end = at + sectionHeader + length
    out.set(stored, end - stored.length)
    if (this.#file !== noFile) out.writeUInt32LE(sectionChecksum(out, at, end, this.#file, at), at)
    this.#length = end
    return at
  }

  #reserve(count: number): void {
    const need = this.#length + count
    if (need <= this.#out.length) return
    let size = this.#out.length * 2
    while (size < need) size *= 2
    const grown = Buffer.allocUnsafeSlow(size)
    this.#out.copy(grown, 0, 0, this.#length)
    this.#out = grown
  }
}

/** The storage id of a key's table or index. Quorum tables have theirs inside a node-local key (docs/formats/quorum.md). */
function storageOf(view: DataView, start: number, length: number): number {
  const storage = length < 4 ? storageIds.internal : view.getUint32(start)
  if (storage !== storageIds.internal || length < 11) return storage
  const isQuorumData = view.getUint8(start + 4) === nodeLocalSpaces.quorum && view.getUint8(start + 5) <= 1
  return isQuorumData ? view.getUint32(start + 7) : storage
}

function sectionOf(raw: Uint8Array, wanted: Codec): Section {
  return { ...encodeStored(raw, wanted), rawBytes: raw.length }
}

function encodeIndex(rows: readonly IndexRow[], heapOffsets: readonly number[]): Uint8Array {
  const count = rows.length
  let keyBytes = 0
  for (const row of rows) keyBytes += row.key.length
  const keysEnd = 8 + count * 24 + count * 8 + (count + 1) * 4 + keyBytes
  const heapsAt = heapOffsets.length === 0 ? keysEnd : alignTo(keysEnd, 8)
  const out = new Uint8Array(heapsAt + 8 * heapOffsets.length)
  const view = new DataView(out.buffer)
  for (const [i, offset] of heapOffsets.entries()) view.setFloat64(heapsAt + 8 * i, offset, true)
  view.setUint32(0, count, true)
  view.setUint32(4, keyBytes, true)
  let at = 8
  for (const row of rows) view.setFloat64((at += 8) - 8, row.first, true)
  for (const row of rows) view.setFloat64((at += 8) - 8, row.newest, true)
  for (const row of rows) view.setFloat64((at += 8) - 8, row.offset, true)
  for (const row of rows) view.setUint32((at += 4) - 4, row.stored, true)
  for (const row of rows) view.setUint32((at += 4) - 4, row.entries, true)
  let key = 8 + count * 32 + (count + 1) * 4
  for (const row of rows) {
    view.setUint32((at += 4) - 4, key, true)
    out.set(row.key, key)
    key += row.key.length
  }
  view.setUint32(at, key, true)
  return out
}

function encodeProperties(properties: TableProperties): Uint8Array {
  const out = new Uint8Array(60 + properties.lastKey.length)
  const view = new DataView(out.buffer)
  const { entries, deletions, superseded, oldest, newest, collectable, rawBytes } = properties
  const numbers = [entries, deletions, superseded, oldest, newest, collectable, rawBytes]
  numbers.forEach((value, i) => {
    putSafe(view, i * 8, value)
  })
  view.setUint32(56, properties.lastKey.length, true)
  out.set(properties.lastKey, 60)
  return out
}
