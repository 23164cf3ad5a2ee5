/**
 * The row locks of one transaction, each with its strongest mode and a timestamp.
 *
 * A small set is a map. A `large` one keeps its keys in flat memory, and the lock table consults it in place of keeping an
 * entry per row. So millions of locks cost no heap and still block only their own rows, and a lock that is taken in key
 * order costs one comparison.
 */
import { knobs, storageOfKey, type Timestamp } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import { growFloats, growInts, noFloats, noInts } from './columns.ts'
import { KeyTable } from './key-table.ts'
import { borrowKey, keyText, textKey } from './key-text.ts'

/** Locks are identified by dense ids. A released lock keeps its id and has mode -1. */
export class LockSet {
  /** The number of ids. */
  size = 0
  #ids: Map<string, number> | undefined
  readonly #texts: string[] = []
  /** Replaces the two above in a large set. */
  #keys: KeyTable | undefined
  #modes = noInts
  #timestamps = noFloats

  get large(): boolean {
    return this.#keys !== undefined
  }

  /** Returns the id of the lock on a key, or -1 if none is held. */
  find(text: string): number {
    const id = this.#keys?.find(borrowKey(text), 0, text.length) ?? this.#ids?.get(text) ?? -1
    return id < 0 || this.#modes[id] < 0 ? -1 : id
  }

  /** Returns the mode in which a key is locked, or -1. */
  modeOf(text: string): number {
    const id = this.find(text)
    return id < 0 ? -1 : this.#modes[id]
  }

  /** As `modeOf`, for a large set. */
  modeOfKey(key: Uint8Array): number {
    const id = this.#keys!.find(key, 0, key.length)
    return id < 0 ? -1 : this.#modes[id]
  }

  /** Returns the id for a key. A new one is not held until `set`. */
  intern(text: string): number {
    if (this.#keys === undefined) {
      const id = (this.#ids ??= new Map()).get(text)
      if (id !== undefined) return id
      if (this.size < knobs.explicitRowLocks) {
        this.#ids.set(text, this.#texts.push(text) - 1)
        return this.#add()
      }
      this.#keys = new KeyTable()
      for (const one of this.#texts.splice(0)) this.internKey(borrowKey(one), one.length)
      this.#ids = undefined
    }
    return this.internKey(borrowKey(text), text.length)
  }

  /** As `intern`, for a large set. */
  internKey(key: Uint8Array, length: number): number {
    const id = this.#keys!.intern(key, 0, length)
    return id < this.size ? id : this.#add()
  }

  #add(): number {
    const id = this.size++
    this.#modes = growInts(this.#modes, this.size)
    this.#timestamps = growFloats(this.#timestamps, this.size)
    this.release(id)
    return id
  }

  set(id: number, mode: number, at: Timestamp): void {
    this.#modes[id] = mode
    this.#timestamps[id] = at
  }

  release(id: number): void {
    this.set(id, -1, 0)
  }

  mode(id: number): number {
    return this.#modes[id]
  }

  timestamp(id: number): Timestamp {
    return this.#timestamps[id]
  }

  text(id: number): string {
    const keys = this.#keys
    return keys === undefined ? this.#texts[id] : keyText(keys.bytes, keys.start(id), keys.end(id))
  }

  key(id: number): Uint8Array {
    const keys = this.#keys
    return keys === undefined ? textKey(this.#texts[id]) : copyOf(keys.bytes, keys.start(id), keys.end(id))
  }

  storage(id: number): number {
    const keys = this.#keys
    return keys === undefined ? storageOfKey(borrowKey(this.#texts[id])) : storageOfKey(keys.bytes, keys.start(id))
  }

  /** Whether the lock is held and its key lies in [start, end). */
  isHeldIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    return this.#modes[id] >= 0 && this.#compare(id, start) >= 0 && (end === undefined || this.#compare(id, end) < 0)
  }

  #compare(id: number, key: Uint8Array): number {
    return this.#keys?.compare(id, key, 0, key.length) ?? Buffer.compare(this.key(id), key)
  }
}
