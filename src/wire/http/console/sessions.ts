/** Browser sessions and their SQL connections. They live in one node's memory and expire when idle. */
import { timingSafeEqual } from 'node:crypto'
import { DbError } from '../../../base/index.ts'
import type { Io, Timer } from '../../../io/index.ts'
import type { PagedConnection } from './paged-connection.ts'
import type { Identity } from './protocol.ts'

const minuteMs = 60_000
const sessionIdleMs = 60 * minuteMs
const connectionIdleMs = 30 * minuteMs
/** A forgotten tab must not block DDL or writers for long. */
const lockingIdleMs = 5 * minuteMs
const maxSessionsPerRole = 100
const maxConnectionsPerSession = 32

type Ports = Pick<Io, 'random' | 'tasks'>

const secret = ({ random }: Ports): string => Buffer.from(random.bytes(32)).toString('base64url')

export class BrowserSession {
  /** The cookie's value. */
  readonly id: string
  /** Only the login response carries it, so the cookie alone is of no use. */
  readonly csrfToken: string
  readonly identity: Identity
  /** The role's OID and password verifier at login. The session is valid while it stays the same. */
  readonly credential: string
  expiry: Timer | undefined
  readonly #io: Ports
  readonly #connections = new Map<string, { readonly connection: PagedConnection; expiry?: Timer }>()

  constructor(io: Ports, identity: Identity, credential: string) {
    this.#io = io
    this.id = secret(io)
    this.csrfToken = secret(io)
    this.identity = identity
    this.credential = credential
  }

  /** Returns the id of the connection that `open` makes. Raises too_many_connections. */
  add(open: () => PagedConnection): string {
    if (this.#connections.size >= maxConnectionsPerSession) {
      throw new DbError(
        'too_many_connections',
        `a console session has at most ${maxConnectionsPerSession} connections`,
        {
          hint: 'Close other console tabs, or log out and in again.',
        },
      )
    }
    const id = secret(this.#io)
    this.#connections.set(id, { connection: open() })
    this.#renew(id)
    return id
  }

  find(id: string): PagedConnection | undefined {
    return this.#connections.get(id)?.connection
  }

  /** Raises connection_does_not_exist. */
  async use<T>(id: string, work: (connection: PagedConnection) => Promise<T>): Promise<T> {
    const connection = this.find(id)
    if (connection === undefined) {
      throw new DbError('connection_does_not_exist', 'the connection was closed while idle', {
        detail: 'Its open transaction was rolled back and its settings are lost.',
        hint: 'Run the statement again on a new connection.',
      })
    }
    try {
      return await work(connection)
    } finally {
      if (connection.status === undefined) await this.remove(id)
      else this.#renew(id)
    }
  }

  async remove(id: string): Promise<void> {
    const entry = this.#connections.get(id)
    this.#connections.delete(id)
    entry?.expiry?.cancel()
    await entry?.connection.close()
  }

  async close(): Promise<void> {
    this.expiry?.cancel()
    await Promise.all([...this.#connections.keys()].map((id) => this.remove(id)))
  }

  #renew(id: string): void {
    const entry = this.#connections.get(id)
    if (entry === undefined) return
    entry.expiry?.cancel()
    entry.expiry = this.#io.tasks.after(entry.connection.holdsLocks ? lockingIdleMs : connectionIdleMs, () => {
      if (!entry.connection.busy) void this.remove(id)
    })
  }
}

export class BrowserSessions {
  readonly #io: Ports
  /** Least recently used first. */
  readonly #sessions = new Map<string, BrowserSession>()

  constructor(io: Ports) {
    this.#io = io
  }

  /** Evicts the role's least recently used session if it has too many. */
  open(identity: Identity, credential: string): BrowserSession {
    const own = [...this.#sessions.values()].filter((other) => other.identity.user === identity.user)
    if (own.length >= maxSessionsPerRole) void this.end(own[0])
    return this.#renew(new BrowserSession(this.#io, identity, credential))
  }

  /** Returns the session only if both secrets match. */
  find(id: string, csrfToken: string): BrowserSession | undefined {
    const session = this.#sessions.get(id)
    if (session === undefined) return undefined
    const [given, expected] = [Buffer.from(csrfToken), Buffer.from(session.csrfToken)]
    return given.length === expected.length && timingSafeEqual(given, expected) ? this.#renew(session) : undefined
  }

  end(session: BrowserSession): Promise<void> {
    this.#sessions.delete(session.id)
    return session.close()
  }

  async close(): Promise<void> {
    await Promise.all([...this.#sessions.values()].map((session) => this.end(session)))
  }

  #renew(session: BrowserSession): BrowserSession {
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
    session.expiry?.cancel()
    session.expiry = this.#io.tasks.after(sessionIdleMs, () => void this.end(session))
    return session
  }
}
