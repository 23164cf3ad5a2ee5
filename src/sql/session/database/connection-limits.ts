/**
 * CONNECTION LIMIT across a cluster. A new session asks every node for its earlier sessions. Lamport timestamps order concurrent
 * attempts, as in the Ricart–Agrawala algorithm, so they neither all fail nor exceed the limit together.
 * A node that does not respond counts as empty, because its clients must be able to move.
 */
import { DbError } from '../../../base/index.ts'
import type { SqlCluster } from '../../ports/cluster.ts'
import type { Database } from './database.ts'

const topic = 'connections'
/** Deadline: for a node's counts. */
const countMs = 1000

interface Attempt {
  readonly role: number
  readonly database: number
  readonly processId: number
  readonly ticket: number
}

type Counts = Readonly<Record<'role' | 'database', number>>

export class ConnectionLimits {
  readonly #database: Database
  readonly #cluster: SqlCluster
  /** The tickets of undecided sessions, by process id. */
  readonly #pending = new Map<number, number>()
  #lastTicket = 0

  constructor(database: Database, cluster: SqlCluster) {
    this.#database = database
    this.#cluster = cluster
    cluster.onBroadcast(topic, (attempt: Attempt) => this.#countBefore(attempt))
  }

  /** See `SqlDatabase.admit`. */
  admit(processId: number): Promise<void> | undefined {
    const { catalog, authenticated, databaseOid } = this.#database.sessions.get(processId)!
    const limited = { role: catalog.role(authenticated)!, database: catalog.database(databaseOid)! }
    const kinds = (['role', 'database'] as const).filter((kind) => (limited[kind].connectionLimit ?? -1) >= 0)
    if (limited.role.superuser || kinds.length === 0) return undefined
    const attempt = { role: authenticated, database: databaseOid, processId, ticket: ++this.#lastTicket }
    this.#pending.set(processId, attempt.ticket)
    const asked = this.#cluster
      .otherNodes()
      .filter(({ up }) => up)
      .map(({ nodeId }) => this.#cluster.askNode(nodeId, topic, attempt, countMs).catch(() => null))
    return Promise.all(asked).then((others) => {
      const counts = [this.#countBefore(attempt), ...others] as (Counts | null)[]
      this.#pending.delete(processId)
      for (const kind of kinds)
        if (counts.reduce((sum, one) => sum + (one?.[kind] ?? 0), 0) >= limited[kind].connectionLimit!)
          throw new DbError('too_many_connections', `too many connections for ${kind} "${limited[kind].name}"`)
    })
  }

  #countBefore({ role, database, processId, ticket }: Attempt): Counts {
    this.#lastTicket = Math.max(this.#lastTicket, ticket)
    const earlier = [...this.#database.sessions.values()].filter(
      (other) => ((this.#pending.get(other.processId) ?? 0) - ticket || other.processId - processId) < 0,
    )
    return {
      role: earlier.filter((other) => other.authenticated === role).length,
      database: earlier.filter((other) => other.databaseOid === database).length,
    }
  }
}
