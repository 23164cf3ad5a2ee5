/** `Client.backup`: a call of `lattice_backup()`. */

import { resolve } from 'node:path'
import { isDirectoryLocation } from '../../io/index.ts'
import type { Queryable } from '../client.ts'

export interface BackupOptions {
  /** A file of 32 random bytes on the server, which encrypts the destination. */
  readonly keyFile?: string
  readonly compression?: 'zstd' | 'none'
  /** From 1, the default and the fastest, to 19. */
  readonly compressionLevel?: number
  /** Takes a full backup even if an incremental one is possible. */
  readonly full?: boolean
  /** Takes a full backup when the last one and its incrementals number this many. Default 14. */
  readonly fullEvery?: number
  /** Deletes all but this many backups and those that they depend on. */
  readonly keep?: number
  readonly bytesPerSecond?: number
  /** How long the database keeps history so that the next backup can be incremental. Default 25 hours. */
  readonly historySeconds?: number
}

export interface BackupResult {
  readonly job: number
  /** The time that the backup restores to, as `lattice restore --at` takes it. */
  readonly time: string
  readonly kind: 'full' | 'incremental'
  readonly bytes: number
  readonly entries: number
}

/** The server takes absolute paths only. */
export const absoluteLocation = (location: string): string =>
  isDirectoryLocation(location) ? resolve(location) : location

export function backupOptionsJson(options: { readonly keyFile?: string }): string {
  return JSON.stringify({ ...options, keyFile: options.keyFile && resolve(options.keyFile) })
}

export async function backUp(client: Queryable, destination: string, options: BackupOptions): Promise<BackupResult> {
  const values = [absoluteLocation(destination), backupOptionsJson(options)]
  const { rows } = await client.query<{ result: BackupResult }>(
    'select pg_catalog.lattice_backup($1, $2) as result',
    values,
  )
  return rows[0].result
}
