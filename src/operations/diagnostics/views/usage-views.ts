/** PostgreSQL's statistics of tables, indexes, databases and the archiver, summed over all nodes. Other counters are NULL. */
import { DbError } from '../../../base/index.ts'
import { type DatabaseUsage, UsageCounters } from '../../../monitoring/usage-counters.ts'
import type { DatabaseDescriptor } from '../../../sql/catalog/descriptors.ts'
import { storageSpan } from '../../../sql/execute/tables.ts'
import type { CallContext, DdlContext } from '../../../sql/session/contexts.ts'
import { sessionFunction } from '../../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import { relationsOf } from '../../../sql/system/views/views.ts'
import { BackupService } from '../../backup/backup-service.ts'
import { probe } from '../probe.ts'
import { collect, timestampOf } from './cluster-view.ts'

const scans = probe('scan-counts', (database) =>
  Array.from(database.service(UsageCounters).scans, ([oid, { count }]) => [oid, count] as const),
)

const usage = probe('database-usage', (database) =>
  Array.from(database.databases(), ({ oid }) => ({
    ...database.service(UsageCounters).of(oid),
    oid,
    backends: [...database.sessions.values()].filter(({ databaseOid }) => databaseOid === oid).length,
  })),
)

const archive = probe('archive-counts', (database) => {
  const { segments = 0, failures = 0 } = database.service(BackupService).archiver ?? {}
  return { segments, failures, startedMicros: database.startedMicros }
})

/** Without a relation it resets the whole database. */
const reset = probe('reset-usage', (database, request: { database: number; relation?: number }) => {
  const counters = database.service(UsageCounters)
  for (const [oid, counter] of counters.scans)
    if (database.catalog(request.database).relation(oid) !== undefined && (request.relation ?? oid) === oid)
      counter.count = 0
  if (request.relation === undefined) {
    const zero: DatabaseUsage = {
      commits: 0,
      rollbacks: 0,
      deadlocks: 0,
      sessions: 0,
      resetMicros: database.io.clock.wallMicros(),
    }
    Object.assign(counters.of(request.database), zero)
  }
  return null
})

const sum = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((total, item) => total + of(item), 0)
const totals = new WeakMap<object, Map<number, number>>()

function scanCounts(session: CallContext): (relation: number) => number {
  const responses = collect(session, scans, null)
  if (!totals.has(responses)) {
    const all = new Map<number, number>()
    for (const [oid, count] of responses.flatMap(([, counts]) => counts)) all.set(oid, count + (all.get(oid) ?? 0))
    totals.set(responses, all)
  }
  return (relation) => totals.get(responses)!.get(relation) ?? 0
}

function liveRows({ database, catalog }: CallContext, oid: number, storage: number): number | undefined {
  if (storage === 0) return 0
  const span = storageSpan(storage)
  return database.cluster?.holds(span) === false ? catalog.statistics(oid)?.rows : database.store.engine.liveKeys(span)
}

function* tables(session: DdlContext): Iterable<Cells> {
  const countOf = scanCounts(session)
  for (const { r, schema } of relationsOf(session, 'rm'))
    yield {
      relid: r.oid,
      schemaname: schema,
      relname: r.name,
      seq_scan: countOf(r.oid),
      idx_scan: r.indexes.length === 0 ? null : sum(r.indexes, countOf),
      n_live_tup: liveRows(session, r.oid, r.storage),
    }
}

function* indexes(session: DdlContext): Iterable<Cells> {
  const countOf = scanCounts(session)
  for (const { r, schema } of relationsOf(session, 'i')) {
    const table = session.catalog.relationOf(r.index!.table)
    yield {
      relid: table.oid,
      indexrelid: r.oid,
      schemaname: schema,
      relname: table.name,
      indexrelname: r.name,
      idx_scan: countOf(r.oid),
    }
  }
}

function databaseCells(session: CallContext, { oid, name }: DatabaseDescriptor): Cells {
  const own = collect(session, usage, null).map(([, list]) => list.find((one) => one.oid === oid))
  return {
    datid: oid,
    datname: name,
    numbackends: sum(own, (one) => one?.backends ?? 0),
    xact_commit: sum(own, (one) => one?.commits ?? 0),
    xact_rollback: sum(own, (one) => one?.rollbacks ?? 0),
    deadlocks: sum(own, (one) => one?.deadlocks ?? 0),
    sessions: sum(own, (one) => one?.sessions ?? 0),
    stats_reset: timestampOf(Math.max(0, ...own.map((one) => one?.resetMicros ?? 0))),
  }
}

function databases(session: CallContext): Cells[] {
  return Array.from(session.catalog.databases(), (database) => databaseCells(session, database))
}

function archiver(session: CallContext): Cells[] {
  const all = collect(session, archive, null).map(([, counts]) => counts)
  const stats_reset = timestampOf(Math.max(...all.map((one) => one.startedMicros)))
  return [
    { archived_count: sum(all, (one) => one.segments), failed_count: sum(all, (one) => one.failures), stats_reset },
  ]
}

function resetCounters(session: CallContext, relation?: number): string {
  if (!session.rights.superuser) throw new DbError('insufficient_privilege', 'must be superuser to reset statistics')
  collect(session, reset, { database: session.databaseOid, relation })
  return ''
}

export function defineUsageViews(): void {
  for (const scope of ['all', 'user']) {
    define(`pg_stat_${scope}_tables`, tables, 'live')
    define(`pg_stat_${scope}_indexes`, indexes, 'live')
  }
  define('pg_stat_database', databases, 'live')
  define('pg_stat_archiver', archiver, 'live')
  sessionFunction('pg_stat_get_numscans', (session, oid: number) => scanCounts(session)(oid))
  const columns = {
    numbackends: 'numbackends',
    xact_commit: 'xact_commit',
    xact_rollback: 'xact_rollback',
    deadlocks: 'deadlocks',
    sessions: 'sessions',
    stat_reset_time: 'stats_reset',
  }
  for (const [name, column] of Object.entries(columns))
    sessionFunction(`pg_stat_get_db_${name}`, (session, oid: number) => {
      const database = session.catalog.database(oid)
      return (database && databaseCells(session, database)[column]) ?? null
    })
  sessionFunction('pg_stat_reset', (session) => resetCounters(session))
  sessionFunction('pg_stat_reset_single_table_counters', resetCounters)
}
