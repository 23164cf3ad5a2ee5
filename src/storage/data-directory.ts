/**
 * A data directory: its layout, its format versions, and its migration from earlier releases.
 *
 *   DIR/FORMAT    "latticedb data format 4\n": the version of this layout
 *   DIR/VERSIONS  JSON: for each disk format of the registry, the newest version that the directory may contain.
 *                 An entry for an engine's store format selects that engine; without one the engine is lsm
 *   DIR/KEYS      the wrapped data keys of an encrypted directory (docs/formats/encryption.md)
 *   DIR/COLD      the prefix of its objects in a cold store; cold-cache/ caches them (docs/formats/cold-tier.md)
 *   DIR/UNFINALIZED  keeps VERSIONS at the previous release's versions (unfinalized.ts)
 *   DIR/BALLAST   space reserved for a full disk (ballast.ts)
 *   DIR/log/      commit log segments         (docs/formats/commit-log.md)
 *   DIR/store/    SSTables and the manifest   (docs/formats/sstable.md, manifest.md), or another engine's files
 *
 * Versions are raised before anything else is written, so an older release never reads newer bytes.
 */
import { checkVersion, DbError, diskFormatsAt, formats, formatsOn } from '../base/index.ts'
import { type Io, readText, writeText } from '../io/index.ts'
import { type EngineName, engineNames } from './engine-names.ts'
import { isUnfinalized } from './unfinalized.ts'

const formatLine = /^latticedb data format ([0-9]{1,9})\n$/
const diskFormats = formatsOn('disk')
const engineFormats = formatsOn('engine')
const featureFormats = formatsOn('feature')
const storeFormat = (engine: EngineName): string => `${engine}Store`
/** The first layout that has a VERSIONS file. */
const versionedLayout = 4

export interface DirectoryVersions {
  readonly layout: number
  readonly engine: EngineName
  /** By format name. Empty before layout 4. */
  readonly recorded: Readonly<Record<string, number>>
}

export const logDirectory = (directory: string): string => `${directory}/log`
export const storeDirectory = (directory: string): string => `${directory}/store`

/**
 * Creates a data directory or migrates an existing one. The caller holds the directory lock. Each step is atomic and
 * idempotent, so the next call resumes after a crash. Throws incompatible_format before writing anything.
 * @param engine of a new directory. Default lsm.
 * @param clusterVersion an UNFINALIZED directory is raised only to the formats of this version
 */
export async function openDataDirectory(
  io: Io,
  directory: string,
  engine: EngineName = 'lsm',
  clusterVersion: number = formats.cluster.oldest,
): Promise<void> {
  const found = await findVersions(io, directory)
  if (found === undefined) await createLayout(io, directory)
  const store = [...engineFormats].filter(([name]) => name === storeFormat(found?.engine ?? engine))
  const features = [...featureFormats].filter(([name]) => found?.recorded[name] !== undefined)
  const held = await isUnfinalized(io, directory)
  const versions = [
    ...(held ? Object.entries(found?.recorded ?? {}) : []),
    ...(held ? Object.entries(diskFormatsAt(clusterVersion)) : []).map(
      ([name, version]) => [name, Math.max(version, found?.recorded[name] ?? 0)] as const,
    ),
    ...[...(held ? [] : diskFormats), ...store, ...features].map(([name, { current }]) => [name, current] as const),
  ]
  if (versions.some(([name, current]) => found?.recorded[name] !== current))
    await replaceText(io, directory, 'VERSIONS', `${JSON.stringify(Object.fromEntries(versions))}\n`)
  // Also covers a rename by an earlier process that was killed before it synced the directory.
  await io.disk.syncDirectory(directory)
  const { current } = formats.directory
  if (found?.layout === current) return
  await replaceText(io, directory, 'FORMAT', `latticedb data format ${current}\n`)
  await io.disk.syncDirectory(directory)
  if (found !== undefined) io.log.info('directory-migrated', { directory, from: found.layout, to: current })
}

/** Records an optional format before its first use, so that releases without it refuse the directory. */
export async function recordFeature(
  io: Io,
  directory: string,
  name: 'encryption' | 'chacha20' | 'coldTier' | 'snappy' | 'standby',
): Promise<void> {
  const { recorded } = await checkFormat(io, directory)
  const { current } = formats[name]
  if (recorded[name] !== current)
    await replaceText(io, directory, 'VERSIONS', `${JSON.stringify({ ...recorded, [name]: current })}\n`)
  await io.disk.syncDirectory(directory)
}

/** Returns the directory's engine, or for a new one the requested engine or lsm. Throws if the two conflict. */
export async function directoryEngine(io: Io, directory: string, requested?: EngineName): Promise<EngineName> {
  const engine = (await findVersions(io, directory))?.engine ?? requested ?? 'lsm'
  if (requested === undefined || requested === engine) return engine
  throw new DbError(
    'invalid_parameter_value',
    `the directory ${directory} uses the ${engine} storage engine, not ${requested}`,
    { hint: 'Omit the engine setting. To change engines, dump the data and restore it into a new directory.' },
  )
}

/** The names that a directory can have before its FORMAT file: those of an interrupted creation, and of file systems. */
const beforeFormat = new RegExp(
  String.raw`^(log|store|LOCK(\..*)?|(FORMAT|VERSIONS|KEYS|COLD|UNFINALIZED|STANDBY|RESTORING|FENCED|BALLAST)(\.new)?` +
    String.raw`|lost\+found|\.DS_Store|\.git(keep|ignore)|\.keep|\.snapshots?|\.zfs|\.nfs.*|Thumbs\.db|desktop\.ini)$`,
)

/** Throws, touching nothing, for a directory that is neither empty nor a data directory. Call it before taking the lock. */
export async function refuseForeign(io: Io, directory: string, isOurs = beforeFormat): Promise<void> {
  const names = await io.disk.list(directory)
  const foreign = names.filter((name) => !beforeFormat.test(name) && !isOurs.test(name)).sort()
  if (names.includes('FORMAT') || foreign.length === 0) return
  if (String(foreign) === 'temporary' && (await io.disk.list(`${directory}/temporary`)).length === 0) return
  throw new DbError(
    'object_not_in_prerequisite_state',
    `the directory ${directory} is neither empty nor a data directory`,
    {
      detail: `It has no FORMAT file, and holds "${foreign[0]}"${foreign.length > 1 ? ` and ${foreign.length - 1} more` : ''}.`,
      hint: `Name a new or empty directory, such as ${directory}/data.`,
    },
  )
}

/** Returns undefined for a new directory. */
export async function findVersions(io: Io, directory: string): Promise<DirectoryVersions | undefined> {
  return (await io.disk.list(directory)).includes('FORMAT') ? checkFormat(io, directory) : undefined
}

/** Reads a directory's versions. Throws incompatible_format unless this release reads all of them. */
export async function checkFormat(io: Io, directory: string): Promise<DirectoryVersions> {
  const subject = `the directory ${directory}`
  const line = formatLine.exec(await readText(io, `${directory}/FORMAT`))
  if (line === null)
    throw new DbError(
      'incompatible_format',
      `${subject} has an unknown format, not format ${formats.directory.current}`,
      { hint: 'Its FORMAT file is damaged, or it is not a LatticeDB data directory.' },
    )
  const layout = Number(line[1])
  checkVersion(formats.directory, layout, subject)
  const recorded = layout < versionedLayout ? {} : await readVersions(io, `${directory}/VERSIONS`)
  for (const [name, version] of Object.entries(recorded)) {
    const format = diskFormats.get(name) ?? engineFormats.get(name) ?? featureFormats.get(name)
    if (format === undefined)
      throw new DbError('incompatible_format', `${subject} uses the unknown format "${name}", version ${version}`, {
        hint: 'A newer release of LatticeDB wrote it. Use that release or a later one.',
      })
    checkVersion(format, version, `${subject} (${format.title})`)
  }
  return { layout, recorded, engine: engineNames.find((name) => storeFormat(name) in recorded) ?? 'lsm' }
}

async function readVersions(io: Io, path: string): Promise<Record<string, number>> {
  try {
    const versions: Record<string, number> | null = JSON.parse(await readText(io, path))
    if (versions?.directory !== undefined && Object.values(versions).every(Number.isInteger)) return versions
  } catch (error) {
    if (error instanceof DbError && error.code !== 'undefined_file') throw error
  }
  throw new DbError('data_corrupted', `${path} is missing or damaged`, {
    hint: 'Copy it from another directory that was last opened by the same release.',
  })
}

async function createLayout(io: Io, directory: string): Promise<void> {
  const parts = [logDirectory(directory), storeDirectory(directory)]
  for (const part of parts) {
    if ((await io.disk.list(part)).length === 0) continue
    throw new DbError('incompatible_format', `the directory ${directory} holds data of an unknown format`, {
      detail: `It has no FORMAT file; this release writes format ${formats.directory.current}.`,
    })
  }
  for (const part of [directory, ...parts]) await io.disk.makeDirectory(part)
}

/** Replaces a file atomically. The change is durable after the next sync of the directory. */
async function replaceText(io: Io, directory: string, name: string, text: string): Promise<void> {
  await writeText(io, `${directory}/${name}.new`, text)
  await io.disk.syncDirectory(directory)
  await io.disk.rename(`${directory}/${name}.new`, `${directory}/${name}`)
}
