/** Opens a node's quorum replica and connects it to the transactional store and the cluster. */
import { changeHorizon } from '../../backup/index.ts'
import { DbError, type Timestamp } from '../../base/index.ts'
import type { SqlQuorum } from '../../database/index.ts'
import { type Io, PeriodicTask } from '../../io/index.ts'
import { firstRing, QuorumNode, type QuorumSettings, Ring } from '../../replication/quorum/index.ts'
import { outboxHorizon, QuorumOutbox, type TransactionStore, updateRing } from '../../transaction/index.ts'
import type { OpenedStore } from '../store/store.ts'
import type { OpenedCluster } from './cluster.ts'
import { RingController } from './ring-controller.ts'

export interface QuorumConfig extends QuorumSettings {
  /** This node's share of the ring, relative to the others. Default 1. */
  readonly capacity?: number
}

export interface OpenedQuorum extends SqlQuorum {
  /** Stores the rings that a standby adopted without a commit. */
  storeRings(): Promise<void>
  close(): Promise<void>
}

/** A standalone node becomes node 1 if it is converted to a cluster, and keeps its ranges. */
const standaloneId = 1
/** Longer than a lease, so that a short stall of either node delays requests instead of failing them. */
const downAfterMicros = 2_000_000

export async function openQuorum(
  io: Io,
  opened: OpenedStore,
  config: QuorumConfig = {},
  cluster?: OpenedCluster,
): Promise<OpenedQuorum> {
  const { store, engine, log } = opened
  const network = cluster && {
    transport: cluster.transport,
    isUp: (id: number) => cluster.host.liveness.hears(id, downAfterMicros),
    isClockVerified: () => cluster.host.clockGuard.trusted,
    roundTripMs: (id: number) => cluster.membership.roundTripMs(id),
  }
  const self = cluster?.host.nodeId ?? standaloneId
  const node = await QuorumNode.open({ ...config, io, self, engine, log, network, horizon: () => sealHorizon(store) })
  const controller = cluster && new RingController(cluster, node, config.capacity)
  const newRing = (replicas: number) =>
    firstRing(replicas, controller?.ringNodes([]) ?? [{ id: standaloneId, weight: 1, locality: {} }])
  const storeRing = (replicas: number) =>
    updateRing(store, replicas, (stored) =>
      stored ? undefined : (node.replica.ring(replicas)?.state ?? newRing(replicas)),
    )
  const loadRing = async (replicas: number): Promise<Ring> => {
    if (node.replica.ring(replicas) === undefined)
      await node.replica.adopt(
        store.standby && cluster === undefined ? new Ring(newRing(replicas)) : await storeRing(replicas),
      )
    return node.replica.ring(replicas)!
  }
  const storeRings = async (): Promise<void> => {
    for (const replicas of [...node.replica.keyspaces.keys()]) await storeRing(replicas)
  }
  const outbox = new QuorumOutbox(store, node, loadRing)
  const leads = (): boolean => controller?.leads ?? !store.standby
  const loops = [
    new PeriodicTask(io, 'token ring control', 1_000, async () => {
      if (!leads()) return
      // The first node of a standby cluster has its rings from the restore.
      if (store.standby) await storeRings()
      await controller?.run()
    }),
    new PeriodicTask(
      io,
      'quorum outbox recovery',
      5_000,
      async () => void (leads() && !store.standby && (await outbox.recover(leads))),
    ),
  ]
  node.onActive = () => {
    for (const loop of loops) loop.wake()
  }
  const close = async (): Promise<void> => {
    const stopped = loops.map((loop) => loop.stop())
    await node.close()
    // In a cluster these may be waiting for a majority, and end with the transport.
    if (cluster === undefined) await Promise.all(stopped)
  }
  return { node, outbox, loadRing, storeRings, close }
}

/** Replicas keep the tombstones that an outbox entry may still need or that an archive has not read. */
async function sealHorizon(store: TransactionStore): Promise<Timestamp | undefined> {
  // A standby may yet receive writes of any age.
  if (store.standby) return undefined
  try {
    const [outbox, archived] = await Promise.all([outboxHorizon(store), changeHorizon(store)])
    return outbox && Math.min(outbox, archived)
  } catch (error) {
    if (error instanceof DbError) return undefined
    throw error
  }
}
