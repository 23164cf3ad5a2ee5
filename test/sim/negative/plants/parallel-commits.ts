/** Bugs of parallel commits, and of row locks that outlive a lease. */
import type { Edit, Plant } from '../plant.ts'

const staging = 'transaction/partitions/commit/staging.ts'
const settlement = 'transaction/partitions/commit/settlement.ts'
const handover = 'transaction/partitions/locks/lock-handover.ts'

export const guardedBy =
  (test: string) =>
  (name: string, breaks: string, guards: RegExp, ...edits: Edit[]): Plant => ({
    name,
    breaks,
    edits,
    guards,
    wishes: {},
    test,
  })
const commit = guardedBy('test/sim/parallel-commit.test.ts')
const install = guardedBy('test/sim/early-install.test.ts')
const locks = guardedBy('test/sim/lock-handover.test.ts')
const stop = guardedBy('test/sim/transactions/stopped-gateway.test.ts')

export const parallelCommitPlants: readonly Plant[] = [
  commit('staged-commit-aborted', 'Recovery aborts a transaction that is staged everywhere.', /survives a gateway/, {
    file: 'transaction/partitions/commit/commits.ts',
    find: 'prepared?.staging && state.validityOf(transaction, prepared.anchor)',
    replace: 'false',
  }),
  commit('partly-staged-committed', 'Recovery commits a transaction that lacks a share.', /only one partition/, {
    file: staging,
    find: '[{ timestamp, validTo }, ...shares]',
    replace: '[{ timestamp, validTo }]',
  }),
  commit('late-share-commits', 'Recovery does not keep a missing share from being staged in time.', /arrives after/, {
    file: staging,
    find: 'fence ? validTo : 0',
    replace: '0',
  }),
  commit('checks-not-held', 'A checked key may change before the commit timestamp.', /write skew/, {
    file: staging,
    find: 'holds.add(transaction, held, validTo)',
    replace: '{}',
  }),
  commit('recovery-drops-staged', 'Recovery after quorum loss needs a commit record.', /quorum loss/, {
    file: 'node/recovery/consistent-cut.ts',
    find: 'of stagedCommits(ranges)',
    replace: 'of []',
  }),
  install('partly-staged-installed', 'A share is installed although another is missing.', /another is missing/, {
    file: 'transaction/partitions/commit/early-install.ts',
    find: 'found === joint!.siblings.length',
    replace: 'true',
  }),
  install(
    'uncommitted-sibling-counts',
    'A share is installed on the word of an uncommitted entry.',
    /but uncommitted/,
    {
      file: 'replication/partitions/partition-replica.ts',
      find: 'index <= this.raft.commit &&',
      replace: 'index <= this.raft.lastIndex &&',
    },
  ),
  install(
    'joint-share-announces-nothing',
    'A joint commit overtakes installed rows on another replica.',
    /later joint/,
    {
      file: staging,
      find: 'installed.map((one) => one.transaction)',
      replace: '[]',
    },
  ),
  install(
    'settled-before-announced',
    'A prepare is deleted on a replica that has not installed its rows.',
    /before the prepare is settled/,
    { file: settlement, find: 'pending.toAnnounce(replica)', replace: '[]' },
    { file: settlement, find: 'shares.every(({ prepared }) => prepared.isAnnounced)', replace: 'true' },
  ),
  install('settled-share-aborts', 'Recovery reads a settled share as a missing one.', /is not aborted/, {
    file: 'transaction/partitions/commit/commits.ts',
    find: 'share?.isInstalled ? share.timestamp : request.timestamp',
    replace: 'request.timestamp',
  }),
  install('settlement-unread-at-start', 'A restart forgets the outcomes of settled commits.', /survives a restart/, {
    file: 'transaction/partitions/machine.ts',
    find: 'if (payload[0] === kindSettle)',
    replace: 'if (false)',
  }),
  install('recovery-ignores-settlement', 'Recovery after quorum loss keeps half of a settled commit.', /settled rows/, {
    file: 'transaction/partitions/recovery/log-evidence.ts',
    find: 'payload[0] === kindSettle',
    replace: 'false',
  }),
  install(
    'install-not-logged',
    'A write overtakes the installed rows on another replica.',
    /write of the same leader/,
    {
      file: 'transaction/partitions/commit/pending-writes.ts',
      find: 'installed.length === 0',
      replace: 'true',
    },
  ),
  install('sibling-read-before-its-window', 'A sibling is looked up before its replica has stored it.', /same turn/, {
    file: 'replication/partitions/partition-replica.ts',
    find: ' && this.window.term(index) === this.raft.termAt(index)',
    replace: '',
  }),
  install('lost-install-forgotten', 'A leader relies on an announcement of an earlier term.', /logs it again/, {
    file: 'transaction/partitions/commit/pending-writes.ts',
    find: 'one.announcedTerm !== replica.raft.term',
    replace: 'one.announcedTerm === 0',
  }),
  install('barrier-ignores-prepares', 'A follower behind a barrier lacks installed rows.', /read barrier waits/, {
    file: 'transaction/partitions/reads/barrier-gateway.ts',
    find: 'for (const span of spans)',
    replace: 'for (const span of [])',
  }),
  install('recovery-keeps-installed', 'Recovery after quorum loss keeps half of a commit.', /discards installed rows/, {
    file: 'node/recovery/consistent-cut.ts',
    find: '!(await hasInstalled(survivor.engine, prepared))',
    replace: 'true',
  }),
  locks('granted-lock-handed-over', 'A lock comes back although its row was locked since.', /at the new/, {
    file: handover,
    find: '!this.#locks.wasContested(text, mode, tenure.since) && ',
    replace: '',
  }),
  locks('lock-skips-a-leader', 'A lock comes back although another leader has served since.', /at an earlier/, {
    file: handover,
    find: ' && tenure.previousTerm === term',
    replace: '',
  }),
  locks('restart-drops-new-locks', 'Late news of a restart releases the new locks.', /late news/, {
    file: 'node/cluster/cluster.ts',
    find: 'store.noteRestart(member.nodeId)',
    replace: 'store.forgetNode(member.nodeId)',
  }),
  stop('stop-leaves-locks', 'A stopping gateway drops its last records and releases.', /nothing stays locked/, {
    file: 'node/cluster/cluster.ts',
    find: 'await store.routing.background.finish()',
    replace: '',
  }),
]
