/** Runs asynchronous work one call at a time, in order. A failed call does not stop the later ones. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve()

  run<T>(work: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(work)
    this.#last = result.catch(() => {})
    return result
  }

  /** Resolves when the calls made so far have ended. */
  settled(): Promise<unknown> {
    return this.#last
  }
}
