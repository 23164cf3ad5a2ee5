/** The replicas that must have an entry before it commits, besides a quorum: those that hold a read lease, or may. */

export class CommitGate {
  /** By replica id, the end of its lease in monotonic microseconds. */
  readonly #until = new Map<number, number>()

  get replicas(): Iterable<number> {
    return this.#until.keys()
  }

  add(replica: number, untilMicros: number): void {
    this.#until.set(replica, untilMicros)
  }

  /** Returns true if a lease has ended. */
  expire(nowMicros: number): boolean {
    const { size } = this.#until
    for (const [replica, until] of this.#until) if (until <= nowMicros) this.#until.delete(replica)
    return this.#until.size < size
  }

  clear(): void {
    this.#until.clear()
  }
}
