/**
 * Which statements wait while the node has no lease on its catalog: all that use a relation, but for those that are meant to
 * go on when it is cut off, and for tables whose own partition confirms their definition. They wait as for the relation's lock, and are planned anew as after that.
 *
 * Not here: the lease (catalog-sync.ts).
 */

import { DbError, ROW, type Step } from '../../../base/index.ts'
import { accessShare, type OwnedTransaction } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { supports } from '../../catalog/table-traits.ts'
import { lockList, type Plan } from '../../plan/plan.ts'
import type { QueryContext } from '../contexts.ts'
import { commitLockPrefix } from './fence-renewal.ts'

/** The tables that each transaction has had confirmed without a lease. */
const confirmed = new WeakMap<object, Set<string>>()

/** See LockOwner. */
export function admission(session: QueryContext, table: string, mode: number): Promise<void> | undefined {
  const sync = session.database.sync!
  if (sync.isCurrent(mode === accessShare ? session.cachedSettings.maxStaleness : 0)) return undefined
  if (table.startsWith(commitLockPrefix)) return undefined
  const { catalog } = session
  const { tx } = session.block
  if (worksOffline(catalog, Number(table)) || (tx && confirmed.get(tx)?.has(table))) return undefined
  const begun = session.running !== undefined || session.procedures.running
  const relation = catalog.relation(Number(table))
  // Tables that work offline may draw the values that this node has reserved.
  if (relation?.relkind === 'S' && mode !== accessShare) return undefined
  const hasFence = relation !== undefined && ['r', 'm'].includes(relation.relkind) && relation.storage !== 0
  return (hasFence && tx ? sync.renewOrConfirm(relation) : sync.renew()).then((isConfirmed) => {
    if (isConfirmed) confirmed.set(tx!, (confirmed.get(tx!) ?? new Set<string>()).add(table))
    // A function that has begun cannot be exchanged for what it is now.
    if (begun && !catalog.sameRoutines(session.catalog))
      throw new DbError('serialization_failure', 'could not serialize access due to a change of functions or types', {
        hint: 'The transaction might succeed if retried.',
      })
  })
}

/** Calls `fixSnapshot`, but never waits if all of the plan's relations work without a majority. */
export function fixSnapshotFor(tx: OwnedTransaction, catalog: Catalog, { locks }: Plan, now: boolean): Step {
  const isOffline = locks.length > 0 && locks.every(({ key }) => worksOffline(catalog, Number(key)))
  if (!isOffline) return tx.fixSnapshot(now)
  return tx.isolation === 'read committed' ? tx.fixSnapshot(false) : ROW
}

/** Other tables that such a view reads have their own locks. */
function worksOffline(catalog: Catalog, oid: number): boolean {
  const relation = catalog.relation(oid)
  const below = relation?.relkind === 'v' ? lockList(relation.view!, catalog).locks : []
  return supports(relation, 'offline') || below.some(({ key }) => supports(catalog.relation(Number(key)), 'offline'))
}
