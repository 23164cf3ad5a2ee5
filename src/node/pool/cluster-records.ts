/** The records that a cluster keeps about its nodes in the replicated store, as JSON under a name. */
import { storageIds } from '../../base/index.ts'
import { storageKey } from '../../cluster/index.ts'
import type { Transaction } from '../../transaction/index.ts'
import { readForUpdate } from '../../transaction/transact.ts'

export function clusterKey(name: string): Uint8Array {
  return storageKey(storageIds.cluster, Buffer.from(name))
}

/** Locks the record and returns its newest value. */
export async function readRecord<T>(tx: Transaction, name: string): Promise<T | undefined> {
  const bytes = await readForUpdate(tx, clusterKey(name))
  return bytes && JSON.parse(Buffer.from(bytes).toString())
}

export function writeRecord(tx: Transaction, name: string, value: unknown): void {
  tx.put(clusterKey(name), Buffer.from(JSON.stringify(value)))
}
