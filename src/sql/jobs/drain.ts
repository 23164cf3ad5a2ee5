/**
 * Waits for older transactions on all reachable nodes, without queueing for a lock that would block newer ones.
 * Transactions on unreachable nodes are left to the schema fence.
 */
import { Backoff } from '../../io/index.ts'
import type { Job } from '../../jobs/index.ts'
import { accessShare, type OwnedTransaction } from '../../transaction/index.ts'
import type { SessionSlot } from '../../transaction/threads/session-slot.ts'
import type { Database } from '../session/database/database.ts'

const topic = 'drain'

/** The writers of a table and perhaps its readers, or the transactions in a database that keep one snapshot. */
type Selector = { readonly writersOf: number; readonly andReaders?: boolean } | { readonly snapshotsIn: number }

/** A transaction changes its id when it leaves a worker thread, so a node with workers names each by its start. */
function localTransactions(database: Database, selector: Selector): number[] {
  const { store, sessions, hosts, cluster } = database
  const hasWorkers = hosts !== cluster || cluster?.workers !== undefined || database.threads !== undefined
  const nameOf = (tx: Pick<OwnedTransaction, 'id' | 'startMicros'>): number => (hasWorkers ? tx.startMicros : tx.id)
  const onWorkers = [...sessions.values()].flatMap(({ onWorker, databaseOid }) =>
    onWorker !== undefined && isSelected(onWorker.slot, databaseOid, selector) ? onWorker.slot.transactionMicros : [],
  )
  if ('writersOf' in selector) {
    const writes = (tx: Pick<OwnedTransaction, 'owner'>): boolean =>
      (store.tables.modesOf(tx.owner, String(selector.writersOf)) & ~(selector.andReaders ? 0 : 1 << accessShare)) !== 0
    return [...[...store.active].filter(writes).map(nameOf), ...onWorkers]
  }
  const here = [...sessions.values()].flatMap(({ block: { tx }, databaseOid }) =>
    databaseOid === selector.snapshotsIn && tx && !tx.ended && tx.statement > 0 && tx.isolation !== 'read committed'
      ? nameOf(tx)
      : [],
  )
  return [...here, ...onWorkers]
}

function isSelected(slot: SessionSlot, databaseOid: number, selector: Selector): boolean {
  return 'writersOf' in selector
    ? slot
        .locks()
        .some(({ key, mode }) => key === String(selector.writersOf) && (selector.andReaders || mode !== accessShare))
    : databaseOid === selector.snapshotsIn && slot.keepsSnapshot
}

export function serveDrains(database: Database): void {
  database.cluster?.onBroadcast(topic, (selector: Selector) => localTransactions(database, selector))
}

/** @param isMoot ends the wait early */
export async function drainTransactions(
  database: Database,
  job: Job,
  selector: Selector,
  isMoot = (): boolean => false,
): Promise<void> {
  const list = async (): Promise<Set<unknown>> => {
    const remote = (await database.cluster?.broadcast(topic, selector))?.values() ?? []
    return new Set([localTransactions(database, selector), ...remote].flatMap((ids) => ids ?? []))
  }
  const backoff = new Backoff(5, 200)
  for (let older = [...(await list())]; older.length > 0 && !isMoot();) {
    await job.pause(backoff.next())
    const open = await list()
    older = older.filter((id) => open.has(id))
  }
}
