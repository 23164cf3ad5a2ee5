/**
 * The part of a memtable's state that readers on other threads need, guarded by a sequence lock (Lameter, 2005). The sequence
 * is odd during an insert. A reader never blocks the writer: it repeats a read during which the sequence changed.
 *
 *   sequence │ root │ depth │ used │ entries │ – │ storage ids × 4096 │ their live keys × 4096 │ presence bytes × 4096
 */
import { storageMask } from './memtable-tree.ts'

const slots = storageMask + 1
const idsAt = 16
const countsAt = idsAt + slots
const presenceAt = 4 * (countsAt + slots)
/** Then the reader sleeps between attempts, because the writer may have lost its core. */
const maxSpins = 200
const sleepMs = 0.05

/** A store to it keeps a reader's earlier loads before its check of the sequence, and takes no cache line from others. */
const fence = new Int32Array(1)

export class MemtableHead {
  readonly buffer: SharedArrayBuffer
  /** 1 at the low bits of each storage id that has a version. */
  readonly storages: Uint8Array
  readonly #words: Int32Array

  constructor(buffer = new SharedArrayBuffer(presenceAt + slots)) {
    this.buffer = buffer
    this.#words = new Int32Array(buffer, 0, countsAt + slots)
    this.storages = new Uint8Array(buffer, presenceAt)
  }

  get root(): number {
    return this.#words[1]
  }

  get depth(): number {
    return this.#words[2]
  }

  get used(): number {
    return this.#words[3]
  }

  get entries(): number {
    return this.#words[4]
  }

  beginWrite(): void {
    Atomics.add(this.#words, 0, 1)
  }

  endWrite(root: number, depth: number, used: number, entries: number): void {
    const words = this.#words
    words[1] = root
    words[2] = depth
    words[3] = used
    words[4] = entries
    Atomics.add(words, 0, 1)
  }

  /** Waits until no insert is in flight, and returns the sequence for `isUnchanged`. */
  beginRead(): number {
    for (let spins = 0; ; spins++) {
      const sequence = Atomics.load(this.#words, 0)
      if ((sequence & 1) === 0) return sequence
      if (spins >= maxSpins) Atomics.wait(this.#words, 0, sequence, sleepMs)
    }
  }

  isUnchanged(sequence: number): boolean {
    Atomics.store(fence, 0, 0)
    return Atomics.load(this.#words, 0) === sequence
  }

  /** @param storage -1 is ignored */
  setLiveKeys(storage: number, count: number | undefined): void {
    if (storage < 0) return
    this.#words[idsAt + (storage & storageMask)] = count === undefined ? 0 : storage
    this.#words[countsAt + (storage & storageMask)] = count ?? 0
  }

  /** Undefined if another storage id has taken the slot. */
  liveKeys(storage: number): number | undefined {
    const slot = storage & storageMask
    if (this.storages[slot] === 0) return 0
    return this.#words[idsAt + slot] >>> 0 === storage ? this.#words[countsAt + slot] : undefined
  }
}
