/**
 * Runs the transactions of a session at the node where they queue for locks, for clients that do not move there themselves
 * (docs/decisions/transaction-placement.md). A node is the gateway of its own sessions, and borrows those of other nodes.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import { channelSessions, type PeerStream, PeerStreams } from '../../cluster/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { SqlDatabase, SqlSession } from '../../sql/session-api.ts'
import type { GatewayPort, PgServer, RemoteSession, RemoteSessions } from '../../wire/index.ts'
import type { OpenedClusterDatabase } from '../database.ts'
import { openBorrowedSession } from './borrowed-session.ts'
import { mayRelay } from './eligibility.ts'
import { cancelSignal, type Greeting } from './protocol.ts'
import { RelayedSession } from './relayed-session.ts'
import { stateOf } from './session-state.ts'

export class SessionRelays implements RemoteSessions {
  readonly #database: Database
  readonly #server: PgServer
  readonly #streams: PeerStreams
  readonly #relayed = new Set<RelayedSession>()
  readonly #idleChecks: PeriodicTask

  private constructor({ database, opened }: OpenedClusterDatabase, server: PgServer) {
    this.#database = database as SqlDatabase as Database
    this.#server = server
    const { io } = this.#database
    this.#streams = new PeerStreams(io, opened.transport, channelSessions, (stream, greeting) =>
      this.#borrow(stream, JSON.parse(greeting.toString())),
    )
    const period = (): number => (this.#relayed.size > 0 ? knobs.relayIdleMs : Number.POSITIVE_INFINITY)
    this.#idleChecks = new PeriodicTask(io, 'return of idle sessions', period, () => {
      for (const session of [...this.#relayed]) session.checkIdle()
    })
  }

  /** Call it once for a node, with a server that serves its database. It ends with the server's sessions. */
  static start(node: OpenedClusterDatabase, server: PgServer): SessionRelays {
    return (server.remoteSessions = new SessionRelays(node, server))
  }

  targetOf(sqlSession: SqlSession): number {
    const session = sqlSession as ClientSession
    const { node = 0 } = session.lockAffinity
    if (node === 0 || node === this.#database.cluster!.nodeId || session.cachedSettings.tracksState) return 0
    if (mayRelay(session, node)) return node
    session.lockAffinity.node = undefined
    return 0
  }

  open(sqlSession: SqlSession, target: number, port: GatewayPort): RemoteSession {
    const session = sqlSession as ClientSession
    const { processId, databaseOid, authenticated: role, startedMicros } = session
    const { user, client, tls } = session.options
    const greeting: Greeting = {
      processId,
      databaseOid,
      role,
      user,
      client,
      tls,
      startedMicros,
      state: stateOf(session),
    }
    const stream = this.#streams.open(target, Buffer.from(JSON.stringify(greeting)))
    const relayed: RelayedSession = new RelayedSession(session, stream, port, () => this.#relayed.delete(relayed))
    this.#relayed.add(relayed)
    this.#idleChecks.start()
    probe('sessionRelayed')
    return relayed
  }

  #borrow(stream: PeerStream, greeting: Greeting): void {
    const database = this.#database
    // An earlier copy may still be committing.
    if (database.sessions.has(greeting.processId) || !database.knows(greeting.databaseOid)) return stream.destroy()
    try {
      let session: ClientSession
      const connection = this.#server.borrow(stream, () => (session = openBorrowedSession(database, greeting)))
      if (connection === undefined) return stream.destroy()
      stream.onSignal = (code) => {
        // A request that starts later would ignore the signal.
        connection.answer()
        if (code === cancelSignal) session.cancel()
        else connection.stop(true)
      }
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      stream.destroy()
    }
  }
}
