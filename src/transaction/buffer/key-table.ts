/**
 * An append-only set of byte keys outside the heap. Each key has a dense id, in insertion order.
 *
 *   ids   0 … ascending - 1      keys that arrived in order: binary search, no index
 *         ascending … size - 1   all later keys: open addressing with linear probing
 *
 * The hash index takes the ascending keys over, from the last one down, as fast as later keys arrive.
 *
 * A large hash index is sharded, so that no single resize blocks the event loop. With a pager, all but the first keys are in pages.
 */
import { DbError, knobs } from '../../base/index.ts'
import { copyBytes, copyOf } from '../../encoding/index.ts'
import { pageBits, pageBytes } from '../../storage/index.ts'
import { IntColumn } from './columns.ts'
import { PageList, type Pager } from './pager.ts'

/** Up to this many unordered keys are searched one by one. */
const maxUnindexed = 16
const maxUnsharded = 8192
const shardCount = 256
const maxBytes = 2 ** 32 - 1

/** The bytes of a key. */
export class KeyView {
  bytes: Uint8Array = new Uint8Array(0)
  start = 0
  end = 0
  /** For a key that spans pages. */
  scratch = this.bytes
}

const [firstView, secondView] = [new KeyView(), new KeyView()]

interface Shard {
  /** Pairs of hash and id + 1. An id of 0 marks a free slot. */
  slots: IntColumn
  length: number
  used: number
}

export class KeyTable {
  size = 0
  /** The number of leading keys that are in ascending order. */
  ascending = 0
  readonly pager: Pager | undefined
  /** The first `#headKeys` keys, end to end. The others continue in `#pages`. */
  #head: Uint8Array = new Uint8Array(64)
  #headKeys = 0
  #pages: PageList | undefined
  /** Unsigned. */
  readonly #offsets: IntColumn
  #shards: Shard[] | undefined
  /** The number of leading keys that the shards lack. Invariant: at most `ascending`. */
  #searched = 0
  /** Of the key that `find` last looked up in the shards. */
  #hash = 0
  /** The ascending key that was found last. */
  #finger = 0

  constructor(pager?: Pager) {
    this.pager = pager
    this.#offsets = new IntColumn(pager)
  }

  /** The view is valid until the next call of any table. */
  view(id: number, view = firstView): KeyView {
    const start = this.#offsets.get(id)
    const length = (this.#offsets.get(id + 1) - start) | 0
    if (id < this.#headKeys) {
      view.bytes = this.#head
      view.start = start
    } else if ((view.start = start & (pageBytes - 1)) + length <= pageBytes)
      view.bytes = this.#pages!.frame(start >>> pageBits).bytes
    else {
      if (view.scratch.length < length) view.scratch = new Uint8Array(2 * length)
      this.#pages!.read(start >>> 0, length, (view.bytes = view.scratch))
      view.start = 0
    }
    view.end = view.start + length
    return view
  }

  copy(id: number): Uint8Array {
    const { bytes, start, end } = this.view(id)
    return copyOf(bytes, start, end)
  }

  /** Returns the first of the ascending keys that is not below this one, or `ascending`. */
  lowerBound(key: Uint8Array): number {
    let low = 0
    for (let high = this.ascending; low < high;) {
      const middle = (low + high) >>> 1
      if (this.compare(middle, key, 0, key.length) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Returns the key's id, or -1. */
  find(key: Uint8Array, start: number, end: number): number {
    const id = this.#search(key, start, end)
    if (id >= 0 || this.ascending === this.size) return id
    if (this.#shards === undefined) {
      for (let i = this.ascending; i < this.size; i++) if (this.compare(i, key, start, end) === 0) return i
      return -1
    }
    const hash = (this.#hash = hashOf(key, start, end))
    const { slots, length } = this.#shardOf(hash)
    const mask = length - 1
    for (let at = (hash << 1) & mask, held: number; (held = slots.get(at + 1)) !== 0; at = (at + 2) & mask)
      if (slots.get(at) === hash && this.compare(held - 1, key, start, end) === 0) return held - 1
    return -1
  }

  /** Returns the key's id, adding the key if it is new. Throws program_limit_exceeded above 4 GiB of keys. */
  intern(key: Uint8Array, start: number, end: number): number {
    const id = this.size
    const ascends = this.ascending === id && (id === 0 || this.compare(id - 1, key, start, end) < 0)
    const known = ascends ? -1 : this.find(key, start, end)
    if (known >= 0) return known
    const hash = this.#hash
    this.#append(key, start, end)
    if (ascends) this.#searched = ++this.ascending
    else if (id - this.ascending === maxUnindexed) this.#reindex(1)
    else if (id - this.ascending === maxUnsharded) this.#reindex(shardCount)
    else if (this.#shards !== undefined) {
      this.#index(id, hash)
      if (this.#searched > 0) this.#indexKey(--this.#searched)
    }
    return id
  }

  /** Negative, zero or positive as the key with this id is below, equal to or above the given key. */
  compare(id: number, key: Uint8Array, start: number, end: number): number {
    if (id < this.#headKeys)
      return compareRanges(this.#head, this.#offsets.get(id), this.#offsets.get(id + 1), key, start, end)
    const own = this.view(id)
    return compareRanges(own.bytes, own.start, own.end, key, start, end)
  }

  compareIds(a: number, b: number): number {
    const { bytes, start, end } = this.view(b, secondView)
    return this.compare(a, bytes, start, end)
  }

  /** Tries the last ascending key, the first, and those at the finger, which settle most look-ups of an ordered workload. */
  #search(key: Uint8Array, start: number, end: number): number {
    let high = this.#searched - 1
    const last = high < 0 ? -1 : this.compare(high, key, start, end)
    if (last <= 0) return last === 0 ? high : -1
    if (this.compare(0, key, start, end) > 0) return -1
    for (let low = 0, at = Math.min(this.#finger, --high); low <= high;) {
      const order = this.compare(at, key, start, end)
      if (order === 0) return (this.#finger = at)
      if (order < 0) low = at + 1
      else high = at - 1
      at = order < 0 && at === this.#finger ? low : (low + high) >>> 1
    }
    return -1
  }

  #append(key: Uint8Array, start: number, end: number): void {
    const at = this.#offsets.get(this.size) >>> 0
    const length = at + end - start
    if (length > maxBytes)
      throw new DbError('program_limit_exceeded', 'the transaction writes or locks more than 4 GiB of keys', {
        hint: 'Split the work into smaller transactions.',
      })
    if (this.#pages === undefined && length > this.#head.length) {
      if (this.pager !== undefined && length > knobs.maxUnpagedBytes) this.#pages = new PageList(this.pager)
      else {
        const grown = new Uint8Array(Math.max(1024, 2 * length))
        grown.set(this.#head)
        this.#head = grown
      }
    }
    if (this.#pages !== undefined) this.#pages.write(at, key, start, end)
    else {
      copyBytes(key, start, end, this.#head, at)
      this.#headKeys++
    }
    this.#offsets.set(++this.size, length | 0)
  }

  #shardOf(hash: number): Shard {
    return this.#shards![(hash >>> 24) & (this.#shards!.length - 1)]
  }

  #reindex(shards: number): void {
    this.#shards = Array.from({ length: shards }, () => ({
      slots: IntColumn.sized(this.pager, 256, false),
      length: 256,
      used: 0,
    }))
    for (let id = this.#searched; id < this.size; id++) this.#indexKey(id)
  }

  #indexKey(id: number): void {
    const { bytes, start, end } = this.view(id)
    this.#index(id, hashOf(bytes, start, end))
  }

  #index(id: number, hash: number): void {
    const shard = this.#shardOf(hash)
    if (3 * ++shard.used > shard.length) {
      const { slots, length } = shard
      shard.length *= 2
      shard.slots = IntColumn.sized(
        this.pager,
        shard.length,
        4 * shard.length >= pageBytes && this.#pages !== undefined,
      )
      for (let at = 0; at < length; at += 2) if (slots.get(at + 1) !== 0) place(shard, slots.get(at), slots.get(at + 1))
      slots.free()
    }
    place(shard, hash, id + 1)
  }
}

function place({ slots, length }: Shard, hash: number, value: number): void {
  const mask = length - 1
  let at = (hash << 1) & mask
  while (slots.get(at + 1) !== 0) at = (at + 2) & mask
  slots.set(at, hash)
  slots.set(at + 1, value)
}

/** FNV-1a, with a final mix because slots use the low bits and shards the high ones. */
export function hashOf(key: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ key[i], 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x9e3779b1)
  return hash ^ (hash >>> 15)
}

/** Compares two byte ranges as unsigned bytes. */
export function compareRanges(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const shared = Math.min(aEnd - aStart, bEnd - bStart)
  for (let i = 0; i < shared; i++) {
    const difference = a[aStart + i] - b[bStart + i]
    if (difference !== 0) return difference
  }
  return aEnd - aStart - (bEnd - bStart)
}
