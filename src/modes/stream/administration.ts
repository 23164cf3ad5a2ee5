/** The `lattice_*` views and functions of stream tables. They describe the whole peer, on any of its nodes. */

import { DbError } from '../../base/index.ts'
import { entryOf, originsOf, peerIdText, type Vector } from '../../replication/stream/index.ts'
import { readsAllStats } from '../../sql/catalog/privileges.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import type { StreamStatus } from '../../sql/ports/stream.ts'
import type { CallContext, TransactionAccess, Waiting } from '../../sql/session/contexts.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import { listConflicts, resolveConflict } from './conflicts.ts'
import { readQuarantine } from './quarantine.ts'
import type { StreamService } from './stream-service.ts'
import { streamSession } from './stream-session.ts'
import { conflictPolicy, streamTables } from './stream-table.ts'

const timeOf = (micros: number): number | null => (micros > 0 ? micros - microsTo2000 : null)

/** Suspends the statement for an operation of the replicator. */
function ask<T>(
  session: TransactionAccess & Waiting,
  site: object,
  call: (service: StreamService, timeoutMs: number) => Promise<T>,
): T {
  const stream = streamSession(session)
  if (!stream.service.inUse)
    throw new DbError('object_not_in_prerequisite_state', 'this database has no broker and no stream table', {
      hint: 'Start it with --broker URL, or pass the option broker to open().',
    })
  return suspendFor(session.running!, site, () => stream.cancellable(call(stream.service, stream.timeoutMs)))
}

function statusOf(session: TransactionAccess & Waiting, site: object): StreamStatus {
  if (!streamSession(session).service.inUse) return { peers: [], tables: [], logBytes: 0 }
  return ask(session, site, (service) => service.call('status', undefined))
}

function peers(session: CallContext): Cells[] {
  return statusOf(session, peers).peers.map((peer) => ({
    id: peer.id,
    name: peer.name,
    self: peer.self,
    state: peer.state,
    last_seen: timeOf(peer.seenAt),
    applied: timeOf(peer.applied),
    acknowledged: timeOf(peer.acknowledged),
    lag_seconds: peer.lagMicros / 1e6,
    problem: readsAllStats(session) ? peer.problem : null,
  }))
}

/** A problem may quote a row's values. */
function tables(session: CallContext): Cells[] {
  const own = new Map([...streamTables(session.catalog).values()].map((table) => [table.streamName, table]))
  return statusOf(session, tables).tables.flatMap(({ name, state, problem }): Cells[] => {
    const table = own.get(name)
    if (table === undefined) return state === 'missing' && readsAllStats(session) ? [{ stream_name: name, state }] : []
    const shown = session.rights.owns(table.owner) ? problem : null
    return [
      {
        relid: table.oid,
        relname: table.name,
        stream_name: name,
        conflict: conflictPolicy(table),
        state,
        problem: shown,
      },
    ]
  })
}

function quarantine(session: CallContext): Cells[] {
  if (!session.rights.superuser) return []
  return suspendFor(session.running!, quarantine, () => readQuarantine(session.database.store)).map((message) => ({
    topic: message.topic,
    broker_offset: message.offset < 0 ? null : message.offset,
    received: timeOf(message.receivedMicros),
    reason: message.reason,
    size: message.size,
    first_bytes: Buffer.from(message.start, 'base64'),
  }))
}

function position(session: TransactionAccess & Waiting): string {
  const vector = ask(session, position, (service) => service.call('position', undefined))
  return originsOf(vector)
    .sort((a, b) => a - b)
    .map((id) => `${peerIdText(id)}:${entryOf(vector, id)}`)
    .join()
}

function parsePosition(token: string): Vector {
  if (!/^[0-9a-f]{12}:\d{1,16}(,[0-9a-f]{12}:\d{1,16})*$/.test(token))
    throw new DbError('invalid_parameter_value', 'invalid position token', {
      hint: 'Pass the result of lattice_stream_position().',
    })
  return token.split(',').flatMap((entry) => [Number.parseInt(entry.slice(0, 12), 16), Number(entry.slice(13))])
}

function waitFor(session: CallContext, token: string): boolean {
  const vector = parsePosition(token)
  if (session.block.tx?.isolation !== 'read committed')
    throw new DbError(
      'active_sql_transaction',
      'lattice_stream_wait() cannot advance the snapshot of this transaction',
      {
        hint: 'Call it before BEGIN, or under READ COMMITTED.',
      },
    )
  // Another role's paused table must not fail the wait.
  const { rights, catalog } = session
  const tables = rights.superuser
    ? undefined
    : [...streamTables(catalog).values()].filter((table) => rights.touches(table)).map((table) => table.streamName!)
  ask(session, waitFor, (service, timeoutMs) => service.call('waitFor', { vector, tables, timeoutMs }))
  return true
}

function adminFunction<T>(
  name: string,
  call: (service: StreamService, timeoutMs: number, argument: string) => Promise<T>,
): void {
  sessionFunction(name, (session, argument: string) => {
    if (!session.rights.superuser) throw new DbError('insufficient_privilege', `must be superuser to call ${name}()`)
    return ask(session, call, (service, timeoutMs) => call(service, timeoutMs, argument))
  })
}

export function registerAdministration(): void {
  define('lattice_peers', peers, 'live')
  define('lattice_stream_tables', tables, 'live')
  define('lattice_conflicts', listConflicts, 'live')
  define('lattice_quarantine', quarantine, 'live')
  sessionFunction('lattice_resolve_conflict', resolveConflict)
  sessionFunction('lattice_stream_position', position)
  sessionFunction('lattice_stream_wait', waitFor)
  adminFunction('lattice_stream_check', (service) => service.call('check', undefined))
  adminFunction('lattice_stream_remove', (service, _timeoutMs, name) => service.call('remove', name))
  adminFunction('lattice_stream_leave', (service, timeoutMs) => service.call('leave', timeoutMs))
  adminFunction('lattice_stream_join', (service) => service.call('rejoin', undefined))
}
