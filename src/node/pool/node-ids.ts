/** Node ids. The store records each one with its node's token, and none is ever reused. */
import { DbError } from '../../base/index.ts'
import { type Member, processSlots, slotOfNode } from '../../cluster/index.ts'
import type { ClusterStore } from '../../transaction/index.ts'
import { transact } from '../../transaction/transact.ts'
import { clusterKey, readRecord, writeRecord } from './cluster-records.ts'

/** A replica's id holds its node's in 21 bits. */
export const maxNodeId = 2 ** 21 - 1

/** Returns a test for the ids that a node has had, or whose process ids a member uses. */
export function takenIds(members: readonly Member[]): (node: number) => boolean {
  const ids = new Set(members.map(({ nodeId }) => nodeId))
  const slots = new Set(members.flatMap(({ nodeId, state }) => (state === 'left' ? [] : slotOfNode(nodeId))))
  return (node) => ids.has(node) || slots.has(slotOfNode(node))
}

/** Returns the token's node id. A new token gets the first free id from `least` on that is not known to be taken. */
export async function bookNode(
  store: ClusterStore,
  token: string,
  least: number,
  isTaken: (node: number) => boolean = () => false,
): Promise<number> {
  for (;;) {
    try {
      return await transact(store, async (tx) => {
        const known = await readRecord<number>(tx, `token ${token}`)
        if (known !== undefined) return known
        let id = least
        while (id <= maxNodeId && (isTaken(id) || (await readRecord(tx, `node ${id}`)) !== undefined)) id++
        if (id > maxNodeId)
          throw new DbError('program_limit_exceeded', `no node id from ${least} to ${maxNodeId} is free`, {
            hint: `Ask for a lower id. A cluster has at most ${processSlots} members, so decommission those that are gone.`,
          })
        writeRecord(tx, `token ${token}`, id)
        writeRecord(tx, `node ${id}`, id)
        return id
      })
    } catch (error) {
      if (!(error instanceof DbError) || !error.retryable) throw error
    }
  }
}

/** All that have ever joined: also those that gossip has not told of yet. */
export async function bookedNodes(store: ClusterStore): Promise<number[]> {
  const nodes: number[] = []
  const span = { start: clusterKey('node '), end: clusterKey('node!') }
  await store.scan(span, (_key, value) => nodes.push(Number(Buffer.from(value).toString())))
  return nodes
}
