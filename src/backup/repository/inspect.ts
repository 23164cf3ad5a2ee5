/** Lists and verifies the contents of a backup destination. */
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { EntryReader } from '../stream/entries.ts'
import { formatTime } from '../time-text.ts'
import { type Manifest, manifestName, nameOf, type Part, prefixes, storedBytes } from './manifest.ts'
import { collect, pipelined } from './pipeline.ts'
import { noBackups, type Repository } from './repository.ts'

export interface BackupSummary {
  /** The time that the backup restores to, which also names it. */
  readonly time: string
  readonly kind: Manifest['kind']
  readonly bytes: number
  readonly entries: number
  /** The release that wrote it. */
  readonly version: string
}

export interface Listing {
  readonly backups: readonly BackupSummary[]
  /** The ranges in which the archive can restore any time. */
  readonly archive: readonly { readonly from: string; readonly to: string }[]
}

export function summarize(manifest: Manifest): BackupSummary {
  const entries = manifest.parts.reduce((sum, { count }) => sum + count, 0)
  const { kind, version = '0.0.1' } = manifest
  return { time: formatTime(manifest.timestamp), kind, bytes: storedBytes(manifest), entries, version }
}

async function* readManifests(repository: Repository, prefix: string): AsyncGenerator<Manifest> {
  yield* pipelined(await repository.timestamps(prefix), knobs.backupManifestsInFlight, (at) =>
    repository.readManifest(prefix, at),
  )
}

export async function listBackups(repository: Repository): Promise<Listing> {
  const backups = await collect(readManifests(repository, prefixes.backup))
  const runs: [Timestamp, Timestamp][] = []
  for await (const { after, timestamp } of readManifests(repository, prefixes.archive)) {
    if (runs.at(-1)?.[1] === after) runs.at(-1)![1] = timestamp
    else runs.push([after, timestamp])
  }
  const archive = runs.flatMap(([start, end]) => {
    const base = backups.find(({ timestamp }) => timestamp >= start && timestamp < end)
    return base === undefined ? [] : { from: formatTime(base.timestamp), to: formatTime(end) }
  })
  return { backups: backups.map(summarize), archive }
}

export interface Verification {
  objects: number
  bytes: number
  readonly problems: string[]
}

/** Reads and decodes every object, and checks that no backup or segment lacks its predecessor. */
export async function verifyBackups(repository: Repository, progress?: (so: Verification) => void) {
  const result: Verification = { objects: 0, bytes: 0, problems: [] }
  const report = (error: unknown): undefined => {
    if (!(error instanceof DbError) || !['data_corrupted', 'undefined_file'].includes(error.code)) throw error
    result.problems.push(error.message)
  }
  const verifyPart = async (part: Part): Promise<void> => {
    let count = 0
    for (const entries = new EntryReader(await repository.readPart(part)); entries.next();) count++
    if (count !== part.count) throw new DbError('data_corrupted', `${part.name} has ${count} of ${part.count} entries`)
    result.objects++
    result.bytes += part.bytes
  }
  const backups = await repository.timestamps(prefixes.backup)
  if (backups.length === 0) throw noBackups(repository.location)
  for (const prefix of [prefixes.backup, prefixes.archive]) {
    let previous: Manifest | undefined
    const read = (at: Timestamp) => repository.readManifest(prefix, at).catch(report)
    for await (const manifest of pipelined(await repository.timestamps(prefix), knobs.backupManifestsInFlight, read)) {
      const known = result.problems.length
      if (manifest !== undefined && !backups.includes(manifest.after)) {
        if (manifest.kind === 'incremental') report(repository.missing(nameOf(prefix, manifest.after)))
        if (
          manifest.kind === 'archive' &&
          previous &&
          previous.timestamp !== manifest.after &&
          manifest.after > backups[0]
        )
          report(repository.missing(nameOf(prefix, previous.timestamp)))
      }
      previous = manifest
      if (manifest !== undefined) result.objects++
      for await (const _ of repository.transfer(manifest?.parts ?? [], (part) => verifyPart(part).catch(report)))
        progress?.(result)
      // Retention may have deleted it meanwhile, and deletes a manifest before its parts.
      if (
        manifest !== undefined &&
        result.problems.length > known &&
        !(await repository.objects.get(manifestName(manifest)))
      )
        result.problems.length = known
    }
  }
  return result
}
