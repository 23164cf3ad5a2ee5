/** A transaction on a standalone node: it takes its locks in the process, and its commit is one log entry. */
import { assert, END, ROW, type Step, WAIT } from '../base/index.ts'
import { addToWriteSet } from './buffer/overlay.ts'
import { LocalTransaction } from './local-transaction.ts'
import { addParts, type LoggedParts } from './parts.ts'
import { ReadSet } from './read-set.ts'
import type { StandaloneStore } from './standalone-store.ts'
import { type LockPolicy, rowLockNotAvailable, type Transaction } from './transaction.ts'
import type { TransactionImage } from './transaction-image.ts'
import type { TransactionState } from './transaction-state.ts'
import { checkAppends, checkLocks, checkReads, checkTails, interleave } from './validation.ts'

/** A transaction with more row locks validates them over several turns of the event loop. */
const sliceLocks = 4096

/** The work that a large commit does before its last, synchronous step. */
interface Preparation {
  logged: LoggedParts | undefined
  failure: { readonly error: unknown } | undefined
  promise: Promise<void>
  /** Transactions that have committed since it began. */
  readonly concurrent: TransactionState[]
}

export class StandaloneTransaction extends LocalTransaction<StandaloneStore> implements Transaction {
  #preparation: Preparation | undefined

  protected admitsWrite(): boolean {
    return true
  }

  override adopt(image: TransactionImage): void {
    super.adopt(image)
    this.snapshot = image.snapshot
    for (const { start, end } of image.reads) (this.reads ??= new ReadSet()).add(start, end)
  }

  lockRow(key: Uint8Array, mode: number, policy: LockPolicy = 'wait'): Step {
    if (this.isMade(key)) return ROW
    const { owner, rowLocks } = this
    const { rows, visible } = this.store
    const text = this.text(key)
    if (rowLocks.modeOf(text) >= mode) return ROW
    if (policy === 'wait') {
      if (!rows.acquire(owner, text, mode)) return this.waitUntil(owner.waiting!.promise)
    } else if (!rows.tryAcquire(owner, text, mode)) {
      if (policy === 'skip') return END
      throw rowLockNotAvailable()
    }
    this.noteRowLock(text, mode, visible)
    if (rowLocks.large) rows.keepImplicit(owner, rowLocks)
    return ROW
  }

  lockTable(table: string, mode: number, wait = true): Step {
    return this.lockTableHere(table, mode, wait)
  }

  protected releaseRow(text: string): void {
    this.store.rows.release(this.owner, text)
  }

  protected releaseRows(): void {
    this.store.rows.releaseSet(this.owner, this.rowLocks)
  }

  commit(): Step {
    if (this.state === 'committed') return END
    if (this.state === 'committing') return WAIT
    assert(this.state === 'active', 'an aborted transaction cannot commit')
    const { store, overlay } = this
    if (overlay.empty) {
      this.finish('committed')
      return END
    }
    if (store.engine.stalled) return this.waitUntil(store.engine.unstalled())
    try {
      const large = overlay.bytes > store.largeBytes || overlay.spilled || this.lockCount > sliceLocks
      if (large && !this.#isPrepared()) return WAIT
      const earlier = large || store.largeCommits.size === 0 ? undefined : this.#interleaved(store.largeCommits)
      if (earlier !== undefined) return this.waitUntil(earlier)
      const room = store.makeRoom(large ? 0 : overlay.bytes)
      if (room !== undefined) return this.waitUntil(room)
      if (!this.#validate()) return this.waitFor(this.probe)
    } catch (error) {
      this.rollback()
      throw error
    }
    this.#propose()
    return this.ended ? END : WAIT
  }

  rollback(): void {
    if (this.ended) return
    assert(this.state === 'active', 'a transaction on its way to the log cannot be taken back')
    this.#abort()
  }

  #abort(): void {
    if (this.#preparation !== undefined) this.store.dropParts(this.id)
    this.finish('aborted')
  }

  /** Throws serialization_failure, disk_full. */
  #isPrepared(): boolean {
    if (this.#preparation === undefined) {
      const one: Preparation = { logged: undefined, failure: undefined, promise: Promise.resolve(), concurrent: [] }
      one.promise = this.#prepare(one).catch((error: unknown) => {
        one.failure = { error }
      })
      this.#preparation = one
    }
    const { logged, failure, promise } = this.#preparation
    if (failure !== undefined) throw failure.error
    this.waitUntil(promise)
    return logged !== undefined
  }

  async #prepare(preparation: Preparation): Promise<void> {
    const { io, watchers, largeCommits } = this.store
    const logged = await addParts(this)
    if (this.ended) return
    const earlier = [...largeCommits, ...this.store.inFlight()]
    largeCommits.add(this)
    this.onEnd(() => largeCommits.delete(this))
    for (let end = this.#interleaved(earlier); end !== undefined; end = this.#interleaved(earlier)) await end
    if (this.ended) return
    watchers.add(preparation.concurrent)
    this.onEnd(() => watchers.delete(preparation.concurrent))
    for (let id = 0; id < this.rowLocks.size && !this.ended; ) {
      const end = Math.min(id + sliceLocks, this.rowLocks.size)
      id = checkLocks(this, id, end)
      await (id < end ? this.probe.ready() : io.tasks.yield())
    }
    for (const step of checkTails(this)) await (step === WAIT ? this.blocker!.ready() : io.tasks.yield())
    preparation.logged = logged
  }

  /** Returns the end of a transaction that has to commit first, if there is one. */
  #interleaved(others: Iterable<TransactionState>): Promise<void> | undefined {
    for (const other of others)
      if (!other.ended && interleave(this, other)) return new Promise((end) => other.onEnd(end))
    return undefined
  }

  /** Returns false to wait for `probe`. Throws serialization_failure. */
  #validate(): boolean {
    const { store, tails, rowLocks } = this
    if (this.#preparation !== undefined) checkAppends(this, this.#preparation.concurrent)
    else if (checkLocks(this, 0, rowLocks.size) < rowLocks.size) return false
    else if (tails !== undefined) {
      for (const step of checkTails(this)) if (step === WAIT) return false
    }
    if (store.appending === 0 && tails === undefined && this.reads === undefined) return true
    const inFlight = store.inFlight()
    checkAppends(this, inFlight)
    return this.reads === undefined || checkReads(this, this.reads.spans(this.snapshot), inFlight)
  }

  #propose(): void {
    const { store, id } = this
    const logged = this.#preparation?.logged
    const appends = this.tails === undefined ? 0 : 1
    const { promise, resolve } = Promise.withResolvers<void>()
    this.state = 'committing'
    this.waitUntil(promise)
    store.appending += appends
    const applied = (): void => {
      store.appending -= appends
      if (store.watchers.size > 0) for (const concurrent of store.watchers) concurrent.push(this)
      this.finish('committed')
      resolve()
    }
    try {
      if (logged !== undefined) this.commitTimestamp = store.commitParts(logged.parts, logged.count, id, applied)
      else {
        const set = store.builder()
        this.overlay.forEach(addToWriteSet, set)
        this.commitTimestamp = store.commit(set, id, applied)
      }
    } catch (error) {
      // The log has rejected the entry.
      store.appending -= appends
      this.#abort()
      resolve()
      throw error
    }
  }
}
