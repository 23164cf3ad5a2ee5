/**
 * Chooses the objects that reproduce a point in time, and reads them.
 *
 *   full backup ─► incremental backups ─► archive segments, cut at the target
 */
import { DbError, knobs, maxTimestamp, type Timestamp } from '../../base/index.ts'
import type { Section } from '../stream/entries.ts'
import { formatTime } from '../time-text.ts'
import { type Manifest, nameOf, type Part, prefixes } from './manifest.ts'
import { pipelined } from './pipeline.ts'
import { noBackups, type Repository } from './repository.ts'

/** The entries of the part with timestamps in (after, until] belong to the restore. */
export interface RestoreStep {
  readonly part: Part
  readonly after: Timestamp
  readonly until: Timestamp
}

export interface RestorePlan {
  readonly timestamp: Timestamp
  readonly steps: readonly RestoreStep[]
}

/** Returns the backup's manifest, preceded by those that it depends on. */
export async function readChain(repository: Repository, at: Timestamp): Promise<Manifest[]> {
  const chain = [await repository.readManifest(prefixes.backup, at)]
  while (chain[0].kind !== 'full') chain.unshift(await repository.readManifest(prefixes.backup, chain[0].after))
  return chain
}

/** Returns the backups at the end of a chain that together hold its quorum rows. */
export function quorumChain(chain: readonly Manifest[]): Manifest[] {
  return chain.slice(chain.findLastIndex(({ quorumRows }) => quorumRows !== 'changed'))
}

/**
 * The index of the first segment that a restore from the backup reads. The segment before the backup's is included: its
 * quorum rows and events may have been read after the backup's.
 */
export function firstSegmentFor(segments: readonly Timestamp[], backup: Timestamp): number {
  return Math.max(0, segments.findLastIndex((after) => after <= backup) - 1)
}

/** Without a target, plans for the newest restorable time. Fails before any data is read if an object is missing. */
export async function planRestore(repository: Repository, target?: Timestamp): Promise<RestorePlan> {
  const backups = await repository.timestamps(prefixes.backup)
  if (backups.length === 0) throw noBackups(repository.location)
  const base = backups.findLast((at) => at <= (target ?? maxTimestamp))
  if (base === undefined) throw outsideArchive(target!, `the oldest backup is from ${formatTime(backups[0])}`)
  const chain = await readChain(repository, base)
  const { segments, reached } = await readSegments(repository, base, target)
  const timestamp = target ?? reached
  if (reached < timestamp) throw outsideArchive(timestamp, `the nearest earlier time is ${formatTime(reached)}`)
  const quorumBackups = quorumChain(chain)
  const steps = [...chain, ...segments].flatMap((manifest) =>
    manifest.parts.flatMap((part): RestoreStep[] => {
      const isArchive = manifest.kind === 'archive'
      if (part.section === 'snapshot' || part.section === 'changes')
        return manifest.after < timestamp ? [{ part, after: isArchive ? base : 0, until: timestamp }] : []
      if (part.section === 'quorum' && !isArchive && !quorumBackups.includes(manifest)) return []
      // A quorum record replaces earlier ones, so it is the only trace of the writes before its round.
      const isWhole = part.section === 'quorum' ? manifest.timestamp <= timestamp : segments.length === 0 || !target
      return [{ part, after: -1, until: isWhole ? maxTimestamp : timestamp }]
    }),
  )
  await requireParts(repository, steps)
  return { timestamp, steps }
}

/** Reads the segments from the backup to one past the target, which holds the quorum rows and events that arrived late. */
async function readSegments(repository: Repository, base: Timestamp, target: Timestamp | undefined) {
  const segments: Manifest[] = []
  let reached = base
  if (target === base) return { segments, reached }
  const all = await repository.timestamps(prefixes.archive)
  const beyond = all.findIndex((after) => after >= (target ?? maxTimestamp))
  const wanted = all.slice(firstSegmentFor(all, base), beyond < 0 ? undefined : beyond + 1)
  const read = (after: Timestamp) => repository.readManifest(prefixes.archive, after)
  for await (const segment of pipelined(wanted, knobs.backupManifestsInFlight, read)) {
    if (segment.after > reached) {
      // The archive restarts only from a backup, so any other gap is a lost segment.
      if (segment.after <= (target ?? maxTimestamp) && reached < (target ?? maxTimestamp))
        throw repository.missing(nameOf(prefixes.archive, reached))
      break
    }
    segments.push(segment)
    reached = Math.max(reached, segment.timestamp)
  }
  // An archive that ended before the backup has nothing to add.
  return { segments: reached > base ? fromLastGap(segments) : [], reached }
}

function fromLastGap(segments: readonly Manifest[]): Manifest[] {
  return segments.slice(segments.findLastIndex((segment, i) => segment.after !== segments[i - 1]?.timestamp))
}

async function requireParts(repository: Repository, steps: readonly RestoreStep[]): Promise<void> {
  const present = new Set(await repository.names(''))
  for (const { part } of steps) if (!present.has(part.name)) throw repository.missing(part.name)
}

function outsideArchive(target: Timestamp, nearest: string): DbError {
  return new DbError('invalid_parameter_value', `${formatTime(target)} is outside the archive: ${nearest}`, {
    hint: 'lattice backup list shows the restorable times.',
  })
}

/** Yields the steps of the sections, in order, with their entries. */
export function readSteps(
  repository: Repository,
  steps: readonly RestoreStep[],
  sections: readonly Section[],
): AsyncGenerator<RestoreStep & { readonly bytes: Uint8Array }> {
  const wanted = steps.filter(({ part }) => sections.includes(part.section))
  return repository.transfer(wanted, async (step) => ({
    ...step,
    bytes: await repository.readPart(step.part),
  }))
}
