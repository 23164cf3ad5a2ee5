/** Bugs of shared logs. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const plant = guardedBy('test/sim/shared-logs.test.ts')
const inFolder =
  (folder: string) =>
  (name: string, find: string, replace: string): Edit => ({ file: `${folder}/${name}.ts`, find, replace })
const replication = inFolder('replication/partitions')
const transaction = inFolder('transaction/partitions')
const recovery = inFolder('node/recovery')

export const sharedLogPlants: readonly Plant[] = [
  plant(
    'read-lease-ignores-carrier-log',
    "A follower reads an attached partition without waiting for its carrier's entries.",
    /followers read an attached/,
    transaction('reads/read-lease-view', 'carried > 0 ?', 'false ?'),
  ),
  plant(
    'read-lease-without-carrier',
    'A read lease serves an attached partition although it does not cover the carrier.',
    /no longer covers the carrier/,
    transaction('reads/read-lease-view', 'carrier && hasLeasedLog(lease, carrier)', 'true'),
  ),
  plant(
    'barrier-ignores-carrier',
    'A follower passes a read barrier while its carrier is behind.',
    /barrier and a closed timestamp/,
    transaction('reads/read-barrier', 'replica.carrier?.applied', 'undefined'),
  ),
  plant(
    'closed-timestamp-ignores-carrier',
    "A follower serves an attached partition's closed timestamp while its carrier is behind.",
    /barrier and a closed timestamp/,
    replication('host', 'if (attachment === undefined) return own', 'return own'),
  ),
  plant(
    'handback-dropped',
    'A replica detaches without the rows that its carrier has not applied.',
    /new leader serves only once/,
    replication('shared-log/shared-log-applier', 'index > installed', 'false'),
  ),
  plant(
    'shared-write-after-detach',
    'A carrier that is behind writes old rows over those of a detached partition.',
    /new leader serves only once/,
    replication('shared-log/shared-log-applier', 'replica !== carrier && !isAttachedAs(replica, part)', 'false'),
  ),
  plant(
    'handback-misses-flight',
    'A partition detaches while one of its commits is in flight.',
    /handback includes/,
    replication(
      'shared-log/shared-log-service',
      'carrier.raft.term === term ? carrier.raft.lastIndex :',
      'false ? 0 :',
    ),
  ),
  plant(
    'lease-outlives-carrier',
    'An attached partition keeps its lease after its leader has lost the carrier.',
    /has lost the carrier/,
    replication('partition-replica', 'this.state.attachment !== undefined && !this.isCarried', 'false'),
  ),
  plant(
    'lost-shared-write-blocks',
    'A shared write that was lost with its term blocks its keys.',
    /blocks no key/,
    replication('partition-replica', 'pending.term < term &&', 'false &&'),
  ),
  plant(
    'replay-before-attach',
    'A restart applies a shared write before its partition has attached.',
    /replays the carrier first/,
    replication('shared-log/shared-log-applier', 'return behind &&', 'return undefined &&'),
  ),
  plant(
    'replay-detaches-early',
    'A restart detaches a partition before its carrier has reached the checkpoint.',
    /replays the attached partitions first/,
    replication('shared-log/shared-log-applier', 'checkpoint === 0 ?', 'true ?'),
  ),
  plant(
    'replays-wait-for-each-other',
    'In a restart, a carrier and its partition wait for entries that the other has applied.',
    /replays the carrier first/,
    replication('partition-replica', 'this.#settleWaiters()\n        rest.then', 'rest.then'),
  ),
  plant(
    'carrier-never-released',
    'A carrier keeps a partition whose attach entry was never logged.',
    /failed to attach/,
    replication('shared-log/shared-logs', 'replica.raft.lastIndex < attachIndex', 'false'),
  ),
  plant(
    'carrier-log-truncated',
    'A carrier drops the entries that a handback needs.',
    /keeps its log/,
    replication('partition-replica', 'needed ?? this.applied', 'this.applied'),
  ),
  plant(
    'carrier-snapshot-skips-rows',
    "A carrier's snapshot skips the rows of a replica that is still attached.",
    /takes no snapshot/,
    replication('shared-log/shared-log-applier', 'state.attachment?.carrier === partition.id', 'false'),
  ),
  plant(
    'attached-snapshot-sent',
    'An attached partition sends a snapshot.',
    /damaged replica of an attached/,
    replication('snapshot', 'if (replica.sharesLog) {', 'if (false) {'),
  ),
  plant(
    'attached-outcome-forgotten',
    'After a restart, an attached partition reports a commit as aborted.',
    /restart of all nodes, attached/,
    transaction('machine', 'if (replica.isAttached) state.recent', 'if (false) state.recent'),
  ),
  plant(
    'detached-outcome-forgotten',
    'After a restart, a partition reports a commit from before its detach entry as aborted.',
    /restart of all nodes, detached/,
    transaction('machine', 'handbackOf(payload)?.timestamp ?? 0', '0'),
  ),
  plant(
    'recovery-keeps-handback',
    'Recovery after quorum loss keeps one part of a shared write.',
    /handed-back rows/,
    transaction('recovery/log-evidence', 'of step.commits) noteShared', 'of []) noteShared'),
  ),
  plant(
    'recovery-keeps-shared-tail',
    'Recovery after quorum loss keeps an uncommitted shared write that one partition lacks.',
    /uncommitted shared write/,
    recovery('consistent-cut', 'range?.evidence.handedBack.get(attachIndex) ?? index', 'index'),
  ),
]
