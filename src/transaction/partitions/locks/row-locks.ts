/**
 * The row locks that this node grants as a leaseholder, to the transactions of all nodes.
 *
 * An owner is named "node:transaction". Each lock records since when it has been held: a lease may lose its locks, and a
 * lock that is taken again is a new one. lock-table.ts queues the waiters.
 */
import { DbError, END, knobs, maxTimestamp, probe, ROW, type Timestamp, WAIT } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import { covers, type PartitionReplica } from '../../../replication/index.ts'
import type { Found, Span } from '../../../storage/index.ts'
import { keyText, textKey } from '../../buffer/key-text.ts'
import { LockSet } from '../../buffer/lock-set.ts'
import { Pager, type PageSpace } from '../../buffer/pager.ts'
import { endWait, forKeyShare, forShare, LockOwner } from '../../lock-table.ts'
import type { RowLockTable } from '../../row-lock-table.ts'
import { conflict, rowLockNotAvailable } from '../../transaction.ts'
import { lostLock } from '../commit/commit-conflicts.ts'
import type { PendingWrites } from '../commit/pending-writes.ts'
import type { LeaseHost, Leases } from '../leases.ts'
import { Misrouted } from '../misrouted.ts'
import type { KeyCheck, LeaseId, LockAnswer, LockRequest, OwnerId, ReleaseRequest, UnlockRequest } from '../requests.ts'
import type { RecentGrants } from './recent-grants.ts'
import { SpanLocks } from './span-locks.ts'

/** A lease transfer carries the partition's locks in one message. */
const maxExportedLocks = 200_000

type ExportedLock = [owner: string, key: string, modes: number, since?: Timestamp]

function ownerName({ node, session }: OwnerId): string {
  return `${node}:${session}`
}

const superseded = new DbError('query_canceled', 'the transaction requested another lock')

export class RowLocks {
  /** Set while a new lease accepts the locks of its predecessor (lock-handover.ts). */
  grants: RecentGrants | undefined
  /** New leases that grant no lock until the promise resolves, so that gateways can retake theirs first. */
  readonly recalls = new Map<PartitionReplica, Promise<void>>()
  readonly spans: SpanLocks = new SpanLocks()
  readonly #host: LeaseHost
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #rows: RowLockTable
  readonly #space: PageSpace
  readonly #found: Found
  readonly #owners = new Map<string, LockOwner>()
  /** Each lock's timestamp is the start of its unbroken tenure. It is maximal if an earlier release handed the lock over. */
  readonly #held = new Map<LockOwner, LockSet>()
  /** Owners whose gateway is gone, and that still hold their locks, with their transaction ids. */
  readonly #abandoned = new Map<LockOwner, number>()
  /**
   * Owners whose locks came with a lease, and may have outrun their release. Such a lock would close a false deadlock, so
   * the owner's next wait fails with Misrouted. Its gateway then repeats its releases, and the request.
   */
  readonly #imported = new WeakSet<LockOwner>()
  readonly #leaseIds = new WeakMap<PartitionReplica, LeaseId>()

  constructor(host: LeaseHost, leases: Leases, pending: PendingWrites, rows: RowLockTable, space: PageSpace) {
    this.#space = space
    this.#host = host
    this.#leases = leases
    this.#pending = pending
    this.#rows = rows
    this.#found = host.engine.found()
  }

  get byName(): ReadonlyMap<string, LockOwner> {
    return this.#owners
  }

  of(id: OwnerId): LockOwner {
    const name = ownerName(id)
    let owner = this.#owners.get(name)
    if (owner === undefined) {
      owner = new LockOwner(id.session)
      this.#owners.set(name, owner)
    }
    return owner
  }

  /** False once the transaction has ended or its gateway has left. Nobody would release a later lock. */
  isOwner(id: OwnerId, owner: LockOwner): boolean {
    return this.ownerOf(id) === owner
  }

  ownerOf(id: OwnerId): LockOwner | undefined {
    return this.#owners.get(ownerName(id))
  }

  /** Makes a session of this node known as the owner that its id names. */
  adopt(id: OwnerId, owner: LockOwner): void {
    this.#owners.set(ownerName(id), owner)
  }

  /** Returns undefined if the lock cannot be granted without waiting. The caller then uses `lock`. */
  lockNow(request: LockRequest, owner: LockOwner): LockAnswer | undefined {
    const { key, mode } = request
    if (owner.waiting !== undefined || request.ifExists) return undefined
    const replica = this.#leases.serves(key, 0)
    if (replica === undefined || replica.frozen || this.recalls.has(replica)) return undefined
    const pending = this.#pending
    if (pending.busy && pending.blocking(keyText(key, 0, key.length), maxTimestamp, request.transaction) !== undefined)
      return undefined
    if (!this.#tryAcquire(owner, key, mode)) return undefined
    return this.#lockAnswer(replica, key, this.#found, this.#hold(owner, key, mode, this.#host.clock.next()))
  }

  /**
   * Grants a lock unless another conflicts. The caller has checked the lease and the pending writes.
   * Returns since when the owner has held a lock on the row, or undefined.
   */
  tryLock(owner: LockOwner, key: Uint8Array, mode: number, now: Timestamp): Timestamp | undefined {
    return this.#tryAcquire(owner, key, mode) ? this.#hold(owner, key, mode, now) : undefined
  }

  #tryAcquire(owner: LockOwner, key: Uint8Array, mode: number): boolean {
    return this.spans.blocking(owner, key) === undefined && this.#rows.tryLock(owner, this.#setOf(owner), key, mode)
  }

  #setOf(owner: LockOwner): LockSet {
    let locks = this.#held.get(owner)
    if (locks === undefined) this.#held.set(owner, (locks = new LockSet(new Pager(this.#space))))
    return locks
  }

  /**
   * A request that its gateway has given up can arrive after the owner's next one, and must not make that one fail.
   * Throws lock_not_available, deadlock_detected, Misrouted.
   */
  async lock(request: LockRequest): Promise<LockAnswer> {
    const owner = this.of(request.owner)
    this.#held.get(owner)?.pager.check()
    const text = keyText(request.key, 0, request.key.length)
    try {
      return await this.#lock(request, owner, text)
    } catch (error) {
      // A gateway that still waits for the lock asks again.
      if (error === superseded) return notGranted(this.#host.nodeId)
      if (owner.waiting?.lock.key === text) this.#rows.giveUp(owner)
      throw error
    }
  }

  async #lock(request: LockRequest, owner: LockOwner, text: string): Promise<LockAnswer> {
    const { key, mode, policy } = request
    let hasWaited = false
    for (;;) {
      if (!this.isOwner(request.owner, owner)) throw gatewayDown()
      const replica = this.#leases.serving(key, 0)
      // A transfer has already sent the locks to the next leader, which would never learn of this one.
      if (replica.frozen) throw new Misrouted(undefined)
      const recall = this.recalls.get(replica) ?? this.spans.blocking(owner, key)
      if (recall !== undefined) {
        await recall
        continue
      }
      const blocking = this.#pending.blocking(text, maxTimestamp, request.transaction)
      if (blocking !== undefined) {
        if (policy === 'nowait') throw rowLockNotAvailable()
        if (policy === 'skip') return notGranted(this.#host.nodeId)
        await blocking.ready()
        hasWaited = true
        continue
      }
      if (request.ifExists && owner.waiting?.lock.key !== text) {
        const step = this.#host.engine.get(key, maxTimestamp, this.#found)
        if (step === END) return { ...notGranted(this.#host.nodeId), at: this.#host.clock.next() }
        if (step === WAIT) {
          await this.#found.ready()
          continue
        }
      }
      // An owner has one wait. Usually the other request was cancelled or has timed out.
      const former = owner.waiting
      if (former !== undefined && former.lock.key !== text) endWait(owner, superseded)
      if (policy === 'wait') {
        if (this.#imported.has(owner) && this.#rows.blocks(owner, key, mode)) {
          this.#imported.delete(owner)
          throw new Misrouted(undefined)
        }
        if (!this.#rows.lock(owner, this.#setOf(owner), key, mode)) {
          const wait = owner.waiting!
          await wait.promise
          if (wait.error !== undefined && owner.waiting !== wait) throw wait.error
          hasWaited = true
          continue
        }
      } else if (!this.#tryAcquire(owner, key, mode)) {
        if (policy === 'nowait') throw rowLockNotAvailable()
        return notGranted(this.#host.nodeId)
      }
      const since = this.#hold(owner, key, mode, this.#host.clock.next())
      const found = this.#host.engine.found()
      const answer = this.#lockAnswer(replica, key, found, since, hasWaited)
      if (answer !== undefined) return answer
      await found.ready()
    }
  }

  #lockAnswer(
    replica: PartitionReplica,
    key: Uint8Array,
    found: Found,
    since: Timestamp,
    hasWaited = false,
  ): LockAnswer | undefined {
    const step = this.#host.engine.get(key, maxTimestamp, found)
    return step === WAIT ? undefined : this.grantWith(replica, found, step === ROW, since, hasWaited)
  }

  /** Returns the response to a granted lock. @param found the key's newest version */
  grantWith(replica: PartitionReplica, found: Found, exists: boolean, since: Timestamp, hasWaited = false): LockAnswer {
    const value = exists ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    return {
      granted: true,
      node: this.#host.nodeId,
      lease: this.leaseOf(replica),
      hasWaited,
      at: this.#host.clock.next(),
      since,
      timestamp: found.timestamp,
      value,
    }
  }

  leaseOf(replica: PartitionReplica): LeaseId {
    const { partition, raft } = replica
    let lease = this.#leaseIds.get(replica)
    if (lease?.term !== raft.term || lease.generation !== partition.generation) {
      lease = { partition: partition.id, generation: partition.generation, term: raft.term }
      this.#leaseIds.set(replica, lease)
    }
    return lease
  }

  /** Takes the lock that an optimistic run went without. Throws serialization_failure instead of waiting. */
  lockLate(id: OwnerId, { key, at, mode }: KeyCheck, upTo: Timestamp): void {
    if (at > upTo) throw conflict('it read a version above its commit timestamp')
    if (mode === undefined) return
    const owner = this.of(id)
    const replica = this.#leases.serving(key, 0)
    if (replica.frozen || this.recalls.has(replica) || !this.#tryAcquire(owner, key, mode))
      throw conflict('a row that it needs is locked')
    this.#hold(owner, key, mode, this.#host.clock.next())
  }

  /** Records a granted lock. Returns since when the owner has held a lock on the row. */
  #hold(owner: LockOwner, key: Uint8Array, mode: number, now: Timestamp): Timestamp {
    const locks = this.#setOf(owner)
    if (locks.isBulk) this.grants?.noteBulk(locks, mode, this.#host.clock.last)
    else this.grants?.note(keyText(key, 0, key.length), mode, this.#host.clock.last)
    const id = locks.intern(key)
    const since = locks.mode(id) < 0 ? now : locks.timestamp(id)
    locks.set(id, Math.max(mode, locks.mode(id)), since)
    return since
  }

  /** Whether a lock that conflicts with the mode has been granted on the row since then. Requires `grants`. */
  wasContested(text: string, mode: number, since: Timestamp, own?: LockSet): boolean {
    return this.grants!.conflicts(text, mode, since, own)
  }

  /** Grants a lock that the owner has held under an earlier lease. Returns false if another owner's lock conflicts. */
  restore(id: OwnerId, key: Uint8Array, mode: number, since: Timestamp): boolean {
    return this.tryLock(this.of(id), key, mode, since) !== undefined
  }

  heldBy(id: OwnerId): LockSet | undefined {
    const owner = this.#owners.get(ownerName(id))
    return owner && this.#held.get(owner)
  }

  /**
   * Whether a lock FOR KEY SHARE has been held without a break since `at`, so that other changes to the row do not matter.
   * Throws serialization_failure if the lock is lost.
   */
  hasKept(held: LockSet | undefined, key: Uint8Array, mode: number | undefined, at: Timestamp): boolean {
    if (mode === undefined) return false
    const id = held?.find(key) ?? -1
    // A delayed downgrade may have weakened a lock that the transaction took again.
    const since = id < 0 || held!.mode(id) < mode ? undefined : held!.timestamp(id)
    if (since === undefined) probe('rowLockLost')
    if (since === undefined) throw lostLock()
    return mode === forKeyShare && since <= at
  }

  /** Whether another transaction has locked the row to write it. */
  isWrittenByOther(id: OwnerId, key: Uint8Array): boolean {
    const owner = this.ownerOf(id)
    return this.spans.blocking(owner, key) !== undefined || this.#rows.blocks(owner, key, forShare)
  }

  /** Releases all locks of a transaction without writes, and returns true, if this node has held these without a break. */
  unlock({ owner, keys }: UnlockRequest): boolean {
    const held = this.heldBy(owner)
    const areKept = keys.every(({ key, at }) => {
      const id = held?.find(key) ?? -1
      return id >= 0 && held!.timestamp(id) <= at && this.#leases.serves(key, 0) !== undefined
    })
    if (areKept) this.releaseCommitted(owner)
    return areKept
  }

  release({ owner: id, keys, keptMode }: ReleaseRequest): void {
    const name = ownerName(id)
    const owner = this.#owners.get(name)
    if (owner === undefined) return
    if (keys === undefined) {
      if (owner.waiting !== undefined) endWait(owner, new DbError('query_canceled', 'the transaction has ended'))
      this.releaseAll(owner)
      this.#owners.delete(name)
      return
    }
    const locks = this.#held.get(owner)
    for (const key of keys) {
      const lock = locks?.find(key) ?? -1
      if (lock < 0) continue
      if (keptMode === undefined) this.#releaseOne(owner, locks!, lock)
      else if (locks!.mode(lock) > keptMode) {
        locks!.set(lock, keptMode, locks!.timestamp(lock))
        this.#rows.downgrade(owner, locks!.text(lock), keptMode)
      }
    }
  }

  /** Another gateway sends no release after the response to its commit. */
  releaseCommitted(owner: OwnerId): void {
    if (owner.node === this.#host.nodeId) this.releaseAll(this.of(owner))
    else this.release({ owner, keys: undefined })
  }

  #releaseOne(owner: LockOwner, locks: LockSet, id: number): void {
    locks.release(id)
    this.#rows.unlock(owner, locks, id)
  }

  releaseAll(owner: LockOwner): void {
    this.spans.end((lock) => lock.owner === owner)
    const locks = this.#held.get(owner)
    if (locks === undefined) return
    this.#held.delete(owner)
    this.#rows.releaseSet(owner, locks)
    locks.close()
  }

  /** Releases the locks in a partition that this node no longer leads. */
  lose(span: Span): void {
    const { start, end } = span
    this.spans.end((lock) => covers(span, lock.span.start))
    for (const [owner, locks] of this.#held)
      if (locks.isBulk) this.#loseBulk(owner, locks, span)
      else for (const id of locks.heldIn(start, end)) this.#releaseOne(owner, locks, id)
    this.abortWaits(span)
  }

  #loseBulk(owner: LockOwner, locks: LockSet, span: Span): void {
    probe('bulkLocksLost')
    locks.releaseSpan(span)
    for (const { key } of this.#rows.heldBy(owner)) if (covers(span, textKey(key))) this.#rows.release(owner, key)
  }

  /** Makes the requests that wait for locks in the span look for the leaseholder again. */
  abortWaits(span: Span): void {
    this.#rows.abortWaits((text) => covers(span, textKey(text)), new Misrouted(undefined))
  }

  /** Ends the transactions of a gateway that is gone. Their locks stay until `releaseAbandoned`. */
  forgetNode(node: number): void {
    for (const [name, owner] of [...this.#owners]) {
      if (!name.startsWith(`${node}:`)) continue
      endWait(owner, gatewayDown())
      this.#abandoned.set(owner, Number(name.slice(name.indexOf(':') + 1)))
      this.#owners.delete(name)
    }
  }

  /**
   * The gateway may only be cut off. A fence in each partition's log therefore precedes the release, so that no later
   * leader lets it retake a lock that others have had. A failure leaves the owner to the next call.
   */
  async releaseAbandoned(fence: (transaction: number, key: Uint8Array) => Promise<unknown>): Promise<void> {
    const release = async ([owner, transaction]: [LockOwner, number]): Promise<void> => {
      this.#abandoned.delete(owner)
      try {
        await Promise.all(this.#partitionsOf(owner).map(({ start }) => fence(transaction, start)))
      } catch (error) {
        this.#abandoned.set(owner, transaction)
        throw error
      }
      this.releaseAll(owner)
    }
    await Promise.all([...this.#abandoned].map(release))
  }

  /** The partitions that this node leads and in which the owner holds locks. */
  #partitionsOf(owner: LockOwner): Span[] {
    const locks = this.#held.get(owner)
    const spans = new Set<Span>(
      this.spans.of(owner).flatMap(({ span }) => this.#host.replicaFor(span.start)?.partition ?? []),
    )
    if (locks?.isBulk)
      return [...this.#host.replicas.values()].flatMap((one) =>
        one.serving && (locks.mayHoldIn(one.partition) || spans.has(one.partition)) ? one.partition : [],
      )
    let last: Span | undefined
    for (let id = 0; locks !== undefined && id < locks.size; id++) {
      if (locks.mode(id) < 0 || (last !== undefined && locks.isHeldIn(id, last.start, last.end))) continue
      const replica = this.#host.replicaFor(locks.key(id))
      if (replica?.serving) spans.add((last = replica.partition))
    }
    if (spans.size > 0) probe('abandonedLocksFenced')
    return [...spans]
  }

  /** See `LockSet.mayHoldIn`. */
  hasAnyIn(span: Span, except?: OwnerId): boolean {
    const own = except && this.heldBy(except)
    for (const locks of this.#held.values()) if (locks !== own && locks.mayHoldIn(span)) return true
    return this.spans.blockingSpan(except && this.ownerOf(except), span) !== undefined
  }

  hasWaiterIn(span: Span): boolean {
    for (const { waiting } of this.#owners.values())
      if (waiting?.table === this.#rows && covers(span, textKey(waiting.lock.key))) return true
    return false
  }

  hasBulkIn(span: Span): boolean {
    for (const locks of this.#held.values()) if (locks.isBulk && locks.mayHoldIn(span)) return true
    return false
  }

  /** Encodes a partition's locks for its next leader. Throws object_in_use if they are too many, or not all known. */
  export({ start, end }: Span): Uint8Array {
    if (this.hasBulkIn({ start, end })) throw tooManyLocks(knobs.maxHandedOverLocks)
    if (this.spans.blockingSpan(undefined, { start, end }) !== undefined)
      throw new DbError('object_in_use', 'the lease cannot move until a gateway has handed in its row locks')
    const out: ExportedLock[] = []
    for (const [name, owner] of this.#owners) {
      const locks = this.#held.get(owner)
      if (locks === undefined || locks.isBulk) continue
      for (const id of locks.heldIn(start, end)) {
        if (out.push([name, locks.text(id), 1 << locks.mode(id), locks.timestamp(id)]) > maxExportedLocks)
          throw tooManyLocks(maxExportedLocks)
      }
    }
    return Buffer.from(JSON.stringify(out))
  }

  import(locks: Uint8Array, accepts: (text: string, mode: number) => boolean): void {
    const offered = JSON.parse(Buffer.from(locks).toString()) as ExportedLock[]
    for (const [name, text, modes, since = maxTimestamp] of offered) {
      const [node, session] = name.split(':').map(Number)
      const mode = 31 - Math.clz32(modes)
      if (accepts(text, mode) && this.restore({ node, session }, textKey(text), mode, since))
        this.#noteImported(this.of({ node, session }))
    }
  }

  #noteImported(owner: LockOwner): void {
    const wait = owner.waiting
    if (wait?.table === this.#rows && !wait.granted) wait.abort(new Misrouted(undefined))
    else this.#imported.add(owner)
  }
}

function gatewayDown(): DbError {
  return new DbError('connection_failure', "the transaction's gateway is down")
}

export function notGranted(node: number): LockAnswer {
  return { granted: false, node, lease: undefined, at: 0, since: 0, timestamp: 0, value: undefined }
}

function tooManyLocks(limit: number): DbError {
  return new DbError('object_in_use', `the lease cannot move while more than ${limit} rows are locked`, {
    hint: 'Retry when the large transaction has ended.',
  })
}
