/**
 * The authoritative copy of each token ring, in the transactional store, which gives epochs a single order. Requests use
 * the copy in each node's replica, so they need no Raft majority.
 *
 *   storage id 8 │ ring id  →  the ring as JSON
 */
import { DbError, ROW, storageIds, WAIT } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import { Ring, type RingState, ringIdBytes } from '../../replication/quorum/index.ts'
import { LockOwner } from '../lock-table.ts'
import type { TransactionStore } from '../store.ts'

/**
 * Reads a ring and stores what `change` returns, atomically. Returns the resulting ring. Throws connection_failure.
 * @param change returns undefined to keep the stored ring, which must then exist
 */
export async function updateRing(
  store: TransactionStore,
  replicas: number,
  change: (stored: Ring | undefined) => RingState | undefined,
): Promise<Ring> {
  const key = Uint8Array.of(0, 0, 0, storageIds.rings, ...ringIdBytes(replicas))
  for (;;) {
    const tx = store.begin(new LockOwner(0), 'serializable')
    try {
      tx.startStatement()
      let step = tx.get(key)
      for (; step === WAIT; step = tx.get(key)) await tx.blocker!.ready()
      const { slab, valueStart, valueEnd } = tx.found
      const stored = step === ROW ? Ring.decode(copyOf(slab.bytes, valueStart, valueEnd)) : undefined
      const state = change(stored)
      if (state === undefined) return stored!
      const ring = new Ring(state)
      tx.put(key, ring.encode())
      while (tx.commit() === WAIT) await tx.blocker!.ready()
      return ring
    } catch (error) {
      if (!(error instanceof DbError) || error.code !== 'serialization_failure') throw error
    } finally {
      if (!tx.ended && !tx.committing) tx.rollback()
    }
  }
}
