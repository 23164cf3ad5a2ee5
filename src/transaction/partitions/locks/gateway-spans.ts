/**
 * A transaction's span locks (span-locks.ts) at its gateway. One covers a storage within a Raft partition. It is requested after
 * many single lock requests, as a loop in a routine makes, and saves their round trips.
 *
 *   requesting   the span lock, and then a read barrier; row locks still take requests
 *   held         row locks are granted here, with the versions of this node's replica
 *   ending       they are handed in; further ones wait
 */
import { DbError, knobs, maxTimestamp, probe, ROW, type Step, since, storageOfKey, WAIT } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import { covers } from '../../../replication/index.ts'
import type { Found, Span } from '../../../storage/index.ts'
import { keyText, textKey } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import { storageEnd } from '../../transaction.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { type LatestBarrier, passLatestBarrier } from '../reads/barrier-gateway.ts'
import { intersect } from '../reads/scan-part.ts'
import type { LeaseId, LockAnswer } from '../requests.ts'
import { lockSpanOperation, unlockSpanOperation } from '../routing.ts'
import { lost, type SpanGrant, uncontended } from './span-locks.ts'

/** Estimate: the requests that a span lock costs. */
const ownRequests = 3
/** The name of a wait among the transaction's pending requests. */
const ending = 'span locks'

/** The transaction's use of one span. */
interface Demand {
  /** The requests that it takes until the next span lock, and their number after a span lock that has not paid. */
  requestsLeft: number
  patience: number
  lock: SpanLock | undefined
}

interface SpanLock {
  readonly span: Span
  readonly demand: Demand
  state: 'requesting' | 'held' | 'ending'
  grant?: SpanGrant | undefined
  barrier?: LatestBarrier | undefined
  /** The keys that were locked or released here, as text. Limit: `maxSpanLockRows`, and the locks of one rollback. */
  readonly touched: Set<string>
  /** The request in flight. */
  work?: Promise<void> | undefined
  timer?: { cancel(): void }
}

export class GatewaySpans {
  readonly #transaction: ClusterTransaction
  /** By storage and Raft partition. */
  readonly #demands = new Map<string, Demand>()
  readonly #found: Found
  #locks: readonly SpanLock[] = []

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
    this.#found = transaction.store.engine.found()
  }

  /** Counts a request for the key's lock. */
  noteRequest(key: Uint8Array): void {
    const { store, committing } = this.#transaction
    const replica = store.host.replicaFor(key)
    if (committing || replica === undefined || replica.serving || !covers(replica.partition, key)) return
    const storage = storageOfKey(key)
    const name = `${storage} ${replica.partition.id}`
    let demand = this.#demands.get(name)
    if (demand === undefined)
      this.#demands.set(name, (demand = { requestsLeft: 0, patience: knobs.spanLockRequests, lock: undefined }))
    if (demand.lock !== undefined || demand.requestsLeft-- > 0 || !store.versionGate.allows(since.spanLocks)) return
    const span = intersect({ start: storageEnd(storage - 1), end: storageEnd(storage) }, replica.partition)
    const lock: SpanLock = (demand.lock = { span, demand, state: 'requesting', touched: new Set() })
    this.#locks = [...this.#locks, lock]
    lock.work = this.#request(lock)
    store.routing.background.send(lock.work)
  }

  async #request(lock: SpanLock): Promise<void> {
    const transaction = this.#transaction
    const { store, ownerId: owner, locks } = transaction
    const { span } = lock
    locks.noteLeaderOf(span.start)
    try {
      lock.grant = await store.routing.ask(lockSpanOperation, span.start, { owner, span }, transaction)
      if (lock.grant === undefined) return this.#forget(lock, false)
      locks.nodes.add(lock.grant.node)
      if (transaction.ended) return store.routing.release(new Set([lock.grant.node]), { owner, keys: undefined })
      lock.barrier = await passLatestBarrier(transaction, span)
    } catch (error) {
      // The leaseholder may have granted it.
      if (!(error instanceof DbError)) throw error
    }
    lock.work = undefined
    if (lock.barrier === undefined || lock.state !== 'requesting') return this.#end(lock)
    probe('spanLock')
    lock.state = 'held'
    this.#endAfter(lock, knobs.spanLockMs)
  }

  #endAfter(lock: SpanLock, ms: number): void {
    const { io, routing } = this.#transaction.store
    lock.timer = io.tasks.after(ms, () => routing.background.send(this.#end(lock)))
  }

  #covering(key: Uint8Array): SpanLock | undefined {
    for (const lock of this.#locks) if (lock.state !== 'requesting' && covers(lock.span, key)) return lock
    return undefined
  }

  covers(key: Uint8Array): boolean {
    return this.#covering(key) !== undefined
  }

  /** Grants a row lock under a span lock. Returns undefined if it needs a request. */
  lock(key: Uint8Array, text: string, mode: number): LockAnswer | typeof WAIT | undefined {
    const transaction = this.#transaction
    const { store, rowLocks } = transaction
    const lock = this.#covering(key)
    if (lock === undefined) return undefined
    // Only the leaseholder knows whether the weaker lock was ever lost.
    if (mode > forKeyShare && rowLocks.modeOf(key) === forKeyShare && !lock.touched.has(text)) return undefined
    const { grant, barrier, touched } = lock
    const found = this.#found
    const isOpen = lock.state === 'held' && touched.size < knobs.maxSpanLockRows
    if (isOpen && barrier!.final.find(store.host.replicaFor(key), key) !== undefined) {
      const step = store.engine.get(key, maxTimestamp, found)
      if (step === WAIT) return transaction.waitFor(found)
      // A row's writers change its index entries without locking them.
      if (found.timestamp <= barrier!.at) {
        touched.add(text)
        const value = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
        const { node, lease, at: heldSince } = grant!
        return { granted: true, node, lease, at: barrier!.at, since: heldSince, timestamp: found.timestamp, value }
      }
    }
    return transaction.pending.get(ending, () => this.#end(lock)) === undefined ? WAIT : this.lock(key, text, mode)
  }

  /** Returns the keys whose release does not wait for the end of a span lock. */
  deferReleases(keys: Uint8Array[]): Uint8Array[] {
    if (this.#locks.length === 0) return keys
    return keys.filter((key) => this.#covering(key)?.touched.add(keyText(key, 0, key.length)) === undefined)
  }

  /** Call before the commit, and before a lock batch, whose grants a deferred release would void: ROW or WAIT. */
  endAll(): Step {
    if (this.#locks.length === 0) return ROW
    const end = (): Promise<unknown> => Promise.all(this.#locks.map((lock) => this.#end(lock)))
    return this.#transaction.pending.get(ending, end) === undefined ? WAIT : this.endAll()
  }

  /** Stops granting locks under leases that have ended. */
  endUnder(isChosen: (lease: LeaseId) => boolean): void {
    for (const lock of this.#locks)
      if (lock.grant !== undefined && isChosen(lock.grant.lease))
        this.#transaction.store.routing.background.send(this.#end(lock))
  }

  /** Throws connection_failure, and then tries again by itself. */
  #end(lock: SpanLock): Promise<void> {
    lock.timer?.cancel()
    lock.state = 'ending'
    if (this.#transaction.ended || !this.#locks.includes(lock)) return Promise.resolve()
    return (lock.work ??= this.#handIn(lock).catch((error: unknown) => {
      lock.work = undefined
      this.#endAfter(lock, knobs.spanLockMs)
      throw error
    }))
  }

  async #handIn(lock: SpanLock): Promise<void> {
    const transaction = this.#transaction
    const { store, ownerId: owner, rowLocks, locks } = transaction
    const { span, touched, grant } = lock
    locks.releaseSpareAmong(touched)
    const texts = [...touched]
    const rows = texts.map(textKey).map((key) => ({ key, mode: rowLocks.modeOf(key) }))
    const taken = rows.filter(({ mode }) => mode >= 0)
    const released = rows.flatMap(({ key, mode }) => (mode < 0 ? [key] : []))
    const request = { owner, span, at: grant?.at ?? maxTimestamp, taken, released }
    const outcome = await store.routing.ask(unlockSpanOperation, span.start, request, transaction)
    if (transaction.ended) return
    this.#forget(lock, outcome === uncontended && texts.length > ownRequests)
    // These were released meanwhile, or their release may not have been served.
    const unreleased = [...touched].filter((_, i) => outcome === lost || i >= rows.length || rows[i].mode >= 0)
    const unheld = unreleased.map(textKey).filter((key) => rowLocks.find(key) < 0)
    if (unheld.length > 0) locks.abandon(unheld)
    if (outcome !== lost || taken.length === 0) return
    probe('spanLockLost')
    await locks.leases.retake(
      ({ partition, term }) => partition === grant!.lease.partition && term === grant!.lease.term,
    )
  }

  #forget(lock: SpanLock, hasPaid: boolean): void {
    const { demand } = lock
    this.#locks = this.#locks.filter((one) => one !== lock)
    this.#transaction.pending.byName.delete(ending)
    demand.lock = undefined
    demand.requestsLeft = hasPaid ? 0 : demand.patience
    demand.patience = hasPaid ? knobs.spanLockRequests : Math.min(2 * demand.patience, 16 * knobs.spanLockRequests)
  }
}
