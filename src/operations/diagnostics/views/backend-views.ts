/** PostgreSQL's views and functions of sessions and locks, over all nodes. */
import type { CallContext } from '../../../sql/session/contexts.ts'
import { sessionFunction } from '../../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import { arrayOf } from '../../../sql/types/container/array.ts'
import { int4Oid } from '../../../sql/types/oids.ts'
import type { Value } from '../../../sql/types/type.ts'
import { type Backend, backends, type Lock, locks, type Owner } from './backend-probes.ts'
import { collect, hidden, namesOf, seesStatementsOf, timestampOf } from './cluster-view.ts'

const inetOid = 869

const allBackends = (session: CallContext): Backend[] => collect(session, backends, null).flatMap(([, all]) => all)

/** The port is -1 for a Unix domain socket. Both are NULL in an embedded database. */
function clientOf({ types }: CallContext, client: string): { client_addr: Value; client_port: Value } {
  const [, host, port] = /^(?:::ffff:(?=\d+\.))?([\da-f.:]+)(?:%\w+)?:(\d+)$/i.exec(client) ?? []
  if (host === undefined) return { client_addr: null, client_port: client === '[local]' ? -1 : null }
  return { client_addr: types.types.type(inetOid).parse(host, -1, types), client_port: Number(port) }
}

function* activity(session: CallContext): Iterable<Cells> {
  for (const backend of allBackends(session)) {
    const { pid, role, database, waitsForLock } = backend
    const who = {
      datid: database,
      pid,
      usesysid: role,
      ...namesOf(session, role, database),
      application_name: backend.application,
    }
    const state = pid === session.processId ? 'active' : backend.state
    const [wait_event_type, wait_event] = waitsForLock
      ? ['Lock', 'transactionid']
      : state === 'active'
        ? []
        : ['Client', 'ClientRead']
    if (!seesStatementsOf(session, role)) yield { ...who, query: hidden }
    else
      yield {
        ...who,
        ...clientOf(session, backend.client),
        backend_start: timestampOf(backend.startedMicros),
        xact_start: timestampOf(backend.transactionMicros),
        query_start: timestampOf(backend.queryMicros),
        state_change: timestampOf(backend.queryMicros),
        wait_event_type,
        wait_event,
        state,
        query: backend.text ?? backend.query,
        backend_type: backend.isWalsender ? 'walsender' : 'client backend',
      }
  }
}

function lockTarget(session: CallContext, { database }: Backend, { type, mode, key = '0' }: Lock): Cells {
  // As in PostgreSQL, a wait for a row shows as a wait for the transaction that has it.
  if (type === 'row') return { locktype: 'transactionid', mode: 'ShareLock' }
  if (type === 'advisory') {
    const [width, first = '0', second = '0'] = key.split(':')
    const [high, low] = width === '64' ? [BigInt(first) >> 32n, BigInt(first)] : [BigInt(first), BigInt(second)]
    const [classid, objid] = [high, low].map((half) => Number(BigInt.asUintN(32, half)))
    return { locktype: type, database, classid, objid, objsubid: width === '64' ? 1 : 2, mode }
  }
  // DDL locks other objects in the same way (ddl/object-locks.ts).
  const oid = Number.parseInt(key, 10)
  const all = session.database.catalog(database)
  const object = all.schema(oid) ?? all.type(oid) ?? all.function(oid) ?? all.role(oid) ?? all.extension(oid)
  return {
    database,
    mode,
    ...(object === undefined ? { locktype: 'relation', relation: oid } : { locktype: 'object', objid: oid }),
  }
}

function lockState(session: CallContext, withHeld: boolean) {
  const responses = collect(session, locks, withHeld).map(([, response]) => response)
  const owners = new Map<Owner | undefined, Backend>()
  if (!withHeld && responses.every((one) => one.waits.length === 0)) return { owners, waits: [], held: [] }
  for (const backend of responses.flatMap((one) => one.backends))
    owners.set(backend.pid, backend).set(backend.transaction, backend)
  owners.delete(undefined)
  const waits = responses.flatMap((one) => one.waits).filter(({ waiter }) => owners.has(waiter))
  return { owners, waits, held: responses.flatMap((one) => one.held ?? []) }
}

function* lockRows(session: CallContext): Iterable<Cells> {
  const { owners, waits, held } = lockState(session, true)
  const row = (backend: Backend, granted: boolean, target: Cells): Cells => ({
    virtualtransaction: `${backend.pid}/1`,
    pid: backend.pid,
    granted,
    fastpath: false,
    ...target,
  })
  for (const backend of new Set(owners.values()))
    if (backend.transactionMicros !== undefined)
      yield row(backend, true, {
        locktype: 'virtualxid',
        virtualxid: `${backend.pid}/1`,
        mode: 'ExclusiveLock',
        fastpath: true,
      })
  for (const lock of held) yield row(owners.get(lock.pid)!, true, lockTarget(session, owners.get(lock.pid)!, lock))
  for (const [backend, [wait]] of Map.groupBy(waits, ({ waiter }) => owners.get(waiter)!))
    yield row(backend, false, lockTarget(session, backend, wait))
}

function blockingPids(session: CallContext, pid: number): Value {
  const { owners, waits } = lockState(session, false)
  const blockers = waits.flatMap(({ waiter, blocker }) =>
    owners.get(waiter)!.pid === pid ? (owners.get(blocker)?.pid ?? []) : [],
  )
  return arrayOf(int4Oid, [...new Set(blockers)])
}

export function defineBackendViews(): void {
  define('pg_stat_activity', activity, 'live')
  define('pg_locks', lockRows, 'live')
  const visible = (session: CallContext): Backend[] =>
    allBackends(session).filter(({ role }) => seesStatementsOf(session, role))
  define(
    'pg_stat_ssl',
    (session) => visible(session).map(({ pid, tls }) => ({ pid, ssl: tls !== undefined, ...tls })),
    'live',
  )
  define(
    'pg_stat_gssapi',
    (session) => visible(session).map(({ pid }) => ({ pid, gss_authenticated: false, encrypted: false })),
    'live',
  )
  sessionFunction('pg_blocking_pids', blockingPids)
  for (const part of ['addr', 'port'] as const)
    sessionFunction(`inet_server_${part}`, (session) =>
      session.options.server === undefined ? null : clientOf(session, session.options.server)[`client_${part}`],
    )
  sessionFunction('inet_client_addr', (session) => clientOf(session, session.options.client).client_addr)
  sessionFunction('inet_client_port', (session) =>
    session.options.client === '[local]' ? null : clientOf(session, session.options.client).client_port,
  )
}
