/**
 * Live queries: the SQL functions that the client's `live()` calls.
 *
 *   change feed ─► ChangeRouter ─► LiveQuery ─► RunQueue ─► Rounds ─► notification ─► the client fetches edits
 *                       ▲────── watches ◄── reads ──┘
 */
import { DbError, getOrInsert, type MemoryAccount } from '../../base/index.ts'
import type { ColumnBound } from '../../sql/catalog/system-schema.ts'
import { registerSetCode } from '../../sql/functions/registry.ts'
import type { CallContext, CommandContext, WorkerContext } from '../../sql/session/contexts.ts'
import { type Database, superuser } from '../../sql/session/database/database.ts'
import { ownSession } from '../../sql/session/database/internal-sessions.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { sessionOf } from '../../sql/session/session-lookup.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import { lsnAfter } from '../../sql/types/commit-lsn.ts'
import type { SqlArray } from '../../sql/types/container/array.ts'
import { SqlRecord } from '../../sql/types/container/record.ts'
import { int4Oid, textOid } from '../../sql/types/oids.ts'
import { builtinType } from '../../sql/types/registry.ts'
import { suspendThrough } from '../cdc/waits.ts'
import { probe } from '../diagnostics/probe.ts'
import { collect, namesOf, requireStats } from '../diagnostics/views/cluster-view.ts'
import { ChangeRouter } from './change-router.ts'
import { LiveStatistics } from './live-statistics.ts'
import { QueryIdentity } from './query-identity.ts'
import { type RoleUsage, Subscriber, type SubscriberHost } from './subscriber.ts'

/** The part of the sessions' memory that live queries may keep. The rest stays free for statements. */
const memoryShare = 0.75

export class LiveQueries implements DatabaseService, SubscriberHost {
  readonly statistics = new LiveStatistics()
  readonly account: MemoryAccount
  readonly #database: Database
  /** By database OID, while the database has subscribers. */
  readonly #routers = new Map<number, ChangeRouter>()
  readonly #subscribers = new Map<WorkerContext, Subscriber>()
  readonly #usage = new Map<number, RoleUsage>()

  constructor(database: Database) {
    this.#database = database
    this.account = database.memory.feeds.child(memoryShare * database.memory.sessions.limit)
  }

  usageOf(role: number): RoleUsage {
    return getOrInsert(this.#usage, role, () => ({ queries: 0, bytes: 0 }))
  }

  subscriberOf(session: WorkerContext): Subscriber {
    const known = this.#subscribers.get(session)
    if (known !== undefined) return known
    const { databaseOid } = session
    const router =
      this.#routers.get(databaseOid) ?? new ChangeRouter(ownSession(this.#database, databaseOid, superuser))
    const subscriber = new Subscriber(this, session as CommandContext, router)
    this.#routers.set(databaseOid, router)
    this.#subscribers.set(session, subscriber)
    session.onClose(() => {
      subscriber.close()
      this.#subscribers.delete(session)
      if (![...this.#subscribers.values()].some((other) => other.router === router)) this.#routers.delete(databaseOid)
    })
    return subscriber
  }

  catalogChanged(_before: unknown, database: number): void {
    for (const [{ databaseOid }, subscriber] of this.#subscribers)
      if (databaseOid === database) subscriber.catalogChanged()
  }

  sharedChanged(): void {
    for (const subscriber of this.#subscribers.values()) subscriber.catalogChanged()
  }

  async stop(): Promise<void> {
    for (const router of this.#routers.values()) router.failAll(new DbError('admin_shutdown', 'the node is stopping'))
  }
}

/** Runs have their own transactions, which see neither the caller's snapshot nor its writes. */
function subscriberOf(session: WorkerContext): Subscriber {
  const tx = session.block.open()
  if (session.asOf.catalog !== undefined)
    throw new DbError('feature_not_supported', 'a live query cannot read the past', { hint: 'Reset lattice.as_of.' })
  if (session.block.outlastsCommand || tx.hasWritten || tx.isolation !== 'read committed')
    throw new DbError('active_sql_transaction', 'live queries need a READ COMMITTED statement of their own', {
      hint: 'Call the function outside transaction blocks and routines.',
    })
  tx.readOnly = true
  return session.service(LiveQueries).subscriberOf(session)
}

const statements = probe('live-queries', (database) =>
  Array.from(database.service(LiveQueries).statistics.statements.values(), (counts) => ({ ...counts, id: 0 })),
)

function* statementRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  requireStats(session, 'lattice_live_queries')
  for (const [node_id, all] of collect(session, statements, null, bounds))
    for (const counts of all)
      yield {
        node_id,
        ...namesOf(session, counts.role, counts.database),
        query: counts.text,
        subscribers: counts.subscribers,
        delayed: counts.delayed,
        runs: counts.runs,
        incremental_runs: counts.incrementalRuns,
        unchanged_runs: counts.unchangedRuns,
        cpu_ms: counts.cpuMicros / 1000,
        memory_bytes: Math.round(counts.bytes),
      }
}

export function registerLiveQueries(): void {
  define('lattice_live_queries', statementRows, 'live', ['node_id'])
  sessionFunction('lattice_subscribe', (session, text: string, parameters: SqlArray, identity?: SqlArray) =>
    subscriberOf(session).subscribe(text, parameters.items, new QueryIdentity(identity?.items ?? [])),
  )
  sessionFunction('lattice_unsubscribe', (session, id: number) => subscriberOf(session).unsubscribe(id))
  sessionFunction('lattice_live_sync', (session, ids: SqlArray) => {
    subscriberOf(session).sync(ids.items)
    return ''
  })
  registerSetCode('lattice_live_results', (site, context) => {
    const types = [int4Oid, textOid, textOid].map(builtinType)
    const names = ['subscription', 'position', 'message']
    return () => {
      const session = sessionOf(context)
      return suspendThrough(session, site, () => subscriberOf(session).results()).map(
        ({ id, position, json }) =>
          new SqlRecord(types, [id, position === undefined ? null : lsnAfter(position), json], names),
      )
    }
  })
}
