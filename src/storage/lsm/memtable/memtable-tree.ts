/**
 * Searches in a memtable: a B+-tree of versions in one flat SharedArrayBuffer, which other threads flush and read.
 *
 *   arena   [ write set │ version headers ][ node ][ write set │ … ] … [ hash index ]     grows upwards, never moves
 *
 *   version header (24 bytes)   timestamp f64 │ key start u32 │ key length u32 (bit 31: superseded) │ value length + 1 u32 │ chain u32
 *   leaf    count │ prefix length │ next │ previous │ newest f64 │ prefix × 4 │ key words × 64 │ headers × 64
 *   inner   count │ prefix length │  –   │  –       │  –         │ prefix × 4 │ key words × 64 │ headers × 64 │ children × 64
 *
 * A node keeps, for each slot, the four key bytes that follow the prefix all its keys share, and the first 16 bytes of
 * that prefix: a search compares those and looks at whole keys, a cache miss or two each, only where they tie (the "poor
 * man's normalized keys" of Graefe and Larson, 2001). A write set is
 * copied into the arena as it is; headers point into it. Versions of a key lie newest first; a version that follows a
 * newer one is marked superseded. Slots are never removed, so nodes only split.
 *
 * Point reads skip the tree: a chained hash index has the newest version of each key. Invariant: a chain's addresses descend.
 * A bucket has the first header of its chain, and a Bloom filter of one word that spares most absent keys the chain.
 *
 * Not here: inserts (memtable.ts), reading in order (memtable-feed.ts).
 */

import type { Timestamp } from '../../../base/index.ts'
import type { Slab } from '../../engine.ts'
import { type BoundView, compareAt, keyWord, type SearchKey } from '../order.ts'

export const fanout = 64
export const prefixAt = 6
/** Words of the shared prefix that a node holds itself. */
export const prefixWords = 4
export const wordsAt = prefixAt + prefixWords
export const slotsAt = wordsAt + fanout
export const childrenAt = slotsAt + fanout
export const storageMask = 0xfff
export const lengthMask = 0x7fff_ffff
/** The word of a version header that has the next header of its hash chain. */
export const chainAt = 5
/** The hash index takes at most this share of an arena. */
export const indexShare = 1 / 16

/** Returns a key's two bits in its bucket's Bloom filter. */
export const filterBits = (hash: number): number => (1 << (hash >>> 27)) | (1 << (hash >>> 22))

export abstract class MemtableTree implements Slab {
  readonly buffer: SharedArrayBuffer
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly words: Uint32Array
  readonly doubles: Float64Array
  /** The first word of the hash index. */
  protected readonly indexAt: number
  readonly #bucketMask: number
  /** Bytes of the arena in use. */
  used = 64
  entries = 0
  oldest: Timestamp = Number.MAX_SAFE_INTEGER
  newest: Timestamp = 0
  /** Raised by every change: positions taken earlier must be found again. */
  changes = 0
  protected root = 0
  /** 0: the root is a leaf. */
  protected depth = 0
  protected readonly path = new Int32Array(32)
  protected readonly pathSlot = new Int32Array(32)
  /** Key word that the last search in a node looked for; -1 when the key does not share the node's prefix. */
  protected word = -1
  /** The node of that search, while its prefix is what it was. */
  protected wordNode = 0
  /** 1 at the low bits of each storage id that has a version here. */
  protected storages: Uint8Array = new Uint8Array(storageMask + 1)
  #references = 0
  #recycle: ((arena: SharedArrayBuffer) => void) | undefined

  constructor(arena: SharedArrayBuffer) {
    this.buffer = arena
    this.bytes = new Uint8Array(arena)
    this.view = new DataView(arena)
    this.words = new Uint32Array(arena)
    this.doubles = new Float64Array(arena)
    const indexWords = 2 ** (31 - Math.clz32(indexShare * this.words.length))
    this.indexAt = this.words.length - indexWords
    this.#bucketMask = indexWords - 2
  }

  protected bucketOf(hash: number): number {
    return this.indexAt + ((hash << 1) & this.#bucketMask)
  }

  /** Returns the live keys of a storage id, or undefined if they were not counted. */
  abstract liveKeys(storage: number): number | undefined

  /** Runs reads that must see one state of the tree. */
  protected consistently<T>(read: () => T): T {
    return read()
  }

  /** Visits a key of each leaf in [start, end), with the number of versions from it to the end of the leaf. */
  sample(
    start: BoundView,
    end: BoundView,
    visit: (keyStart: number, keyLength: number, entries: number) => void,
  ): void {
    const { words, view } = this
    let [leaf, slot] = this.consistently(() => [
      this.seek(start.view, 0, start.length, Number.MAX_SAFE_INTEGER),
      this.slot,
    ])
    let [count, at32] = [0, 0]
    const readLeaf = (): number => {
      count = words[leaf]
      at32 = words[leaf + slotsAt + slot] >>> 2
      return words[leaf + 2]
    }
    for (; leaf !== 0; slot = 0) {
      leaf = this.consistently(readLeaf)
      if (slot >= count) continue
      const length = words[at32 + 3] & lengthMask
      if (compareAt(view, words[at32 + 2], length, end.view, 0, end.length) >= 0) return
      visit(words[at32 + 2], length, count - slot)
    }
  }

  /** Keeps the arena from being used again until released. */
  retain(): void {
    this.#references++
  }

  release(): void {
    this.#references--
    if (this.#references === 0) this.#recycle?.(this.buffer)
  }

  /** What is in here is in a table now: once nobody reads it any more the arena goes back. */
  retire(recycle: (arena: SharedArrayBuffer) => void): void {
    if (this.#references === 0) recycle(this.buffer)
    else this.#recycle = recycle
  }

  /** False if no key has the storage id. @param storage -1 for any key */
  mayHold(storage: number): boolean {
    return storage < 0 ? this.entries > 0 : this.storages[storage & storageMask] === 1
  }

  /** Returns the header of the key's newest version up to `at`, or 0. */
  find(key: SearchKey, at: Timestamp): number {
    const { words, view } = this
    const { length } = key
    const bucket = this.bucketOf(key.hash)
    if ((~words[bucket + 1] & filterBits(key.hash)) !== 0) return 0
    for (let header = words[bucket]; header !== 0;) {
      const at32 = header >>> 2
      if (words[at32 + 3] === length && compareAt(view, words[at32 + 2], length, key.view, 0, length) === 0)
        return this.doubles[header >>> 3] <= at ? header : this.#findOlder(key, at)
      // A reader on another thread may see any link while the chain changes.
      header = words[at32 + chainAt] < header ? words[at32 + chainAt] : 0
    }
    return 0
  }

  #findOlder(key: SearchKey, at: Timestamp): number {
    let leaf = this.seek(key.view, 0, key.length, at)
    let slot = this.slot
    if (slot === this.words[leaf]) {
      leaf = this.words[leaf + 2]
      if (leaf === 0) return 0
      slot = 0
    } else if (this.words[leaf + wordsAt + slot] !== this.word) return 0
    const header = this.words[leaf + slotsAt + slot]
    const length = this.words[(header >>> 2) + 3] & lengthMask
    if (length !== key.length) return 0
    return compareAt(this.view, this.words[(header >>> 2) + 2], length, key.view, 0, length) === 0 ? header : 0
  }

  /** Where `seek` found its place within the leaf; may be the leaf's count. */
  slot = 0

  /** The leaf that holds, or would hold, (key, at); the slot in it goes to `slot`. */
  seek(key: DataView, keyStart: number, keyLength: number, at: Timestamp): number {
    let node = this.root
    for (let level = this.depth; level > 0; level--) {
      // Slot 0 of an inner node stands for everything below slot 1.
      const slot = this.lowerBound(node, key, keyStart, keyLength, at, true)
      const child = slot === 0 ? 0 : slot - 1
      this.path[level] = node
      this.pathSlot[level] = child
      node = this.words[node + childrenAt + child]
    }
    this.slot = this.lowerBound(node, key, keyStart, keyLength, at, false)
    return node
  }

  /** The timestamp of some version in (after, upTo] of a key in [start, end), 0 when there is none. */
  changedWithin(start: SearchKey, end: BoundView | undefined, after: Timestamp, upTo: Timestamp): Timestamp {
    const { words, doubles, view } = this
    let leaf = this.seek(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    let { slot } = this
    for (; leaf !== 0; leaf = words[leaf + 2], slot = 0) {
      const count = words[leaf]
      const recent = doubles[(leaf + 4) >>> 1] > after
      for (; slot < count; slot++) {
        const header = words[leaf + slotsAt + slot]
        const at32 = header >>> 2
        if (end !== undefined) {
          const length = words[at32 + 3] & lengthMask
          if (compareAt(view, words[at32 + 2], length, end.view, 0, end.length) >= 0) return 0
        }
        // Nothing newer in the leaf: only its first key mattered, to see the end.
        if (!recent) break
        const timestamp = doubles[header >>> 3]
        if (timestamp > after && timestamp <= upTo) return timestamp
      }
    }
    return 0
  }

  /** Returns whether any version has a key in [start, end). */
  overlaps(start: BoundView, end: BoundView | undefined): boolean {
    const { words, view } = this
    let leaf = this.seek(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    let { slot } = this
    for (; leaf !== 0 && slot >= words[leaf]; slot = 0) leaf = words[leaf + 2]
    if (leaf === 0) return false
    const at32 = words[leaf + slotsAt + slot] >>> 2
    return (
      end === undefined || compareAt(view, words[at32 + 2], words[at32 + 3] & lengthMask, end.view, 0, end.length) < 0
    )
  }

  /** Returns whether [start, end) covers a whole leaf. */
  coversLeaf(start: BoundView, end: BoundView): boolean {
    const first = this.seek(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    const last = this.seek(end.view, 0, end.length, Number.MAX_SAFE_INTEGER)
    return first !== last && this.words[first + 2] !== last
  }

  /** Versions and bytes of keys in [start, end). */
  measure(start: SearchKey, end: BoundView | undefined): { entries: number; bytes: number } {
    const { words, view } = this
    const each = this.entries === 0 ? 0 : this.used / this.entries
    let leaf = this.seek(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    let entries = -this.slot
    for (; leaf !== 0; leaf = words[leaf + 2]) {
      const count = words[leaf]
      const last = words[leaf + slotsAt + count - 1] >>> 2
      const length = words[last + 3] & lengthMask
      if (count > 0 && end && compareAt(view, words[last + 2], length, end.view, 0, end.length) >= 0) {
        entries += this.lowerBound(leaf, end.view, 0, end.length, Number.MAX_SAFE_INTEGER, false)
        break
      }
      entries += count
    }
    return { entries: Math.max(0, entries), bytes: Math.round(Math.max(0, entries) * each) }
  }

  lastLeaf(): number {
    let node = this.root
    for (let level = this.depth; level > 0; level--) node = this.words[node + childrenAt + this.words[node] - 1]
    return node
  }

  /**
   * Lower bound of (key, at) among the slots. `after`: slots equal to it count as smaller, so that descending goes into
   * the child that begins with it.
   */
  protected lowerBound(
    node: number,
    key: DataView,
    keyStart: number,
    keyLength: number,
    at: Timestamp,
    after: boolean,
  ): number {
    const { words, view } = this
    const count = words[node]
    // A reader on another thread may see any count while the tree changes.
    if (count === 0 || count > fanout) return 0
    const prefix = words[node + 1]
    this.word = -1
    this.wordNode = node
    if (prefix > 0) {
      const side = this.#comparePrefix(node, prefix, key, keyStart, keyLength)
      if (side !== 0) return side > 0 ? 0 : count
    }
    const wanted = keyWord(key, keyStart, keyLength, prefix)
    this.word = wanted
    // The words first, without the first bit and without a branch that could not be predicted.
    const half = wanted >>> 1
    let low = 0
    for (let left = count; left > 0;) {
      const step = (left + 1) >>> 1
      low += step & (((words[node + wordsAt + low + step - 1] >>> 1) - half) >> 31)
      left -= step
    }
    if (low === count || words[node + wordsAt + low] > wanted) return low
    let high = count
    // Of a key with many versions the newest is wanted, the first: each other one looked at is a cache miss.
    let middle = low
    while (low < high) {
      const word = words[node + wordsAt + middle]
      let before: boolean
      if (word !== wanted) before = word < wanted
      else {
        const header = words[node + slotsAt + middle]
        const at32 = header >>> 2
        const length = words[at32 + 3] & lengthMask
        const order = compareAt(view, words[at32 + 2], length, key, keyStart, keyLength, prefix)
        if (order !== 0) before = order < 0
        else {
          const timestamp = this.doubles[header >>> 3]
          before = timestamp > at || (after && timestamp === at)
        }
      }
      if (before) low = middle + 1
      else high = middle
      middle = (low + high) >>> 1
    }
    return low
  }

  /** The sign of the node's shared prefix − the key's beginning. */
  #comparePrefix(node: number, prefix: number, key: DataView, keyStart: number, keyLength: number): number {
    const { words } = this
    if (prefix > prefixWords * 4 || keyLength < prefix) {
      const first = words[node + slotsAt] >>> 2
      const shared = keyLength < prefix ? keyLength : prefix
      return compareAt(this.view, words[first + 2], prefix, key, keyStart, shared)
    }
    let i = 0
    for (; i + 4 <= prefix; i += 4) {
      const ours = words[node + prefixAt + (i >>> 2)]
      const theirs = key.getUint32(keyStart + i)
      if (ours !== theirs) return ours > theirs ? 1 : -1
    }
    if (i === prefix) return 0
    const shift = 32 - 8 * (prefix - i)
    const ours = words[node + prefixAt + (i >>> 2)] >>> shift
    const theirs = keyWord(key, keyStart, keyLength, i) >>> shift
    return ours - theirs
  }
}
