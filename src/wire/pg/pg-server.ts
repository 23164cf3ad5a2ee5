/**
 * The PostgreSQL listener of a node. It counts connections, decides who needs TLS and a password, and stops gracefully.
 *
 * Clients on other hosts need TLS unless the listener is `insecure`. login-policy.ts has the rules for passwords.
 */
import { DbError } from '../../base/index.ts'
import type { Io, Listener, Network, Socket, TlsServerOptions } from '../../io/index.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import { Connection, type ConnectionContext } from './connection.ts'
import type { Condition } from './health-check.ts'
import { type LoginPolicy, needsPassword } from './login-policy.ts'
import { applicationProtocol, defaultMessageBytes, localAddress } from './protocol.ts'
import { Rounds } from './rounds.ts'
import type { ConnectionWorkers, SessionSpreader } from './session-carrier.ts'

/** A port on which another process accepts connections for several servers. */
export interface SharedPort {
  listen(accept: (socket: Socket) => void): Listener
}

export interface PgServerOptions {
  readonly io: Io
  /** Absent: clients are told that the node is starting (57P03) until `serve`. */
  readonly database?: SqlDatabase
  readonly host: string
  /** 0 picks a free port. */
  readonly port: number
  /** A directory: the server also listens at DIRECTORY/.s.PGSQL.PORT in it, where libpq looks. Absolute. */
  readonly socket?: string
  /** Replaces `host`, `port` and `socket`. */
  readonly sharedPort?: SharedPort
  /** Set if the node has worker threads. Returns them once they run. */
  readonly workers?: (() => ConnectionWorkers | undefined) | undefined
  /** The response to health checks. Default: well. */
  readonly condition?: () => Condition | undefined
  /** Clients at once; one more gets too_many_connections. Default 500. */
  readonly maxConnections?: number
  /** From accept to the end of authentication. Default 60,000. */
  readonly authenticationTimeoutMs?: number
  /** Longest message after authentication. Default 64 MiB. */
  readonly messageBytes?: number
  /** A function is called for each handshake, so that certificates can change. */
  readonly tls?: TlsServerOptions | (() => TlsServerOptions)
  /** By default it trusts loopback, and with `insecure` all clients. */
  readonly login?: LoginPolicy
  /** Clients on other hosts need no TLS. Default false. */
  readonly insecure?: boolean
}

/** A connection through the HTTP port. */
export interface Tunnel extends Required<Pick<ConnectionContext, 'checkPassword'>> {
  readonly isEncrypted: boolean
}

export interface PgServerStats {
  readonly connections: number
  readonly connectionsAccepted: number
  readonly statements: number
}

/** Where libpq looks for the socket of a server in a directory. */
export function socketPath(directory: string, port: number): string {
  return `${directory.replace(/\/+$/, '')}/.s.PGSQL.${port}`
}

/** Listens on the TCP port, and then on the Unix domain socket if there is one. */
export async function listenForClients(
  network: Network,
  { host, port, socket, workers }: Pick<PgServerOptions, 'host' | 'port' | 'socket' | 'workers'>,
  accept: (socket: Socket) => void,
): Promise<Listener[]> {
  const listeners = [await network.listen(host, port, accept, { paused: workers !== undefined })]
  try {
    if (socket !== undefined) listeners.push(await network.listen(socketPath(socket, listeners[0].port), 0, accept))
  } catch (error) {
    await listeners[0].close()
    throw error
  }
  return listeners
}

/** Whether an address (with or without port) is of this host. */
export function isLoopback(address: string): boolean {
  if (address === localAddress) return true
  const bare = address.replace(/^\[/, '').replace(/^::ffff:/i, '')
  return bare === '' || /^(127\.|localhost($|:)|::1($|\]|:\d+$))/i.test(bare)
}

/** Connections that have not authenticated count too, so that nobody fills memory with half-open ones. */
const pendingConnections = 100

export class PgServer {
  readonly #options: PgServerOptions
  readonly #connections = new Set<Connection>()
  /** Ended, and not yet closed by their clients; the oldest first. */
  readonly #leaving = new Set<Connection>()
  /** Those for health checks; the oldest first. */
  readonly #checking = new Set<Connection>()
  readonly #listeners: readonly Listener[]
  /** Serves a connection of the directory's owner, who needs no password. */
  readonly acceptOwner: (socket: Socket) => void
  readonly acceptTunnel: (socket: Socket, tunnel: Tunnel) => void
  #database: SqlDatabase | undefined
  spreader: SessionSpreader | undefined
  #accepted = 0
  #finishedStatements = 0
  #stopping = false
  #empty: (() => void) | undefined

  private constructor(
    options: PgServerOptions,
    listeners: readonly Listener[],
    acceptOwner: (socket: Socket) => void,
    acceptTunnel: PgServer['acceptTunnel'],
  ) {
    this.acceptOwner = acceptOwner
    this.acceptTunnel = acceptTunnel
    this.#options = options
    this.#listeners = listeners
    this.#database = options.database
  }

  /** Listens. Raises object_in_use when the port is taken, lock_file_exists when the socket is. */
  static async start(options: PgServerOptions): Promise<PgServer> {
    const maxConnections = options.maxConnections ?? 500
    const { login = { trustsLoopback: true, trustsRemote: options.insecure === true } } = options
    let server: PgServer | undefined
    const offered = new WeakMap<TlsServerOptions, TlsServerOptions>()
    const context: ConnectionContext = {
      io: options.io,
      get database() {
        return server!.#serving()
      },
      get spreader() {
        return server!.spreader
      },
      rounds: new Rounds(options.io.scheduler),
      messageBytes: options.messageBytes ?? defaultMessageBytes,
      authenticationTimeoutMs: options.authenticationTimeoutMs ?? 60_000,
      get tls() {
        const tls = typeof options.tls === 'function' ? options.tls() : options.tls
        if (tls !== undefined && !offered.has(tls)) offered.set(tls, { ...tls, protocol: applicationProtocol })
        return tls && offered.get(tls)
      },
      needsPassword: (address, user) => needsPassword(login, server!.#serving(), isLoopback(address), user),
      operatorPassword: login.operator?.password,
      operatorFile: (address) => (isLoopback(address) ? login.operator?.file : undefined),
      needsTls: (address) => options.insecure !== true && !isLoopback(address),
      mockSecret: options.io.random.bytes(32),
      full: () => server!.#connections.size > maxConnections,
      checked: (connection) => server!.#checked(connection, maxConnections + pendingConnections),
      closed: (connection) => server!.#closed(connection),
      left: (connection) => server!.#leaving.delete(connection),
    }
    const ownerContext: ConnectionContext = Object.create(context, { needsPassword: { value: () => false } })
    const tunnelContext = ({ isEncrypted, checkPassword }: Tunnel): ConnectionContext =>
      Object.create(context, {
        tls: { value: undefined },
        needsTls: { value: (address: string) => !isEncrypted && context.needsTls(address) },
        checkPassword: { value: checkPassword },
        operatorFile: { value: () => undefined },
      })
    const acceptIn = (context: ConnectionContext) => (socket: Socket) => {
      if (server === undefined || server.#stopping || server.#connections.size >= maxConnections + pendingConnections) {
        socket.destroy()
        return
      }
      // Who is refused and stays must not use up the descriptors that storage needs.
      server.#cutOff(pendingConnections)
      server.#accepted++
      const carried = options.workers?.()?.adopt(socket)
      server.#connections.add(new Connection(context, carried ?? socket, carried))
      if (options.workers !== undefined && carried === undefined) socket.resume()
    }
    const { sharedPort, io } = options
    const accept = acceptIn(context)
    const listeners = sharedPort ? [sharedPort.listen(accept)] : await listenForClients(io.network, options, accept)
    server = new PgServer(options, listeners, acceptIn(ownerContext), (socket, tunnel) =>
      acceptIn(tunnelContext(tunnel))(socket),
    )
    return server
  }

  /** From now on clients are served. */
  serve(database: SqlDatabase): void {
    this.#database = database
  }

  #serving(): SqlDatabase {
    if (this.#database !== undefined) return this.#database
    throw new DbError('cannot_connect_now', 'the database system is starting up')
  }

  get port(): number {
    return this.#listeners[0].port
  }

  stats(): PgServerStats {
    let statements = this.#finishedStatements + ((this.spreader ?? this.#options.workers?.())?.requests ?? 0)
    for (const connection of this.#connections) statements += connection.statements
    return { connections: this.#connections.size, connectionsAccepted: this.#accepted, statements }
  }

  /**
   * Stops listening, and ends each session with 57P01 when it is idle. After `graceMs` it interrupts the others, and after
   * one more second closes the sockets that are left.
   */
  async stop(graceMs: number): Promise<void> {
    if (this.#stopping) return
    this.#stopping = true
    const closed = Promise.all(this.#listeners.map((listener) => listener.close()))
    for (const connection of [...this.#connections]) connection.stop()
    const { tasks } = this.#options.io
    const cancel = tasks.after(graceMs, () => {
      for (const connection of [...this.#connections]) connection.stop(true)
    })
    const destroy = tasks.after(graceMs + 1000, () => {
      for (const connection of [...this.#connections]) connection.destroy()
    })
    if (this.#connections.size > 0) {
      await new Promise<void>((resolve) => {
        this.#empty = resolve
      })
    }
    for (const connection of this.#checking) connection.destroy()
    cancel.cancel()
    destroy.cancel()
    // An idle client does not look at its socket, and the listeners wait for every one.
    const cut = tasks.after(1000, () => this.#cutOff(0))
    await closed
    cut.cancel()
  }

  #cutOff(spared: number): void {
    for (const connection of this.#leaving) {
      if (this.#leaving.size <= spared) return
      this.#leaving.delete(connection)
      connection.destroy()
    }
  }

  #checked(connection: Connection, limit: number): Condition {
    if (this.#connections.delete(connection)) this.#accepted--
    const [oldest] = this.#checking.add(connection)
    if (this.#checking.size > limit && this.#checking.delete(oldest)) oldest.destroy()
    return this.#stopping ? 'shedding' : (this.#options.condition?.() ?? 'well')
  }

  #closed(connection: Connection): void {
    if (!this.#connections.delete(connection) && !this.#checking.delete(connection)) return
    this.#leaving.add(connection)
    this.#finishedStatements += connection.statements
    if (this.#connections.size === 0) this.#empty?.()
  }
}
