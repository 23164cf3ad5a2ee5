/**
 * The entries of an index that is being made, in flat memory: objects of their own would take the heap of a large table
 * many times over.
 *
 *   slab    │ key length u32 │ tail length u32 │ key │ tail of the row's key │ to a multiple of 4 │ next entry …
 *   words   │ the key's bytes 4 to 11 as two numbers, which decide most comparisons │ place in the slabs │ length that must be unique
 *
 * Not here: what the entries are (indexes.ts, execute/modify/row-writer.ts).
 */
import type { Step } from '../../../base/index.ts'
import { copyBytes } from '../../../encoding/index.ts'
import { compareAt } from '../../../storage/index.ts'
import { GradualSort } from '../../execute/operators/incremental-sort.ts'

const slabBytes = 1 << 20
/** Places are counted in words. */
const slabWords = slabBytes / 4
const perEntry = 4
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
  #sort: GradualSort<number> | undefined

  /** @param unique how many of the key's first bytes no other entry may have; 0: it may be equal to others */
  add(key: Uint8Array, row: Uint8Array, unique: number): void {
    const tail = row.length - storageBytes
    const size = (8 + key.length + tail + 3) & ~3
    if (this.#used + size > slabBytes) {
      const bytes = new Uint8Array(slabBytes)
      this.#slabs.push({ bytes, view: new DataView(bytes.buffer) })
      this.#used = 0
    }
    const { bytes, view } = this.#slabs[this.#slabs.length - 1]
    const at = this.#used
    this.#used += size
    view.setUint32(at, key.length)
    view.setUint32(at + 4, tail)
    copyBytes(key, 0, key.length, bytes, at + 8)
    copyBytes(row, storageBytes, row.length, bytes, at + 8 + key.length)
    const word = this.count++ * perEntry
    if (word === this.#words.length) {
      const grown = new Uint32Array(2 * word)
      grown.set(this.#words)
      this.#words = grown
    }
    this.#words[word] = wordAt(key, storageBytes)
    this.#words[word + 1] = wordAt(key, storageBytes + 4)
    this.#words[word + 2] = (this.#slabs.length - 1) * slabWords + at / 4
    this.#words[word + 3] = unique
  }

  /** END when they are in order, YIELD when the slice is used up. */
  sort(slice: { readonly spent: boolean }): Step {
    this.#sort ??= new GradualSort(
      Array.from({ length: this.count }, (_, i) => i),
      (a, b) => this.#compare(a, b),
    )
    return this.#sort.step(slice)
  }

  /** Copies an entry, by its place in the order: its key, and the tail of its row's key. */
  read(n: number, key: EntryBytes, tail: EntryBytes): void {
    const place = this.#words[this.#sorted(n) * perEntry + 2]
    const { bytes, view } = this.#slabs[Math.floor(place / slabWords)]
    const at = (place % slabWords) * 4
    key.set(bytes, at + 8, view.getUint32(at))
    tail.set(bytes, at + 8 + key.length, view.getUint32(at + 4))
  }

  /** Whether an entry has what no other may have in common with the one before it. */
  repeats(n: number): boolean {
    if (n === 0) return false
    const [before, entry] = [this.#sorted(n - 1) * perEntry, this.#sorted(n) * perEntry]
    const unique = this.#words[entry + 3]
    if (unique === 0 || this.#words[before + 3] !== unique) return false
    return this.#words[entry] === this.#words[before] && this.#order(before, entry, unique) === 0
  }

  #sorted(n: number): number {
    return this.#sort!.rows[n]
  }

  #compare(a: number, b: number): number {
    const words = this.#words
    const [x, y] = [a * perEntry, b * perEntry]
    if (words[x] !== words[y]) return words[x] < words[y] ? -1 : 1
    if (words[x + 1] !== words[y + 1]) return words[x + 1] < words[y + 1] ? -1 : 1
    return this.#order(x, y, Number.POSITIVE_INFINITY)
  }

  /** Compares keys up to a length. */
  #order(x: number, y: number, most: number): number {
    const [a, b] = [this.#words[x + 2], this.#words[y + 2]]
    const left = this.#slabs[Math.floor(a / slabWords)].view
    const right = this.#slabs[Math.floor(b / slabWords)].view
    const [i, j] = [(a % slabWords) * 4, (b % slabWords) * 4]
    const [m, n] = [Math.min(left.getUint32(i), most), Math.min(right.getUint32(j), most)]
    return compareAt(left, i + 8, m, right, j + 8, n)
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

/** Four bytes of a key as a number, zeros behind its end. */
function wordAt(key: Uint8Array, at: number): number {
  return ((key[at] << 24) | (key[at + 1] << 16) | (key[at + 2] << 8) | key[at + 3]) >>> 0
}
