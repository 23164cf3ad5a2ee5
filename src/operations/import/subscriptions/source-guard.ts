/**
 * PostgreSQL rejects updates and deletes of a published table without a usable replica identity. While an import runs, or has
 * stopped on an error, this takes such tables out of the import's own publication. The next `lattice import` names them.
 */
import { DbError, knobs } from '../../../base/index.ts'
import { type Io, PeriodicTask } from '../../../io/index.ts'
import type { ConnectPublisher, PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { Subscription } from './subscription-records.ts'

const importPublication = /^lattice_import_[0-9a-f]{16}$/

const unusableTables = (publication: string): string => `select c.oid::regclass
  from pg_publication p join pg_publication_rel on prpubid = p.oid join pg_class c on c.oid = prrelid
  where pubname = '${publication}' and case c.relreplident
    when 'f' then exists (select from pg_attribute a where attrelid = c.oid and to_jsonb(a) ->> 'attgenerated' = 'v')
    else not exists (select from pg_index where indrelid = c.oid and indimmediate and indisvalid
      and (c.relreplident = 'd' and indisprimary or c.relreplident = 'i' and indisreplident)) end`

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

  /** Ignores a subscription that is not an import's. */
  watch(subscription: Subscription): void {
    if (!importPublication.test(subscription.publications[0])) return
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
