/** Access to the replicas of a simulated cluster. */
import type { SimCluster } from '../../../src/testing/index.ts'

export const storeOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.store

/** Returns a node's replica of the partition at a position in key order. */
export function replicaOf(cluster: SimCluster, node: number, position = 0) {
  const replicas = [...storeOf(cluster, node).host.replicas.values()]
  return replicas.sort((a, b) => Buffer.compare(a.partition.start, b.partition.start))[position]
}

/** Keeps a node from applying entries, as a write stall does. Returns the function that ends the stall. */
export function stallApplying(cluster: SimCluster, node: number): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  const engine = Object.defineProperties(storeOf(cluster, node).host.engine, {
    stalled: { value: true, writable: true },
    unstalled: { value: () => promise },
  })
  return () => {
    Object.assign(engine, { stalled: false })
    resolve()
  }
}

/** Lets simulated time pass until a node's internal work has ended. */
export async function finish<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
  let hasEnded = false
  void Promise.allSettled([work]).then(() => (hasEnded = true))
  await cluster.until(() => hasEnded)
  return work
}
