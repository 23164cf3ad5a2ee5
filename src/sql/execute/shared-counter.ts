/**
 * The next values of a sequence or of a table's row ids, in memory that all threads of a node share. The ordering thread
 * lends the counter, logs a reservation before it allows more values, and recalls the counter before it reads or sets the state.
 *
 *   base f64 │ increment f64 │ loan × 2^14 + values taken │ values allowed
 */

const takenMask = 2 ** 14 - 1
const [takenWord, allowedWord] = [0, 1]
/** Bounds of the values that are allowed ahead. They grow with the demand, and a restart skips them. */
const [minAhead, maxAhead] = [32, 1024]

export class SharedCounter {
  readonly buffer: SharedArrayBuffer
  readonly #numbers: Float64Array
  readonly #words: Int32Array

  constructor(buffer?: SharedArrayBuffer) {
    this.buffer = buffer ?? new SharedArrayBuffer(24)
    this.#numbers = new Float64Array(this.buffer, 0, 2)
    this.#words = new Int32Array(this.buffer, 16)
    if (buffer === undefined) this.#words[takenWord] = takenMask
  }

  get #taken(): number {
    return Atomics.load(this.#words, takenWord) & takenMask
  }

  get #ahead(): number {
    return Math.min(maxAhead, Math.max(minAhead, this.#taken))
  }

  /** Whether the ordering thread should be asked for more values. */
  get isLow(): boolean {
    return 2 * (Atomics.load(this.#words, allowedWord) - this.#taken) < this.#ahead
  }

  /** Returns undefined if no value is allowed now, or the next one is not as the caller's definition of the sequence has it. */
  take(increment: number, min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY): number | undefined {
    for (;;) {
      const word = Atomics.load(this.#words, takenWord)
      const count = (word & takenMask) + 1
      const value = this.#numbers[0] + count * increment
      if (count > Atomics.load(this.#words, allowedWord) || this.#numbers[1] !== increment) return undefined
      if (value < min || value > max) return undefined
      if (Atomics.compareExchange(this.#words, takenWord, word, word + 1) === word) return value
    }
  }

  /** Takes an unused value back, unless a later one has been taken. */
  giveBack(value: number): void {
    const word = Atomics.load(this.#words, takenWord)
    const count = word & takenMask
    if (count > 0 && count < takenMask && this.#numbers[0] + count * this.#numbers[1] === value)
      Atomics.compareExchange(this.#words, takenWord, word, word - 1)
  }

  // ---- the ordering thread

  /** Whether `allow` can continue the current loan. */
  continues(increment: number): boolean {
    return this.#taken + 2 * maxAhead < takenMask && this.#numbers[1] === increment
  }

  /** Ends the loan. Returns the last value that was taken, or undefined if there was no loan. */
  recall(): number | undefined {
    const taken = Atomics.or(this.#words, takenWord, takenMask) & takenMask
    return taken === takenMask ? undefined : this.#numbers[0] + taken * this.#numbers[1]
  }

  /** Starts a loan that allows no value yet. The counter must have been recalled. */
  lend(last: number, increment: number): void {
    Atomics.store(this.#words, allowedWord, 0)
    this.#numbers.set([last, increment])
    Atomics.add(this.#words, takenWord, 1)
  }

  /** Starts a loan of values that are reserved already, as far as one loan holds them. */
  lendReserved(last: number, increment: number, count: number): void {
    const allowed = Math.min(takenMask - 1, count)
    if (![last, last + allowed * increment].every(Number.isSafeInteger)) return
    this.lend(last, increment)
    Atomics.store(this.#words, allowedWord, allowed)
  }

  /** @param reserve logs that values up to this one may be in use, or returns false */
  allow(reserve: (limit: number) => boolean): void {
    const count = Math.min(takenMask - 1, this.#taken + this.#ahead)
    const limit = this.#numbers[0] + count * this.#numbers[1]
    const isExact = [this.#numbers[0], count * this.#numbers[1], limit].every(Number.isSafeInteger)
    if (count > this.#words[allowedWord] && isExact && reserve(limit)) Atomics.store(this.#words, allowedWord, count)
  }
}
