/** Chooses the rows beside which a cluster stores a commit's record. */
import { storageIds, storageOfKey } from '../../../base/index.ts'
import { accessShare, type ClusterTransaction, rowShare } from '../../../transaction/index.ts'
import type { TokenHome } from '../../../transaction/partitions/recovery/token-keys.ts'
import { storageEnd } from '../../../transaction/transaction.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { SqlCluster } from '../../ports/cluster.ts'

const readModes = (1 << accessShare) | (1 << rowShare)

/** Prefers the rows with the fewest regions, then replicated ones, then a user's. Undefined if nothing is written. */
export function chooseHome(cluster: SqlCluster, { overlay, store }: ClusterTransaction): TokenHome | undefined {
  const rules = cluster.spanRules()
  let best: { readonly key: Uint8Array; readonly rank: number } | undefined
  for (const storage of overlay.storages()) {
    const key = overlay.firstWritten(storage)
    if (key === undefined) continue
    const { regions, replicas } = rules.at(key)
    const rank = 4 * (regions?.length ?? 0xffff) + 2 * Number(replicas === 1) + Number(storage < storageIds.firstUser)
    if (best === undefined || rank < best.rank) best = { key, rank }
  }
  return best && store.tokens.homeOf(best.key)
}

/** Whether a record at this key stays within the regions of every table that the transaction has read or written. */
export function mayHoldRows(cluster: SqlCluster, catalog: Catalog, tx: ClusterTransaction, key: Uint8Array): boolean {
  const rules = cluster.spanRules()
  const own = rules.at(key).regions
  const allows = (storage: number): boolean => {
    const regions =
      storage === 0 || storage === storageOfKey(key) ? undefined : rules.at(storageEnd(storage - 1)).regions
    return regions === undefined || own?.every((region) => regions.includes(region)) === true
  }
  const read = tx.lockedTables.map(Number).filter((table) => (tx.modesOn(table) & readModes) !== 0)
  return [...tx.overlay.storages(), ...read.map((table) => catalog.relation(table)?.storage ?? 0)].every(allows)
}
