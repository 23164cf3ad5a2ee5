/**
 * Passes row locks on to a partition's next leaseholder, which may be the same node.
 *
 *   transfer, or a lapse in a short stall   the former leaseholder offers the locks
 *   crash                                   the new one recalls them, and each gateway retakes its own (lock-leases.ts)
 *
 * A lock continues only if no other transaction can have had a conflicting one: no other leader has served in between,
 * the former one has not fenced its owner, and the new one has granted none.
 */
import { DbError, knobs, maxTimestamp, probe, type Timestamp } from '../../../base/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import { birthTerm, type PartitionReplica, type Route } from '../../../replication/index.ts'
import { keyText, textKey } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { PendingWrites } from '../commit/pending-writes.ts'
import type { LeaseHost, Leases } from '../leases.ts'
import { Misrouted } from '../misrouted.ts'
import { type HandoverRequest, type KeyCheck, noLease, type RetakeRequest, type RetakeResponse } from '../requests.ts'
import { RecentGrants } from './recent-grants.ts'
import type { RowLocks } from './row-locks.ts'

interface Tenure {
  readonly term: number
  /** The term of the last leader that may have served before. */
  readonly previousTerm: number | undefined
  readonly since: Timestamp
  endMicros: number
}

export class LockHandover {
  /** Sends the locks to the leaseholder of the key. */
  send!: (key: Uint8Array, request: HandoverRequest) => void
  /** Asks the gateways to retake their locks in a partition. Resolves when they have. */
  recall!: (route: Route) => Promise<unknown>
  /** Retakes the locks of this node's transactions there. */
  onRecall!: (route: Route) => Promise<void>
  /** Locks have come from another node. Their gateways may still send their releases there. */
  onImport!: (route: Route) => void
  readonly #host: LeaseHost
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #locks: RowLocks
  readonly #terms = new WeakMap<PartitionReplica, number>()
  /** The leases that still accept locks. `RowLocks.grants` is kept while there are any. */
  readonly #recent = new Map<PartitionReplica, Tenure>()
  readonly #saved = new WeakMap<PartitionReplica, HandoverRequest>()

  constructor(host: LeaseHost, leases: Leases, pending: PendingWrites, locks: RowLocks) {
    this.#host = host
    this.#leases = leases
    this.#pending = pending
    this.#locks = locks
  }

  leaseAcquired(replica: PartitionReplica): void {
    const { term } = replica.raft
    const { previousTerm } = replica
    this.#terms.set(replica, term)
    // The right side of a split keeps the locks that its left side granted here, unless another node has led it since.
    if (previousTerm !== birthTerm) this.#locks.lose(replica.partition)
    this.#locks.grants ??= new RecentGrants()
    this.#recent.set(replica, {
      term,
      previousTerm,
      since: this.#host.clock.next(),
      endMicros: this.#host.now() + knobs.lockHandoverMicros,
    })
    const saved = this.#saved.get(replica)
    this.#saved.delete(replica)
    if (saved !== undefined) this.#import(replica, saved)
    if (previousTerm !== birthTerm && saved?.term !== previousTerm) this.#recall(replica)
  }

  /** Without this pause, a transaction that was waiting for a lock could get it before its holder has retaken it. */
  #recall(replica: PartitionReplica): void {
    const { recalls } = this.#locks
    const recalled = this.recall(this.#host.routes.routeOf(replica))
    const ended: Promise<void> = waitAtMost(this.#host.io.tasks, knobs.lockRecallMs, recalled).then(() => {
      if (recalls.get(replica) === ended) recalls.delete(replica)
    })
    recalls.set(replica, ended)
  }

  /** Confirms the locks that the owner holds here, and restores those that the previous leader took with it. */
  retake({ owner, lease, keys }: RetakeRequest): RetakeResponse {
    const replica = this.#leases.serving(keys[0].key, 0)
    if (replica.frozen) throw new Misrouted(undefined)
    this.#leases.inside(replica, { keys, spans: [], tails: [] })
    const { id, generation } = replica.partition
    // It takes a split and a merge for a row to leave the partition and return.
    const tenure = lease.partition === id && lease.generation >= generation - 1 && this.#successor(replica, lease.term)
    const retakeOne = ({ key, at, mode = forKeyShare }: KeyCheck): boolean => {
      const text = keyText(key, 0, key.length)
      // The commit validates the row under a stronger lock, so only FOR KEY SHARE needs its age.
      const since = mode === forKeyShare ? at : maxTimestamp
      const held = this.#locks.heldBy(owner)
      const lock = held?.find(key) ?? -1
      if (lock >= 0 && held!.mode(lock) >= mode) return held!.timestamp(lock) <= since
      if (lease.term === noLease.term) return this.#locks.restore(owner, key, mode, maxTimestamp)
      if (!tenure || this.#locks.wasContested(text, mode, tenure.since, held)) return false
      if (this.#pending.mayBeFenced(replica, { transaction: owner.session, started: at })) return false
      probe('rowLockRetaken')
      return this.#locks.restore(owner, key, mode, since)
    }
    // A bulk set comes back in many requests, one partition after another.
    if (keys.length > knobs.explicitRowLocks)
      for (const one of this.#recent.values()) one.endMicros = this.#host.now() + knobs.lockHandoverMicros
    return { lease: this.#locks.leaseOf(replica), held: keys.map(retakeOne) }
  }

  /** Keeps the locks of a lease that is being transferred here. The transfer may still fail. */
  expect(replica: PartitionReplica, term: number, locks: Uint8Array): void {
    this.#saved.set(replica, { partition: replica.partition.id, term, key: replica.partition.start, locks })
  }

  /** Call before the locks are released. */
  leaseEnded(replica: PartitionReplica): void {
    const { partition } = replica
    try {
      if (!this.#locks.hasAnyIn(partition)) return
      const locks = this.#locks.export(partition)
      const request = { partition: partition.id, term: this.#terms.get(replica)!, key: partition.start, locks }
      this.#saved.set(replica, request)
      // A transfer has sent the locks already, but may still end with this node's election.
      if (replica.frozen) return
      probe('lapsedLeaseOffersLocks')
      this.send(partition.start, request)
    } catch (error) {
      // Too many locks. Their transactions fail at commit.
      if (!(error instanceof DbError)) throw error
    }
  }

  accept(request: HandoverRequest): void {
    const replica = this.#leases.serving(request.key, 0)
    // A transfer has already sent the partition's locks on.
    if (replica.partition.id === request.partition && !replica.frozen) this.#import(replica, request)
  }

  /** Whether locks of the previous lease may still come. The right side of a split has had none. */
  isAccepting(replica: PartitionReplica): boolean {
    const tenure = this.#recent.get(replica)
    return tenure !== undefined && tenure.previousTerm !== birthTerm
  }

  /** Call periodically. */
  expire(): void {
    const isFull = (this.#locks.grants?.size ?? 0) > knobs.lockHandoverGrants
    for (const [replica, { endMicros }] of this.#recent)
      if (isFull || endMicros <= this.#host.now()) this.#recent.delete(replica)
    if (this.#recent.size === 0) this.#locks.grants = undefined
  }

  /** The replica's lease, if it directly follows that of the term and still accepts locks. */
  #successor(replica: PartitionReplica, term: number): Tenure | undefined {
    const tenure = this.#recent.get(replica)
    return tenure?.term === replica.raft.term && tenure.previousTerm === term ? tenure : undefined
  }

  #import(replica: PartitionReplica, { term, locks }: HandoverRequest): void {
    const tenure = this.#successor(replica, term)
    if (tenure === undefined) return
    this.#locks.import(
      locks,
      (text, mode) =>
        !this.#locks.wasContested(text, mode, tenure.since) && this.#host.replicaFor(textKey(text)) === replica,
    )
    if (this.#locks.hasAnyIn(replica.partition)) this.onImport(this.#host.routes.routeOf(replica))
  }
}
