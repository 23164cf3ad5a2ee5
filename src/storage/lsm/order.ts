/**
 * Comparing keys where they lie: four bytes at a time through a DataView, no views cut out, nothing allocated.
 *
 * Not here: keys as values of their own (../key-order.ts).
 */
import { knobs } from '../../base/index.ts'
import { hashKey } from './hash.ts'

/** Negative, zero or positive as a's key sorts before, with or after b's. Both are known to agree up to `from`. */
export function compareAt(
  a: DataView,
  aStart: number,
  aLength: number,
  b: DataView,
  bStart: number,
  bLength: number,
  from: number = 0,
): number {
  const common = aLength < bLength ? aLength : bLength
  let i = from
  for (; i + 4 <= common; i += 4) {
    const x = a.getUint32(aStart + i)
    const y = b.getUint32(bStart + i)
    if (x !== y) return x < y ? -1 : 1
  }
  for (; i < common; i++) {
    const difference = a.getUint8(aStart + i) - b.getUint8(bStart + i)
    if (difference !== 0) return difference
  }
  return aLength - bLength
}

/** How many leading bytes two keys share. */
export function commonPrefix(
  a: DataView,
  aStart: number,
  aLength: number,
  b: DataView,
  bStart: number,
  bLength: number,
): number {
  const common = aLength < bLength ? aLength : bLength
  let i = 0
  while (i + 4 <= common && a.getUint32(aStart + i) === b.getUint32(bStart + i)) i += 4
  while (i < common && a.getUint8(aStart + i) === b.getUint8(bStart + i)) i++
  return i
}

/** The four bytes of a key behind a prefix as a number, padded with zeros: keys with different words sort as these do. */
export function keyWord(view: DataView, start: number, length: number, prefix: number): number {
  const left = length - prefix
  if (left >= 4) return view.getUint32(start + prefix)
  let word = 0
  for (let i = 0; i < 4; i++) word = (word << 8) | (i < left ? view.getUint8(start + prefix + i) : 0)
  return word >>> 0
}

const chunkBytes = 16_384
let chunk = new ArrayBuffer(0)
let chunkUsed = 0

/** Returns a zeroed array within a shared buffer. A buffer of its own would cost more than a short scan. */
export function smallArray<T>(
  kind: { new (buffer: ArrayBuffer, offset: number, length: number): T; readonly BYTES_PER_ELEMENT: number },
  length: number,
): T {
  const bytes = (length * kind.BYTES_PER_ELEMENT + 7) & ~7
  if (chunkUsed + bytes > chunk.byteLength) {
    chunk = new ArrayBuffer(Math.max(bytes, chunkBytes))
    chunkUsed = 0
  }
  chunkUsed += bytes
  return new kind(chunk, chunkUsed - bytes, length)
}

/** A key to look for, copied once to where it can be compared quickly; one instance serves many searches. */
export class SearchKey {
  bytes: Uint8Array = smallArray(Uint8Array, 64)
  view: DataView = new DataView(this.bytes.buffer, this.bytes.byteOffset, 64)
  length = 0
  #hash = 0
  #isHashed = false

  /** As a signed integer, which V8 need not box. */
  get hash(): number {
    if (!this.#isHashed) this.#hash = hashKey(this.view, 0, this.length) | 0
    this.#isHashed = true
    return this.#hash
  }

  set(key: Uint8Array): void {
    this.setRange(key, 0, key.length)
  }

  setRange(from: Uint8Array, start: number, length: number): void {
    // Longer ones than any that is stored are looked for, too.
    if (length > this.bytes.length) {
      this.bytes = new Uint8Array(2 * length)
      this.view = new DataView(this.bytes.buffer)
    }
    const { bytes } = this
    if (length <= 64) for (let i = 0; i < length; i++) bytes[i] = from[start + i]
    else bytes.set(from.subarray(start, start + length))
    this.length = length
    this.#isHashed = false
  }
}

/** A key that is compared with often: its bytes seen through a DataView. */
export interface BoundView {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly length: number
}

export function compareBounds(a: BoundView, b: BoundView): number {
  return compareAt(a.view, 0, a.length, b.view, 0, b.length)
}

const idleKeys: SearchKey[] = []

/** Returns a copy of the key in a recycled object, whose `bytes` may be longer. Typed arrays are slow to allocate. */
export function borrowKey(key: Uint8Array): SearchKey {
  const copy = idleKeys.pop() ?? new SearchKey()
  copy.set(key)
  return copy
}

export function returnKey(key: SearchKey | undefined): void {
  if (key !== undefined && idleKeys.length < knobs.maxPooledKeys) idleKeys.push(key)
}

export function boundView(key: Uint8Array): BoundView {
  const own = smallArray(Uint8Array, key.length)
  own.set(key)
  return { bytes: own, view: new DataView(own.buffer, own.byteOffset, own.length), length: own.length }
}

/** Returns the index of the first of disjoint, sorted ranges that ends after the key, or their number. */
export function firstEndingAfter(
  ranges: readonly { readonly end: BoundView }[],
  key: DataView,
  keyStart: number,
  keyLength: number,
): number {
  let low = 0
  let high = ranges.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const { end } = ranges[middle]
    if (compareAt(end.view, 0, end.length, key, keyStart, keyLength) <= 0) low = middle + 1
    else high = middle
  }
  return low
}
