/** Bugs in outcomes, locks, snapshots and restarts, each with a directed test. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const [outcomes, locks, snapshots, restarts] = ['outcomes', 'locks', 'snapshots', 'restarts'].map((name) =>
  guardedBy(`test/sim/transactions/${name}.test.ts`),
)
const edit = (file: string, find: string, replace: string): Edit => ({
  file: `${file.includes('/') ? '' : 'transaction/partitions/'}${file}.ts`,
  find,
  replace,
})

export const longTransactionPlants: readonly Plant[] = [
  guardedBy('test/sim/transactions/forgotten-commits.test.ts')(
    'late-fence-trusted',
    'Recovery after quorum loss takes the fence of a forgotten commit for its abort.',
    /late fence/,
    edit('node/recovery/consistent-cut', 'at > state.recent.commitMark', 'true'),
  ),
  guardedBy('test/sim/transactions/outcomes.test.ts')(
    'former-leader-abandoned',
    'A lease transfer makes a gateway give up the response to its commit.',
    /needs no fence/,
    edit('transaction/partitions/routing', '< knobs.formerLeaderWaitMs * 1000', '< 0'),
  ),
  guardedBy('test/sim/transactions/routing.test.ts')(
    'replica-never-asked',
    'A gateway that looks for the leaseholder always guesses the same replica.',
    /keeps refusing/,
    edit('routing', 'candidates.find((node) => node > guessed) ??', ''),
  ),
  guardedBy('test/sim/transactions/rebuilt-tables.test.ts')(
    'replaced-storage-discarded',
    'A replaced storage is discarded under an older snapshot.',
    /outlasts restarts/,
    edit('sql/session/database/database', ' || replaced.has(storage)', ''),
  ),
  guardedBy('test/sim/transactions/recovery-gaps.test.ts')(
    'recovery-skips-sleepers',
    'Recovery misses a replica that falls asleep between two sweeps.',
    /fallen asleep/,
    edit('cluster-store', "idle.due('transaction recovery')", 'idle.awake'),
  ),
  locks(
    'released-lock-deadlocks',
    'A released lock that moved with its lease closes a deadlock.',
    /brings along/,
    edit('transaction/partitions/locks/row-locks', 'this.#noteImported(this.of({ node, session }))', ';'),
  ),
  locks(
    'release-outrun',
    'A released lock stays with a lease that was moving.',
    /moved with its lease/,
    edit('cluster-transaction', 'this.#locks?.repeatReleases(node)', ';'),
  ),
  guardedBy('src/transaction/partitions/reads/old-snapshots.test.ts')(
    'stalled-snapshot-collected',
    'A stalled node loses its snapshot at once.',
    /five minutes/,
    edit('node/cluster/snapshot-gossip', "|| state === 'left'", "|| state !== 'alive'"),
  ),
  snapshots(
    'prepare-ignores-gateway-clock',
    'A two-phase commit lands below an earlier snapshot.',
    /in two phases/,
    edit('codec', 'writes: block,\n  started,', 'writes: block,'),
  ),
  outcomes(
    'mark-lost-in-split',
    'The right side of a split takes forgotten for aborted.',
    /split passes on the mark/,
    edit('transaction/partitions/recovery/outcomes', 'this.raiseMarks(from.commitMark, from.abortMark)', ''),
  ),
  outcomes(
    'mark-lost-in-restart',
    'A restarted replica takes forgotten for aborted.',
    /1 partitions, and the partition splits/,
    edit('machine', 'state.recent.raiseMarks(forgotten)', ''),
    edit('machine', '>= 0) recent.raiseMarks(this.#clock.last, 0)', '>= 0);'),
    edit('machine', 'state.recent.inherit(from.recent, right.applied)', ''),
  ),
  outcomes(
    'write-after-forgotten-fence',
    'A late request commits a second time.',
    /fence is forgotten/,
    edit('transaction/partitions/commit/pending-writes', 'started <= recent.abortMark', 'false'),
  ),
  locks(
    'table-locks-not-loaded',
    'A starting node ignores table locks.',
    /restarted node waits/,
    edit('node/cluster/cluster', 'await store.tableLocks.load()', ''),
  ),
  locks(
    'table-lock-not-validated',
    'A holder commits after a write that missed its lock.',
    /missed a table lock/,
    edit('cluster-transaction', 'rows ?? []', '[]'),
  ),
  locks(
    'schema-fence-ignored',
    'A write that was planned on an old descriptor commits.',
    /schema fence/,
    edit('cluster-transaction', '[...this.#fences.values(), ...optimistic]', 'optimistic'),
  ),
  locks(
    'scanned-table-unchecked',
    'DDL trusts its scan, although a node that missed the table lock has written since.',
    /followed its scan/,
    edit('cluster-transaction', 'of this.#relied) spans.push(', 'of []) spans.push('),
  ),
  outcomes(
    'snapshot-without-outcomes',
    'A replica discards the recent outcomes that its snapshot carries.',
    /knows the outcomes/,
    edit('replication/partitions/snapshot', 'host.machine.importState(replica, machineState)', ''),
  ),
  locks(
    'lock-age-lost',
    'A lease move restarts the age of a row lock.',
    /parent’s key/,
    edit(
      'transaction/partitions/locks/row-locks',
      'this.#hold(owner, text, mode, since)',
      'this.#hold(owner, text, mode, maxTimestamp)',
    ),
  ),
  locks(
    'lost-lock-confirmed',
    'A transaction without writes commits after losing a lock.',
    /only locks/,
    edit('transaction/partitions/locks/row-locks', 'return areKept', 'return true'),
  ),
  locks(
    'advisory-lock-taken-again',
    'A session never learns that it lost its lock.',
    /had its advisory lock/,
    edit('node/cluster/advisory-locks', 'this.#granted?.has(key) === false && ', ''),
  ),
  locks(
    'advisory-release-unconfirmed',
    'A request ends before its locks are free.',
    /released lock is free/,
    edit('sql/session/transaction/advisory-locks', 'this.#releasing.size === 0', 'true'),
  ),
  restarts(
    'notices-matched-by-text',
    'A restart repeats a notice with the time in it.',
    /whose text changes/,
    edit('sql/plpgsql/interpreter', 'where }, origin)', 'where })'),
  ),
  restarts(
    'object-ids-not-awaited',
    'DDL fails when it has used up a block of ids.',
    /waits for object ids/,
    edit('sql/ddl/object-locks', 'error instanceof ObjectIdsExhausted', 'false'),
  ),
  snapshots(
    'clock-round-takes-lowest',
    'A certain snapshot misses a commit.',
    /clock is ahead/,
    edit('transaction/partitions/reads/clock-rounds', 'Math.max(...', 'Math.min(...'),
  ),
  snapshots(
    'certain-snapshot-moves',
    'A certain snapshot moves past a commit without validating its reads.',
    /stays put/,
    edit('request-batch', ' && !(uncertain > 0 && snapshot.isCertain)', ''),
    edit('transaction/partitions/reads/snapshot', 'if (this.isCertain) this.#fail()', ''),
  ),
  locks(
    'restart-drops-advisory-locks',
    'Late news of a restart releases the new advisory locks.',
    /late news/,
    edit('node/cluster/advisory-locks', "member.state === 'dead' ||", "member.state !== 'suspect' ||"),
  ),
  snapshots(
    'cursor-snapshot-late',
    'A cursor reads as of its first FETCH.',
    /by DECLARE/,
    edit('sql/session/portals/cursor', 'session.catalog, plan, true)', 'session.catalog, plan, false)'),
  ),
  restarts(
    'effects-not-rewound',
    'A restart repeats notices, locks and draws.',
    /repeats no effect/,
    edit('sql/session/transaction/statement-undo', 'session.effects.rewind(this.#log)', ''),
  ),
  restarts(
    'append-ignores-locks',
    'A bulk insert overtakes a locked insert.',
    /small bulk.*cluster/,
    edit('transaction/partitions/commit/commit-validator', 'this.#locks.isWrittenByOther(owner, text)', 'false'),
  ),
  restarts(
    'append-ignores-rows',
    'A bulk insert overwrites a committed row.',
    /small bulk.*standalone/,
    edit('transaction/appends', 'if (step === END) return undefined', 'return undefined'),
  ),
]
