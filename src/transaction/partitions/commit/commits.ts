/**
 * The leaseholder's side of commits: of one partition, and the prepare, record and resolve steps of several (staging.ts).
 * Validating, choosing the timestamp and proposing happen in one synchronous step, under a lease checked in that step.
 */
import { maxTimestamp, probe, storageOfKey, type Timestamp } from '../../../base/index.ts'
import { coversSpan, type PartitionReplica } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import { conflict } from '../../transaction.ts'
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
} from '../entry.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { OutcomeUnknown } from '../misrouted.ts'
import {
  type AttemptId,
  type Checks,
  type CommitRequest,
  type OutcomeRequest,
  type PrepareRequest,
  type ResolveRequest,
  type StageRequest,
  undecided,
  type Validity,
} from '../requests.ts'
import { isPointer } from './chunks.ts'
import { onePhaseCarrier } from './commit-paths.ts'
import { FenceCache } from './fence-cache.ts'

export class Commits {
  readonly fences: FenceCache
  readonly #at: Leaseholder
  /** Prepares in flight, by transaction. */
  readonly #preparing = new Map<number, { count: number; givenUp: boolean }>()

  constructor(leaseholder: Leaseholder) {
    this.#at = leaseholder
    this.fences = new FenceCache(leaseholder.host.clock)
  }

  /** Commits a transaction that writes one partition: one Raft round. */
  async commit(request: CommitRequest): Promise<Timestamp> {
    const { payload, transaction, owner } = request
    if (isPointer(payload, writeHeader)) return await this.#at.large.commit(request)
    const { keys, first } = keysOf(payload, writeHeader)
    this.#at.host.replicaFor(first)?.load.noteCommit(this.#at.leases.origin, keys)
    // It has no prepare that others could wait for, so its own waits cannot deadlock. An optimistic run gives way instead.
    const isAlone = !request.checks.keys.some((check) => check.optimistic)
    for (;;) {
      const replica = this.#at.leases.writable(first, keys, request.started)
      this.requireUnfenced(replica, request)
      const checks = this.#reachable(replica, request.checks)
      if (this.#at.host.engine.stalled) {
        await this.#at.host.engine.unstalled()
        continue
      }
      const { sharedLogs } = this.#at.host
      const carrier = onePhaseCarrier(this.#at.host, replica, payload)
      if (carrier instanceof Promise) {
        await carrier
        continue
      }
      const wait =
        this.#at.tokens.check(replica, keys.at(-1)) ??
        this.fences.check(replica, request.checks) ??
        this.#at.validator.check({ checks, owner, transaction }, keys, maxTimestamp, isAlone)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.#at.leases.requireSpace(replica, payload.subarray(writeHeader))
      const timestamp = this.#at.host.clock.next()
      if (checks !== request.checks) this.fences.noteUse(replica, timestamp)
      stampWrite(payload, replica.partition.generation, timestamp)
      const entry = carrier ? sharedLogs.entryFor(carrier, [{ replica, set: payload.subarray(writeHeader) }]) : payload
      const applied = await this.#at.pending.propose(carrier ?? replica, entry, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0) throw conflict('recovery intervened while its outcome was unknown')
      this.#at.locks.releaseCommitted(owner)
      return timestamp
    }
  }

  /** Throws Regroup, after which a gateway that still waits begins a new attempt. */
  requireUnfenced(replica: PartitionReplica, attempt: AttemptId): void {
    if (!this.#at.pending.mayBeFenced(replica, attempt)) return
    probe('commitAfterFence')
    throw this.#at.leases.regroup(replica)
  }

  /**
   * Returns the checks without a cached fence. All of a node's leases share one clock, so it can check keys of any
   * partition that it leads. Throws Regroup for other keys.
   */
  #reachable(replica: PartitionReplica, all: Checks): Checks {
    const { leases } = this.#at
    const checks = this.fences.without(replica, all)
    const isServed = (span: Span): boolean => {
      const other = leases.serves(span.start, 0)
      return other !== undefined && coversSpan(other.partition, span)
    }
    const keys = checks.keys.filter(({ key }) => leases.serves(key, 0) === undefined)
    leases.inside(replica, { keys, spans: checks.spans.filter((span) => !isServed(span)), tails: checks.tails })
    return checks
  }

  /** Returns a timestamp above every commit that has used the partition's cached fence. */
  revokeFence(span: Span): Timestamp {
    const replica = this.#at.leases.serving(span.start, 0)
    if (!coversSpan(replica.partition, span)) throw this.#at.leases.regroup(replica)
    probe('cachedFenceRevoked')
    this.fences.revoke(replica)
    // A lease starts above all commits of the leaseholders before.
    return 1 + Math.max(this.#at.leases.uncertainty.leaseStart, this.fences.lastUsed.get(storageOfKey(span.start)) ?? 0)
  }

  prepare(request: PrepareRequest): Promise<Timestamp> {
    return this.#whilePreparing(request.transaction, (turn) => this.#prepare(request, turn))
  }

  stage(request: StageRequest): Promise<Validity> {
    return this.#whilePreparing(request.transaction, (turn) => this.#at.staging.stage(request, turn))
  }

  /** An abort that arrives meanwhile sets `givenUp`. */
  async #whilePreparing<T>(transaction: number, work: (turn: { readonly givenUp: boolean }) => Promise<T>): Promise<T> {
    let turn = this.#preparing.get(transaction)
    if (turn === undefined) this.#preparing.set(transaction, (turn = { count: 0, givenUp: false }))
    turn.count++
    try {
      return await work(turn)
    } finally {
      if (--turn.count === 0) this.#preparing.delete(transaction)
    }
  }

  async #prepare(request: PrepareRequest, turn: { readonly givenUp: boolean }): Promise<Timestamp> {
    const { transaction, writes } = request
    if (isPointer(writes, 0)) return await this.#at.large.prepare(request, turn)
    const { keys, first } = keysOf(writes, 0)
    this.#at.host.replicaFor(first)?.load.noteCommit(this.#at.leases.origin, keys)
    for (;;) {
      // A prepare now would block the transaction's own next attempt until recovery resolves it.
      if (turn.givenUp) throw conflict('recovery intervened before it was prepared')
      const replica = this.#at.leases.writable(first, keys, request.started)
      if (this.#at.machine.state(replica).hasOtherShare(transaction, first)) throw this.#at.leases.regroup(replica)
      this.#at.leases.inside(replica, request.checks)
      this.requireUnfenced(replica, request)
      if (this.#at.host.engine.stalled) {
        await this.#at.host.engine.unstalled()
        continue
      }
      const wait = this.#at.tokens.check(replica, keys.at(-1)) ?? this.#at.validator.check(request, keys, maxTimestamp)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.#at.leases.requireSpace(replica, writes)
      const timestamp = this.#at.host.clock.next()
      const entry = encodePrepare(replica, request, timestamp)
      const applied = await this.#at.pending.propose(replica, entry, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0 && !replica.removed && this.#at.machine.state(replica).hasOtherShare(transaction, first))
        continue
      if (applied === 0) throw conflict('recovery intervened before all partitions had prepared it')
      return timestamp
    }
  }

  async record(request: RecordEntry): Promise<Timestamp> {
    const { host, leases, machine, holds } = this.#at
    const partners = host.replicaFor(request.anchor)?.load.partners
    for (const key of request.participants) partners?.add(host.router.find(key)?.partition.id ?? 0)
    for (;;) {
      const replica = leases.serving(request.anchor, request.timestamp)
      holds.release(request.transaction)
      const prepared = machine.state(replica).prepared.get(request.transaction)
      if (prepared?.staging) leases.uncertainty.noteCommit(prepared.timestamp, request.timestamp)
      const entry = encodeEntry(kindRecord, replica.partition.generation, recordEntry, request)
      const applied = await this.#at.pending.propose(replica, entry, request.transaction, request.timestamp, [])
      if (applied !== 'stale') return applied
    }
  }

  async resolve(request: ResolveRequest): Promise<void> {
    for (;;) {
      const replica = this.#at.leases.serving(request.key, request.timestamp)
      const { transaction } = request
      const { prepared, chunks } = this.#at.machine.state(replica)
      const share = prepared.get(transaction)
      // An installed share has committed, although recovery finds no share in a partition that has settled it.
      const timestamp = share?.isInstalled ? share.timestamp : request.timestamp
      this.#at.holds.release(transaction)
      if (timestamp === 0 && !prepared.has(transaction) && chunks.has(transaction)) {
        await this.outcome({ transaction, key: request.key, fence: true })
        return
      }
      if (share === undefined) {
        const turn = timestamp === 0 ? this.#preparing.get(transaction) : undefined
        if (turn === undefined) return
        turn.givenUp = true
        const flight = this.#at.pending.awaitProposal(transaction, replica)
        if (flight === undefined) return
        await flight
        continue
      }
      // In a two-phase commit, the anchor's leaseholder moves its clock past the commit timestamp before the commit point.
      const { anchor, timestamp: preparedAt, staging } = share
      if (staging || this.#at.leases.serves(anchor, 0) === undefined)
        this.#at.leases.uncertainty.noteCommit(preparedAt, timestamp)
      const entry = encodeEntry(kindResolve, replica.partition.generation, resolveEntry, { transaction, timestamp })
      if ((await this.#at.pending.propose(replica, entry, transaction, timestamp, [])) !== 'stale') return
    }
  }

  /** Returns the commit timestamp, 0 if the transaction aborted, or `undecided`. Throws OutcomeUnknown if it may be forgotten. */
  async outcome(request: OutcomeRequest): Promise<Timestamp> {
    const { key, started } = request
    const outcome = await this.#decide(request)
    // Recovery asks only while a prepare is unresolved, and the commit record stays for as long.
    if (outcome !== 0 || started === undefined) return outcome
    if (started > this.#at.machine.state(this.#at.leases.serving(key, 0)).recent.commitMark) return 0
    const carried = this.#at.machine.commitTimestampOf(request.transaction)
    if (carried > 0) return carried
    probe('outcomeForgotten')
    throw new OutcomeUnknown()
  }

  async #decide(request: OutcomeRequest): Promise<Timestamp> {
    const { transaction, key } = request
    for (;;) {
      const replica = this.#at.leases.serving(key, request.started ?? 0)
      const state = this.#at.machine.state(replica)
      const known = state.outcome(transaction)
      if (known !== undefined) return known
      const prepared = state.prepared.get(transaction)
      if (prepared?.staging && state.validityOf(transaction, prepared.anchor))
        return await this.#at.staging.recover(prepared, request.fence)
      if (!request.fence) return undecided
      // A fence must not follow a staged anchor in the log: that transaction may have committed.
      const flight = this.#at.pending.awaitProposal(transaction, replica)
      if (flight !== undefined) {
        await flight
        continue
      }
      probe('commitFenced')
      const entry = encodeEntry(kindFence, replica.partition.generation, anchorEntry, { transaction, anchor: key })
      const applied = await this.#at.pending.propose(replica, entry, transaction, 0, [])
      if (applied !== 'stale') return applied
    }
  }

  async forget(transaction: number, anchor: Uint8Array): Promise<void> {
    for (;;) {
      const replica = this.#at.leases.serving(anchor, 0)
      if (!this.#at.machine.state(replica).records.has(transaction)) return
      const entry = encodeEntry(kindForget, replica.partition.generation, anchorEntry, { transaction, anchor })
      if ((await this.#at.pending.propose(replica, entry, 0, 0, [])) !== 'stale') return
    }
  }
}
