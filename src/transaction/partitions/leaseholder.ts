/**
 * The leaseholder's side of transactions: reads that hold back later writes, row locks, validation, prepares.
 *
 * One clock per node does what a `maxReadTs` per partition would: a read at S first moves the clock to S, and commit
 * timestamps are taken from the same clock, so every commit that is not registered yet lies above every read served.
 *
 *   commit   validate, C = clock, register in flight, append     one synchronous step under a lease checked in it
 *   read     clock ≥ S, then wait for what is in flight or prepared at or below S on the keys read
 *
 * Not here: gateways (cluster-transaction.ts), applying (machine.ts), remote owners' lives (cluster-store.ts).
 */
import {
  DbError,
  END,
  type HybridClock,
  maxSkewMicros,
  maxTimestamp,
  ROW,
  type Timestamp,
  WAIT,
} from '../../base/index.ts'
import { copyOf, stampSet } from '../../encoding/index.ts'
import {
  covers,
  coversSpan,
  type Host,
  type Outcome,
  type PartitionReplica,
  uncertaintyMicros,
} from '../../replication/index.ts'
import { type Engine, type Found, type Span, snapshotTooOld } from '../../storage/index.ts'
import { keyText, textKey } from '../buffer/key-text.ts'
import { storageId } from '../buffer/overlay.ts'
import { needsRoom } from '../full-disk.ts'
import { endWait, type LockOwner, type LockTable } from '../lock-table.ts'
import { rowLockNotAvailable } from '../transaction.ts'
import { CatalogLeases } from './catalog-leases.ts'
import { type Chunked, isPointer } from './chunks.ts'
import {
  encodeAnchor,
  encodePrepare,
  encodeRecord,
  encodeResolve,
  keysOf,
  kindFence,
  kindForget,
  stampWrite,
  writeHeader,
} from './entry.ts'
import { FenceCache, fenceBytes, isCachedFence } from './fence-cache.ts'
import { FollowerReads } from './follower-reads.ts'
import { type Blocking, InFlight, mayWait } from './in-flight.ts'
import { LargeCommits } from './large-commits.ts'
import { LockOwners, ownerName } from './lock-owners.ts'
import type { Applied, MachineEvents, TransactionMachine } from './machine.ts'
import { aborted, Misrouted, outcomeUnknown, Regroup } from './misrouted.ts'
import {
  type Checks,
  type CommitRequest,
  chooseTimestamp,
  type KeyCheck,
  type LockAnswer,
  type LockRequest,
  latestTimestamp,
  type OutcomeRequest,
  type OwnerId,
  type PrepareRequest,
  type ReadAnswer,
  type ReadRequest,
  type RecordRequest,
  type ResolveRequest,
  type RowProgram,
  type ScanAnswer,
  type ScanRequest,
  undecided,
  type ValidateRequest,
} from './requests.ts'
import { collect, intersect, rest, scanEdge } from './scan-part.ts'
import { Uncertainty } from './uncertainty.ts'

const manyChecks = 8

const superseded = new DbError('query_canceled', 'the transaction requested another lock')

export class Leaseholder implements MachineEvents {
  readonly host: Host
  readonly engine: Engine
  readonly clock: HybridClock
  readonly machine: TransactionMachine
  readonly rows: LockTable
  readonly locks: LockOwners
  /** What this node's other replicas answer. */
  readonly followers: FollowerReads
  /** Leases that ended other than by a transfer. */
  leasesLost = 0
  /** The gateway of the request that is starting in this step. */
  origin: number
  readonly fences = new FenceCache()
  readonly uncertainty = new Uncertainty()
  /** Writes that came in chunks, on their way to their commit. */
  readonly large: LargeCommits
  readonly catalogLeases = new CatalogLeases(this)
  /** Reads programs of scans; undefined: it cannot, so all rows are answered. */
  compileProgram: ((program: Uint8Array) => RowProgram | undefined) | undefined
  programOf(bytes: Uint8Array | undefined): RowProgram | undefined {
    return bytes === undefined ? undefined : this.compileProgram?.(bytes)
  }
  readonly #inFlightKeys = new Map<string, InFlight>()
  readonly #inFlight = new Set<InFlight>()
  readonly #found: Found
  /** Prepares under way, by transaction. */
  readonly #preparing = new Map<number, { count: number; givenUp: boolean }>()

  constructor(
    host: Host,
    machine: TransactionMachine,
    rows: LockTable,
    distance: (node: number) => number | undefined,
  ) {
    this.host = host
    this.origin = host.nodeId
    this.engine = host.engine
    this.clock = host.clock
    this.machine = machine
    this.rows = rows
    this.locks = new LockOwners(rows)
    this.followers = new FollowerReads(host, machine, this, distance)
    this.large = new LargeCommits(this)
    this.#found = host.engine.found()
  }

  // ---- leases

  /** The replica that serves the key at the timestamp in this very step. Raises Misrouted. */
  serving(key: Uint8Array, at: Timestamp): PartitionReplica {
    const replica = this.host.replicaFor(key)
    if (replica === undefined || !covers(replica.partition, key)) throw new Misrouted(this.host.router.find(key))
    if (at > this.clock.last) this.observe(at)
    if (!replica.holdsLease(this.clock.last)) throw new Misrouted(this.host.router.find(key))
    return replica
  }

  /** Like `serving`, without raising. */
  serves(key: Uint8Array, at: Timestamp): PartitionReplica | undefined {
    const replica = this.host.replicaFor(key)
    if (replica === undefined || !covers(replica.partition, key)) return undefined
    if (at > this.clock.last) this.observe(at)
    return replica.holdsLease(this.clock.last) ? replica : undefined
  }

  /** Moves the clock to another node's timestamp. Throws if that is further ahead than clocks may be. */
  observe(at: Timestamp): void {
    if (!this.host.clockGuard.trusted) return
    if (at > Math.max(this.host.clockGuard.wallMicros(), this.clock.last) + uncertaintyMicros + maxSkewMicros) {
      throw new DbError('operator_intervention', 'the request timestamp is too far ahead of this node’s clock', {
        hint: 'Check the clocks of the nodes (NTP).',
      })
    }
    this.clock.observe(at)
  }

  leaseAcquired(replica: PartitionReplica): void {
    this.catalogLeases.leaseAcquired(replica)
    this.uncertainty.leaseStart = this.clock.next()
  }

  leaseLost(replica: PartitionReplica): void {
    if (!replica.frozen) this.leasesLost++
    const lost = new Misrouted(undefined)
    const covered = (text: string) => covers(replica.partition, textKey(text))
    this.locks.lose(replica.partition)
    this.rows.abortWaits(covered, lost)
    for (const one of this.#inFlight) if (one.replica === replica) one.wake()
    this.large.leaseLost(replica)
    this.machine.wakeWaiters(replica)
  }

  quiescent(replica: PartitionReplica): boolean {
    for (const one of this.#inFlight) if (one.replica === replica) return false
    return this.large.quiescent(replica)
  }

  split(): void {}

  // ---- what stands in the way

  /**
   * Returns another transaction's undecided write to the key, at or below the timestamp.
   * @param preparedTo a read's uncertainty limit: a prepared transaction may have committed on another node already
   */
  blocking(text: string, at: Timestamp, transaction: number, preparedTo = at): Blocking | undefined {
    if (this.#inFlightKeys.size > 0) {
      const one = this.#inFlightKeys.get(text)
      if (one !== undefined && one.timestamp <= at && one.transaction !== transaction) return one
    }
    if (this.machine.prepared.size > 0) {
      const one = this.machine.prepared.blocking(text, preparedTo, transaction)
      if (one !== undefined) return one
    }
    return this.large.busy ? this.large.blocking(text, at, transaction) : undefined
  }

  /** Whether anything may stand in the way of a read at all. */
  get busy(): boolean {
    return this.#inFlightKeys.size > 0 || this.machine.prepared.size > 0 || this.large.busy
  }

  blockingSpan(span: Span, at: Timestamp, transaction: number, preparedTo = at): Blocking | undefined {
    if (this.#inFlight.size === 0 && this.machine.prepared.size === 0 && !this.large.busy) return undefined
    const start = keyText(span.start, 0, span.start.length)
    const end = span.end === undefined ? undefined : keyText(span.end, 0, span.end.length)
    const inside = (text: string) => text >= start && (end === undefined || text < end)
    for (const one of this.#inFlight)
      if (one.timestamp <= at && one.transaction !== transaction && one.keys.some(inside)) return one
    const prepared = this.machine.prepared.blockingSpan(start, end, preparedTo, transaction)
    if (prepared !== undefined) return prepared
    return this.large.blockingSpan(start, end, at, transaction)
  }

  /** A write of another transaction to one of the keys of chunks, in flight or prepared. */
  standing(chunked: Chunked): Blocking | undefined {
    for (const one of this.#inFlight)
      if (one.transaction !== chunked.transaction && one.keys.some((text) => chunked.has(text))) return one
    return this.machine.prepared.among(chunked)
  }

  // ---- reads

  chosen(at: Timestamp): Timestamp {
    return at === chooseTimestamp || at === latestTimestamp ? this.clock.next() : at
  }

  /** Returns the end of a request's uncertainty interval here. `arrived` is this node's clock when the request came. */
  uncertaintyLimit(request: Omit<ReadRequest, 'key'>, at: Timestamp, arrived: Timestamp): Timestamp {
    if (request.at <= 0) return at
    return this.uncertainty.limit(at, request.uncertainTo, request.chosenBy === this.host.nodeId ? at : arrived)
  }

  /** Raises snapshot_too_old when versions that a reader at the timestamp has to see may be gone here. */
  requireKept(at: Timestamp): void {
    const { collectedBefore } = this.engine
    if (at > 0 && at < collectedBefore) throw snapshotTooOld(at, collectedBefore)
  }

  /** Whether what was found of a key may differ from what was read at the timestamp: a deletion since then may be gone. */
  keyChanged(key: Uint8Array, { timestamp }: Found, at: Timestamp): boolean {
    // Schema fences are never deleted. A table converted from a standalone node has none yet.
    if (key.length === fenceBytes) return timestamp > at
    return timestamp > at || (timestamp === 0 && at > 0 && at < this.engine.collectedBefore)
  }

  /** Returns undefined if this node does not hold the lease, or the read would have to wait. */
  readNow(request: ReadRequest): ReadAnswer | undefined {
    const replica = this.serves(request.key, request.at)
    if (replica === undefined) return undefined
    replica.load.note(this.origin, request.key)
    const result = this.#tryRead(request, this.#found, this.clock.last)
    return 'ready' in result ? undefined : result
  }

  async read(request: ReadRequest): Promise<ReadAnswer> {
    const found = this.engine.found()
    const arrived = this.clock.last
    for (;;) {
      this.serving(request.key, request.at)
      const result = this.#tryRead(request, found, arrived)
      if (!('ready' in result)) return result
      await result.ready()
    }
  }

  #tryRead(request: ReadRequest, found: Found, arrived: Timestamp): ReadAnswer | { ready(): Promise<void> } {
    const { key } = request
    const node = this.host.nodeId
    this.requireKept(request.at)
    const at = this.chosen(request.at)
    const to = this.uncertaintyLimit(request, at, arrived)
    const blocking = this.busy ? this.blocking(keyText(key, 0, key.length), at, 0, to) : undefined
    if (blocking !== undefined) return blocking
    const step = this.engine.get(key, to, found)
    if (step === WAIT) return found
    if (found.timestamp > at) return { at, node, uncertain: found.timestamp, timestamp: 0, value: undefined }
    const value = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    return { at, node, uncertain: 0, timestamp: found.timestamp, value }
  }

  async scan(request: ScanRequest): Promise<ScanAnswer> {
    const { span, reverse } = request
    const arrived = this.clock.last
    for (;;) {
      const edge = scanEdge(this.host.router, span, reverse)
      if (edge === undefined) throw new Misrouted(undefined)
      const replica = this.serving(edge, request.at)
      this.requireKept(request.at)
      const part = intersect(span, replica.partition)
      replica.load.note(this.origin, part.start)
      const at = this.chosen(request.at)
      const to = this.uncertaintyLimit(request, at, arrived)
      const blocking = this.blockingSpan(part, at, 0, to)
      if (blocking !== undefined) {
        await blocking.ready()
        continue
      }
      if (to > at) {
        const step = this.engine.changed(part, at, to, this.#found)
        if (step === WAIT) {
          await this.#found.ready()
          continue
        }
        if (step === ROW) return { at, uncertain: this.#found.timestamp, entries: new Uint8Array(0), resume: span }
      }
      const cursor = this.engine.cursor(part, at, reverse ? { reverse: true } : undefined)
      try {
        return await collect(cursor, request, part, at, this.programOf(request.program))
      } finally {
        cursor.close()
      }
    }
  }

  /** The first part of a scan, when this node leads it, and what is left. */
  localPart(span: Span, reverse: boolean, at: Timestamp): { span: Span; rest: Span | undefined } | undefined {
    const edge = scanEdge(this.host.router, span, reverse)
    const replica = edge === undefined ? undefined : this.serves(edge, at)
    if (replica === undefined) return undefined
    this.requireKept(at)
    const part = intersect(span, replica.partition)
    replica.load.note(this.origin, part.start)
    return { span: part, rest: rest(span, reverse, part, undefined) }
  }

  // ---- locks

  /** The lock if it can be had in this step; undefined: wait for it by `lock`. */
  lockNow(request: LockRequest, owner: LockOwner): LockAnswer | undefined {
    const { key, mode } = request
    if (owner.waiting !== undefined) return undefined
    const replica = this.serves(key, 0)
    if (replica === undefined || replica.frozen) return undefined
    const text = keyText(key, 0, key.length)
    if (this.blocking(text, maxTimestamp, request.transaction) !== undefined) return undefined
    if (!this.rows.tryAcquire(owner, text, mode)) return undefined
    return this.#lockAnswer(key, this.#found, this.locks.hold(owner, text, mode, this.clock.next()))
  }

  /** Raises lock_not_available, deadlock_detected, Misrouted. */
  async lock(request: LockRequest): Promise<LockAnswer> {
    const owner = this.locks.of(request.owner)
    try {
      return await this.#lock(request, owner)
    } catch (error) {
      if (error !== superseded) this.rows.giveUp(owner)
      throw error
    }
  }

  async #lock(request: LockRequest, owner: LockOwner): Promise<LockAnswer> {
    const { key, mode, policy } = request
    const name = ownerName(request.owner)
    const text = keyText(key, 0, key.length)
    for (;;) {
      // Released while it waited: a lock granted now would be nobody's.
      if (this.locks.byName.get(name) !== owner) throw new DbError('query_canceled', 'the transaction has ended')
      // Once the next leader has been told of the locks there are, it would never hear of this one.
      if (this.serving(key, 0).frozen) throw new Misrouted(undefined)
      const blocking = this.blocking(text, maxTimestamp, request.transaction)
      if (blocking !== undefined) {
        if (policy === 'nowait') throw rowLockNotAvailable()
        if (policy === 'skip') return notGranted(this.host.nodeId)
        await blocking.ready()
        continue
      }
      // Its statement was cancelled, or an answer came too late: nobody waits for what it asked for before.
      const former = owner.waiting
      if (former !== undefined && former.lock.key !== text) endWait(owner, superseded)
      if (policy === 'wait') {
        if (!this.rows.acquire(owner, text, mode)) {
          const wait = owner.waiting!
          await wait.promise
          if (wait.error !== undefined && owner.waiting !== wait) throw wait.error
          continue
        }
      } else if (!this.rows.tryAcquire(owner, text, mode)) {
        if (policy === 'nowait') throw rowLockNotAvailable()
        return notGranted(this.host.nodeId)
      }
      const since = this.locks.hold(owner, text, mode, this.clock.next())
      const found = this.engine.found()
      const answer = this.#lockAnswer(key, found, since)
      if (answer !== undefined) return answer
      await found.ready()
    }
  }

  #lockAnswer(key: Uint8Array, found: Found, since: Timestamp): LockAnswer | undefined {
    const step = this.engine.get(key, maxTimestamp, found)
    if (step === WAIT) return undefined
    const value = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    return { granted: true, node: this.host.nodeId, at: this.clock.next(), since, timestamp: found.timestamp, value }
  }

  exportLocks({ partition }: PartitionReplica): Uint8Array {
    const covered = (text: string) => covers(partition, textKey(text))
    this.rows.abortWaits(covered, new Misrouted(undefined))
    return this.locks.export(partition)
  }

  importLocks(_replica: PartitionReplica, locks: Uint8Array): void {
    this.locks.import(locks)
  }

  // ---- commit

  /** Commits a transaction that writes one partition: one Raft round. */
  async commit(request: CommitRequest): Promise<Timestamp> {
    const { payload, transaction, owner } = request
    if (isPointer(payload, writeHeader)) return await this.large.commit(request)
    const { keys, first, last } = keysOf(payload, writeHeader)
    this.host.replicaFor(first)?.load.note(this.origin, first, last)
    for (;;) {
      const replica = this.#writable(first, keys)
      const checks = this.#reachable(replica, request.checks)
      if (this.engine.stalled) {
        await this.engine.unstalled()
        continue
      }
      const wait =
        this.#checkCachedFence(replica, request.checks) ??
        this.#check({ checks, owner, transaction }, keys, maxTimestamp)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.requireSpace(replica, payload.subarray(writeHeader))
      const timestamp = this.clock.next()
      if (checks.keys.length < request.checks.keys.length)
        this.fences.lastUsed.set(storageId(replica.partition.start), timestamp)
      stampWrite(payload, replica.partition.generation, timestamp)
      const applied = await this.propose(replica, payload, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0) throw aborted('recovery intervened while its outcome was unknown')
      // Another gateway sends no release after this response.
      if (owner.node === this.host.nodeId) this.locks.releaseAll(this.locks.of(owner))
      else this.locks.release({ owner, keys: undefined })
      return timestamp
    }
  }

  /**
   * Returns the checks without a cached fence. All of a node's leases share one clock, so it can check keys of any
   * partition that it leads. Raises Regroup for other keys.
   */
  #reachable(replica: PartitionReplica, { keys, spans, tails }: Checks): Checks {
    const own = keys.filter(({ key }) => !isCachedFence(replica.partition, key))
    this.inside(replica, { keys: own.filter(({ key }) => this.serves(key, 0) === undefined), spans, tails })
    return { keys: own, spans, tails }
  }

  #checkCachedFence(replica: PartitionReplica, { keys }: Checks): Promise<void> | undefined {
    const check = keys.find(({ key }) => isCachedFence(replica.partition, key))
    if (check === undefined) return undefined
    const { version, loading } = this.fences.get(replica, check.key)
    if (version === undefined) return loading
    if (version > check.at) throw aborted('the definition of a table that it writes was changed')
    this.clock.observe(version)
    return undefined
  }

  /** Returns a timestamp above every commit that has used the partition's cached fence. */
  revokeFence(span: Span): Timestamp {
    const replica = this.serving(span.start, 0)
    if (!coversSpan(replica.partition, span)) throw new Regroup(this.host.routes.routeOf(replica))
    this.fences.revoke(replica)
    // A lease starts above all commits of the leaseholders before.
    return 1 + Math.max(this.uncertainty.leaseStart, this.fences.lastUsed.get(storageId(span.start)) ?? 0)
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
    if (isPointer(writes, 0)) return await this.large.prepare(request, turn)
    const { keys, first, last } = keysOf(writes, 0)
    this.host.replicaFor(first)?.load.note(this.origin, first, last)
    for (;;) {
      // Prepared now it would stand in the way of its own next attempt, until somebody asks what became of it.
      if (turn.givenUp) throw aborted('recovery intervened before it was prepared')
      const replica = this.#writable(first, keys)
      if (this.machine.state(replica).hasOtherShare(transaction, first))
        throw new Regroup(this.host.routes.routeOf(replica))
      this.inside(replica, request.checks)
      if (this.engine.stalled) {
        await this.engine.unstalled()
        continue
      }
      const wait = this.#check(request, keys, maxTimestamp)
      if (wait !== undefined) {
        await wait
        continue
      }
      this.requireSpace(replica, writes)
      const timestamp = this.clock.next()
      stampSet(new DataView(writes.buffer, writes.byteOffset, writes.length), 0, timestamp)
      const { generation } = replica.partition
      const entry = encodePrepare({
        generation,
        transaction,
        gateway: request.owner.node,
        anchor: request.anchor,
        writes,
      })
      const applied = await this.propose(replica, entry, transaction, timestamp, keys)
      if (applied === 'stale') continue
      if (applied === 0 && !replica.removed && this.machine.state(replica).hasOtherShare(transaction, first)) continue
      if (applied === 0) throw aborted('recovery intervened before all partitions had prepared it')
      return timestamp
    }
  }

  /** Checks what the transaction relied on up to its commit timestamp; later commits here are above it. */
  async validate(request: ValidateRequest): Promise<void> {
    const { checks, upTo } = request
    const at = checks.keys[0]?.key ?? checks.spans[0]?.start ?? checks.tails[0].start
    for (;;) {
      this.inside(this.serving(at, upTo), checks)
      const wait = this.#check(request, [], this.chosen(upTo), request.wait)
      if (wait === undefined) return
      await wait
    }
  }

  async record(request: RecordRequest): Promise<Timestamp> {
    for (;;) {
      const replica = this.serving(request.anchor, request.timestamp)
      const entry = encodeRecord({ generation: replica.partition.generation, ...request })
      const applied = await this.propose(replica, entry, request.transaction, request.timestamp, [])
      if (applied !== 'stale') return applied
    }
  }

  async resolve(request: ResolveRequest): Promise<void> {
    for (;;) {
      const replica = this.serving(request.key, request.timestamp)
      const { transaction, timestamp } = request
      const { prepared, chunks } = this.machine.state(replica)
      if (timestamp === 0 && !prepared.has(transaction) && chunks.has(transaction)) {
        await this.outcome({ transaction, key: request.key, fence: true })
        return
      }
      if (!prepared.has(transaction)) {
        const turn = timestamp === 0 ? this.#preparing.get(transaction) : undefined
        if (turn === undefined) return
        turn.givenUp = true
        const flight = [...this.#inFlight].find((one) => one.transaction === transaction && one.replica === replica)
        if (flight === undefined) return
        await flight.ready()
        continue
      }
      // The anchor's leaseholder moves its clock past the commit timestamp before the commit point.
      const { anchor, timestamp: preparedAt } = prepared.get(transaction)!
      if (this.serves(anchor, 0) === undefined) this.uncertainty.noteCommit(preparedAt, timestamp)
      const entry = encodeResolve({ generation: replica.partition.generation, transaction, timestamp })
      if ((await this.propose(replica, entry, transaction, timestamp, [])) !== 'stale') return
    }
  }

  /** The commit timestamp, 0: aborted, `undecided`. */
  async outcome(request: OutcomeRequest): Promise<Timestamp> {
    const { transaction, key } = request
    for (;;) {
      const replica = this.serving(key, 0)
      const known = this.machine.state(replica).outcome(transaction)
      if (known !== undefined) return known
      if (!request.fence) return undecided
      const entry = encodeAnchor(kindFence, { generation: replica.partition.generation, transaction, anchor: key })
      const applied = await this.propose(replica, entry, transaction, 0, [])
      if (applied !== 'stale') return applied
    }
  }

  async forget(transaction: number, anchor: Uint8Array): Promise<void> {
    for (;;) {
      const replica = this.serving(anchor, 0)
      if (!this.machine.state(replica).records.has(transaction)) return
      const entry = encodeAnchor(kindForget, { generation: replica.partition.generation, transaction, anchor })
      if ((await this.propose(replica, entry, 0, 0, [])) !== 'stale') return
    }
  }

  #writable(first: Uint8Array, keys: readonly string[]): PartitionReplica {
    const replica = this.serving(first, 0)
    if (replica.frozen) throw new Misrouted(undefined)
    const { start, end } = replica.partition
    const low = keyText(start, 0, start.length)
    const high = end === undefined ? undefined : keyText(end, 0, end.length)
    for (const key of keys)
      if (key < low || (high !== undefined && key >= high)) throw new Regroup(this.host.routes.routeOf(replica))
    return replica
  }

  /** Raises Regroup when a check reaches out of the partition. */
  inside(replica: PartitionReplica, { keys, spans, tails }: Checks): void {
    const { partition } = replica
    const inside =
      keys.every(({ key }) => covers(partition, key)) &&
      spans.every((span) => coversSpan(partition, span)) &&
      tails.every((span) => coversSpan(partition, span))
    if (!inside) throw new Regroup(this.host.routes.routeOf(replica))
  }

  /**
   * Raises disk_full when the partition has no room for a write set; what ends transactions still fits. Misrouted when only
   * this node has none: another one is about to lead. Raises data_corrupted when a damaged table lets no more in.
   */
  requireSpace(replica: PartitionReplica, set: Uint8Array): void {
    const { liveness, log } = this.host
    const damage = this.engine.damage()
    if (damage !== undefined && needsRoom(set)) throw damage
    if (liveness.allHaveRoom) return
    if (replica.hasRoom) {
      if (log.full) throw new Misrouted(undefined)
      return
    }
    if (!this.host.full && !replica.hasMajority) return
    if (!log.spent && !needsRoom(set)) return
    const full = replica.voterNodes().filter((node) => !liveness.hasRoom(node))
    throw new DbError('disk_full', 'too few replicas have free disk space to accept writes', {
      detail: `The disks of nodes ${full.join(', ')} are full.`,
      hint: 'Free disk space, or drop or truncate tables. Writes then resume automatically. Reads still work.',
    })
  }

  /** Replicates an entry; its keys are in flight until it is applied. Raises Misrouted, statement_completion_unknown. */
  propose(
    replica: PartitionReplica,
    payload: Uint8Array,
    transaction: number,
    timestamp: Timestamp,
    keys: readonly string[],
  ): Promise<Applied> {
    return new Promise((done, fail) => {
      const giveUp = () => fail(outcomeUnknown())
      const flight = new InFlight(transaction, timestamp, keys, replica, this.host.now(), giveUp)
      const end = (outcome: Outcome) => {
        this.#land(flight)
        if (outcome.kind === 'applied') done(outcome.result as Applied)
        else if (outcome.kind === 'dropped') fail(new Misrouted(undefined))
        else fail(outcomeUnknown())
      }
      if (!replica.propose(payload, transaction, end, keys.length === 0)) {
        fail(new Misrouted(undefined))
        return
      }
      flight.index = replica.raft.lastIndex
      this.#inFlight.add(flight)
      for (const key of keys) this.#inFlightKeys.set(key, flight)
    })
  }

  /** Proposals that a quorum has not answered for long: their outcome is not known here. */
  expire(afterMicros: number): void {
    const now = this.host.now()
    for (const one of this.#inFlight) {
      if (now - one.sinceMicros < afterMicros) return
      // What is committed will be applied, however long that takes.
      if (one.index > one.replica.raft.commit) one.giveUp()
    }
  }

  #land(flight: InFlight): void {
    this.#inFlight.delete(flight)
    for (const key of flight.keys) if (this.#inFlightKeys.get(key) === flight) this.#inFlightKeys.delete(key)
    flight.end()
  }

  /** Undefined: everything holds. A promise: check again after it. Raises serialization_failure. */
  #check(
    { checks, owner, transaction }: Pick<CommitRequest, 'checks' | 'owner' | 'transaction'>,
    own: readonly string[],
    upTo: Timestamp,
    wait = false,
  ): Promise<void> | undefined {
    for (const text of own) {
      const blocking = this.blocking(text, maxTimestamp, transaction)
      if (blocking === undefined) continue
      if (wait || mayWait(transaction, blocking)) return blocking.ready()
      throw aborted('a row that it changes is being changed by another transaction')
    }
    const held = this.locks.heldBy(owner)
    for (const check of checks.keys) {
      const { key, at, mode, optimistic } = check
      const text = keyText(key, 0, key.length)
      if (optimistic) this.#lockLate(owner, check, text, upTo)
      else if (this.locks.hasKept(held, text, mode, at) || at === upTo) continue
      const limit = optimistic ? maxTimestamp : upTo
      const blocking = this.blocking(text, limit, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw aborted('a row that it depends on is being changed by another transaction')
      }
      if (!optimistic && checks.keys.length > manyChecks && this.#isUntouched(key, at, limit)) continue
      if (this.engine.get(key, limit, this.#found) === WAIT) return this.#found.ready()
      if (optimistic ? this.#found.timestamp !== at : this.keyChanged(key, this.#found, at))
        throw aborted('a row that it depends on was changed by another transaction')
    }
    for (const span of checks.spans) {
      const blocking = this.blockingSpan(span, upTo, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw aborted('rows that it read are being changed by another transaction')
      }
      const step = this.engine.changed(span, span.at, upTo, this.#found)
      if (step === WAIT) return this.#found.ready()
      if (step === ROW || span.at < this.engine.collectedBefore)
        throw aborted('rows that it read were changed by another transaction')
    }
    for (const tail of checks.tails) {
      const pending = this.#checkTail(tail, own, upTo, transaction)
      if (pending !== undefined) return pending
    }
    return undefined
  }

  /** Looks only at SSTables with versions after `at`. Reading many cold rows instead would restart the check for each block. */
  #isUntouched(key: Uint8Array, at: Timestamp, upTo: Timestamp): boolean {
    if (at < this.engine.collectedBefore) return false
    const end = new Uint8Array(key.length + 1)
    end.set(key)
    return this.engine.changed({ start: key, end }, at, upTo, this.#found) === END
  }

  /** Takes the lock that an optimistic run went without. Raises serialization_failure instead of waiting. */
  #lockLate(id: OwnerId, { key, at, mode }: KeyCheck, text: string, upTo: Timestamp): void {
    if (at > upTo) throw aborted('it read a version above its commit timestamp')
    if (mode === undefined) return
    const owner = this.locks.of(id)
    if (this.serving(key, 0).frozen || !this.rows.tryAcquire(owner, text, mode))
      throw aborted('a row that it needs is locked')
    this.locks.hold(owner, text, mode, this.clock.next())
  }

  #checkTail(
    tail: Span & { at: Timestamp },
    own: readonly string[],
    upTo: Timestamp,
    transaction: number,
  ): Promise<void> | undefined {
    const step = this.engine.changed(tail, tail.at, upTo, this.#found)
    if (step === WAIT) return this.#found.ready()
    if (step === END && this.blockingSpan(tail, upTo, transaction) === undefined) return undefined
    const start = keyText(tail.start, 0, tail.start.length)
    const end = keyText(tail.end!, 0, tail.end!.length)
    for (const text of own) {
      if (text < start || text >= end) continue
      if (this.engine.get(textKey(text), upTo, this.#found) === WAIT) return this.#found.ready()
      if (this.#found.timestamp > tail.at) throw aborted('another transaction inserted the same key')
    }
    return undefined
  }
}

function notGranted(node: number): LockAnswer {
  return { granted: false, node, at: 0, since: 0, timestamp: 0, value: undefined }
}
