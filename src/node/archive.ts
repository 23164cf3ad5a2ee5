/** Starts continuous archiving from a node's configuration. */
import { resolve } from 'node:path'
import { DbError } from '../base/index.ts'
import { type Io, isDirectoryLocation, openObjectStore } from '../io/index.ts'
import { readKeyFile } from '../security/index.ts'
import { backupServiceOf } from '../sql/backup/backup-service.ts'
import type { SqlDatabase } from '../sql/index.ts'
import type { NodeConfig } from './config.ts'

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
  const start = () => backupServiceOf(database).archive({ location, keyFile, compression })
  if (promoted === undefined) start()
  else void promoted.then(start)
}
