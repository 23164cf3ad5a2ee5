/** The parts of a node that serve SQL on its HTTP port. Each request or WebSocket is a connection of the SQL port's server. */
import type { IncomingMessage } from 'node:http'
import type { MemoryAccount } from '../../../base/memory-account.ts'
import type { Log, Socket } from '../../../io/index.ts'
import type { PgServer } from '../../pg/index.ts'
import { checkPassword } from '../console/authentication.ts'

export interface SqlPort {
  readonly server: PgServer
  readonly log: Log
  /** Web pages of these origins may connect. */
  readonly origins: readonly string[]
  /** Counts the requests, results and WebSocket messages that are held whole. */
  readonly memory: MemoryAccount
}

/** Neither loopback nor the operator's password admits a client here. */
const rolesOnly = { trustsLoopback: false, trustsRemote: false }

export function addressOf({ socket: { remoteAddress = 'unknown', remotePort } }: IncomingMessage): string {
  return remoteAddress.includes(':') ? `[${remoteAddress}]:${remotePort}` : `${remoteAddress}:${remotePort}`
}

export function connect({ server }: SqlPort, request: IncomingMessage, socket: Socket): void {
  server.acceptTunnel(socket, {
    isEncrypted: 'encrypted' in request.socket,
    checkPassword: (user, password, verifier) => checkPassword(user, password, verifier, rolesOnly),
  })
}
