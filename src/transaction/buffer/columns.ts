/**
 * Growable arrays of numbers, outside the JavaScript heap. They are typed arrays at every size, because a store that also
 * sees plain arrays is many times slower. Small ones are carved from a shared buffer, which is cheaper than allocating.
 */
export const noInts = new Int32Array(0)
export const noFloats = new Float64Array(0)

const maxSharedBytes = 1024
const sharedBytes = 32 * 1024
let shared = new ArrayBuffer(sharedBytes)
let sharedAt = 0

/** Large arrays grow slowly: V8 counts their unused space against its memory limit, and collects more often. */
function capacityFor(length: number): number {
  return length < 1 << 20 ? 2 * Math.max(12, length) : length + (length >> 2)
}

/** Returns the offset of unused, zeroed bytes in `shared`. */
function carve(bytes: number): number {
  if (sharedAt + bytes > sharedBytes) {
    shared = new ArrayBuffer(sharedBytes)
    sharedAt = 0
  }
  sharedAt += bytes
  return sharedAt - bytes
}

/** Returns the column, or a larger copy, with space for `length` numbers. New places are 0. */
export function growInts(column: Int32Array<ArrayBuffer>, length: number): Int32Array<ArrayBuffer> {
  if (length <= column.length) return column
  const capacity = capacityFor(length)
  const offset = 4 * capacity <= maxSharedBytes ? carve(4 * capacity) : -1
  const grown = offset < 0 ? new Int32Array(capacity) : new Int32Array(shared, offset, capacity)
  if (column.length > 0) grown.set(column)
  return grown
}

export function growFloats(column: Float64Array<ArrayBuffer>, length: number): Float64Array<ArrayBuffer> {
  if (length <= column.length) return column
  const capacity = capacityFor(length)
  const offset = 8 * capacity <= maxSharedBytes ? carve(8 * capacity) : -1
  const grown = offset < 0 ? new Float64Array(capacity) : new Float64Array(shared, offset, capacity)
  if (column.length > 0) grown.set(column)
  return grown
}

const pageBits = 18
const pageInts = 1 << pageBits

/** A wide column. It grows by pages of 1 MiB, because copying all of it would stall the thread. */
export class PagedInts {
  readonly #pages = [noInts]

  get(index: number): number {
    return this.#pages[index >>> pageBits][index & (pageInts - 1)]
  }

  set(index: number, value: number): void {
    this.#pages[index >>> pageBits][index & (pageInts - 1)] = value
  }

  /** Makes space for `length` numbers. New places are 0. */
  grow(length: number): void {
    const pages = this.#pages
    if (length <= Math.min(pages[0].length, pageInts)) return
    if (pages.length === 1) pages[0] = growInts(pages[0], Math.min(length, pageInts))
    while (pages.length * pageInts < length) pages.push(new Int32Array(pageInts))
  }
}
