/**
 * An append-only set of byte keys in flat memory. Each key has a dense id, in insertion order.
 *
 *   ids   0 … ascending - 1      keys that arrived in order: binary search, no index
 *         ascending … size - 1   all later keys: open addressing with linear probing
 *
 * The hash index takes the ascending keys over, from the last one down, as fast as later keys arrive.
 *
 * A large hash index is sharded, and many keys are copied gradually, so that no single resize blocks the event loop.
 */
import { DbError } from '../../base/index.ts'
import { copyBytes } from '../../encoding/index.ts'
import { growInts, noInts } from './columns.ts'

/** Up to this many unordered keys are searched one by one. */
const maxUnindexed = 16
const maxUnsharded = 8192
const shardCount = 256
const maxBytes = 2 ** 30
/** Longer `bytes` are copied to their successor while their last eighth fills. */
const maxCopiedBytes = 1 << 20

interface Shard {
  /** Pairs of hash and id + 1. An id of 0 marks a free slot. */
  slots: Int32Array
  used: number
}

export class KeyTable {
  size = 0
  /** The number of leading keys that are in ascending order. */
  ascending = 0
  /** All keys, end to end. Replaced when it grows. */
  bytes: Uint8Array = new Uint8Array(64)
  #successor: Uint8Array | undefined
  /** The leading bytes that `#successor` has. */
  #copied = 0
  #offsets = noInts
  #shards: Shard[] | undefined
  /** The number of leading keys that the shards lack. Invariant: at most `ascending`. */
  #searched = 0
  /** Of the key that `find` last looked up in the shards. */
  #hash = 0

  start(id: number): number {
    return this.#offsets[id]
  }

  end(id: number): number {
    return this.#offsets[id + 1]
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
    const { slots } = this.#shardOf(hash)
    const mask = slots.length - 1
    for (let at = (hash << 1) & mask; slots[at + 1] !== 0; at = (at + 2) & mask)
      if (slots[at] === hash && this.compare(slots[at + 1] - 1, key, start, end) === 0) return slots[at + 1] - 1
    return -1
  }

  /** Returns the key's id, adding the key if it is new. Throws program_limit_exceeded above 1 GiB of keys. */
  intern(key: Uint8Array, start: number, end: number): number {
    const id = this.size
    const ascends = this.ascending === id && (id === 0 || this.compare(id - 1, key, start, end) < 0)
    const known = ascends ? -1 : this.find(key, start, end)
    if (known >= 0) return known
    const hash = this.#hash
    this.#offsets = growInts(this.#offsets, id + 2)
    const at = this.#offsets[id]
    if (at + end - start > this.bytes.length) this.#growBytes(at + end - start)
    else if (at > maxCopiedBytes) this.#copyAhead(at)
    copyBytes(key, start, end, this.bytes, at)
    this.#offsets[++this.size] = at + end - start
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
    return compareRanges(this.bytes, this.#offsets[id], this.#offsets[id + 1], key, start, end)
  }

  compareIds(a: number, b: number): number {
    return this.compare(a, this.bytes, this.#offsets[b], this.#offsets[b + 1])
  }

  /** Starts at the last ascending key and the first, which settle most look-ups of an ordered workload. */
  #search(key: Uint8Array, start: number, end: number): number {
    for (let low = 0, high = this.#searched - 1, at = high; low <= high; at = (low + high) >>> 1) {
      const order = this.compare(at, key, start, end)
      if (order === 0) return at
      if (order < 0) low = at + 1
      else if (at === this.#searched - 1 && this.compare(0, key, start, end) > 0) break
      else high = at - 1
    }
    return -1
  }

  #growBytes(length: number): void {
    if (length > maxBytes)
      throw new DbError('program_limit_exceeded', 'the transaction writes or locks more than 1 GiB of keys', {
        hint: 'Split the work into smaller transactions.',
      })
    if (this.#successor === undefined || this.#successor.length < length) this.#startSuccessor(length)
    this.#copyTo(this.bytes.length)
    this.bytes = this.#successor!
    this.#successor = undefined
  }

  #startSuccessor(length: number): void {
    this.#successor = new Uint8Array(Math.min(maxBytes, Math.max(1024, 2 * length)))
    this.#copied = 0
  }

  #copyAhead(used: number): void {
    const { length } = this.bytes
    const due = length - 8 * (length - used)
    if (due <= 0 || length === maxBytes) return
    if (this.#successor === undefined) this.#startSuccessor(length)
    if (due - this.#copied > maxCopiedBytes / 16) this.#copyTo(due)
  }

  #copyTo(end: number): void {
    this.#successor!.set(this.bytes.subarray(this.#copied, end), this.#copied)
    this.#copied = end
  }

  #shardOf(hash: number): Shard {
    return this.#shards![(hash >>> 24) & (this.#shards!.length - 1)]
  }

  #reindex(shards: number): void {
    this.#shards = Array.from({ length: shards }, () => ({ slots: new Int32Array(256), used: 0 }))
    for (let id = this.#searched; id < this.size; id++) this.#indexKey(id)
  }

  #indexKey(id: number): void {
    this.#index(id, hashOf(this.bytes, this.start(id), this.end(id)))
  }

  #index(id: number, hash: number): void {
    const shard = this.#shardOf(hash)
    if (3 * ++shard.used > shard.slots.length) {
      const old = shard.slots
      shard.slots = new Int32Array(2 * old.length)
      for (let at = 0; at < old.length; at += 2) if (old[at + 1] !== 0) place(shard.slots, old[at], old[at + 1])
    }
    place(shard.slots, hash, id + 1)
  }
}

function place(slots: Int32Array, hash: number, value: number): void {
  const mask = slots.length - 1
  let at = (hash << 1) & mask
  while (slots[at + 1] !== 0) at = (at + 2) & mask
  slots[at] = hash
  slots[at + 1] = value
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
