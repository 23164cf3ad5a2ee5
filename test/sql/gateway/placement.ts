/** Arranges a simulated cluster so that one node is a gateway that holds no lease. */
import type { SimCluster } from '../../../src/testing/index.ts'

/** Node 1 leads a new cluster. */
export const gateway = 3

/** Splits at each place, a table and perhaps a primary key, and spreads the new partitions over nodes 1 and 2. */
export async function splitAround(cluster: SimCluster, places: readonly (readonly [string, ...unknown[]])[]) {
  for (const place of places) await cluster.splitAt(...place)
  for (let at = 1; at < (await cluster.partitionsOf()).length; at += 2) await cluster.transferPartition(at, 2)
  await cluster.advance('2s')
}
