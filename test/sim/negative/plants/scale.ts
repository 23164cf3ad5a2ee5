/** Bugs of routes on demand, and of leases through region leaders. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

export const scalePlants: readonly Plant[] = [
  guardedBy('test/pool/directory.test.ts')(
    'scan-skips-unknown-routes',
    'A backward scan starts at the last known route.',
    /cold cache/,
    {
      file: 'transaction/partitions/scan-part.ts',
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
