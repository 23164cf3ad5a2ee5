/** Upper bounds of the newest version of each storage id and each key, which show without a seek that they are unchanged. */
import { knobs, type Timestamp } from '../../base/index.ts'
import { SearchKey } from './order.ts'

/** Limit: the bounds of keys, which share them by their hash. */
const keySlots = 1 << 14

export class LastWrites {
  /** Storage ids with equal low bits share a bound. */
  readonly #bounds = new Float64Array(knobs.lastWriteSlots)
  readonly #mask = this.#bounds.length - 1
  #ofAll: Timestamp = 0
  /** Undefined until the first question about a key, so that a node without such questions hashes nothing. */
  #keyBounds: Float64Array | undefined
  readonly #key = new SearchKey()
  readonly #charge: (bytes: number) => void

  /** @param charge accounts for the bounds of keys */
  constructor(charge: (bytes: number) => void) {
    this.#charge = charge
  }

  /** @param key one of the storage's */
  of(storage: number, key?: Uint8Array): Timestamp {
    const bound = this.#bounds[storage & this.#mask]
    return Math.max(key === undefined ? bound : Math.min(bound, this.#ofKey(key)), this.#ofAll)
  }

  #ofKey(key: Uint8Array): Timestamp {
    if (this.#keyBounds === undefined) {
      this.#keyBounds = new Float64Array(keySlots).fill(Math.max(...this.#bounds))
      this.#charge(this.#keyBounds.byteLength)
    }
    this.#key.set(key)
    return this.#keyBounds[this.#key.hash & (keySlots - 1)]
  }

  noteKey(hash: number, timestamp: Timestamp): void {
    const bounds = this.#keyBounds
    if (bounds === undefined) return
    const slot = hash & (keySlots - 1)
    if (timestamp > bounds[slot]) bounds[slot] = timestamp
  }

  note(storage: number, timestamp: Timestamp): void {
    if (timestamp > this.#bounds[storage & this.#mask]) this.#bounds[storage & this.#mask] = timestamp
  }

  /** SSTables were added without passing a memtable. */
  noteTables(tables: readonly { readonly newest: Timestamp }[]): void {
    for (const { newest } of tables) this.#ofAll = Math.max(this.#ofAll, newest)
  }
}
