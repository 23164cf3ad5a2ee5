/**
 * A cluster transaction's row locks at its gateway, and the newest versions that come with them.
 *
 * A spare lock is granted at the leaseholder but is not yet, or no longer, among the transaction's locks. Prefetching
 * acquires spare locks, the real run takes those that it needs, and the rest are released together.
 */
import { END, knobs, probe, ROW, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import { abandoned } from '../../batched-access.ts'
import { textKey } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { LockPolicy } from '../../transaction.ts'
import { ByteCache } from '../byte-cache.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import type { Page } from '../reads/cluster-cursor.ts'
import type { WantedLock } from '../request-batch.ts'
import { type LockAnswer, type LockRequest, latestTimestamp, type Version } from '../requests.ts'
import { lockOperation, readOperation } from '../routing.ts'
import type { GatewayRuns } from './gateway-runs.ts'
import { LockLeases } from './lock-leases.ts'

/** Deadline: a transfer that raced with a release has ended by then. */
const repeatReleaseMicros = 3_000_000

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
  runs: GatewayRuns | undefined
  /** How many more locks the current batch may acquire. */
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
  #requestMicros = 0
  #lastText: string | undefined
  readonly #transaction: ClusterTransaction
  readonly #versions = new ByteCache<LockAnswer>()
  readonly #spare = new Map<string, Spare>()
  /** The mode in which prefetching could not lock a key. */
  readonly #refused = new Map<string, number>()
  #guarded: { readonly statement: number; readonly depth: number; readonly pages: ByteCache<Page> } | undefined
  #batches = 0
  /** Keys released before the transaction's end. A lease transfer may have outrun the release. */
  #released: Set<string> | undefined
  #releasedMicros = 0

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
    this.leases = new LockLeases(transaction)
  }

  /** Scans of the newest versions that the current batch made under its locks. Nested statements must not use them. */
  get guardedPages(): ByteCache<Page> | undefined {
    const { statement, run } = this.#transaction
    if (this.#guarded?.statement === statement) return this.#guarded.pages
    if (run.mode !== 'dry' || this.#batches === 0) return undefined
    this.#guarded = { statement, depth: this.#batches, pages: new ByteCache() }
    return this.#guarded.pages
  }

  get spareCount(): number {
    return this.#spare.size
  }

  forgetScans(): void {
    this.#guarded = undefined
  }

  begin(quota: number | undefined): void {
    this.#batches++
    this.quota = quota
  }

  end(): void {
    this.quota = undefined
    if (this.#guarded !== undefined && this.#guarded.depth >= this.#batches) this.#guarded = undefined
    if (--this.#batches === 0 || this.#spare.size > knobs.spareLocks) this.releaseSpare()
  }

  /** Call before a request. The node must hear of the transaction's end even if the response never arrives. */
  noteLeaderOf(key: Uint8Array): void {
    const node = this.#transaction.store.routing.leaderOf(key)
    if (node !== 0) this.nodes.add(node)
  }

  prefetched({ text, mode }: WantedLock, answer: LockAnswer, epoch: number): void {
    this.nodes.add(answer.node)
    if (answer.granted) {
      this.#spare.set(text, { mode, answer: epoch === this.epoch ? answer : undefined })
      if (this.quota !== undefined) this.quota--
    } else if (epoch === this.epoch) this.#refused.set(text, mode)
  }

  /** @param ifExists see `LockRequest` */
  lock(key: Uint8Array, mode: number, policy: LockPolicy, ifExists?: boolean): Step {
    if (this.runs?.holds(key, mode)) return ROW
    const transaction = this.#transaction
    const { rowLocks, run } = transaction
    const held = rowLocks.find(key)
    if (held >= 0 && rowLocks.mode(held) >= mode) return ROW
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

  #request(key: Uint8Array, mode: number, policy: LockPolicy, ifExists?: boolean): LockRequest {
    return { owner: this.#transaction.ownerId, transaction: this.#transaction.id, key, mode, policy, ifExists }
  }

  #lockDry(key: Uint8Array, text: string, mode: number): Step {
    const { store, owner, batch } = this.#transaction
    if (this.#refused.has(text) || (this.quota ?? 1) <= 0) throw abandoned
    const answer = store.leaseholder.locks.lockNow(this.#request(key, mode, 'skip'), owner)
    if (answer === undefined) batch.wantLock(key, text, mode)
    else this.prefetched({ key, text, mode, assumedAbsent: false }, answer, this.epoch)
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
      const answer = store.leaseholder.locks.lockNow(this.#request(key, mode, policy), owner)
      if (answer !== undefined) return answer
    }
    if (policy === 'wait' && this.#refused.has(text)) this.releaseSpare()
    const tries = policy === 'wait' && this.#spare.size > 0
    const ask = (): Promise<LockAnswer> => {
      const request = this.#request(new Uint8Array(key), mode, tries ? 'skip' : policy, ifExists)
      this.noteLeaderOf(key)
      this.singleRequests++
      this.#released?.delete(text)
      this.#requestMicros = store.host.now()
      return store.routing.ask(lockOperation, request.key, request, this.#transaction)
    }
    const answer = pending.get(name, ask, 'lock')?.value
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
    const { store, batch, run, pending } = transaction
    const text = transaction.text(key)
    const spare = this.#spare.get(text)
    const usable = spare !== undefined && (spare.mode > forKeyShare || since !== undefined || run.mode === 'dry')
    const known =
      (usable ? spare.answer : undefined) ??
      this.#heldVersion(text) ??
      (spare && transaction.rowLocks.find(key) >= 0 ? spare.answer : undefined)
    if (known !== undefined && known.at >= (since ?? 0)) return known
    if (known !== undefined) this.#forgetVersion(text)
    const request = { key, at: latestTimestamp, uncertainTo: 0, chosenBy: 0 }
    const name = `latest ${text}`
    const local =
      pending.byName.size > 0 && pending.byName.has(name) ? undefined : store.leaseholder.reads.readNow(request)
    if (local !== undefined) return local
    if (run.mode !== 'dry')
      return pending.get(name, () => store.routing.ask(readOperation, key, request, this.#transaction))?.value
    if (this.#refused.has(text) || this.#batches === 0) throw abandoned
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
    this.runs?.forget()
    const answer = this.#heldVersion(text)
    this.#forgetVersion(text)
    this.#spare.set(text, { mode, answer })
    if ((last && this.#batches === 0) || this.#spare.size > knobs.spareLocks) this.releaseSpare()
  }

  downgrade(ids: readonly number[], keptMode: number): void {
    const { store, ownerId: owner, rowLocks } = this.#transaction
    const keys = ids.map((id) => rowLocks.key(id))
    this.runs?.forget()
    for (const id of ids) this.#forgetVersion(rowLocks.text(id))
    for (const key of keys) this.noteLeaderOf(key)
    store.routing.release(this.nodes, { owner, keys, keptMode })
  }

  releaseSpare(): void {
    const { rowLocks, ended } = this.#transaction
    const keys = [...this.#spare.keys()].map(textKey).filter((key) => rowLocks.find(key) < 0)
    this.epoch++
    this.#guarded = undefined
    this.#spare.clear()
    this.#refused.clear()
    if (keys.length > 0 && !ended) this.releaseEarly(keys)
  }

  /** Releases locks that the transaction does not count as held. One that stayed behind could cause a false deadlock. */
  releaseEarly(keys: Uint8Array[]): void {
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
