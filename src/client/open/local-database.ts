/** A database without a server's address: one in this process, or in the process that owns a shared directory. */
import type { Io, Socket } from '../../io/index.ts'
import type { Client, Listening, ListenOptions } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { SessionClient } from '../session/session-client.ts'
import { DriverStream } from './driver-stream.ts'
import { defaultSessions, type OpenOptions } from './open-remote.ts'
import { withEndpoint } from './pg-endpoint.ts'

export interface LocalDatabase {
  readonly io: Io
  connect(): Promise<Channel>
  /** Serves the PostgreSQL protocol to a driver. */
  accept(socket: Socket): Promise<void>
  fork(): Promise<Client>
  serve(options: ListenOptions): Promise<Listening>
  close(): Promise<void>
}

export function loginOf({ user = 'lattice', database = 'lattice' }: OpenOptions): { user: string; database: string } {
  return { user, database }
}

/** @param onClosed called after the client has closed */
export function localClient(local: LocalDatabase, options: OpenOptions, onClosed?: () => void): Client {
  const { io } = local
  const client = new SessionClient({
    io,
    connect: () => local.connect(),
    maxSessions: options.maxSessions ?? defaultSessions,
    onClose: () => local.close().finally(onClosed),
    fork: () => local.fork(),
    serve: (ports) => local.serve(ports),
    failsOver: options.shared,
    findsSelfDeadlocks: true,
  })
  const connect = (): DriverStream => new DriverStream((socket) => local.accept(socket), io.guest)
  return withEndpoint(client, { ...loginOf(options), connect })
}
