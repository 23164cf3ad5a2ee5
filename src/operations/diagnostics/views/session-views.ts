/** The sessions and lock waits of all nodes, and `lattice_cancel_backend()`. */

import { redactStatement } from '../../../monitoring/statement-masking.ts'
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import { suspendFor } from '../../../sql/execute/awaited.ts'
import type { CallContext, PreparedStatements } from '../../../sql/session/contexts.ts'
import type { Database } from '../../../sql/session/database/database.ts'
import { requireSignal } from '../../../sql/session/signals.ts'
import { sessionFunction } from '../../../sql/system/functions/session-functions.ts'
import { stateOf, tableModes } from '../../../sql/system/views/activity.ts'
import { type Cells, define } from '../../../sql/system/views/relation.ts'
import type { LockOwner } from '../../../transaction/index.ts'
import { askNode, probe } from '../probe.ts'
import { collect, hidden, namesOf, readsAllStats, seesStatementsOf, timestampOf } from './cluster-view.ts'
import { relationsByStorage } from './stored-relations.ts'

interface Backend {
  readonly pid: number
  readonly role: number
  readonly database: number
  readonly application: string
  readonly client: string
  readonly state: string
  readonly waitsForLock: boolean
  readonly startedMicros: number
  readonly transactionMicros: number | undefined
  readonly queryMicros: number
  readonly query: string
  /** The name under which other nodes hold its transaction's locks. */
  readonly transaction: string | undefined
}

/** A process id, or the name of a transaction of another node. */
type Owner = number | string

interface Wait {
  readonly waiter: Owner
  readonly blocker: Owner
  readonly type: string
  readonly mode: string
  readonly relation: string | undefined
}

const modes: Record<string, readonly string[]> = {
  row: ['ForKeyShare', 'ForShare', 'ForNoKeyUpdate', 'ForUpdate'],
  relation: tableModes,
  advisory: ['ShareLock', 'ExclusiveLock'],
}

function backendsOf(database: Database): Backend[] {
  return Array.from(database.sessions.values(), (session) => {
    const { owner, tx, options } = session
    const waitsForLock = owner.waiting !== undefined || owner.remote?.forLock === true
    return {
      pid: session.processId,
      role: session.sessionRole,
      database: session.databaseOid,
      application: session.settings.get('application_name'),
      client: options.client,
      state: stateOf(
        session,
        waitsForLock || owner.remote !== undefined || (tx !== undefined && session.block === 'none'),
      ),
      waitsForLock,
      startedMicros: session.startedMicros,
      transactionMicros: tx?.startMicros,
      queryMicros: session.stateMicros,
      query: redactStatement(session.currentText),
      transaction: tx && database.cluster && `${database.cluster.nodeId}:${tx.id}`,
    }
  })
}

function waitsOf(database: Database): Wait[] {
  const { store, cluster, sessions } = database
  const source = cluster?.store.waitSource()
  const ownerOf = (owner: LockOwner): Owner =>
    sessions.get(owner.id)?.owner === owner ? owner.id : (source?.nameOf(owner) ?? owner.id)
  const relations = relationsByStorage(database)
  const relationOf = (type: string, key: string): string | undefined => {
    if (type === 'row') return relations.ofKey(Buffer.from(key, 'latin1'))
    return type === 'relation' ? relations.ofOid(Number.parseInt(key, 10)) : undefined
  }
  return Object.entries({ row: store.rows, relation: store.tables, advisory: store.advisory }).flatMap(
    ([type, table]) =>
      Array.from(table.waits(), ([waiter, blocker]) => {
        const { mode, lock } = waiter.waiting!
        const relation = relationOf(type, lock.key)
        return { waiter: ownerOf(waiter), blocker: ownerOf(blocker), type, mode: modes[type][mode], relation }
      }),
  )
}

const backends = probe('sessions', backendsOf)
const locks = probe('lock-waits', (database) => ({ backends: backendsOf(database), waits: waitsOf(database) }))

const roleOfBackend = probe('backend-role', ({ sessions }, pid: number) => sessions.get(pid)?.sessionRole ?? null)
const cancel = probe('cancel', ({ sessions }, { pid, role }: { pid: number; role: number }) => {
  const target = sessions.get(pid)
  if (target?.sessionRole !== role) return false
  target.cancel()
  return true
})

function* activityRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, all] of collect(session, backends, null, bounds))
    for (const backend of all) {
      const { pid, role, database, application, state } = backend
      const who = { node_id, pid, ...namesOf(session, role, database), application_name: application }
      if (!seesStatementsOf(session, role)) yield { ...who, query: hidden }
      else
        yield {
          ...who,
          client: backend.client || null,
          state,
          wait_event_type: backend.waitsForLock ? 'Lock' : state === 'active' ? null : 'Client',
          backend_start: timestampOf(backend.startedMicros),
          xact_start: timestampOf(backend.transactionMicros),
          query_start: timestampOf(backend.queryMicros),
          query: backend.query,
        }
    }
}

function* lockRows(session: CallContext): Iterable<Cells> {
  const responses = collect(session, locks, null)
  const owners = new Map<Owner | undefined, Cells>()
  for (const [node_id, response] of responses)
    for (const { pid, role, database, transaction, query, state, queryMicros } of response.backends) {
      const shown = seesStatementsOf(session, role)
        ? { query, state, query_start: timestampOf(queryMicros) }
        : undefined
      const cells = { node_id, pid, ...namesOf(session, role, database), query: hidden, ...shown }
      owners.set(pid, cells).set(transaction, cells)
    }
  for (const [, { waits }] of responses)
    for (const { waiter, blocker, type, mode, relation = null } of waits) {
      const blocking = Object.entries(owners.get(blocker) ?? {}).map(([name, value]) => [`blocking_${name}`, value])
      const isVisible = readsAllStats(session) || owners.get(waiter)?.datname === session.databaseName
      yield {
        ...owners.get(waiter),
        locktype: type,
        mode,
        relation: isVisible ? relation : null,
        ...Object.fromEntries(blocking),
      }
    }
}

function cancelBackend(session: CallContext & PreparedStatements, node: number, pid: number): boolean {
  session.repetition.forbid()
  const { database } = session
  const cancelled = suspendFor(session.running!, cancelBackend, async () => {
    const role = await askNode(database, node, roleOfBackend, pid)
    if (role === null) return false
    requireSignal(session, role, 'cancel')
    return askNode(database, node, cancel, { pid, role })
  })
  if (!cancelled) session.notice(`PID ${pid} is not a backend process of node ${node}`, 'WARNING')
  return cancelled
}

export function defineSessionViews(): void {
  define('lattice_cluster_activity', activityRows, 'live', ['node_id'])
  define('lattice_lock_waits', lockRows, 'live')
  sessionFunction('lattice_cancel_backend', cancelBackend)
}
