/** Node ids. The store records each one with its node's token, and none is ever reused. */
import { DbError } from '../../base/index.ts'
import type { ClusterStore } from '../../transaction/index.ts'
import { transact } from '../../transaction/transact.ts'
import { clusterKey, readRecord, writeRecord } from './cluster-records.ts'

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
        while (isTaken(id) || (await readRecord(tx, `node ${id}`)) !== undefined) id++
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
