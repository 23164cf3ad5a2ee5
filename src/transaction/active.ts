/**
 * The transactions under way. Each knows its place: joining and leaving, which every statement may do, allocate nothing.
 *
 * A Set would make its table anew again and again, and V8 links the old one to the new one: as soon as one of them has
 * become old garbage, all that come after it live on, with the transactions in them, until the next full collection.
 */
export class ActiveTransactions<T extends { place: number }> {
  readonly #list: T[] = []

  get size(): number {
    return this.#list.length
  }

  add(transaction: T): void {
    transaction.place = this.#list.length
    this.#list.push(transaction)
  }

  delete(transaction: T): void {
    const { place } = transaction
    if (place < 0) return
    const last = this.#list.pop()!
    if (last !== transaction) {
      this.#list[place] = last
      last.place = place
    }
    transaction.place = -1
  }

  [Symbol.iterator](): Iterator<T> {
    return this.#list.values()
  }
}
