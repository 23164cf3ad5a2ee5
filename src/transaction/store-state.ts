/** The state that both kinds of store share: lock tables, open transactions and limits. */
import {
  DbError,
  type HybridClock,
  knobs,
  MemoryAccount,
  type MemoryBudget,
  type Timestamp,
  VersionGate,
} from '../base/index.ts'
import type { Io } from '../io/index.ts'
import type { SpillSpace } from '../storage/index.ts'
import { type Engine, snapshotTooOld } from '../storage/index.ts'
import { ActiveTransactions } from './active.ts'
import { advisoryConflicts, type LockOwner, LockTable, tableConflicts } from './lock-table.ts'
import type { OwnedTransaction } from './owned-transaction.ts'
import { RowLockTable } from './row-lock-table.ts'
import type { Isolation } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

export type StoreTransaction = OwnedTransaction & { fillCache: boolean }

/** Public members are documented in store.ts. */
export abstract class StoreState {
  readonly io: Io
  readonly engine: Engine
  readonly clock: HybridClock
  /** A cluster node replaces it with that of its cluster version. */
  versionGate = new VersionGate()
  readonly rows = new RowLockTable()
  readonly tables = new LockTable(tableConflicts, (key) => `relation ${key}`)
  readonly advisory = new LockTable(advisoryConflicts, (key) => `advisory lock [${key}]`)
  readonly active = new ActiveTransactions<TransactionState>()
  retentionMs = 60_000
  largeBytes: number = knobs.largeCommitBytes
  spillBytes: number = knobs.spilledWritesBytes
  spill: SpillSpace | undefined
  readonly accounts = new MemoryAccount()
  readonly memory = this.accounts.child(256 * 1024 * 1024)
  readonly pageMemory = this.memory.child(this.memory.limit / 2)
  budget: MemoryBudget | undefined
  commits = 0
  rollbacks = 0

  constructor(io: Io, engine: Engine, clock: HybridClock) {
    this.io = io
    this.engine = engine
    this.clock = clock
  }

  adopt(budget: MemoryBudget | undefined): void {
    this.budget = budget
    if (budget !== undefined) this.memory.limit = budget.transactions
    this.pageMemory.limit = this.memory.limit / 2
    // The limit can shrink to a quarter, and values that have not spilled at once stay until their transaction ends.
    if (budget?.isExplicit) this.spillBytes = Math.min(this.spillBytes, budget.transactions / 4)
  }

  abstract begin(owner: LockOwner, isolation: Isolation, readOnly?: boolean): StoreTransaction

  beginAt(owner: LockOwner, timestamp: Timestamp, fillCache = true): OwnedTransaction {
    const transaction = this.begin(owner, 'repeatable read', true)
    try {
      transaction.readAt(timestamp)
    } catch (error) {
      transaction.rollback()
      throw error
    }
    transaction.fillCache = fillCache
    transaction.startStatement()
    return transaction
  }

  /** Throws unless the timestamp lies between the GC threshold and `newest`. */
  requireReadable(timestamp: Timestamp, newest: Timestamp): void {
    const { collectedBefore } = this.engine
    if (timestamp < Math.max(1, collectedBefore)) throw snapshotTooOld(timestamp, collectedBefore)
    if (timestamp > newest) throw new DbError('invalid_parameter_value', `timestamp ${timestamp} is in the future`)
  }

  oldestSnapshot(): Timestamp {
    let oldest = Number.POSITIVE_INFINITY
    for (const { oldestSnapshot } of this.active) if (oldestSnapshot > 0) oldest = Math.min(oldest, oldestSnapshot)
    return oldest
  }
}
