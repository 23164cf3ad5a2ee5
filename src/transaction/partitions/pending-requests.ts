/** Adapts promises to the WAIT protocol: a call starts its request, and the same call later finds the result by name. */
import type { ClusterTransaction } from './cluster-transaction.ts'

export interface Pending<T> {
  state: 'waiting' | 'fulfilled' | 'rejected'
  value: T
  /** Never rejects. */
  promise: Promise<void>
}

export class PendingRequests {
  readonly byName = new Map<string, Pending<unknown>>()
  readonly #transaction: ClusterTransaction

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
  }

  /**
   * Returns the result, throws the request's error, or returns undefined with the transaction's blocker set.
   * @param kind a cancel interrupts reads and locks; lock_timeout interrupts only locks
   */
  get<T>(name: string, start: () => Promise<T>, kind: 'read' | 'lock' | 'commit' = 'read'): Pending<T> | undefined {
    const { owner } = this.#transaction
    let pending = this.byName.get(name)
    if (pending === undefined) {
      const request = kind === 'commit' ? start() : owner.interruptible(start(), kind === 'lock')
      const settle = (state: Pending<T>['state']) => (value: unknown) => {
        pending!.state = state
        pending!.value = value
      }
      pending = { state: 'waiting', value: undefined, promise: request.then(settle('fulfilled'), settle('rejected')) }
      this.byName.set(name, pending)
    }
    if (pending.state === 'waiting') {
      this.#transaction.waitUntil(pending.promise)
      return undefined
    }
    this.byName.delete(name)
    if (pending.state === 'rejected') throw pending.value
    return pending as Pending<T>
  }
}
