/** The client of a database in this process, and of its forks. */
import { DbError, version } from '../../base/index.ts'
import { realPath } from '../../io/node/real-path.ts'
import type { Client, Listening, ListenOptions } from '../client.ts'
import { EmbeddedChannel } from '../connection/embedded-channel.ts'
import { closed as closedError } from '../connection/pool.ts'
import { checkOptions } from '../options.ts'
import { SessionClient } from '../session/session-client.ts'
import { streamSettings } from './directory-options.ts'
import { DriverStream } from './driver-stream.ts'
import { EmbeddedDatabase, type SqlOptions } from './embedded-database.ts'
import { InProcessServer } from './in-process-server.ts'
import { defaultSessions, type OpenOptions } from './open-remote.ts'
import { withEndpoint } from './pg-endpoint.ts'
import { acquireDirectory, type DirectoryReference, forkDirectory } from './shared-directory.ts'

/** The copy of this module that has a directory open, and the number of its clients. */
interface Owner {
  readonly open: typeof openTarget
  clients: number
}

/** A dev server may evaluate the package again on reload, and a program may load both its ES and CommonJS builds. */
const owners = ((globalThis as Record<symbol, Map<string, Owner> | undefined>)[
  Symbol.for(`latticedb.directories.${version}`)
] ??= new Map())

export async function openEmbedded(target: string, options: OpenOptions): Promise<Client> {
  if (target === ':memory:') return openTarget(target, options, () => {})
  const path = realPath(target)
  const owner = owners.get(path) ?? { open: openTarget, clients: 0 }
  owners.set(path, owner)
  owner.clients++
  const left = (): void => void (--owner.clients === 0 && owners.delete(path))
  try {
    return await owner.open(target, options, left)
  } catch (error) {
    left()
    throw error
  }
}

/** @param onClosed called after the client has closed */
async function openTarget(target: string, options: OpenOptions, onClosed: () => void): Promise<Client> {
  const given = streamSettings.map((name) => options[name])
  const settings = given.some((value) => value !== undefined) ? JSON.stringify(given) : undefined
  const streams = settings && (await (await import('../../node/config/streams.ts')).streamOptions(options))
  return openClient(
    await acquireDirectory(target, options),
    options,
    { streams: streams || undefined, threads: options.threads },
    settings,
    onClosed,
  )
}

/** Takes over the reference: closing the client releases it, and so does a failure to open. */
async function openClient(
  shared: DirectoryReference,
  options: OpenOptions,
  sql: SqlOptions,
  settings?: string,
  onClosed?: () => void,
): Promise<Client> {
  const { io } = shared
  const embedded = await EmbeddedDatabase.acquire(shared, sql, settings).catch(async (error: unknown) => {
    await shared.release()
    throw error
  })
  const database = embedded.sql
  const { user = 'lattice', database: name = 'lattice', applicationName = '', maxSessions = defaultSessions } = options
  // A reload leaves the previous client and its pool open. Their idle sessions must not use up max_connections.
  const allowance = embedded.users > 1 ? maxSessions + defaultSessions + 1 : 0
  database.maxConnections += allowance
  const server = new InProcessServer(io, database)
  const forking = new Set<Promise<Client>>()
  let closed = false
  const fork = (): Promise<Client> => {
    if (closed) return Promise.reject(closedError())
    const forked = forkDirectory(shared).then((copy) => openClient(copy, options, { forkOf: database }))
    forking.add(forked)
    return forked.finally(() => forking.delete(forked))
  }
  const serve = async (ports: ListenOptions): Promise<Listening> => {
    if (closed) throw closedError()
    checkPorts(ports)
    const { port, consolePort } = await embedded.listen(ports)
    const url = `postgres://${encodeURIComponent(user)}@127.0.0.1:${port}/${encodeURIComponent(name)}`
    return { url, consoleUrl: `http://127.0.0.1:${consolePort}/` }
  }
  const onClose = async (): Promise<void> => {
    closed = true
    await Promise.allSettled(forking)
    await server.close()
    database.maxConnections -= allowance
    await embedded.release()
    await shared.release()
    onClosed?.()
  }
  const connect = async (): Promise<EmbeddedChannel> => new EmbeddedChannel(io, database, user, name, applicationName)
  const client = new SessionClient({ io, connect, maxSessions, onClose, fork, serve, findsSelfDeadlocks: true })
  return withEndpoint(client, {
    user,
    database: name,
    connect: () => new DriverStream((socket) => server.accept(socket)),
  })
}

function checkPorts(ports: ListenOptions): void {
  checkOptions(ports, ['port', 'consolePort'], 'listen')
  for (const [name, port = 0] of Object.entries(ports))
    if (!Number.isInteger(port) || port < 0 || port > 65535)
      throw new DbError('invalid_parameter_value', `the option "${name}" must be a number from 0 to 65535`)
}
