/**
 * The transactional store of a node: engine, locks, time and the replica that commits.
 *
 * Commits are appended in timestamp order and applied in the same order once durable, so `visible`, the timestamp of
 * the last applied one, is a snapshot without gaps: everything acknowledged is at or below it.
 *
 *   choose C, validate, register in flight, append      one synchronous step
 *   fsync … apply: visible = C, locks released, acknowledged
 */
import { assert, DbError, HybridClock, type Timestamp, VersionGate } from '../base/index.ts'
import { stampSet, WriteSetBuilder, WriteSetReader, writeSetHeader } from '../encoding/index.ts'
import type { Io } from '../io/index.ts'
import type { Parts, Replica, StateMachine } from '../replication/index.ts'
import { diskFull, type Engine, type Span, snapshotTooOld, visitAll } from '../storage/index.ts'
import { ActiveTransactions } from './active.ts'
import type { SpillSpace } from './buffer/spill-file.ts'
import type { FeedSource } from './feed/feed-source.ts'
import { NodeHistory } from './feed/node-history.ts'
import { needsRoom } from './full-disk.ts'
import type { LockOwner } from './lock-table.ts'
import { advisoryConflicts, LockTable, rowConflicts, tableConflicts } from './lock-table.ts'
import { applyInSlices } from './sliced-apply.ts'
import { standaloneSource } from './standalone-feed-source.ts'
import { StandaloneTransaction } from './standalone-transaction.ts'
import { StoreFeed } from './store-feed.ts'
import type { Isolation, Transaction } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

/** An entry that stands for parts: a write set's header without entries, and how many parts there are, u32. */
const standInBytes = writeSetHeader + 4

/** @param command as in "cannot execute INSERT" */
export function readOnlyStandby(command = 'a write'): DbError {
  return new DbError('read_only_sql_transaction', `cannot execute ${command} on a standby`, {
    hint: 'Write to the primary, or promote this node with pg_promote().',
  })
}

/** How long superseded versions are kept for reads in the past. */
const defaultRetentionMs = 60_000

export class TransactionStore implements StateMachine {
  readonly io: Io
  readonly engine: Engine
  readonly clock: HybridClock
  readonly history: NodeHistory
  /** A cluster node replaces it with that of its cluster version. */
  versionGate = new VersionGate()
  readonly rows = new LockTable(rowConflicts, () => 'a row')
  readonly tables = new LockTable(tableConflicts, (key) => `relation ${key}`)
  readonly advisory = new LockTable(advisoryConflicts, (key) => `advisory lock [${key}]`)
  /** Everything committed at or below this is applied; reads start here. */
  visible: Timestamp = 0
  /** While set, only `replay` commits. A local commit would move `visible` past the primary's next transactions. */
  standby = false
  /** True while the engine holds only some of a large commit's writes. */
  applyingParts = false
  readonly active = new ActiveTransactions<TransactionState>()
  retentionMs = defaultRetentionMs
  /** Transactions that write more go into the log in parts, which are smaller. Bytes. */
  largeBytes = 1024 * 1024
  /** A transaction's writes above this size go to a temporary file in `spill`. Bytes. */
  spillBytes = 128 * 1024 * 1024
  spill: SpillSpace | undefined
  /** For each large commit that is being validated: the transactions that have committed since it began. */
  readonly watchers = new Set<TransactionState[]>()
  /** How many of those in flight have added rows without a lock. */
  appending = 0
  /** How many transactions committed and rolled back, for pg_stat_database and metrics. */
  commits = 0
  rollbacks = 0
  #replica: Replica | undefined
  #feed: StoreFeed | undefined
  #nextTransactionId: number
  readonly #builders: WriteSetBuilder[] = []

  constructor(io: Io, engine: Engine, clock = new HybridClock(() => io.clock.wallMicros()), history?: NodeHistory) {
    this.history = history ?? new NodeHistory(io, engine, () => this.visible)
    this.io = io
    this.engine = engine
    this.clock = clock
    this.#nextTransactionId = io.clock.wallMicros()
  }

  get feed(): StoreFeed {
    return (this.#feed ??= new StoreFeed(this, this.feedSource()))
  }

  protected feedSource(): FeedSource {
    return standaloneSource(this)
  }

  /** The wall clock that retention is measured on. */
  wallMicros(): number {
    return this.io.clock.wallMicros()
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

  begin(owner: LockOwner, isolation: Isolation, readOnly = false): Transaction {
    const transaction = new StandaloneTransaction(this, owner, this.#nextTransactionId++, isolation, readOnly)
    this.active.add(transaction)
    return transaction
  }

  /**
   * Begins a read-only transaction at a past timestamp, with its first statement started. Throws snapshot_too_old, as do
   * its reads. Protect the timestamp (`feed.protect`) to read tables that may be dropped or truncated meanwhile.
   */
  beginAt(owner: LockOwner, timestamp: Timestamp): Transaction {
    const transaction = this.begin(owner, 'repeatable read', true)
    try {
      transaction.readAt(timestamp)
    } catch (error) {
      transaction.rollback()
      throw error
    }
    transaction.startStatement()
    return transaction
  }

  /** Throws unless the timestamp lies between the GC threshold and `newest`. */
  requireReadable(timestamp: Timestamp, newest: Timestamp): void {
    const { collectedBefore } = this.engine
    if (timestamp < Math.max(1, collectedBefore)) throw snapshotTooOld(timestamp, collectedBefore)
    if (timestamp > newest) throw new DbError('invalid_parameter_value', `timestamp ${timestamp} is in the future`)
  }

  /** Visits the newest committed version of every key of a span, in order. */
  async scan(
    span: Span,
    visit: (key: Uint8Array, value: Uint8Array, timestamp: Timestamp) => void,
  ): Promise<Timestamp> {
    const at = this.visible
    await visitAll(this.engine.cursor(span, at), visit)
    return at
  }

  /** This node's disk is full. */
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
   * snapshot handed out and every commit before.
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

  /** As `commit`, for tidying up, of whose failure nobody could be told: false when the disk has refused it. */
  commitIfRoom(builder: WriteSetBuilder, transactionId: number, applied: () => void): boolean {
    if (this.standby) return false
    try {
      this.commit(builder, transactionId, applied)
      return true
    } catch (error) {
      if (error instanceof DbError && (error.code === 'disk_full' || error.code === 'data_corrupted')) return false
      throw error
    }
  }

  /** Puts a part of a large transaction into the log; resolves when it is durable. Raises disk_full. */
  addPart(part: Uint8Array, transactionId: number): Promise<void> {
    this.#admit(part)
    return this.#replica!.addPart(part, transactionId)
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

  /** The oldest snapshot of this node's transactions, or Infinity. */
  oldestSnapshot(): Timestamp {
    let oldest = Number.POSITIVE_INFINITY
    for (const { oldestSnapshot } of this.active) if (oldestSnapshot > 0) oldest = Math.min(oldest, oldestSnapshot)
    return oldest
  }

  /** Advances the GC threshold, which stays below the retention window, snapshots in use and protected timestamps. */
  collect(): void {
    void this.feed.collectBefore(Math.min(this.visible, this.wallMicros() - this.retentionMs * 1000))
    this.#replica?.reclaim()
  }
}
