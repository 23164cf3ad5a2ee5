/** The PostgreSQL server of an embedded database that has no port. It starts with its first connection. */
import { DbError } from '../../base/index.ts'
import type { Io, Network, Socket } from '../../io/index.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import { PgServer } from '../../wire/index.ts'

const listen: Network['listen'] = async () => ({ port: 0, close: async () => {} })

export class InProcessServer {
  readonly #io: Io
  readonly #database: SqlDatabase
  #server: Promise<PgServer> | undefined
  #closed = false

  constructor(io: Io, database: SqlDatabase) {
    this.#io = Object.create(io, { network: { value: { listen } } })
    this.#database = database
  }

  async accept(socket: Socket): Promise<void> {
    if (this.#closed) throw new DbError('connection_does_not_exist', 'the database is closed')
    this.#server ??= PgServer.start({ io: this.#io, database: this.#database, host: '', port: 0 })
    ;(await this.#server).accept(socket)
  }

  async close(): Promise<void> {
    this.#closed = true
    await (await this.#server)?.stop(0)
  }
}
