/** Five simulated nodes whose tables are split, so that no node has a replica of everything. */

import { FragmentService } from '../../../src/sql/distributed/fragment-service.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'

export async function splitCluster(setup: readonly string[], splits: readonly (readonly [string, ...unknown[]])[]) {
  const cluster = await simCluster({ nodes: 5, seed: 1 })
  for (const statement of setup) await cluster.connect(1).query(statement)
  for (const split of splits) await cluster.splitAt(...split)
  await cluster.advance('20s')
  return cluster
}

export const fragmentsOn = (cluster: SimCluster, node: number) =>
  (cluster.opened(node).database as Database).service(FragmentService).running

export const runningFragments = (cluster: SimCluster) =>
  cluster.alive.reduce((sum, node) => sum + fragmentsOn(cluster, node).size, 0)
