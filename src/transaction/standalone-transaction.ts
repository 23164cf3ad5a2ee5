/** A transaction on a standalone node: it takes its locks in the process, and its commit is one log entry. */
import { assert, END, knobs, ROW, type Step, WAIT } from '../base/index.ts'
import { checkAppends, mayHaveAppended } from './appends.ts'
import { addToWriteSet } from './buffer/overlay.ts'
import { LocalTransaction } from './local-transaction.ts'
import type { OwnedTransaction } from './owned-transaction.ts'
import { addParts, type PreparedParts } from './parts.ts'
import { ReadSet } from './read-set.ts'
import type { StandaloneStore } from './standalone-store.ts'
import { type LockPolicy, type RowLockPolicy, rowLockNotAvailable } from './transaction.ts'
import type { TransactionImage } from './transaction-image.ts'
import { checkLocks, checkReads } from './validation.ts'

/** The work that a large commit does before its last, synchronous step. */
interface Preparation {
  logged: PreparedParts | undefined
  failure: { readonly error: unknown } | undefined
  promise: Promise<void>
}

export class StandaloneTransaction extends LocalTransaction<StandaloneStore> implements OwnedTransaction {
  #preparation: Preparation | undefined
  #appendCheck: Generator<Step, void, void> | undefined

  protected admitsWrite(): boolean {
    return true
  }

  override adopt(image: TransactionImage): void {
    super.adopt(image)
    this.snapshot = image.snapshot
    for (const { start, end } of image.reads) (this.reads ??= new ReadSet()).add(start, end)
  }

  lockRow(key: Uint8Array, mode: number, policy: RowLockPolicy = 'wait'): Step {
    if (this.owner.waiting === undefined) this.overlay.pager.check()
    if (policy === 'generated') return END
    if (this.isMade(key)) return ROW
    const appended = this.tails === undefined ? END : this.findAppended(key)
    return appended === END ? this.acquireRow(key, mode, policy === 'new' ? 'skip' : policy) : appended
  }

  #addToSet(key: Uint8Array, mode: number): boolean {
    const { owner, rowLocks, store } = this
    if (store.appenders.size > 0 || owner.waiting !== undefined || !store.rows.lockImplicitly(owner, rowLocks, key))
      return false
    const id = rowLocks.intern(key)
    if (rowLocks.mode(id) < mode) this.noteLock(id, mode, store.visible)
    return true
  }

  acquireRow(key: Uint8Array, mode: number, policy: LockPolicy): Step {
    if (this.#addToSet(key, mode)) return ROW
    const { owner, rowLocks } = this
    const { rows, visible, appenders } = this.store
    if (rowLocks.modeOf(key) >= mode) return ROW
    if (appenders.size > 0)
      for (const [other, end] of appenders) if (mayHaveAppended(other, key)) return this.waitUntil(end)
    if (policy === 'wait') {
      if (!rows.lock(owner, rowLocks, key, mode)) return this.waitUntil(owner.waiting!.promise)
    } else if (!rows.tryLock(owner, rowLocks, key, mode)) {
      if (policy === 'skip') return END
      throw rowLockNotAvailable()
    }
    this.noteRowLock(key, mode, visible)
    return ROW
  }

  lockTable(table: string, mode: number, wait = true): Step {
    return this.lockTableHere(table, mode, wait)
  }

  protected releaseRow(id: number): void {
    this.store.rows.unlock(this.owner, this.rowLocks, id)
  }

  protected override downgradeRows(ids: readonly number[], mode: number): void {
    for (const id of ids) this.store.rows.downgrade(this.owner, this.rowLocks.text(id), mode)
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
      const large = overlay.bytes > store.largeBytes || overlay.spilled || this.lockCount > knobs.standaloneSliceLocks
      if (large && !this.#isPrepared()) return WAIT
      const step = this.tails && (this.#appendCheck ??= checkAppends(this)).next().value
      if (step !== undefined)
        return step === WAIT ? WAIT : this.waitUntil(store.io.scheduler.pace('validating a large commit', 'urgent'))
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
    this.#appendCheck?.return()
    if (this.#preparation !== undefined) this.store.dropParts(this.id)
    this.finish('aborted')
  }

  /** Throws serialization_failure, disk_full. */
  #isPrepared(): boolean {
    if (this.#preparation === undefined) {
      const one: Preparation = { logged: undefined, failure: undefined, promise: Promise.resolve() }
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
    const { io } = this.store
    const logged = await addParts(this)
    for (let id = 0; id < this.rowLocks.size && !this.ended;) {
      const end = Math.min(id + knobs.standaloneSliceLocks, this.rowLocks.size)
      id = checkLocks(this, id, end)
      await (id < end ? this.probe.ready() : io.scheduler.pace('validating a large commit', 'urgent'))
    }
    preparation.logged = logged
  }

  /** Returns false to wait for `probe`. Throws serialization_failure. */
  #validate(): boolean {
    const { store, rowLocks } = this
    if (this.#preparation === undefined && checkLocks(this, 0, rowLocks.size) < rowLocks.size) return false
    return this.reads === undefined || checkReads(this, this.reads.spans(this.snapshot), store.inFlight())
  }

  #propose(): void {
    const { store, id } = this
    const logged = this.#preparation?.logged
    const { promise, resolve } = Promise.withResolvers<void>()
    this.state = 'committing'
    this.waitUntil(promise)
    const applied = (): void => {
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
      this.#abort()
      resolve()
      throw error
    }
  }
}
