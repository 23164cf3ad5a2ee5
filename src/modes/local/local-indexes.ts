/** Keeps a node's indexes of local tables in line with the catalog, and up to date with their events. */

import { knobs } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { Change } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { clearIndexesExcept, LocalIndex } from './local-index.ts'
import { isLocalTable, isMerging, storeName } from './local-table.ts'
import type { LocalTables, OpenTable } from './local-tables.ts'

export class LocalIndexes {
  readonly task: PeriodicTask
  readonly #database: Database
  readonly #tables: LocalTables
  /** By storage id. */
  readonly #indexes = new Map<number, LocalIndex>()
  /** The event databases that may hold indexes. */
  readonly #stores = new Map<string, { readonly opened: OpenTable; unsubscribe(): void }>()
  #isOutdated = false

  constructor(database: Database, tables: LocalTables) {
    this.#database = database
    this.#tables = tables
    const periodMs = (): number =>
      this.#isOutdated || this.#indexes.size > 0 ? knobs.localOutboxSweepMs : Number.POSITIVE_INFINITY
    this.task = new PeriodicTask(database.io, 'local table indexes', periodMs, () => this.#maintain(), {
      bestEffort: true,
    })
  }

  /** Returns the index if it is built, and has the definition that the caller's transaction sees. */
  usable(table: OpenTable, id: number, definition: string): LocalIndex | undefined {
    const index = this.#indexes.get(id)
    return index?.isBuilt && index.table === table && index.definition === definition ? index : undefined
  }

  catalogChanged(changes: readonly Change[]): void {
    const isInUse = this.#indexes.size > 0 || this.task.running !== undefined
    if (isInUse || changes.some(({ descriptor: d }) => d?.kind === 'relation' && isIndexed(d))) this.refresh()
  }

  /** @param closed an event database that has been replaced or deleted */
  refresh(closed = ''): void {
    this.#stores.delete(closed)
    this.#isOutdated = true
    this.task.runNow()
  }

  async #maintain(): Promise<void> {
    for (let hasMore = true; hasMore && !this.task.stopped;) {
      if (this.#isOutdated)
        await this.#followCatalog().catch((error: unknown) => {
          this.#isOutdated = true
          throw error
        })
      hasMore = false
      for (const index of this.#indexes.values()) if (await index.advance()) hasMore = true
      if (hasMore) await this.#database.io.scheduler.pace('local table indexes')
    }
  }

  async #followCatalog(): Promise<void> {
    const database = this.#database
    const wanted = new Set<number>()
    this.#isOutdated = false
    for (const { oid } of database.databases())
      for (const table of database.catalog(oid).relationsWhere(isIndexed)) {
        const opened = await this.#tables.open(storeName(database.catalog(oid), table), isMerging(table))
        this.#stores.get(opened.name)?.unsubscribe()
        this.#stores.set(opened.name, { opened, unsubscribe: opened.store.subscribe(() => this.task.wake()) })
        for (const id of table.indexes) {
          if (this.#isOutdated) return
          const session = database.ownSessions.of(oid)
          const descriptor = session.catalog.relationOf(id)
          if (descriptor.index!.primary) continue
          const [index, old] = [new LocalIndex(opened, session, descriptor), this.#indexes.get(descriptor.storage)]
          wanted.add(descriptor.storage)
          if (old?.table === opened && old.definition === index.definition) continue
          await old?.close()
          this.#indexes.set(descriptor.storage, index)
        }
      }
    for (const [id, index] of this.#indexes) if (!wanted.has(id) && this.#indexes.delete(id)) await index.close()
    for (const { opened } of this.#stores.values()) await clearIndexesExcept(opened.derived, [...wanted])
  }
}

const isIndexed = (table: RelationDescriptor): boolean => isLocalTable(table) && table.indexes.length > 1
