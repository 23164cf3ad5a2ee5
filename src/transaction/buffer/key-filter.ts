/** A counting Bloom filter with one hash function (Fan et al., "Summary Cache", 2000). */
import { hashOf } from './key-table.ts'
import { borrowKey } from './key-text.ts'

const mask = (1 << 15) - 1

export class KeyFilter {
  readonly #counts = new Int32Array(mask + 1)

  constructor(texts: Iterable<string>) {
    for (const text of texts) this.count(text, 1)
  }

  /** Adds a key, or removes one that was added. */
  count(text: string, delta: 1 | -1): void {
    this.#counts[hashOf(borrowKey(text), 0, text.length) & mask] += delta
  }

  mayHave(key: Uint8Array): boolean {
    return this.#counts[hashOf(key, 0, key.length) & mask] > 0
  }
}
