/**
 * Runs typical statements through the wire protocol, on temporary tables, in a transaction that is never committed. V8 compiles each
 * function at its first call, which would otherwise add about half a second to the first requests.
 */
import { DbError, knobs, probe } from '../base/index.ts'
import { PeriodicTask } from '../io/index.ts'
import { Database, superuser } from '../sql/session/database/database.ts'
import { ownSession } from '../sql/session/database/internal-sessions.ts'
import { SilentClient } from '../wire/pg/silent-client.ts'
import type { OpenedDatabase } from './database.ts'

/** No user changes this database. */
const template0 = 4

/** Those with parameters use the extended protocol. */
const statements: readonly (string | readonly [text: string, ...values: string[]])[] = [
  'set search_path = pg_catalog',
  'set pg_stat_statements.track = none',
  "select address from lattice_nodes where liveness <> 'left' and (address !~ '^-' or address in (select 'a'))",
  'begin isolation level read committed',
  'create temporary table owner (id int primary key, name text unique, doc jsonb)',
  `create temporary table item (id uuid primary key default gen_random_uuid(), owner int not null references owner,
    price numeric(8, 2), tags text[], at timestamptz default now())`,
  'create index on item (owner, at)',
  `insert into owner select n, 'n' || n, '{"a": 1}' from generate_series(1, 200) n`,
  "insert into item (owner, price, tags) select 1 + n % 200, n, '{a}' from generate_series(1, 400) n",
  ['select * from owner where id = $1', '1'],
  ['select * from owner where name = $1 limit $2', 'n1', '1'],
  [
    'select * from item where owner = $1 and price is not null and at > $2 order by at desc limit 10',
    '2',
    '2000-01-01Z',
  ],
  [
    'select o.name, i.id from item i join owner o on o.id = i.owner where o.id in ($1, 4) and o.name ilike $2 order by i.price',
    '3',
    '%n%',
  ],
  'select owner, count(*), sum(price) from item where owner > 195 group by 1',
  `select o.*, s.items from owner o left join lateral
    (select coalesce(json_agg(json_build_array(id, at)), '[]') items from item where owner = o.id) s on true where o.id = 5`,
  ['insert into item (owner, price, tags) values ($1, $2, $3) returning *', '6', '1.5', '{b}'],
  ['insert into owner values ($1, $2, $3) on conflict (id) do update set doc = excluded.doc', '7', 'n7', '{}'],
  ['update item set price = price + 1, at = now() where owner = $1 returning *', '8'],
  ['delete from item where owner = 6 and $1 = any (tags)', 'b'],
]

export class WarmUp {
  /** Undefined once it has run, or if the node cannot write. */
  #database: Database | undefined
  #session: ReturnType<typeof ownSession> | undefined
  #task: PeriodicTask | undefined

  constructor({ database, standby }: OpenedDatabase) {
    if (database instanceof Database && !database.startedFromCopy && standby === undefined) this.#database = database
  }

  /** Runs it unless a client is connected. A new connection interrupts it, so that no client meets its transaction. */
  async run(): Promise<void> {
    const database = this.#database
    if (database === undefined || database.sessions.size > 0) return
    const oid = database.knows(template0) ? template0 : database.anyDatabase()
    const session = (this.#session = ownSession(database, oid, superuser))
    const { tasks, log, scheduler } = database.io
    const deadline = tasks.after(knobs.warmUpMs, () => this.#cancel('it took too long'))
    try {
      const client = new SilentClient(session, database.io)
      for (const statement of statements) {
        await scheduler.pace('warm-up')
        if (session.cancelled !== undefined) throw session.cancelled
        if (database.sessions.size > 0) return
        session.cachedSettings.monitored = false
        await (typeof statement === 'string' ? client.query(statement) : client.execute(...statement))
      }
      probe('nodeWarmedUp')
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      log.info('warm-up-incomplete', { reason: error.message })
    } finally {
      deadline.cancel()
      this.#session = undefined
      session.close()
    }
    this.#database = undefined
  }

  /** Tries it from time to time, until it has run. */
  runWhenIdle(): void {
    if (this.#database === undefined) return
    const period = (): number => (this.#database === undefined ? Number.POSITIVE_INFINITY : knobs.warmUpDelayMs)
    this.#task = new PeriodicTask(this.#database.io, 'warm-up', period, () => this.run(), { bestEffort: true }).start()
  }

  async stop(): Promise<void> {
    this.#cancel('the node is stopping')
    await this.#task?.stop()
  }

  #cancel(reason: string): void {
    this.#session?.cancel(new DbError('query_canceled', reason))
  }
}
