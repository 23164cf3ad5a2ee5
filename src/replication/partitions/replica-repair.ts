/**
 * Self-repair of Raft replicas. A damaged replica hands its lease over, and then installs a snapshot from the new leader.
 * The snapshot replaces its rows only after it has been read in full, so the only copy is never discarded.
 */
import { logStreams, maxTimestamp, nodeLocalSpaces } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import { difference, type Integrity, intersection, type Span, visitAll } from '../../storage/index.ts'
import type { Changes } from './changes.ts'
import {
  decodeReplicaState,
  encodeReplicaState,
  putTombstone,
  replicaStateKey,
  replicaStates,
  replicatedSpans,
} from './descriptor.ts'
import type { Host, LocalNode } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'

type RepairHost = LocalNode & Pick<Host, 'full' | 'idle' | 'liveness' | 'lifecycle' | 'snapshots'>

/** How many values the byte after each mode's prefix takes. */
const subspaces = { events: 2, quorum: 4 }

const spansOf = ({ partition, state }: PartitionReplica): Span[] =>
  state.initialized ? replicatedSpans(partition) : []

/** Takes one step for each damaged replica. */
export async function repairReplicas(host: RepairHost, changes: Changes): Promise<void> {
  const { integrity } = host.engine
  const damaged = integrity?.damaged() ?? []
  const work: Promise<unknown>[] = []
  for (const replica of damaged.length > 0 ? host.replicas.values() : host.idle.due('repair')) {
    const found = damaged.find((span) => spansOf(replica).some((own) => intersection(own, span)))
    if (found !== undefined && !replica.installing) replica.damage ??= `a block of ${found.path} fails its checksum`
    if (replica.damage === undefined) continue
    host.idle.wake(replica)
    if (replica.merging || host.full) continue
    const { leader, term } = replica.raft
    const heirs = replica.voterNodes().filter((node) => node !== host.nodeId && host.liveness.hears(node))
    if (replica.serving && heirs.length > 0) {
      const to = heirs[host.io.random.below(heirs.length)]
      work.push(changes.run({ kind: 'transfer', partition: replica.partition.id, to }))
    } else if (leader !== 0 && leader !== replica.id) host.snapshots.receive(replica, { from: leader, index: 0, term })
  }
  await Promise.allSettled(work)
  if (damaged.length === 0 || host.full || !isSettled(host)) return
  const owned = [replicaStates, ...leaderlessSpans(host), ...[...host.replicas.values()].flatMap(spansOf)]
  for (const span of damaged.flatMap((one) => difference(one, owned))) await integrity!.dropDamaged(span)
  if (damaged.some((span) => intersection(span, replicaStates)) && isSettled(host))
    await rewriteStates(host, integrity!)
}

/** The node-local spaces that event stores and quorum tables have written to. */
function leaderlessSpans({ engine, log }: RepairHost): Span[] {
  return (['events', 'quorum'] as const)
    .filter((mode) => engine.applied(logStreams[mode]) + log.lastIndex(logStreams[mode]) > 0)
    .map((mode) => ({
      start: Uint8Array.of(0, 0, 0, 0, nodeLocalSpaces[mode], 0),
      end: Uint8Array.of(0, 0, 0, 0, nodeLocalSpaces[mode], subspaces[mode]),
    }))
}

function isSettled({ lifecycle: { settledTombstones }, replicas, engine, log }: RepairHost): boolean {
  const isWritten = engine.applied(logStreams.node) >= log.lastIndex(logStreams.node)
  return settledTombstones !== undefined && isWritten && [...replicas.values()].every(({ installing }) => !installing)
}

/** The records bypass the log, so that they become durable only together with the entries that they reflect. */
async function rewriteStates(host: RepairHost, integrity: Integrity): Promise<void> {
  const { engine, clock } = host
  const apply = (set: WriteSetBuilder): Promise<void> => {
    engine.apply(set.finish(clock.next()), logStreams.repair, engine.applied(logStreams.repair) + 1)
    return engine.flush()
  }
  const tombstones = new Map(host.lifecycle.settledTombstones)
  const current = new WriteSetBuilder()
  for (const [partition, replica] of tombstones) putTombstone(current, partition, replica)
  for (const { stream, state } of host.replicas.values())
    current.put(replicaStateKey(stream), encodeReplicaState(state))
  await apply(current)
  if (engine.flushed(logStreams.repair) < engine.applied(logStreams.repair)) return
  await integrity.dropDamaged(replicaStates)
  // The block may have held the deletion of a removed replica's record.
  const revived = new WriteSetBuilder()
  await visitAll(engine.cursor({ start: replicaStateKey(1), end: replicaStates.end }, maxTimestamp), (key, value) => {
    const { partition, replica } = decodeReplicaState(value)
    const stream = new DataView(key.buffer, key.byteOffset).getUint32(5)
    if (replica <= (tombstones.get(partition.id) ?? 0) && !host.log.streams().includes(stream)) revived.delete(key)
  })
  if (revived.count > 0) await apply(revived)
}
