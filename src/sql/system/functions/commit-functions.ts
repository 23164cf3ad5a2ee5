/** The functions that return the outcome of a commit token. */
import { DbError, since } from '../../../base/index.ts'
import { replicationOf } from '../../catalog/table-traits.ts'
import { suspendFor } from '../../execute/awaited.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { type CommitRecord, CommitRecords } from '../../session/failover/commit-records.ts'
import { type CommitToken, parseToken } from '../../session/failover/commit-token.ts'
import { sessionFunction } from './session-functions.ts'

function unknownOutcome(cause: string): DbError {
  return new DbError('statement_completion_unknown', `the outcome is unknown: ${cause}`, {
    hint: 'Check whether the write committed before repeating it.',
  })
}

function resolve(session: WorkerContext, token: CommitToken): CommitRecord | undefined {
  const { database } = session
  if (token.role !== session.authenticated)
    throw new DbError('insufficient_privilege', 'the commit token belongs to another role', {
      hint: 'Connect as the role that got the token.',
    })
  database.store.versionGate.check('a commit token', since.commitTokens)
  if (database.inRecovery) throw unknownOutcome('a standby may not have received the commit yet')
  return suspendFor(session.running!, resolve, () => session.service(CommitRecords).resolve(token))
}

function outcome(session: WorkerContext, text: string): boolean {
  if (resolve(session, parseToken(text)) !== undefined) return true
  // Their commits need no Raft majority, so they leave no record.
  for (const relation of session.catalog.relations())
    if (['quorum', 'local'].includes(replicationOf(relation)))
      throw unknownOutcome('the transaction may have written only quorum or local tables')
  return false
}

function result(session: WorkerContext, text: string): string | null {
  const token = parseToken(text)
  const record = resolve(session, token)
  return record?.number === token.number ? record.result : null
}

export function registerCommitFunctions(): void {
  sessionFunction('lattice_commit_outcome', outcome)
  sessionFunction('lattice_commit_result', result)
}
