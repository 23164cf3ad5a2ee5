/** The functions on transaction ids and snapshots, and the service behind them. */

import { DbError, WAIT } from '../../../base/index.ts'
import { type OpenId, OpenIds } from '../../../transaction/open-ids.ts'
import { requireFinalRun } from '../../execute/speculation.ts'
import { TransactionId, transactionIdOf } from '../../execute/transaction-id.ts'
import { registerCode, registerSetCode } from '../../functions/registry.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import type { Database } from '../../session/database/database.ts'
import type { DatabaseService } from '../../session/modules.ts'
import { lsnAfter } from '../../types/commit-lsn.ts'
import { parseSnapshot } from '../../types/snapshot.ts'
import { sessionFunction } from './session-functions.ts'

const topic = 'transaction id'
/** Deadline: for a node's response about one of its transactions. */
const inquiryMs = 1000

export function transactionIdService({ store, cluster }: Database): DatabaseService {
  const registry = new OpenIds(store, cluster?.nodeId ?? 0, async (entry) => {
    const isUp = cluster!.otherNodes().some(({ nodeId, up }) => nodeId === entry.node && up)
    return isUp && (await cluster!.askNode(entry.node, topic, entry, inquiryMs)) === true
  })
  cluster?.onBroadcast(topic, (entry: OpenId) => registry.isOpen(entry))
  return { participant: (session) => new TransactionId(session, registry) }
}

function currentId(session: WorkerContext): number {
  return transactionIdOf(session).get(session.running!)
}

/** As in PostgreSQL, a transaction that has written or locked a row counts as having an id. */
function hasId(session: WorkerContext): boolean {
  const { block, participants } = session
  return (
    transactionIdOf(session).isAssigned ||
    block.open().hasWritten ||
    participants.active.some((p) => p.savepoint() !== 0)
  )
}

/** Returns the statement's snapshot timestamp. May suspend the expression. */
function fixedSnapshot(session: WorkerContext): number {
  const [x, tx] = [session.running!, session.block.open()]
  requireFinalRun(tx)
  if (tx.fixSnapshot(true) !== WAIT) return tx.snapshot
  x.blocker = tx.blocker
  return x.suspend(WAIT)
}

function currentSnapshot(session: WorkerContext): string {
  const tx = session.transaction()
  if (tx.store.standby)
    throw new DbError('feature_not_supported', 'snapshot functions are not supported on a standby', {
      hint: 'Ask the primary, which knows its open transactions.',
    })
  fixedSnapshot(session)
  return transactionIdOf(session).snapshot(session.running!)
}

function isVisible(id: number | bigint, snapshot: string): boolean {
  const { xmax, open } = parseSnapshot(snapshot)
  return id >= 0 && id < xmax && !open.includes(id)
}

/** Monitors ask for the age of `datfrozenxid` and its like, which are at most 3. Nothing ages towards a freeze. */
function age(xid: number): number {
  if (xid <= 3) return 0
  throw new DbError('feature_not_supported', 'the age of a transaction id is not supported', {
    hint: 'Ids are not consecutive. Compare xmin with pg_current_xact_id()::xid, or order rows by a timestamp column.',
  })
}

export function registerTransactionFunctions(): void {
  sessionFunction('pg_current_xact_id', currentId)
  sessionFunction('pg_current_xact_id_if_assigned', (session) => (hasId(session) ? currentId(session) : null))
  sessionFunction('pg_current_snapshot', currentSnapshot)
  sessionFunction('pg_export_snapshot', (session) => lsnAfter(fixedSnapshot(session)))
  registerCode('pg_snapshot_xmin', () => (snapshot: string) => parseSnapshot(snapshot).xmin)
  registerCode('pg_snapshot_xmax', () => (snapshot: string) => parseSnapshot(snapshot).xmax)
  registerSetCode('pg_snapshot_xip', () => (snapshot: string) => parseSnapshot(snapshot).open)
  registerCode('pg_visible_in_snapshot', () => isVisible)
  for (const source of ['xid_age', 'mxid_age']) registerCode(source, () => age)
}
