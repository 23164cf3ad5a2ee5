/** The replicas that must have an entry before it commits, besides a quorum: those that hold a read lease, or may. */

/** The end of a read lease, in monotonic microseconds. One lease covers many partitions, and may be extended. */
export interface LeaseEnd {
  untilMicros: number
}

export class CommitGate {
  /** By replica id. */
  readonly #until = new Map<number, LeaseEnd>()

  get replicas(): Iterable<number> {
    return this.#until.keys()
  }

  add(replica: number, end: LeaseEnd): void {
    this.#until.set(replica, end)
  }

  /** Returns true if a lease has ended. */
  expire(nowMicros: number): boolean {
    const { size } = this.#until
    for (const [replica, end] of this.#until) if (end.untilMicros <= nowMicros) this.#until.delete(replica)
    return this.#until.size < size
  }

  clear(): void {
    this.#until.clear()
  }
}
