/** Bugs of read leases. */
import type { Edit, Plant } from '../plant.ts'

const holder = 'replication/partitions/read-leases.ts'
const replica = 'replication/partitions/partition-replica.ts'
const view = 'transaction/partitions/reads/read-lease-view.ts'

/** Either line alone protects the reader in the tests. */
const keepsLease: Edit = {
  file: replica,
  find: 'index\n    this.#host.readLeases.revoke(this)\n    this.#host.readLeaseGrants.stopClosing(this)',
  replace: 'index',
}

function plant(name: string, breaks: string, guards: RegExp, ...edits: Edit[]): Plant {
  return { name, breaks, edits, guards, wishes: {}, test: 'test/sim/read-leases.test.ts' }
}

export const readLeasePlants: readonly Plant[] = [
  plant('read-lease-never-expires', 'A follower reads after its lease has ended.', /cut off/, {
    file: holder,
    find: 'sent + readLeaseMicros - readLeaseMarginMicros',
    replace: 'Infinity',
  }),
  plant('undecided-table-taken-as-final', 'Later reads of a scan miss an acknowledged write.', /check the lease once/, {
    file: 'transaction/partitions/reads/snapshot.ts',
    find: '!isFinalHere(this.#transaction, span)',
    replace: 'false',
  }),
  plant('commit-before-holder', 'A commit is visible before a holder has it.', /cut off/, {
    file: 'replication/partitions/read-lease-grants.ts',
    find: 'for (const [replica, id] of survey.covered) replica.gate.add(id, end)',
    replace: '',
  }),
  plant('unapplied-write-ignored', 'A follower reads past a write that it has not applied.', /has received/, {
    file: 'transaction/partitions/reads/unapplied-writes.ts',
    find: 'keys!.some(matches)',
    replace: 'false',
  }),
  plant('read-lease-survives-leader', 'A new leader commits while an old lease is valid.', /outlasts/, {
    file: replica,
    find: 'if (before === birthIndex) return',
    replace: 'return',
  }),
  plant(
    'read-lease-survives-split',
    'A follower serves keys that a split has moved.',
    /acknowledges a split/,
    keepsLease,
  ),
  plant(
    'read-lease-survives-merge',
    'A follower serves keys that a merge has moved.',
    /acknowledges a merge/,
    keepsLease,
  ),
  plant('read-lease-survives-restart', 'A follower takes a grant to its earlier incarnation.', /restarted holder/, {
    file: holder,
    find: 'if (!this.#requests.includes(sent)) return',
    replace: '',
  }),
  plant('barrier-skips-unapplied', 'A heavy query misses a write that its replica has not applied.', /heavy query/, {
    file: view,
    find: ' || this.#writerIn(replica, span) !== undefined',
    replace: '',
  }),
  plant(
    'snapshot-torn-across-leaders',
    'A follower serves a timestamp below which its leader still commits.',
    /has not closed/,
    { file: view, find: 'Math.max(lease.written, snapshot.at)', replace: 'lease.written' },
  ),
  {
    ...plant('resolve-above-lease-ignored', 'A follower misses a commit that was decided elsewhere.', /read lease/, {
      file: view,
      find: 'machine.resolved.limit(snapshot.at, snapshot.uncertainTo, observation.observed)',
      replace: 'Math.max(snapshot.at, observation.observed)',
    }),
    test: 'test/sim/unresolved-commit.test.ts',
  },
]
