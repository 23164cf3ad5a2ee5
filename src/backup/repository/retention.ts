/** Deletes expired backups, the archive before the oldest remaining one, and parts that failed backups left behind. */
import { knobs } from '../../base/index.ts'
import { nameOf, prefixes, timestampOf } from './manifest.ts'
import { collect, pipelined } from './pipeline.ts'
import type { Repository } from './repository.ts'
import { firstSegmentFor, readChain } from './restore-plan.ts'

/** Keeps the newest `keep` backups and those that they depend on. An interruption leaves only restorable backups. */
export async function applyRetention(repository: Repository, keep: number | undefined): Promise<void> {
  const backups = await repository.timestamps(prefixes.backup)
  // Without a limit, only the newest backup's leftovers are examined, so that a damaged old backup fails nothing.
  const kept = new Map<number, readonly string[]>()
  for (const at of backups.slice(-(keep ?? 1)).reverse())
    if (!kept.has(at))
      for (const { timestamp, parts } of await readChain(repository, at))
        kept.set(
          timestamp,
          parts.map(({ name }) => name),
        )
  const oldest = Math.min(...kept.keys())
  // Dependants go before their parents, and manifests before their parts.
  if (keep !== undefined)
    for (const at of backups.toReversed())
      if (!kept.has(at)) await repository.objects.delete(nameOf(prefixes.backup, at))
  const needed = new Set([...kept.values()].flat())
  const examinedAfter = keep === undefined ? (backups.at(-2) ?? 0) : 0
  // A backup that starts later names its parts by a later timestamp.
  const isGarbage = (name: string): boolean =>
    timestampOf(name) > examinedAfter && timestampOf(name) <= backups.at(-1)! && !needed.has(name)
  await deleteAll(repository, (await repository.names(prefixes.backupPart)).filter(isGarbage))
  if (keep === undefined) return
  const segments = await repository.timestamps(prefixes.archive)
  const first = segments[firstSegmentFor(segments, oldest)] ?? 0
  for (const prefix of [prefixes.archive, prefixes.archivePart]) {
    const expired = (await repository.names(prefix)).filter((name) => timestampOf(name) < first)
    await deleteAll(repository, expired)
  }
}

async function deleteAll({ objects }: Repository, names: readonly string[]): Promise<void> {
  await collect(pipelined(names, knobs.backupManifestsInFlight, (name) => objects.delete(name)))
}
