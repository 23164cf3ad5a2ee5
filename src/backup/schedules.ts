/** Cron schedules of backups. A run that was missed while the cluster was down is made up for once. */
import { Cron } from 'croner'
import { DbError } from '../base/index.ts'
import { dateOfMillis } from '../io/node/date.ts'
import { isFinished, type JobRunner } from '../jobs/index.ts'
import type { TransactionStore } from '../transaction/index.ts'
import { backupSpec } from './backup-job.ts'
import type { BackupOptions } from './options.ts'
import { listState, updateState } from './state.ts'

export interface Schedule {
  readonly name: string
  readonly cron: string
  readonly locations: readonly string[]
  readonly options: BackupOptions
  readonly owner: number
  readonly database: number
  readonly nextMicros: number
}

/** Returns the first matching time after `micros`, in UTC. Throws invalid_parameter_value. */
export function nextRun(cron: string, micros: number): number {
  let reason = 'it never matches'
  try {
    // croner reads a text with a colon as a single date.
    if (cron.includes(':')) throw new Error('it is a date')
    const next = new Cron(cron, { utcOffset: 0 }).nextRun(dateOfMillis(Math.floor(micros / 1000)))
    if (next !== null) return next.getTime() * 1000
  } catch (error) {
    reason = (error as Error).message.replace(/^CronPattern: /, '')
  }
  throw new DbError('invalid_parameter_value', `invalid schedule "${cron}": ${reason}`, {
    hint: 'Write a cron expression in UTC, such as "0 3 * * *" or "@hourly".',
  })
}

export const listSchedules = (store: TransactionStore): Promise<Schedule[]> => listState(store, 'schedule')

/** Stores a schedule, or deletes it. Returns whether the name was in use. */
export async function replaceSchedule(store: TransactionStore, name: string, schedule?: Schedule): Promise<boolean> {
  let existed = false
  await updateState<Schedule>(store, `schedule ${name}`, (stored) => {
    existed = stored !== undefined
    return schedule
  })
  return existed
}

/** Starts a job for each destination of each due schedule, unless one is still running there. Returns all schedules. */
export async function startDueBackups(
  store: TransactionStore,
  jobs: JobRunner,
  newId: () => number,
): Promise<Schedule[]> {
  const schedules = await listSchedules(store)
  const now = store.wallMicros()
  for (const { name } of schedules.filter(({ nextMicros }) => nextMicros <= now)) {
    const running = (await jobs.list()).filter((job) => !isFinished(job)).map((job) => job.description)
    await updateState<Schedule>(store, `schedule ${name}`, (stored, tx) => {
      if (stored === undefined || stored.nextMicros > now) return stored
      const { locations, options, owner, database, cron } = stored
      for (const spec of locations.map((location) => backupSpec(location, options, true)))
        if (!running.includes(spec.description)) jobs.create(tx, { ...spec, id: newId(), owner, database })
      return { ...stored, nextMicros: nextRun(cron, now) }
    })
  }
  return schedules
}
