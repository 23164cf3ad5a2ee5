/**
 * Lifts a backend's key length limit by storing long keys as a trie of chunks.
 *
 *   first chunk, 0                              a link: the keys that continue this chunk are in a child range
 *   0xff, hash of the chunks before, next chunk  an entry or a further link of that child range
 *
 * A link sorts exactly where the keys behind it belong, so a scan descends into it and keeps the order.
 */

import { createHash } from 'node:crypto'
import { successor } from '../../base/index.ts'
import { compareKeys } from '../key-order.ts'
import { type KeyValueStore, type Mutation, maxBackendKeyBytes, type Visitor } from './key-value-store.ts'

const hashBytes = 20
const chunkBytes = maxBackendKeyBytes - hashBytes - 2
const none = new Uint8Array()
const linkValue = Uint8Array.of(0)
const aboveAllChunks = new Uint8Array(chunkBytes + 1).fill(0xff)

/** The prefix of the stored keys that continue `path`, which is a whole number of chunks. */
function rangeOf(path: Uint8Array): Uint8Array {
  if (path.length === 0) return none
  return Buffer.concat([Uint8Array.of(0xff), createHash('sha256').update(path).digest().subarray(0, hashBytes)])
}

/** The stored key of the entry or link that holds the chunk of `key` at `offset`. */
function storedKey(key: Uint8Array, offset: number): Uint8Array {
  const chunk = key.subarray(offset, offset + chunkBytes)
  return Buffer.concat([rangeOf(key.subarray(0, offset)), key.length > offset + chunkBytes ? successor(chunk) : chunk])
}

/** Keys must not begin with 0xff. */
export class LongKeyStore implements KeyValueStore {
  readonly #backend: KeyValueStore

  constructor(backend: KeyValueStore) {
    this.#backend = backend
  }

  scan(start: Uint8Array, end: Uint8Array, reverse: boolean, visit: Visitor): boolean {
    return compareKeys(start, end) >= 0 || this.#scan(none, start, end, reverse, visit)
  }

  /** @param start and `end` are undefined when they do not continue `path`, and so do not bound its range. */
  #scan(
    path: Uint8Array,
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    reverse: boolean,
    visit: Visitor,
  ): boolean {
    const range = rangeOf(path)
    const next = path.length + chunkBytes
    const stored = (key: Uint8Array) => (next === chunkBytes && key.length <= next ? key : storedKey(key, path.length))
    const low = start === undefined ? range : stored(start)
    let high = end === undefined ? Buffer.concat([range, aboveAllChunks]) : stored(end)
    // Includes the link that the end passes through.
    if (end !== undefined && end.length > next) high = Buffer.concat([high.subarray(0, -1), Uint8Array.of(1)])
    return this.#backend.scan(low, high, reverse, (key, value) => {
      if (key.length <= range.length + chunkBytes)
        return visit(path.length === 0 ? key : Buffer.concat([path, key.subarray(range.length)]), value)
      const child = Buffer.concat([path, key.subarray(range.length, -1)])
      const within = (bound?: Uint8Array) =>
        bound !== undefined && bound.length > next && child.equals(bound.subarray(0, next)) ? bound : undefined
      return this.#scan(child, within(start), within(end), reverse, visit)
    })
  }

  async write(mutations: readonly Mutation[]): Promise<void> {
    const stored: Mutation[] = []
    const deleted: Uint8Array[] = []
    for (const mutation of mutations) {
      const [key, value] = mutation
      if (key.length <= chunkBytes) {
        stored.push(mutation)
        continue
      }
      let offset = 0
      for (; offset + chunkBytes < key.length; offset += chunkBytes)
        if (value !== undefined) stored.push([storedKey(key, offset), linkValue])
      stored.push([storedKey(key, offset), value])
      if (value === undefined) deleted.push(key)
    }
    await this.#backend.write(stored)
    // The write has succeeded, whatever becomes of its links.
    if (deleted.length > 0) await this.#unlink(deleted).catch(() => undefined)
  }

  /** Removes the links that lead to no entry. A crash or a full disk may leave some, which scans skip. */
  async #unlink(deleted: readonly Uint8Array[]): Promise<void> {
    const links: Mutation[] = []
    for (const key of deleted)
      for (let offset = 0; offset + chunkBytes < key.length; offset += chunkBytes)
        if (this.#scan(key.subarray(0, offset + chunkBytes), undefined, undefined, false, () => false))
          links.push([storedKey(key, offset), undefined])
    if (links.length > 0) await this.#backend.write(links)
  }

  shrink(start: Uint8Array, end: Uint8Array): Promise<void> {
    return this.#backend.shrink(start.subarray(0, chunkBytes), end.subarray(0, chunkBytes))
  }

  diskBytes(): number {
    return this.#backend.diskBytes()
  }

  close(): Promise<void> {
    return this.#backend.close()
  }
}
