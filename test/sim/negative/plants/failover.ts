/** Bugs of commit tokens, of sessions that move, and of replays. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const records = 'sql/session/failover/commit-records.ts'
const functions = 'sql/system/functions/commit-functions.ts'
const reports = 'sql/session/failover/state-reports.ts'
const resumption = 'client/failover/resumption.ts'
const log = 'client/failover/transaction-log.ts'
const session = 'client/failover/failover-session.ts'
const token = guardedBy('test/sim/transactions/commit-tokens.test.ts')
const client = guardedBy('test/clients/failover.test.ts')
const edit = (file: string, find: string, replace: string): Edit => ({ file, find, replace })

const swarm = (name: string, breaks: string, guards: RegExp, ...edits: Edit[]): Plant => ({
  name,
  breaks,
  edits,
  guards,
  wishes: { nodes: 3, workloads: ['replays'], faults: ['kill'], clients: 4 },
  seconds: 10,
})

export const failoverPlants: readonly Plant[] = [
  swarm(
    'replay-without-asking',
    'A client repeats a request that has committed.',
    /^(applied-twice|failed-write-visible): replays/,
    edit(resumption, 'await resolveCommit(link, request.token)', 'undefined'),
  ),
  swarm(
    'replay-unverified',
    'A replay commits results that the client has not seen.',
    /^wrong-value: replays/,
    edit(log, "response.digest('base64') === digest", 'true'),
  ),
  swarm(
    'replay-skipped',
    'A transaction goes on without its earlier statements.',
    /^lost-write: replays/,
    edit(resumption, 'else await this.#log.replay(link)', 'else if (!request.isOpen) await beginEmptyBlock(link)'),
  ),
  swarm(
    'replay-of-unrecorded-commit',
    'An autocommit statement leaves no commit record.',
    /^applied-twice: replays/,
    edit('sql/session/failover/session-tokens.ts', '(tx.overlay.empty && !notifies)', '!session.block.isExplicit'),
  ),
  token(
    'token-fence-unchecked',
    'A commit in a cluster ignores its fence.',
    /is final/,
    edit(records, 'tx.require(this.#fence, 0)', 'void 0'),
  ),
  token(
    'token-read-before-fence',
    'An answer misses a commit between its first read and its fence.',
    /in flight/,
    edit(records, 'record = await readRecord(reader, () => reader.get(key))', ''),
  ),
  token(
    'token-optimistic-unrecorded',
    'An optimistic run commits without its record.',
    /any node tells/,
    edit('sql/session/portals/optimistic-run.ts', 'session.commitTokens.stamp(tx)', ''),
  ),
  token(
    'token-of-another-role',
    "A role learns another's outcome.",
    /another role/,
    edit(functions, 'token.role !== session.authenticated', 'false'),
  ),
  token(
    'token-expired-is-no',
    'A deleted record reads as "not committed".',
    /expired token/,
    edit(records, 'this.nowMs - issuedMs <= tokenLifeMs', 'true'),
  ),
  token(
    'token-fence-swept-early',
    'A fence is deleted while its transaction can still commit.',
    /expired token/,
    edit(records, 'key.at(-1) === fenceKind', 'false'),
  ),
  token(
    'token-dated-1970',
    'A session that opens just after a restart cannot commit.',
    /not yet verified/,
    edit(records, ' || store.clock.last', ''),
  ),
  token(
    'token-quorum-write-is-no',
    'A write to a quorum table reads as "not committed".',
    /quorum table/,
    edit(functions, "['quorum', 'local']", '[]'),
  ),
  client(
    'token-fence-unchecked-standalone',
    'A commit on a standalone node ignores its fence.',
    /is fenced/,
    edit(records, 'fence === ROW', 'false'),
  ),
  client(
    'replay-of-chained-commit',
    'A replay repeats the commit before a chained transaction.',
    /never repeats/,
    edit(log, 'texts.some(mayEndBlock)', 'false'),
  ),
  client(
    'replay-of-commented-commit',
    'A COMMIT after a long or nested comment is sent again without asking for its outcome.',
    /after a comment/,
    edit('client/session/statement-traits.ts', 'obscureStart.test(text)', 'false'),
  ),
  client(
    'moved-without-chained-settings',
    'A session loses the settings of a commit whose request began another block.',
    /before a chained block/,
    edit(
      reports,
      'settings.revision !== this.#settingsRevision',
      'settings.revision !== this.#settingsRevision && !this.#session.block.isExplicit',
    ),
  ),
  client(
    'replay-unbounded',
    'The log of a transaction grows without a limit.',
    /are bounded/,
    edit('client/failover/request.ts', 'maxReplayBytes = 1024 * 1024', 'maxReplayBytes = 1024 * 1024 * 1024'),
  ),
  client(
    'moved-without-settings',
    'A session moves without its settings and its role.',
    /survive a drain/,
    edit(reports, 'text !== this.#settings', 'false'),
  ),
  client(
    'moved-without-advisory-lock',
    'A session moves and silently loses its advisory lock.',
    /cannot move/,
    edit(reports, 'session.advisory.holdsSessionLocks', 'false'),
  ),
  client(
    'moved-without-channels',
    'A listener moves without its channels.',
    /a listener moves/,
    edit('client/failover/session-state.ts', '`LISTEN ', '`UNLISTEN '),
  ),
  client(
    'terminated-session-resumed',
    'A session survives pg_terminate_backend().',
    /pg_terminate_backend/,
    edit(session, '!isOutage || !isTracked', '!isTracked'),
  ),
  client(
    'drain-ends-open-transaction',
    'A draining node closes a session inside its transaction.',
    /lets transactions end/,
    edit('wire/pg/conversation.ts', "(isPatient && status !== 'I')", 'false'),
  ),
]
