/** The controller keeps the copysets in the store, so that a restart moves no replicas, and gossips them. */
import { DbError } from '../../base/index.ts'
import { assignCopysets, copysetSize, type Membership, type NodeId } from '../../cluster/index.ts'
import type { ClusterStore } from '../../transaction/index.ts'
import { transact } from '../../transaction/transact.ts'
import { readRecord, writeRecord } from './cluster-records.ts'
import { copysetsKey, type PoolMap } from './pool-map.ts'

export async function updateCopysets(store: ClusterStore, membership: Membership, map: PoolMap): Promise<void> {
  const gossiped = map.copysets
  if (gossiped.length === 0 && membership.present.length < 2 * copysetSize) return
  // A node that is down keeps its place until it is decommissioned.
  const nodes = map.nodes().filter(({ role, state }) => role === 'storage' && state !== 'draining')
  if (JSON.stringify(assignCopysets(gossiped, nodes)) === JSON.stringify(gossiped)) return
  try {
    const sets = await transact(store, async (tx) => {
      const stored = (await readRecord<NodeId[][]>(tx, copysetsKey)) ?? []
      // After a restart, gossip may not have told of every node yet.
      const unheard = stored.flat().filter((node) => membership.get(node) === undefined)
      const next = assignCopysets(stored, [...nodes, ...unheard.map((nodeId) => ({ nodeId, locality: {} }))])
      writeRecord(tx, copysetsKey, next)
      return next
    })
    if (JSON.stringify(sets) !== JSON.stringify(gossiped)) membership.publish(copysetsKey, sets)
  } catch (error) {
    if (!(error instanceof DbError)) throw error
  }
}
