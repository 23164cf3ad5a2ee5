/** Chooses and opens the storage engine of a data directory (docs/reference/storage-engines.md). */
import { DbError } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import { MvccEngine } from './adapters/mvcc-engine.ts'
import { backends, openVersionStore } from './adapters/open-store.ts'
import { directoryEngine, openDataDirectory } from './data-directory.ts'
import type { Engine } from './engine.ts'
import { type EngineName, engineNames } from './engine-names.ts'
import { openEngine } from './lsm/lsm-engine.ts'
import type { LsmOptions } from './lsm/lsm-options.ts'

export interface EngineChoice extends Pick<LsmOptions, 'compaction'> {
  /** Default: the directory's engine, or lsm for a new directory. */
  readonly engine?: EngineName
  /** Allows a standby's directory. */
  readonly standby?: boolean
}

/** A file that exists while a restore writes the directory. */
export const restoreMarker = 'RESTORING'
/** A file that exists until a standby is promoted. */
export const standbyMarker = 'STANDBY'

export function checkEngineName(engine: EngineName | undefined): void {
  if (engine !== undefined && !engineNames.includes(engine))
    throw new DbError('invalid_parameter_value', `unknown storage engine "${engine}"`, {
      hint: `Use one of ${engineNames.join(', ')}.`,
    })
}

/**
 * Creates or migrates a directory for its engine. Call it under the directory lock, before opening the commit log.
 * Throws before writing anything if the choice conflicts with the directory or a package is missing.
 */
export async function selectEngine(
  io: Io,
  directory: string,
  choice: EngineChoice,
  restoring = false,
): Promise<EngineName> {
  const names = await io.disk.list(directory)
  if (!choice.standby && names.includes(standbyMarker))
    throw new DbError('object_not_in_prerequisite_state', `the directory ${directory} belongs to a standby`, {
      hint: 'Run it with lattice start --standby-of. To make it writable, then run lattice promote.',
    })
  if (!restoring && names.includes(restoreMarker))
    throw new DbError('object_not_in_prerequisite_state', `the restore into ${directory} did not finish`, {
      hint: 'Empty the directory and restore again.',
    })
  const name = await directoryEngine(io, directory, choice.engine)
  if (name === 'lsm') return name
  if (choice.compaction === 'size-tiered')
    throw new DbError('invalid_parameter_value', `the ${name} storage engine has no size-tiered compaction`, {
      hint: 'Remove the compaction setting. It applies only to the lsm engine.',
    })
  backends[name]()
  await openDataDirectory(io, directory, name)
  return name
}

/** Opens the engine that `selectEngine` returned. */
export async function openSelectedEngine(name: EngineName, options: LsmOptions): Promise<Engine> {
  return name === 'lsm' ? openEngine(options) : new MvccEngine(name, await openVersionStore(name, options), options)
}
