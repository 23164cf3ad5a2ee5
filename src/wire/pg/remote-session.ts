/** The interfaces through which a connection has its session's transactions run on another node (node/relay). */
import type { DbError } from '../../base/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'
import type { Outbox } from './outbox.ts'

/** A connection, as its remote session uses it. */
export interface GatewayPort {
  readonly outbox: Outbox
  /** Gives input to the connection's own session. */
  run(input: Uint8Array): void
  pause(isPaused: boolean): void
  /** The connection's own session takes over, beginning with this input. */
  returned(input: readonly Uint8Array[]): void
  /** Ends the connection with a FATAL error. */
  terminate(error: DbError): void
}

/** It gets all of the client's input until `GatewayPort.returned`. */
export interface RemoteSession {
  input(chunk: Uint8Array): void
  /**
   * Calls back once the session has returned, at the end of its transaction.
   * @param interrupts it returns as soon as no commit is in flight, and must then be ended
   */
  recall(returned: () => void, interrupts: boolean): void
  /** The client is gone. */
  close(): void
}

export interface RemoteSessions {
  /** Returns the node on which an idle session should run, or 0 for this one. It is called after each transaction. */
  targetOf(session: SqlSession): number
  /** The session must have no transaction and no unread input. */
  open(session: SqlSession, target: number, port: GatewayPort): RemoteSession
}
