/**
 * Remembers which lease holds each row lock of a transaction, and retakes the locks from the next leaseholder.
 *
 * A leaseholder restores only the locks of its direct predecessor (lock-handover.ts). So the gateway also confirms its locks
 * after a transfer, split or merge, and learns their new lease.
 */
import { DbError, knobs, Mutex } from '../../../base/index.ts'
import { Backoff, sleep } from '../../../io/index.ts'
import { IntColumn } from '../../buffer/columns.ts'
import { conflict } from '../../transaction.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { isLostLock } from '../commit/commit-conflicts.ts'
import { Regroup } from '../misrouted.ts'
import { type LeaseId, noLease } from '../requests.ts'
import { retakeOperation } from '../routing.ts'
import { lockCheck } from './validate-locks.ts'

/** The locks under one lease. */
interface Group {
  /** From 1, and never reused. */
  readonly number: number
  readonly lease: LeaseId
  /** Its locks have ids in [first, end). */
  first: number
  end: number
  /** While it is set, the group takes no more locks. */
  retaking: Promise<void> | undefined
}

export class LockLeases {
  readonly #transaction: ClusterTransaction
  readonly #groups: Group[] = []
  #lastNumber = 0
  /** By lock id: the number of its group, or 0. The group of a lock that could not be retaken is no longer listed. */
  readonly #groupOf: IntColumn
  /** The number of times that locks have come under another lease. */
  #moves = 0
  /** Of a bulk set. Requests for all its partitions at once would stall their leaseholder. */
  #turns: Mutex | undefined
  /** The statement that called `allowGaps`. A later one may rely on the locks. */
  #gapsStatement: number | undefined

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
    this.#groupOf = new IntColumn(transaction.overlay.pager)
  }

  note(lock: number, lease: LeaseId | undefined): void {
    const group = lease && this.#groupFor(lease)
    this.#groupOf.set(lock, group?.number ?? 0)
    if (group === undefined) return
    if (lock < group.first) group.first = lock
    if (lock >= group.end) group.end = lock + 1
  }

  #groupFor(lease: LeaseId): Group {
    const groups = this.#groups
    for (let i = groups.length - 1; i >= 0; i--)
      if (groups[i].retaking === undefined && isSame(groups[i].lease, lease)) return groups[i]
    groups.push({ number: ++this.#lastNumber, lease, first: 2 ** 30 - 1, end: 0, retaking: undefined })
    return groups[groups.length - 1]
  }

  /** Lets the commit lock a row again that others may have locked meanwhile, as an optimistic run does. The row must be unchanged. */
  allowGaps(): void {
    this.#gapsStatement = this.#transaction.statement
  }

  /**
   * Runs a commit's validation. If that misses a lock, it retakes the locks and runs again, a limited number of times.
   * @param batch the ids of the validated locks, in ascending order, unless they are all
   */
  async whileHeld<T>(validate: () => Promise<T>, batch?: readonly number[]): Promise<T> {
    for (const backoff = new Backoff(1, 100); ;) {
      const moves = this.#moves
      try {
        return await validate()
      } catch (error) {
        if (!isLostLock(error) || backoff.attempts === knobs.maxLockRetakes) throw error
        const delay = backoff.next()
        // One lease move explains the first loss.
        if (backoff.attempts > 1) await sleep(this.#transaction.store.io.tasks, delay)
        await (batch ? this.#retakeBatch(batch) : this.retake(() => true))
        if (this.#moves === moves) throw error
      }
    }
  }

  #retakeBatch(ids: readonly number[]): Promise<void> {
    if (this.#gapsStatement === this.#transaction.statement) return this.#send(undefined, ids)
    return this.#retakeAll(this.#groups.filter(({ first, end }) => first <= ids.at(-1)! && end > ids[0]))
  }

  /** Retakes the locks of the chosen leases. Those of an unavailable partition are left to the next call. */
  retake(isChosen: (lease: LeaseId) => boolean): Promise<void> {
    return this.#retakeAll(this.#groups.filter(({ lease }) => isChosen(lease)))
  }

  async #retakeAll(chosen: readonly Group[]): Promise<void> {
    await Promise.all(chosen.map((group) => (group.retaking ??= this.#retakeGroup(group))))
  }

  async #retakeGroup(group: Group): Promise<void> {
    const { rowLocks, store } = this.#transaction
    try {
      for (let id = group.first; id < group.end && !this.#transaction.ended;) {
        const ids: number[] = []
        const end = Math.min(group.end, id + knobs.validatedLocksPerTurn)
        for (; id < end && ids.length < knobs.validatedLocksPerRequest; id++)
          if (this.#groupOf.get(id) === group.number) ids.push(id)
        const send = (): Promise<void> => this.#send(group, ids)
        await (rowLocks.isBulk ? (this.#turns ??= new Mutex()).run(send) : send())
        if (id < group.end) await store.io.scheduler.pace('retaking row locks')
      }
      this.#groups.splice(this.#groups.indexOf(group), 1)
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      group.retaking = undefined
    }
  }

  /** Without a group, it takes the locks again whoever has had them, and throws serialization_failure if another holds one now. */
  async #send(group: Group | undefined, candidates: readonly number[]): Promise<void> {
    const transaction = this.#transaction
    const { rowLocks, store, ownerId: owner, locks } = transaction
    const lease = group?.lease ?? noLease
    const isInGroup = (id: number): boolean =>
      (group === undefined || this.#groupOf.get(id) === group.number) && rowLocks.mode(id) >= 0
    const sendOne = async (ids: readonly number[]): Promise<void> => {
      const keys = ids.map((id) => lockCheck(rowLocks, id))
      let node = store.nodeId
      locks.noteLeaderOf(keys[0].key)
      const request = { owner, lease, keys }
      const response = await store.routing.ask(retakeOperation, keys[0].key, request, undefined, (by) => (node = by))
      locks.nodes.add(node)
      if (transaction.ended) return store.routing.release(new Set([node]), { owner, keys: undefined })
      const released = keys.filter((_, i) => rowLocks.mode(ids[i]) < 0)
      if (released.length > 0) locks.releaseEarly(released.map(({ key }) => key))
      for (const [i, id] of ids.entries()) if (response.held[i] && isInGroup(id)) this.note(id, response.lease)
      if (group === undefined && response.held.includes(false)) throw conflict('a row that it needs is locked')
      if (response.held.includes(true) && !isSame(response.lease, lease)) this.#moves++
    }
    const byPartition = Map.groupBy(candidates.filter(isInGroup), (id) => store.partitionOf(rowLocks.key(id)))
    await Promise.all(
      Array.from(byPartition.values(), (ids) =>
        sendOne(ids).catch((error: unknown) =>
          error instanceof Regroup ? this.#send(group, ids) : Promise.reject(error),
        ),
      ),
    )
  }
}

function isSame(a: LeaseId, b: LeaseId): boolean {
  return a.partition === b.partition && a.generation === b.generation && a.term === b.term
}
