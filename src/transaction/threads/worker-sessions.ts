/**
 * The snapshots and table locks of sessions on worker threads, as the ordering thread sees them.
 *
 * Weak table locks take PostgreSQL's fast path. A worker writes the lock into its slot, and then checks that the table is not
 * contested. A request for a strong lock marks the table, and then transfers the locks in all slots to the lock table. So
 * one of the two always sees the other.
 */
import type { Timestamp } from '../../base/index.ts'
import { type FastPath, type HeldLock, type LockOwner, type LockTable, share } from '../lock-table.ts'
import type { TransactionState } from '../transaction-state.ts'
import type { SessionSlot, WeakLock } from './session-slot.ts'
import { StoreSignals } from './store-signals.ts'

interface Entry {
  readonly slot: SessionSlot
  /** A lock is listed twice if the next transaction's was transferred before the release of the first arrived. */
  transferred: WeakLock[]
}

export class WorkerSessions implements FastPath {
  readonly signals = new StoreSignals()
  readonly #tables: LockTable
  readonly #entries = new Map<LockOwner, Entry>()
  readonly #contested = new Set<string>()

  constructor(tables: LockTable, visible: Timestamp) {
    this.#tables = tables
    this.show(visible)
    for (const { key, mode } of [...tables.held()]) if (mode >= share) this.contest(key)
    tables.fastPath = this
  }

  show(visible: Timestamp): void {
    this.signals.visible = visible
  }

  add(owner: LockOwner, slot: SessionSlot): void {
    this.#entries.set(owner, { slot, transferred: [] })
  }

  /** Releases the locks of a session that has ended. */
  remove(owner: LockOwner): void {
    for (const { key, mode } of this.#entries.get(owner)?.transferred ?? []) this.#tables.release(owner, key, mode)
    this.#entries.delete(owner)
  }

  /** Makes the locks in the owner's slot those of the transaction. The worker must not take others meanwhile. */
  handOver(tx: TransactionState): void {
    const entry = this.#entries.get(tx.owner)!
    for (const { key, mode } of entry.slot.locks()) {
      this.#tables.grant(tx.owner, key, mode)
      tx.noteTableLock(key, mode)
    }
    entry.transferred = []
    entry.slot.clearLocks()
  }

  /** The worker has released a transferred lock. */
  release(owner: LockOwner, key: string, mode: number): void {
    const transferred = this.#entries.get(owner)?.transferred ?? []
    const isSame = (lock: WeakLock): boolean => lock.key === key && lock.mode === mode
    const at = transferred.findIndex(isSame)
    if (at < 0) return
    transferred.splice(at, 1)
    if (!transferred.some(isSame)) this.#tables.release(owner, key, mode)
  }

  contest(key: string): void {
    const oid = Number(key)
    if (!Number.isInteger(oid) || this.#contested.has(key)) return
    this.#contested.add(key)
    this.signals.countContest(oid, 1)
    for (const [owner, { slot, transferred }] of this.#entries)
      for (const lock of slot.transfer(oid)) {
        this.#tables.grant(owner, key, lock.mode)
        transferred.push(lock)
      }
  }

  relax(key: string): void {
    if (this.#contested.delete(key)) this.signals.countContest(Number(key), -1)
  }

  *held(): Iterable<HeldLock> {
    for (const [owner, { slot }] of this.#entries)
      for (const { key, mode, isTransferred } of slot.locks())
        if (!isTransferred) yield { key, mode, owner, granted: true }
  }

  keepsCatalog(serial: number): boolean {
    return [...this.#entries.values()].some(({ slot }) => slot.keptCatalog === serial)
  }

  oldestSnapshot(): Timestamp {
    let oldest = Number.POSITIVE_INFINITY
    for (const { slot } of this.#entries.values()) oldest = Math.min(oldest, slot.snapshot || oldest)
    return oldest
  }
}
