/** The interfaces through which connections use a node's worker threads (node/threads). */
import type { SecureSocket, Socket, TlsServerOptions } from '../../io/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'

/** The thread that owns a client's socket. It can run the client's requests, and passes on those that it cannot. */
export interface SessionCarrier {
  secure(options: TlsServerOptions, begun: Uint8Array | undefined): Promise<SecureSocket>
  /** Offers a session that has no transaction, no unread input and no unsent output. Input means that it is back. */
  lend(session: SqlSession, messageBytes: number): void
  /** Returns false if the session is not lent. Otherwise it calls back once the session's running request has ended. */
  recall(returned: () => void): boolean
}

export interface ConnectionWorkers {
  /** The number of requests that they have run. */
  readonly requests: number
  /** Moves an unread socket to a worker. Returns undefined if it has to stay. */
  adopt(socket: Socket): (Socket & SessionCarrier) | undefined
}
