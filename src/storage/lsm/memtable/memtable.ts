/** The memtable as its writer has it: inserts into the B+-tree of memtable-tree.ts. */

import { assert, type Timestamp } from '../../../base/index.ts'
import type { WriteSetReader } from '../../../encoding/index.ts'
import { checkKeyLength } from '../../key-order.ts'
import { hashKey } from '../hash.ts'
import { KeyCounts, storageIdBytes } from '../key-counts.ts'
import type { LastWrites } from '../last-writes.ts'
import { commonPrefix, compareAt, keyWord } from '../order.ts'
import { MemtableHead } from './memtable-head.ts'
import {
  chainAt,
  childrenAt,
  fanout,
  filterBits,
  indexShare,
  lengthMask,
  MemtableTree,
  prefixAt,
  prefixWords,
  slotsAt,
  storageMask,
  wordsAt,
} from './memtable-tree.ts'

const leafWords = slotsAt + fanout
const innerWords = childrenAt + fanout
const headerBytes = 24
const supersededBit = 0x8000_0000

export class Memtable extends MemtableTree {
  /** Index applied per stream by what is in here. */
  readonly applied = new Map<number, number>()
  readonly keyCounts = new KeyCounts()
  readonly firstLeaf: number
  /** Set once other threads read the tree. */
  #head: MemtableHead | undefined

  /** @param arena its memory, of any former contents. */
  constructor(arena: SharedArrayBuffer) {
    super(arena)
    this.words.fill(0, this.indexAt)
    this.root = this.#node(leafWords)
    this.firstLeaf = this.root
  }

  liveKeys(storage: number): number | undefined {
    return this.keyCounts.get(storage)
  }

  /** Returns the memory of the head, with which another thread can read the arena. */
  share(): SharedArrayBuffer {
    if (this.#head === undefined) {
      const head = (this.#head = new MemtableHead())
      head.storages.set(this.storages)
      this.storages = head.storages
      for (const storage of this.keyCounts.storages()) head.setLiveKeys(storage, this.liveKeys(storage))
      head.beginWrite()
      head.endWrite(this.root, this.depth, this.used, this.entries)
    }
    return this.#head.buffer
  }

  /** Whether there is something to flush. */
  get written(): boolean {
    return this.entries > 0 || this.applied.size > 0
  }

  get capacity(): number {
    return 4 * this.indexAt
  }

  /** Whether a write set fits, splits at their worst included. */
  fits(bytes: number, count: number): boolean {
    return this.used + Memtable.need(bytes, count) <= this.capacity
  }

  /** Returns the size of an arena in which `need` bytes fit. */
  static arenaBytes(need: number): number {
    return Math.ceil((need + 4096) / (1 - indexShare))
  }

  /** Arena bytes that a write set takes at most. */
  static need(bytes: number, count: number): number {
    // At worst every entry meets a full leaf; inner nodes split for every 32nd leaf, and along one path.
    const leaves = (count + 2) * leafWords * 4
    const inners = (Math.ceil(count / (fanout / 2)) + 16) * innerWords * 4
    return bytes + 64 + count * (headerBytes + 4) + leaves + inners
  }

  /**
   * Inserts the next `count` entries of a write set, which end at `end` of its bytes. The caller has checked that they fit.
   * @param lastWrites is raised for their keys and storage ids
   */
  apply(reader: WriteSetReader, end: number, count: number, lastWrites?: LastWrites): void {
    const { bytes, timestamp } = reader
    const base = this.used
    // A view of a part costs more than the few bytes of header that a whole set brings along.
    const whole = count === reader.count
    const from = whole ? 0 : reader.at
    this.bytes.set(whole ? bytes : bytes.subarray(from, end), base)
    const shift = base - from
    let header = (shift + end + 7) & ~7
    this.used = header + count * headerBytes
    const head = this.#head
    let storage = -1
    head?.beginWrite()
    for (let left = count; left > 0; left--) {
      reader.next()
      const keyLength = reader.keyEnd - reader.keyStart
      checkKeyLength(keyLength)
      const word = header >>> 2
      this.doubles[header >>> 3] = timestamp
      this.words[word + 2] = shift + reader.keyStart
      this.words[word + 3] = keyLength
      this.words[word + 4] = reader.valueStart < 0 ? 0 : reader.valueEnd - reader.valueStart + 1
      if (keyLength >= storageIdBytes && this.view.getUint32(shift + reader.keyStart) !== storage) {
        head?.setLiveKeys(storage, this.liveKeys(storage))
        storage = this.view.getUint32(shift + reader.keyStart)
        this.storages[storage & storageMask] = 1
        lastWrites?.note(storage, timestamp)
      }
      const hash = hashKey(this.view, shift + reader.keyStart, keyLength) | 0
      lastWrites?.noteKey(hash, timestamp)
      const bucket = this.bucketOf(hash)
      this.words[bucket + 1] |= filterBits(hash)
      this.words[word + chainAt] = this.words[bucket]
      this.#insert(header, bucket)
      header += headerBytes
    }
    if (timestamp > this.newest) this.newest = timestamp
    if (timestamp < this.oldest) this.oldest = timestamp
    this.changes++
    head?.setLiveKeys(storage, this.liveKeys(storage))
    head?.endWrite(this.root, this.depth, this.used, this.entries)
  }

  /** Marks a key's newest version as superseded by `header`, whose chain it leaves. */
  #supersede(old: number, header: number): void {
    const { words } = this
    words[(old >>> 2) + 3] |= supersededBit
    let link = (header >>> 2) + chainAt
    while (words[link] > old) link = (words[link] >>> 2) + chainAt
    assert(words[link] === old, 'the timestamps of one key never go back, so the hash index has its newest version')
    words[link] = words[(old >>> 2) + chainAt]
  }

  /** @param bucket the key's word of the hash index. The header already links to its chain */
  #insert(header: number, bucket: number): void {
    const { words, view } = this
    const at32 = header >>> 2
    const keyStart = words[at32 + 2]
    const keyLength = words[at32 + 3]
    const timestamp = this.doubles[header >>> 3]
    if (this.#appendLeaf !== 0 && this.#append(header, keyStart, keyLength, timestamp)) {
      words[bucket] = header
      return
    }
    const leaf = this.seek(view, keyStart, keyLength, timestamp)
    const { slot } = this
    const count = words[leaf]
    this.#appendLeaf = slot === count && count < fanout ? leaf : 0
    const word = this.word
    if (words[at32 + 4] !== 0) this.keyCounts.add(view, keyStart, keyLength, 1)
    if (slot < count) {
      const next = words[leaf + slotsAt + slot]
      if (words[leaf + wordsAt + slot] === word && this.#sameKey(next, keyStart, keyLength)) {
        if (words[(next >>> 2) + 4] !== 0) this.keyCounts.add(view, keyStart, keyLength, -1)
        if (this.doubles[next >>> 3] === timestamp) {
          // The same timestamp again replaces, in place: headers are as old as their versions, which pictures rely on.
          words[(next >>> 2) + 2] = keyStart
          words[(next >>> 2) + 4] = words[at32 + 4]
          return
        }
        this.#supersede(next, header)
      }
    } else {
      const nextLeaf = words[leaf + 2]
      if (nextLeaf !== 0) {
        const next = words[nextLeaf + slotsAt]
        if (this.#sameKey(next, keyStart, keyLength)) {
          assert(this.doubles[next >>> 3] < timestamp, 'a replaced version is found where it is')
          if (words[(next >>> 2) + 4] !== 0) this.keyCounts.add(view, keyStart, keyLength, -1)
          this.#supersede(next, header)
        }
      }
    }
    if (slot > 0) {
      const before = words[leaf + slotsAt + slot - 1]
      const same = words[leaf + wordsAt + slot - 1] === word && this.#sameKey(before, keyStart, keyLength)
      assert(!same, 'the timestamps of one key never go back')
    }
    words[bucket] = header
    this.entries++
    if (slot === 0) {
      this.#lowerSeparators(header)
      this.wordNode = 0 // its searches were in other nodes
    }
    this.#insertAt(leaf, slot, header, 0, 0)
    if (timestamp > this.doubles[(leaf + 4) >>> 1]) this.doubles[(leaf + 4) >>> 1] = timestamp
  }

  /** The leaf at whose end the last version went, or 0. */
  #appendLeaf = 0

  /** Ascending keys go to the end of the same leaf without a search, until it is full. */
  #append(header: number, keyStart: number, keyLength: number, timestamp: Timestamp): boolean {
    const { words, view } = this
    const leaf = this.#appendLeaf
    const count = words[leaf]
    const next = words[leaf + 2]
    if (count === fanout || this.#compareKey(words[leaf + slotsAt + count - 1], keyStart, keyLength) >= 0) return false
    if (next !== 0 && this.#compareKey(words[next + slotsAt], keyStart, keyLength) <= 0) return false
    if (words[(header >>> 2) + 4] !== 0) this.keyCounts.add(view, keyStart, keyLength, 1)
    this.entries++
    this.wordNode = 0
    this.#insertAt(leaf, count, header, 0, 0)
    if (timestamp > this.doubles[(leaf + 4) >>> 1]) this.doubles[(leaf + 4) >>> 1] = timestamp
    return true
  }

  /** The sign of (a version's key) − (a key in the arena). */
  #compareKey(header: number, keyStart: number, keyLength: number): number {
    const { words, view } = this
    return compareAt(view, words[(header >>> 2) + 2], words[(header >>> 2) + 3] & lengthMask, view, keyStart, keyLength)
  }

  /** A version before all others of a subtree becomes the separator on the way to it, or separators lose their order. */
  #lowerSeparators(header: number): void {
    const { words } = this
    const at32 = header >>> 2
    const length = words[at32 + 3]
    for (let level = 1; level <= this.depth && this.pathSlot[level] === 0; level++) {
      const node = this.path[level]
      const first = this.lowerBound(node, this.view, words[at32 + 2], length, this.doubles[header >>> 3], false)
      if (first > 0) return
      words[node + slotsAt] = header
      this.#setPrefix(node)
    }
  }

  #sameKey(header: number, keyStart: number, keyLength: number): boolean {
    const at32 = header >>> 2
    const length = this.words[at32 + 3] & lengthMask
    if (length !== keyLength) return false
    return compareAt(this.view, this.words[at32 + 2], length, this.view, keyStart, keyLength) === 0
  }

  /** Puts a slot into a node of a level, which splits when it is full. */
  #insertAt(node: number, slot: number, header: number, child: number, level: number): void {
    const { words } = this
    const count = words[node]
    if (count === fanout) {
      this.#split(node, slot, header, child, level)
      return
    }
    for (let i = count; i > slot; i--) {
      words[node + wordsAt + i] = words[node + wordsAt + i - 1]
      words[node + slotsAt + i] = words[node + slotsAt + i - 1]
    }
    if (level > 0) {
      for (let i = count; i > slot; i--) words[node + childrenAt + i] = words[node + childrenAt + i - 1]
      words[node + childrenAt + slot] = child
    }
    words[node + slotsAt + slot] = header
    words[node] = count + 1
    if (node === this.wordNode && this.word >= 0 && count > 0) {
      words[node + wordsAt + slot] = this.word
      return
    }
    const at32 = header >>> 2
    const keyStart = words[at32 + 2]
    const keyLength = words[at32 + 3] & lengthMask
    const prefix = words[node + 1]
    if (count === 0 || !this.#hasPrefix(node, slot === 0 ? 1 : 0, keyStart, keyLength, prefix)) this.#setPrefix(node)
    else words[node + wordsAt + slot] = keyWord(this.view, keyStart, keyLength, prefix)
  }

  #hasPrefix(node: number, other: number, keyStart: number, keyLength: number, prefix: number): boolean {
    if (prefix === 0) return true
    if (keyLength < prefix) return false
    const at32 = this.words[node + slotsAt + other] >>> 2
    return compareAt(this.view, this.words[at32 + 2], prefix, this.view, keyStart, prefix) === 0
  }

  /** The bytes that all keys of a node share: first and last key decide. */
  #commonPrefix(node: number): number {
    const { words, view } = this
    const first = words[node + slotsAt] >>> 2
    const last = words[node + slotsAt + words[node] - 1] >>> 2
    const firstLength = words[first + 3] & lengthMask
    const lastLength = words[last + 3] & lengthMask
    return commonPrefix(view, words[first + 2], firstLength, view, words[last + 2], lastLength)
  }

  /** Of half a node the keys may share more than those of the whole: only then do prefix and key words change. */
  #growPrefix(node: number): void {
    const { words } = this
    if (this.#commonPrefix(node) > words[node + 1]) this.#setPrefix(node)
  }

  /** Recomputes the shared prefix and all key words. */
  #setPrefix(node: number): void {
    const { words, view } = this
    this.wordNode = 0
    const count = words[node]
    const first = words[node + slotsAt] >>> 2
    const firstLength = words[first + 3] & lengthMask
    const prefix = this.#commonPrefix(node)
    words[node + 1] = prefix
    for (let i = 0; i < prefixWords; i++) {
      words[node + prefixAt + i] = keyWord(view, words[first + 2], firstLength, i * 4)
    }
    for (let i = 0; i < count; i++) {
      const at32 = words[node + slotsAt + i] >>> 2
      words[node + wordsAt + i] = keyWord(view, words[at32 + 2], words[at32 + 3] & lengthMask, prefix)
    }
  }

  #split(node: number, slot: number, header: number, child: number, level: number): void {
    const { words } = this
    const right = this.#node(level === 0 ? leafWords : innerWords)
    // Ascending insertion leaves full nodes behind; anything else halves.
    const last = level === 0 ? words[node + 2] === 0 : slot === fanout
    const keep = slot === fanout && last ? fanout : fanout / 2
    const moved = fanout - keep
    words[right + 1] = words[node + 1]
    for (let i = prefixAt; i < wordsAt; i++) words[right + i] = words[node + i]
    for (let i = 0; i < moved; i++) {
      words[right + wordsAt + i] = words[node + wordsAt + keep + i]
      words[right + slotsAt + i] = words[node + slotsAt + keep + i]
      if (level > 0) words[right + childrenAt + i] = words[node + childrenAt + keep + i]
    }
    words[node] = keep
    words[right] = moved
    if (level === 0) {
      const next = words[node + 2]
      words[right + 2] = next
      words[right + 3] = node
      words[node + 2] = right
      if (next !== 0) words[next + 3] = right
      this.doubles[(right + 4) >>> 1] = this.doubles[(node + 4) >>> 1]
    }
    if (moved > 0) {
      this.#growPrefix(right)
      this.#growPrefix(node)
    }
    if (slot > keep || moved === 0) this.#insertAt(right, slot - keep, header, child, level)
    else this.#insertAt(node, slot, header, child, level)
    if (level === 0 && (slot > keep || moved === 0)) {
      const timestamp = this.doubles[header >>> 3]
      if (moved === 0) this.doubles[(right + 4) >>> 1] = timestamp
      else if (timestamp > this.doubles[(right + 4) >>> 1]) this.doubles[(right + 4) >>> 1] = timestamp
    }
    this.#addToParent(node, right, level)
  }

  #addToParent(left: number, right: number, level: number): void {
    const { words } = this
    if (level === this.depth) {
      const root = this.#node(innerWords)
      this.depth++
      this.root = root
      this.#insertAt(root, 0, words[left + slotsAt], left, level + 1)
      this.#insertAt(root, 1, words[right + slotsAt], right, level + 1)
      this.path[level + 1] = root
      return
    }
    this.#insertAt(this.path[level + 1], this.pathSlot[level + 1] + 1, words[right + slotsAt], right, level + 1)
  }

  #node(size: number): number {
    // Nodes begin at multiples of 8 bytes: their third pair of words is a double.
    const at = (this.used + 7) & ~7
    this.used = at + size * 4
    assert(this.used <= this.capacity, 'the room of an arena is checked before it is written')
    const node = at >>> 2
    this.words.fill(0, node, node + wordsAt) // an arena may have had a life before
    return node
  }
}
