/**
 * A client's transaction on a cluster node's worker thread. It buffers its own writes. Snapshots, locks and the commit belong to
 * a mirror, a `ClusterTransaction` on the ordering thread, to which it relays its calls (relay.ts, relay-server.ts).
 *
 * Reads need no message at a quiet snapshot (relayed-snapshot.ts), or in an optimistic run.
 */
import { assert, END, leaveWorker, leaveWorkerNow, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { abandoned } from '../batched-access.ts'
import { keyText, textKey } from '../buffer/key-text.ts'
import type { LockOwner } from '../lock-table.ts'
import type { Intent, Savepoint } from '../owned-transaction.ts'
import type { Version } from '../partitions/requests.ts'
import type { Isolation, RowLockPolicy, ScanProgram } from '../transaction.ts'
import type { TransactionImage } from '../transaction-image.ts'
import { type LatestScan, TransactionState } from '../transaction-state.ts'
import type { Counter } from './draws.ts'
import { FastPathLocks } from './fast-path-locks.ts'
import { Relay } from './relay.ts'
import type { RelayResponse } from './relay-protocol.ts'
import { RelayedBatch } from './relayed-batch.ts'
import { RelayedCursor } from './relayed-cursor.ts'
import type { BorrowedTransaction, SessionLink } from './session-link.ts'
import type { WorkerStore } from './worker-store.ts'
import { maxWriteBytes } from './worker-transaction.ts'

const versionOf = ({ timestamp = 0, value }: RelayResponse): Version => ({ timestamp, value })

export class RelayedTransaction extends TransactionState<WorkerStore> implements BorrowedTransaction {
  readonly batch: RelayedBatch
  /** The mirror protects the snapshots from garbage collection. */
  readonly oldestSnapshot = 0
  catalogSerial = 0
  mayLeave = false
  defersClaims = false
  readonly #link: SessionLink
  readonly #relay: Relay
  readonly #tableLocks: FastPathLocks
  checkedTables: TransactionImage['checkedTables']
  readonly #fences = new Map<string, Timestamp>()
  /** The row that was locked last, with its newest version. */
  #locked: (Version & { readonly text: string }) | undefined
  #failure: { readonly error: unknown } | undefined
  #deadSpanScans = 0
  /** The number of statements before the client's request. */
  #earlierStatements = 0

  constructor(store: WorkerStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    super(store, owner, id, isolation, readOnly)
    this.#link = store.links.get(owner)!
    this.#link.slot.transactionMicros = this.startMicros
    this.#relay = new Relay(this, this.#link)
    this.#tableLocks = new FastPathLocks(store, this.#link)
    this.batch = new RelayedBatch(this.#relay)
  }

  get snapshot(): Timestamp {
    return this.#relay.snapshot.at
  }

  get prefersOrderingThread(): boolean {
    return this.store.reader.deadSpanScans !== this.#deadSpanScans
  }

  protected nextStatement(): void {
    // The statements of a function may be too many for this thread.
    this.mayLeave = this.statement > this.#earlierStatements + 1
    if (!this.mayLeave) this.#deadSpanScans = this.store.reader.deadSpanScans
    if (this.statement === 1) this.catalogSerial = this.#link.catalogSerial
    else if (this.isolation === 'read committed') this.#relay.newSnapshot()
    this.#link.slot.keptCatalog = this.isolation === 'read committed' ? -1 : this.catalogSerial
  }

  suspendStatement(): () => void {
    const { statement } = this
    const { snapshot } = this.#relay
    return () => {
      this.statement = statement
      this.#relay.snapshot = snapshot
    }
  }

  protected refreshSnapshot(): void {
    this.#relay.newSnapshot()
    this.#relay.forget()
  }

  declare(intent: Intent): void {
    // Even a lock on this node takes a round trip between threads.
    if (intent === 'lone write') this.run.mode = 'optimistic'
    else if (intent === 'timed reads') throw leaveWorker
    else if (intent !== 'lone delete') this.batch.plainStatement = this.statement
    if (intent === 'read only') this.#relay.preferQuietSnapshot()
  }

  get snapshotKind(): 'certain' | 'uncertain' {
    return this.#relay.snapshot.isCertain ? 'certain' : 'uncertain'
  }

  fixSnapshot(now: boolean): Step {
    const { snapshot } = this.#relay
    const isSettled = snapshot.isCertain || (snapshot.at === 0 ? !now : snapshot.needsCertainty)
    if (!isSettled && this.#relay.ask('fix', ['fixSnapshot', now]) === undefined) return WAIT
    snapshot.needsCertainty = true
    return ROW
  }

  endRequest(): void {
    this.#earlierStatements = this.statements
    this.#relay.endRequest()
  }

  // The ordering thread runs the sessions that read the past, and distributed queries, DDL and COPY.
  readAt(): void {
    throw leaveWorker
  }
  override onCommit(): void {
    throw leaveWorker
  }
  passBarrier(): Step {
    throw leaveWorker
  }
  shareSnapshot(): undefined {
    throw leaveWorker
  }
  override claimTail(): Step {
    throw leaveWorker
  }
  override append(): boolean {
    return false
  }
  // A current snapshot meets every bound, and reads that stay are only validated without need.
  boundStaleness(): void {}
  discardReads(): void {}

  /** Only the mirror knows the reads of a serializable transaction. */
  hasRead(): boolean {
    if (this.isolation === 'serializable') throw leaveWorkerNow
    return false
  }

  require(key: Uint8Array, at: Timestamp, instead?: Timestamp): void {
    const text = keyText(key, 0, key.length)
    if (this.#fences.get(text) === instead) this.#fences.set(text, at)
  }

  noteDraw(counter: Counter, value: number): void {
    this.#link.draws.note(counter, value)
  }

  get(key: Uint8Array, lockMode = -1): Step {
    if (lockMode >= 0) return this.#getLocked(key, lockMode)
    const optimistic = this.access()
    const own = this.readOwn(key, this.statement)
    if (own !== undefined) return own
    if (optimistic !== undefined) return this.give(optimistic.read(key))
    const { snapshot } = this.#relay
    const step = snapshot.get(key, this.found)
    if (step !== undefined) return step === WAIT ? this.waitFor(this.found) : step
    const text = this.text(key)
    const known = snapshot.rows.get(text)
    if (known !== undefined) return this.give(known)
    return this.#giveRead(text, this.#relay.ask(`get ${text}`, ['get', text]))
  }

  #giveRead(text: string, response: RelayResponse | undefined): Step {
    if (response === undefined) return WAIT
    const version = versionOf(response)
    this.#relay.snapshot.rows.set(text, version, version.value?.length ?? 0)
    return this.give(version)
  }

  #getLocked(key: Uint8Array, mode: number): Step {
    const text = this.text(key)
    const name = `getLocked ${text}`
    const isFirst = this.isolation === 'read committed' && this.snapshot === 0 && this.run.mode === 'normal'
    if (this.#relay.peek(name) === undefined && (!isFirst || this.hasLocked(key) || this.overlay.writtenBy(key) >= 0))
      return this.get(key)
    this.access()
    this.mayLeave = true
    return this.#giveRead(text, this.#relay.ask(name, ['getLocked', text, mode]))
  }

  getLatest(key: Uint8Array, since?: Timestamp): Step {
    const optimistic = this.access()
    const own = this.readOwn(key, Number.POSITIVE_INFINITY)
    return own ?? this.give(optimistic ? optimistic.read(key) : this.#latest('getLatest', key, since))
  }

  newest(key: Uint8Array, since?: Timestamp): Timestamp {
    return this.access() === undefined ? (this.#latest('newest', key, since)?.timestamp ?? -1) : 0
  }

  #latest(method: 'getLatest' | 'newest', key: Uint8Array, since: Timestamp | undefined): Version | undefined {
    const text = this.text(key)
    // The mirror's `newest` also chooses the transaction's snapshot.
    const choosesSnapshot = method === 'newest' && this.snapshot === 0 && this.isolation !== 'read committed'
    if (this.#locked?.text === text && since === undefined && !choosesSnapshot) return this.#locked
    const response = this.#relay.ask(`${method} ${text}`, [method, text, since])
    return response && versionOf(response)
  }

  protected scanSnapshot(span: Span, reverse: boolean, program: ScanProgram | undefined): EngineCursor {
    return new RelayedCursor(this.#relay, span, reverse, false, this.store.signals.holdsAll ? undefined : program?.())
  }

  protected scanLatest(span: Span, reverse: boolean, isLocked = false): LatestScan {
    if (isLocked) throw leaveWorker
    return { cursor: new RelayedCursor(this.#relay, span, reverse, true), read: { at: 0 } }
  }

  protected admitsWrite(valueBytes: number): boolean {
    if (this.overlay.bytes + valueBytes > maxWriteBytes) throw leaveWorkerNow
    this.access()?.requireShort()
    return this.run.mode !== 'dry'
  }

  lockRow(key: Uint8Array, mode: number, policy: RowLockPolicy = 'wait'): Step {
    if (policy === 'generated') return this.defersClaims ? this.#claimAtCommit(key) : END
    if (policy === 'new') return this.lockRow(key, mode, 'skip')
    this.mayLeave = true
    const assumed = this.access()?.lock(key, mode)
    if (assumed !== undefined) return assumed
    const text = this.text(key)
    if (this.rowLocks.modeOf(key) >= mode) return ROW
    const response = this.#relay.ask(`lock ${mode} ${policy} ${text}`, ['lockRow', text, mode, policy])
    return response === undefined ? WAIT : (response.step as Step)
  }

  #claimAtCommit(key: Uint8Array): Step {
    if (this.overlay.writtenBy(key) >= 0) return END
    const text = this.text(key)
    return (this.#relay.ask(`claim ${text}`, ['claimAtCommit', text])?.step as Step | undefined) ?? WAIT
  }

  /** Records a lock that the mirror has taken. */
  noteLocked(text: string, mode: number, response: RelayResponse): void {
    this.noteRowLock(textKey(text), mode, 0)
    this.#locked = response.timestamp === undefined ? undefined : { text, ...versionOf(response) }
  }

  lockTable(table: string, mode: number): Step {
    const { store } = this
    // The ordering thread knows which statements may run without a catalog lease.
    if (!store.signals.hasCatalogLease(store.io.clock.monotonicMicros())) throw leaveWorkerNow
    this.#tableLocks.lock(this, table, mode)
    return ROW
  }

  override modesOn(table: number): number {
    return this.#tableLocks.modesOn(table)
  }

  protected override releaseTable(table: string, mode: number): void {
    this.#tableLocks.release(table, mode)
  }

  protected releaseRow(id: number): void {
    const text = this.rowLocks.text(id)
    if (this.#locked?.text === text) this.#locked = undefined
    this.#link.unlockRow(text)
  }

  /** The mirror has released them. */
  protected releaseRows(): void {}

  override rollbackTo(savepoint: Savepoint): void {
    this.#relay.forget()
    super.rollbackTo(savepoint)
  }

  handOver(): TransactionImage {
    const image = this.#image()
    this.isMirrored = this.#tableLocks.isHandedOver = true
    this.finish('aborted')
    return image
  }

  #image(): TransactionImage {
    return { ...this.image(this.snapshot, []), fences: [...this.#fences], checkedTables: this.checkedTables }
  }

  commit(): Step {
    const step = this.#commitInFlight()
    if (step !== undefined) return step
    if (this.run.mode === 'optimistic') return this.#commitOptimistic()
    if (this.overlay.empty && this.lockCount === 0) {
      if (this.isMirrored) this.#link.finish()
      this.finish('committed')
      return END
    }
    return this.#awaitCommit(this.#link.commit(this.#image()))
  }

  cancelCommit({ message }: Error): void {
    if (this.committing) this.#link.interrupt(message)
  }

  #commitOptimistic(): Step {
    if (this.overlay.empty) throw abandoned
    return this.#awaitCommit(this.#link.commitOptimistic(this.#image(), this.optimistic?.checks() ?? []))
  }

  /** Returns undefined if no commit has been sent. */
  #commitInFlight(): Step | undefined {
    const failure = this.#failure
    if (this.state === 'active') this.#failure = undefined
    if (failure !== undefined) throw failure.error
    assert(this.state !== 'aborted', 'an aborted transaction cannot commit')
    return this.state === 'active' ? undefined : this.state === 'committed' ? END : WAIT
  }

  /** @param outcome undefined after the conflict of an optimistic run */
  #awaitCommit(outcome: Promise<Timestamp | undefined>): Step {
    this.state = 'committing'
    this.isMirrored = true
    const settled = (timestamp: Timestamp | undefined): void => {
      if (timestamp === undefined) {
        this.state = 'active'
        this.#failure = { error: abandoned }
        return
      }
      this.commitTimestamp = timestamp
      this.finish('committed')
    }
    const failed = (error: unknown): void => {
      this.#failure = { error }
      this.finish('aborted')
    }
    return this.waitUntil(outcome.then(settled, failed))
  }

  rollback(): void {
    if (this.ended) return
    assert(this.state === 'active', 'a transaction on its way to the log cannot be taken back')
    if (this.isMirrored) this.#link.rollback()
    this.finish('aborted')
  }

  protected override finish(state: 'committed' | 'aborted'): void {
    super.finish(state)
    this.#relay.endRequest()
    this.#tableLocks.end()
  }
}
