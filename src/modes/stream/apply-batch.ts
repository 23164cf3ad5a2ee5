/** One transaction of stream replication: rows merged into any tables, and the progress that describes them. */
import { DbError, knobs } from '../../base/index.ts'
import { type Applier, commit, drive } from '../../operations/apply/applier.ts'
import {
  type Progress,
  type Section,
  StateReader,
  type TableHeader,
  type Vector,
} from '../../replication/stream/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { WorkerContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { asOwner, TimeLimitExceeded } from '../../sql/session/restricted.ts'
import { lockTable } from '../../sql/session/transaction/table-locks.ts'
import { rowExclusive, type Transaction, transact } from '../../transaction/index.ts'
import { type Incoming, isTransient, RowMerger } from './row-merger.ts'
import { streamSession } from './stream-session.ts'
import { streamTable } from './stream-table.ts'

export interface BatchHost {
  readonly database: Database
  readonly log: { readonly id: number }
  readonly progress: Progress
  readonly tables: ReadonlyMap<string, { readonly database: number; readonly descriptor: RelationDescriptor }>
  readonly stats: { appliedRows: number; conflicts: number }
  /** Whether the tables have several owners, who must not delay each other. */
  readonly isShared: boolean
  /** By owner: when a table last exceeded its time in a shared batch, on the monotonic clock. */
  readonly slowOwners?: Map<number, number>
  applier(databaseOid: number): Applier
}

/** Rows that a table cannot take, because of its constraints, types or triggers. */
export class TableFailure extends DbError {
  readonly streamName: string

  constructor(streamName: string, cause: DbError) {
    super(cause.code, cause.message, { cause })
    this.streamName = streamName
  }
}

/** The time that one table may take of a batch which other owners wait for, and the addition for each row. */
const [sharedLimitMs, rowLimitMs] = [3_000, 2]
/** The first of these for an owner who has exceeded it, and how long that lasts. Its rows then merge outside shared batches. */
const [slowOwnerLimitMs, slowOwnerMicros] = [100, 3_600e6]
/** A function can raise any SQLSTATE, so a table is paused after this many transient errors in a row from its functions. */
const maxRetries = 5
const retries = new WeakMap<RelationDescriptor, number>()

export class ApplyBatch {
  readonly progress: Progress
  /** Other writes of the transaction. An undefined value deletes. */
  readonly writes: (readonly [key: Uint8Array, value: Uint8Array | undefined])[] = []
  readonly #host: BatchHost
  readonly #mergers = new Map<string, RowMerger>()
  readonly #sessions = new Set<WorkerContext>()
  /** By stream name: the milliseconds left. */
  readonly #allowances = new Map<string, number>()
  readonly #limitMs: number | undefined

  /** @param limitMs the time that each table may take, apart from its allowance for rows */
  constructor(host: BatchHost, limitMs = host.isShared ? sharedLimitMs : undefined) {
    this.#host = host
    this.#limitMs = limitMs
    this.progress = host.progress.copy()
  }

  get isEmpty(): boolean {
    return this.#mergers.size === 0 && this.writes.length === 0
  }

  /** Returns the merger of a table that the batch has opened. */
  opened(name: string): RowMerger | undefined {
    return this.#mergers.get(name)
  }

  /** Locks a table and returns its merger, or undefined if it does not exist. Throws TableFailure. */
  async open(name: string): Promise<RowMerger | undefined> {
    const placed = this.#host.tables.get(name)
    if (placed === undefined || this.#mergers.has(name)) return this.#mergers.get(name)
    const { descriptor } = placed
    const applier = this.#host.applier(placed.database)
    const { session } = applier
    this.#sessions.add(session)
    session.startStatement()
    await this.#runAsOwner(session, descriptor, lockTable(session, descriptor.oid, rowExclusive), 0)
    if (session.catalog.relation(descriptor.oid) !== descriptor)
      throw new DbError('serialization_failure', `table "${descriptor.name}" has changed`)
    session.relyOn(descriptor.oid)
    const { floor, hasPurged } = this.progress.table(name)
    try {
      const merger = new RowMerger(applier, streamTable(session, descriptor), {
        self: this.#host.log.id,
        floor,
        hasPurged,
      })
      this.#mergers.set(name, merger)
      return merger
    } catch (error) {
      throw failureOf(name, error)
    }
  }

  /** Queues a state. Returns a promise if the queue had to be written. Throws TableFailure. */
  add(merger: RowMerger, incoming: Incoming): Promise<void> | undefined {
    try {
      if (merger.size < knobs.streamFlushRows && merger.add(incoming)) return undefined
    } catch (error) {
      throw failureOf(merger.table.header.name, error)
    }
    return this.flush(merger).then(() => this.add(merger, incoming))
  }

  /** Throws TableFailure, or data_corrupted. */
  async addSection(
    merger: RowMerger,
    origin: number,
    section: Section,
    header: TableHeader,
    floor: Vector,
  ): Promise<void> {
    for (const reader = new StateReader(section.states, origin, header.columns); !reader.done;) {
      const flushing = this.add(merger, { state: reader.state(section.commit), floor, sender: header })
      if (flushing !== undefined) await flushing
    }
  }

  flush(merger: RowMerger): Promise<void> {
    return this.run(merger, merger.flush())
  }

  /** Runs steps as the table's owner, whose functions they may call. Throws TableFailure. */
  async run(merger: RowMerger, steps: Writing): Promise<void> {
    const { descriptor } = merger.table
    await this.#runAsOwner(merger.session, descriptor, steps, merger.size)
    retries.delete(descriptor)
  }

  async #runAsOwner(session: WorkerContext, table: RelationDescriptor, steps: Writing, rows: number): Promise<void> {
    const { clock } = session
    const name = table.streamName!
    const began = clock.monotonicMicros()
    const { isShared, slowOwners } = this.#host
    const isSlow = isShared && began - (slowOwners?.get(table.owner) ?? Number.NEGATIVE_INFINITY) < slowOwnerMicros
    const left = this.#allowances.get(name) ?? (isSlow ? slowOwnerLimitMs : this.#limitMs)
    const limitMs = left === undefined ? undefined : Math.max(1, Math.ceil(left + rows * rowLimitMs))
    const elapsedMs = (): number => (clock.monotonicMicros() - began) / 1000
    try {
      await drive(
        session.database,
        session,
        asOwner(session, table.owner, () => steps, limitMs),
      )
      if (limitMs !== undefined) this.#allowances.set(name, limitMs - elapsedMs())
    } catch (error) {
      if (error instanceof TimeLimitExceeded) slowOwners?.set(table.owner, began)
      if (error instanceof DbError && (error instanceof TimeLimitExceeded || isCausedByTable(table, error)))
        throw new TableFailure(name, error)
      throw error
    }
  }

  /**
   * Each database has its own transaction, and `finish` writes to the last. A crash between two of them only repeats
   * merges, which are idempotent.
   */
  async commit(finish: (tx: Transaction) => Promise<void>): Promise<void> {
    const mergers = [...this.#mergers.values()]
    for (const merger of mergers) if (merger.size > 0) await this.flush(merger)
    const complete = (tx: Transaction): Promise<void> => {
      for (const [key, value] of this.writes) value === undefined ? tx.delete(key) : tx.put(key, value)
      return finish(tx)
    }
    const { database, stats } = this.#host
    const sessions = [...this.#sessions]
    if (sessions.length === 0) await transact(database.store, complete)
    for (const session of sessions) {
      if (session === sessions.at(-1)) await complete(session.transaction())
      streamSession(session).onlyMerged = !mergers.some(({ table }) => table.descriptor.triggers?.length)
      await drive(database, session, commit(session)).catch((error: unknown) => {
        // Only a trigger can write something that the commit rejects.
        const suspect = mergers.find((merger) => merger.session === session && merger.table.descriptor.triggers?.length)
        throw suspect === undefined ? error : failureOf(suspect.table.header.name, error)
      })
    }
    for (const { changed, conflicts } of mergers) {
      stats.appliedRows += changed
      stats.conflicts += conflicts
    }
  }

  close(): void {
    for (const session of this.#sessions) if (session.block.tx !== undefined) session.fail()
  }
}

function failureOf(name: string, error: unknown): unknown {
  return error instanceof DbError && !isTransient(error) ? new TableFailure(name, error) : error
}

/** Tells errors of the table's definition, rows or functions from those of the node and of concurrent transactions. */
function isCausedByTable(table: RelationDescriptor, error: DbError): boolean {
  if (!isTransient(error) || error.code === 'out_of_memory' || error.code === 'object_not_in_prerequisite_state')
    return true
  if (error.where === undefined) return false
  if (!error.retryable && !/^(08|40|58)/.test(error.sqlstate)) return true
  retries.set(table, (retries.get(table) ?? 0) + 1)
  return retries.get(table)! > maxRetries
}
