/**
 * The hash table of joins, groups, DISTINCT, set operations and lists. It numbers distinct keys from 0, in the order in which
 * they first come. NULL equals NULL.
 */
import { knobs } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Arena, zeros } from './arena.ts'
import { withRoom } from './column-store.ts'
import { KeyCodes, nullCode, stringHashes, stringOf } from './key-codes.ts'
import { maxCachedSlots, maxKeptKeys, touched } from './string-table.ts'
import { takeIntegers, type Vector } from './vector.ts'

/** The codes of a batch's keys, row by row, and the same memory as words. */
let codes = new Float64Array(4 * batchCapacity)
let words = new Int32Array(codes.buffer)

/** Estimate: a sealed table addresses keys directly if they take no more words each than this, and filters by a bitmap up to 32 times as sparse. */
const maxWordsPerKey = 16
/** Estimate: so many words cost nothing beside a long batch, however few the keys are. */
const freeWords = 4096
/** Estimate: a batch of this length is likely to be followed by more. */
const longBatch = 256

/** Limit: small tables that a thread keeps for later statements, for each width up to the second. Each takes about 2 KiB a column. */
const [maxSpareTables, maxSpareWidth] = [8, 4]
const spare: KeyTable[][] = []

const noIntegers = new Int32Array(0)

export class KeyTable {
  count = 0
  readonly #width: number
  readonly #columns: readonly KeyCodes[]
  /** The codes of key n begin at n × width. */
  #keys: Float64Array
  /** A number + 1 in each used slot. At most half are used. */
  #slots = new Int32Array(2 * maxKeptKeys)
  #shift = Math.clz32(2 * maxKeptKeys - 1)
  /** The keys that are in the slots. Single keys that ascend are numbered without them. */
  #hashed = 0
  /** Of a single key column: a number + 1 by the number of its string. Such keys are in no slot, because they have been hashed once. */
  #byString = noIntegers
  #isSealed = false
  /** The count when the arrays below were built. Before `seal` they may lack keys, and only spare `insert` most of its searches. */
  #addressedKeys = 0
  /** For the integers of one key column from `#least` on: a bit for each, and if they are dense a number + 1. */
  #bitmap = noIntegers
  #direct = noIntegers
  #least = 0
  #sealedColumn = 0

  constructor(width: number) {
    this.#width = width
    this.#keys = new Float64Array(maxKeptKeys * width)
    this.#columns = Array.from({ length: width }, () => new KeyCodes())
    reserveCodes(width)
  }

  /** Returns an empty table. `release` it when it is no longer needed. */
  static take(width: number): KeyTable {
    return spare[width]?.pop() ?? new KeyTable(width)
  }

  release(): void {
    const tables = (spare[this.#width] ??= [])
    if (this.#keys.length > maxKeptKeys * this.#width || this.#slots.length > 2 * maxKeptKeys) return
    if (this.#width > maxSpareWidth || tables.length === maxSpareTables) return
    this.count = this.#hashed = this.#addressedKeys = this.#sealedColumn = 0
    this.#isSealed = false
    this.#slots.fill(0)
    if (this.#byString.length > 2 * maxKeptKeys) this.#byString = noIntegers
    else this.#byString.fill(0)
    this.#direct = this.#bitmap = noIntegers
    for (const column of this.#columns) column.clear()
    tables.push(this)
  }

  /** About how much memory it takes. */
  get size(): number {
    let size = (12 * this.#width + 12) * this.count + 4 * (this.#direct.length + this.#bitmap.length)
    for (const column of this.#columns) size += column.size
    return size
  }

  /** Returns each row's number. New keys are added. */
  insert(keys: readonly Vector[], types: readonly Type[], count: number, arena: Arena): Int32Array {
    if (this.#width === 0) {
      this.count = 1
      return zeros
    }
    const combined = combinations(keys, count, arena, true)
    if (combined !== undefined) {
      const numbers = this.insert(combined.keys, types, combined.keys[0].count, arena)
      return takeIntegers(numbers, combined.codes, count, arena)
    }
    const [key] = keys
    if (this.#width > 1 || this.#hashed < knobs.minDenseGroups || key.kind !== 'number' || key.nulls !== undefined)
      return this.#insertCodes(keys, types, count, arena)
    if (this.count >= 2 * this.#addressedKeys) this.#address()
    if (this.#direct.length === 0) return this.#insertCodes(keys, types, count, arena)
    const [out, rows] = [arena.integers(), arena.integers()]
    this.#findDirectly(key.numbers, count, out)
    let missing = 0
    for (let i = 0; i < count; i++) if (out[i] < 0) rows[missing++] = i
    if (missing === 0) return out
    const numbers = this.#insertCodes([key.take(rows, missing, arena)], types, missing, arena)
    for (let i = 0; i < missing; i++) {
      const at = key.numbers[rows[i]] - this.#least
      out[rows[i]] = numbers[i]
      if (at >>> 0 === at && at < this.#direct.length) this.#direct[at] = numbers[i] + 1
    }
    return out
  }

  #insertCodes(keys: readonly Vector[], types: readonly Type[], count: number, arena: Arena): Int32Array {
    this.#encode(keys, types, true, arena)
    this.#keys = withRoom(this.#keys, (this.count + count) * this.#width)
    const out = arena.integers()
    if (this.#hashed === 0 && this.#width === 1 && this.#appendAscending(count, out)) return out
    this.#hashAll(count)
    this.#search(count, out, true)
    return out
  }

  /** Numbers the codes, unless one is below its predecessor. A table that is read in key order then needs no hashing. */
  #appendAscending(count: number, out: Int32Array): boolean {
    const keys = this.#keys
    const own = codes
    let last = this.count - 1
    let before = last < 0 ? Number.NEGATIVE_INFINITY : keys[last]
    for (let i = 0; i < count; i++) {
      const code = own[i]
      if (code < before) return false
      last += +(code > before)
      keys[last] = before = code
      out[i] = last
    }
    this.count = last + 1
    return true
  }

  /** Returns each row's number, or -1. */
  find(keys: readonly Vector[], types: readonly Type[], count: number, arena: Arena): Int32Array {
    if (this.#width === 0) return arena.integers().fill(this.count - 1, 0, count)
    const combined = combinations(keys, count, arena, false)
    if (combined !== undefined)
      return takeIntegers(this.find(combined.keys, types, combined.keys[0].count, arena), combined.codes, count, arena)
    const out = arena.integers()
    const numbers = this.#addressed(keys)
    if (numbers !== undefined && this.#direct.length > 0) this.#findDirectly(numbers, count, out)
    else {
      this.#hashAll(0)
      this.#encode(keys, types, false, arena)
      this.#search(count, out, false)
    }
    return out
  }

  /** Writes the rows whose keys the bitmap does not rule out, and returns their count. Returns -1 without a bitmap. */
  candidates(keys: readonly Vector[], rows: Int32Array): number {
    const numbers = this.#width === 0 ? undefined : this.#addressed(keys)
    if (numbers === undefined) return -1
    const [bitmap, least, { count }] = [this.#bitmap, this.#least, keys[0]]
    let found = 0
    for (let i = 0; i < count; i++) {
      const at = (numbers[i] - least) | 0
      rows[found] = i
      if (at >>> 5 < bitmap.length) found += (bitmap[at >>> 5] >>> at) & 1
    }
    return found
  }

  /** Returns the integers of the column that the bitmap is for. */
  #addressed(keys: readonly Vector[]): Float64Array | undefined {
    if (!this.#isSealed) return undefined
    if (this.#addressedKeys !== this.count) {
      if (keys[0].count < longBatch && this.count <= maxKeptKeys) return undefined
      this.#address()
    }
    const { kind, nulls, numbers } = keys[this.#sealedColumn]
    return this.#bitmap.length > 0 && kind === 'number' && nulls === undefined ? numbers : undefined
  }

  /** As `find`, for one row. */
  findOne(values: readonly Value[], types: readonly Type[]): number {
    this.#hashAll(0)
    for (let k = 0; k < values.length; k++) codes[k] = this.#columns[k].codeOf(values[k], types[k], false)
    if (this.#width === 1 && codes[0] > nullCode) return (this.#byString[stringOf(codes[0])] ?? 0) - 1
    return this.#width === 0 ? this.count - 1 : this.#slots[this.#slotOf(0)] - 1
  }

  hasNull(number: number): boolean {
    for (let k = 0; k < this.#width; k++) if (this.#keys[number * this.#width + k] === nullCode) return true
    return false
  }

  /** Speeds up `find` once all keys are there. */
  seal(): void {
    this.#isSealed = true
    this.#addressedKeys = 0
  }

  #address(): void {
    this.#addressedKeys = this.count
    this.#direct = this.#bitmap = noIntegers
    const [keys, width, room] = [this.#keys, this.#width, maxWordsPerKey * this.count + freeWords]
    // Of several columns, the one whose values lie furthest apart is likely to reject most.
    let range = width === 1 ? 0 : this.count
    let hasColumn = false
    for (let k = 0; k < width; k++) {
      const [least, most] = this.#boundsOf(k)
      if (!(most - least >= range && most - least < Math.min(32 * room, 2 ** 30))) continue
      range = most - least + 1
      this.#least = least
      this.#sealedColumn = k
      hasColumn = true
    }
    if (!hasColumn) return
    const isDirect = width === 1 && range <= room
    if (!isDirect && !this.#isSealed) return
    if (isDirect) this.#direct = new Int32Array(range)
    this.#bitmap = new Int32Array(Math.ceil(range / 32))
    for (let n = 0; n < this.count; n++) {
      const code = keys[n * width + this.#sealedColumn]
      const at = code - this.#least
      if (code === nullCode) continue
      if (isDirect) this.#direct[at] = n + 1
      this.#bitmap[at >> 5] |= 1 << at
    }
  }

  /** Returns NaN unless the column has only integers and NULLs. */
  #boundsOf(column: number): [least: number, most: number] {
    let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
    for (let n = 0; n < this.count; n++) {
      const code = this.#keys[n * this.#width + column]
      if (code === nullCode) continue
      if (!Number.isSafeInteger(code)) return [Number.NaN, Number.NaN]
      least = Math.min(least, code)
      most = Math.max(most, code)
    }
    return [least, most]
  }

  #encode(keys: readonly Vector[], types: readonly Type[], adds: boolean, arena: Arena): void {
    for (let k = 0; k < keys.length; k++) this.#columns[k].encode(keys[k], types[k], adds, codes, k, keys.length, arena)
  }

  #findDirectly(numbers: Float64Array, count: number, out: Int32Array): void {
    const [direct, least] = [this.#direct, this.#least]
    for (let i = 0; i < count; i++) {
      const at = (numbers[i] - least) | 0
      out[i] = at >>> 0 < direct.length && at + least === numbers[i] ? direct[at] - 1 : -1
    }
  }

  #search(count: number, out: Int32Array, adds: boolean): void {
    const width = this.#width
    const keys = this.#keys
    const slots = this.#slots
    const own = codes
    const shift = this.#shift
    const mask = slots.length - 1
    const byString = this.#byString
    let size = this.count
    // A pass of its own lets the processor wait for several slots at once.
    for (let i = 0; i < count; i++)
      out[i] = width === 1 && own[i] > nullCode ? 0 : hashOf(own, words, i * width, width) >>> shift
    if (slots.length > maxCachedSlots) for (let i = 0; i < count; i++) touched[0] ^= slots[out[i]]
    for (let i = 0, from = 0; i < count; i++, from += width) {
      const first = own[from]
      if (width === 1 && first > nullCode) {
        const string = stringOf(first)
        if (adds && byString[string] === 0) {
          keys[size] = first
          byString[string] = ++size
        }
        out[i] = byString[string] - 1
        continue
      }
      let at = out[i]
      let number = slots[at] - 1
      for (; number >= 0; number = slots[(at = (at + 1) & mask)] - 1) {
        if (keys[number * width] !== first) continue
        let k = 1
        while (k < width && keys[number * width + k] === own[from + k]) k++
        if (k === width) break
      }
      if (number < 0 && adds) {
        for (let k = 0; k < width; k++) keys[size * width + k] = own[from + k]
        number = size++
        slots[at] = size
      }
      out[i] = number
    }
    this.count = this.#hashed = size
  }

  /** Returns the slot of the key that begins at `codes[from]`, or the free one that it would take. */
  #slotOf(from: number): number {
    const width = this.#width
    const keys = this.#keys
    const slots = this.#slots
    const own = codes
    for (let at = hashOf(own, words, from, width) >>> this.#shift; ; at = (at + 1) & (slots.length - 1)) {
      const start = (slots[at] - 1) * width
      if (start < 0) return at
      let k = 0
      while (k < width && keys[start + k] === own[from + k]) k++
      if (k === width) return at
    }
  }

  /** Puts all keys into the slots, and leaves free ones for `more`. */
  #hashAll(more: number): void {
    const count = this.count + more
    if (2 * count > this.#slots.length) {
      this.#shift = Math.clz32((count < 1 << 16 ? 4 : 2) * count - 1)
      this.#slots = new Int32Array(2 ** (32 - this.#shift))
      this.#hashed = 0
    }
    if (this.#width === 1) this.#byString = withRoom(this.#byString, this.#columns[0].stringCount)
    if (this.#hashed === this.count) return
    const slots = this.#slots
    const own = new Int32Array(this.#keys.buffer)
    for (let n = 0; n < this.count; n++) {
      if (this.#width === 1 && this.#keys[n] > nullCode) {
        this.#byString[stringOf(this.#keys[n])] = n + 1
        continue
      }
      let at = hashOf(this.#keys, own, n * this.#width, this.#width) >>> this.#shift
      while (slots[at] !== 0) at = (at + 1) & (slots.length - 1)
      slots[at] = n + 1
    }
    this.#hashed = this.count
  }
}

function reserveCodes(width: number): void {
  if (codes.length < width * batchCapacity)
    words = new Int32Array((codes = new Float64Array(width * batchCapacity)).buffer)
}

const hashedCodes = new KeyCodes(stringHashes)

/** Returns a hash of each row's key. Equal keys have equal hashes in every representation, and the bits say nothing about a table's slot. */
export function hashKeys(keys: readonly Vector[], types: readonly Type[], count: number, arena: Arena): Int32Array {
  const width = keys.length
  reserveCodes(width)
  for (let k = 0; k < width; k++) hashedCodes.encode(keys[k], types[k], false, codes, k, width, arena)
  const out = arena.integers()
  for (let i = 0; i < count; i++) {
    let hash = hashOf(codes, words, i * width, width)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    out[i] = hash ^ (hash >>> 16)
  }
  return out
}

/** Multiplying by the golden ratio spreads consecutive integers without collisions. @param words the same memory as `codes` */
function hashOf(codes: Float64Array, words: Int32Array, from: number, width: number): number {
  let hash = 0
  for (let at = from; at < from + width; at++) {
    const code = codes[at] >= nullCode ? codes[at] / nullCode : codes[at]
    let word = code | 0
    if (word !== code) {
      word = words[2 * at + 1] ^ Math.imul(words[2 * at] ^ (words[2 * at] >>> 16), 0x85ebca6b)
      word = Math.imul(word ^ (word >>> 15), 0xc2b2ae35)
    }
    hash = Math.imul((hash ^ (hash >>> 15)) + word, 0x9e3779b1)
  }
  return hash
}

/** Returns the distinct rows of keys that all have small dictionaries, and each row's position among them. `isOrdered`: in the order of their first rows. */
function combinations(
  keys: readonly Vector[],
  count: number,
  arena: Arena,
  isOrdered: boolean,
): { keys: Vector[]; codes: Int32Array } | undefined {
  let size = 1
  for (const { entries } of keys) size *= entries?.count ?? count
  if (4 * size > count) return undefined
  if (keys.length === 1 && !isOrdered) return { keys: [keys[0].entries!], codes: keys[0].codes }
  const [own, places, rows] = [arena.integers().fill(0, 0, count), arena.integers().fill(-1, 0, size), arena.integers()]
  for (const { entries, codes } of keys)
    for (let i = 0, base = entries!.count; i < count; i++) own[i] = own[i] * base + codes[i]
  let found = 0
  for (let i = 0; i < count; i++) {
    if (places[own[i]] < 0) rows[(places[own[i]] = found++)] = i
    own[i] = places[own[i]]
  }
  return { keys: keys.map((key) => key.take(rows, found, arena)), codes: own }
}

/** Returns the first row of each key that `insert` has just added, after the `known` ones. */
export function firstRows(numbers: Int32Array, count: number, known: number, arena: Arena): Int32Array {
  const rows = arena.integers()
  for (let i = 0, next = known; i < count; i++) if (numbers[i] === next) rows[next++ - known] = i
  return rows
}
