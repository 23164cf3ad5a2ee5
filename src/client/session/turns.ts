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

  /** Resolves when it is the caller's turn. The caller must then call `pass`. */
  async take(): Promise<void> {
    if (this.#free === 0) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    else this.#free--
  }

  pass(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free++
    else next()
  }
}
