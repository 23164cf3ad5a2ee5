/** The functions that return the outcome of a commit token. */
import { suspendFor } from '../../execute/awaited.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { type CommitRecord, CommitRecords, resultOf, unknownOutcome } from '../../session/failover/commit-records.ts'
import { type CommitToken, parseToken } from '../../session/failover/commit-token.ts'
import { hasLeaderlessTables } from '../../session/failover/request-traits.ts'
import { sessionFunction } from './session-functions.ts'

function resolve(session: WorkerContext, token: CommitToken): CommitRecord | undefined {
  const records = session.service(CommitRecords)
  records.requireOwn(token, session.authenticated)
  return suspendFor(session.running!, resolve, () => session.owner.interruptible(records.resolve(token), false))
}

function outcome(session: WorkerContext, text: string): boolean {
  if (resolve(session, parseToken(text)) !== undefined) return true
  if (hasLeaderlessTables(session.catalog))
    throw unknownOutcome('the transaction may have written only quorum or local tables')
  return false
}

function result(session: WorkerContext, text: string): string | null {
  const token = parseToken(text)
  const record = resolve(session, token)
  const stored = record && resultOf(record, token)
  return stored === undefined ? null : JSON.stringify({ ...stored, sequences: undefined })
}

export function registerCommitFunctions(): void {
  sessionFunction('lattice_commit_outcome', outcome)
  sessionFunction('lattice_commit_result', result)
}
