/** Applies the entries of partition merges on every replica, and finds replicas whose partition was merged away. */
import { WriteSetBuilder } from '../../encoding/index.ts'
import { replicasOf } from '../raft/configuration.ts'
import {
  encodeReplicaState,
  type MergeState,
  noMerge,
  type PartitionDescriptor,
  putTombstone,
  replicaStateKey,
} from './descriptor.ts'
import type { Host } from './host.ts'
import { LoadSampler } from './load-sampler.ts'
import { decodeMerge, type MergeCommit, type MergeEntry, mergeCommitOf } from './merge-entry.ts'
import type { PartitionReplica } from './partition-replica.ts'
import { overlap } from './router.ts'

/**
 * Returns a promise if the entry commits a merge whose right side has yet to replay its log after a restart.
 * The caller asks again when it resolves.
 */
export function awaitRightSide(host: Host, left: PartitionReplica, payload: Uint8Array): Promise<void> | undefined {
  const commit = mergeCommitOf(payload)
  if (commit === undefined || !isMember(left)) return undefined
  const right = host.replicas.get(left.merge.right)
  if (right !== undefined && !right.installing && right.applied >= commit.sealIndex) return undefined
  void right?.replay()
  return new Promise((done) => host.io.tasks.after(1, done))
}

/** A replica that its group has removed may still receive entries. Nobody made sure that its node has the right side. */
function isMember({ id, state }: PartitionReplica): boolean {
  return replicasOf(state.configuration).includes(id)
}

export function applyMerge(host: Host, replica: PartitionReplica, payload: Uint8Array, index: number): void {
  const entry = decodeMerge(payload)
  const set = new WriteSetBuilder()
  const right = entry.step === 'commit' && isMember(replica) ? absorb(host, replica, entry, set) : undefined
  replica.state = { ...replica.state, merge: nextState(replica.merge, entry) }
  set.put(replicaStateKey(replica.stream), encodeReplicaState(replica.state))
  host.engine.apply(set.finish(host.clock.next()), replica.stream, index)
  if (right === undefined) return
  host.learnOwn(replica)
  host.io.log.info('partition-merged', { partition: replica.partition.id, right: right.partition.id })
  // Until the merge is flushed, a restart needs the right side's log for its rows.
  host.engine.flush().then(
    () => host.forgetStream(right.stream),
    (error: unknown) => host.io.fatal('flush failed', error),
  )
}

function nextState(state: MergeState, entry: MergeEntry): MergeState {
  if (entry.step === 'begin') return { ...state, right: entry.right, rightEpoch: entry.epoch }
  if (!('epoch' in entry)) return { ...noMerge, epoch: state.epoch }
  // The epoch voids a seal that arrives after its merge was abandoned.
  if (entry.epoch !== state.epoch) return state
  return entry.step === 'seal' ? { ...state, sealed: true } : { ...state, sealed: false, epoch: state.epoch + 1 }
}

/** The right side's rows stay where they are in the engine. Only its replica ends. */
function absorb(host: Host, left: PartitionReplica, commit: MergeCommit, set: WriteSetBuilder): PartitionReplica {
  const right = host.replicas.get(left.merge.right)!
  host.clock.observe(commit.timestamp)
  host.machine.merge(left, right, commit.outcomes)
  // This node keeps the lease on the keys, so their row locks stay.
  if (left.serving) right.serving = false
  host.detach(right)
  left.state = { ...left.state, partition: commit.merged }
  left.load = new LoadSampler()
  putTombstone(set, right.partition.id, right.id)
  set.delete(replicaStateKey(right.stream))
  return right
}

/** Returns the local right side that a snapshot of `left` replaces, because the snapshot is from after their merge. */
export function absorbedBy(
  host: Host,
  left: PartitionReplica,
  span: PartitionDescriptor,
): PartitionReplica | undefined {
  const right = host.replicas.get(left.merge.right)
  return right?.state.initialized && overlap(right.partition, span) ? right : undefined
}

/**
 * Whether the replica's partition was merged away and no local replica has that merge still to apply. A partition keeps
 * its start key for life, and the generation of a key's owner only rises.
 */
export function isMergedAway(host: Host, { partition, state }: PartitionReplica): boolean {
  const owner = state.initialized ? host.router.find(partition.start)?.partition : undefined
  if (owner === undefined || owner.id === partition.id || owner.generation <= partition.generation) return false
  return ![...host.replicas.values()].some(({ merge }) => merge.right === partition.id)
}
