/** One transaction of stream replication: rows merged into any tables, and the progress that describes them. */
import { DbError, type Step } from '../../base/index.ts'
import {
  type Progress,
  type Section,
  StateReader,
  type TableHeader,
  type Vector,
} from '../../replication/stream/index.ts'
import { rowExclusive, type Transaction, transact } from '../../transaction/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import type { Writing } from '../execute/modify/row-writer.ts'
import { type Applier, commit, drive } from '../replicate/applier.ts'
import type { Database } from '../session/database/database.ts'
import type { Session } from '../session/session.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { type Incoming, isTransient, RowMerger } from './row-merger.ts'
import { streamSession } from './stream-session.ts'
import { streamTable } from './stream-table.ts'

export interface BatchHost {
  readonly database: Database
  readonly log: { readonly id: number }
  readonly progress: Progress
  readonly tables: ReadonlyMap<string, { readonly database: number; readonly descriptor: RelationDescriptor }>
  readonly stats: { appliedRows: number; conflicts: number }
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

const flushRows = 4096

export class ApplyBatch {
  readonly progress: Progress
  /** Other writes of the transaction. An undefined value deletes. */
  readonly writes: (readonly [key: Uint8Array, value: Uint8Array | undefined])[] = []
  readonly #host: BatchHost
  readonly #mergers = new Map<string, RowMerger>()
  readonly #sessions = new Set<Session>()

  constructor(host: BatchHost) {
    this.#host = host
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
    await drive(session.database, session, lockTable(session, descriptor.oid, rowExclusive))
    if (session.catalog.relation(descriptor.oid) !== descriptor)
      throw new DbError('serialization_failure', `table "${descriptor.name}" has changed`)
    session.relyOn(descriptor.oid)
    const { floor, dropped } = this.progress.table(name)
    try {
      const merger = new RowMerger(applier, streamTable(session, descriptor), {
        self: this.#host.log.id,
        floor,
        dropped,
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
      if (merger.size < flushRows && merger.add(incoming)) return undefined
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
    for (const reader = new StateReader(section.states, origin, header.columns); !reader.done; ) {
      const flushing = this.add(merger, { state: reader.state(section.commit), floor })
      if (flushing !== undefined) await flushing
    }
  }

  flush(merger: RowMerger): Promise<void> {
    return this.run(merger, merger.flush())
  }

  /** Runs steps as the table's owner, whose functions they may call. Throws TableFailure. */
  async run(merger: RowMerger, steps: Writing): Promise<void> {
    const { session } = merger
    const { header, descriptor } = merger.table
    const terms = { role: descriptor.owner, restricted: true }
    function* asOwner(): Writing {
      try {
        for (let step: IteratorResult<Step, void>; !(step = session.actingAs(terms, () => steps.next())).done; )
          yield step.value
      } finally {
        steps.return()
      }
    }
    try {
      await drive(session.database, session, asOwner())
      // One owner's trigger must not change the settings that another's runs under.
      session.settings.rollback()
    } catch (error) {
      throw failureOf(header.name, error)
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
      await drive(database, session, commit(session))
    }
    for (const { changed, conflicts } of mergers) {
      stats.appliedRows += changed
      stats.conflicts += conflicts
    }
  }

  close(): void {
    for (const session of this.#sessions) if (session.tx !== undefined) session.fail()
  }
}

function failureOf(name: string, error: unknown): unknown {
  return error instanceof DbError && !isTransient(error) ? new TableFailure(name, error) : error
}
