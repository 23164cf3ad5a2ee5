/**
 * The transactional store of a standalone node.
 *
 * Commits are appended in timestamp order and applied in the same order once durable, so `visible`, the timestamp of
 * the last applied one, is a snapshot without gaps: everything acknowledged is at or below it.
 *
 *   choose C, validate, register in flight, append      one synchronous step
 *   fsync … apply: visible = C, locks released, acknowledged
 */
import { assert, DbError, HybridClock, type MemoryBudget, maxTimestamp, type Timestamp } from '../base/index.ts'
import { stampSet, WriteSetBuilder, WriteSetReader, writeSetHeader } from '../encoding/index.ts'
import type { Io } from '../io/index.ts'
import type { Parts, Replica, StateMachine } from '../replication/index.ts'
import { diskFull, type Engine, type Span, visitAll } from '../storage/index.ts'
import { NodeHistory } from './feed/node-history.ts'
import { needsRoom } from './full-disk.ts'
import type { LockOwner } from './lock-table.ts'
import { applyInSlices } from './sliced-apply.ts'
import { standaloneSource } from './standalone-feed-source.ts'
import { StandaloneTransaction } from './standalone-transaction.ts'
import { readOnlyStandby, type TransactionStore, type VersionVisitor } from './store.ts'
import { StoreFeed } from './store-feed.ts'
import { StoreState } from './store-state.ts'
import type { WorkerSessions } from './threads/worker-sessions.ts'
import type { Isolation } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

/** An entry that stands for parts: a write set's header without entries, and how many parts there are, u32. */
const standInBytes = writeSetHeader + 4

export class StandaloneStore extends StoreState implements TransactionStore, StateMachine {
  readonly history: NodeHistory
  readonly feed: StoreFeed
  readonly shared = false
  /** Every commit at or below this is applied. Reads start here. */
  visible: Timestamp = 0
  /** While set, only `replay` commits. A local commit would move `visible` past the primary's next transactions. */
  standby = false
  /** True while the engine holds only some of a large commit's writes. */
  applyingParts = false
  /** The commits whose appended keys are being validated or are in flight (appends.ts), and when that ends. */
  readonly appenders = new Map<TransactionState, Promise<void>>()
  /** Set if worker threads run sessions. */
  workers: WorkerSessions | undefined
  #replica: Replica | undefined
  #nextTransactionId: number
  readonly #builders: WriteSetBuilder[] = []

  constructor(io: Io, engine: Engine) {
    super(io, engine, new HybridClock(() => io.clock.wallMicros()))
    this.history = new NodeHistory(io, engine, () => this.visible)
    this.feed = new StoreFeed(this, standaloneSource(this))
    this.#nextTransactionId = io.clock.wallMicros()
  }

  override adopt(budget: MemoryBudget | undefined): void {
    super.adopt(budget)
    this.history.recent.fitInto(this.memory.limit / 8)
  }

  wallMicros(): number {
    return this.io.clock.wallMicros()
  }

  latest(): Timestamp {
    return this.visible
  }

  /** @param key only this key of the storage counts */
  isLatest(snapshot: Timestamp, storage: number, key?: Uint8Array): boolean {
    return snapshot === this.visible || (this.engine.lastWrite?.(storage, key) ?? maxTimestamp) <= snapshot
  }

  override oldestSnapshot(): Timestamp {
    return Math.min(super.oldestSnapshot(), this.workers?.oldestSnapshot() ?? Number.POSITIVE_INFINITY)
  }

  /** Wires the replica in once it has replayed the log into this store. */
  attach(replica: Replica): void {
    assert(this.#replica === undefined, 'one replica')
    this.#replica = replica
  }

  apply(payload: Uint8Array, stream: number, index: number): void {
    this.engine.apply(payload, stream, index)
    const { timestamp } = new WriteSetReader(payload)
    this.history.recent.record(payload, timestamp)
    this.#show(timestamp)
  }

  #show(timestamp: Timestamp): void {
    assert(timestamp > this.visible, 'commits apply in timestamp order')
    this.visible = timestamp
    this.workers?.show(timestamp)
    this.clock.observe(timestamp)
  }

  partsOf(payload: Uint8Array): number {
    if (payload.length !== standInBytes || new WriteSetReader(payload).count > 0) return 0
    return new DataView(payload.buffer, payload.byteOffset).getUint32(writeSetHeader)
  }

  async applyParts(parts: Parts, payload: Uint8Array, stream: number, index: number): Promise<boolean> {
    const { timestamp } = new WriteSetReader(payload)
    const { engine, io, history } = this
    const target = { engine, io, recent: history.recent, stream, index, timestamp, cancelled: () => io.dead }
    this.applyingParts = true
    const applied = await applyInSlices(target, parts)
    this.applyingParts = false
    if (!applied) return false
    this.#show(timestamp)
    return true
  }

  begin(owner: LockOwner, isolation: Isolation, readOnly = false): StandaloneTransaction {
    const transaction = new StandaloneTransaction(this, owner, this.#nextTransactionId++, isolation, readOnly)
    this.active.add(transaction)
    return transaction
  }

  async scan(span: Span, visit: VersionVisitor): Promise<Timestamp> {
    const at = this.visible
    await visitAll(this.engine.cursor(span, at), visit)
    return at
  }

  get full(): boolean {
    return this.#replica!.full
  }

  /** What a commit or a part of so many bytes has to await before it asks again; see `CommitLog.makeRoom`. */
  makeRoom(bytes: number): Promise<void> | undefined {
    return this.#replica!.makeRoom(bytes)
  }

  /** A write set to fill; give it back through `commit`. */
  builder(): WriteSetBuilder {
    const builder = this.#builders.pop() ?? new WriteSetBuilder()
    builder.reset()
    return builder
  }

  /**
   * Stamps and appends a write set; `applied` runs once it is durable and visible. The commit timestamp is above every
   * snapshot handed out and every commit before. Throws disk_full, data_corrupted, and on a standby.
   */
  commit(builder: WriteSetBuilder, transactionId: number, applied: () => void): Timestamp {
    const timestamp = this.clock.next()
    const set = builder.finish(timestamp)
    this.#admit(set)
    this.#replica!.propose(set, transactionId, () => {
      if (builder.writer.buffer.length <= 64 * 1024) this.#builders.push(builder)
      applied()
    })
    return timestamp
  }

  /** Raises disk_full or data_corrupted, but not for what may put an end to either. */
  #admit(set: Uint8Array): void {
    if (this.standby) throw readOnlyStandby()
    const refusal = this.full ? diskFull() : this.engine.damage()
    if (refusal !== undefined && needsRoom(set)) throw refusal
  }

  /** Commits one key outside of any transaction, ahead of all later commits in the log. Throws at once, as `commit` does. */
  put(key: Uint8Array, value: Uint8Array): Promise<void> {
    const set = this.builder()
    set.put(key, value)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.commit(set, 0, resolve)
    return promise
  }

  /** As `commit`, for maintenance. Calls `done` with false if the disk rejects the write set, or on a standby. */
  tryCommit(builder: WriteSetBuilder, done?: (committed: boolean) => void): void {
    if (this.standby) return done?.(false)
    try {
      this.commit(builder, 0, () => done?.(true))
    } catch (error) {
      if (!(error instanceof DbError) || (error.code !== 'disk_full' && error.code !== 'data_corrupted')) throw error
      done?.(false)
    }
  }

  tryDelete(keys: readonly Uint8Array[], done?: (deleted: boolean) => void): void {
    const set = this.builder()
    for (const key of keys) set.delete(key)
    this.tryCommit(set, done)
  }

  /** Puts a part of a large transaction into the log; resolves when it is durable. Raises disk_full. */
  addPart(part: Uint8Array, transactionId: number): Promise<void> {
    this.#admit(part)
    return this.#replica!.addPart(part, transactionId)
  }

  /** Reads back all that `addPart` was given for the transaction, when its commit is applied. */
  async *readParts(transactionId: number): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#replica!.readParts(transactionId)
    } catch (error) {
      // The commit is in the log, and the next start applies it from there.
      this.io.fatal('reading the parts of a commit failed', error)
    }
  }

  /** As `commit`, of all that `addPart` was given for the transaction. */
  commitParts(parts: Parts, count: number, transactionId: number, applied: () => void): Timestamp {
    const timestamp = this.clock.next()
    this.#replica!.propose(this.standIn(timestamp, count), transactionId, applied, parts)
    return timestamp
  }

  /** Returns the log entry that commits a transaction's parts. */
  standIn(timestamp: Timestamp, count: number): Uint8Array {
    const entry = new Uint8Array(standInBytes)
    const view = new DataView(entry.buffer)
    stampSet(view, 0, timestamp)
    view.setUint32(writeSetHeader, count)
    return entry
  }

  /** Appends a primary's write set, or the stand-in of its parts, with the timestamp that it carries. Throws disk_full. */
  replay(entry: Uint8Array, transactionId: number, applied: () => void, parts?: Parts): void {
    if (this.full) throw diskFull()
    this.#replica!.propose(entry, transactionId, applied, parts)
  }

  /** As `addPart`, for `replay`. */
  replayPart(part: Uint8Array, transactionId: number): Promise<void> {
    if (this.full) throw diskFull()
    return this.#replica!.addPart(part, transactionId)
  }

  /** The transaction does not commit. */
  dropParts(transactionId: number): void {
    this.#replica!.dropParts(transactionId)
  }

  /** Committed but not yet applied. */
  inFlight(): TransactionState[] {
    return [...this.active].filter((transaction) => transaction.committing)
  }

  collect(): void {
    void this.feed.collectBefore(Math.min(this.visible, this.wallMicros() - this.retentionMs * 1000))
    this.#replica?.reclaim()
  }
}
