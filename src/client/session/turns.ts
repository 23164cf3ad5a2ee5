/** A first-come, first-served semaphore. With one place, it is the mutex of the calls that share a session. */
export class Turns {
  readonly #waiting: (() => void)[] = []
  #free: number

  constructor(places = 1) {
    this.#free = Math.floor(places)
  }

  get taken(): boolean {
    return this.#free === 0
  }

  /** Returns the wait for the caller's turn, if there is one. The caller must then call `pass`. */
  take(): Promise<void> | undefined {
    if (this.#free === 0) return new Promise((resolve) => this.#waiting.push(resolve))
    this.#free--
    return undefined
  }

  pass(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free++
    else next()
  }
}
