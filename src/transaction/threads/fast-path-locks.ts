/** A worker's side of weak table locks (worker-sessions.ts). */
import { leaveWorker, leaveWorkerNow } from '../../base/index.ts'
import { rowExclusive } from '../lock-table.ts'
import type { SessionLink } from './session-link.ts'
import { maxFastPathLocks, maxFastPathOid } from './session-slot.ts'
import type { WorkerStore } from './worker-store.ts'

export class FastPathLocks {
  /** The ordering thread continues the transaction, and takes its locks from the slot. */
  isHandedOver = false
  readonly #store: WorkerStore
  readonly #link: SessionLink
  #count = 0

  constructor(store: WorkerStore, link: SessionLink) {
    this.#store = store
    this.#link = link
  }

  /** Leaves the worker if the lock may conflict, or the statement's catalog is out of date. */
  lock(tx: { noteTableLock(table: string, mode: number): void }, table: string, mode: number): void {
    const store = this.#store
    const { slot, catalogSerial } = this.#link
    const oid = Number(table)
    if (mode > rowExclusive || !(oid <= maxFastPathOid)) throw leaveWorker
    if (slot.holds(this.#count, oid, mode)) return
    if (this.#count === maxFastPathLocks) throw leaveWorkerNow
    slot.lock(this.#count++, oid, mode)
    tx.noteTableLock(table, mode)
    if (store.signals.isContested(oid)) throw leaveWorkerNow
    // DDL may have come and gone since the statement was planned.
    store.refresh()
    if (store.catalogSerial !== catalogSerial) throw leaveWorkerNow
  }

  modesOn(table: number): number {
    let modes = 0
    for (let mode = 0; mode <= rowExclusive; mode++)
      if (this.#link.slot.holds(this.#count, table, mode)) modes |= 1 << mode
    return modes
  }

  /** Releases the newest lock. */
  release(table: string, mode: number): void {
    if (!this.isHandedOver && this.#link.slot.unlock(--this.#count)) this.#link.unlockTable(table, mode)
  }

  /** Call when the transaction has ended on this thread. */
  end(): void {
    if (this.isHandedOver) return
    const { slot } = this.#link
    slot.snapshot = slot.transactionMicros = 0
    slot.keptCatalog = -1
  }
}
