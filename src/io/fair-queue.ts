/** Start-time fair queueing (Goyal, Vin and Cheng, 1996): the share with the least weighted CPU time goes first. */

/** The CPU use of one role, or of the node's own work. Times are in microseconds. */
export class Share {
  cpuMicros = 0
  /** Time that its tasks have spent in any queue. */
  waitMicros = 0
  /** Its tasks that are in a queue now. */
  waiting = 0
  /** Transactions that gave up waiting for admission. */
  rejected = 0
}

export interface Queued {
  readonly share: Share
}

/** A share that was idle may lag by this much virtual time, so that a rare request overtakes a backlog. */
const maxLagMicros = 5_000

export class FairQueue<T extends Queued> {
  size = 0
  /** In order of arrival. Invariant: no set is empty. */
  readonly #items = new Map<Share, Set<T>>()
  readonly #virtualTimes = new WeakMap<Share, number>()
  /** The highest virtual time at which an item has started. */
  #now = 0

  add(item: T): void {
    const { share } = item
    this.#items.set(share, (this.#items.get(share) ?? new Set<T>()).add(item))
    this.size++
    share.waiting++
  }

  /** Returns false if the item is not queued. */
  delete(item: T): boolean {
    const items = this.#items.get(item.share)
    if (!items?.delete(item)) return false
    if (items.size === 0) this.#items.delete(item.share)
    this.size--
    item.share.waiting--
    return true
  }

  /** Whether there are items, and all belong to the share. */
  hasOnly(share: Share): boolean {
    return this.#items.size === 1 && this.#items.has(share)
  }

  /** Returns the item to run next, without removing it. The queue must not be empty. */
  next(): T {
    let first: Share | undefined
    for (const share of this.#items.keys()) if (!first || this.#timeOf(share) < this.#timeOf(first)) first = share
    this.#now = Math.max(this.#now, this.#timeOf(first!))
    return this.#items.get(first!)!.values().next().value!
  }

  charge(share: Share, weightedMicros: number): void {
    this.#virtualTimes.set(share, this.#timeOf(share) + weightedMicros)
  }

  #timeOf(share: Share): number {
    return Math.max(this.#virtualTimes.get(share) ?? 0, this.#now - maxLagMicros)
  }

  *[Symbol.iterator](): Iterator<T> {
    for (const items of this.#items.values()) yield* items
  }
}
