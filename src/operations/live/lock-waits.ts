/** Waits for locked tables on behalf of live queries. Each table has one waiter, which holds no lock and no snapshot. */
import { DbError, probe } from '../../base/index.ts'
import { accessShare, endWait, LockOwner, type TransactionStore } from '../../transaction/index.ts'

const ended = (): DbError => new DbError('query_canceled', 'the wait for the table has ended')

export class LockWaits {
  readonly #locks: TransactionStore['tables']
  readonly #processId: number
  readonly #waits = new Map<string, { readonly owner: LockOwner; readonly granted: Promise<void> }>()

  constructor(locks: TransactionStore['tables'], processId: number) {
    this.#locks = locks
    this.#processId = processId
  }

  /** Resolves when the table is worth another attempt. */
  async readable(table: string): Promise<void> {
    probe('liveQueryParked')
    if (this.#waits.has(table)) return this.#waits.get(table)!.granted
    const owner = new LockOwner(this.#processId)
    if (this.#locks.acquire(owner, table, accessShare)) return this.#locks.release(owner, table, accessShare)
    const granted = owner.waiting!.promise
    this.#waits.set(table, { owner, granted })
    await granted
    this.#waits.delete(table)
    endWait(owner, ended())
  }

  close(): void {
    for (const { owner } of this.#waits.values()) endWait(owner, ended())
  }
}
