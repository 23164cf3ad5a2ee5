/** The gateway's side of lock runs (lock-runs.ts). */
import { knobs, probe, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import { covers } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { lockRunOperation } from '../routing.ts'
import type { LockRunResponse } from './lock-runs.ts'

export class GatewayRuns {
  readonly #transaction: ClusterTransaction
  /** The keys that the last call has locked, by identity. They save its caller a search for each lock. */
  readonly #locked = new Set<Uint8Array>()
  #mode = -1
  #unchangedSince: Timestamp = 0

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
  }

  holds(key: Uint8Array, mode: number): boolean {
    return mode <= this.#mode && this.#locked.has(key)
  }

  /** Returns an upper bound of the row's newest version that is within the snapshot, or 0 if the run has shown none. */
  newest(key: Uint8Array): Timestamp {
    return this.#unchangedSince <= this.#transaction.snapshot && this.#locked.has(key) ? this.#unchangedSince : 0
  }

  /** Call when a lock is released. */
  forget(): void {
    if (this.#locked.size > 0) this.#locked.clear()
  }

  /** See `BatchedAccess.lockRun`. */
  *lock(keys: readonly Uint8Array[], mode: number, ifUnchanged: boolean): Generator<Step, number, void> {
    const transaction = this.#transaction
    const { store, snapshot, pending, locks } = transaction
    this.forget()
    if (!knobs.lockRuns || (ifUnchanged && snapshot === 0)) return 0
    this.#mode = mode
    this.#unchangedSince = ifUnchanged ? snapshot : 0
    const end = this.#eligible(keys, mode)
    let count = 0
    if (this.#isScattered(keys)) return 0
    while (count < end) {
      const run = keys.slice(count, end)
      const { epoch } = locks
      const ask = (): Promise<LockRunResponse> => this.#ask(run, mode, epoch)
      let response: LockRunResponse | undefined
      while ((response = pending.get('lock run', ask)?.value) === undefined) yield WAIT
      for (let i = 0; i < response.count; i++) {
        const id = transaction.noteRunLock(run[i], mode, response.at)
        if (id >= 0) locks.leases.note(id, response.lease)
        this.#locked.add(run[i])
      }
      if (response.count === 0) break
      probe('lockRuns')
      count += response.count
      if (count < end && store.partitionOf(keys[count]) === response.lease.partition) break
    }
    return count
  }

  /** Keys out of order may alternate between partitions, and each change costs a round trip. */
  #isScattered(keys: readonly Uint8Array[]): boolean {
    const { router } = this.#transaction.store.host
    let partition: Span | undefined
    let runs = 0
    for (let i = 0; i < keys.length && runs <= knobs.maxLockRunsPerWindow; i++) {
      if (partition !== undefined && covers(partition, keys[i])) continue
      partition = router.find(keys[i])?.partition
      if (partition === undefined) return true
      runs++
    }
    return runs > knobs.maxLockRunsPerWindow
  }

  /** Counts the leading keys whose locks need nothing but a grant. An upgrade from FOR KEY SHARE needs the lock's history. */
  #eligible(keys: readonly Uint8Array[], mode: number): number {
    const transaction = this.#transaction
    const { rowLocks } = transaction
    const end = keys.findIndex(
      (key) => !transaction.isLockedByRequest(key) || (mode > forKeyShare && rowLocks.modeOf(key) === forKeyShare),
    )
    return end < 0 ? keys.length : end
  }

  async #ask(keys: readonly Uint8Array[], mode: number, epoch: number): Promise<LockRunResponse> {
    const transaction = this.#transaction
    const { store, locks, ownerId: owner, rowLocks } = transaction
    locks.noteLeaderOf(keys[0])
    locks.cancelReleases(keys)
    const request = { owner, mode, unchangedSince: this.#unchangedSince, keys }
    const response = await store.routing.ask(lockRunOperation, keys[0], request, transaction)
    locks.nodes.add(response.node)
    if (transaction.ended) store.routing.release(new Set([response.node]), { owner, keys: undefined })
    else if (locks.epoch !== epoch) {
      // The statement has failed meanwhile.
      const unused = keys.slice(0, response.count).filter((key) => rowLocks.find(key) < 0)
      if (unused.length > 0) locks.releaseEarly(unused)
    }
    return response
  }
}
