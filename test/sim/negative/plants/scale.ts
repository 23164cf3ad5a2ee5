/** Bugs of idle partitions, routes on demand, standby clusters, and leases through region leaders. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const ofIdle = guardedBy('test/pool/idle.test.ts')

export const scalePlants: readonly Plant[] = [
  ofIdle('write-leaves-replica-asleep', 'A leader goes on closing the index from before a write.', /old index/, {
    file: 'replication/partitions/raft-ticker.ts',
    find: 'this.#host.idle.wake(replica)',
    replace: '',
  }),
  ofIdle('idle-lease-unchecked', 'An idle leader goes on closing without a lease.', /cut off/, {
    file: 'replication/partitions/idle-replicas.ts',
    find: 'return clockGuard.trusted && 2 * supporters.length > voters.length',
    replace: 'return true',
  }),
  ofIdle(
    'extension-without-indexes',
    'A read lease is extended past a write that it does not name.',
    /an extension names/,
    {
      file: 'replication/partitions/read-lease-grants.ts',
      find: 'writeIndexes(out, holder.active)',
      replace: 'writeIndexes(out, new Set())',
    },
  ),
  guardedBy('test/pool/standby-replay.test.ts')(
    'overtaken-replayer-commits',
    'A node replays a segment that another node has replayed.',
    /overtaken/,
    {
      file: 'backup/standby/cluster-replayer.ts',
      find: 'found.promoted || found.next !== this.#stored.next || found.visible !== this.#stored.visible',
      replace: 'found.promoted',
    },
  ),
  guardedBy('test/pool/directory.test.ts')(
    'scan-skips-unknown-routes',
    'A backward scan starts at the last known route.',
    /cold cache/,
    {
      file: 'transaction/partitions/reads/scan-part.ts',
      find: 'return partition.end === undefined || (end !== undefined && compareKeys(partition.end, end) >= 0)',
      replace: 'return true',
    },
  ),
  guardedBy('test/pool/scale.test.ts')(
    'region-renews-stale-catalog',
    'A region leader renews a lease on a catalog that has changed.',
    /through its leader/,
    {
      file: 'node/cluster/region-relay.ts',
      find: 'return !(await store.changedSince(catalog))',
      replace: 'return true',
    },
  ),
]
