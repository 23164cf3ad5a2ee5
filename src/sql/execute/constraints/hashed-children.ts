/** Finds the children of many parents in a table without an index for them: one scan, which probes a hash table of the keys. */
import { END, getOrInsert, probe, WAIT, YIELD } from '../../../base/index.ts'
import { OutOfLine } from '../../../encoding/index.ts'
import { batchCapacity, type EntryBatch } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import type { Writing } from '../modify/row-writer.ts'
import { rowSpan, type TableAccess } from '../tables.ts'

/** One level for each column. The last has the keys' positions. */
type Level = Map<Value, Level | number>

export class HashedChildren {
  readonly #table: TableAccess
  readonly #columns: readonly number[]
  readonly #keys: Level = new Map()

  constructor(table: TableAccess, columns: readonly number[]) {
    this.#table = table
    this.#columns = columns
  }

  /** Of equal keys, the first gets the children. */
  add(key: readonly Value[], position: number): void {
    let level = this.#keys
    for (const [i, column] of this.#columns.entries()) {
      const value = this.#table.types[column - 1].key(key[i])
      level = getOrInsert(level, value, () => (i === this.#columns.length - 1 ? position : new Map())) as Level
    }
  }

  /**
   * Visits the newest versions of the children, in key order, and `settle`s after each batch of entries.
   * Returns false if `visit` does, or a row's key is stored out of line.
   */
  *scan(
    x: Execution,
    visit: (batch: EntryBatch, at: number, position: number) => boolean,
    settle: () => Writing,
  ): Writing<boolean> {
    if (this.#keys.size === 0) return true
    probe('hashedChildren')
    const cursor = x.tx.cursor(rowSpan(this.#table.descriptor), { latest: 'again' })
    try {
      for (let step = cursor.next(batchCapacity); step !== END; step = cursor.next(batchCapacity)) {
        if (step === WAIT) {
          x.blocker = cursor
          yield WAIT
          continue
        }
        for (let at = 0; at < cursor.batch.count; at++) {
          const found = this.#find(cursor.batch, at)
          if (found instanceof OutOfLine || (found !== undefined && !visit(cursor.batch, at, found))) return false
        }
        yield* settle()
        if (x.spent) yield YIELD
      }
      return true
    } finally {
      cursor.close()
    }
  }

  #find({ slabs, slab, valueStart }: EntryBatch, at: number): number | OutOfLine | undefined {
    const { bytes, view } = slabs[slab[at]]
    let found: Level | number | undefined = this.#keys
    for (const column of this.#columns) {
      const value = this.#table.read(column, bytes, view, valueStart[at])
      if (value instanceof OutOfLine) return value
      found = value === null ? undefined : (found as Level).get(this.#table.types[column - 1].key(value))
      if (found === undefined) break
    }
    return found as number | undefined
  }
}
