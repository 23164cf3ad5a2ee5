/**
 * The row locks of one transaction, each with its strongest mode and a timestamp.
 *
 * The first locks are kept in a map, the rest in flat memory. Once a set is `large`, the lock table consults it in place of
 * keeping an entry per row, so millions of locks cost no heap and still block only their own rows.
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
  #overflow: KeyTable | undefined
  #modes = noInts
  #timestamps = noFloats

  get large(): boolean {
    return this.#overflow !== undefined
  }

  /** Returns the id of the lock on a key, or -1 if none is held. */
  find(text: string): number {
    let id = this.#ids?.get(text)
    if (id === undefined) {
      const found = this.#overflow?.find(borrowKey(text), 0, text.length) ?? -1
      if (found < 0) return -1
      id = knobs.explicitRowLocks + found
    }
    return this.#modes[id] < 0 ? -1 : id
  }

  /** Returns the mode in which a key is locked, or -1. */
  modeOf(text: string): number {
    const id = this.find(text)
    return id < 0 ? -1 : this.#modes[id]
  }

  /** Returns the id for a key. A new one is not held until `set`. */
  intern(text: string): number {
    this.#ids ??= new Map()
    let id = this.#ids.get(text)
    if (id !== undefined) return id
    if (this.size < knobs.explicitRowLocks) {
      id = this.#texts.push(text) - 1
      this.#ids.set(text, id)
    } else {
      this.#overflow ??= new KeyTable()
      id = knobs.explicitRowLocks + this.#overflow.intern(borrowKey(text), 0, text.length)
      if (id < this.size) return id
    }
    this.#modes = growInts(this.#modes, ++this.size)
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
    if (id < knobs.explicitRowLocks) return this.#texts[id]
    const keys = this.#overflow!
    return keyText(keys.bytes, keys.start(id - knobs.explicitRowLocks), keys.end(id - knobs.explicitRowLocks))
  }

  key(id: number): Uint8Array {
    if (id < knobs.explicitRowLocks) return textKey(this.#texts[id])
    const keys = this.#overflow!
    return copyOf(keys.bytes, keys.start(id - knobs.explicitRowLocks), keys.end(id - knobs.explicitRowLocks))
  }

  storage(id: number): number {
    if (id < knobs.explicitRowLocks) return storageOfKey(borrowKey(this.#texts[id]))
    return storageOfKey(this.#overflow!.bytes, this.#overflow!.start(id - knobs.explicitRowLocks))
  }

  /** Whether the lock is held and its key lies in [start, end). */
  isHeldIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    return this.#modes[id] >= 0 && this.#compare(id, start) >= 0 && (end === undefined || this.#compare(id, end) < 0)
  }

  #compare(id: number, key: Uint8Array): number {
    return id < knobs.explicitRowLocks
      ? Buffer.compare(this.key(id), key)
      : this.#overflow!.compare(id - knobs.explicitRowLocks, key, 0, key.length)
  }
}
