/** A counting semaphore that grants its permits in order. */
export class Semaphore {
  #free: number
  readonly #waiters: (() => void)[] = []

  constructor(permits: number) {
    this.#free = permits
  }

  /** Returns undefined if a permit was free. */
  acquire(): Promise<void> | undefined {
    return this.#free-- > 0 ? undefined : new Promise((resolve) => this.#waiters.push(resolve))
  }

  release(): void {
    this.#free++
    this.#waiters.shift()?.()
  }
}
