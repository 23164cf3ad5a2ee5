/** The stream tables of a peer with their progress. Every change to both is one batch, committed atomically. */

import { DbError, getOrInsert, Mutex } from '../../base/index.ts'
import { hasRowTtl } from '../../models/ttl/expiry.ts'
import { Applier, applierSession } from '../../operations/apply/applier.ts'
import {
  emptyVector,
  meet,
  type Position,
  Progress,
  type Scope,
  type TableProgress,
  type Vector,
} from '../../replication/stream/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { type Database, superuser } from '../../sql/session/database/database.ts'
import {
  readRecord,
  replaceRecord,
  type StreamLog,
  streamSpaces,
  type Transaction,
  transact,
  writeRecord,
} from '../../transaction/index.ts'
import { ApplyBatch, type BatchHost, TableFailure } from './apply-batch.ts'
import { isTransient } from './row-merger.ts'
import { type StreamTable, streamTable, streamTables } from './stream-table.ts'

interface PositionsRecord {
  readonly offset?: number | undefined
  readonly generation: number
  readonly positions: readonly (readonly [number, Position])[]
}

export interface PlacedTable {
  readonly database: number
  readonly descriptor: RelationDescriptor
}

/** Returns the stream tables of all databases by stream name. */
export function placedTables(database: Database): Map<string, PlacedTable> {
  const tables = new Map<string, PlacedTable>()
  for (const { oid } of database.databases())
    for (const descriptor of streamTables(database.catalog(oid)).values())
      tables.set(descriptor.streamName!, { database: oid, descriptor })
  return tables
}

/** Without a limit, an endless trigger would hold the lock that its owner needs to disable it. */
const asideLimitMs = 30_000

export const hidesRows = (table: RelationDescriptor): boolean => table.forceRowSecurity === true || hasRowTtl(table)

function isConflict(error: DbError): boolean {
  return (
    !(error instanceof TableFailure) && (error.code === 'serialization_failure' || error.code === 'deadlock_detected')
  )
}

export class Replica implements BatchHost {
  readonly slowOwners = new Map<number, number>()
  readonly database: Database
  readonly scope: Scope
  readonly log: StreamLog
  readonly stats: BatchHost['stats']
  progress = new Progress()
  /** The tables as of the last batch. `progress` has a record for each. */
  tables: ReadonlyMap<string, PlacedTable> = new Map()
  /** Set it when the catalog changes. */
  outdated = true
  /** Batches that are running or waiting. */
  busy = 0
  /** Set when a batch fails for a reason other than its rows, and may have committed. The stored state must then be read again. */
  failure: DbError | undefined
  readonly #mutex = new Mutex()
  readonly #appliers = new Map<number, Applier>()
  #stored: PositionsRecord | undefined

  constructor(database: Database, scope: Scope, log: StreamLog, stats: BatchHost['stats']) {
    this.database = database
    this.scope = scope
    this.log = log
    this.stats = stats
    scope.onEnd(() => {
      for (const { session } of this.#appliers.values()) session.cancel()
    })
  }

  async load(): Promise<void> {
    await transact(this.database.store, async (tx) => {
      this.#stored = await readRecord<PositionsRecord>(tx, streamSpaces.positions)
      const tables = await readRecord<[string, TableProgress][]>(tx, streamSpaces.tables)
      if (this.#stored !== undefined)
        Object.assign(this.progress, this.#stored, { positions: new Map(this.#stored.positions) })
      if (tables !== undefined) this.progress.tables = new Map(tables)
    })
    await this.change(async () => {})
  }

  close(): void {
    for (const { session } of this.#appliers.values()) session.close()
  }

  /** This peer's own entry of a version vector. */
  get own(): Vector {
    return [this.log.id, this.log.head.timestamp]
  }

  /** The floor that all tables share. */
  get floor(): Vector {
    let floor: Vector | undefined
    for (const name of this.tables.keys())
      floor = meet(floor ?? this.progress.table(name).floor, this.progress.table(name).floor)
    return floor ?? emptyVector
  }

  get isShared(): boolean {
    let owner: number | undefined
    for (const { descriptor } of this.tables.values())
      if (descriptor.owner !== (owner ??= descriptor.owner)) return true
    return false
  }

  coverage(name: string): Vector {
    return this.progress.coverage(name, this.own)
  }

  applier(databaseOid: number): Applier {
    return getOrInsert(
      this.#appliers,
      databaseOid,
      () => new Applier(applierSession(this.database, databaseOid, superuser), hidesRows),
    )
  }

  table(name: string): StreamTable | undefined {
    const placed = this.tables.get(name)
    if (placed === undefined || !this.#isCurrent(placed)) return undefined
    return streamTable(this.applier(placed.database).session, placed.descriptor)
  }

  /** Reads a table at a snapshot. Resolves to undefined if it does not exist. */
  async read<T>(name: string, work: (tx: Transaction, table: StreamTable) => Promise<T>): Promise<T | undefined> {
    for (;;) {
      if (this.outdated) await this.change(async () => {})
      const placed = this.tables.get(name)
      if (placed === undefined) return undefined
      try {
        const table = this.table(name)
        const result = table && (await transact(this.database.store, (tx) => work(tx, table)))
        if (this.#isCurrent(placed)) return result
      } catch (error) {
        if (this.#isCurrent(placed)) throw error
      }
      this.outdated = true
    }
  }

  #isCurrent({ database, descriptor }: PlacedTable): boolean {
    return this.database.catalog(database).relation(descriptor.oid) === descriptor
  }

  /** Runs `work` in a batch and commits it. After a conflict with another transaction, it runs again. */
  change<T>(work: (batch: ApplyBatch) => Promise<T>): Promise<T> {
    this.busy++
    return this.#mutex
      .run(async () => {
        for (;;) {
          this.scope.check()
          if (this.failure !== undefined) throw this.failure
          try {
            if (this.outdated) await this.#followCatalog()
            return await this.#commit(work)
          } catch (error) {
            if (!(error instanceof DbError)) throw error
            if (!isConflict(error)) {
              if (isTransient(error) && !(error instanceof TableFailure)) this.failure = error
              throw error
            }
            this.outdated = true
            await this.scope.sleep(1)
          }
        }
      })
      .finally(() => this.busy--)
  }

  /**
   * Merges rows in a transaction and session of their own, which other batches do not wait for. `work` must not change the
   * progress. Throws TableFailure.
   */
  async mergeAside(work: (batch: ApplyBatch) => Promise<void>): Promise<void> {
    for (;;) {
      this.scope.check()
      let own: Applier | undefined
      const { database, log, progress, tables, stats } = this
      const applier = (oid: number): Applier =>
        (own ??= new Applier(applierSession(database, oid, superuser), hidesRows))
      const batch = new ApplyBatch({ database, log, progress, tables, stats, isShared: false, applier }, asideLimitMs)
      const forget = this.scope.onEnd(() => own?.session.cancel())
      try {
        await work(batch)
        return await batch.commit(async () => {})
      } catch (error) {
        if (!(error instanceof DbError) || !isConflict(error)) throw error
      } finally {
        forget()
        batch.close()
        own?.session.close()
      }
      this.outdated = true
      await this.change(async () => {})
      await this.scope.sleep(1)
    }
  }

  async #commit<T>(work: (batch: ApplyBatch) => Promise<T>): Promise<T> {
    const batch = new ApplyBatch(this)
    try {
      const result = await work(batch)
      const { offset, generation, positions, tables } = batch.progress
      const record = { offset, generation, positions: [...positions] }
      const unchanged = tables === this.progress.tables && JSON.stringify(record) === JSON.stringify(this.#stored)
      if (unchanged && batch.isEmpty) return result
      await batch.commit(async (tx) => {
        await replaceRecord(tx, streamSpaces.positions, this.#stored, record)
        if (tables !== this.progress.tables) writeRecord(tx, streamSpaces.tables, [...tables])
      })
      this.#stored = record
      this.progress = batch.progress
      this.scope.notify()
      return result
    } finally {
      batch.close()
    }
  }

  /** Updates the records of the tables that were created or dropped. */
  async #followCatalog(): Promise<void> {
    const { sync } = this.database
    if (sync?.isCurrent() === false) await this.scope.race(sync.renew())
    this.outdated = false
    const tables = placedTables(this.database)
    await this.#commit(async ({ progress }) => {
      for (const [name, { oid }] of progress.tables)
        if (oid !== 0 && oid !== tables.get(name)?.descriptor.oid)
          progress.forget(name, [this.log.id, await this.log.flush()])
      for (const [name, { descriptor }] of tables)
        if (progress.table(name).oid === 0) progress.update(name, { oid: descriptor.oid })
    })
    this.tables = tables
    this.scope.notify()
  }
}
