/** Paces a background reader: it rests while clients are active, and keeps to a rate limit. */
import { knobs } from '../base/index.ts'
import type { TransactionStore } from '../transaction/index.ts'

/** While clients are active, the reader rests for this multiple of the time that it worked. */
const restFactor = 5
const maxRestMs = 100
/** Background work commits now and then too, so a few transactions do not count as load. */
const busyTransactionsPerSecond = 50
const loadWindowMicros = 100_000

export class Throttle {
  readonly #store: TransactionStore
  readonly #pause: (ms: number) => Promise<void>
  readonly #bytesPerSecond: number
  #sliceStart: number
  #paidUntil: number
  #window: { readonly start: number; readonly transactions: number }
  #isBusy = false

  constructor(
    store: TransactionStore,
    pause: (ms: number) => Promise<void>,
    bytesPerSecond = Number.POSITIVE_INFINITY,
  ) {
    this.#store = store
    this.#pause = pause
    this.#bytesPerSecond = bytesPerSecond
    this.#sliceStart = this.#paidUntil = this.#now
    this.#window = { start: this.#sliceStart, transactions: store.commits + store.rollbacks }
  }

  get #now(): number {
    return this.#store.io.clock.monotonicMicros()
  }

  /** Call it between small steps. */
  readonly pace = async (): Promise<void> => {
    const now = this.#now
    const worked = now - this.#sliceStart
    if (worked < knobs.backupSliceMicros) return
    const elapsed = now - this.#window.start
    if (elapsed >= loadWindowMicros) {
      const transactions = this.#store.commits + this.#store.rollbacks
      this.#isBusy = ((transactions - this.#window.transactions) * 1e6) / elapsed > busyTransactionsPerSecond
      this.#window = { start: now, transactions }
    }
    await (this.#isBusy ? this.#pause(Math.min(maxRestMs, (worked * restFactor) / 1000)) : this.#store.io.tasks.yield())
    this.#sliceStart = this.#now
  }

  /** Waits until the rate limit allows for the bytes. */
  async spend(bytes: number): Promise<void> {
    this.#paidUntil += (bytes * 1e6) / this.#bytesPerSecond
    if (this.#paidUntil <= this.#now) return
    while (this.#paidUntil > this.#now) await this.#pause(Math.min(maxRestMs, (this.#paidUntil - this.#now) / 1000))
    this.#sliceStart = this.#now
  }
}
