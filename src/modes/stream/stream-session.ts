/** A session's participant for stream tables. It publishes the transaction's rows and enforces `lattice.consistency`. */

import { DbError, END, type Step, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { waitWhile } from '../../io/index.ts'
import type { Consistency } from '../../replication/quorum/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { findParticipant, type Participating, type TransactionParticipant } from '../../sql/execute/participant.ts'
import type { CallContext, DdlContext, Planning } from '../../sql/session/contexts.ts'
import type { OwnedTransaction, Transaction } from '../../transaction/index.ts'
import { Publisher, writtenTables } from '../replicate/publisher.ts'
import { AssignedCells } from './assigned-cells.ts'
import type { Assignments } from './backfill.ts'
import { LocalWrites, type Migration } from './local-writes.ts'
import { keepPeerValues, repeatDeletions } from './migration.ts'
import type { StreamService } from './stream-service.ts'
import { type StreamTable, streamTable, streamTables } from './stream-table.ts'

const cancelCheckMs = 50
const entryCapacity = 1024

export class StreamSession implements TransactionParticipant {
  readonly service: StreamService
  blocker: { ready(): Promise<void> } | undefined
  /** The transaction has only merged other peers' rows, so there is nothing to publish. */
  onlyMerged = false
  /** Tables whose restore from a dump this transaction completes. */
  readonly restored = new Set<number>()
  /** Tables on which this transaction has run DDL. */
  readonly altered = new Set<number>()
  /** Tables that its only command has rewritten. That changes no version. */
  readonly converted = new Set<number>()
  /** Tables whose rows may have baselines. */
  readonly baselined = new Set<number>()
  readonly assignments = new Map<number, Assignments>()
  readonly assignedCells = new AssignedCells()
  readonly #session: CallContext & Planning
  #entry: ByteWriter | undefined
  #written: readonly RelationDescriptor[] | undefined
  /** The stream names of the tables whose rows the transaction put in the outbox. */
  #published: string[] = []
  #publisher: Publisher | undefined
  #publishing: Writing | undefined
  #replicating: Writing | undefined
  #reading: Writing | undefined

  constructor(service: StreamService, session: CallContext & Planning) {
    this.service = service
    this.#session = session
  }

  /** The level that was set, if any. Without one, stream tables use this peer alone, as the node's own sessions always do. */
  get level(): Consistency | undefined {
    if (this.#session.processId === 0) return undefined
    return this.#session.settings.explicit('lattice.consistency') as Consistency | undefined
  }

  get timeoutMs(): number {
    return this.#session.settings.number('lattice.peer_timeout')
  }

  /** Returns the promise's result, or rejects soon after the statement is cancelled. */
  async cancellable<T>(promise: Promise<T>): Promise<T> {
    const session = this.#session
    const isWanted = (): boolean => session.cancelled === undefined && !session.closed
    if (
      await waitWhile(
        session.database.io.tasks,
        cancelCheckMs,
        isWanted,
        promise.then(() => true),
      )
    )
      return promise
    throw session.cancelled ?? new DbError('query_canceled', 'session closed')
  }

  /** Waits for the changes that the level's peers have, before the statement takes its snapshot. */
  admit(tx: Transaction, locks: readonly { readonly key: string }[]): Step {
    if (this.#reading === undefined) {
      const tables = this.service.inUse ? this.#tablesToSync(tx, locks) : undefined
      if (!tables?.length) return END
      this.#session.participants.activate()
      const request = { level: this.level!, tables, timeoutMs: this.timeoutMs }
      this.#reading = this.#waiting(this.service.call('readBarrier', request))
    }
    let step: Step = END
    try {
      step = this.#reading.next().value ?? END
    } finally {
      if (step !== WAIT) this.#reading = undefined
    }
    return step
  }

  #tablesToSync(tx: Transaction, locks: readonly { readonly key: string }[]): string[] | undefined {
    const { level } = this
    const { catalog } = this.#session
    if (level === undefined || level === 'one') return undefined
    // A transaction with one snapshot may read any of the tables later.
    if (tx.isolation !== 'read committed')
      return tx.statement > 0 ? undefined : [...streamTables(catalog).values()].map((table) => table.streamName!)
    return locks.flatMap(({ key }) => catalog.relation(Number(key))?.streamName ?? [])
  }

  *#waiting(promise: Promise<unknown>): Writing {
    yield* awaited(this, this.cancellable(promise))
  }

  savepoint(): number {
    return this.assignedCells.count
  }

  rollbackTo(mark: number): void {
    this.assignedCells.truncate(mark)
    this.#reading = undefined
  }

  hasWork(tx: Transaction): boolean {
    return this.service.inUse && writtenTables(streamTables(this.#session.catalog), tx).length > 0
  }

  prepare(tx: OwnedTransaction): Step {
    if (this.#written === undefined) {
      if (tx.overlay.empty || tx.ended || this.onlyMerged) return END
      const tables = streamTables(this.#session.catalog)
      if (tables.size === 0) return END
      this.#session.participants.activate()
      this.#written = writtenTables(tables, tx)
      // A rewrite of a table whose rows were all deleted writes nothing.
      if (this.altered.size > 0)
        this.#written = [...tables.values()].filter((t) => this.#written!.includes(t) || this.isRewritten(t))
      if (this.#written.length > 0) this.#publishing = this.#publish(tx, this.#written)
    }
    const step = this.#publishing?.next().value
    if (step === undefined) return END
    const { scheduler } = this.#session.database.io
    this.blocker =
      step === WAIT ? this.#publisher!.blocker : { ready: () => scheduler.pace('preparing a large commit') }
    return WAIT
  }

  readonly isRewritten = ({ oid, storage }: RelationDescriptor): boolean => {
    const { database, databaseOid } = this.#session
    return this.altered.has(oid) && database.catalog(databaseOid).relation(oid)?.storage !== storage
  };

  *#publish(tx: Transaction, tables: readonly RelationDescriptor[]): Writing {
    const session = this.#session
    const { cluster } = session.database
    const committed = session.database.catalog(session.databaseOid)
    this.#entry ??= new ByteWriter(entryCapacity)
    this.#publisher = new Publisher(tx, session.memory)
    for (const descriptor of tables) {
      if (this.converted.has(descriptor.oid)) continue
      const table = streamTable(session, descriptor)
      const before = committed.relation(descriptor.oid) ?? descriptor
      const migrates = this.altered.has(descriptor.oid) || this.assignments.get(descriptor.oid)?.backfilled.size
      const migration = migrates ? yield* this.#asPublisher(this.#migration(table, before)) : undefined
      const sink = new LocalWrites(
        table,
        tx,
        cluster?.nodeId ?? 0,
        this.#entry,
        this.restored.has(descriptor.oid),
        migration,
        this.assignedCells,
      )
      yield* this.#publisher.publish(sink)
      sink.flush()
      if (sink.rows > 0) this.#published.push(table.header.name)
    }
    this.#closePublisher()
  }

  *#migration(table: StreamTable, before: RelationDescriptor): Writing<Migration> {
    const session = this.#session as DdlContext
    const { oid, storage } = table.descriptor
    const nameOf = (number: number): string => table.names[number - 1]
    const altered = this.altered.has(oid)
    const added = table.numbers.filter((number) => number > before.columns.length).map(nameOf)
    const assigned = this.assignments.get(oid)
    const triggered =
      before.triggers?.length && assigned ? table.numbers.filter((number) => !assigned.all.has(number)).map(nameOf) : []
    const backfilled = [...(assigned?.backfilled ?? [])]
      .map(nameOf)
      .filter((name) => altered || table.history.some(([column, change]) => column === name && change === 'added'))
    if (storage !== before.storage) yield* repeatDeletions(session, table)
    if (added.length > 0) yield* keepPeerValues(session, table, added)
    const amends =
      table.header.format !== undefined &&
      added.length + backfilled.length > 0 &&
      (this.service.options.broker === undefined ||
        !this.service.inUse ||
        (yield* awaited(session, this.cancellable(this.service.call('peersAmend', undefined)))))
    return { altered, converts: this.baselined.has(oid), storage: before.storage, added, backfilled, triggered, amends }
  }

  /** Runs steps that set the session's blocker. */
  *#asPublisher<T>(steps: Writing<T>): Writing<T> {
    try {
      for (;;) {
        const { done, value } = steps.next()
        if (done) return value
        this.#publisher!.blocker = (this.#session as DdlContext).blocker
        yield value
      }
    } finally {
      steps.return(undefined as T)
    }
  }

  commit(): Step {
    if (this.#published.length === 0) return END
    const { level } = this
    if (level === undefined || level === 'one') return END
    this.#replicating ??= this.#replicate(level)
    return this.#replicating.next().value ?? END
  }

  *#replicate(level: Consistency): Writing {
    const request = {
      level,
      tables: this.#published,
      timeoutMs: this.timeoutMs,
      commit: this.#session.block.tx!.commitTimestamp,
    }
    try {
      yield* this.#waiting(this.service.call('writeBarrier', request))
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#session.notice(
        'the transaction has committed on this peer, but too few other peers have confirmed it',
        'WARNING',
        {
          detail: `${error.message}.`,
        },
      )
    }
  }

  end(): void {
    this.#closePublisher()
    this.#publishing?.return()
    if (this.altered.size + this.assignments.size > 0)
      for (const set of [this.altered, this.converted, this.baselined, this.assignments]) set.clear()
    if (this.restored.size > 0) this.restored.clear()
    if (this.#published.length > 0) this.#published = []
    if (this.#entry !== undefined && this.#entry.buffer.length > 16 * entryCapacity) this.#entry = undefined
    this.assignedCells.truncate(0)
    this.onlyMerged = false
    this.blocker = this.#written = this.#publishing = this.#replicating = this.#reading = undefined
  }

  #closePublisher(): void {
    this.#publisher?.close()
    this.#publisher = undefined
  }
}

export function streamSession(session: Participating): StreamSession {
  return findParticipant(session, StreamSession)!
}
