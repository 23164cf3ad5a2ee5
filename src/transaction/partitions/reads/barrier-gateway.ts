/** The gateway's side of a read barrier (read-barrier.ts). */

import { knobs, probe, type Timestamp } from '../../../base/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import { type PartitionReplica, uncertaintyMicros } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { Misrouted } from '../misrouted.ts'
import type { Prepared } from '../partition-state.ts'
import { chooseTimestamp } from '../requests.ts'
import { barrierOperation } from '../routing.ts'
import { type BarrierRequest, type BarrierResponse, FinalSpans, serveBarrier } from './read-barrier.ts'

export interface Barrier {
  /** The snapshot for which it holds, and the node whose clock gave it. */
  readonly at: Timestamp
  readonly chosenBy: number
  readonly spans: readonly Span[]
  /** No version in the spans is uncertain. */
  readonly certain: boolean
  /** This node can read all spans. */
  readonly local: boolean
  readonly replicas: readonly (readonly [replica: PartitionReplica, spans: readonly Span[]])[]
}

export interface LatestBarrier {
  readonly at: Timestamp
  readonly final: FinalSpans
}

interface Part {
  readonly spans: readonly Span[]
  readonly leader: number
  response?: BarrierResponse
}

export async function passBarrier(transaction: ClusterTransaction, spans: readonly Span[]): Promise<Barrier> {
  const { store, current } = transaction
  if (!store.host.router.isComplete) await store.host.directory.cover(spans)
  probe('readBarrier')
  const pieces = spans.flatMap((span) => store.splitSpan(span))
  const groups = Map.groupBy(pieces, ({ start }) => store.partitionOf(start)).values()
  const parts = Array.from(groups, (own): Part => ({ spans: own, leader: store.routing.leaderOf(own[0].start) }))
  const askAll = (asked: readonly Part[], request: Omit<BarrierRequest, 'spans'>): Promise<unknown> =>
    Promise.all(asked.map(async (part) => (part.response = await ask(transaction, part, request))))
  if (store.leadsAll) current.chooseHere()
  let { at, chosenBy } = current
  if (chosenBy === 0) {
    // A sole leaseholder chooses, so that the transaction never meets an uncertain version.
    at = store.oneLeader || parts.length === 1 ? chooseTimestamp : store.clock.next()
    chosenBy = at === chooseTimestamp ? 0 : store.nodeId
    await askAll(parts, { at, uncertainTo: chosenBy === 0 ? 0 : at + uncertaintyMicros, chosenBy })
    if (chosenBy === 0 || parts.some(({ response }) => response?.uncertain)) {
      for (const { response, leader } of parts)
        if (response !== undefined && response.clock > at) [at, chosenBy] = [response.clock, leader]
      const behind = parts.filter(({ response }) => response !== undefined && response.at < at)
      await askAll(behind, { at, uncertainTo: 0, chosenBy })
    }
  } else {
    const { uncertainTo } = current
    const isHeld = ({ spans: [{ start }] }: Part): boolean => store.host.replicaFor(start) !== undefined
    await askAll(uncertainTo > at ? parts : parts.filter(isHeld), { at, uncertainTo, chosenBy })
  }
  const passed = parts.filter(({ response }) => response?.uncertain === false)
  const replicas = (await Promise.all(passed.map((part) => caughtUp(transaction, part)))).filter((r) => r !== undefined)
  const certain = passed.length === parts.length || (current.chosenBy !== 0 && current.uncertainTo <= at)
  return { at, chosenBy, spans, certain, local: replicas.length === parts.length, replicas }
}

/**
 * Makes a part of one Raft partition final here at its leaseholder's current time, for reads of the newest versions.
 * Returns undefined if that would take long.
 */
export async function passLatestBarrier(
  transaction: ClusterTransaction,
  span: Span,
): Promise<LatestBarrier | undefined> {
  probe('readBarrier')
  const part: Part = { spans: [span], leader: transaction.store.routing.leaderOf(span.start) }
  part.response = await ask(transaction, part, { at: chooseTimestamp, uncertainTo: 0, chosenBy: 0 })
  const replica = part.response && (await caughtUp(transaction, part))
  if (replica === undefined) return undefined
  const final = new FinalSpans()
  final.add(...replica)
  return { at: part.response!.at, final }
}

async function ask(
  transaction: ClusterTransaction,
  { spans, leader }: Part,
  rest: Omit<BarrierRequest, 'spans'>,
): Promise<BarrierResponse | undefined> {
  const { store } = transaction
  const request = { ...rest, spans }
  if (leader !== store.nodeId)
    return leader === 0 || !store.host.liveness.hears(leader)
      ? undefined
      : store.routing.askOnce(barrierOperation, leader, request, transaction)
  return serveBarrier(store.leaseholder, request).catch((error: unknown) =>
    error instanceof Misrouted ? undefined : Promise.reject(error),
  )
}

async function caughtUp(
  { store: { host, leaseholder } }: ClusterTransaction,
  { spans, response }: Part,
): Promise<Barrier['replicas'][number] | undefined> {
  const { partition, index, at, carrierIndex } = response!
  const replica = host.closedHere(partition)?.replica
  if (replica === undefined) return undefined
  if (replica.applied < index) await waitAtMost(host.io.tasks, knobs.barrierCatchUpMs, replica.appliedTo(index))
  if (replica.applied < index) return undefined
  const { carrier } = replica
  if (carrier !== undefined && carrier.applied < carrierIndex) {
    await waitAtMost(host.io.tasks, knobs.barrierCatchUpMs, carrier.appliedTo(carrierIndex))
    if (carrier.applied < carrierIndex) return undefined
  }
  // The leaseholder may have installed a staged prepare whose other shares this node still lacks (early-install.ts).
  for (const span of spans)
    for (let one: Prepared | undefined; (one = leaseholder.followers.blockingSpan(span, at)) !== undefined;) {
      probe('barrierWaitsForPrepare')
      const isDecided = one.ready().then(() => true)
      if (!(await waitAtMost(host.io.tasks, knobs.barrierCatchUpMs, isDecided))) return undefined
    }
  return [replica, spans]
}
