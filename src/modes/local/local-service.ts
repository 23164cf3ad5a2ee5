/** A node's state for local tables: open event databases, continuous views and the appliers of bridges. */
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import type { SqlEvents } from '../../sql/ports/local.ts'
import type { Planning } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { Appliers } from './appliers.ts'
import { ContinuousViews } from './continuous-views.ts'
import { LocalSession } from './local-session.ts'
import { LocalTables } from './local-tables.ts'
import { sharedStores } from './store-choice.ts'

export class LocalService implements DatabaseService {
  readonly tables: LocalTables
  readonly views: ContinuousViews
  readonly #appliers: Appliers
  readonly #database: Database

  constructor(database: Database, events: SqlEvents) {
    this.#database = database
    const { io, store, cluster } = database
    this.tables = new LocalTables(io, events, { store, node: cluster?.nodeId ?? 0, cluster })
    this.views = new ContinuousViews(database, this.tables)
    this.#appliers = new Appliers(database, this.tables)
    events.onReopened = (name) => {
      this.tables.forget(name)
      this.views.reopen()
      this.#appliers.reopen(name)
    }
  }

  start(): void {
    const database = this.#database
    database.io.problems.watch(() => sharedStores(database))
    for (const [, subject, cause] of sharedStores(database))
      database.io.log.warn('event-database-shared', { subject, reason: (cause as Error).message })
    this.tables.start()
    this.views.start()
    this.#appliers.start()
  }

  participant(session: Planning): LocalSession {
    return new LocalSession(this.tables, session, this.views)
  }

  catalogChanged(before: Catalog, database: number, changes: readonly Change[]): void {
    this.views.changed(before, database, changes)
    if (!this.#database.inRecovery) this.#appliers.changed(database, changes)
  }

  async close(): Promise<void> {
    await this.#appliers.close()
    await this.views.close()
    await this.tables.close()
  }
}
