/** Bugs of a leader that a follower has overtaken. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const plant = guardedBy('test/sim/handovers.test.ts')
const replica = 'replication/partitions/partition-replica.ts'

export const handoverPlants: readonly Plant[] = [
  plant('lease-until-split-applied', 'A leader serves its whole span until it has applied a split.', /slow disk/, {
    file: replica,
    find: 'if (this.frozen && this.applied < raft.commit) return false',
    replace: '',
  }),
  plant('proposal-outlives-snapshot', 'A proposal stays in flight after a snapshot.', /snapshot replaces/, {
    file: replica,
    find: 'it contains.\n    this.#abandonProposals()',
    replace: '',
  }),
  plant('advisory-lock-passed-on', 'A former leader grants the locks that it forgets.', /advisory lock/, {
    file: 'node/cluster/advisory-locks.ts',
    find: 'for (const owner of this.#owners.values()) endWait(owner, why)',
    replace: '',
  }),
]
