/** Numbers byte strings from 0, in the order in which they first come. */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { withRoom } from './column-store.ts'

/** Estimate: a table of up to this many keys is emptied and used again, since allocating its arrays would double a short statement's time. */
export const maxKeptKeys = 32

/** Estimate: more slots than these do not stay in the processor's cache. */
export const maxCachedSlots = 1 << 15
/** Keeps the compiler from removing reads that only warm the cache. */
export const touched = new Int32Array(1)

export class StringTable {
  count = 0
  readonly #text = new ByteWriter(512)
  /** String n ends at `ends[n + 1]`. */
  #ends = new Int32Array(maxKeptKeys + 2)
  /** Pairs of a hash and a number + 1, by open addressing. At most half are used. */
  #slots = new Int32Array(4 * maxKeptKeys)

  /** About how much memory it takes. */
  get size(): number {
    return this.#text.length + 28 * this.count
  }

  /** Returns false if it has grown, and is better dropped. */
  clear(): boolean {
    if (this.count > maxKeptKeys || this.#text.length > 512) return false
    this.count = this.#text.length = 0
    this.#slots.fill(0)
    return true
  }

  /** Reads the slots of these hashes in one pass, so that the processor waits for several at once. */
  prefetch(hashes: Int32Array, count: number): void {
    const slots = this.#slots
    const mask = slots.length - 2
    if (slots.length > maxCachedSlots) for (let i = 0; i < count; i++) touched[0] ^= slots[(hashes[i] << 1) & mask]
  }

  /** Returns -1 for an unknown string, unless it `adds` it. */
  numberOf(slab: Slab, start: number, end: number, adds: boolean, hash = hashOf(slab, start, end)): number {
    const { view } = slab
    const slots = this.#slots
    const mask = slots.length - 2
    let at = (hash << 1) & mask
    for (; slots[at + 1] !== 0; at = (at + 2) & mask)
      if (slots[at] === hash && this.#equals(slots[at + 1] - 1, view, start, end)) return slots[at + 1] - 1
    if (!adds) return -1
    this.#text.words(slab, start, end)
    slots[at] = hash
    slots[at + 1] = ++this.count
    if (this.count === this.#ends.length) this.#ends = withRoom(this.#ends, this.count + 1)
    this.#ends[this.count] = this.#text.length
    if (4 * this.count > slots.length) this.#grow()
    return this.count - 1
  }

  #equals(number: number, view: DataView, start: number, end: number): boolean {
    const from = this.#ends[number]
    return this.#ends[number + 1] - from === end - start && sameBytes(view, start, end, this.#text.slab.view, from)
  }

  #grow(): void {
    const old = this.#slots
    const slots = (this.#slots = new Int32Array((old.length < 1 << 16 ? 4 : 2) * old.length))
    const mask = slots.length - 2
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue
      let at = (old[from] << 1) & mask
      while (slots[at + 1] !== 0) at = (at + 2) & mask
      slots[at] = old[from]
      slots[at + 1] = old[from + 1]
    }
  }
}

export function hashOf({ bytes, view }: Slab, start: number, end: number): number {
  let hash = end - start
  let i = start
  for (; i + 4 <= end; i += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(i, true), 0x9e3779b1)
  for (; i < end; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ bytes[i], 0x9e3779b1)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return hash ^ (hash >>> 15)
}

/** Compares a range with one of the same length. */
export function sameBytes(view: DataView, start: number, end: number, other: DataView, from: number): boolean {
  let i = start
  for (; i + 4 <= end; i += 4, from += 4) if (view.getInt32(i) !== other.getInt32(from)) return false
  for (; i < end; i++, from++) if (view.getUint8(i) !== other.getUint8(from)) return false
  return true
}
