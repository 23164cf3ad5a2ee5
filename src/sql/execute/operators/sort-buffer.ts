/** The rows that a sort holds in memory. They lie side by side in chunks, so a row needs no allocation of its own. */

import { END, knobs, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import { KeySort } from './incremental-sort.ts'
import type { KeyAbbreviation } from './sort-keys.ts'
import type { CellOrder } from './sort-order.ts'

export interface SortLayout {
  /** The values in a row. */
  readonly width: number
  /** For each key, its position in a row and its order. */
  readonly positions: readonly number[]
  readonly orders: readonly CellOrder[]
  readonly abbreviations: readonly KeyAbbreviation[]
}

const chunkBits = 10
const chunkMask = (1 << chunkBits) - 1

export class SortBuffer {
  count = 0
  /** What the rows count toward the statement's memory. */
  bytes = 0
  readonly #layout: SortLayout
  readonly #chunks: Value[][] = []
  #sort: KeySort | undefined
  #order: ArrayLike<number> | undefined

  constructor(layout: SortLayout) {
    this.#layout = layout
  }

  /** Copies the row, and returns its bytes. Call only before `sort`. */
  add(row: readonly Value[]): number {
    if ((this.count++ & chunkMask) === 0) this.#chunks.push(this.count === 1 ? [] : new Array(row.length << chunkBits))
    const chunk = this.#chunks[this.#chunks.length - 1]
    const start = ((this.count - 1) & chunkMask) * row.length
    for (let i = 0; i < row.length; i++) chunk[start + i] = row[i]
    const bytes = rowBytes(row)
    this.bytes += bytes
    return bytes
  }

  /** Sorts stably. Returns END when the rows are in order, and YIELD when the slice is used up. */
  sort(slice: { readonly spent: boolean }): Step {
    if (this.#order !== undefined) return END
    const compare = (a: number, b: number): number => this.#compare(a, b)
    if (this.count <= knobs.maxPlainSortRows) {
      const order: number[] = []
      for (let row = 0; row < this.count; row++) order.push(row)
      this.#order = order.sort(compare)
      return END
    }
    const { abbreviations, positions } = this.#layout
    this.#sort ??= new KeySort(this.count, (row, key) => this.#cell(row, positions[key]), compare, abbreviations)
    if (this.#sort.step(slice) === YIELD) return YIELD
    this.#order = this.#sort.order
    return END
  }

  /** Copies value `i` of the `n`th sorted row to `out[targets[i]]`, or to `out[i]`. */
  read(n: number, out: Value[], targets?: readonly number[]): void {
    const { width } = this.#layout
    const row = this.#order![n]
    const chunk = this.#chunks[row >>> chunkBits]
    const start = (row & chunkMask) * width
    for (let i = 0; i < width; i++) out[targets === undefined ? i : targets[i]] = chunk[start + i]
  }

  #cell(row: number, position: number): Value {
    return this.#chunks[row >>> chunkBits][(row & chunkMask) * this.#layout.width + position]
  }

  #compare(a: number, b: number): number {
    const { positions, orders } = this.#layout
    for (let k = 0; k < orders.length; k++) {
      const order = orders[k](this.#cell(a, positions[k]), this.#cell(b, positions[k]))
      if (order !== 0) return order
    }
    return 0
  }
}
