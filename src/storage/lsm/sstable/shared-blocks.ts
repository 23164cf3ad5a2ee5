/**
 * The block cache that all threads share: a ring of segments of decompressed blocks, which threads read in place.
 *
 *   retired ──claim──► claimed ──► live ──the hand comes near──► retired
 *   segment   record, record, …        record   file │ block │ length │ – │ bytes, padded to a unit
 *
 * A thread pins a segment by making a new `SharedArrayBuffer` object for the memory. Every view of a block refers to that object, so
 * the thread unpins the segment when the garbage collector has freed it. No reader has to release a block, and memory that can
 * still be read is never overwritten. A pin is set before the state is read, and a claim the other way round, so one sees the other.
 */
import type { Collector } from '../../../io/index.ts'
import type { SharedBlockMemory } from '../../engine-view.ts'

const unitBytes = 64
const headerBytes = 16
/** Four slots for each block of the usual size. */
const bytesPerSlot = 4096
const maxBytes = 2 ** 36
/** The share of the segments that are retired ahead of the hand, so that threads can unpin many with one collection. */
const reserveShare = 1 / 8
/** Calls of `maintain` from one forced collection to the next. */
const collectionInterval = 4

const [retired, claimed, live] = [0, 1, 2]
/** The next segment to claim, the number of retirements so far, and the retirement that a claim waits for. */
const [handWord, retirementsWord, wantedWord] = [0, 1, 2]

interface Pin {
  readonly segment: number
  readonly isCollected: () => boolean
}

export class SharedBlocks {
  readonly #shared: SharedBlockMemory
  readonly #thread: number
  readonly #collector: Collector
  /** Only for headers. */
  readonly #view: DataView
  readonly #attached = new Map<number, { readonly memory: SharedArrayBuffer; readonly pin: Pin }>()
  /** Pins of retired segments, which last until their memory object is collected. */
  #releasing: Pin[] = []
  #filling = -1
  #sweptAt = 0
  #sinceCollection = collectionInterval

  static allocate(bytes: number, threads: number): SharedBlockMemory {
    const size = Math.min(bytes, maxBytes)
    // Where the size allows, a segment holds several column blocks.
    const wanted = Math.max(size / 512, Math.min(size / 64, 2 ** 19))
    const segmentBytes = 2 ** Math.min(22, Math.max(16, Math.floor(Math.log2(wanted))))
    const segments = Math.max(2, Math.floor(size / segmentBytes))
    const words = (count: number): Int32Array => new Int32Array(new SharedArrayBuffer(4 * count))
    return {
      data: new SharedArrayBuffer(segments * segmentBytes),
      segmentBytes,
      words: words(3),
      index: words((segments * segmentBytes) / bytesPerSlot),
      states: words(segments),
      usedBytes: words(segments),
      retiredAt: words(segments),
      pins: words(segments * threads),
      collectedAt: words(threads),
    }
  }

  /** @param thread from 0. An earlier thread with this number must have ended. */
  constructor(shared: SharedBlockMemory, thread: number, collector: Collector) {
    this.#shared = shared
    this.#collector = collector
    this.#thread = thread
    this.#view = new DataView(shared.data)
    for (let segment = 0; segment < shared.states.length; segment++) Atomics.store(shared.pins, this.#pinOf(segment), 0)
  }

  get bytes(): number {
    return this.#shared.data.byteLength
  }

  get usedBytes(): number {
    return this.#shared.usedBytes.reduce((sum, bytes) => sum + bytes, 0)
  }

  get(file: number, block: number): Uint8Array | undefined {
    return (
      this.#find(this.#slotOf(file, block, 0), file, block) ?? this.#find(this.#slotOf(file, block, 1), file, block)
    )
  }

  #find(slot: number, file: number, block: number): Uint8Array | undefined {
    const { index, segmentBytes } = this.#shared
    const entry = Atomics.load(index, slot)
    const at = (entry - 1) * unitBytes
    if (entry === 0 || !this.#isRecordOf(at, file, block)) return undefined
    const memory = this.#attach(Math.floor(at / segmentBytes))
    // The segment may have been reused before it was pinned.
    if (memory === undefined || Atomics.load(index, slot) !== entry || !this.#isRecordOf(at, file, block))
      return undefined
    return Buffer.from(memory, at + headerBytes, this.#view.getUint32(at + 8, true))
  }

  #isRecordOf(at: number, file: number, block: number): boolean {
    return this.#view.getUint32(at, true) === file && this.#view.getUint32(at + 4, true) === block
  }

  /** Returns the shared copy, or undefined if there is no space for it now. */
  put(file: number, block: number, raw: Uint8Array): Uint8Array | undefined {
    const { index, segmentBytes, usedBytes } = this.#shared
    const size = recordBytes(raw.length)
    if (2 * size > segmentBytes) return undefined
    if (this.#filling < 0 || usedBytes[this.#filling] + size > segmentBytes) this.#filling = this.#claim()
    const segment = this.#filling
    if (segment < 0) return undefined
    const at = segment * segmentBytes + usedBytes[segment]
    this.#view.setUint32(at, file, true)
    this.#view.setUint32(at + 4, block, true)
    this.#view.setUint32(at + 8, raw.length, true)
    const copy = Buffer.from(this.#attached.get(segment)!.memory, at + headerBytes, raw.length)
    copy.set(raw)
    Atomics.add(usedBytes, segment, size)
    const first = this.#slotOf(file, block, 0)
    Atomics.store(index, Atomics.load(index, first) === 0 ? first : this.#slotOf(file, block, 1), at / unitBytes + 1)
    return copy
  }

  #slotOf(file: number, block: number, choice: number): number {
    const hash = Math.imul(Math.imul(file, 0x9e37_79b1) + block, choice === 0 ? 0x85eb_ca6b : 0xc2b2_ae35)
    return ((hash ^ (hash >>> 15)) >>> 0) % this.#shared.index.length
  }

  #pinOf(segment: number, thread = this.#thread): number {
    return segment * this.#shared.collectedAt.length + thread
  }

  #attach(segment: number, state = live): SharedArrayBuffer | undefined {
    const known = this.#attached.get(segment)
    if (known !== undefined) return known.memory
    const { pins, states, data } = this.#shared
    Atomics.add(pins, this.#pinOf(segment), 1)
    if (Atomics.load(states, segment) !== state) return void Atomics.sub(pins, this.#pinOf(segment), 1)
    const memory = structuredClone(data)
    this.#attached.set(segment, { memory, pin: { segment, isCollected: this.#collector.watch(memory) } })
    return memory
  }

  /** Returns an empty segment, or -1. A segment that stays pinned after its threads have collected garbage becomes live again. */
  #claim(): number {
    const { words, states, pins, retiredAt, collectedAt } = this.#shared
    for (let attempt = 0; attempt < 8; attempt++) {
      const segment = Atomics.load(words, handWord)
      const isRetired = Atomics.compareExchange(states, segment, retired, claimed) === retired
      const pinning = isRetired
        ? collectedAt.filter((_, thread) => Atomics.load(pins, this.#pinOf(segment, thread)) > 0)
        : undefined
      if (pinning?.some((collected) => collected - retiredAt[segment] < 0)) {
        Atomics.store(words, wantedWord, retiredAt[segment])
        Atomics.store(states, segment, retired)
        return -1
      }
      const isFree = pinning?.length === 0
      if (isFree) {
        this.#empty(segment)
        this.#attach(segment, claimed)
      }
      if (isRetired) Atomics.store(states, segment, live)
      this.#advance(segment)
      if (isFree) return segment
    }
    return -1
  }

  #advance(from: number): void {
    const { words, states, retiredAt } = this.#shared
    if (Atomics.compareExchange(words, handWord, from, (from + 1) % states.length) !== from) return
    const ahead = (from + Math.ceil(states.length * reserveShare)) % states.length
    if (Atomics.compareExchange(states, ahead, live, retired) === live)
      Atomics.store(retiredAt, ahead, Atomics.add(words, retirementsWord, 1) + 1)
  }

  #empty(segment: number): void {
    const { index, segmentBytes, usedBytes } = this.#shared
    const view = this.#view
    const start = segment * segmentBytes
    const end = start + Atomics.exchange(usedBytes, segment, 0)
    for (let at = start; at < end; at += recordBytes(view.getUint32(at + 8, true)))
      for (let choice = 0; choice < 2; choice++) {
        const slot = this.#slotOf(view.getUint32(at, true), view.getUint32(at + 4, true), choice)
        Atomics.compareExchange(index, slot, at / unitBytes + 1, 0)
      }
  }

  /**
   * Lets go of retired segments. Call it a few times a second.
   * @param drop removes the cached views of these memory objects
   */
  maintain(drop: (memories: ReadonlySet<ArrayBufferLike>) => void): void {
    const { words, pins, states, collectedAt } = this.#shared
    const retirements = Atomics.load(words, retirementsWord)
    if (retirements !== this.#sweptAt) this.#detachRetired(drop)
    this.#sweptAt = retirements
    const collected = collectedAt[this.#thread]
    const isDue =
      this.#releasing.length > 0 &&
      (Atomics.load(words, wantedWord) - collected > 0 || 2 * (retirements - collected) >= states.length * reserveShare)
    const collects = ++this.#sinceCollection >= collectionInterval && isDue
    if (collects) {
      this.#collector.collectGarbage()
      this.#sinceCollection = 0
    }
    this.#releasing = this.#releasing.filter(({ segment, isCollected }) => {
      if (!isCollected()) return true
      Atomics.sub(pins, this.#pinOf(segment), 1)
      return false
    })
    if (collects || this.#releasing.length === 0) Atomics.store(collectedAt, this.#thread, retirements)
  }

  #detachRetired(drop: (memories: ReadonlySet<ArrayBufferLike>) => void): void {
    const memories = new Set<ArrayBufferLike>()
    for (const [segment, { memory, pin }] of this.#attached) {
      if (Atomics.load(this.#shared.states, segment) === live) continue
      memories.add(memory)
      this.#releasing.push(pin)
      this.#attached.delete(segment)
      if (segment === this.#filling) this.#filling = -1
    }
    if (memories.size > 0) drop(memories)
  }
}

function recordBytes(length: number): number {
  return Math.ceil((headerBytes + length) / unitBytes) * unitBytes
}
