/** The `lattice_jobs` view and `lattice_cancel_job()`. */

import { DbError } from '../../base/index.ts'
import { isFinished, type JobRecord, subjectOf } from '../../jobs/index.ts'
import { readAllStats } from '../../sql/catalog/privileges.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import type { CallContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import { gatherProblems } from '../diagnostics/cluster-problems.ts'

const microsTo2000 = 946_684_800_000_000

/** `problem` is the reason why an unfinished job is being retried or is stuck. Only its node knows that. */
async function readJobs(database: Database): Promise<(JobRecord & { problem: string | undefined })[]> {
  const jobs = await database.jobs.list()
  const problems = await gatherProblems(
    database,
    new Set(jobs.flatMap((job) => (isFinished(job) ? [] : job.node || 1))),
  )
  return jobs.map((job) => ({ ...job, problem: problems.find(({ subject }) => subject === subjectOf(job)[1])?.cause }))
}

function listJobs(session: CallContext): Cells[] {
  const { rights, catalog, database } = session
  return suspendFor(session.running!, listJobs, () => readJobs(database))
    .filter(({ owner }) => rights.owns(owner) || rights.roles.has(readAllStats))
    .map((job) => ({
      id: job.id,
      kind: job.kind,
      description: job.description,
      database: [...catalog.databases()].find(({ oid }) => oid === job.database)?.name,
      owner: catalog.role(job.owner)?.name,
      state: job.state,
      phase: job.phase,
      rows_done: job.rows,
      node: job.node || null,
      attempts: job.attempt,
      created: job.createdMicros - microsTo2000,
      finished: job.finishedMicros && job.finishedMicros - microsTo2000,
      error: rights.owns(job.owner) ? (job.error?.message ?? job.problem) : null,
    }))
}

function cancelJob(session: CallContext, id: number | bigint): boolean {
  if (id < 0 || id > 0xffff_ffff) return false
  const { rights, database } = session
  const authorize = ({ owner }: JobRecord): void => {
    if (!rights.owns(owner))
      throw new DbError('insufficient_privilege', `permission denied to cancel job ${id}`, {
        hint: "Use a superuser or a member of the job's owner.",
      })
  }
  return suspendFor(session.running!, cancelJob, () => database.jobs.cancel(Number(id), authorize))
}

export function registerAdministration(): void {
  define('lattice_jobs', listJobs, 'live')
  sessionFunction('lattice_cancel_job', cancelJob)
}
