/** The bookkeeping that all kinds of transaction share: the write buffer, held locks, savepoints and hooks. */
import {
  assert,
  DbError,
  END,
  knobs,
  maxTimestamp,
  ROW,
  type Step,
  since,
  storageOfKey,
  successor,
  type Timestamp,
  WAIT,
} from '../base/index.ts'
import { WriteSetBuilder, WriteSetReader } from '../encoding/index.ts'
import { type EngineCursor, type Found, type Span, slabOf } from '../storage/index.ts'
import { abandoned, type BatchedAccess, RunState, type WantedFetch, type WantedScan } from './batched-access.ts'
import { IntColumn } from './buffer/columns.ts'
import { compareRanges } from './buffer/key-table.ts'
import { keyText, textKey } from './buffer/key-text.ts'
import { LockSet } from './buffer/lock-set.ts'
import { addToWriteSet, Overlay, type OverlayEntry } from './buffer/overlay.ts'
import { isDeletion } from './buffer/staged-writes.ts'
import { withOwnWrites } from './cursor.ts'
import { forKeyShare, type LockOwner } from './lock-table.ts'
import { OptimisticReads } from './optimistic-reads.ts'
import type { Savepoint } from './owned-transaction.ts'
import { Prefetcher, type PrefetchOptions, type SlicedTask } from './prefetcher.ts'
import type { ReadSpan } from './read-set.ts'
import type { StoreState } from './store-state.ts'
import { type Isolation, rowsEnd, type ScanOptions, type ScanProgram, storageEnd } from './transaction.ts'
import type { TransactionImage } from './transaction-image.ts'

/** A cursor over the newest committed versions, and a timestamp up to which it has seen every commit. */
export interface LatestScan {
  readonly cursor: EngineCursor
  readonly read: { readonly at: Timestamp }
}

const imageWrites = new WriteSetBuilder()

/** Public members are documented in transaction.ts and owned-transaction.ts. */
export abstract class TransactionState<Store extends StoreState = StoreState> {
  readonly store: Store
  readonly owner: LockOwner
  readonly id: number
  isolation: Isolation
  readOnly: boolean
  statement = 0
  readonly overlay: Overlay
  readonly found: Found
  /** The index in the store's list of active transactions. */
  place = -1
  startMicros: number
  isMirrored = false
  blocker: { ready(): Promise<void> } | undefined
  commitTimestamp: Timestamp = 0
  readonly run = new RunState()
  /** Undefined on a standalone node, where no access is remote. */
  abstract readonly batch: BatchedAccess | undefined
  /** False keeps the blocks that its scans read on this node out of the block cache. */
  fillCache = true
  /** A lock's timestamp is the one after which no other transaction may have changed the row. */
  readonly rowLocks: LockSet
  lockCount = 0
  /** By storage: the span that was empty when the transaction claimed it. */
  tails: Map<number, ReadSpan> | undefined
  /** The oldest timestamp that the transaction may still read at, or 0. */
  abstract readonly oldestSnapshot: Timestamp
  protected state: 'active' | 'committing' | 'committed' | 'aborted' = 'active'
  /** The highest statement number so far. */
  protected statements = 0
  /** Ids in `rowLocks`, in the order of acquisition. */
  readonly #lockOrder: IntColumn
  /** Each upgrade of a row lock, as 4 × its id + its former mode. */
  #upgrades: IntColumn | undefined
  #upgradeCount = 0
  readonly #tableLocks: string[] = []
  readonly #tableModes: number[] = []
  protected readonly commitHooks: ((at: Timestamp) => unknown)[] = []
  readonly #onEnd: ((committed: boolean) => void)[] = []
  protected optimistic: OptimisticReads | undefined
  #made: Set<number> | undefined
  #claiming: LatestScan | undefined
  #lastKey: Uint8Array | undefined
  #lastText = ''
  #hadWritten = false
  #hasLocksInTails = false

  constructor(store: Store, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    this.store = store
    this.owner = owner
    this.id = id
    this.isolation = isolation
    this.readOnly = readOnly
    this.overlay = new Overlay(store, owner.ceiling)
    this.rowLocks = new LockSet(this.overlay.pager)
    this.#lockOrder = new IntColumn(this.overlay.pager)
    this.found = store.engine.found()
    this.startMicros = store.io.clock.wallMicros()
  }

  /** Returns false if the write is to be dropped. Throws if it is not allowed. */
  protected abstract admitsWrite(valueBytes: number): boolean
  protected abstract nextStatement(): void
  protected abstract refreshSnapshot(): void
  /** @param isDryRun the nested run is the statement's own, so `discardReads` still covers its reads */
  abstract suspendStatement(isDryRun?: boolean): () => void
  protected abstract scanSnapshot(span: Span, reverse: boolean, program: ScanProgram | undefined): EngineCursor
  protected abstract scanLatest(span: Span, reverse: boolean, isLocked?: boolean): LatestScan
  /** Releases a lock that has just been removed from `rowLocks`. */
  protected abstract releaseRow(id: number, mode: number, last: boolean): void
  protected abstract releaseRows(): void
  /** Weakens locks to the mode that `rowLocks` now has. A worker thread has no savepoints of its client, and keeps them. */
  protected downgradeRows?(ids: readonly number[], mode: number): void

  get hasWritten(): boolean {
    return this.#hadWritten || !this.overlay.empty || this.lockCount > 0
  }

  get committing(): boolean {
    return this.state === 'committing'
  }

  get ended(): boolean {
    return this.state === 'committed' || this.state === 'aborted'
  }

  startStatement(again?: 'again'): void {
    if (again === undefined) {
      this.statement = ++this.statements
      return this.nextStatement()
    }
    assert(this.isolation === 'read committed', 'only a statement snapshot moves')
    this.refreshSnapshot()
  }

  readLatest(locked: readonly Span[]): () => void {
    const { isolation, fillCache } = this
    const resume = this.suspendStatement()
    this.isolation = 'read committed'
    // DDL reads a whole table once, and often only a few of its columns.
    this.fillCache = false
    this.startStatement()
    return () => {
      this.relyOnSnapshot?.(locked)
      resume()
      this.isolation = isolation
      this.fillCache = fillCache
    }
  }
  /** Makes commit fail if the spans have changed since the current snapshot. A standalone node loses no table lock. */
  protected relyOnSnapshot?(spans: readonly Span[]): void

  isRemote(access?: 'read' | 'lock'): boolean {
    const { batch } = this
    return batch !== undefined && (access === undefined || (access === 'read' ? batch.remote : batch.locksRemotely))
  }

  want(read: Uint8Array | WantedScan | WantedFetch): boolean {
    const { batch } = this
    if (batch === undefined) return false
    if (typeof read !== 'function')
      return batch.remote && ('span' in read ? batch.wantScan(read) : batch.wantRead(read))
    batch.wantFetch(read)
    return true
  }

  prefetcher<Task extends SlicedTask>(options: PrefetchOptions<Task>): Prefetcher<Task> | undefined {
    const { requests, barrierRequests, mode } = this.run
    const hasReadOutside = options.external === true && requests > barrierRequests && mode === 'normal'
    const access = hasReadOutside || options.isEager ? undefined : options.locking ? 'lock' : 'read'
    return this.isRemote(access) ? new Prefetcher(this, options) : undefined
  }

  put(key: Uint8Array, value: Uint8Array, start = 0, end = value.length, isNew = false, isFirst = false): void {
    const { overlay, statement, store } = this
    if (!isNew && !store.versionGate.allows(since.newStorages)) store.versionGate.requireStorage(storageOfKey(key))
    if (!this.admitsWrite(end - start)) return
    if (isFirst) overlay.change(key, key.length, value, start, end, statement)
    else if (!(isNew && overlay.add(key, key.length, value, start, end, statement, -1)))
      overlay.write(key, key.length, value, start, end, statement, false)
  }

  delete(key: Uint8Array, keyLength = key.length, isFirst = false): void {
    if (!this.admitsWrite(0)) return
    if (isFirst) this.overlay.change(key, keyLength, undefined, 0, 0, this.statement)
    else this.overlay.write(key, keyLength, undefined, 0, 0, this.statement, false)
  }

  append(key: Uint8Array, keyLength: number, value: Uint8Array, valueLength: number, line = 0): boolean {
    const start = this.tails?.get(storageOfKey(key))?.start
    if (start !== undefined && compareRanges(key, 0, keyLength, start, 0, start.length) < 0) return false
    if (this.#hasLocksInTails && this.rowLocks.find(key.subarray(0, keyLength)) >= 0) return false
    if (!this.admitsWrite(valueLength)) return this.overlay.find(key.subarray(0, keyLength)) < 0
    return this.overlay.add(key, keyLength, value, 0, valueLength, this.statement, line)
  }

  claimTail(storage: number): Step {
    if (this.tails?.has(storage) || this.#made?.has(storage)) return ROW
    const end = rowsEnd(storage)
    let start = successor(storageEnd(storage - 1))
    if (this.access() !== undefined) throw abandoned
    this.#claiming ??= this.scanLatest({ start, end }, true)
    const { cursor, read } = this.#claiming
    let step: Step
    try {
      step = cursor.next(1)
    } catch (error) {
      this.#endClaim()
      throw error
    }
    if (step === WAIT) return this.waitUntil(cursor.ready())
    const { batch } = cursor
    if (step === ROW) start = successor(batch.slabs[batch.slab[0]].bytes.subarray(batch.keyStart[0], batch.keyEnd[0]))
    this.tails ??= new Map()
    this.tails.set(storage, { start, end, at: read.at })
    this.#endClaim()
    return ROW
  }

  /** Returns the claimed tail that contains the key. */
  tailOf(key: Uint8Array): ReadSpan | undefined {
    const tail = this.tails?.get(storageOfKey(key))
    return tail && Buffer.compare(key, tail.start) >= 0 && Buffer.compare(key, tail.end!) < 0 ? tail : undefined
  }

  /**
   * ROW if the transaction has appended the key without a lock, else END or WAIT. Such a key is locked only at commit, if
   * it is contested. So every key in a tail is validated either by its lock or as an append.
   */
  findAppended(key: Uint8Array): Step {
    if (this.tailOf(key) === undefined || this.hasLocked(key)) return END
    if (this.overlay.find(key) >= 0) return ROW
    const staged = this.overlay.staged(storageOfKey(key))
    const step = staged?.find(key, Number.POSITIVE_INFINITY) ?? END
    return step === WAIT ? this.waitFor(staged!.blocker!) : step
  }

  #endClaim(): void {
    this.#claiming?.cursor.close()
    this.#claiming = undefined
  }

  cursor(span: Span, { reverse = false, program, latest, keepsDeleted }: ScanOptions = {}): EngineCursor {
    const { overlay } = this
    if (this.access() !== undefined) throw abandoned
    if (latest === 'again') this.batch?.forgetScans()
    const cursor = latest
      ? this.scanLatest(span, reverse, latest === 'locked').cursor
      : this.scanSnapshot(span, reverse, program && !overlay.hasStorage(storageOfKey(span.start)) ? program : undefined)
    if (keepsDeleted && !overlay.hasValues(storageOfKey(span.start))) return cursor
    return withOwnWrites(cursor, overlay, span, latest ? Number.POSITIVE_INFINITY : this.statement, reverse)
  }

  /** Counts an access. Returns the optimistic run, if one is in progress. */
  protected access(): OptimisticReads | undefined {
    this.run.accesses++
    return this.run.mode === 'optimistic' ? (this.optimistic ??= new OptimisticReads(this)) : undefined
  }

  /** Reads what statements before `before` wrote to the key. Returns undefined if they did not write it. */
  protected readOwn(key: Uint8Array, before: number): Step | undefined {
    const version = this.overlay.find(key, before)
    if (version < 0) return this.overlay.spilled ? this.#readStaged(key, before) : undefined
    const entry = this.overlay.read(version)
    return entry === undefined ? this.waitFor(this.overlay) : this.#give(entry)
  }

  #readStaged(key: Uint8Array, before: number): Step | undefined {
    const staged = this.overlay.staged(storageOfKey(key), before)
    const step = staged?.find(key, before) ?? END
    if (step === END) return undefined
    return step === WAIT
      ? this.waitFor(staged!.blocker!)
      : isDeletion(staged!.record!)
        ? END
        : this.#give(staged!.record!)
  }

  #give(entry: OverlayEntry): Step {
    if (entry.valueEnd < 0) return END
    const { found } = this
    found.slab = entry.slab
    found.valueStart = entry.keyEnd
    found.valueEnd = entry.valueEnd
    found.timestamp = maxTimestamp
    return ROW
  }

  /** Puts a version into `found`. Undefined means WAIT. */
  give(version: { readonly timestamp: Timestamp; readonly value: Uint8Array | undefined } | undefined): Step {
    if (version === undefined) return WAIT
    const { found } = this
    found.timestamp = version.timestamp
    if (version.value === undefined) return END
    found.slab = slabOf(version.value)
    found.valueStart = 0
    found.valueEnd = version.value.length
    return ROW
  }

  protected image(snapshot: Timestamp, reads: readonly Span[]): TransactionImage {
    const { isolation, readOnly, startMicros, statements, overlay } = this
    imageWrites.reset()
    overlay.forEach(addToWriteSet, imageWrites)
    const writes = overlay.empty ? undefined : new Uint8Array(imageWrites.finish(0))
    return { isolation, readOnly, startMicros, statements, snapshot, writes, changeLog: overlay.changeLog, reads }
  }

  /** Continues a transaction that began on a worker thread. It has taken its row locks through this one. */
  adopt(image: TransactionImage): void {
    this.isolation = image.isolation
    this.readOnly = image.readOnly
    this.startMicros = image.startMicros
    this.statement = this.statements = image.statements
    this.overlay.changeLog = image.changeLog
    if (image.writes === undefined) return
    for (const writes = new WriteSetReader(image.writes); writes.left > 0;) {
      writes.next()
      const key = image.writes.subarray(writes.keyStart, writes.keyEnd)
      if (writes.valueStart < 0) this.delete(key)
      else this.put(key, image.writes, writes.valueStart, writes.valueEnd)
    }
  }

  makeStorage(storage: number): void {
    this.#made ??= new Set()
    this.#made.add(storage)
  }

  isMade(key: Uint8Array): boolean {
    return this.#made?.has(storageOfKey(key)) === true
  }

  hasLocked(key: Uint8Array): boolean {
    return this.isMade(key) || this.rowLocks.find(key) >= 0
  }

  /** Records a granted lock, and returns its id. FOR KEY SHARE allows changes to the row, so an upgrade from it takes the new timestamp. */
  noteRowLock(key: Uint8Array, mode: number, at: Timestamp): number {
    const id = this.rowLocks.intern(key)
    this.noteLock(id, mode, at)
    return id
  }

  protected noteLock(id: number, mode: number, at: Timestamp): void {
    const { rowLocks } = this
    this.#hasLocksInTails ||= this.tails !== undefined && this.tailOf(rowLocks.key(id)) !== undefined
    const before = rowLocks.mode(id)
    rowLocks.set(id, mode, before > forKeyShare ? rowLocks.timestamp(id) : at)
    if (before >= 0 && before < mode) {
      this.#upgrades ??= new IntColumn(rowLocks.pager)
      this.#upgrades.set(this.#upgradeCount++, 4 * id + before)
    }
    if (before >= 0) return
    this.#lockOrder.set(this.lockCount++, id)
  }

  unlockSince(count: number, kept?: Uint8Array): void {
    if (this.isolation === 'serializable') return
    const id = kept === undefined ? -1 : this.rowLocks.find(kept)
    const order = this.#lockOrder
    let remaining = count
    for (let i = count; id >= 0 && i < this.lockCount; i++) {
      if (order.get(i) !== id) continue
      order.set(i, order.get(count))
      order.set(remaining++, id)
    }
    this.#unlockDownTo(remaining)
  }

  /** Releases one row lock, whatever the isolation level. */
  unlockRow(text: string): void {
    const order = this.#lockOrder
    const id = this.rowLocks.find(textKey(text))
    let at = id < 0 ? -1 : this.lockCount - 1
    while (at >= 0 && order.get(at) !== id) at--
    if (at < 0) return
    for (; at < this.lockCount - 1; at++) order.set(at, order.get(at + 1))
    order.set(at, id)
    this.#unlockDownTo(this.lockCount - 1)
  }

  #unlockDownTo(count: number): void {
    const { rowLocks } = this
    while (this.lockCount > count) {
      const id = this.#lockOrder.get(--this.lockCount)
      const mode = rowLocks.mode(id)
      rowLocks.release(id)
      this.releaseRow(id, mode, this.lockCount === count)
    }
  }

  /** Locks a table on this node. */
  protected lockTableHere(table: string, mode: number, wait: boolean): Step {
    const { tables } = this.store
    // A wait that was granted is held already, but not yet recorded.
    if (this.owner.waiting?.lock.key !== table && tables.holds(this.owner, table, mode)) return ROW
    if (!wait) {
      if (!tables.tryAcquire(this.owner, table, mode))
        throw new DbError('lock_not_available', 'could not obtain lock on relation')
    } else if (!tables.acquire(this.owner, table, mode)) return this.waitUntil(this.owner.waiting!.promise)
    this.noteTableLock(table, mode)
    return ROW
  }

  /** Records a granted lock. */
  noteTableLock(table: string, mode: number): void {
    this.#tableLocks.push(table)
    this.#tableModes.push(mode)
  }

  /** Releases the newest of the table locks. */
  protected releaseTable(table: string, mode: number): void {
    this.store.tables.release(this.owner, table, mode)
  }

  #releaseTables(kept: number): void {
    while (this.#tableLocks.length > kept) this.releaseTable(this.#tableLocks.pop()!, this.#tableModes.pop()!)
  }

  unlockOutdated(from: number, needed: readonly { readonly key: string }[]): void {
    if (from === this.#tableLocks.length) return
    const keys = new Set(needed.map(({ key }) => key))
    if (this.#tableLocks.slice(from).some((table) => !keys.has(table))) this.#releaseTables(from)
  }

  modesOn(table: number): number {
    return this.store.tables.modesOf(this.owner, String(table))
  }

  get lockedTables(): readonly string[] {
    return this.#tableLocks
  }

  protected get tableLockCount(): number {
    return this.#tableLocks.length
  }

  savepoint(): Savepoint {
    if (this.run.mode !== 'normal') throw abandoned
    return {
      overlay: this.overlay.mark,
      rowLocks: this.lockCount,
      upgrades: this.#upgradeCount,
      tableLocks: this.#tableLocks.length,
    }
  }

  undoSlice({ overlay, rowLocks, upgrades = 0 }: Savepoint): boolean {
    this.#hadWritten = this.hasWritten
    if (this.overlay.undoSlice(overlay)) return true
    const keptLocks = Math.max(rowLocks, this.lockCount - knobs.undoSliceItems)
    const keptUpgrades = Math.max(upgrades, this.#upgradeCount - knobs.undoSliceItems)
    if (keptLocks === rowLocks && keptUpgrades === upgrades) return false
    this.rollbackTo({ overlay, rowLocks: keptLocks, upgrades: keptUpgrades, tableLocks: this.#tableLocks.length })
    return true
  }

  rollbackTo(savepoint: Savepoint): void {
    this.#hadWritten = this.hasWritten
    this.#endClaim()
    this.overlay.rollback(savepoint.overlay)
    this.#unlockDownTo(savepoint.rowLocks)
    this.#undoUpgrades(savepoint.upgrades ?? 0)
    this.#releaseTables(savepoint.tableLocks)
  }

  #undoUpgrades(kept: number): void {
    const { rowLocks } = this
    const byMode: number[][] = []
    // A lock's first upgrade has its weakest mode.
    for (let i = kept; i < this.#upgradeCount; i++) {
      const [id, mode] = [this.#upgrades!.get(i) >>> 2, this.#upgrades!.get(i) & 3]
      if (rowLocks.mode(id) <= mode) continue
      rowLocks.set(id, mode, rowLocks.timestamp(id))
      ;(byMode[mode] ??= []).push(id)
    }
    this.#upgradeCount = Math.min(kept, this.#upgradeCount)
    for (const [mode, ids] of byMode.entries()) if (ids !== undefined) this.downgradeRows?.(ids, mode)
  }

  onCommit(hook: (at: Timestamp) => unknown): void {
    this.commitHooks.push(hook)
  }

  /** Whether it may have written to the spans' storages or, without them, anywhere. */
  protected mayHaveWritten(spans: readonly Span[] | undefined): boolean {
    return spans?.some((span) => this.overlay.hasStorage(storageOfKey(span.start))) ?? !this.overlay.empty
  }

  onEnd(hook: (committed: boolean) => void): void {
    this.#onEnd.push(hook)
  }

  protected finish(state: 'committed' | 'aborted'): void {
    const { store } = this
    this.state = state
    // Owner 0 is the node itself, whose transactions are left out of the statistics.
    const counts = this.owner.id !== 0 && !this.isMirrored
    if (state === 'committed') {
      if (counts) store.commits++
      for (const hook of this.commitHooks) hook(this.commitTimestamp)
    } else if (counts) store.rollbacks++
    this.releaseRows()
    this.#releaseTables(0)
    this.#endClaim()
    this.rowLocks.close()
    this.overlay.close()
    store.active.delete(this)
    for (const hook of this.#onEnd) hook(state === 'committed')
  }

  /** Returns the key as text, cached by identity: the steps that change one row pass the same object. */
  text(key: Uint8Array): string {
    if (key !== this.#lastKey) {
      this.#lastKey = key
      this.#lastText = keyText(key, 0, key.length)
    }
    return this.#lastText
  }

  waitFor(blocker: { ready(): Promise<void> }): typeof WAIT {
    this.blocker = blocker
    return WAIT
  }

  waitUntil(promise: Promise<void>): typeof WAIT {
    return this.waitFor({ ready: () => promise })
  }
}
