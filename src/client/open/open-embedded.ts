/** The client of a database in this process, and of its forks. */
import { DbError } from '../../base/index.ts'
import { openStandaloneSql } from '../../node/database.ts'
import type { Client } from '../client.ts'
import { EmbeddedChannel } from '../connection/embedded-channel.ts'
import { SessionClient } from '../session/session-client.ts'
import { InProcessServer } from './in-process-server.ts'
import { defaultSessions, type OpenOptions } from './open-remote.ts'
import { withEndpoint } from './pg-endpoint.ts'
import { type DirectoryReference, forkDirectory } from './shared-directory.ts'

type SqlOptions = Pick<Parameters<typeof openStandaloneSql>[0], 'streams' | 'forkOf'>

/** Takes over the reference: closing the client releases it, and so does a failure to open. */
export async function openEmbedded(shared: DirectoryReference, options: OpenOptions, sql: SqlOptions): Promise<Client> {
  const { io } = shared
  const { database, close } = await openStandaloneSql({ ...shared, ...sql }).catch(async (error: unknown) => {
    await shared.release()
    throw error
  })
  const { user = 'lattice', database: name = 'lattice', applicationName = '', maxSessions = defaultSessions } = options
  const server = new InProcessServer(io, database)
  const forking = new Set<Promise<Client>>()
  let closed = false
  const fork = (): Promise<Client> => {
    if (closed) return Promise.reject(new DbError('connection_does_not_exist', 'the client is closed'))
    const forked = forkDirectory(shared).then((copy) => openEmbedded(copy, options, { forkOf: database }))
    forking.add(forked)
    return forked.finally(() => forking.delete(forked))
  }
  const onClose = async (): Promise<void> => {
    closed = true
    await Promise.allSettled(forking)
    await server.close()
    await close()
    await shared.release()
  }
  const connect = async (): Promise<EmbeddedChannel> => new EmbeddedChannel(io, database, user, name, applicationName)
  const client = new SessionClient({ io, connect, maxSessions, onClose, fork })
  return withEndpoint(client, { user, database: name, connect: () => server.connect() })
}
