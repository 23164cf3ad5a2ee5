/**
 * A row cache, as in RocksDB: the newest version of a key in an SSTable, in one piece. A hit takes two cache misses of the processor,
 * where a search of a column block and its columns take a dozen. SSTables are immutable, so nothing is invalidated.
 *
 *   bucket   hash of the last miss │ newer address │ older address │ their 16-bit fingerprints
 *   entry    timestamp f64 │ file u32 │ hash u32 │ key length u16 │ value length u16 │ key │ value
 *
 * A key is admitted at its second miss in a row. Entries are appended to segments, and the oldest segment is dropped whole.
 */
import { knobs, probe, type Timestamp } from '../../../base/index.ts'
import { copyWords } from '../../../encoding/index.ts'
import type { Found, Slab } from '../../engine.ts'
import { compareAt, type SearchKey } from '../order.ts'

const entry = { file: 8, hash: 12, keyLength: 16, valueLength: 18, key: 20 } as const
/** An address is a segment's slot and an offset. Offsets begin at 8, so that no address is 0. */
const offsetBits = 18
const firstOffset = 8
/** Limit: a larger row would displace many others, and saves no more time than they do. */
const maxEntryBytes = 4096
/** Estimate: the entries of a full cache that share a bucket. */
const bytesPerBucket = 512

export class RowCache {
  /** The memory of the buckets and segments. */
  bytes = 0
  #buckets = new Int32Array(0)
  /** Segments are never overwritten, because a read's result may still lie in a dropped one. */
  #segments: Slab[] = []
  #ends: number[] = []
  #maxSegments = 0
  #newest = -1
  #maxBytes: number

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Empties the cache if the limit changes. */
  resize(maxBytes: number): void {
    if (maxBytes === this.#maxBytes) return
    this.#maxBytes = maxBytes
    this.#buckets = new Int32Array(0)
    this.#segments = []
    this.#ends = []
    this.#newest = -1
    this.bytes = 0
  }

  /** Returns whether `found` has the key's newest version in the file. It misses if that is after `at`. */
  get(file: number, key: SearchKey, at: Timestamp, found: Found): boolean {
    const buckets = this.#buckets
    if (buckets.length === 0) return false
    const bucket = this.#bucketOf(key.hash)
    for (let way = 0; way < 2; way++) {
      const address = buckets[bucket + 1 + way]
      if (address === 0 || ((buckets[bucket + 3] >>> (16 * way)) & 0xffff) !== key.hash >>> 16) continue
      const slab = this.#segments[address >>> offsetBits]
      const { view } = slab
      const start = address & ((1 << offsetBits) - 1)
      const length = view.getUint16(start + entry.keyLength, true)
      if (view.getUint32(start + entry.file, true) !== file || view.getFloat64(start, true) > at) continue
      if (compareAt(view, start + entry.key, length, key.view, 0, key.length) !== 0) continue
      found.timestamp = view.getFloat64(start, true)
      found.slab = found.cachedIn = slab
      found.valueStart = start + entry.key + length
      found.valueEnd = found.valueStart + view.getUint16(start + entry.valueLength, true)
      return true
    }
    return false
  }

  /** Records a miss, and returns whether the key is worth adding. */
  admits(key: SearchKey): boolean {
    if (this.#buckets.length === 0) this.#allocate()
    const bucket = this.#bucketOf(key.hash)
    const isRepeated = this.#buckets[bucket] === key.hash
    this.#buckets[bucket] = isRepeated ? 0 : key.hash
    return isRepeated && this.#maxSegments > 0
  }

  /** Adds an admitted key's newest version in the file. */
  add(file: number, key: SearchKey, { slab: from, valueStart, valueEnd, timestamp }: Found): void {
    const bytes = entry.key + key.length + valueEnd - valueStart
    if (bytes > Math.min(maxEntryBytes, knobs.rowCacheSegmentBytes - firstOffset)) return
    if (this.#newest < 0 || this.#ends[this.#newest] + bytes > knobs.rowCacheSegmentBytes) this.#addSegment()
    const slab = this.#segments[this.#newest]
    const start = this.#ends[this.#newest]
    this.#ends[this.#newest] += bytes
    const { view } = slab
    view.setFloat64(start, timestamp, true)
    view.setUint32(start + entry.file, file, true)
    view.setInt32(start + entry.hash, key.hash, true)
    view.setUint16(start + entry.keyLength, key.length, true)
    view.setUint16(start + entry.valueLength, valueEnd - valueStart, true)
    copyWords(key, 0, key.length, slab, start + entry.key)
    copyWords(from, valueStart, valueEnd, slab, start + entry.key + key.length)
    const buckets = this.#buckets
    const bucket = this.#bucketOf(key.hash)
    buckets[bucket + 2] = buckets[bucket + 1]
    buckets[bucket + 1] = (this.#newest << offsetBits) | start
    buckets[bucket + 3] = (buckets[bucket + 3] << 16) | (key.hash >>> 16)
  }

  #bucketOf(hash: number): number {
    return (hash << 2) & (this.#buckets.length - 1)
  }

  #allocate(): void {
    this.#buckets = new Int32Array(4 << (31 - Math.clz32(Math.max(1, this.#maxBytes / bytesPerBucket))))
    this.bytes = this.#buckets.byteLength
    this.#maxSegments = Math.floor((this.#maxBytes - this.bytes) / knobs.rowCacheSegmentBytes)
  }

  #addSegment(): void {
    const slot = (this.#newest = (this.#newest + 1) % this.#maxSegments)
    if (slot < this.#segments.length) this.#unlink(slot)
    else this.bytes += knobs.rowCacheSegmentBytes
    const bytes = Buffer.allocUnsafeSlow(knobs.rowCacheSegmentBytes)
    this.#segments[slot] = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset), columns: undefined }
    this.#ends[slot] = firstOffset
  }

  /** Removes a segment's addresses, which would otherwise point into the middle of later entries. */
  #unlink(slot: number): void {
    probe('rowCacheEvictions')
    const { view } = this.#segments[slot]
    const buckets = this.#buckets
    for (let start = firstOffset; start < this.#ends[slot];) {
      const bucket = this.#bucketOf(view.getInt32(start + entry.hash, true))
      for (let way = 1; way <= 2; way++)
        if (buckets[bucket + way] === ((slot << offsetBits) | start)) buckets[bucket + way] = 0
      start +=
        entry.key + view.getUint16(start + entry.keyLength, true) + view.getUint16(start + entry.valueLength, true)
    }
  }
}
