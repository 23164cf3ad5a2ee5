/**
 * A transaction on a standalone node's worker thread, or of a fragment. It buffers its own writes. Its row locks and its commit belong
 * to a mirror transaction on the ordering thread. It never waits for a lock: the statement moves there and waits.
 */
import { assert, END, leaveWorker, leaveWorkerNow, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import { textKey } from '../buffer/key-text.ts'
import { LocalTransaction } from '../local-transaction.ts'
import type { LockOwner } from '../lock-table.ts'
import { type Isolation, type RowLockPolicy, rowLockNotAvailable } from '../transaction.ts'
import type { TransactionImage } from '../transaction-image.ts'
import type { Counter } from './draws.ts'
import { FastPathLocks } from './fast-path-locks.ts'
import type { PinnedReads } from './pinned-reads.ts'
import type { BorrowedTransaction, SessionLink } from './session-link.ts'
import type { WorkerStore } from './worker-store.ts'

/** Each row lock takes a round trip, so a statement with more is faster on the ordering thread. */
const maxStatementLocks = 16
export const maxWriteBytes = 256 * 1024

interface LockRequest {
  readonly text: string
  readonly mode: number
  readonly answered: Promise<void>
  isGranted?: boolean
}

export class WorkerTransaction extends LocalTransaction<WorkerStore> implements BorrowedTransaction {
  catalogSerial = 0
  mayLeave = false
  #hasDrawn = false
  #lockRequests = 0
  readonly #link: SessionLink | undefined
  readonly #tableLocks: FastPathLocks | undefined
  #request: LockRequest | undefined
  #failure: { readonly error: unknown } | undefined
  #deadSpanScans = 0
  #pinned: PinnedReads | undefined

  constructor(store: WorkerStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    super(store, owner, id, isolation, readOnly)
    this.#link = store.links.get(owner)
    if (this.#link === undefined) return
    this.#link.slot.transactionMicros = this.startMicros
    this.#tableLocks = new FastPathLocks(store, this.#link)
  }

  get prefersOrderingThread(): boolean {
    return this.store.reader.deadSpanScans !== this.#deadSpanScans
  }

  /** Garbage collection stays below a timestamp that was visible before it read the slot. Hence the second look. */
  protected override takeSnapshot(): Timestamp {
    const { store } = this
    const slot = this.#link?.slot
    for (let at = store.visible, again = at; ; at = again) {
      if (slot === undefined) return at
      slot.keptCatalog = this.isolation === 'read committed' ? -1 : store.catalogSerial
      slot.snapshot = this.firstSuspended || at
      again = store.visible
      this.catalogSerial = store.catalogSerial
      if (slot.keepsSnapshot) slot.keptCatalog = this.catalogSerial
      if (again === at) return at
    }
  }

  protected override nextStatement(): void {
    this.mayLeave = false
    this.#lockRequests = 0
    if (this.#request?.isGranted !== undefined) this.#request = undefined
    this.#deadSpanScans = this.store.reader.deadSpanScans
    super.nextStatement()
  }

  override readAt(timestamp: Timestamp, fragment?: string): void {
    super.readAt(timestamp)
    const pinned = fragment === undefined ? undefined : this.store.takePinned(fragment)
    if (pinned === undefined) return
    this.engine = this.#pinned = pinned
    // Open cursors keep reading an earlier view.
    this.onEnd(() => pinned.release())
  }

  override get(key: Uint8Array): Step {
    const pinned = this.#pinned
    if (pinned === undefined || pinned.has(key)) return super.get(key)
    const step = pinned.getUnpinned(key, this.found)
    return step === WAIT ? this.waitFor(pinned) : step
  }

  protected admitsWrite(valueBytes: number): boolean {
    if (this.overlay.bytes + valueBytes > maxWriteBytes) throw leaveWorkerNow
    return true
  }

  noteDraw(counter: Counter, value: number): void {
    this.#hasDrawn = true
    this.#link!.draws.note(counter, value)
  }

  override claimTail(): Step {
    throw leaveWorker
  }

  override append(): boolean {
    return false
  }

  lockRow(key: Uint8Array, mode: number, policy: RowLockPolicy = 'wait'): Step {
    if (policy === 'generated') return END
    const text = this.text(key)
    const request = this.#request
    this.mayLeave = true
    if (request !== undefined) {
      if (request.isGranted === undefined) return this.waitUntil(request.answered)
      this.#request = undefined
      if (!request.isGranted && request.text === text && request.mode === mode) {
        if (policy === 'skip' || policy === 'new') return END
        throw policy === 'nowait' ? rowLockNotAvailable() : leaveWorkerNow
      }
    }
    if (this.rowLocks.modeOf(key) >= mode) return ROW
    if (++this.#lockRequests > maxStatementLocks) throw leaveWorker
    this.isMirrored = true
    const answered = this.#link!.lockRow(text, mode).then((isGranted) => {
      // The view must have the previous holder's commit.
      if (isGranted && !this.ended) this.noteRowLock(textKey(text), mode, this.store.visible)
      asked.isGranted = isGranted
    })
    const asked: LockRequest = { text, mode, answered }
    this.#request = asked
    return this.waitUntil(answered)
  }

  lockTable(table: string, mode: number): Step {
    this.#tableLocks!.lock(this, table, mode)
    return ROW
  }

  override modesOn(table: number): number {
    return this.#tableLocks!.modesOn(table)
  }

  protected override releaseTable(table: string, mode: number): void {
    this.#tableLocks!.release(table, mode)
  }

  protected releaseRow(id: number): void {
    if (this.isMirrored) this.#link!.unlockRow(this.rowLocks.text(id))
  }

  /** The mirror has released them. */
  protected releaseRows(): void {}

  endRequest(): void {}

  handOver(): TransactionImage {
    const image = this.#image()
    this.isMirrored = this.#tableLocks!.isHandedOver = true
    this.finish('aborted')
    return image
  }

  #image(): TransactionImage {
    return this.image(this.snapshot, this.reads?.spans(this.snapshot) ?? [])
  }

  commit(): Step {
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.state === 'committed') return END
    if (this.state === 'committing') return WAIT
    assert(this.state === 'active', 'an aborted transaction cannot commit')
    if (!this.isMirrored && !this.#hasDrawn && this.overlay.empty) {
      this.finish('committed')
      return END
    }
    this.state = 'committing'
    this.isMirrored = true
    const committed = (timestamp: Timestamp): void => {
      this.commitTimestamp = timestamp
      this.finish('committed')
    }
    const failed = (error: unknown): void => {
      this.#failure = { error }
      this.finish('aborted')
    }
    return this.waitUntil(this.#link!.commit(this.#image()).then(committed, failed))
  }

  rollback(): void {
    if (this.ended) return
    assert(this.state === 'active', 'a transaction on its way to the log cannot be taken back')
    if (this.isMirrored) this.#link!.rollback()
    this.finish('aborted')
  }

  protected override finish(state: 'committed' | 'aborted'): void {
    super.finish(state)
    this.#tableLocks?.end()
  }
}
