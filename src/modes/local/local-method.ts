/** The table methods of local tables and of the continuous views over them. Both keep their rows in event databases. */

import { DbError } from '../../base/index.ts'
import { replicationOf } from '../../sql/catalog/table-traits.ts'
import { saved } from '../../sql/ddl/table/constraints.ts'
import { pendingKey } from '../../sql/ddl/table/pending-key.ts'
import { sharedTableHooks } from '../../sql/ddl/table-hooks.ts'
import { awaited, suspendFor } from '../../sql/execute/awaited.ts'
import { findParticipant } from '../../sql/execute/participant.ts'
import { registerTableMethod, type TableMethod } from '../../sql/methods/table-method.ts'
import { checkRights, requireAllRows } from '../../sql/plan/query-privileges.ts'
import type { CallContext } from '../../sql/session/contexts.ts'
import { superuser } from '../../sql/session/database/database.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import {
  checkLocalAlteration,
  checkLocalChange,
  checkLocalIndex,
  checkLocalTable,
  localElements,
  localMigrations,
} from './definition.ts'
import { eventHooks } from './event-hooks.ts'
import { claimEventDatabase } from './event-owners.ts'
import { localPaths } from './local-path.ts'
import { LocalRowWriter } from './local-row-writer.ts'
import { LocalService } from './local-service.ts'
import { LocalSession, requireLocal } from './local-session.ts'
import { isContinuousView, isMerging, storeName } from './local-table.ts'
import { localMover } from './mover.ts'
import { withMissingValues } from './pending-key.ts'
import { continuousRestore, localRestore } from './restore.ts'
import { restoresDefaultKey, settlePendingKey, suspendKey } from './restored-key.ts'
import { withStore } from './store-choice.ts'

const coordination = 'The constraint needs coordination between stores. Use a consensus table.'

const eventBacked = {
  description: 'is replicated locally',
  hints: {
    exclusion: coordination,
    foreignKeys: coordination,
    indexes: 'Index the local table, or INSERT … SELECT into a consensus table.',
    merge: 'Use INSERT … ON CONFLICT.',
    rewrite:
      'Other stores may still send rows in the old form. Use a new column, or change to a consensus table first.',
    rowLocks: 'Concurrent changes merge without row locks. Use a counter column, or a consensus table.',
    rules: 'Sync and HTTP writes would bypass the rules. Use a consensus table.',
    triggers: 'Use a live query, or subscribe to its events.',
    truncate: 'Use DELETE, or erase its events over HTTP.',
  },
  paths: ({ rel, conditions, available }) => localPaths(rel, conditions, available),
  consistency: ({ database }, _table, use) => ({
    level: 'eventual',
    replicas: 1 + (database.cluster?.store.host.peers().length ?? 0),
    asked: 1,
    needed: 1,
    latencyMs: 0,
    anomalies:
      use === 'read'
        ? ['stale read']
        : ['concurrent writes merge', "write lost with this node's disk until it has synced"],
  }),
  copying(_session, table): never {
    throw new DbError(
      'feature_not_supported',
      `table "${table.name}" stores its rows in an event database, which cannot be copied`,
    )
  },
} satisfies Partial<TableMethod>

const localMethod: TableMethod = {
  ...eventBacked,
  ...localMigrations,
  name: 'local',
  capabilities: new Set([
    'insert',
    'update',
    'delete',
    'primaryKey',
    'alter',
    'offline',
    'rowSecurity',
    'indexes',
    'liveQueries',
    'upsert',
    'rename',
  ]),
  mergesByKey: isMerging,
  owns: (relation) => replicationOf(relation) === 'local',
  service: (database, { events }) => events && new LocalService(database, events),
  estimateRows(context, table) {
    const [session, name] = [findParticipant(context, LocalSession), storeName(context.catalog, table)]
    const [stored, own] = [session?.tables.countOf(name), session?.writes.writesTo(name) ?? 0]
    return own === 0 ? stored : (stored ?? 0) + own
  },
  estimateBytes: async (context, table, index) =>
    index ? 0 : (findParticipant(context, LocalSession)?.tables.bytesOf(storeName(context.catalog, table)) ?? 0),
  checkModify: checkLocalChange,
  restore: localRestore,
  mover: localMover,
  checkIndex: checkLocalIndex,
  writer: (options, catalog, query) =>
    new LocalRowWriter(
      { ...options, indexes: [], unordered: [], exclusions: [] },
      storeName(catalog, options.access.descriptor),
      query,
    ),
  acceptsOption: (name) => /^(primary_key$|event_database$|dropped\.|member\.|merge\.|missing\.)/.test(name),
  draft(session, { elements, options: written, temporary }) {
    const restoresKey = pendingKey({ options: written }) === undefined && restoresDefaultKey(session, elements)
    const options = restoresKey ? [...written, 'primary_key=key'] : written
    return { elements: localElements(elements, temporary, pendingKey({ options })), options, temporary }
  },
  *define(session, table) {
    return withStore(session, withMissingValues(table, session.types))
  },
  /** The event database stays even if the transaction aborts: it may be older than the table. */
  *created(session, table) {
    checkLocalTable(table, session.types.types)
    const { tables } = requireLocal({ session })
    const name = storeName(session.catalog, table)
    yield* claimEventDatabase(session, name, table)
    yield* awaited(session, tables.open(name, isMerging(table)))
  },
  alter(session, table, action) {
    if (suspendKey(session, table, action)) return true
    if (!action.subtype!.endsWith('RowSecurity')) checkLocalAlteration(table, action)
    return settlePendingKey(session, table, action)
  },
  // A parallel pg_restore truncates each table that it has just created. The events stay.
  truncating: (_session, table) => pendingKey(table) !== undefined,
  dropping(session, table) {
    session.notice(`the events of "${table.name}" stay in the event database "${storeName(session.catalog, table)}"`)
  },
}

const continuousMethod: TableMethod = {
  ...eventBacked,
  name: 'continuous',
  capabilities: new Set(['createAs', 'alter', 'offline', 'liveQueries']),
  owns: (relation) => isContinuousView(relation) && replicationOf(relation) === 'consensus',
  readsSources: true,
  restore: continuousRestore,
  estimateRows: () => undefined,
  writer({ access }) {
    throw new DbError('wrong_object_type', `cannot change materialized view "${access.descriptor.name}"`)
  },
  *define(session, view) {
    if (view.persistence === 't') throw new DbError('feature_not_supported', 'a continuous view cannot be temporary')
    const { views } = requireLocal({ session })
    const { catalog, databaseOid } = session
    checkRights(session.rights, view.view!)
    requireAllRows(session.rights, view)
    const eventView = yield* awaited(session, views.check(databaseOid, storeName(catalog, view), view.view!, catalog))
    return { ...view, eventView }
  },
  alter(_session, view, action) {
    checkLocalAlteration(view, action)
    return false
  },
  *refresh(session, view, skipData) {
    if (view.unpopulated && !skipData) saved(session, { ...view, unpopulated: false })
    else session.notice(`"${view.name}" is a continuous view and needs no refresh`)
  },
}

function dropEventDatabase(session: CallContext, name: string): boolean {
  return suspendFor(session.running!, dropEventDatabase, () => {
    if (!session.rights.owns(session.catalog.eventDatabaseNamed(name)?.owner ?? superuser))
      throw new DbError('insufficient_privilege', `must be owner of event database ${name}`)
    session.requireWritable('lattice_drop_event_database()', undefined)
    if (session.block.outlastsCommand)
      throw new DbError('active_sql_transaction', 'lattice_drop_event_database() cannot run inside a transaction block')
    return session.database.service(LocalService).drops.drop(name)
  })
}

/** Call this after registering the consensus method, which owns all other materialized views. */
export function registerLocalTables(): void {
  registerTableMethod(localMethod)
  registerTableMethod(continuousMethod)
  sharedTableHooks.add(eventHooks)
  sessionFunction('lattice_drop_event_database', dropEventDatabase)
  sessionFunction('ulid', (session) => session.generated.keep('ulid', () => requireLocal({ session }).tables.newKey()))
}
