/** Rows by their keys, as a hash join keeps its right side. The rows of one key form a chain. */
import type { Type } from '../../types/type.ts'
import type { Batch } from '../vector/batch.ts'
import { RowStore, withRoom } from '../vector/column-store.ts'
import { KeyTable } from '../vector/key-table.ts'
import type { Vector } from '../vector/vector.ts'

/** Estimate: a filter that does not pay is tried again after this many batches. */
const batchesBetweenTries = 15

const noRows = new Int32Array(0)

export class HashedRows {
  readonly rows: RowStore
  readonly keys: KeyTable
  /** After `index`, at a key's number + 1: its first row. It is -1 for an unknown key, and for one with a NULL. */
  heads = noRows
  /** By row: its key's number, and after `index` the key's next row, or -1. */
  following = noRows
  /** Whether no key has two rows. */
  isUnique = false
  /** So many batches pass unfiltered, because most rows of the last filtered one had a match. */
  #unfiltered = 0

  constructor(registers: readonly number[], width: number) {
    this.rows = new RowStore(registers)
    this.keys = KeyTable.take(width)
  }

  /** About how much memory it takes. */
  get size(): number {
    return this.rows.size + this.keys.size + 12 * this.rows.count
  }

  add(batch: Batch, keys: readonly Vector[], types: readonly Type[]): void {
    const { count } = batch
    const numbers = this.keys.insert(keys, types, count, batch.arena)
    const following = (this.following = withRoom(this.following, this.rows.count + count))
    for (let i = 0, at = this.rows.count; i < count; i++) following[at + i] = numbers[i]
    this.rows.append(batch)
  }

  /** Links the rows, once all are there. */
  index(first: 'newest' | 'oldest'): void {
    const { keys, following } = this
    const { count } = this.rows
    const heads = (this.heads = new Int32Array(keys.count + 1).fill(-1))
    // The row that is put before the others last is the first one.
    const step = first === 'newest' ? 1 : -1
    for (let n = 0, row = first === 'newest' ? 0 : count - 1; n < count; n++, row += step) {
      const at = following[row] + 1
      following[row] = heads[at]
      heads[at] = row
    }
    for (let n = 0; n < keys.count; n++) if (keys.hasNull(n)) heads[n + 1] = -1
    this.isUnique = keys.count === count
    keys.seal()
  }

  /** Drops rows that certainly have no match, in one pass over a bitmap. Returns the others, and their keys. */
  candidates(batch: Batch, keys: readonly Vector[]): [Batch, readonly Vector[]] {
    if (this.#unfiltered-- > 0) return [batch, keys]
    const rows = batch.arena.integers()
    const count = this.keys.candidates(keys, rows)
    this.#unfiltered = 2 * count > batch.count ? batchesBetweenTries : 0
    if (count < 0 || count === batch.count) return [batch, keys]
    return [batch.select(rows, count), count === 0 ? keys : keys.map((key) => key.take(rows, count, batch.arena))]
  }

  /** Returns each row's first match, or -1. */
  find({ arena }: Batch, keys: readonly Vector[], types: readonly Type[], count: number): Int32Array {
    const { heads } = this
    const found = this.keys.find(keys, types, count, arena)
    for (let i = 0; i < count; i++) found[i] = heads[found[i] + 1]
    return found
  }
}
