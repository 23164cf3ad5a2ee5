/**
 * The external merge sort of index builds, bulk loads, the change feed and ORDER BY.
 *
 *   add ─► buffer ─full─► sorted on a worker ─► a run, in memory or in a temporary file ─► RunMerge
 *
 * Input that is already in order is not sorted, and forms one run.
 */

import { knobs, type MemoryAccount, type MemoryBudget } from '../../base/index.ts'
import { copyBytes, copyWords } from '../../encoding/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
import { filterBytes } from '../lsm/hash.ts'
import { compareAt } from '../lsm/order.ts'
import { sortJob, sortRecords, workBytes } from './sort-records.ts'
import { recordHeader, SortedRun } from './sorted-run.ts'
import { SpillFile, type SpillSpace, slabOf } from './spill-file.ts'

export interface SortSpace {
  readonly io: { readonly tasks: Tasks }
  readonly spill: SpillSpace | undefined
  /** Runs stay in memory while it has room. */
  readonly memory: MemoryAccount
  readonly budget?: MemoryBudget | undefined
}

const firstBufferBytes = 4096

/** A merge holds two blocks of every run. So a small budget, whose runs are many, has small blocks and a floor for its buffers. */
const blockBytes = ({ budget }: SortSpace): number =>
  Math.min(knobs.sortedRunBlockBytes, Math.floor((budget?.transactions ?? Number.POSITIVE_INFINITY) / 1024))
const defaultBufferBytes = ({ memory, budget }: SortSpace): number =>
  Math.min(knobs.maxSortBufferBytes, Math.max(memory.limit / 16, budget?.isExplicit ? 2 << 20 : 0))

interface Sorted {
  readonly sorted: Uint8Array
  readonly filter?: Uint8Array | undefined
}

/** A key in the current buffer, or a copy of it. */
class Bound {
  view: DataView = new DataView(new ArrayBuffer(0))
  start = 0
  length = 0

  set(view: DataView, start: number, length: number): void {
    this.view = view
    this.start = start
    this.length = length
  }

  copy(): Uint8Array {
    return new Uint8Array(this.view.buffer, this.start, this.length).slice()
  }

  detach(): void {
    this.set(new DataView(this.copy().buffer), 0, this.length)
  }
}

export class ExternalSorter {
  /** Complete once `finish` has been called and `pending` is undefined. */
  readonly runs: SortedRun[] = []
  count = 0
  /** The size of the records, in memory and on disk. */
  bytes = 0
  /** Whether each key was above all before it. */
  isAscending = true
  /** Whether the runs that had to be sorted get Bloom filters, for point reads. */
  usesFilters = false
  readonly #space: SortSpace
  readonly #bufferBytes: number
  readonly #low = new Bound()
  readonly #high = new Bound()
  #buffer: Uint8Array<ArrayBuffer> = new Uint8Array(0)
  #slab = slabOf(this.#buffer)
  #length = 0
  #buffered = 0
  #bufferAscends = true
  /** Whether ascending records may join the last run. */
  #canExtend = false
  readonly #spareBuffers: ArrayBuffer[] = []
  /** The bytes of `memory` that it holds. */
  #charged = 0
  #file: SpillFile | undefined
  /** For each buffer on its way into a run. They never reject: `#failure` is thrown by the next call. */
  readonly #queue: Promise<void>[] = []
  #failure: { readonly error: unknown } | undefined
  /** Whether more records are expected, so that spare buffers are worth keeping. */
  #isFilling = true
  #closed = false

  constructor(space: SortSpace, bufferBytes = defaultBufferBytes(space)) {
    this.#space = space
    this.#bufferBytes = Math.floor(bufferBytes)
  }

  /** The lowest and the highest key. */
  bounds(): [low: Uint8Array, high: Uint8Array] {
    return [this.#low.copy(), this.#high.copy()]
  }

  /** Set while buffers are on their way into runs. Throws the error of one, such as disk_full. */
  get pending(): Promise<void> | undefined {
    if (this.#failure !== undefined) throw this.#failure.error
    return this.#queue.at(-1)
  }

  /** Set while the caller should wait before it adds more. */
  get backlog(): Promise<void> | undefined {
    const { length } = this.#queue
    if (length < 2) return undefined
    return length * this.#buffer.length > Math.min(knobs.maxQueuedSortBytes, this.#bufferBytes)
      ? this.#queue[0]
      : undefined
  }

  /** Throws as `pending` does. @param tag a number that stays with the record */
  add(key: Uint8Array, keyLength: number, value: Uint8Array, valueStart: number, valueEnd: number, tag = 0): void {
    const start = this.#begin(keyLength, valueEnd - valueStart, tag)
    copyBytes(key, 0, keyLength, this.#buffer, start)
    copyBytes(value, valueStart, valueEnd, this.#buffer, start + keyLength)
    this.#noteKey(start, keyLength)
  }

  /** As `add`, and faster. */
  addWords(key: Slab, keyLength: number, value: Slab, valueStart: number, valueEnd: number, tag = 0): void {
    const start = this.#begin(keyLength, valueEnd - valueStart, tag)
    copyWords(key, 0, keyLength, this.#slab, start)
    copyWords(value, valueStart, valueEnd, this.#slab, start + keyLength)
    this.#noteKey(start, keyLength)
  }

  /** Writes a record's header, and returns the position of its key. */
  #begin(keyLength: number, valueLength: number, tag: number): number {
    const size = recordHeader + keyLength + valueLength
    if (this.#length + size > this.#buffer.length) this.#makeRoom(size)
    const { view } = this.#slab
    const at = this.#length
    view.setUint16(at, keyLength)
    view.setUint32(at + 2, valueLength)
    view.setUint32(at + 6, tag)
    this.#length += size
    this.bytes += size
    this.#buffered++
    return at + recordHeader
  }

  #noteKey(start: number, keyLength: number): void {
    const { view } = this.#slab
    const low = this.#low
    const high = this.#high
    if (this.count++ === 0) low.set(view, start, keyLength)
    if (this.count === 1 || compareAt(view, start, keyLength, high.view, high.start, high.length) > 0)
      high.set(view, start, keyLength)
    else {
      this.isAscending = this.#bufferAscends = false
      if (compareAt(view, start, keyLength, low.view, low.start, low.length) < 0) low.set(view, start, keyLength)
    }
  }

  /** Turns the records that are still in the buffer into a run. */
  finish(): void {
    this.#isFilling = false
    for (const { byteLength } of this.#spareBuffers.splice(0)) this.#charge(-byteLength)
    this.#endBuffer()
  }

  #endBuffer(): void {
    if (this.#buffered === 0) return
    const [count, ascends] = [this.#buffered, this.#bufferAscends]
    const records = this.#buffer.subarray(0, this.#length)
    this.#low.detach()
    this.#high.detach()
    this.#buffer = new Uint8Array(0)
    this.#length = this.#buffered = 0
    this.#bufferAscends = true
    const filter = this.usesFilters && !ascends ? new Uint8Array(filterBytes(count)) : undefined
    if (ascends) this.#enqueue({ sorted: records }, true)
    else if (records.length < knobs.minWorkerSortBytes)
      this.#enqueue(
        sortJob({ records, count, sorted: new Uint8Array(records.length), filter }, () => {}),
        false,
      )
    else this.#enqueue(this.#sort(records, count, filter), false)
  }

  /** Makes a run of the records since the last call, which the caller has sorted by an order of its own. */
  endRun(): void {
    this.finish()
    this.#queue.push(this.#after(() => void (this.#canExtend = false)))
  }

  /** As `add`, for a record without a key that follows the last one in the caller's order. */
  append(value: Uint8Array, length: number): void {
    this.add(value, 0, value, 0, length)
    this.#bufferAscends = true
  }

  close(): void {
    this.#closed = true
    this.#space.memory.release(this.#charged)
    this.#charged = 0
    this.#spareBuffers.length = 0
    this.#file?.close()
  }

  #charge(bytes: number): void {
    if (this.#closed) return
    this.#charged += bytes
    this.#space.memory.charge(bytes)
  }

  #makeRoom(size: number): void {
    if (this.#failure !== undefined) throw this.#failure.error
    this.#isFilling = true
    // The first buffers are small, so that workers sort them while the input is still being read.
    const grownBytes =
      knobs.leanSortBufferBytes * 2 ** Math.floor(Math.log2(Math.max(1, this.bytes / knobs.leanSortBufferBytes / 4)))
    const target = Math.min(this.#bufferBytes, this.#space.memory.isExhausted ? knobs.leanSortBufferBytes : grownBytes)
    const isFull = this.#length + size > target
    if (isFull) this.#endBuffer()
    const wanted = isFull ? target : Math.min(target, Math.max(firstBufferBytes, 4 * this.#length))
    const grown = this.#allocate(Math.max(this.#length + size, wanted))
    grown.set(this.#buffer.subarray(0, this.#length))
    this.#charge(-this.#buffer.length)
    this.#buffer = grown
    this.#slab = slabOf(grown)
  }

  #allocate(length: number): Uint8Array<ArrayBuffer> {
    const spare = this.#spareBuffers.pop()
    if (spare?.byteLength === length) return new Uint8Array(spare)
    this.#charge(length - (spare?.byteLength ?? 0))
    return new Uint8Array(length)
  }

  #recycle({ buffer }: Uint8Array): void {
    if (this.#isFilling && !this.#closed) this.#spareBuffers.push(buffer as ArrayBuffer)
    else this.#charge(-buffer.byteLength)
  }

  async #sort(records: Uint8Array, count: number, filter: Uint8Array | undefined): Promise<Sorted> {
    const sorted = this.#allocate(records.buffer.byteLength).subarray(0, records.length)
    this.#charge(workBytes(count))
    const done = await this.#space.io.tasks.cpu(sortRecords, { records, count, sorted, filter }, [
      records.buffer,
      sorted.buffer,
    ])
    this.#charge(-workBytes(count))
    this.#recycle(done.records)
    return done
  }

  /** Whether a run stays in memory. Half of the pool is left to buffers and to transactions' other writes. */
  #keeps({ length }: Uint8Array): boolean {
    const { spill, memory } = this.#space
    return !spill?.available || (this.#file === undefined && 2 * (memory.used + length) < memory.limit)
  }

  #enqueue(sorting: Sorted | Promise<Sorted>, ascends: boolean): void {
    const sorted = Promise.resolve(sorting)
    sorted.catch(() => {})
    const store = async (): Promise<void> => {
      const { sorted: records, filter } = await sorted
      if (this.#closed) return
      const file = this.#keeps(records) ? undefined : (this.#file ??= new SpillFile(this.#space.spill!))
      const position = await file?.write(records)
      if (!ascends || !this.#canExtend) this.runs.push(new SortedRun())
      this.runs.at(-1)!.extend(records, file, position, blockBytes(this.#space))
      this.runs.at(-1)!.filter = filter
      this.#canExtend = ascends
      if (file !== undefined) this.#recycle(records)
    }
    this.#queue.push(this.#after(store))
  }

  /** Runs work after the queued work, and then removes it from the queue. */
  #after(work: () => Promise<void> | void): Promise<void> {
    return (this.#queue.at(-1) ?? Promise.resolve())
      .then(work)
      .catch((error: unknown) => {
        this.#failure ??= { error }
      })
      .then(() => void this.#queue.shift())
  }
}
