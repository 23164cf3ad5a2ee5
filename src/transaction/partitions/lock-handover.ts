/**
 * Saves the row locks of a lease that has lapsed, so that a short stall does not abort transactions. The former leaseholder
 * offers them to the next one, which may be itself. That one accepts a lock if no other leader has served in between, and
 * it has granted no lock on the row yet.
 */
import { DbError, type Timestamp } from '../../base/index.ts'
import type { PartitionReplica } from '../../replication/index.ts'
import { textKey } from '../buffer/key-text.ts'
import type { LeaseHost, Leases } from './leases.ts'
import type { HandoverRequest } from './requests.ts'
import type { RowLocks } from './row-locks.ts'

/** A new leaseholder accepts locks for so long, or until it has granted so many. */
const windowMicros = 3_000_000
const maxGrants = 100_000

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
    this.#locks.grants ??= new Map()
    this.#recent.set(replica, {
      term,
      previousTerm,
      since: this.#host.clock.next(),
      endMicros: this.#host.now() + windowMicros,
    })
    const saved = this.#saved.get(replica)
    this.#saved.delete(replica)
    if (saved !== undefined) this.#import(replica, saved)
  }

  /** Call before the locks are released. */
  leaseLapsed(replica: PartitionReplica): void {
    const { partition } = replica
    try {
      if (!this.#locks.hasAnyIn(partition)) return
      const locks = this.#locks.export(partition)
      const request = { partition: partition.id, term: this.#terms.get(replica)!, key: partition.start, locks }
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
    const isFull = (this.#locks.grants?.size ?? 0) > maxGrants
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
