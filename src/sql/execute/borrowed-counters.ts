/** A worker thread's access to the counters that the ordering thread lends (shared-counter.ts). */
import { knobs, leaveWorkerNow } from '../../base/index.ts'
import type { Transaction } from '../../transaction/index.ts'
import type { BorrowedTransaction } from '../../transaction/threads/session-link.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { SharedCounter } from './shared-counter.ts'

/** Asks for more values of a sequence, or of a table's row ids. Resolves to the counter's memory, if it is lent. */
export type CounterSource = (storage: number, sequence?: SequenceName) => Promise<SharedArrayBuffer | undefined>

export interface SequenceName {
  readonly database: number
  readonly oid: number
}

export class BorrowedCounters {
  readonly #source: CounterSource
  readonly #counters = new Map<number, SharedCounter>()
  readonly #requested = new Set<number>()

  constructor(source: CounterSource) {
    this.#source = source
  }

  /** Takes a row id, or a value of the sequence in the database. Leaves the worker if none is at hand. */
  take(tx: Transaction, storage: number, sequence?: RelationDescriptor, database = 0): number {
    const info = sequence?.sequence
    const counter = this.#counters.get(storage)
    const value = info ? counter?.take(Number(info.increment), Number(info.min), Number(info.max)) : counter?.take(1)
    if (value === undefined || counter!.isLow) this.#request(storage, sequence && { database, oid: sequence.oid })
    if (value === undefined) throw leaveWorkerNow
    ;(tx as Transaction & BorrowedTransaction).noteDraw(counter!, value)
    return value
  }

  #request(storage: number, sequence: SequenceName | undefined): void {
    if (this.#requested.has(storage)) return
    this.#requested.add(storage)
    // The statement meets the same error on the ordering thread.
    void this.#source(storage, sequence)
      .catch(() => undefined)
      .then((buffer) => {
        this.#requested.delete(storage)
        if (this.#counters.size >= knobs.maxBorrowedCounters) this.#counters.clear()
        if (buffer !== undefined) this.#counters.set(storage, new SharedCounter(buffer))
      })
  }
}
