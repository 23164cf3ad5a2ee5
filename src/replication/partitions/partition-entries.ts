/** Applies the log entries that change a partition itself: configurations, splits and merges. The machine applies all others. */

import { microtask, probe } from '../../base/index.ts'
import { decode, ownBlock, struct, u8, u32 } from '../../encoding/codec.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import { sleep } from '../../io/index.ts'
import { decodeConfiguration, replicasOf } from '../raft/index.ts'
import {
  encodeReplicaState,
  entryOfReplica,
  type MergeState,
  noMerge,
  putTombstone,
  replicaStateKey,
} from './descriptor.ts'
import type { Host, LocalNode } from './host.ts'
import { decodeMerge, type MergeCommit, type MergeEntry, mergeCommitOf } from './merge-entry.ts'
import type { PartitionReplica } from './partition-replica.ts'
import { birthState } from './replica-lifecycle.ts'

/** `id` is that of the right side, which starts at `key`. */
export const splitEntry = struct({ kind: u8, generation: u32, id: u32, key: ownBlock })
const emptyWriteSet = new Uint8Array(12)

type EntryHost = LocalNode & Pick<Host, 'lifecycle' | 'routes'>

export class PartitionEntries {
  readonly #host: EntryHost

  constructor(host: EntryHost) {
    this.#host = host
  }

  applyNothing(replica: PartitionReplica, index: number): void {
    this.#host.engine.apply(emptyWriteSet, replica.stream, index)
  }

  applyConfiguration(replica: PartitionReplica, payload: Uint8Array, index: number): void {
    const configuration = decodeConfiguration(payload)
    replica.state = { ...replica.state, configuration }
    this.#applyState(replica, index)
    replica.forgetLease()
    // The route tells removed replicas, so it must carry this entry's index.
    microtask(() => {
      if (!replica.removed && !this.#host.io.dead) this.#host.routes.update(replica)
    })
    // After a snapshot, a replica may apply configurations from before the entry that added it.
    const after = index > entryOfReplica(replica.id)
    if (after && !isMember(replica)) this.#host.lifecycle.removeSoon(replica)
  }

  /** Stores the replica's state, with the other writes of its entry. */
  #applyState(replica: PartitionReplica, index: number, set = new WriteSetBuilder()): void {
    set.put(replicaStateKey(replica.stream), encodeReplicaState(replica.state))
    this.#host.engine.apply(set.finish(this.#host.clock.next()), replica.stream, index)
  }

  /** Returns the id of the right side, or undefined if the entry is stale. */
  applySplit(left: PartitionReplica, payload: Uint8Array, index: number): number | undefined {
    const { generation, id, key } = decode(splitEntry, payload)
    const { partition, configuration } = left.state
    if (generation !== partition.generation) {
      this.applyNothing(left, index)
      return undefined
    }
    const rightPartition = { id, start: key, end: partition.end, generation: generation + 1 }
    const right = birthState(rightPartition, this.#host.nodeId, configuration)
    left.state = { ...left.state, partition: { ...partition, end: key, generation: generation + 1 } }
    left.load = left.newLoadSampler()
    // The right side's log records follow this one, so a restart that finds them knows that the split is committed.
    const { term, vote, commit } = this.#host.log.hardState(left.stream)
    this.#host.log.saveHardState(left.stream, { term, vote, commit: Math.max(commit, index) }, undefined)
    probe('partitionSplit')
    const exists = this.#host.lifecycle.isKnown(id, right.replica)
    const set = new WriteSetBuilder()
    if (!exists) set.put(replicaStateKey(id), encodeReplicaState(right))
    this.#applyState(left, index, set)
    if (exists) this.#host.machine.split(left, undefined)
    else this.#host.lifecycle.createRightSide(left, id, right)
    this.#host.routes.update(left)
    return id
  }

  /**
   * Returns a promise if the entry commits a merge whose right side has yet to replay its log after a restart.
   * The caller asks again when it resolves.
   */
  awaitRightSide(left: PartitionReplica, payload: Uint8Array): Promise<void> | undefined {
    const commit = mergeCommitOf(payload)
    if (commit === undefined || !isMember(left)) return undefined
    const right = this.#host.replicas.get(left.merge.right)
    if (right !== undefined && !right.installing && right.applied >= commit.sealIndex) return undefined
    void right?.replay()
    return sleep(this.#host.io.tasks, 1)
  }

  applyMerge(replica: PartitionReplica, payload: Uint8Array, index: number): void {
    const entry = decodeMerge(payload)
    const set = new WriteSetBuilder()
    const right = entry.step === 'commit' && isMember(replica) ? this.#absorb(replica, entry, set) : undefined
    replica.state = { ...replica.state, merge: nextState(replica.merge, entry) }
    this.#applyState(replica, index, set)
    if (right === undefined) return
    this.#host.routes.update(replica)
    probe('partitionsMerged')
    this.#host.io.log.info('partition-merged', { partition: replica.partition.id, right: right.partition.id })
    // Until the merge is flushed, a restart needs the right side's log for its rows.
    this.#host.engine.flush().then(
      () => this.#host.lifecycle.forgetStream(right.stream),
      (error: unknown) => this.#host.io.fatal('flush failed', error),
    )
  }

  /** The right side's rows stay where they are in the engine. Only its replica ends. */
  #absorb(left: PartitionReplica, commit: MergeCommit, set: WriteSetBuilder): PartitionReplica {
    const right = this.#host.replicas.get(left.merge.right)!
    this.#host.clock.observe(commit.timestamp)
    this.#host.machine.merge(left, right, commit.outcomes)
    // This node keeps the lease on the keys, so their row locks stay.
    if (left.serving) right.serving = false
    this.#host.lifecycle.detach(right)
    left.state = { ...left.state, partition: commit.merged }
    left.load = left.newLoadSampler()
    putTombstone(set, right.partition.id, right.id)
    set.delete(replicaStateKey(right.stream))
    return right
  }
}

/** A replica that its group has removed may still receive entries. Nobody made sure that its node has the right side. */
function isMember({ id, state }: PartitionReplica): boolean {
  return replicasOf(state.configuration).includes(id)
}

function nextState(state: MergeState, entry: MergeEntry): MergeState {
  if (entry.step === 'begin') return { ...state, right: entry.right, rightEpoch: entry.epoch }
  if (!('epoch' in entry)) return { ...noMerge, epoch: state.epoch }
  // The epoch voids a seal that arrives after its merge was abandoned.
  if (entry.epoch !== state.epoch) return state
  return entry.step === 'seal' ? { ...state, sealed: true } : { ...state, sealed: false, epoch: state.epoch + 1 }
}
