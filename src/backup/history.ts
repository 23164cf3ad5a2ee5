/**
 * History marks, by which a backup or an archive knows that a store still has the history that it copied.
 *
 * Timestamps cannot tell a directory's past from a future that was abandoned by going back to a copy. So each run of a store
 * has a random id, and commits how far it has been copied before a manifest names that position. A copy of the directory
 * from an earlier time lacks the id or has a lower position, and its own runs have other ids.
 */
import { DbError, type Timestamp } from '../base/index.ts'
import type { TransactionStore } from '../transaction/index.ts'
import { type Manifest, prefixes } from './repository/manifest.ts'
import type { Repository } from './repository/repository.ts'
import { updateState } from './state.ts'
import { formatTime } from './time-text.ts'

/** A run's id and the count of its marks. */
export type HistoryMark = readonly [run: string, position: number]

const runs = new WeakMap<TransactionStore, string>()

/** Call it after everything that the manifest describes has been read. */
export async function markHistory(store: TransactionStore): Promise<HistoryMark> {
  const run = runs.get(store) ?? Buffer.from(store.io.random.bytes(8)).toString('hex')
  runs.set(store, run)
  return [run, (await updateState<number>(store, `history ${run}`, (position = 0) => position + 1))!]
}

/** Returns undefined for a manifest of release 0.0.1, which has no mark. */
export async function isOnHistory(store: TransactionStore, { history }: Manifest): Promise<boolean | undefined> {
  if (history === undefined) return undefined
  const [run, position] = history
  return ((await updateState<number>(store, `history ${run}`, (stored) => stored)) ?? 0) >= position
}

export async function newestManifest(repository: Repository, prefix: string): Promise<Manifest | undefined> {
  const at = (await repository.timestamps(prefix)).at(-1)
  return at === undefined ? undefined : repository.readManifest(prefix, at)
}

export function divergedArchive({ location }: Repository, at: Timestamp): DbError {
  return new DbError('object_not_in_prerequisite_state', `this database has diverged from the archive in ${location}`, {
    detail: `The destination holds changes up to ${formatTime(at)} that this database lacks, as after going back to a copy.`,
    hint: 'Archive and back up to a new destination, and seed standbys from it. Keep this one: it may be the only copy of those changes.',
  })
}

/**
 * Returns the archive's last segment. Throws if the destination has an archive and holds another history, because a restore
 * would mix the two. Backups alone cannot mix: each names its parent.
 */
export async function requireOwnArchive(
  store: TransactionStore,
  repository: Repository,
): Promise<Manifest | undefined> {
  const tail = await newestManifest(repository, prefixes.archive)
  if (tail === undefined) return undefined
  const backup = await newestManifest(repository, prefixes.backup).catch(ignoreDamage)
  for (const manifest of [tail, backup])
    if (manifest && (await isOnHistory(store, manifest)) === false)
      throw divergedArchive(repository, manifest.timestamp)
  return tail
}

/** A damaged object must not prevent the backup that replaces it. */
export function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof DbError) || !['data_corrupted', 'undefined_file'].includes(error.code)) throw error
}
