/**
 * Live keys per storage id, for row count estimates. Memtables and SSTables count alike, so a flush changes no estimate.
 *
 * A key is live in a memtable or SSTable if its newest version there is not a deletion. A key that is only a storage id
 * is a schema fence and is not counted. Neither are out-of-line values.
 */
import { largeValueMark } from '../../base/index.ts'

export const storageIdBytes = 4
/** Bounds the memory and file space of the counts when keys have arbitrary prefixes. */
const maxStorages = 8192

export class KeyCounts {
  readonly #counters = new Map<number, { count: number }>()
  #lastStorage = -1
  #last = { count: 0 }

  /** Adds `delta` to the count of the key's storage id. */
  add(view: DataView, keyStart: number, keyLength: number, delta: number): void {
    if (keyLength > storageIdBytes && view.getUint8(keyStart + storageIdBytes) !== largeValueMark)
      this.addTo(view.getUint32(keyStart), delta)
  }

  addTo(storage: number, delta: number): void {
    if (storage !== this.#lastStorage) {
      let counter = this.#counters.get(storage)
      if (counter === undefined) {
        if (this.full) return
        counter = { count: 0 }
        this.#counters.set(storage, counter)
      }
      this.#lastStorage = storage
      this.#last = counter
    }
    this.#last.count += delta
  }

  storages(): Iterable<number> {
    return this.#counters.keys()
  }

  get full(): boolean {
    return this.#counters.size >= maxStorages
  }

  /** Returns undefined for a storage id that may have been left out because there are too many. */
  get(storage: number): number | undefined {
    return this.#counters.get(storage)?.count ?? (this.full ? undefined : 0)
  }

  /** Pairs of storage id (u32, big-endian as in keys) and count (u32, little-endian). */
  encode(): Uint8Array {
    const out = Buffer.alloc(8 * this.#counters.size)
    let at = 0
    for (const [storage, { count }] of this.#counters) at = out.writeUInt32LE(count, out.writeUInt32BE(storage, at))
    return out
  }

  /** Reads pairs from `start` to the end of the view. */
  static decode(view: DataView, start: number): KeyCounts {
    const counts = new KeyCounts()
    for (let at = start; at < view.byteLength; at += 8) counts.addTo(view.getUint32(at), view.getUint32(at + 4, true))
    return counts
  }
}
