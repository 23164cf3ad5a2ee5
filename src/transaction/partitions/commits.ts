/**
 * The leaseholder's side of commits: in one Raft round, or by the prepare, record and resolve steps of two-phase commit.
 * Validating, choosing the timestamp and proposing happen in one synchronous step, under a lease checked in that step.
 */
import { maxTimestamp, storageOfKey, type Timestamp } from '../../base/index.ts'
import { coversSpan, type PartitionReplica } from '../../replication/index.ts'
import type { Span } from '../../storage/index.ts'
import { conflict } from '../transaction.ts'
import { isPointer } from './chunks.ts'
import type { CommitValidator } from './commit-validator.ts'
import {
  anchorEntry,
  encodeEntry,
  encodePrepare,
  keysOf,
  kindFence,
  kindForget,
  kindRecord,
  kindResolve,
  type RecordEntry,
  recordEntry,
  resolveEntry,
  stampWrite,
  writeHeader,
} from './entry.ts'
import { FenceCache, isCachedFence } from './fence-cache.ts'
import type { CommitParts, LargeCommits } from './large-commits.ts'
import type { LeaseHost, Leases } from './leases.ts'
import type { TransactionMachine } from './machine.ts'
import type { PendingWrites } from './pending-writes.ts'
import {
  type Checks,
  type CommitRequest,
  type OutcomeRequest,
  type PrepareRequest,
  type ResolveRequest,
  undecided,
} from './requests.ts'
import type { RowLocks } from './row-locks.ts'

export class Commits {
  readonly fences = new FenceCache()
  readonly #host: LeaseHost
  readonly #machine: TransactionMachine
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #locks: RowLocks
  readonly #validator: CommitValidator
  readonly #large: LargeCommits
  /** Prepares in flight, by transaction. */
  readonly #preparing = new Map<number, { count: number; givenUp: boolean }>()

  constructor(parts: CommitParts, validator: CommitValidator, large: LargeCommits) {
    this.#host = parts.host
    this.#machine = parts.machine
    this.#leases = parts.leases
    this.#pending = parts.pending
    this.#locks = parts.locks
    this.#validator = validator
    this.#large = large
  }

  /** Commits a transaction that writes one partition: one Raft round. */
  async commit(request: CommitRequest): Promise<Timestamp> {
    const { payload, transaction, owner } = request
    if (isPointer(payload, writeHeader)) return await this.#large.commit(request)
    const { keys, first, last } = keysOf(payload, writeHeader)
    this.#host.replicaFor(first)?.load.note(this.#leases.origin, first, last)
    for (;;) {
      const replica = this.#leases.writable(first, keys)
      const checks = this.#reachable(replica, request.checks)
      if (this.#host.engine.stalled) {
        await this.#host.engine.unstalled()
        continue
      }
      const wait =
        this.#checkCachedFence(replica, request.checks) ??
        this.#validator.check({ checks, owner, transaction }, keys, maxTimestamp)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.#leases.requireSpace(replica, payload.subarray(writeHeader))
      const timestamp = this.#host.clock.next()
      if (checks.keys.length < request.checks.keys.length)
        this.fences.lastUsed.set(storageOfKey(replica.partition.start), timestamp)
      stampWrite(payload, replica.partition.generation, timestamp)
      const applied = await this.#pending.propose(replica, payload, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0) throw conflict('recovery intervened while its outcome was unknown')
      // Another gateway sends no release after this response.
      if (owner.node === this.#host.nodeId) this.#locks.releaseAll(this.#locks.of(owner))
      else this.#locks.release({ owner, keys: undefined })
      return timestamp
    }
  }

  /**
   * Returns the checks without a cached fence. All of a node's leases share one clock, so it can check keys of any
   * partition that it leads. Throws Regroup for other keys.
   */
  #reachable(replica: PartitionReplica, { keys, spans, tails }: Checks): Checks {
    const own = keys.filter(({ key }) => !isCachedFence(replica.partition, key))
    this.#leases.inside(replica, {
      keys: own.filter(({ key }) => this.#leases.serves(key, 0) === undefined),
      spans,
      tails,
    })
    return { keys: own, spans, tails }
  }

  #checkCachedFence(replica: PartitionReplica, { keys }: Checks): Promise<void> | undefined {
    const check = keys.find(({ key }) => isCachedFence(replica.partition, key))
    if (check === undefined) return undefined
    const { version, loading } = this.fences.get(replica, check.key)
    if (version === undefined) return loading
    if (version > check.at) throw conflict('the definition of a table that it writes was changed')
    this.#host.clock.observe(version)
    return undefined
  }

  /** Returns a timestamp above every commit that has used the partition's cached fence. */
  revokeFence(span: Span): Timestamp {
    const replica = this.#leases.serving(span.start, 0)
    if (!coversSpan(replica.partition, span)) throw this.#leases.regroup(replica)
    this.fences.revoke(replica)
    // A lease starts above all commits of the leaseholders before.
    return 1 + Math.max(this.#leases.uncertainty.leaseStart, this.fences.lastUsed.get(storageOfKey(span.start)) ?? 0)
  }

  async prepare(request: PrepareRequest): Promise<Timestamp> {
    const { transaction } = request
    let turn = this.#preparing.get(transaction)
    if (turn === undefined) this.#preparing.set(transaction, (turn = { count: 0, givenUp: false }))
    turn.count++
    try {
      return await this.#prepare(request, turn)
    } finally {
      if (--turn.count === 0) this.#preparing.delete(transaction)
    }
  }

  async #prepare(request: PrepareRequest, turn: { readonly givenUp: boolean }): Promise<Timestamp> {
    const { transaction, writes } = request
    if (isPointer(writes, 0)) return await this.#large.prepare(request, turn)
    const { keys, first, last } = keysOf(writes, 0)
    this.#host.replicaFor(first)?.load.note(this.#leases.origin, first, last)
    for (;;) {
      // A prepare now would block the transaction's own next attempt until recovery resolves it.
      if (turn.givenUp) throw conflict('recovery intervened before it was prepared')
      const replica = this.#leases.writable(first, keys)
      if (this.#machine.state(replica).hasOtherShare(transaction, first)) throw this.#leases.regroup(replica)
      this.#leases.inside(replica, request.checks)
      if (this.#host.engine.stalled) {
        await this.#host.engine.unstalled()
        continue
      }
      const wait = this.#validator.check(request, keys, maxTimestamp)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.#leases.requireSpace(replica, writes)
      const timestamp = this.#host.clock.next()
      const entry = encodePrepare(replica, request, timestamp)
      const applied = await this.#pending.propose(replica, entry, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0 && !replica.removed && this.#machine.state(replica).hasOtherShare(transaction, first)) continue
      if (applied === 0) throw conflict('recovery intervened before all partitions had prepared it')
      return timestamp
    }
  }

  async record(request: RecordEntry): Promise<Timestamp> {
    for (;;) {
      const replica = this.#leases.serving(request.anchor, request.timestamp)
      const entry = encodeEntry(kindRecord, replica.partition.generation, recordEntry, request)
      const applied = await this.#pending.propose(replica, entry, request.transaction, request.timestamp, [])
      if (applied !== 'stale') return applied
    }
  }

  async resolve(request: ResolveRequest): Promise<void> {
    for (;;) {
      const replica = this.#leases.serving(request.key, request.timestamp)
      const { transaction, timestamp } = request
      const { prepared, chunks } = this.#machine.state(replica)
      if (timestamp === 0 && !prepared.has(transaction) && chunks.has(transaction)) {
        await this.outcome({ transaction, key: request.key, fence: true })
        return
      }
      if (!prepared.has(transaction)) {
        const turn = timestamp === 0 ? this.#preparing.get(transaction) : undefined
        if (turn === undefined) return
        turn.givenUp = true
        const flight = this.#pending.proposalOf(transaction, replica)
        if (flight === undefined) return
        await flight.ready()
        continue
      }
      // The anchor's leaseholder moves its clock past the commit timestamp before the commit point.
      const { anchor, timestamp: preparedAt } = prepared.get(transaction)!
      if (this.#leases.serves(anchor, 0) === undefined) this.#leases.uncertainty.noteCommit(preparedAt, timestamp)
      const entry = encodeEntry(kindResolve, replica.partition.generation, resolveEntry, request)
      if ((await this.#pending.propose(replica, entry, transaction, timestamp, [])) !== 'stale') return
    }
  }

  /** Returns the commit timestamp, 0 if the transaction aborted, or `undecided`. */
  async outcome(request: OutcomeRequest): Promise<Timestamp> {
    const { transaction, key } = request
    for (;;) {
      const replica = this.#leases.serving(key, 0)
      const known = this.#machine.state(replica).outcome(transaction)
      if (known !== undefined) return known
      if (!request.fence) return undecided
      const entry = encodeEntry(kindFence, replica.partition.generation, anchorEntry, { transaction, anchor: key })
      const applied = await this.#pending.propose(replica, entry, transaction, 0, [])
      if (applied !== 'stale') return applied
    }
  }

  async forget(transaction: number, anchor: Uint8Array): Promise<void> {
    for (;;) {
      const replica = this.#leases.serving(anchor, 0)
      if (!this.#machine.state(replica).records.has(transaction)) return
      const entry = encodeEntry(kindForget, replica.partition.generation, anchorEntry, { transaction, anchor })
      if ((await this.#pending.propose(replica, entry, 0, 0, [])) !== 'stale') return
    }
  }
}
