/**
 * A buffer pool for the keys, locks and queued checks of one large transaction (docs/decisions/transactions.md).
 *
 * Pages stay in memory while the account has space. Then the least recently used of a few candidates moves to a temporary file.
 * Faults are synchronous, so the lock table can consult another transaction's locks in the step that grants one.
 */
import { DbError, knobs, type MemoryAccount, probe } from '../../base/index.ts'
import { copyBytes } from '../../encoding/index.ts'
import { type PageFile, pageBits, pageBytes, type SpillSpace } from '../../storage/index.ts'

/** Limit: frames that an eviction compares. So the seven most recently used frames are never evicted. */
const evictionCandidates = 8
/** Limit: frames that share one allocation. */
const framesPerBuffer = 16

export interface PageSpace {
  readonly spill: SpillSpace | undefined
  /** The frames of all transactions. */
  readonly pageMemory: MemoryAccount
}

class Frame {
  readonly bytes: Uint8Array
  readonly ints: Int32Array
  list: PageList | undefined
  page = 0
  usedAt = 0
  isDirty = false

  constructor(buffer: ArrayBuffer, offset: number) {
    this.bytes = new Uint8Array(buffer, offset, pageBytes)
    this.ints = new Int32Array(buffer, offset, pageBytes / 4)
  }
}

export class Pager {
  /** The memory of its frames. */
  bytes = 0
  /** Counts the uses of frames. */
  clock = 0
  readonly #space: PageSpace
  readonly #ceiling: { readonly spillBytes: number } | undefined
  /** Undefined until the first page, since most transactions have none. */
  #pool: { readonly frames: Frame[]; readonly freeFrames: Frame[]; readonly freeSlots: number[] } | undefined
  #hand = 0
  #slots = 0
  #opening: Promise<void> | undefined
  #file: PageFile | undefined
  #failure: unknown
  #isClosed = false

  /** @param ceiling a further limit on its memory */
  constructor(space: PageSpace, ceiling?: { readonly spillBytes: number }) {
    this.#space = space
    this.#ceiling = ceiling
  }

  /**
   * Call before growing, where an error leaves no change half made. A page that could not be written has stayed in memory, and
   * its error is thrown here, once. Throws disk_full, io_error.
   */
  check(): void {
    const failure = this.#failure
    if (failure === undefined) return
    this.#failure = undefined
    throw failure
  }

  /**
   * Reads this transaction's pages for another transaction, which must not fail for them. If they are unreadable, `check` gets
   * the error, and the reader gets `assumed`.
   */
  consult<T>(read: () => T, assumed: T): T {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#failure ??= error
      return assumed
    }
  }

  /** Loads a page, which is zeroed if it was never written. Throws io_error, and query_canceled after `close`. */
  fault(list: PageList, page: number): Frame {
    if (this.#isClosed) throw new DbError('query_canceled', 'the transaction has ended')
    const { freeFrames } = (this.#pool ??= { frames: [], freeFrames: [], freeSlots: [] })
    if (freeFrames.length === 0 && !this.#evict()) this.#allocate()
    while (list.frames.length <= page) {
      list.frames.push(undefined)
      list.slots.push(-1)
    }
    const frame = freeFrames[freeFrames.length - 1]
    if (list.slots[page] < 0) frame.ints.fill(0)
    else this.#file!.read(list.slots[page], frame.bytes)
    frame.list = list
    frame.page = page
    frame.isDirty = false
    return (list.frames[page] = freeFrames.pop()!)
  }

  free({ frames, slots }: PageList): void {
    for (const frame of frames.splice(0)) if (frame !== undefined) this.#pool!.freeFrames.push(frame)
    for (const slot of slots.splice(0)) if (slot >= 0) this.#pool!.freeSlots.push(slot)
  }

  /** Removes the file. If that fails, the next start does. */
  close(): void {
    if (this.#pool === undefined || this.#isClosed) return
    this.#isClosed = true
    this.#space.pageMemory.release(this.bytes)
    // A cached plan or an idle session may keep the transaction alive.
    for (const { list, page } of this.#pool.frames.splice(0))
      if (list !== undefined && page < list.frames.length) list.frames[page] = undefined
    this.#pool.freeFrames.length = 0
    this.#opening?.then(() => this.#file && this.#space.spill!.remove(this.#file.file)).catch(() => {})
  }

  #allocate(): void {
    const { frames, freeFrames } = this.#pool!
    const buffer = new ArrayBuffer(framesPerBuffer * pageBytes)
    for (let at = 0; at < buffer.byteLength; at += pageBytes) freeFrames.push(new Frame(buffer, at))
    frames.push(...freeFrames)
    this.bytes += buffer.byteLength
    this.#space.pageMemory.charge(buffer.byteLength)
  }

  /** Frees a frame, unless the pool may or must grow. */
  #evict(): boolean {
    const { frames, freeFrames, freeSlots } = this.#pool!
    const limit = Math.min(knobs.maxResidentPageBytes, this.#ceiling?.spillBytes ?? Number.POSITIVE_INFINITY)
    const { pageMemory } = this.#space
    const least = Math.min(knobs.minResidentPageBytes, pageMemory.limit / 2)
    const isFull = this.bytes > limit || (pageMemory.isExhausted && this.bytes > least)
    if (!isFull || this.#failure !== undefined) return false
    if (this.#file === undefined) {
      this.#open()
      return false
    }
    let oldest = frames[this.#hand]
    for (let i = 0; i < evictionCandidates; i++) {
      if (frames[this.#hand].usedAt < oldest.usedAt) oldest = frames[this.#hand]
      this.#hand = (this.#hand + 1) % frames.length
    }
    const { slots, frames: resident } = oldest.list!
    try {
      if (oldest.isDirty && slots[oldest.page] < 0) slots[oldest.page] = freeSlots.pop() ?? this.#slots++
      if (oldest.isDirty) this.#file.write(slots[oldest.page], oldest.bytes)
    } catch (error) {
      this.#failure = error
      return false
    }
    probe('transactionPageEvicted')
    resident[oldest.page] = undefined
    freeFrames.push(oldest)
    return true
  }

  #open(): void {
    const { spill } = this.#space
    if (spill?.available)
      this.#opening ??= spill.createPageFile().then(
        (file) => void (this.#file = file),
        (error: unknown) => {
          this.#failure = error
          this.#opening = undefined
        },
      )
  }
}

/** An array of pages, which begins as zeros. */
export class PageList {
  /** By page. */
  readonly frames: (Frame | undefined)[] = []
  /** By page: its place in the file, or -1. */
  readonly slots: number[] = []
  readonly #pager: Pager

  constructor(pager: Pager) {
    this.#pager = pager
  }

  /** The frame holds the page until seven others have been used. Set `isDirty` to change it. */
  frame(page: number): Frame {
    const frame = (page < this.frames.length ? this.frames[page] : undefined) ?? this.#pager.fault(this, page)
    frame.usedAt = ++this.#pager.clock
    return frame
  }

  /** Positions are below 2³². */
  write(position: number, from: Uint8Array, start: number, end: number): void {
    for (let count = 0; start < end; start += count, position += count) {
      const frame = this.frame(position >>> pageBits)
      const at = position & (pageBytes - 1)
      count = Math.min(end - start, pageBytes - at)
      copyBytes(from, start, start + count, frame.bytes, at)
      frame.isDirty = true
    }
  }

  read(position: number, length: number, into: Uint8Array): void {
    for (let done = 0, count = 0; done < length; done += count, position += count) {
      const at = position & (pageBytes - 1)
      count = Math.min(length - done, pageBytes - at)
      copyBytes(this.frame(position >>> pageBits).bytes, at, at + count, into, done)
    }
  }

  free(): void {
    this.#pager.free(this)
  }
}
