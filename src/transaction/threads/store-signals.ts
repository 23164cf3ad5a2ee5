/**
 * The shared memory through which a store's ordering thread informs its workers.
 *
 *   newest visible commit i64 │ updates posted │ – │ contested tables × 1024, by the low bits of the oid
 */
import type { Timestamp } from '../../base/index.ts'

const updatesWord = 2
const contestedAt = 16
const contestedSlots = 1024

export class StoreSignals {
  readonly buffer: SharedArrayBuffer
  readonly #visible: BigInt64Array
  readonly #words: Int32Array

  constructor(buffer = new SharedArrayBuffer(4 * (contestedAt + contestedSlots))) {
    this.buffer = buffer
    this.#visible = new BigInt64Array(buffer, 0, 1)
    this.#words = new Int32Array(buffer)
  }

  get visible(): Timestamp {
    return Number(Atomics.load(this.#visible, 0))
  }

  set visible(at: Timestamp) {
    Atomics.store(this.#visible, 0, BigInt(at))
  }

  /** Changes after each view of the engine and each catalog change has been posted. */
  get updates(): number {
    return Atomics.load(this.#words, updatesWord)
  }

  noteUpdate(): void {
    Atomics.add(this.#words, updatesWord, 1)
  }

  /** Whether a strong lock may be held or awaited on the table. */
  isContested(oid: number): boolean {
    return Atomics.load(this.#words, contestedAt + (oid % contestedSlots)) > 0
  }

  countContest(oid: number, delta: number): void {
    Atomics.add(this.#words, contestedAt + (oid % contestedSlots), delta)
  }
}
