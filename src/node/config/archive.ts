/** Starts continuous archiving from a node's configuration. */
import { resolve } from 'node:path'
import { DbError } from '../../base/index.ts'
import type { SqlDatabase } from '../../database/index.ts'
import { type Io, isDirectoryLocation, openObjectStore } from '../../io/index.ts'
import { backupServiceOf } from '../../operations/backup/backup-service.ts'
import { readKeyFile } from '../../security/index.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { within } from '../../sql/session/database/within.ts'
import { fencePrimary } from '../identity/fencing.ts'
import type { NodeConfig } from './config.ts'

/** A start waits this long for the archive to say whether a standby has been promoted. */
const fenceCheckMs = 3_000

/**
 * Rejects a malformed destination or key file. An unreachable destination does not keep the node from serving.
 * @param promoted on a standby, which archives only after its promotion
 */
export async function startArchive(
  io: Io,
  config: NodeConfig,
  database: SqlDatabase,
  promoted?: Promise<void>,
): Promise<void> {
  const { archive, archiveKeyFile, archiveCompression: compression } = config
  if (archive === undefined && archiveKeyFile !== undefined)
    throw new DbError('config_file_error', '--archive-key-file needs --archive')
  if (archive === undefined) return
  const location = isDirectoryLocation(archive) ? resolve(archive) : archive
  const keyFile = archiveKeyFile && resolve(archiveKeyFile)
  openObjectStore(io, location)
  if (keyFile !== undefined) await readKeyFile(io, keyFile)
  const fence = fencePrimary(io, config.data, (database as Database).cluster)
  const start = () => backupServiceOf(database).archive({ location, keyFile, compression, fence })
  if (promoted === undefined) await within(io, fenceCheckMs, start().checkFence())
  else void promoted.then(start)
}
