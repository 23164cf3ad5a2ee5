/** The probes that describe a node's sessions and locks. */
import { hideSecrets, redactStatement } from '../../../monitoring/statement-masking.ts'
import { type ProgressReport, progressOf } from '../../../sql/execute/progress.ts'
import { activityOf } from '../../../sql/session/activity.ts'
import type { Database } from '../../../sql/session/database/database.ts'
import type { ConnectOptions } from '../../../sql/session-api.ts'
import type { LockOwner } from '../../../transaction/index.ts'
import { probe } from '../probe.ts'
import { relationsByStorage } from './stored-relations.ts'

export interface Backend {
  readonly pid: number
  readonly role: number
  readonly database: number
  readonly application: string
  readonly client: string
  readonly tls?: ConnectOptions['tls']
  readonly isWalsender?: boolean
  readonly state: string
  readonly waitsForLock: boolean
  readonly startedMicros: number
  readonly transactionMicros: number | undefined
  readonly queryMicros: number
  readonly query: string
  /** The statement as PostgreSQL's views show it, if that differs from `query`. */
  readonly text?: string
  /** The name under which other nodes hold its transaction's locks. */
  readonly transaction: string | undefined
  readonly progress?: ProgressReport
}

/** A process id, or the name of a transaction of another node. */
export type Owner = number | string

export interface Lock {
  readonly type: string
  readonly mode: string
  /** Of an advisory lock or a table lock. */
  readonly key?: string
}

export interface Wait extends Lock {
  readonly waiter: Owner
  readonly blocker: Owner
  readonly relation: string | undefined
}

const modes: Record<string, readonly string[]> = {
  row: ['ForKeyShare', 'ForShare', 'ForNoKeyUpdate', 'ForUpdate'],
  relation: [
    'AccessShare',
    'RowShare',
    'RowExclusive',
    'ShareUpdateExclusive',
    'Share',
    'ShareRowExclusive',
    'Exclusive',
    'AccessExclusive',
  ].map((name) => `${name}Lock`),
  advisory: ['ShareLock', 'ExclusiveLock'],
}
const maxTextLength = 16_384

function backendsOf(database: Database): Backend[] {
  return Array.from(database.sessions.values(), (session) => {
    const { options } = session
    const { tx } = session.block
    const { state, waitsForLock, transactionMicros, text: currentText, micros } = activityOf(session)
    const [query, text] = [redactStatement(currentText), hideSecrets(currentText).slice(0, maxTextLength)]
    return {
      pid: session.processId,
      role: session.sessionRole,
      database: session.databaseOid,
      application: session.settings.get('application_name'),
      client: options.client,
      tls: options.tls,
      isWalsender: options.replication,
      state,
      waitsForLock,
      startedMicros: session.startedMicros,
      transactionMicros,
      queryMicros: micros,
      query,
      text: text === query ? undefined : text,
      transaction: tx && database.cluster && `${database.cluster.nodeId}:${tx.id}`,
      progress: progressOf(tx),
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
        const key = type === 'row' ? undefined : lock.key
        return {
          waiter: ownerOf(waiter),
          blocker: ownerOf(blocker),
          type,
          mode: modes[type][mode],
          key,
          relation: relationOf(type, lock.key),
        }
      }),
  )
}

/** The table locks and advisory locks that this node's sessions hold. */
function heldLocksOf({ store, sessions }: Database): (Lock & { readonly pid: number })[] {
  const tables = [...store.tables.held()].filter(
    ({ owner, granted }) => granted && sessions.get(owner.id)?.owner === owner,
  )
  return [
    ...tables.map(({ owner, key, mode }) => ({ pid: owner.id, type: 'relation', mode: modes.relation[mode], key })),
    ...[...sessions.values()].flatMap(({ processId: pid, advisory }) =>
      Array.from(advisory.held(), ({ key, mode }) => ({ pid, type: 'advisory', mode: modes.advisory[mode], key })),
    ),
  ]
}

export const backends = probe('sessions', backendsOf)

export const locks = probe('lock-waits', (database, withHeld: boolean | null) => ({
  backends: backendsOf(database),
  waits: waitsOf(database),
  held: withHeld ? heldLocksOf(database) : undefined,
}))
