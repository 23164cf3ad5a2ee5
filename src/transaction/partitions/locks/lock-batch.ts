/**
 * The row locks that a statement has announced (`Prefetcher.announce`), at its gateway.
 *
 * The first use of a key requests it and all later ones, with one request for each Raft partition (serve-lock-batch.ts). The grants are
 * spare locks (gateway-locks.ts) until the statement takes them. A key that is locked, or whose version is not the expected
 * one, gets an ordinary response, as after a dry run.
 */
import { knobs, probe, type Timestamp, WAIT } from '../../../base/index.ts'
import { covers, keySpan } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { KeyNeed } from '../../batched-access.ts'
import { KeyTable } from '../../buffer/key-table.ts'
import { keyText } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import type { LeaseId } from '../requests.ts'
import { lockBatchOperation } from '../routing.ts'
import { answered, asExpected, expectsUnchanged, expectsUnused } from './serve-lock-batch.ts'

/** Locks that one response has granted as expected. */
export interface Grant {
  readonly lease: LeaseId
  readonly at: Timestamp
  /** An upper bound of the newest versions' timestamps. 0 if the keys are unused. */
  readonly newest: Timestamp
}

/** Their name among a transaction's pending requests. */
export const lockBatchRequests = 'lock batch'

export class LockBatch {
  /** Only this statement uses the batch. */
  readonly statement: number
  /** Whether it has had a response since the last `reset`. */
  isActive = false
  /** The locks that are granted but not taken. */
  spareCount = 0
  readonly #transaction: ClusterTransaction
  /** Called after the first lock, which a batch of appends never takes. */
  #list: (() => Iterable<KeyNeed>) | undefined
  #loading: Promise<void> | undefined
  readonly #ids = new KeyTable()
  /** By id, in the order of their use. */
  readonly #needs: KeyNeed[] = []
  /** By id: undefined before the response, and null after an ordinary one. */
  #grants: (Grant | null | undefined)[] = []
  /** By id: 1 if the statement has taken the lock. */
  #taken = new Uint8Array(0)
  #isClosed = false

  constructor(transaction: ClusterTransaction, list: () => Iterable<KeyNeed>) {
    this.#transaction = transaction
    this.statement = transaction.statement
    this.#list = list
  }

  /** Returns the key's id if it is announced with at least this mode, or else -1. Before the keys are listed, it returns 0. */
  find(key: Uint8Array, mode: number): number {
    if (this.#list !== undefined && this.#transaction.run.mode === 'normal') return 0
    if (this.#list !== undefined) this.#load()
    const id = this.#ids.find(key, 0, key.length)
    return id >= 0 && this.#needs[id].mode >= mode ? id : -1
  }

  /** Whether the response will tell the key's value. */
  bringsValue(id: number): boolean {
    return this.#list !== undefined || (this.#needs[id].use !== 'change' && this.#needs[id].use !== 'lock')
  }

  #load(): void {
    const [list, needs] = [this.#list, this.#needs]
    this.#list = undefined
    for (const need of list?.() ?? []) {
      const id = this.#ids.intern(need.key, 0, need.key.length)
      if (id === needs.length || needs[id].mode < need.mode) needs[id] = need
    }
    this.#grants = new Array(needs.length)
    this.#taken = new Uint8Array(needs.length)
  }

  hasResponse(id: number): boolean {
    return this.#grants[id] !== undefined
  }

  /** Returns undefined for WAIT, and null if the key has had an ordinary response. */
  grantOf(id: number): Grant | null | undefined {
    if (this.#list !== undefined)
      return void this.#transaction.waitUntil((this.#loading ??= Promise.resolve().then(() => this.#load())))
    if (this.#grants[id] === undefined && this.#transaction.locks.spans?.endAll() === WAIT) return undefined
    while (this.#grants[id] === undefined)
      if (this.#transaction.pending.get(lockBatchRequests, () => this.#requestFrom(id)) === undefined) return undefined
    return this.#grants[id]
  }

  take(id: number): void {
    this.spareCount -= 1 - this.#taken[id]
    this.#taken[id] = 1
  }

  /** Returns the keys that are granted but not taken. */
  spareKeys(): Uint8Array[] {
    const keys: Uint8Array[] = []
    for (let id = 0; keys.length < this.spareCount && id < this.#needs.length; id++)
      if (this.#grants[id] && this.#taken[id] === 0) keys.push(this.#needs[id].key)
    return keys
  }

  /** Forgets the responses. The caller releases the spare keys. */
  reset(): void {
    if (!this.isActive) return
    this.isActive = false
    this.spareCount = 0
    this.#grants.fill(undefined)
    this.#taken.fill(0)
  }

  close(): void {
    this.#isClosed = true
    this.#list = undefined
  }

  async #requestFrom(first: number): Promise<void> {
    const { store, locks, pending } = this.#transaction
    const { router, directory } = store.host
    const { epoch } = locks
    const needs = this.#needs
    const ids: number[] = []
    for (let id = first; id < needs.length && ids.length < knobs.fetchItems; id++)
      if (this.#grants[id] === undefined) ids.push(id)
    if (!router.isComplete)
      await directory.cover(ids.flatMap((id) => (router.find(needs[id].key) ? [] : keySpan(needs[id].key))))
    if (this.#isOutdated(epoch)) return
    probe('lockBatch')
    let last: Span | undefined
    const groups = Map.groupBy(ids, (id) =>
      last !== undefined && covers(last, needs[id].key) ? last : (last = router.find(needs[id].key)?.partition),
    )
    const maxBytes = Math.ceil(knobs.fetchBytes / groups.size)
    await Promise.all(Array.from(groups.values(), (group) => this.#request(group, maxBytes, epoch)))
    if (!this.#isOutdated(epoch)) pending.byName.delete(lockBatchRequests)
  }

  #isOutdated(epoch: number): boolean {
    return this.#isClosed || this.#transaction.ended || this.#transaction.locks.epoch !== epoch
  }

  /**
   * An upgrade from FOR KEY SHARE needs the lock's history, and a row in a claimed tail its timestamp.
   * @param readsHere an upsert reads unchanged rows from this node's replica
   */
  #modeOf({ key, mode, use }: KeyNeed, readsHere: boolean): number {
    const transaction = this.#transaction
    if (use === 'read' || (mode > forKeyShare && transaction.rowLocks.modeOf(key) === forKeyShare)) return mode
    if (use === 'claim' || (use === 'upsert' && !readsHere)) return mode | expectsUnused
    return transaction.tailOf(key) === undefined ? mode | expectsUnchanged : mode
  }

  async #request(ids: readonly number[], maxBytes: number, epoch: number): Promise<void> {
    const transaction = this.#transaction
    const { store, locks, run, current, ownerId: owner } = transaction
    const needs = ids.map((id) => this.#needs[id])
    const keys = needs.map(({ key }) => key)
    const modes = new Uint8Array(ids.length)
    const mayRead = needs.some(({ use }) => use === 'upsert') && transaction.isolation !== 'serializable'
    const readsHere = mayRead && current.isLocal(keys[0]) && current.at > 0
    for (let i = 0; i < ids.length; i++) modes[i] = this.#modeOf(needs[i], readsHere)
    const since = readsHere || needs.some(({ use }) => use === 'change') ? current.at : store.clock.last
    locks.noteLeaderOf(keys[0])
    locks.cancelReleases(keys)
    const request = { owner, since, maxBytes, modes, keys }
    const response = await store.routing.ask(
      lockBatchOperation,
      keys[0],
      request,
      transaction,
      () => run.announcedRequests++,
    )
    const { node, lease, at, outcomes, answers } = response
    locks.nodes.add(node)
    if (transaction.ended) return store.routing.release(new Set([node]), { owner, keys: undefined })
    if (this.#isOutdated(epoch)) return locks.abandon(keys.filter((_, i) => outcomes[i] !== 0))
    this.isActive = true
    transaction.batch.mispredicted ||= readsHere || answers.length > 0
    const [unused, unchanged] = [0, since].map((newest): Grant => ({ lease, at, newest }))
    for (let i = 0, answer = 0; i < ids.length; i++) {
      if (outcomes[i] === asExpected) {
        this.#grants[ids[i]] = modes[i] & expectsUnused ? unused : unchanged
        this.spareCount++
      }
      if (outcomes[i] !== answered) continue
      this.#grants[ids[i]] = null
      locks.noteSpare(keyText(keys[i], 0, keys[i].length), needs[i].mode, answers[answer++], epoch)
    }
  }
}
