/** Planted bugs of live queries. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

function simulated(name: string, breaks: string, guards: RegExp, file: string, find: string, replace: string): Plant {
  return { name, breaks, guards, edits: [{ file, find, replace }], wishes: {}, simulation: 'live' }
}
const tested = plantOf('test/clients/live.test.ts')
const ofIdentities = plantOf('test/clients/live-identities.test.ts')
const ofHandler = plantOf('test/clients/live-handler.test.ts')
const ofWeb = plantOf('test/clients/live-web.test.ts')
const ofReads = plantOf('test/clients/live-reads.test.ts')
const ofIsolation = plantOf('test/clients/live-isolation.test.ts')
const wrong = /^live-(differs|behind)/

function generated(name: string, breaks: string, file: string, find: string, replace: string): Plant {
  return { ...simulated(name, breaks, wrong, file, find, replace), simulation: 'live-generated' }
}

export const livePlants: readonly Plant[] = [
  ofIsolation(
    'live-rewritten-table-empty',
    'a run reads a storage that is newer than its snapshot',
    /never seems empty/,
    'operations/live/live-query.ts',
    'present !== catalog &&',
    'false &&',
  ),
  ofIsolation(
    'live-unavailable-table-ignored',
    'the queries of a table that the feed omits never run again',
    /an unavailable partition/,
    'operations/live/change-router.ts',
    'for (const watcher of this.#index.watchersOf(oid)) watcher.expire()',
    '',
  ),
  generated(
    'live-missed-phantom',
    'a row that is inserted into a range that a query has read causes no run',
    'operations/live/watch-index.ts',
    'if (change.row !== undefined) this',
    "if (change.action === 'update') this",
  ),
  generated(
    'live-missed-column',
    'a query watches the columns that it tests, but not those that it returns',
    'sql/plan/reads/recorded-paths.ts',
    'source.byColumn.keys()',
    '[]',
  ),
  generated(
    'live-identity-leaked',
    "a run has the identity of its statement's first subscriber",
    'operations/live/subscription.ts',
    'query.identity.assume(session)',
    '(this.statement.identity ??= query.identity).assume(session)',
  ),
  ofIsolation(
    'live-commit-during-run-missed',
    'a commit that is routed while a query runs is not tested against its new reads',
    /commits overtake/,
    'operations/live/change-router.ts',
    'after >= this.#seen ||',
    'true ||',
  ),
  ofIsolation(
    'live-waits-with-locks',
    'a run waits for one table while it holds another',
    /behind a lock.*1 node/,
    'operations/live/run-queue.ts',
    'owner.waiting?.table === database.store.tables',
    'false',
  ),
  ofReads(
    'live-refusal-caught',
    "a function's exception handler hides a read that cannot be followed",
    /catches the error/,
    'operations/live/live-query.ts',
    'if (reads.refusal !== undefined) throw reads.refusal',
    '',
  ),
  ofReads(
    'live-run-shared-across-teams',
    "a user gets the rows of another team's run",
    /teammates share/,
    'operations/live/shared-run.ts',
    'value)) return false',
    'value)) continue',
  ),
  ofWeb(
    'live-queries-not-rebuilt',
    'a demoted user keeps the queries that were built for the former one',
    /demoted user/,
    'client/web/live-server.ts',
    'stream.follow(await this.#buildAll(user, queries))',
    '',
  ),
  simulated(
    'live-old-row-unrouted',
    'a row that leaves a filter on a key is not routed to its query',
    wrong,
    'operations/live/watch-index.ts',
    'if (change.old !== undefined) this',
    'if (false) this',
  ),
  simulated(
    'live-join-reads-past',
    "a join reads its changed keys at an earlier snapshot than the result's position",
    wrong,
    'operations/live/live-query.ts',
    'open().readAt(target)',
    'open().readAt(target - 3000)',
  ),
  simulated(
    'live-window-not-refilled',
    'a LIMIT whose spare rows are used up is not read again',
    wrong,
    'operations/live/ordered-rows.ts',
    'return this.#boundary === undefined || rows.length >= this.#end',
    'return true',
  ),
  simulated(
    'live-not-resumed',
    'a client does not subscribe again after it has lost its node',
    /^live-behind/,
    'client/live/live-session.ts',
    'for (const request of this.#ids.keys()) this.add(request)',
    '',
  ),
  tested(
    'live-policy-skipped',
    'changed rows bypass row-level security',
    /present privileges/,
    'operations/live/row-filter.ts',
    '...rowConditions(this.scope, 0, table), ',
    '',
  ),
  tested(
    'live-silence-unnoticed',
    'an idle client never asks a node that hangs',
    /node that hangs/,
    'client/live/live-session.ts',
    'if (this.#wake !== undefined) this.#notified = true',
    '',
  ),
  tested(
    'live-sum-keeps-scale',
    'a sum keeps the scale of values that are gone',
    /scale of the values/,
    'operations/live/accumulators.ts',
    'if (count + rows === 0) this.#byScale.delete(scale)',
    'if (false) this.#byScale.delete(scale)',
  ),
  ofIdentities(
    'live-shared-across-identities',
    'equal queries of different users share a result',
    /600 users/,
    'client/live/live-queries.ts',
    'JSON.stringify([text, forms, settings])',
    'JSON.stringify([text, forms])',
  ),
  ofIdentities(
    'live-identity-kept',
    'a query runs with the identity of the one before it',
    /ran before it/,
    'operations/live/subscription.ts',
    'restore()',
    '',
  ),
  ofIdentities(
    'live-binding-across-roles',
    "a query uses the policies of another query's role",
    /each kind of policy/,
    'operations/live/binding.ts',
    'identityKey + text',
    'text',
  ),
  ofIdentities(
    'live-guard-drops-alternative',
    'only the first arm of an OR routes changes',
    /each kind of policy/,
    'operations/live/watches.ts',
    'merged(term.terms.flatMap(',
    'merged(term.terms.slice(0, 1).flatMap(',
  ),
  ofIdentities(
    'live-joins-stale-result',
    'an equal query starts from a result that lacks an earlier write',
    /see earlier writes/,
    'operations/live/change-router.ts',
    'this.#barriers.push(reached)',
    'reached()',
  ),
  ofHandler(
    'live-handler-without-role',
    "the handler runs queries with the client's role",
    /their own rows/,
    'client/web/live-server.ts',
    'role: user.role, ',
    '',
  ),
  ofHandler(
    'live-login-not-rechecked',
    'a stream outlives its login',
    /ended login/,
    'client/web/live-server.ts',
    'isChecking = true\n      const user = await authenticate()',
    'const user = first',
  ),
  ofHandler(
    'live-stream-queues',
    'results queue up for a stalled browser',
    /stalled browser/,
    'client/web/result-stream.ts',
    'highWaterMark: 0',
    'highWaterMark: 1000',
  ),
]
