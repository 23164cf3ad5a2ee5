/** Counts the sequential round trips between simulated nodes that some work takes. */
import type { SimCluster } from '../../../src/testing/index.ts'
import { SimSocket } from '../../../src/testing/sim-network.ts'

const roundTripMs = 100

/** Delays each write by the same time, which counts round trips exactly. */
export async function countTrips(cluster: SimCluster, work: () => Promise<unknown>): Promise<number> {
  const { write } = SimSocket.prototype
  const queues = new Map<SimSocket, Uint8Array[]>()
  const deliver = (socket: SimSocket, count: number) => {
    for (const bytes of queues.get(socket)!.splice(0, count)) write.call(socket, bytes)
  }
  SimSocket.prototype.write = function (bytes) {
    queues.set(this, [...(queues.get(this) ?? []), bytes])
    this.io.later(roundTripMs * 500, () => deliver(this, 1))
    return true
  }
  using _instant = cluster.delay(0.001)
  const began = cluster.now
  try {
    await work()
    return Math.round((cluster.now - began) / roundTripMs)
  } finally {
    SimSocket.prototype.write = write
    for (const socket of queues.keys()) deliver(socket, Number.POSITIVE_INFINITY)
  }
}
