/**
 * The entries of an index that is being made, in flat memory: objects of their own would take the heap of a large table
 * many times over.
 *
 *   slab    │ key length u16 │ tail length u16 │ key │ tail of the row's key │ to a multiple of 4 │ next entry …
 *           The tail is left out if the key ends with it, which the high bit of its length says.
 *   words   │ place in the slabs │ length that must be unique │ next entry …
 *
 * The sort abbreviates a key to the first six of its bytes that are not the same in all keys.
 *
 * Not here: what the entries are (indexes.ts, execute/modify/row-writer.ts).
 */

import type { Step } from '../../../base/index.ts'
import { copyBytes } from '../../../encoding/index.ts'
import { compareAt } from '../../../storage/index.ts'
import { requireKeyLength } from '../../../transaction/index.ts'
import { KeySort } from '../../execute/operators/incremental-sort.ts'

const slabBytes = 1 << 20
/** Places are counted in words. */
const slabWords = slabBytes / 4
const perEntry = 2
const headerBytes = 4
const sharedTail = 0x8000
const abbreviatedBytes = 6
/** Differences are looked for in this many bytes of each key. */
const watchedBytes = 48
/** Keys begin with the id of their storage. */
const storageBytes = 4

interface Slab {
  readonly bytes: Uint8Array
  readonly view: DataView
}

export class IndexEntries {
  #slabs: Slab[] = []
  #used = slabBytes
  #words = new Uint32Array(1024 * perEntry)
  count = 0
  /** The first key, padded with zeros, and for each of its bytes the bits in which another key differs. */
  readonly #first = new Uint8Array(watchedBytes)
  readonly #differences = new Uint8Array(watchedBytes)
  #longest = 0
  #sort: KeySort | undefined

  /** @param unique how many of the key's first bytes no other entry may have; 0: it may be equal to others */
  add(key: Uint8Array, row: Uint8Array, unique: number): void {
    requireKeyLength(key.length)
    const tail = row.length - storageBytes
    const isShared = endsWith(key, row, tail)
    const size = (headerBytes + key.length + (isShared ? 0 : tail) + 3) & ~3
    if (this.#used + size > slabBytes) {
      const bytes = new Uint8Array(slabBytes)
      this.#slabs.push({ bytes, view: new DataView(bytes.buffer) })
      this.#used = 0
    }
    const { bytes, view } = this.#slabs[this.#slabs.length - 1]
    const at = this.#used
    this.#used += size
    view.setUint16(at, key.length)
    view.setUint16(at + 2, isShared ? tail | sharedTail : tail)
    copyBytes(key, 0, key.length, bytes, at + headerBytes)
    if (!isShared) copyBytes(row, storageBytes, row.length, bytes, at + headerBytes + key.length)
    const word = this.count++ * perEntry
    if (word === this.#words.length) {
      const grown = new Uint32Array(2 * word)
      grown.set(this.#words)
      this.#words = grown
    }
    this.#words[word] = (this.#slabs.length - 1) * slabWords + at / 4
    this.#words[word + 1] = unique
    if (word === 0) this.#first.set(key.subarray(0, watchedBytes))
    this.#longest = Math.min(watchedBytes, Math.max(this.#longest, key.length))
    for (let i = storageBytes; i < this.#longest; i++)
      this.#differences[i] |= this.#first[i] ^ (i < key.length ? key[i] : 0)
  }

  /** END when they are in order, YIELD when the slice is used up. */
  sort(slice: { readonly spent: boolean }): Step {
    if (this.#sort === undefined) {
      const positions = [...this.#differences.keys()]
        .filter((i) => this.#differences[i] !== 0)
        .slice(0, abbreviatedBytes)
      this.#sort = new KeySort(
        this.count,
        (entry) => this.#abbreviate(entry, positions),
        (a, b) => this.#order(a * perEntry, b * perEntry, slabBytes),
      )
    }
    return this.#sort.step(slice)
  }

  /** Copies an entry, by its place in the order: its key, and the tail of its row's key. */
  read(n: number, key: EntryBytes, tail: EntryBytes): void {
    const place = this.#words[this.#sorted(n) * perEntry]
    const { bytes, view } = this.#slabs[Math.floor(place / slabWords)]
    const at = (place % slabWords) * 4
    key.set(bytes, at + headerBytes, view.getUint16(at))
    const stored = view.getUint16(at + 2)
    const length = stored & ~sharedTail
    tail.set(bytes, at + headerBytes + key.length - (stored === length ? 0 : length), length)
  }

  /** Whether an entry has what no other may have in common with the one before it. */
  repeats(n: number): boolean {
    if (n === 0) return false
    const before = this.#sorted(n - 1) * perEntry
    const entry = this.#sorted(n) * perEntry
    const unique = this.#words[entry + 1]
    if (unique === 0 || this.#words[before + 1] !== unique) return false
    return this.#order(before, entry, unique) === 0
  }

  #sorted(n: number): number {
    return this.#sort!.order[n]
  }

  #abbreviate(entry: number, positions: readonly number[]): number {
    const place = this.#words[entry * perEntry]
    const { bytes, view } = this.#slabs[Math.floor(place / slabWords)]
    const at = (place % slabWords) * 4
    const length = view.getUint16(at)
    let key = 0
    for (const position of positions) key = key * 256 + (position < length ? bytes[at + headerBytes + position] : 0)
    return key
  }

  /** Compares keys up to a length. */
  #order(x: number, y: number, most: number): number {
    const a = this.#words[x]
    const b = this.#words[y]
    const left = this.#slabs[Math.floor(a / slabWords)].view
    const right = this.#slabs[Math.floor(b / slabWords)].view
    const i = (a % slabWords) * 4
    const j = (b % slabWords) * 4
    return compareAt(
      left,
      i + headerBytes,
      Math.min(left.getUint16(i), most),
      right,
      j + headerBytes,
      Math.min(right.getUint16(j), most),
    )
  }
}

/** Bytes that are filled again and again. */
export class EntryBytes {
  bytes = new Uint8Array(256)
  length = 0

  set(from: Uint8Array, start: number, length: number): void {
    if (length > this.bytes.length) this.bytes = new Uint8Array(2 * length)
    copyBytes(from, start, start + length, this.bytes, 0)
    this.length = length
  }
}

function endsWith(key: Uint8Array, row: Uint8Array, length: number): boolean {
  for (let i = 1; i <= length; i++) if (key[key.length - i] !== row[row.length - i]) return false
  return true
}
