/**
 * A cluster transaction's row locks at its gateway, and the newest versions that come with them.
 *
 * A spare lock is granted at the leaseholder but is not yet, or no longer, among the transaction's locks. Lock batches and
 * dry runs acquire spare locks, the statement takes those that it needs, and the rest are released together.
 */
import { END, knobs, maxTimestamp, probe, ROW, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import { abandoned, type KeyNeed } from '../../batched-access.ts'
import { keyText, textKey } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { LockPolicy } from '../../transaction.ts'
import { ByteCache } from '../byte-cache.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import type { Page } from '../reads/cluster-cursor.ts'
import { type LockAnswer, type LockRequest, latestTimestamp, type Version } from '../requests.ts'
import { lockOperation, readOperation } from '../routing.ts'
import { GatewaySpans } from './gateway-spans.ts'
import { LockBatch } from './lock-batch.ts'
import { LockLeases } from './lock-leases.ts'

/** Deadline: a transfer that raced with a release has ended by then. */
const repeatReleaseMicros = 3_000_000

/** Stands for a newest version that the snapshot sees. */
export const asAtSnapshot: Version = { timestamp: 0, value: undefined }

const noBatch = [undefined, -1] as const
const absent: Version = { timestamp: 0, value: undefined }

interface Spare {
  readonly mode: number
  /** Undefined if it has left the cache. The lock then only awaits its release. */
  readonly answer: LockAnswer | undefined
}

export class GatewayLocks {
  /** Nodes that may hold row locks of the transaction. */
  readonly nodes = new Set<number>()
  readonly leases: LockLeases
  /** Set after many requests. */
  spans: GatewaySpans | undefined
  /** How many more locks the current window may acquire. */
  quota: number | undefined
  /** Rises when spare locks are released. */
  epoch = 0
  /** The response to the last lock request. */
  last: LockAnswer | undefined
  /** It has waited for a row that another transaction changed, so others are likely to be waiting for it. */
  holdsHotRow = false
  /** The node at which it last waited for another transaction's lock or commit, or 0. */
  contendedNode = 0
  /** The number of requests that it has made for one lock. */
  singleRequests = 0
  /** The same, with the locks of short dry runs. */
  #fewLockRequests = 0
  #requestMicros = 0
  /** At least the number of its reads whose results have not been taken. */
  #pendingReads = 0
  #lastText: string | undefined
  /** The key of the single request in flight. A later, stronger lock would pick up a response that was left behind. */
  #awaitedText: string | undefined
  readonly #transaction: ClusterTransaction
  readonly #versions = new ByteCache<LockAnswer>()
  readonly #spare = new Map<string, Spare>()
  /** The mode in which prefetching could not lock a key. */
  readonly #refused = new Map<string, number>()
  #guarded: { readonly statement: number; readonly depth: number; readonly pages: ByteCache<Page> } | undefined
  /** The number of windows of dry runs that are open. */
  #windows = 0
  #batches: LockBatch[] = []
  /** Keys released before the transaction's end. A lease transfer may have outrun the release. */
  #released: Set<string> | undefined
  #releasedMicros = 0

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
    this.leases = new LockLeases(transaction)
  }

  /** Scans of the newest versions that the current window made under its locks. Nested statements must not use them. */
  get guardedPages(): ByteCache<Page> | undefined {
    const { statement, run } = this.#transaction
    if (this.#guarded?.statement === statement) return this.#guarded.pages
    if (run.mode !== 'dry' || this.#windows === 0) return undefined
    this.#guarded = { statement, depth: this.#windows, pages: new ByteCache() }
    return this.#guarded.pages
  }

  get spareCount(): number {
    return this.#spare.size
  }

  /** Whether the end of a window or batch will release the spare locks. */
  get #isBatching(): boolean {
    return this.#windows > 0 || this.#batches.some(({ isActive }) => isActive)
  }

  forgetScans(): void {
    this.#guarded = undefined
  }

  begin(quota: number | undefined): void {
    this.#windows++
    this.quota = quota
  }

  end(): void {
    this.quota = undefined
    if (this.#guarded !== undefined && this.#guarded.depth >= this.#windows) this.#guarded = undefined
    this.#windows--
    if (!this.#isBatching || this.#spare.size > knobs.spareLocks) this.releaseSpare()
  }

  /** Call before a request. The node must hear of the transaction's end even if the response never arrives. */
  noteLeaderOf(key: Uint8Array): void {
    const node = this.#transaction.store.routing.leaderOf(key)
    if (node !== 0) this.nodes.add(node)
  }

  /** Counts a lock that has a round trip nearly to itself. */
  noteRequest(key: Uint8Array): void {
    if (++this.#fewLockRequests < knobs.spanLockRequests || !knobs.spanLocks) return
    this.spans ??= new GatewaySpans(this.#transaction)
    this.spans.noteRequest(key)
  }

  /** See `Prefetcher.announce`. */
  announce(list: () => Iterable<KeyNeed>): () => void {
    const batch = new LockBatch(this.#transaction, list)
    this.#batches.push(batch)
    return () => {
      if (batch.isActive && this.#spare.size + this.#refused.size + batch.spareCount > 0) this.releaseSpare()
      batch.close()
      this.#batches = this.#batches.filter((one) => one !== batch)
    }
  }

  /** Records the response to a lock that a dry run has wanted. */
  prefetched(text: string, mode: number, answer: LockAnswer, epoch: number): void {
    if (answer.granted && this.quota !== undefined) this.quota--
    this.noteSpare(text, mode, answer, epoch)
  }

  /** @param epoch at the time of the request */
  noteSpare(text: string, mode: number, answer: LockAnswer, epoch: number): void {
    this.nodes.add(answer.node)
    if (answer.granted) this.#spare.set(text, { mode, answer: epoch === this.epoch ? answer : undefined })
    else if (epoch === this.epoch) this.#refused.set(text, mode)
  }

  /** Releases locks that were granted after their statement had given them up. */
  abandon(keys: readonly Uint8Array[]): void {
    for (const text of keys.map((key) => keyText(key, 0, key.length)))
      if (!this.#spare.has(text)) this.#spare.set(text, { mode: forKeyShare, answer: undefined })
    // The release could undo a request in flight for the same key.
    if (!this.#transaction.pending.byName.values().some(({ state }) => state === 'waiting')) this.releaseSpare()
  }

  /** @param ifExists see `LockRequest` */
  lock(key: Uint8Array, mode: number, policy: LockPolicy, ifExists?: boolean): Step {
    const transaction = this.#transaction
    const { rowLocks, run } = transaction
    const held = rowLocks.find(key)
    if (held >= 0 && rowLocks.mode(held) >= mode) return ROW
    const isSingle = ifExists || (this.#awaitedText !== undefined && this.#awaitedText === transaction.text(key))
    const announced = this.#batches.length === 0 || isSingle ? undefined : this.#lockAnnounced(key, mode)
    if (announced !== undefined) return announced
    const text = transaction.text(key)
    this.#released?.delete(text)
    const spare = this.#spare.get(text)
    let answer = spare !== undefined && spare.mode >= mode ? spare.answer : undefined
    if (answer === undefined && policy === 'skip' && this.#refused.get(text) === mode) return END
    if (run.mode === 'dry') return answer === undefined ? this.#lockDry(key, text, mode) : ROW
    answer ??= this.#acquire(key, text, mode, policy, ifExists)
    if (answer === undefined) return WAIT
    this.nodes.add(answer.node)
    if (!answer.granted) {
      this.last = answer
      this.#lastText = undefined
      return END
    }
    this.#refused.delete(text)
    this.#forgetRead(key)
    if (spare !== undefined && spare.mode <= mode) this.#spare.delete(text)
    this.last = answer
    this.#lastText = text
    if (answer.node !== transaction.store.nodeId) this.#versions.set(text, answer, answer.value?.length ?? 0)
    else if (held >= 0) this.#versions.delete(text)
    transaction.noteLockedVersion(text, key, answer)
    // An upgrade counts from now only if the weaker lock was never lost.
    const before = held < 0 ? answer.at : rowLocks.timestamp(held)
    this.leases.note(transaction.noteRowLock(key, mode, answer.since > before ? before : answer.at), answer.lease)
    return ROW
  }

  /** Returns the statement's batch that has the key, with the key's id. */
  #announced(key: Uint8Array, mode: number): readonly [LockBatch, number] | undefined {
    const transaction = this.#transaction
    for (const batch of this.#batches) {
      const id = batch.statement === transaction.statement ? batch.find(key, mode) : -1
      if (id < 0) continue
      if (batch.hasResponse(id)) return [batch, id]
      // A dry run may have brought the lock before the batch was used.
      if (this.#spare.size === 0 || this.#spare.get(transaction.text(key))?.answer === undefined) return [batch, id]
    }
    return undefined
  }

  /** Returns undefined unless a batch grants the lock as expected, or may yet. */
  #lockAnnounced(key: Uint8Array, mode: number): Step | undefined {
    const transaction = this.#transaction
    const [batch, id] = this.#announced(key, mode) ?? noBatch
    const grant = batch === undefined ? null : batch.grantOf(id)
    if (grant === null) return undefined
    if (transaction.run.mode === 'dry') {
      transaction.run.assumed ||= grant === undefined
      return ROW
    }
    if (grant === undefined) return WAIT
    batch!.take(id)
    this.#forgetRead(key)
    transaction.keepHistory(grant.at)
    this.leases.note(transaction.noteRowLock(key, mode, grant.at), grant.lease)
    return ROW
  }

  /** As `latest`. Returns null unless a batch tells enough, or may yet. */
  #latestAnnounced(key: Uint8Array, since: Timestamp, readsValue: boolean): Version | null | undefined {
    const { run, rowLocks, snapshot, isolation } = this.#transaction
    const [batch, id] = this.#announced(key, forKeyShare) ?? noBatch
    if (batch === undefined) return null
    if (!batch.hasResponse(id)) {
      const held = rowLocks.find(key)
      const isKnown = held >= 0 && this.#heldVersion(this.#transaction.text(key)) !== undefined
      if (isKnown || (readsValue && !batch.bringsValue(id))) return null
      // Nobody else has changed the row since it was locked.
      const at = held >= 0 && rowLocks.mode(held) > forKeyShare ? rowLocks.timestamp(held) : maxTimestamp
      if (!readsValue && at <= snapshot) return { timestamp: at, value: undefined }
    }
    const grant = batch.grantOf(id)
    if (grant === undefined && run.mode !== 'dry') return undefined
    run.assumed ||= grant === undefined
    if (grant === undefined) return absent
    if (grant === null || grant.at < since || grant.newest > snapshot) return null
    if (grant.newest === 0 || !readsValue) return { timestamp: grant.newest, value: undefined }
    // A serializable transaction would have to validate that read.
    return isolation === 'serializable' ? null : asAtSnapshot
  }

  /** A read that was requested before the key was locked may be out of date. */
  #forgetRead(key: Uint8Array): void {
    const transaction = this.#transaction
    if (this.#pendingReads > 0 && transaction.pending.byName.delete(`latest ${transaction.text(key)}`))
      this.#pendingReads--
  }

  #request(key: Uint8Array, mode: number, policy: LockPolicy, ifExists?: boolean): LockRequest {
    return { owner: this.#transaction.ownerId, transaction: this.#transaction.id, key, mode, policy, ifExists }
  }

  #lockDry(key: Uint8Array, text: string, mode: number): Step {
    const { store, owner, batch } = this.#transaction
    if (this.#refused.has(text) || (this.quota ?? 1) <= 0) throw abandoned
    const answer =
      this.spans?.lock(key, text, mode) ?? store.leaseholder.locks.lockNow(this.#request(key, mode, 'skip'), owner)
    if (answer === WAIT) return WAIT
    if (answer === undefined) batch.wantLock(key, text, mode)
    else this.prefetched(text, mode, answer, this.epoch)
    return ROW
  }

  #acquire(
    key: Uint8Array,
    text: string,
    mode: number,
    policy: LockPolicy,
    ifExists?: boolean,
  ): LockAnswer | undefined {
    const { store, owner, pending } = this.#transaction
    const name = `lock ${text}`
    // The lock may guard a span that was scanned without it.
    if (this.guardedPages !== undefined) this.#guarded = undefined
    if (pending.byName.size === 0 || !pending.byName.has(name)) {
      const answer =
        this.spans?.lock(key, text, mode) ?? store.leaseholder.locks.lockNow(this.#request(key, mode, policy), owner)
      if (answer !== undefined) return answer === WAIT ? undefined : answer
    }
    if (policy === 'wait' && this.#refused.has(text)) this.releaseSpare()
    const tries = policy === 'wait' && (this.#spare.size > 0 || this.#batches.some((one) => one.spareCount > 0))
    const ask = (): Promise<LockAnswer> => {
      const request = this.#request(new Uint8Array(key), mode, tries ? 'skip' : policy, ifExists)
      this.noteLeaderOf(key)
      this.singleRequests++
      this.noteRequest(key)
      this.#released?.delete(text)
      this.#requestMicros = store.host.now()
      return store.routing.ask(lockOperation, request.key, request, this.#transaction)
    }
    const answer = pending.get(name, ask, 'lock')?.value
    this.#awaitedText = answer === undefined ? text : undefined
    if (answer?.granted) this.holdsHotRow ||= answer.at - answer.timestamp < store.host.now() - this.#requestMicros
    if (answer?.hasWaited) this.contendedNode = answer.node
    if (answer === undefined || answer.at > 0 || policy !== 'wait') return answer
    // Spare locks were taken out of turn. Holding them while waiting could deadlock.
    this.releaseSpare()
    return this.#acquire(key, text, mode, policy, ifExists)
  }

  /** Returns the newest committed version, or undefined for WAIT. See `Transaction.getLatest` for `since`. */
  latest(key: Uint8Array, since: Timestamp | undefined, readsValue: boolean): Version | undefined {
    const transaction = this.#transaction
    const { store, batch, run, pending, rowLocks } = transaction
    const announced = this.#batches.length === 0 ? null : this.#latestAnnounced(key, since ?? 0, readsValue)
    if (announced !== null) return announced
    const text = transaction.text(key)
    const spare = this.#spare.get(text)
    const usable = spare !== undefined && (spare.mode > forKeyShare || since !== undefined || run.mode === 'dry')
    const known =
      (usable ? spare.answer : undefined) ??
      this.#heldVersion(text) ??
      (spare && rowLocks.find(key) >= 0 ? spare.answer : undefined)
    if (known !== undefined && known.at >= (since ?? 0)) return known
    if (known !== undefined) this.#forgetVersion(text)
    const request = { key, at: latestTimestamp, uncertainTo: 0, chosenBy: 0 }
    const name = `latest ${text}`
    const local =
      pending.byName.size > 0 && pending.byName.has(name) ? undefined : store.leaseholder.reads.readNow(request)
    if (local !== undefined) return local
    if (run.mode !== 'dry') {
      if (!pending.byName.has(name)) this.#pendingReads++
      const version = pending.get(name, () => store.routing.ask(readOperation, key, request, transaction))?.value
      if (version !== undefined) this.#pendingReads--
      return version
    }
    if (this.#refused.has(text) || this.#windows === 0 || this.spans?.covers(key)) throw abandoned
    this.#released?.delete(text)
    // The weakest lock brings the version along.
    batch.wantLock(key, text, forKeyShare).assumedAbsent ||= readsValue
    return absent
  }

  #heldVersion(text: string): LockAnswer | undefined {
    return text === this.#lastText ? this.last : this.#versions.get(text)
  }

  #forgetVersion(text: string): void {
    this.#versions.delete(text)
    this.#lastText = undefined
    if (this.#spare.has(text)) this.#spare.set(text, { mode: forKeyShare, answer: undefined })
  }

  /** Turns a held lock into a spare one. */
  release(text: string, mode: number, last: boolean): void {
    const answer = this.#heldVersion(text)
    this.#forgetVersion(text)
    this.#spare.set(text, { mode, answer })
    if ((last && !this.#isBatching) || this.#spare.size > knobs.spareLocks) this.releaseSpare()
  }

  downgrade(ids: readonly number[], keptMode: number): void {
    const { store, ownerId: owner, rowLocks } = this.#transaction
    const keys = ids.map((id) => rowLocks.key(id))
    for (const id of ids) this.#forgetVersion(rowLocks.text(id))
    for (const key of keys) this.noteLeaderOf(key)
    store.routing.release(this.nodes, { owner, keys, keptMode })
  }

  releaseSpareAmong(texts: ReadonlySet<string>): void {
    if (!texts.isDisjointFrom(this.#spare)) this.releaseSpare()
  }

  releaseSpare(): void {
    const { rowLocks, ended } = this.#transaction
    const spare = [...this.#spare.keys()].map(textKey).concat(...this.#batches.map((one) => one.spareKeys()))
    const keys = spare.filter((key) => rowLocks.find(key) < 0)
    for (const batch of this.#batches) batch.reset()
    this.epoch++
    this.#guarded = undefined
    this.#spare.clear()
    this.#refused.clear()
    if (keys.length > 0 && !ended) this.releaseEarly(keys)
  }

  /** Releases locks that the transaction does not count as held. One that stayed behind could cause a false deadlock. */
  releaseEarly(all: Uint8Array[]): void {
    const keys = this.spans?.deferReleases(all) ?? all
    if (keys.length === 0) return
    const transaction = this.#transaction
    const { store, ownerId: owner } = transaction
    if (this.#released === undefined || this.#released.size > knobs.spareLocks) this.#released = new Set()
    this.#releasedMicros = store.host.now()
    for (const key of keys) {
      this.#released.add(transaction.text(key))
      this.noteLeaderOf(key)
    }
    store.routing.release(this.nodes, { owner, keys })
  }

  /** Call before the keys are locked again. */
  cancelReleases(keys: readonly Uint8Array[]): void {
    if (this.#released !== undefined) for (const key of keys) this.#released.delete(this.#transaction.text(key))
  }

  /** Repeats recent releases at `node`, or else at the keys' present leaseholders. */
  repeatReleases(node?: number): void {
    const { store, ownerId: owner, rowLocks } = this.#transaction
    if (this.#released === undefined) return
    const nodes = new Set<number>()
    const keys: Uint8Array[] = []
    for (const text of this.#released) {
      const key = textKey(text)
      const leader = node ?? store.routing.leaderOf(key)
      const hasStayed = this.nodes.size === 1 && this.nodes.has(leader)
      if (hasStayed || leader === 0 || rowLocks.find(key) >= 0 || this.#spare.has(text)) continue
      nodes.add(leader)
      keys.push(key)
    }
    if (keys.length > 0) probe('releaseRepeated')
    store.routing.release(nodes, { owner, keys })
    if (store.host.now() - this.#releasedMicros > repeatReleaseMicros) this.#released = undefined
  }
}
