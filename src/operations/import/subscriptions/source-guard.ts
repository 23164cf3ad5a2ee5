/**
 * PostgreSQL rejects updates and deletes of a published table without a usable replica identity. An import's event triggers prevent
 * that state (cli/import/guard-trigger.ts). Without them it uses `test_decoding`, and publishes no changes.
 * Where that is missing too, or the triggers did not fire, this periodic check ends the state by unpublishing the table.
 */
import { DbError, knobs } from '../../../base/index.ts'
import { type Io, PeriodicTask } from '../../../io/index.ts'
import type { ConnectPublisher, PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { Subscription } from './subscription-records.ts'

/** Matches the name of an import's publication, slot, guard schema and event triggers, also in SQL. */
export const importObject = '^lattice_import_[0-9a-f]{16}(_start|_end)?$'

/** A condition on `c` in pg_class. */
export const lacksIdentity = `case c.relreplident
    when 'f' then exists (select from pg_attribute a where attrelid = c.oid and not attisdropped and to_jsonb(a) ->> 'attgenerated' = 'v')
    else not exists (select from pg_index where indrelid = c.oid and indimmediate and indisvalid
      and (c.relreplident = 'd' and indisprimary or c.relreplident = 'i' and indisreplident)) end`

export const unusableTables = (publication: string): string => `select c.oid::regclass
  from pg_publication p join pg_publication_rel on prpubid = p.oid join pg_class c on c.oid = prrelid
  where pubname = '${publication}' and ${lacksIdentity}`

export class SourceGuard {
  readonly #io: Io
  readonly #connect: ConnectPublisher
  readonly #checks: PeriodicTask
  #subscription: Subscription | undefined
  #source: PublisherConnection | undefined

  constructor(io: Io, connect: ConnectPublisher) {
    this.#io = io
    this.#connect = connect
    this.#checks = new PeriodicTask(io, "check of an import's source", knobs.subscriptionPollMs, () => this.#check(), {
      bestEffort: true,
    })
  }

  /** Ignores a subscription that is not an import's, or whose publication cannot fail a write. */
  watch(subscription: Subscription): void {
    if (subscription.plugin !== undefined || !new RegExp(importObject).test(subscription.publications[0])) return
    this.#subscription = subscription
    this.#checks.start()
  }

  stop(): void {
    this.#disconnect()
    void this.#checks.stop().then(() => this.#disconnect())
  }

  async #check(): Promise<void> {
    const { connection, publications, error } = this.#subscription!
    // The subscription reports an unreachable source. Repeating a refused login could lock the account.
    if (this.#source === undefined && error?.sqlstate.startsWith('08')) return
    try {
      const source = (this.#source ??= await this.#connect(connection))
      for (const [table] of await source.query(unusableTables(publications[0]))) {
        await source.query(`alter publication ${publications[0]} drop table only ${table}`)
        this.#io.log.warn('import-table-unpublished', { table })
      }
    } catch (cause) {
      this.#disconnect()
      if (!(cause instanceof DbError && /^(08|57)/.test(cause.sqlstate))) throw cause
    }
  }

  #disconnect(): void {
    this.#source?.close()
    this.#source = undefined
  }
}
