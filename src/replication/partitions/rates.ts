/** Counts events by key, and keeps a moving average of each key's rate per second. */

/** Lower rates are forgotten. */
const leastRate = 0.05

export class Rates {
  readonly byKey = new Map<number, number>()
  readonly #counts = new Map<number, number>()

  add(key: number, count = 1): void {
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + count)
  }

  get total(): number {
    let total = 0
    for (const rate of this.byKey.values()) total += rate
    return total
  }

  /** Ends an interval. One of zero seconds is discarded. */
  measure(seconds: number, weight: number): void {
    for (const key of seconds > 0 ? new Set([...this.byKey.keys(), ...this.#counts.keys()]) : []) {
      const rate = (this.byKey.get(key) ?? 0) * (1 - weight) + ((this.#counts.get(key) ?? 0) / seconds) * weight
      if (rate < leastRate) this.byKey.delete(key)
      else this.byKey.set(key, rate)
    }
    this.#counts.clear()
  }
}
