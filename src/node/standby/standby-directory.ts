/** Prepares a standby's data directory: copies the primary's newest state into an empty one, and refuses a diverged one. */
import type { StandbySource } from '../../backup/standby/follower.ts'
import { reseedHint } from '../../backup/standby/position.ts'
import { DbError } from '../../base/index.ts'
import { type Io, sleep, writeText } from '../../io/index.ts'
import { logDirectory, storeDirectory } from '../../storage/data-directory.ts'
import { restoreMarker, standbyMarker } from '../../storage/select-engine.ts'
import { restoreDirectory } from '../recovery/restore.ts'
import type { StoreOptions } from '../store/store.ts'

const retryMs = 1_000
const progressMicros = 5_000_000

/** Waits while the archive is unreachable or has no backup yet. */
export async function prepareStandby(options: StoreOptions, source: StandbySource): Promise<void> {
  const { io, encryption, engine } = options
  const directory = options.directory!
  for (let reported = ''; ;) {
    const names = (await io.disk.list(directory)).filter((name) => name !== 'lost+found')
    if (names.length > 0 && !names.includes(standbyMarker)) throw diverged(directory)
    if (names.includes('FORMAT') && !names.includes(restoreMarker)) return
    if (names.length > 0) await discardPartialCopy(io, directory)
    try {
      const { location: from, keyFile } = source
      const standby = { encryption, mark: () => mark(io, directory) }
      await restoreDirectory(io, { from, keyFile, directory, engine, standby, progress: progressLogger(io) })
      return
    } catch (error) {
      const isTransient = error instanceof DbError && ['connection_failure', 'undefined_file'].includes(error.code)
      if (!isTransient) throw error
      if (error.message !== reported) io.log.warn('waiting-for-archive', { reason: error.message })
      reported = error.message
      await sleep(io.tasks, retryMs)
    }
  }
}

/** A node that joins a standby cluster gets its data from the others. */
export async function prepareJoiningStandby(io: Io, directory: string): Promise<void> {
  const names = (await io.disk.list(directory)).filter((name) => name !== 'lost+found')
  if (names.includes(standbyMarker)) return
  if (names.length > 0) throw diverged(directory)
  await io.disk.makeDirectory(directory)
  await mark(io, directory)
}

async function mark(io: Io, directory: string): Promise<void> {
  await writeText(io, `${directory}/${standbyMarker}`, '')
  await io.disk.syncDirectory(directory)
}

async function discardPartialCopy(io: Io, directory: string): Promise<void> {
  const lock = await io.disk.lock(directory)
  try {
    for (const part of [logDirectory(directory), storeDirectory(directory)]) {
      const names = await io.disk.list(part)
      for (const name of names) await io.disk.remove(`${part}/${name}`)
      if (names.length > 0) await io.disk.syncDirectory(part)
    }
  } finally {
    await lock.release()
  }
}

function progressLogger(io: Io): (done: number, total: number) => void {
  let due = 0
  return (done, total) => {
    if (io.clock.monotonicMicros() < due) return
    due = io.clock.monotonicMicros() + progressMicros
    io.log.info('copying-primary', { done, total })
  }
}

function diverged(directory: string): DbError {
  return new DbError(
    'object_not_in_prerequisite_state',
    `the directory ${directory} is not a standby: its history may have diverged from the archive`,
    { hint: `${reseedHint} To run this directory as a primary, as after a promotion, remove --standby-of.` },
  )
}
