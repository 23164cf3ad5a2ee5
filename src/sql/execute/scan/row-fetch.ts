/**
 * Turns a list of row keys into batches of rows, in the order of the list. A row of a column block comes by position, so its
 * columns are read later, and only those in use. There are four ways to the rows:
 *
 *   covered  an index entry has the columns in use (entry-reader.ts)
 *   dense    keys that lie in order and close together share one cursor (dense-fetch.ts)
 *   sorted   a long list is first fetched in key order, so that the rows of one block cost one cache miss between them
 *   single   a point read for each key
 */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { batchCapacity, type EntryBatch, recordHeader, type Slab, sortedOffsets } from '../../../storage/index.ts'
import { MergedBatch } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { workOf } from '../work.ts'
import { DenseFetch } from './dense-fetch.ts'
import type { EntryReader } from './entry-reader.ts'

const absent = -1
const unfetched = -2
/** Estimate: the buffers of a longer list are not worth keeping. */
const maxPooledBytes = 256 * 1024

const pool: RowFetch[] = []

export class RowFetch {
  readonly batch = new MergedBatch()
  /** By entry of the batch: the tag that its key was added with. */
  readonly tags = new Int32Array(batchCapacity)
  /** The keys in the list, and the next one to fetch. */
  count = 0
  at = 0
  #storage = 0
  /** The keys, as records of a sorted run whose tags are their numbers. */
  readonly #keys = new ByteWriter(1024)
  readonly #keyStarts: number[] = []
  readonly #keyTags: number[] = []
  /** The batch's tuples, because a point read's result lasts only until the next one. */
  readonly #tuples = new ByteWriter(4096)
  #reusedKey: Uint8Array | undefined = undefined
  /** Null if the list is not dense, and undefined until its first row is fetched. */
  #dense: DenseFetch | null | undefined = undefined
  /** The covered rows of the list, and those of a sorted fetch. Each tuple follows its key. */
  readonly #copies = new ByteWriter(1024)
  /** By key number: the bounds of its copy, which begin with `absent` or `unfetched` if it has none, and its timestamp. */
  readonly #copyStarts: number[] = []
  readonly #copyEnds: number[] = []
  readonly #timestamps: number[] = []
  /** For a sorted fetch: the keys' records in order, and how many of them are done. */
  #order: Int32Array | undefined = undefined
  #sorted = 0

  static take(storage: number): RowFetch {
    const fetch = pool.pop() ?? new RowFetch()
    fetch.#storage = storage
    return fetch
  }

  release(): void {
    this.clear()
    this.startBatch()
    const bytes = this.#keys.buffer.length + this.#tuples.buffer.length + this.#copies.buffer.length
    if (pool.length < knobs.maxPooledBatches && bytes <= maxPooledBytes) pool.push(this)
  }

  /** Empties the list. */
  clear(): void {
    this.#dense?.cursor.close()
    this.#dense = this.#order = undefined
    this.count = this.at = this.#sorted = 0
    this.#copies.reset()
    this.#keys.reset()
  }

  startBatch(): void {
    this.batch.reset()
    this.#tuples.reset()
  }

  get isFull(): boolean {
    return this.#tuples.length >= knobs.maxBatchValueBytes
  }

  /** Adds a row's key without its storage id. */
  add(bytes: Uint8Array, start: number, end: number, tag: number): void {
    const keys = this.#keys
    keys.reserve(recordHeader + 4 + end - start)
    const { view, bytes: to } = keys.slab
    let at = keys.length
    view.setUint16(at, 4 + end - start)
    view.setUint32(at + 2, 0)
    view.setUint32(at + 6, this.count)
    view.setUint32((at += recordHeader), this.#storage)
    this.#keyStarts[this.count] = at
    this.#copyStarts[this.count] = unfetched
    this.#keyTags[this.count++] = tag
    at += 4
    for (let i = start; i < end; i++) to[at++] = bytes[i]
    keys.length = at
  }

  /** Adds the row of an index entry: to the batch if the entry covers it and no earlier row is to be fetched, and else to the list. */
  addEntry(
    reader: EntryReader | null,
    keys: Uint8Array,
    key: number,
    values: Slab,
    value: number,
    end: number,
    at: number,
    tag: number,
  ): void {
    const suffix = suffixStart(values.bytes, value)
    const isCovered = reader?.covers(values.bytes, value) === true
    const isListed = !isCovered || this.count > 0
    if (isListed) this.add(values.bytes, suffix, end, tag)
    if (!isCovered) return
    const out = isListed ? this.#copies : this.#tuples
    const first = out.length
    out.u32(this.#storage)
    out.words(values, suffix, end)
    const tuple = out.length
    reader.writeTuple(keys, key, values, value, out)
    if (isListed) {
      this.#copyStarts[this.count - 1] = first
      this.#copyEnds[this.count - 1] = out.length
      this.#timestamps[this.count - 1] = at
    } else {
      this.tags[this.batch.count] = tag
      this.batch.add(out.slab, first, tuple, tuple, out.length, at)
    }
  }

  /** Adds the rows of a cursor to the batch. They outlast the cursor, but not its next wait. */
  keep({ slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps, count }: EntryBatch, tag: number): void {
    for (let i = 0; i < count; i++) {
      const from = slabs[slab[i]]
      this.tags[this.batch.count] = tag
      if (from.columns !== undefined) this.batch.add(from, keyStart[i], keyEnd[i], valueStart[i], 0, timestamps[i])
      else this.#addCopy(from, keyStart[i], keyEnd[i], from, valueStart[i], valueEnd[i], timestamps[i])
    }
  }

  #addCopy(keys: Slab, keyStart: number, keyEnd: number, slab: Slab, start: number, end: number, at: number): void {
    const tuples = this.#tuples
    const first = tuples.length
    tuples.words(keys, keyStart, keyEnd)
    tuples.words(slab, start, end)
    this.batch.add(tuples.slab, first, first + keyEnd - keyStart, first + keyEnd - keyStart, tuples.length, at)
  }

  #keyLength(i: number): number {
    return this.#keys.slab.view.getUint16(this.#keyStarts[i] - recordHeader)
  }

  /** @param isKept the transaction may keep the array */
  #key(i: number, isKept: boolean): Uint8Array {
    const { buffer } = this.#keys
    const start = this.#keyStarts[i]
    const length = this.#keyLength(i)
    const key = !isKept && this.#reusedKey?.length === length ? this.#reusedKey : new Uint8Array(length)
    for (let k = 0; k < length; k++) key[k] = buffer[start + k]
    if (!isKept) this.#reusedKey = key
    return key
  }

  /** Copies the list's rows in key order, until they take `maxBytes`: ROW, WAIT or YIELD. */
  fetchSorted(x: Execution, maxBytes: number): Step {
    const { count } = this
    const { view } = this.#keys.slab
    this.#dense = null
    const order = (this.#order ??= sortedOffsets(view, this.#keys.length, count))
    for (const { tx } = x, copies = this.#copies; this.#sorted < count && copies.length < maxBytes; this.#sorted++) {
      const i = view.getUint32(order[this.#sorted] + 6)
      if (this.#copyStarts[i] !== unfetched) continue
      if (x.tick()) return YIELD
      const key = this.#key(i, true)
      const step = tx.get(key)
      if (step === WAIT) return this.#wait(x)
      this.#copyStarts[i] = step === END ? absent : copies.length
      if (step === END) continue
      copies.raw(key)
      copies.words(tx.found.slab, tx.found.valueStart, tx.found.valueEnd)
      this.#copyEnds[i] = copies.length
      this.#timestamps[i] = tx.found.timestamp
    }
    return ROW
  }

  /** Adds the rows of up to `most` further keys to an empty batch. Returns ROW or WAIT, and may have added rows in either case. */
  addRows(x: Execution, most: number, acceptsColumns: boolean): Step {
    const { tx } = x
    const { found } = tx
    const isRemote = tx.isRemote('read')
    const isKept = tx.isRemote() || tx.isolation === 'serializable'
    const { reads } = tx.store.engine
    // The batch holds on to its blocks, also if the cache drops them.
    const lastRead = (reads?.blocksRead ?? 0) + knobs.maxFetchedBlocks
    const { batch, tags } = this
    const keys = this.#keys.slab
    for (const end = Math.min(this.count, this.at + most); this.at < end && !this.isFull; this.at++) {
      const i = this.at
      const start = this.#keyStarts[i]
      const length = this.#keyLength(i)
      tags[batch.count] = this.#keyTags[i]
      const copy = this.#copyStarts[i]
      if (copy >= 0)
        batch.add(this.#copies.slab, copy, copy + length, copy + length, this.#copyEnds[i], this.#timestamps[i])
      if (copy !== unfetched) continue
      if (this.#dense === undefined)
        this.#dense = (isRemote ? undefined : DenseFetch.open(x, keys, this.#keyStarts, this.count)) ?? null
      const dense = this.#dense
      let step = dense === null ? END : dense.find(x, batch, start, length, this.count - i, acceptsColumns)
      if (step === ROW) continue
      if (step !== END) return step === WAIT ? WAIT : ROW
      if (reads !== undefined && reads.blocksRead > lastRead) return ROW
      const key = this.#key(i, isKept)
      if (isRemote && tx.want(key)) {
        if (batch.count > 0) return ROW
        for (let k = i + 1; k < this.count; k++) if (this.#copyStarts[k] === unfetched) tx.want(this.#key(k, true))
      }
      found.acceptsColumns = acceptsColumns
      found.isScan = this.count > knobs.maxCachedFetchRows
      try {
        step = tx.get(key)
      } finally {
        found.acceptsColumns = found.isScan = false
      }
      if (step === WAIT) return this.#wait(x)
      if (step === END) continue
      x.session.work += workOf.lookup
      const { slab, valueStart, timestamp } = found
      if (slab.columns !== undefined)
        batch.add(slab, found.keyStart!, found.keyStart! + length, valueStart, 0, timestamp)
      else if (slab === found.cachedIn)
        batch.add(slab, valueStart - length, valueStart, valueStart, found.valueEnd, timestamp)
      else this.#addCopy(keys, start, start + length, slab, valueStart, found.valueEnd, timestamp)
    }
    return ROW
  }

  #wait(x: Execution): Step {
    // The read in flight keeps it.
    this.#reusedKey = undefined
    x.blocker = x.tx.blocker
    return WAIT
  }
}
