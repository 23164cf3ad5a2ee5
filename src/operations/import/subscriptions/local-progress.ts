/**
 * A subscription's local transactions. Each stores its progress together with its rows, after checking that the stored progress
 * is still the one that it started from. So each commit and piece applies once, even if two nodes run the job for a moment.
 */
import { DbError } from '../../../base/index.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { Writing } from '../../../sql/execute/modify/row-writer.ts'
import type { CommandContext } from '../../../sql/session/contexts.ts'
import type { Database } from '../../../sql/session/database/database.ts'
import { applierSession, commit, drive } from '../../apply/applier.ts'
import { ReplicaStatements } from './replica-statements.ts'
import {
  type Lsn,
  lockRecord,
  lockTables,
  putRecord,
  putTables,
  putVersions,
  type SubscriptionRecord,
  type TableVersions,
} from './subscription-records.ts'

const progressOf = ({ version, position, copy, recopy }: SubscriptionRecord): string =>
  JSON.stringify([version, position, copy, recopy])

export class LocalProgress {
  /** As last stored. */
  record: SubscriptionRecord
  /** For the job's record. */
  phase = 'connecting'
  copiedRows = 0
  readonly database: Database
  readonly session: CommandContext
  readonly statements: ReplicaStatements
  #stopped: DbError | undefined

  constructor(database: Database, record: SubscriptionRecord, role = record.owner) {
    this.database = database
    this.record = record
    this.session = applierSession(database, record.database, role)
    this.session.settings.initialize('search_path', 'pg_catalog, public')
    this.session.settings.initialize('lattice.distributed_execution', 'off')
    for (const timeout of ['statement_timeout', 'lock_timeout']) this.session.settings.initialize(timeout, '0')
    this.session.block.commitsRestricted = true
    this.statements = new ReplicaStatements(this.session)
  }

  stop(): void {
    this.#stopped = new DbError('query_canceled', 'the subscription was changed or its job was interrupted')
    this.session.cancel(this.#stopped)
  }

  throwIfStopped(): void {
    if (this.#stopped !== undefined) throw this.#stopped
  }

  async currentCatalog(): Promise<Catalog> {
    while (this.database.sync?.isCurrent() === false) await this.database.sync.renew()
    return this.session.catalog
  }

  /** Runs the steps in the open transaction, or in a new one. */
  async run<T>(steps: Writing<T>): Promise<T> {
    await this.currentCatalog()
    this.throwIfStopped()
    this.session.transaction()
    return drive(this.database, this.session, steps)
  }

  /** Stores the versions, and schedules a new copy of the stale tables. */
  async commitVersions(versions: TableVersions, stale: readonly number[]): Promise<void> {
    const { oid, recopy = [] } = this.record
    this.session.startStatement()
    const tx = this.session.transaction()
    await lockRecord(tx, oid)
    putTables(tx, oid, { ...(await lockTables(tx, oid)), ...Object.fromEntries(stale.map((table) => [table, null])) })
    putVersions(tx, oid, versions)
    await this.commit(stale.length === 0 ? {} : { recopy: [...recopy, ...stale] })
  }

  /** @param copied a table whose initial copy ends with this transaction */
  async commit(progress: Partial<SubscriptionRecord>, copied?: readonly [table: number, position: Lsn]): Promise<void> {
    const { oid } = this.record
    await this.run(this.statements.checkDeferred())
    this.session.startStatement()
    const tx = this.session.transaction()
    const stored = await lockRecord(tx, oid)
    const overtaken = (): DbError =>
      new DbError('serialization_failure', 'another worker has advanced the subscription')
    if (stored === undefined || progressOf(stored) !== progressOf(this.record)) throw overtaken()
    const table = copied?.[0] ?? (stored.copy === undefined ? progress.copy?.table : undefined)
    if (table !== undefined) {
      const tables = await lockTables(tx, oid)
      if (tables[table] !== null) throw overtaken()
      if (copied !== undefined) putTables(tx, oid, { ...tables, [table]: copied[1] })
    }
    const record = { ...stored, ...progress }
    putRecord(tx, record)
    await drive(this.database, this.session, commit(this.session))
    this.record = record
  }
}
