/** pg_subscription, its related views, and `lattice_subscriptions`. */
import { readAllStats } from '../../../sql/catalog/privileges.ts'
import { suspendFor } from '../../../sql/execute/awaited.ts'
import type { CallContext } from '../../../sql/session/contexts.ts'
import { type Cells, define, textArray } from '../../../sql/system/views/relation.ts'
import type { Value } from '../../../sql/types/type.ts'
import { type Lsn, parseLsn, readSubscriptions, type Subscription } from './subscription-records.ts'
import { isHeld } from './subscription-service.ts'

function all(session: CallContext): Subscription[] {
  return suspendFor(session.running!, all, () => readSubscriptions(session.database.store))
}

const inDatabase = (session: CallContext): Subscription[] =>
  all(session).filter(({ database }) => database === session.databaseOid)

function lsnValue(lsn: Lsn | null | undefined): Value {
  if (typeof lsn !== 'string') return null
  return parseLsn(lsn) <= Number.MAX_SAFE_INTEGER ? Number(parseLsn(lsn)) : parseLsn(lsn)
}

export function withoutPassword(connection: string): string {
  if (/^\w+:\/\//.test(connection))
    return connection.replace(/(\/\/[^:/@]*):.*@/s, '$1@').replace(/([?&])(?:ssl)?password=[^&]*&?/g, '$1')
  return connection
    .replace(/(\w+)\s*=\s*(?:'(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)\s*/gs, (pair, name) =>
      name.endsWith('password') ? '' : pair,
    )
    .trim()
}

function statusOf(session: CallContext, subscription: Subscription): Cells {
  const { oid, name, enabled, position, changes, lastCommitMicros, error } = subscription
  const tables = Object.entries(subscription.tables).filter(([table]) => session.catalog.relation(Number(table)))
  const copied = tables.filter(([, at]) => at !== null).length
  const isCopying = copied < tables.length || position === undefined
  // An error may quote a row's values.
  const shown = session.rights.superuser ? error : error && { message: '<insufficient privilege>', hint: undefined }
  return {
    job_id: oid,
    name,
    state: !enabled ? 'disabled' : isHeld(subscription) ? 'held' : isCopying ? 'copying' : 'streaming',
    tables: tables.length,
    tables_copied: copied,
    applied_lsn: lsnValue(position),
    apply_until: lsnValue(subscription.applyUntil),
    changes,
    last_commit: lastCommitMicros,
    sqlstate: error?.sqlstate,
    error: shown?.message,
    hint: shown?.hint,
  }
}

export function defineSubscriptionViews(): void {
  const live = (name: string, rows: (session: CallContext) => Cells[]): void => define(name, rows, 'live')
  live('pg_subscription', (session) =>
    all(session).map((s) => ({
      oid: s.oid,
      subdbid: s.database,
      subname: s.name,
      subowner: s.owner,
      subenabled: s.enabled,
      subdisableonerr: s.disablesOnError === true,
      subtwophasestate: 'd',
      subconninfo: withoutPassword(s.connection),
      subslotname: s.slot,
      subsynccommit: 'on',
      subpublications: textArray(s.publications),
    })),
  )
  live('pg_subscription_rel', (session) =>
    inDatabase(session).flatMap(({ oid, tables, copy }) =>
      Object.entries(tables).map(([table, at]) => ({
        srsubid: oid,
        srrelid: Number(table),
        srsubstate: at !== null ? 'r' : copy?.table === Number(table) ? 'd' : 'i',
        srsublsn: lsnValue(at),
      })),
    ),
  )
  live('pg_stat_subscription', (session) =>
    all(session).map(({ oid, name, position }) => ({
      subid: oid,
      subname: name,
      received_lsn: lsnValue(position),
      latest_end_lsn: lsnValue(position),
    })),
  )
  live('lattice_subscriptions', (session) => {
    const { superuser, roles } = session.rights
    return superuser || roles.has(readAllStats) ? inDatabase(session).map((one) => statusOf(session, one)) : []
  })
}
