/**
 * Where a database is, and how to get at it:
 *
 *   ':memory:'                          in this process, gone when closed
 *   'postgres://user@host:port/name'    over the network
 *   anything else                       a directory, in this process; one process at a time
 *
 * Not here: sessions (the channels), building the database (node/).
 */

import { DbError } from '../base/index.ts'
import type { Client } from './client.ts'
import { isConnectionString } from './connection-string.ts'
import { directoryOptions } from './directory-options.ts'
import { EmbeddedChannel } from './embedded-channel.ts'
import { defaultSessions, type OpenOptions, openRemote } from './open-remote.ts'
import { SessionClient } from './session-client.ts'

const streamSettings = ['broker', 'peerName', 'publishBytesPerSecond', 'publishLogBytes', 'checksumSeconds'] as const

/**
 * Opens a database. Raises connection_failure, invalid_password and the like for a remote one; lock_file_exists,
 * incompatible_format, data_corrupted, insufficient_privilege for a directory.
 */
export async function open(target: string, options: OpenOptions = {}): Promise<Client> {
  const local = (['engine', 'compaction', ...directoryOptions] as const).find((name) => options[name] !== undefined)
  if (local !== undefined && (target === ':memory:' || isConnectionString(target)))
    throw new DbError('invalid_parameter_value', `the option "${local}" applies only to a data directory`, {
      hint: `For a server, use lattice start --${local.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}.`,
    })
  const embedded = streamSettings.find((name) => options[name] !== undefined)
  if (embedded !== undefined && isConnectionString(target))
    throw new DbError('invalid_parameter_value', `the option "${embedded}" applies only to an embedded database`, {
      hint: "Set it in the server's configuration.",
    })
  return isConnectionString(target) ? openRemote(target, options) : openEmbedded(target, options)
}

async function openEmbedded(directory: string, options: OpenOptions): Promise<Client> {
  // Loaded only here: a remote client has no use for a whole node.
  const { openStandaloneSql } = await import('../node/database.ts')
  const { acquireDirectory } = await import('./shared-directory.ts')
  const hasStreams = streamSettings.some((name) => options[name] !== undefined)
  const streams = hasStreams ? await (await import('../node/streams.ts')).streamOptions(options) : undefined
  const shared = await acquireDirectory(directory, 'sql', options)
  const { io } = shared
  const { database, close } = await openStandaloneSql({ ...shared, streams }).catch(async (error: unknown) => {
    await shared.release()
    throw error
  })
  const user = options.user ?? 'lattice'
  const connect = async () =>
    new EmbeddedChannel(io, database, user, options.database ?? 'lattice', options.applicationName ?? '')
  const maxSessions = options.maxSessions ?? defaultSessions
  const onClose = async () => {
    await close()
    await shared.release()
  }
  return new SessionClient({ io, connect, maxSessions, onClose })
}
