/** Bugs of a leader that a follower has overtaken, and of the locks that it leaves. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const plant = guardedBy('test/sim/handovers.test.ts')
const retaking = guardedBy('test/sim/transactions/retaken-locks.test.ts')
const late = guardedBy('test/sim/transactions/late-lock-requests.test.ts')
const large = guardedBy('test/sim/transactions/large-changes.test.ts')
const staleNames = guardedBy('test/sim/transactions/stale-lock-names.test.ts')
const rowLocks = 'transaction/partitions/locks/row-locks.ts'
const handover = 'transaction/partitions/locks/lock-handover.ts'
const replica = 'replication/partitions/partition-replica.ts'

export const handoverPlants: readonly Plant[] = [
  plant(
    'lease-until-split-applied',
    'A leader serves its whole span until it has applied a split.',
    /followers have split/,
    {
      file: replica,
      find: 'if (this.frozen && this.applied < raft.commit) return false',
      replace: '',
    },
  ),
  plant('removal-leaves-no-majority', 'A healthy voter is removed while another has failed.', /healthy voter/, {
    file: 'replication/partitions/changes.ts',
    find: 'await this.#requireMajority(replica, next)',
    replace: ';',
  }),
  staleNames('lock-on-former-table', 'LOCK TABLE locks a table that has lost the name.', /has the name now/, {
    file: 'transaction/partitions/cluster-transaction.ts',
    find: 'if (this.#admit(table, mode) === WAIT) return WAIT',
    replace: ';',
  }),
  staleNames('migration-passes-lock', 'A lock’s holder commits after its table was replaced.', /loses no row/, {
    file: 'sql/session/transaction/transaction-block.ts',
    find: 'this.lockedTables.confirm(tx)',
    replace: ';',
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
  retaking('contested-lock-retaken', 'A lock returns after the new leader granted it to another.', /the new leader/, {
    file: handover,
    find: '!tenure || this.#locks.wasContested(text, mode, tenure.since, held)',
    replace: '!tenure',
  }),
  retaking('bulk-grant-forgotten', 'A lock returns after a transaction with very many has had it.', /a bulk set/, {
    file: 'transaction/partitions/locks/recent-grants.ts',
    find: 'grants.modes |= 1 << mode',
    replace: '',
  }),
  {
    name: 'many-locks-unvalidated',
    breaks: 'A large commit overwrites the rows whose locks it has lost.',
    edits: [
      {
        file: 'transaction/partitions/locks/validate-locks.ts',
        find: "probe('manyLocksValidated')",
        replace: 'return;',
      },
    ],
    wishes: {},
    simulation: 'large-transactions',
    guards: /^lost-write: backfills/,
  },
  large('backlog-is-outage', 'A request fails while the new leader applies a large commit.', /once elected/, {
    file: 'transaction/partitions/leases.ts',
    find: 'local?.isBacklogged',
    replace: 'false',
  }),
  retaking('older-lock-retaken', 'A gateway retakes a lock although another leader has served since.', /in between/, {
    file: handover,
    find: ' && tenure.previousTerm === term',
    replace: '',
  }),
  retaking(
    'abandoned-lock-retaken',
    'A lock returns after its leader took the gateway for dead.',
    /the former leader/,
    {
      file: 'transaction/partitions/locks/row-locks.ts',
      find: 'fence(transaction, start)))',
      replace: 'start))',
    },
  ),
  retaking('waiter-overtakes-holder', 'A new leader grants locks before their holders retake them.', /waiter/, {
    file: handover,
    find: 'recalls.set(replica, ended)',
    replace: '',
  }),
  late('late-lock-request-cancels', 'A delayed lock request makes a newer one fail.', /at the leaseholder/, {
    file: rowLocks,
    find: 'if (error === superseded) return notGranted(this.#host.nodeId)',
    replace: '',
  }),
  late('late-lock-request-strands', 'A misrouted lock request takes a newer one out of its queue.', /does not lead/, {
    file: rowLocks,
    find: 'owner.waiting?.lock.key === text',
    replace: 'true',
  }),
]
