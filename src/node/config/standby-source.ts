/** Reads a standby's source from a node's configuration. */
import { resolve } from 'node:path'
import type { StandbySource } from '../../backup/standby/follower.ts'
import { DbError } from '../../base/index.ts'
import { type Io, isDirectoryLocation } from '../../io/index.ts'
import { readKeyFile } from '../../security/index.ts'
import type { NodeConfig } from './config.ts'

const absolute = (location: string): string => (isDirectoryLocation(location) ? resolve(location) : location)

/** Returns undefined on a primary. Throws config_file_error for settings that a standby cannot have. */
export async function standbySource(io: Io, config: NodeConfig): Promise<StandbySource | undefined> {
  const { standbyOf, standbyKeyFile, archive } = config
  if (standbyOf === undefined && standbyKeyFile !== undefined)
    throw new DbError('config_file_error', '--standby-key-file needs --standby-of')
  if (standbyOf === undefined) return undefined
  const location = absolute(standbyOf)
  if (archive !== undefined && absolute(archive) === location)
    throw new DbError('config_file_error', '--archive and --standby-of name the same destination', {
      hint: 'A promoted standby starts a new history. Give it an empty archive destination.',
    })
  const keyFile = standbyKeyFile && resolve(standbyKeyFile)
  if (keyFile !== undefined) await readKeyFile(io, keyFile)
  return { location, keyFile }
}
