/**
 * Passes row locks on when a lease is transferred, or has lapsed in a short stall. The former leaseholder
 * offers them to the next one, which may be itself. That one accepts a lock if no other leader has served in between, and
 * it has granted no lock on the row yet.
 */
import { DbError, knobs, probe, type Timestamp } from '../../base/index.ts'
import { birthTerm, type PartitionReplica } from '../../replication/index.ts'
import { textKey } from '../buffer/key-text.ts'
import type { LeaseHost, Leases } from './leases.ts'
import type { HandoverRequest } from './requests.ts'
import type { RowLocks } from './row-locks.ts'

interface Tenure {
  readonly term: number
  /** The term of the last leader that may have served before. */
  readonly previousTerm: number | undefined
  readonly since: Timestamp
  readonly endMicros: number
}

export class LockHandover {
  /** Sends the locks to the leaseholder of the key. */
  send!: (key: Uint8Array, request: HandoverRequest) => void
  readonly #host: LeaseHost
  readonly #leases: Leases
  readonly #locks: RowLocks
  readonly #terms = new WeakMap<PartitionReplica, number>()
  /** The leases that still accept locks. `RowLocks.grants` is kept while there are any. */
  readonly #recent = new Map<PartitionReplica, Tenure>()
  readonly #saved = new WeakMap<PartitionReplica, HandoverRequest>()

  constructor(host: LeaseHost, leases: Leases, locks: RowLocks) {
    this.#host = host
    this.#leases = leases
    this.#locks = locks
  }

  leaseAcquired(replica: PartitionReplica): void {
    const { term } = replica.raft
    const { previousTerm } = replica
    this.#terms.set(replica, term)
    // The right side of a split keeps the locks that its left side granted here, unless another node has led it since.
    if (previousTerm !== birthTerm) this.#locks.lose(replica.partition)
    this.#locks.grants ??= new Map()
    this.#recent.set(replica, {
      term,
      previousTerm,
      since: this.#host.clock.next(),
      endMicros: this.#host.now() + knobs.lockHandoverMicros,
    })
    const saved = this.#saved.get(replica)
    this.#saved.delete(replica)
    if (saved !== undefined) this.#import(replica, saved)
  }

  /** Keeps the locks of a lease that is being transferred here. The transfer may still fail. */
  expect(replica: PartitionReplica, term: number, locks: Uint8Array): void {
    this.#saved.set(replica, { partition: replica.partition.id, term, key: replica.partition.start, locks })
  }

  /** Call before the locks are released. */
  leaseLapsed(replica: PartitionReplica): void {
    const { partition } = replica
    try {
      if (!this.#locks.hasAnyIn(partition)) return
      const locks = this.#locks.export(partition)
      const request = { partition: partition.id, term: this.#terms.get(replica)!, key: partition.start, locks }
      probe('lapsedLeaseOffersLocks')
      this.#saved.set(replica, request)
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

  /** Call periodically. */
  expire(): void {
    const isFull = (this.#locks.grants?.size ?? 0) > knobs.lockHandoverGrants
    for (const [replica, { endMicros }] of this.#recent)
      if (isFull || endMicros <= this.#host.now()) this.#recent.delete(replica)
    if (this.#recent.size === 0) this.#locks.grants = undefined
  }

  #import(replica: PartitionReplica, { term, locks }: HandoverRequest): void {
    const tenure = this.#recent.get(replica)
    if (tenure?.term !== replica.raft.term || tenure.previousTerm !== term) return
    const isUntouched = (text: string): boolean => (this.#locks.grants!.get(text) ?? 0) < tenure.since
    this.#locks.import(locks, (text) => isUntouched(text) && this.#host.replicaFor(textKey(text)) === replica)
  }
}
