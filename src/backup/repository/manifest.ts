/** Manifests and object names (docs/formats/backup.md). A manifest is written last, so it proves that its parts exist. */
import { checkVersion, diskFormatsAt, formatsOn, type Timestamp, type VersionGate, version } from '../../base/index.ts'
import type { Section } from '../stream/entries.ts'
import type { Positions } from '../stream/source.ts'

export interface Part {
  readonly name: string
  readonly section: Section
  /** The stored size. */
  readonly bytes: number
  readonly checksum: number
  readonly count: number
  readonly storages?: readonly [number, number]
}

export interface Manifest {
  readonly kind: 'full' | 'incremental' | 'archive'
  /** The timestamp of the backup or archive segment that this one continues; 0 for a full backup. */
  readonly after: Timestamp
  readonly timestamp: Timestamp
  readonly positions: Positions
  /** Set if a backup's quorum rows are in key order: all rows, or the differences from the backups that it continues. */
  readonly quorumRows?: 'all' | 'changed'
  /** The versions of the disk formats that the writer used. */
  readonly formats: Readonly<Record<string, number>>
  /** The writer's release, and the place in its store's history (history.ts). Release 0.0.1 wrote neither. */
  readonly version?: string
  readonly history?: readonly [run: string, position: number]
  readonly parts: readonly Part[]
}

/** A backup is named by its timestamp. An archive segment is named by `after`, so that two writers of it collide. */
export const prefixes = { backup: 'backup-', backupPart: 'data-', archive: 'archive-', archivePart: 'log-' } as const

export const nameOf = (prefix: string, at: Timestamp): string => prefix + String(at).padStart(16, '0')
export const timestampOf = (name: string): Timestamp => Number(name.split('-')[1])

export function manifestName({ kind, after, timestamp }: Manifest): string {
  return kind === 'archive' ? nameOf(prefixes.archive, after) : nameOf(prefixes.backup, timestamp)
}

/** The formats of the keys and values in a backup. */
const contentFormats = [...formatsOn('disk')].filter(([, { media }]) => media.length > 1)

/** Until an upgrade is finalized, the data has the previous release's formats, and that release can restore it. */
export function writerOf(gate: VersionGate): Pick<Manifest, 'formats' | 'version'> {
  const versions = contentFormats.map(([name]) => [name, diskFormatsAt(gate.version)[name]])
  return { formats: Object.fromEntries(versions), version }
}

/** Throws incompatible_format unless this release reads the manifest's data. */
export function checkFormats(manifest: Manifest, location: string): void {
  for (const [name, format] of contentFormats)
    checkVersion(format, manifest.formats[name] ?? format.current, `${manifestName(manifest)} in ${location}`)
}

export const storedBytes = ({ parts }: Manifest): number => parts.reduce((sum, { bytes }) => sum + bytes, 0)
