/**
 * A transaction on a worker thread. It buffers its own writes. Its row locks and its commit belong to a mirror transaction on
 * the ordering thread. It never waits for a lock: the statement moves to the ordering thread and waits there.
 *
 * A statement that is its own transaction assumes its locks, and takes them with its commit. The commit also checks that the
 * newest versions that the statement has read are still the newest. If either fails, the statement moves.
 */
import { assert, END, leaveWorker, leaveWorkerNow, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import type { Span } from '../../storage/index.ts'
import { addToWriteSet } from '../buffer/overlay.ts'
import { LocalTransaction, type TransactionImage } from '../local-transaction.ts'
import { type LockOwner, rowExclusive } from '../lock-table.ts'
import { type Isolation, type LockPolicy, rowLockNotAvailable } from '../transaction.ts'
import type { LatestScan } from '../transaction-state.ts'
import type { PinnedReads } from './pinned-reads.ts'
import { maxFastPathLocks, maxFastPathOid, type SessionSlot } from './session-slot.ts'
import type { WorkerStore } from './worker-store.ts'

/** Each row lock takes a round trip, so a statement with more is faster on the ordering thread. */
const maxStatementLocks = 16
const maxAssumedKeys = 1024
const maxWriteBytes = 256 * 1024

/** A row lock to take, or with mode -1 none, and a timestamp after which the key must not have changed. */
export type Assumption = readonly [text: string, mode: number, at: Timestamp]

/** A session's requests to the ordering thread. They arrive in order. */
export interface SessionLink {
  readonly slot: SessionSlot
  /** `WorkerStore.catalogSerial` when the client's request began. */
  readonly catalogSerial: number
  /** Whether the request is a transaction of its own, and can still be taken back. */
  readonly mayAssumeLocks: boolean
  /** They give the request's sequence values back. */
  readonly draws: (() => void)[]
  /** Resolves to false if another transaction holds the row. */
  lockRow(text: string, mode: number): Promise<boolean>
  unlockRow(text: string): void
  unlockTable(key: string, mode: number): void
  /** Resolves to -1, without ending the transaction, if an assumption does not hold. */
  commit(image: TransactionImage, assumptions: readonly Assumption[]): Promise<Timestamp>
  rollback(): void
}

interface LockRequest {
  readonly text: string
  readonly mode: number
  readonly answered: Promise<void>
  isGranted?: boolean
}

const writeSet = new WriteSetBuilder()

export class WorkerTransaction extends LocalTransaction<WorkerStore> {
  /** `WorkerStore.catalogSerial` at the first snapshot. */
  catalogSerial = 0
  /** Whether the current statement has come to a row that it locks or writes. */
  locksRows = false
  readonly assumptions: Assumption[] = []
  #hasDrawn = false
  #lockRequests = 0
  readonly #link: SessionLink | undefined
  #tableLocks = 0
  #request: LockRequest | undefined
  #failure: { readonly error: unknown } | undefined
  #deadSpanScans = 0
  #isHandedOver = false
  #pinned: PinnedReads | undefined

  constructor(store: WorkerStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    super(store, owner, id, isolation, readOnly)
    this.#link = store.links.get(owner)
    if (this.#link !== undefined) this.#link.slot.transactionMicros = this.startMicros
  }

  get assumesLocks(): boolean {
    return this.#link!.mayAssumeLocks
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
      slot.keepsSnapshot = this.isolation !== 'read committed'
      slot.snapshot = this.firstSuspended || at
      again = store.visible
      this.catalogSerial = store.catalogSerial
      if (again === at) return at
    }
  }

  override startStatement(): void {
    this.locksRows = false
    this.#lockRequests = 0
    if (this.#request?.isGranted !== undefined) this.#request = undefined
    this.#deadSpanScans = this.store.reader.deadSpanScans
    super.startStatement()
  }

  readPinned(fragment: string): void {
    this.#pinned = this.store.takePinned(fragment)
    if (this.#pinned !== undefined) this.engine = this.#pinned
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

  noteDraw(giveBack: () => void): void {
    this.#hasDrawn = true
    this.#link!.draws.push(giveBack)
  }

  #assume(text: string, mode: number): Timestamp {
    if (this.assumptions.length === maxAssumedKeys) throw leaveWorker
    const at = this.store.visible
    this.assumptions.push([text, mode, at])
    return at
  }

  /** An assumed lock may guard other keys than its own. */
  #noteLatestRead(key: Uint8Array): void {
    if (this.assumptions.length > 0 && this.rowLocks.modeOf(this.text(key)) < 0) this.#assume(this.text(key), -1)
  }

  override getLatest(key: Uint8Array): Step {
    this.#noteLatestRead(key)
    return super.getLatest(key)
  }

  override newest(key: Uint8Array): Timestamp {
    this.#noteLatestRead(key)
    return super.newest(key)
  }

  protected override scanLatest(span: Span, reverse: boolean): LatestScan {
    if (this.assumptions.length > 0) throw leaveWorker
    return super.scanLatest(span, reverse)
  }

  override claimTail(): Step {
    throw leaveWorker
  }

  override append(): boolean {
    return false
  }

  lockRow(key: Uint8Array, mode: number, policy: LockPolicy = 'wait'): Step {
    const text = this.text(key)
    const request = this.#request
    this.locksRows = true
    if (request !== undefined) {
      if (request.isGranted === undefined) return this.waitUntil(request.answered)
      this.#request = undefined
      if (!request.isGranted && request.text === text && request.mode === mode) {
        if (policy === 'skip') return END
        throw policy === 'nowait' ? rowLockNotAvailable() : leaveWorkerNow
      }
    }
    if (this.rowLocks.modeOf(text) >= mode) return ROW
    if (policy === 'wait' && this.assumesLocks) {
      this.noteRowLock(text, mode, this.#assume(text, mode))
      return ROW
    }
    if (++this.#lockRequests > maxStatementLocks) throw leaveWorker
    this.isMirrored = true
    const answered = this.#link!.lockRow(text, mode).then((isGranted) => {
      // The view must have the previous holder's commit.
      if (isGranted && !this.ended) this.noteRowLock(text, mode, this.store.visible)
      asked.isGranted = isGranted
    })
    const asked: LockRequest = { text, mode, answered }
    this.#request = asked
    return this.waitUntil(answered)
  }

  lockTable(table: string, mode: number): Step {
    const { store } = this
    const { slot, catalogSerial } = this.#link!
    const oid = Number(table)
    if (mode > rowExclusive || !(oid <= maxFastPathOid)) throw leaveWorker
    if (slot.holds(this.#tableLocks, oid, mode)) return ROW
    if (this.#tableLocks === maxFastPathLocks) throw leaveWorkerNow
    slot.lock(this.#tableLocks++, oid, mode)
    this.noteTableLock(table, mode)
    if (store.signals.isContested(oid)) throw leaveWorkerNow
    // DDL may have come and gone since the statement was planned.
    store.refresh()
    if (store.catalogSerial !== catalogSerial) throw leaveWorkerNow
    return ROW
  }

  protected override releaseTable(table: string, mode: number): void {
    const link = this.#link!
    if (!this.#isHandedOver && link.slot.unlock(--this.#tableLocks)) link.unlockTable(table, mode)
  }

  protected releaseRow(text: string): void {
    if (this.isMirrored) this.#link!.unlockRow(text)
  }

  /** The mirror has released them. */
  protected releaseRows(): void {}

  /** Ends the transaction here, and leaves its slot to the thread that continues it. */
  handOver(): TransactionImage {
    const image = this.#image()
    this.isMirrored = this.#isHandedOver = true
    this.finish('aborted')
    return image
  }

  #image(): TransactionImage {
    const { isolation, readOnly, startMicros, statements, snapshot, overlay } = this
    writeSet.reset()
    overlay.forEach(addToWriteSet, writeSet)
    const writes = overlay.empty ? undefined : new Uint8Array(writeSet.finish(0))
    return { isolation, readOnly, startMicros, statements, snapshot, writes, reads: this.reads?.spans(snapshot) ?? [] }
  }

  commit(): Step {
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.state === 'committed') return END
    if (this.state === 'committing') return WAIT
    assert(this.state === 'active', 'an aborted transaction cannot commit')
    if (!this.isMirrored && !this.#hasDrawn && this.overlay.empty && this.assumptions.length === 0) {
      this.finish('committed')
      return END
    }
    this.state = 'committing'
    this.isMirrored = true
    const committed = (timestamp: Timestamp): void => {
      if (timestamp < 0) {
        this.state = 'active'
        this.#failure = { error: leaveWorkerNow }
        return
      }
      this.commitTimestamp = timestamp
      this.finish('committed')
    }
    const failed = (error: unknown): void => {
      this.#failure = { error }
      this.finish('aborted')
    }
    return this.waitUntil(this.#link!.commit(this.#image(), this.assumptions).then(committed, failed))
  }

  rollback(): void {
    if (this.ended) return
    assert(this.state === 'active', 'a transaction on its way to the log cannot be taken back')
    if (this.isMirrored) this.#link!.rollback()
    this.finish('aborted')
  }

  protected override finish(state: 'committed' | 'aborted'): void {
    super.finish(state)
    this.#pinned?.release()
    const slot = this.#link?.slot
    if (slot === undefined || this.#isHandedOver) return
    slot.snapshot = slot.transactionMicros = 0
    slot.keepsSnapshot = false
  }
}
