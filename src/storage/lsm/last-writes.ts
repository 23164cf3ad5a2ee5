/** An upper bound of each storage id's newest version, which shows without a seek that a table is unchanged. */
import { knobs, type Timestamp } from '../../base/index.ts'

export class LastWrites {
  /** Storage ids with equal low bits share a bound. */
  readonly #bounds = new Float64Array(knobs.lastWriteSlots)
  readonly #mask = this.#bounds.length - 1
  #ofAll: Timestamp = 0

  of(storage: number): Timestamp {
    return Math.max(this.#bounds[storage & this.#mask], this.#ofAll)
  }

  note(storage: number, timestamp: Timestamp): void {
    if (timestamp > this.#bounds[storage & this.#mask]) this.#bounds[storage & this.#mask] = timestamp
  }

  /** SSTables were added without passing a memtable. */
  noteTables(tables: readonly { readonly newest: Timestamp }[]): void {
    for (const { newest } of tables) this.#ofAll = Math.max(this.#ofAll, newest)
  }
}
