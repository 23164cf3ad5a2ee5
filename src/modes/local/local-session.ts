/**
 * A session's side of local tables: what its transaction has written, and up to where it reads each event database.
 *
 *   READ COMMITTED    each statement sees what the store has received when the statement begins to read it
 *   REPEATABLE READ   what it had received when the transaction first read it
 *   SERIALIZABLE      refused: nothing orders these rows against those of other tables
 *
 * Not here: the commit (local-commit.ts), scans.
 */
import { DbError, END, type Step } from '../../base/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { isRestoring } from '../../sql/ddl/table/pending-key.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { findParticipant, type TransactionParticipant } from '../../sql/execute/participant.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import type { OwnedTransaction, Transaction } from '../../transaction/index.ts'
import { writesBridged } from './bridge/publishing.ts'
import type { ContinuousViews } from './continuous-views.ts'
import { LocalCommit } from './local-commit.ts'
import type { LocalIndexes } from './local-indexes.ts'
import type { LocalTables, OpenTable } from './local-tables.ts'
import { LocalWrites } from './local-writes.ts'

export class LocalSession implements TransactionParticipant {
  readonly tables: LocalTables
  readonly writes: LocalWrites
  readonly indexes: LocalIndexes
  /** Tables whose restore this transaction completes. Their rows are not changes, and are not published. */
  readonly restored = new Set<number>()
  readonly #bounds = new Map<string, Pick<OpenTable, 'store'> & { readonly position: number }>()
  readonly views: ContinuousViews
  readonly #session: QueryContext
  #commit: LocalCommit | undefined
  /** Rows of bridged tables come from events: they are not published again. */
  applies = false
  /** The last key that was inserted right after ulid() made it. */
  generatedKey = ''

  constructor({ tables, views, indexes }: Pick<LocalSession, 'tables' | 'views' | 'indexes'>, session: QueryContext) {
    this.writes = new LocalWrites(session)
    this.indexes = indexes
    this.tables = tables
    this.#session = session
    this.views = views
  }

  get isRestoring(): boolean {
    return isRestoring(this.#session)
  }

  /** Raises feature_not_supported in a serializable transaction. */
  checkReading(tx: Transaction, table: string): void {
    if (tx.isolation !== 'serializable') return
    throw new DbError('feature_not_supported', `a serializable transaction cannot read "${table}"`, {
      detail: 'Local tables are not ordered with other transactions.',
      hint: 'Use REPEATABLE READ, or read it in a separate transaction.',
    })
  }

  /** The event database of a continuous view. */
  openView(relation: RelationDescriptor): Promise<OpenTable> {
    return this.views.open(this.#session.catalog.databaseOid, relation)
  }

  /** The last position that the transaction may see; undefined: whatever there is. */
  boundOf(tx: Transaction, { name, store }: OpenTable): number | undefined {
    if (tx.isolation === 'read committed') return undefined
    const known = this.#bounds.get(name) ?? { store, position: store.position }
    this.#bounds.set(name, known)
    if (known.store === store) return known.position
    throw new DbError('serialization_failure', `the event database "${name}" was repaired during the transaction`, {
      hint: 'Retry the transaction.',
    })
  }

  /** What the last WAIT waits for. */
  get blocker(): { ready(): Promise<void> } | undefined {
    return this.#commit?.blocker
  }

  /** Whether `prepare` has anything to do. */
  hasWork(tx: Transaction): boolean {
    return this.writes.length > 0 || writesBridged(this.#session, tx)
  }

  /** Before the transaction commits; see LocalCommit. */
  prepare(tx: OwnedTransaction): Step {
    if (tx.ended) return END
    if (this.#commit === undefined) {
      const publishes = !this.applies && writesBridged(this.#session, tx)
      if (this.writes.length === 0 && !publishes) return END
      const { catalog, memory, tables, types, participants } = this.#session
      participants.activate()
      const publisher = publishes ? { catalog, memory, tables, types, restored: this.restored } : undefined
      this.#commit = new LocalCommit(this.tables, this.writes, tx, publisher)
    }
    return this.#commit.prepare()
  }

  /** After it has committed. */
  commit(): Step {
    return this.#commit?.deliver() ?? END
  }

  savepoint(): number {
    return this.writes.length
  }

  rollbackTo(mark: number): void {
    this.writes.truncate(mark)
  }

  end(): void {
    this.#commit?.end()
    this.#commit = undefined
    this.writes.clear()
    if (this.restored.size > 0) this.restored.clear()
    if (this.#bounds.size > 0) this.#bounds.clear()
  }
}

/** Raises feature_not_supported where there are no event databases. */
export function requireLocal({ session }: Pick<Execution, 'session'>): LocalSession {
  const local = findParticipant(session, LocalSession)
  if (local !== undefined) return local
  throw new DbError('feature_not_supported', 'tables WITH (replication = local) are not available here', {
    hint: 'Open the database with latticedb.open, or run a node.',
  })
}
