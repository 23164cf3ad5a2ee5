/** The interfaces through which connections use a node's worker threads (node/threads). */
import type { SecureSocket, Socket, TlsServerOptions } from '../../io/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'

/** The thread that owns a client's socket. It can run the client's requests, and passes on those that it cannot. */
export interface SessionCarrier {
  secure(options: TlsServerOptions, begun: Uint8Array | undefined): Promise<SecureSocket>
  /** Offers a session that has no transaction, no unread input and no unsent output. Input means that it is back. */
  lend(session: SqlSession, messageBytes: number): void
  /**
   * Returns false if the session is not lent. Otherwise it calls back once the session's running request has ended.
   * @param interrupts that request ends the session with 57P01
   */
  recall(returned: () => void, interrupts?: boolean): boolean
}

export interface ConnectionWorkers {
  /** The number of requests that they have run. */
  readonly requests: number
  /** Moves an unread socket to a worker. Returns undefined if it has to stay. */
  adopt(socket: Socket): (Socket & SessionCarrier) | undefined
}

/** A connection, as the worker that borrows its session uses it. */
export interface RelayPort {
  /** Takes input that the worker does not run. */
  receive(chunk: Uint8Array): void
  send(bytes: Uint8Array): void
  drained(): Promise<void>
  pause(isPaused: boolean): void
  /** @param input what arrived while the session was returning; undefined if the session has ended with the relay */
  ended(input: readonly Uint8Array[] | undefined): void
}

/** A carrier that leaves the socket on this thread. */
export interface SessionRelay extends Omit<SessionCarrier, 'secure'> {
  input(chunk: Uint8Array): void
  /** `RelayPort.ended` follows. */
  close(): void
}

export interface SessionSpreader extends Pick<ConnectionWorkers, 'requests'> {
  /** 0 while sessions stay on this thread. A connection asks for a relay once for each other value. */
  readonly round: number
  spread(port: RelayPort): SessionRelay | undefined
}
