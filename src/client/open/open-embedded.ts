/** A database in this process, and its forks. */
import { DbError } from '../../base/index.ts'
import type { Client, Listening, ListenOptions } from '../client.ts'
import { EmbeddedChannel } from '../connection/embedded-channel.ts'
import { closed as closedError } from '../connection/pool.ts'
import { checkOptions } from '../options.ts'
import { streamSettings } from './directory-options.ts'
import { EmbeddedDatabase, type SqlOptions } from './embedded-database.ts'
import { InProcessServer } from './in-process-server.ts'
import { type LocalDatabase, localClient, loginOf } from './local-database.ts'
import { defaultSessions, type OpenOptions } from './open-remote.ts'
import { acquireDirectory, closeOrFail, type DirectoryReference, forkDirectory } from './shared-directory.ts'

export async function openEmbedded(target: string, options: OpenOptions): Promise<LocalDatabase> {
  const given = streamSettings.map((name) => options[name])
  const settings = given.some((value) => value !== undefined) ? JSON.stringify(given) : undefined
  const streams = settings && (await (await import('../../node/config/streams.ts')).streamOptions(options))
  return startSql(
    await acquireDirectory(target, options),
    options,
    { streams: streams || undefined, threads: options.threads },
    settings,
  )
}

/** Takes over the reference: closing the database releases it, and so does a failure to open. */
async function startSql(
  shared: DirectoryReference,
  options: OpenOptions,
  sql: SqlOptions,
  settings?: string,
): Promise<LocalDatabase> {
  const { io } = shared
  const embedded = await io.guest
    .during(EmbeddedDatabase.acquire(shared, sql, settings))
    .catch(async (error: unknown) => {
      await shared.release()
      throw error
    })
  const database = embedded.sql
  const { user, database: name } = loginOf(options)
  const { applicationName = '', maxSessions = defaultSessions } = options
  // A reload leaves the previous client and its pool open. Their idle sessions must not use up max_connections.
  const allowance = embedded.users > 1 ? maxSessions + defaultSessions + 1 : 0
  database.maxConnections += allowance
  const server = new InProcessServer(io, database)
  const forking = new Set<Promise<Client>>()
  let closed = false
  const requireOpen = (): void => {
    if (closed || io.guest.failure !== undefined) throw io.guest.failure ?? closedError()
  }
  const fork = async (): Promise<Client> => {
    requireOpen()
    const forked = io.guest
      .during(forkDirectory(shared))
      .then(async (copy) => localClient(await startSql(copy, options, { forkOf: database }), options))
    forking.add(forked)
    return forked.finally(() => forking.delete(forked))
  }
  const serve = async (ports: ListenOptions): Promise<Listening> => {
    requireOpen()
    checkPorts(ports)
    const { port, consolePort } = await embedded.listen(ports)
    const url = `postgres://${encodeURIComponent(user)}@127.0.0.1:${port}/${encodeURIComponent(name)}`
    return { url, consoleUrl: `http://127.0.0.1:${consolePort}/` }
  }
  const close = async (): Promise<void> => {
    closed = true
    await Promise.allSettled(forking)
    database.maxConnections -= allowance
    await closeOrFail(io, () => server.close().then(() => embedded.release()))
    await shared.release()
  }
  const connect = async (): Promise<EmbeddedChannel> => new EmbeddedChannel(io, database, user, name, applicationName)
  return { io, connect, accept: (socket) => server.accept(socket), fork, serve, close }
}

function checkPorts(ports: ListenOptions): void {
  checkOptions(ports, ['port', 'consolePort'], 'listen')
  for (const [name, port = 0] of Object.entries(ports))
    if (!Number.isInteger(port) || port < 0 || port > 65535)
      throw new DbError('invalid_parameter_value', `the option "${name}" must be a number from 0 to 65535`)
}
