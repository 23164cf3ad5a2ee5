/**
 * Growable arrays of numbers, outside the JavaScript heap. They are typed arrays at every size, because a store that also
 * sees plain arrays is many times slower. Small ones are carved from a shared buffer, which is cheaper than allocating.
 */
import { knobs } from '../../base/index.ts'
import { pageBits } from '../../storage/index.ts'
import { PageList, type Pager } from './pager.ts'

const noInts = new Int32Array(0)
const intBits = pageBits - 2
const intMask = (1 << intBits) - 1

const maxSharedBytes = 1024
const sharedBytes = 32 * 1024
let shared = new ArrayBuffer(sharedBytes)
let sharedAt = 0

function zeroedInts(length: number): Int32Array<ArrayBuffer> {
  const bytes = 4 * length
  if (bytes > maxSharedBytes) return new Int32Array(length)
  if (sharedAt + bytes > sharedBytes) {
    shared = new ArrayBuffer(sharedBytes)
    sharedAt = 0
  }
  sharedAt += bytes
  return new Int32Array(shared, sharedAt - bytes, length)
}

/** 32-bit integers, which are 0 until they are set. The first ones are in one array, and the rest in pages. */
export class IntColumn {
  #head = noInts
  /** The head stops growing once this is set. */
  #pages: PageList | undefined
  readonly #pager: Pager | undefined

  /** Without a pager, all of it is in the head. */
  constructor(pager: Pager | undefined) {
    this.#pager = pager
  }

  /** Returns a column for random access. @param isPaged it has no head */
  static sized(pager: Pager | undefined, length: number, isPaged: boolean): IntColumn {
    const column = new IntColumn(pager)
    if (isPaged && pager !== undefined) column.#pages = new PageList(pager)
    else column.#head = zeroedInts(length)
    return column
  }

  get(index: number): number {
    const head = this.#head
    return index < head.length ? head[index] : (this.#pages?.frame(index >>> intBits).ints[index & intMask] ?? 0)
  }

  set(index: number, value: number): void {
    const head = this.#head
    if (index < head.length) head[index] = value
    else this.#setBeyond(index, value)
  }

  /** Sets neighbours with one page lookup. @param index a multiple of their number, which is a power of two up to 8 */
  setAll(index: number, values: Int32Array): void {
    const last = values.length - 1
    this.set(index + last, values[last])
    const isPaged = index >= this.#head.length
    if (!isPaged && index + last >= this.#head.length) for (let i = 0; i < last; i++) this.set(index + i, values[i])
    else {
      const ints = isPaged ? this.#pages!.frame(index >>> intBits).ints : this.#head
      for (let i = 0, at = isPaged ? index & intMask : index; i < last; i++) ints[at + i] = values[i]
    }
  }

  /** Returns its pages to the pager. */
  free(): void {
    this.#pages?.free()
  }

  #setBeyond(index: number, value: number): void {
    if (this.#pages === undefined && (this.#pager === undefined || 4 * index < knobs.maxUnpagedBytes)) {
      const grown = zeroedInts(2 * Math.max(12, index))
      if (this.#head.length > 0) grown.set(this.#head)
      grown[index] = value
      this.#head = grown
      return
    }
    const frame = (this.#pages ??= new PageList(this.#pager!)).frame(index >>> intBits)
    frame.ints[index & intMask] = value
    frame.isDirty = true
  }
}
