/**
 * A transaction whose keys may lie anywhere in the cluster, at its gateway.
 *
 * Not here: snapshot reads (snapshot.ts), row locks (gateway-locks.ts), the commit protocol (coordinator.ts).
 */
import {
  assert,
  DbError,
  END,
  knobs,
  maxSkewMicros,
  maxTimestamp,
  probe,
  ROW,
  type Step,
  storageOfKey,
  successor,
  type Timestamp,
  WAIT,
} from '../../base/index.ts'
import { uncertaintyMicros } from '../../replication/index.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { abandoned } from '../batched-access.ts'
import { keyText, textKey } from '../buffer/key-text.ts'
import { forKeyShare, type LockOwner, rowExclusive } from '../lock-table.ts'
import type { Intent, OwnedTransaction, Savepoint } from '../owned-transaction.ts'
import {
  conflict,
  type Isolation,
  type RowLockPolicy,
  rowsEnd,
  type ScanProgram,
  storageEnd,
  unchangedSinceSnapshot,
} from '../transaction.ts'
import type { TransactionImage } from '../transaction-image.ts'
import { type LatestScan, TransactionState } from '../transaction-state.ts'
import type { ClusterStore } from './cluster-store.ts'
import { contestedKeyOf } from './commit/commit-conflicts.ts'
import { CommitInterrupt } from './commit/commit-interrupt.ts'
import { isChunked } from './commit/commit-paths.ts'
import { commitAcross } from './commit/coordinator.ts'
import { UnlockedInserts } from './commit/unlocked-inserts.ts'
import { asAtSnapshot, GatewayLocks } from './locks/gateway-locks.ts'
import { confirmLocks } from './locks/validate-locks.ts'
import { PendingRequests } from './pending-requests.ts'
import { passBarrier } from './reads/barrier-gateway.ts'
import { ClusterCursor } from './reads/cluster-cursor.ts'
import { Snapshot } from './reads/snapshot.ts'
import type { TokenRecord } from './recovery/token-keys.ts'
import { RequestBatch } from './request-batch.ts'
import { type KeyCheck, type LeaseId, type LockAnswer, type OwnerId, requireSize, type SpanCheck } from './requests.ts'

/** A commit-time check that stands in for a table lock, and ends with it. */
interface UnderLock {
  /** The transaction's number of table locks when the check was added. */
  readonly tableLocks: number
}

interface ReliedSpan extends Span, UnderLock {
  readonly read: LatestScan['read']
}

export class ClusterTransaction extends TransactionState<ClusterStore> implements OwnedTransaction {
  readonly ownerId: OwnerId
  readonly pending: PendingRequests = new PendingRequests(this)
  readonly batch: RequestBatch = new RequestBatch(this)
  /** Off for background work, whose reads are too rare to make commits wait for this node. */
  usesReadLeases: boolean = this.owner.id !== 0
  /** A statement restarts because of an uncertain version, so the next snapshot has to be certain. */
  metUncertainty = false
  /** The current statement's snapshot. */
  current: Snapshot = new Snapshot(this)
  #firstSuspended: Timestamp = 0
  #hasReadStale = false
  #locks: GatewayLocks | undefined
  /** Its strong table locks by request name, with the time of the grant, and the rows that must not change from then on. */
  #strongLocks: Map<string, { readonly at: Timestamp; rows?: SpanCheck }> | undefined
  #inserts: UnlockedInserts | undefined
  /** The oldest timestamp from which the commit validates a lock or a scan. Later versions must not be collected. */
  #validatedSince: Timestamp = maxTimestamp
  beforeCommit: (() => Step) | undefined
  tokenRecord: TokenRecord | undefined
  /** Of the latest commit. */
  #lastCheck: (() => Promise<void> | undefined) | undefined
  #interrupt: CommitInterrupt | undefined
  readonly #fences = new Map<string, KeyCheck & UnderLock>()
  #relied: ReliedSpan[] = []

  constructor(store: ClusterStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    super(store, owner, id, isolation, readOnly)
    this.ownerId = { node: store.nodeId, session: id }
    store.leaseholder.locks.adopt(this.ownerId, owner)
  }

  get locks(): GatewayLocks {
    return (this.#locks ??= new GatewayLocks(this))
  }

  get contendedNode(): number {
    return this.#locks?.contendedNode ?? 0
  }

  get snapshot(): Timestamp {
    return this.current.at
  }

  get oldestSnapshot(): Timestamp {
    const oldest = Math.min(this.#firstSuspended || this.snapshot || maxTimestamp, this.#validatedSince)
    return oldest === maxTimestamp ? 0 : oldest
  }

  get #unlocked(): UnlockedInserts {
    return (this.#inserts ??= new UnlockedInserts(this))
  }

  /** Keeps the versions that the commit needs to validate something from this timestamp on. */
  keepHistory(since: Timestamp): void {
    this.#validatedSince = Math.min(this.#validatedSince, since)
  }

  /** Records the response to a granted row lock. */
  noteLockedVersion(text: string, key: Uint8Array, { at, timestamp }: LockAnswer): void {
    this.keepHistory(at)
    if (this.tails !== undefined && timestamp > (this.tailOf(key)?.at ?? maxTimestamp)) this.#unlocked.locked.add(text)
  }

  protected nextStatement(): void {
    this.current.reads.keep()
    if (this.isolation === 'read committed' && this.statement > 1) this.current = new Snapshot(this)
  }

  suspendStatement(isDryRun = false): () => void {
    const { statement, current } = this
    this.#firstSuspended ||= current.at
    if (!isDryRun) current.reads.keep()
    return () => {
      this.statement = statement
      this.current = current
      if (!isDryRun) current.reads.keep()
    }
  }

  /** As the mirror of a worker's transaction (threads/relay-server.ts): continues one of its statements. */
  enter(statement: number, snapshot: Snapshot): void {
    this.statement = statement
    this.current = snapshot
  }

  /** @param optimistic the reads of the worker's optimistic run, if it commits one */
  override adopt(image: TransactionImage, optimistic?: readonly KeyCheck[]): void {
    super.adopt(image)
    for (const [text, at] of image.fences!) this.require(textKey(text), at)
    if (optimistic === undefined) return
    this.run.mode = 'optimistic'
    this.access()!.adopt(optimistic)
  }

  declare(intent: Intent): void {
    if (intent === 'timed reads') this.usesReadLeases = false
    else if (intent === 'lone delete') this.#locks?.leases.allowGaps()
    else if (intent !== 'lone write') this.current.notePlainReads(this.statement)
    else if (knobs.optimisticRuns && !this.store.leadsAll) this.run.mode = 'optimistic'
  }

  get snapshotKind(): OwnedTransaction['snapshotKind'] {
    return this.current.stale ? 'stale' : this.current.isCertain ? 'certain' : 'uncertain'
  }

  fixSnapshot(now: boolean): Step {
    return this.current.fix(now)
  }

  protected refreshSnapshot(): void {
    this.current = new Snapshot(this)
    this.forgetRequests()
  }

  /** Nobody comes back for the requests of a statement that has failed. */
  forgetRequests(): void {
    this.pending.byName.clear()
    this.batch.clear()
    this.#locks?.releaseSpare()
  }

  readAt(timestamp: Timestamp, fragment?: string): void {
    const { store } = this
    if (fragment !== undefined) store.leaseholder.leases.observe(timestamp)
    store.requireReadable(timestamp, Math.max(store.clock.last, store.wallMicros() + maxSkewMicros))
    this.current = new Snapshot(this)
    this.current.choose(timestamp, store.nodeId)
    this.current.uncertainTo = timestamp
  }

  boundStaleness(sinceMicros: number, floor: Timestamp, spans: readonly Span[]): void {
    const { store, current } = this
    if (current.chosenBy !== 0 || !this.overlay.empty || this.lockCount > 0) return
    const { followers } = store.leaseholder
    const routes = store.routesOver(spans)
    // The bound comes from the wall clock, and the snapshot advances the hybrid clock of every node that serves it.
    if (!store.host.clockGuard.trusted || sinceMicros > store.wallMicros()) return
    if (!followers.knowsClocks(routes)) return
    current.stale = this.#hasReadStale = true
    current.choose(followers.snapshotFor(routes, sinceMicros, floor), store.nodeId)
  }

  passBarrier(spans: readonly Span[], coversStatement = true): Step {
    const { current, pending, statement } = this
    if (this.run.mode !== 'normal' || current.stale || spans.length === 0) return ROW
    if (!pending.byName.has('barrier') && current.prepare(false) === WAIT) return WAIT
    const known =
      current.barrierOver(spans) ?? (pending.byName.has('barrier') ? undefined : current.leases?.barrier(spans))
    const passed = known ?? pending.get('barrier', () => passBarrier(this, spans))?.value
    if (passed === undefined) return WAIT
    return current.adopt(passed, coversStatement ? statement : undefined)
      ? ROW
      : this.passBarrier(spans, coversStatement)
  }

  shareSnapshot(spans: readonly Span[], readsOnlyThese = false): Timestamp | undefined {
    if (this.mayHaveWritten(readsOnlyThese ? spans : undefined) || this.run.mode !== 'normal') return undefined
    return this.current.share(spans)
  }

  require(key: Uint8Array, at: Timestamp, instead?: Timestamp): void {
    const text = keyText(key, 0, key.length)
    if (instead !== undefined) {
      const fence = this.#fences.get(text)
      if (fence?.at === instead) this.#fences.set(text, { ...fence, at })
      return
    }
    // The first definition that the transaction used is the one that must still hold.
    if (!this.#fences.has(text)) this.#fences.set(text, { key, at, mode: undefined, tableLocks: this.tableLockCount })
  }

  get(key: Uint8Array, lockMode = -1): Step {
    if (lockMode >= 0) return this.#getLocked(key, lockMode)
    const optimistic = this.access()
    return this.readOwn(key, this.statement) ?? (optimistic ? this.give(optimistic.read(key)) : this.current.get(key))
  }

  #getLocked(key: Uint8Array, mode: number): Step {
    const first =
      knobs.lockingReads &&
      this.tails === undefined &&
      this.isolation === 'read committed' &&
      this.current.chosenBy === 0 &&
      this.run.mode === 'normal'
    const isHeld = first && this.hasLocked(key)
    const held = isHeld && mode > forKeyShare ? this.rowLocks.find(key) : -1
    const isUpgrade = held >= 0 && this.rowLocks.mode(held) === forKeyShare
    if (
      !first ||
      (isHeld && !isUpgrade) ||
      this.overlay.writtenBy(key) >= 0 ||
      this.current.isLocalWithoutReadLease(key)
    )
      return this.get(key)
    const requested = this.pending.byName.has(`lock ${this.text(key)}`)
    if (!requested && (this.#locks?.spans?.covers(key) || this.#lacksHere(key))) return this.get(key)
    if (this.#hasReadStale) throw staleReader()
    this.access()
    if (this.locks.lock(key, mode, 'wait', true) === WAIT) return WAIT
    // A spare lock's response is older than the statement.
    if (!requested) return this.get(key)
    // The response is a read at the leaseholder's current time.
    const answer = this.locks.last!
    this.current.choose(answer.at, answer.node)
    probe('lockingRead')
    if (answer.granted && answer.value === undefined) this.unlockSince(this.lockCount - 1)
    if (this.current.isUnproven) return this.get(key)
    this.current.track(key, undefined)
    return this.give(answer)
  }

  /** Whether this node's replica has no such row. A plain read may then need no request. */
  #lacksHere(key: Uint8Array): boolean {
    const { host, engine } = this.store
    return host.replicaFor(key) !== undefined && engine.get(key, maxTimestamp, this.found) === END
  }

  getLatest(key: Uint8Array, since?: Timestamp): Step {
    const optimistic = this.access()
    const own = this.readOwn(key, Number.POSITIVE_INFINITY)
    if (own !== undefined) return own
    if (this.isMade(key)) return END
    if (since === unchangedSinceSnapshot && !optimistic) return this.current.get(key)
    const version = optimistic ? optimistic.read(key) : this.locks.latest(key, since, true)
    return version === asAtSnapshot ? this.current.get(key) : this.give(version)
  }

  newest(key: Uint8Array, since?: Timestamp): Timestamp {
    // An optimistic run sees one version of each key, so none is newer than its snapshot.
    if (this.access() !== undefined || this.isMade(key)) return 0
    const appended = this.tails === undefined ? END : this.findAppended(key)
    if (appended !== END) return appended === WAIT ? -1 : 0
    // The caller compares it with the snapshot.
    if (
      this.isolation !== 'read committed' &&
      this.run.mode !== 'dry' &&
      this.current.chosenBy === 0 &&
      this.fixSnapshot(true) === WAIT
    )
      return -1
    return this.locks.latest(key, since, false)?.timestamp ?? -1
  }

  protected scanSnapshot(span: Span, reverse: boolean, program: ScanProgram | undefined): EngineCursor {
    return new ClusterCursor(this, span, reverse, false, program)
  }

  protected scanLatest(span: Span, reverse: boolean, isLocked = false): LatestScan {
    const cursor = new ClusterCursor(this, span, reverse, true)
    if (isLocked) cursor.fillCache = false
    const { start, end = storageEnd(storageOfKey(start)) } = span
    // No other transaction has written to a storage that this one created.
    if (this.isMade(start) && !this.#fences.has(keyText(start, 0, 4))) cursor.close()
    // Unreachable nodes have not been locked out of the table, and may commit rows that the scan missed.
    if (isLocked && this.run.mode !== 'dry') {
      this.keepHistory(this.store.clock.next() - uncertaintyMicros)
      this.#relied.push({ start, end, read: cursor.read, tableLocks: this.tableLockCount })
    }
    return { cursor, read: cursor.read }
  }

  protected override relyOnSnapshot(spans: readonly Span[]): void {
    const { at, chosenBy } = this.current
    if (chosenBy === 0) return
    this.keepHistory(at)
    for (const span of spans) this.#relied.push({ ...span, read: { at }, tableLocks: this.tableLockCount })
  }

  discardReads(): void {
    if (this.isolation === 'serializable') this.current.discardReads()
  }

  hasRead(storage: number): boolean {
    return this.isolation === 'serializable' && this.current.reads.hasStorage(storage)
  }

  protected admitsWrite(valueBytes: number): boolean {
    if (this.#hasReadStale) throw staleReader()
    requireSize(valueBytes)
    this.access()?.requireShort()
    return this.run.mode !== 'dry'
  }

  lockRow(key: Uint8Array, mode: number, policy: RowLockPolicy = 'wait'): Step {
    this.overlay.pager.check()
    if (policy === 'generated') return this.defersClaims ? this.claimAtCommit(key) : END
    if (this.isMade(key)) return ROW
    if (this.#hasReadStale) throw staleReader()
    const appended = this.tails === undefined ? END : this.findAppended(key)
    if (appended !== END) return appended
    return this.access()?.lock(key, mode) ?? this.locks.lock(key, mode, policy === 'new' ? 'skip' : policy)
  }

  /** Whether it holds a hot row or has made many lock requests. */
  get defersClaims(): boolean {
    const locks = this.#locks
    if (locks === undefined || !knobs.deferredClaims || (this.#inserts?.claims.size ?? 0) >= knobs.maxDeferredClaims)
      return false
    return locks.holdsHotRow || locks.singleRequests >= knobs.manyLockRequests
  }

  /** Claims an unused key without a request. Commit fails if another transaction has written it since. END: it needs a lock. */
  claimAtCommit(key: Uint8Array): Step {
    const { current, store } = this
    if (this.isolation !== 'read committed' || this.overlay.writtenBy(key) >= 0 || this.isMade(key)) return END
    if (store.leaseholder.leases.serves(key, 0) !== undefined || !current.isLocal(key)) return END
    const step = current.get(key)
    if (step !== END) return step === WAIT ? WAIT : END
    if (this.run.mode === 'normal') this.#unlocked.claims.set(this.text(key), current.at)
    return ROW
  }

  lockTable(table: string, mode: number, wait = true, storage = 0): Step {
    // Weak modes do not conflict with each other, so only strong ones are taken on every node.
    const name = mode <= rowExclusive ? undefined : `table ${table} ${mode}`
    if (name === undefined || !this.pending.byName.has(name)) {
      const step = this.lockTableHere(table, mode, wait)
      if (step !== ROW) return step
      if (name === undefined) return wait ? this.#admit(table, mode) : ROW
      if (this.#admit(table, mode) === WAIT) return WAIT
    }
    let lock = this.#strongLocks?.get(name)
    if (lock === undefined) {
      const acquire = () => this.store.tableLocks.acquire({ session: this.id, table, mode }, wait)
      const got = this.pending.get(name, acquire, 'lock')
      if (got === undefined) return WAIT
      ;(this.#strongLocks ??= new Map()).set(name, (lock = { at: got.value }))
    }
    const start = successor(storageEnd(storage - 1))
    if (storage === 0 || this.isMade(start)) return ROW
    lock.rows ??= { start, end: rowsEnd(storage), at: lock.at }
    this.keepHistory(lock.at)
    return ROW
  }

  #lockedTables(): SpanCheck[] {
    return [...(this.#strongLocks?.values() ?? [])].flatMap(({ rows }) => rows ?? [])
  }

  protected override releaseTable(table: string, mode: number): void {
    super.releaseTable(table, mode)
    if (mode <= rowExclusive || this.ended) return
    this.#strongLocks?.delete(`table ${table} ${mode}`)
    this.store.tableLocks.release({ session: this.id, table, mode })
  }

  #admit(table: string, mode: number): Step {
    for (;;) {
      const asked = this.pending.byName.get('admission')?.promise ?? this.owner.admission?.(table, mode)
      if (asked === undefined) return ROW
      if (this.pending.get('admission', () => asked) === undefined) return WAIT
    }
  }

  protected releaseRow(id: number, mode: number, last: boolean): void {
    this.locks.release(this.rowLocks.text(id), mode, last)
  }

  protected override downgradeRows(ids: readonly number[], mode: number): void {
    this.locks.downgrade(ids, mode)
  }

  repeatReleases(node?: number): void {
    if (this.state === 'active') this.#locks?.repeatReleases(node)
  }

  /** Retakes its row locks under the chosen leases. */
  retakeLocks(isChosen: (lease: LeaseId) => boolean): Promise<void> | undefined {
    this.#locks?.spans?.endUnder(isChosen)
    return this.#locks?.leases.retake(isChosen)
  }

  protected releaseRows(): void {
    const { store } = this
    store.routing.release(new Set(this.#locks?.nodes).add(store.nodeId), { owner: this.ownerId, keys: undefined })
    store.tableLocks.releaseAll(this.id)
  }

  override rollbackTo(savepoint: Savepoint): void {
    super.rollbackTo(savepoint)
    for (const [text, { tableLocks }] of this.#fences) if (tableLocks > savepoint.tableLocks) this.#fences.delete(text)
    this.#relied = this.#relied.filter(({ tableLocks }) => tableLocks <= savepoint.tableLocks)
    this.forgetRequests()
  }

  commit(reliesOnLocks = false): Step {
    if (this.run.mode === 'optimistic' && !this.ended) return this.#commitOptimistic()
    try {
      if (!this.ended && this.beforeCommit?.() === WAIT) return WAIT
      this.beforeCommit = undefined
      const holdsLocks = reliesOnLocks && !this.ended && (this.lockCount > 0 || this.#strongLocks !== undefined)
      // Span locks that nothing relies on are released with the row locks, as after a rollback.
      if (!this.ended && (holdsLocks || !this.overlay.empty) && this.#locks?.spans?.endAll() === WAIT) return WAIT
      if (holdsLocks && this.overlay.empty && !this.pending.get('confirm', () => this.#confirmLocks())) return WAIT
      return this.#commit()
    } catch (error) {
      if (!this.ended) this.finish('aborted')
      throw error
    }
  }

  async #confirmLocks(): Promise<void> {
    const { store } = this
    const changed = await Promise.all(this.#lockedTables().map((rows) => store.changedSince(rows)))
    if (changed.includes(true)) throw conflict('a node that missed its table lock has written to the table')
    await this.locks.leases.whileHeld(() => confirmLocks(store, this.ownerId, this.rowLocks, this.locks.nodes))
  }

  #commitOptimistic(): Step {
    // Without a write nothing would validate the reads.
    if (this.overlay.empty || isChunked(this.store, this.overlay)) throw abandoned
    try {
      return this.#commit()
    } catch (error) {
      this.state = 'active'
      if (!(error instanceof DbError) || error.code !== 'serialization_failure') throw error
      probe('optimisticCommitFailed')
      const keys = this.optimistic?.checks().map(({ key }) => key) ?? []
      this.locks.releaseEarly(keys)
      throw abandoned
    }
  }

  #commit(): Step {
    if (this.state === 'committed') return END
    assert(this.state !== 'aborted', 'an aborted transaction cannot commit')
    if (!this.overlay.empty) {
      this.state = 'committing'
      const got = this.pending.get('commit', () => this.#commitAll(), 'commit')
      if (got === undefined) return WAIT
      this.commitTimestamp = got.value
    }
    if (this.owner.id !== 0) this.store.host.transactions++
    this.finish('committed')
    return END
  }

  cancelCommit(reason: DbError): void {
    if (!this.committing) return
    const interrupt = this.#interrupt!
    const timer = this.store.io.tasks.after(knobs.cancelledCommitMs, () => interrupt.fire(reason))
    this.onEnd(() => timer.cancel())
  }

  checkWhenPrepared(check: () => Promise<void> | undefined): void {
    this.#lastCheck = check
  }

  async #commitAll(): Promise<Timestamp> {
    const interrupt = (this.#interrupt = new CommitInterrupt())
    const { store, current } = this
    const optimistic = this.access()?.checks() ?? []
    for (const { key } of optimistic) this.locks.noteLeaderOf(key)
    const spans = this.isolation === 'serializable' ? current.reads.spans(current.at) : []
    for (const { start, end, read } of this.#relied) spans.push({ start, end, at: read.at })
    if (this.#strongLocks !== undefined) spans.push(...this.#lockedTables())
    let timestamp: Timestamp = 0
    while (timestamp === 0) {
      const tails = (this.tails ?? this.#inserts) ? this.#unlocked.checks() : []
      const commit = (): Promise<Timestamp> =>
        commitAcross(store, {
          owner: this.ownerId,
          overlay: this.overlay,
          locks: this.rowLocks,
          lockLeases: this.#locks?.leases,
          lockNodes: this.#locks?.nodes,
          record: this.tokenRecord,
          interrupt,
          lastCheck: this.#lastCheck,
          checks: { keys: [...this.#fences.values(), ...optimistic], spans, tails },
        })
      try {
        timestamp = await (this.#locks?.leases.whileHeld(commit) ?? commit())
      } catch (error) {
        const contested = contestedKeyOf(error)
        if (contested === undefined) throw error
        await this.#unlocked.resolve(contested)
      }
    }
    store.clock.observe(timestamp)
    for (const hook of this.commitHooks.splice(0)) await hook(timestamp)
    return timestamp
  }

  rollback(): void {
    if (this.ended) return
    const committing = this.pending.byName.get('commit')
    if (committing === undefined) {
      this.finish('aborted')
      return
    }
    // A commit in flight cannot be taken back.
    committing.promise.then(() => {
      if (!this.ended) this.finish(committing.state === 'rejected' ? 'aborted' : 'committed')
    })
  }
}

function staleReader(): DbError {
  return new DbError(
    'read_only_sql_transaction',
    'a transaction that has read with lattice.max_staleness cannot write or lock rows',
    { hint: 'Run SET LOCAL lattice.max_staleness = 0 at the start of transactions that write.' },
  )
}
