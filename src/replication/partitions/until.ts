/** Polling for the steps of a change that a partition's leader carries out. */
import { Backoff, sleep } from '../../io/index.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'

type Timing = Pick<Host, 'io' | 'now'>

const firstPollMs = 2
const pollMs = 20

/** Returns whether the condition held in time while the replica led. */
export async function until(
  host: Timing,
  replica: PartitionReplica,
  holds: () => boolean,
  ms: number,
): Promise<boolean> {
  const end = host.now() + ms * 1000
  for (const backoff = new Backoff(firstPollMs, pollMs); ;) {
    if (holds()) return true
    if (host.now() > end || replica.removed || replica.raft.role !== 'leader') return holds()
    await sleep(host.io.tasks, backoff.next())
  }
}
