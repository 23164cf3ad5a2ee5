/** Planted bugs in consensus, durability and isolation, which a test of its own finds. */
import type { Plant } from '../plant.ts'

export const commitPlants: readonly Plant[] = [
  {
    name: 'last-write-set-torn',
    breaks: "A crash keeps only some deletions of a large commit's chunks.",
    edits: [{ file: 'storage/lsm/lsm-engine.ts', find: 'queued.length === 0 && count > 0', replace: 'false' }],
    wishes: {},
    test: 'src/storage/lsm/slices.test.ts',
    guards: /no flush divides/,
  },
  {
    name: 'load-drops-unwritten-table',
    breaks: 'The keys of an SSTable that could not be written are dropped.',
    edits: [
      {
        file: 'storage/lsm/bulk-load.ts',
        find: 'this.#failed = true\n      this.#handBack(batch)',
        replace: 'this.#failed = true',
      },
    ],
    wishes: {},
    test: 'test/torture/load.test.ts',
    guards: /full disk during loads/,
  },
  {
    name: 'commits-of-older-terms',
    breaks: 'a leader commits an entry of an older term because a majority has it (figure 8 of the paper)',
    edits: [
      {
        file: 'replication/raft/leadership.ts',
        find: 'return this.#state.log.term(index) === this.#state.term',
        replace: 'return this.#state.log.term(index) <= this.#state.term',
      },
    ],
    wishes: {},
    test: 'src/replication/raft/golden.test.ts',
    guards: /golden figure-8/,
  },
  {
    name: 'commit-before-holder',
    breaks: 'A commit is visible before a holder has it.',
    edits: [
      {
        file: 'replication/partitions/read-lease-grants.ts',
        find: 'for (const [replica, id] of survey.covered) replica.gate.add(id, end)',
        replace: '',
      },
    ],
    wishes: {},
    test: 'test/sim/read-leases.test.ts',
    guards: /cut off/,
  },
  {
    name: 'staged-commit-aborted',
    breaks: 'Recovery aborts a transaction that is staged everywhere.',
    edits: [
      {
        file: 'transaction/partitions/commit/commits.ts',
        find: 'prepared?.staging && state.validityOf(transaction, prepared.anchor)',
        replace: 'false',
      },
    ],
    wishes: {},
    test: 'test/sim/parallel-commit.test.ts',
    guards: /survives a gateway/,
  },
  {
    name: 'partly-staged-installed',
    breaks: 'A share is installed although another is missing.',
    edits: [
      {
        file: 'transaction/partitions/commit/early-install.ts',
        find: 'found === joint!.siblings.length',
        replace: 'true',
      },
    ],
    wishes: {},
    test: 'test/sim/early-install.test.ts',
    guards: /another is missing/,
  },
  {
    name: 'handback-dropped',
    breaks: 'A replica detaches without the rows that its carrier has not applied.',
    edits: [
      { file: 'replication/partitions/shared-log/shared-log-applier.ts', find: 'index > installed', replace: 'false' },
    ],
    wishes: {},
    test: 'test/sim/shared-logs.test.ts',
    guards: /new leader serves only once/,
  },
  {
    name: 'crash-hides-notification',
    breaks: 'Listeners stay connected when a node crashes between a commit and its notification.',
    edits: [
      { file: 'sql/session/notify/notification-receiver.ts', find: 'up.get(node) === incarnation', replace: 'true' },
    ],
    wishes: {},
    test: 'test/sim/sessions/any-node.test.ts',
    guards: /hears of every commit/,
  },
  {
    name: 'token-read-before-fence',
    breaks: 'An answer misses a commit between its first read and its fence.',
    edits: [
      {
        file: 'sql/session/failover/commit-records.ts',
        find: "(await this.fence(token, { claim: '' })).record",
        replace: "void (await this.fence(token, { claim: '' }))",
      },
    ],
    wishes: {},
    test: 'test/sim/transactions/commit-tokens.test.ts',
    guards: /in flight/,
  },
  {
    name: 'replay-at-new-snapshot',
    breaks: 'A replay reads at a later snapshot.',
    edits: [{ file: 'sql/session/failover/block-replay.ts', find: 'tx.readAt(snapshot.at)', replace: '' }],
    wishes: {},
    test: 'test/sim/sessions/generator.test.ts',
    guards: /interrupted script is equal/,
  },
  {
    name: 'changed-row-not-indexed',
    breaks: 'a row that is written during the load gets no entry, so its duplicate is missed',
    edits: [
      { file: 'sql/jobs/index-build.ts', find: 'const batch = { ...done, skipped }', replace: 'const batch = done' },
    ],
    wishes: {},
    test: 'test/sim/index-builds.test.ts',
    guards: /a duplicate in any phase/,
  },
  {
    name: 'columns-ignore-the-snapshot',
    breaks: 'A scan takes a block by column that is newer than its snapshot.',
    edits: [
      {
        file: 'storage/lsm/source.ts',
        find: 'run.columns!.newest <= this.#at && !this.#deletions',
        replace: 'run.columns!.live !== undefined && !this.#deletions',
      },
    ],
    wishes: {},
    test: 'src/storage/lsm/columnar/columnar-engine.test.ts',
    guards: /under late writes/,
  },
  {
    name: 'joined-row-not-rechecked',
    breaks: 'A locking query returns a changed row that no longer joins.',
    edits: [
      {
        file: 'sql/plan/modify/join-recheck.ts',
        find: 'if (nullable === undefined) return false',
        replace: 'if (nullable === undefined) continue',
      },
    ],
    wishes: {},
    test: 'test/sql/interleaved/interleaved.test.ts',
    guards: /a node of its own/,
  },
  {
    name: 'ddl-without-commit-lock',
    breaks: 'Online DDL commits between the renewal of a schema fence and its validation.',
    edits: [{ file: 'sql/session/transaction/fence-renewal.ts', find: 'if (isChecked)', replace: 'if (false)' }],
    wishes: {},
    test: 'test/sql/ddl-locks.test.ts',
    guards: /race with the commit of online DDL.*3 nodes/,
  },
  {
    name: 'statement-runs-twice',
    breaks: 'A statement that leaves its worker keeps its writes.',
    edits: [{ file: 'node/threads/borrowed-session.ts', find: 'tx?.rollbackTo(this.#requestStart)', replace: '' }],
    wishes: {},
    test: 'test/sql/threads/threads.test.ts',
    guards: /leaves midway/,
  },
  {
    name: 'concurrent-index-lost',
    breaks: "A build writes its table's descriptor without an index that was committed meanwhile.",
    edits: [{ file: 'sql/session/transaction/catalog-overlay.ts', find: 'rebased(change, now)', replace: 'change' }],
    wishes: {},
    test: 'test/sim/transactions/concurrent-indexes.test.ts',
    guards: /do not wait.*on 1 /,
  },
]
