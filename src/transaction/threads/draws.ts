/** The values that a request on a worker thread has taken from shared counters. */

export interface Counter {
  giveBack(value: number): void
}

export class Draws {
  readonly #counters: Counter[] = []
  readonly #values: number[] = []
  #count = 0

  note(counter: Counter, value: number): void {
    this.#counters[this.#count] = counter
    this.#values[this.#count++] = value
  }

  keep(): void {
    this.#count = 0
  }

  /** Returns them, the newest first. */
  giveBack(): void {
    while (this.#count > 0) this.#counters[--this.#count].giveBack(this.#values[this.#count])
  }
}
