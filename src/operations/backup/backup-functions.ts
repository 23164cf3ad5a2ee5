/** The SQL functions and views of backups (docs/operating/backup.md). */
import {
  type ArchiveState,
  type BackupOptions,
  backupRules,
  backupSpec,
  booleanRule,
  listSchedules,
  listState,
  nextRun,
  parseOptions,
  prefixes,
  Repository,
  replaceSchedule,
  sourceId,
  summarize,
} from '../../backup/index.ts'
import { DbError } from '../../base/index.ts'
import { redactLocation } from '../../io/index.ts'
import type { JobSpec } from '../../jobs/index.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import { requireFinalRun } from '../../sql/execute/speculation.ts'
import type { CallContext } from '../../sql/session/contexts.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import type { Value } from '../../sql/types/type.ts'
import { transact } from '../../transaction/index.ts'
import { setHistoryWindow } from '../../transaction/protections.ts'
import { BackupService } from './backup-service.ts'
import { restoreSpec } from './restore-job.ts'

/** A destination exposes all data and writes the server's files, so these functions are for superusers only. */
function superuserFunction<A extends unknown[]>(
  name: string,
  run: (session: CallContext, ...args: A) => Promise<Value>,
) {
  sessionFunction(name, (session, ...args) => {
    if (!session.rights.superuser)
      throw new DbError('insufficient_privilege', `permission denied for function ${name}`, {
        hint: 'Use a superuser.',
      })
    requireFinalRun(session.block.tx)
    return suspendFor(session.running!, run, () => run(session, ...(args as A)))
  })
}

async function startJob(session: CallContext, spec: Omit<JobSpec, 'id' | 'database' | 'owner'>): Promise<number> {
  const { store, jobs } = session.database
  const id = session.newOid()
  await transact(store, (tx) => jobs.create(tx, { ...spec, id, database: session.databaseOid, owner: session.role }))
  return id
}

/** Cancelling the statement cancels the job. A closed connection leaves it running. */
async function waitForJob(session: CallContext, id: number): Promise<void> {
  const { jobs, io } = session.database
  const { promise: aborted, reject } = Promise.withResolvers<never>()
  const abort = (error: DbError): void => {
    if (!session.closed) jobs.cancel(id).catch((cause) => io.log.warn('job-not-cancelled', { error: String(cause) }))
    reject(error)
  }
  session.owner.remote = { forLock: false, abort }
  if (session.cancelled !== undefined) abort(session.cancelled)
  await Promise.race([jobs.wait(id), aborted]).finally(() => {
    session.owner.remote = undefined
  })
}

/** Fails at once on a bad destination or key, which a job would retry. */
async function openForWriting(
  { database }: CallContext,
  location: string,
  options: BackupOptions,
): Promise<Repository> {
  if (options.compression === 'none' && options.compressionLevel !== undefined)
    throw new DbError('invalid_parameter_value', 'option "compressionLevel" needs the compression "zstd"', {
      hint: 'Omit the level, or turn compression on.',
    })
  return Repository.open(database.io, location, options, await sourceId(database.store))
}

async function backUp(session: CallContext, location: string, json = '{}'): Promise<string> {
  const rules = { ...backupRules, detached: booleanRule }
  const { detached, ...options } = parseOptions<BackupOptions & { detached?: boolean }>(json, rules)
  const repository = await openForWriting(session, location, options)
  const job = await startJob(session, backupSpec(location, options))
  if (detached) return JSON.stringify({ job })
  await waitForJob(session, job)
  const newest = (await repository.timestamps(prefixes.backup)).at(-1)
  const summary = newest && summarize(await repository.readManifest(prefixes.backup, newest))
  if (summary) return JSON.stringify({ job, ...summary })
  throw new DbError('undefined_file', `the backup in ${repository.location} was written by another node`, {
    hint: 'All nodes of a cluster must share the destination directory.',
  })
}

async function restore(session: CallContext, location: string, json = '{}'): Promise<string> {
  const { spec, time } = await restoreSpec(session, location, json)
  const job = await startJob(session, spec)
  await waitForJob(session, job)
  return JSON.stringify({ job, time })
}

async function schedule(session: CallContext, name: string, cron: string, list: string, json = '{}'): Promise<number> {
  const { store } = session.database
  const options = parseOptions<BackupOptions>(json, backupRules)
  const nextMicros = nextRun(cron, store.wallMicros())
  const locations = list.split('\n')
  for (const location of locations) await openForWriting(session, location, options)
  const { role: owner, databaseOid: database } = session
  await replaceSchedule(store, name, { name, cron, locations, options, owner, database, nextMicros })
  session.service(BackupService).mayHaveSchedules = true
  return nextMicros - microsTo2000
}

async function keepHistory({ database }: CallContext, seconds: number): Promise<number> {
  if (seconds < 0) throw new DbError('invalid_parameter_value', 'the history window must not be negative')
  await setHistoryWindow(database.store, seconds * 1000)
  return seconds
}

function scheduleRows(session: CallContext): Cells[] {
  if (!session.rights.superuser) return []
  return suspendFor(session.running!, scheduleRows, () => listSchedules(session.database.store)).flatMap((row) =>
    row.locations.map((location) => ({
      name: row.name,
      cron: row.cron,
      destination: redactLocation(location),
      options: JSON.stringify(row.options),
      next_run: row.nextMicros - microsTo2000,
    })),
  )
}

function archiveRows(session: CallContext): Cells[] {
  if (!session.rights.superuser) return []
  const read = () => listState<ArchiveState>(session.database.store, 'archive')
  return suspendFor(session.running!, archiveRows, read).map(({ location, node, archived, error }) => ({
    destination: location,
    node: node || null,
    archived_until: archived && archived - microsTo2000,
    error,
  }))
}

export function registerBackupFunctions(): void {
  superuserFunction('lattice_backup', backUp)
  superuserFunction('lattice_restore', restore)
  superuserFunction('lattice_schedule_backup', schedule)
  superuserFunction('lattice_unschedule_backup', (session, name: string) =>
    replaceSchedule(session.database.store, name),
  )
  superuserFunction('lattice_keep_history', keepHistory)
  define('lattice_backup_schedules', scheduleRows, 'live')
  define('lattice_archives', archiveRows, 'live')
}
