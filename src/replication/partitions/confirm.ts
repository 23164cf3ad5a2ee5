/** Lets one partition's log depend on another's: a node confirms that it will apply a log up to an index, even after a crash. */
import { DbError } from '../../base/index.ts'
import type { CommitLog } from '../../storage/index.ts'
import type { PartitionReplica } from './partition-replica.ts'

export async function confirmApplied(log: CommitLog, replica: PartitionReplica, index: number): Promise<void> {
  await replica.appliedTo(index)
  await replica.settled()
  if (replica.removed)
    throw new DbError('object_not_in_prerequisite_state', `a replica of partition ${replica.partition.id} was removed`)
  const state = log.hardState(replica.stream)
  const commit = Math.max(state.commit, index)
  await new Promise<void>((done) => log.saveHardState(replica.stream, { ...state, commit }, done))
}
