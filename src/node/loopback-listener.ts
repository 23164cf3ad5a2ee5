/** The PostgreSQL port and the web console of an embedded database, on loopback and with a default node's rules. */
import { DbError, version } from '../base/index.ts'
import type { SqlDatabase } from '../database/index.ts'
import type { Io } from '../io/index.ts'
import { defaultMessageBytes, loopbackOnly, PgServer } from '../wire/index.ts'
import type { NodeSqlEvents } from './events/sql-events.ts'
import type { HttpPages } from './http/http-pages.ts'
import { HttpServer } from './http/http-server.ts'
import { NodeAccess } from './http/node-access.ts'
import { PrometheusMetrics } from './metrics/metrics.ts'
import { registerNodeMetrics } from './metrics/node-metrics.ts'
import type { OpenedStore } from './store/store.ts'

const host = '127.0.0.1'

export interface LoopbackListener {
  readonly port: number
  readonly consolePort: number
  close(): Promise<void>
}

interface Served {
  readonly io: Io
  readonly opened: OpenedStore
  readonly events: NodeSqlEvents
  readonly database: SqlDatabase
}

/** Port 0 picks a free one. Throws object_in_use if a port is taken, and then leaves neither open. */
export async function listenOnLoopback(
  { io, opened, events, database }: Served,
  { port = 0, consolePort = 0 }: Partial<Pick<LoopbackListener, 'port' | 'consolePort'>>,
): Promise<LoopbackListener> {
  const databases = await events.databases()
  const pg = await PgServer.start({ io, database, host, port }).catch(explainTaken('port'))
  const metrics = new PrometheusMetrics()
  registerNodeMetrics(metrics, opened, pg)
  const pages: HttpPages = {
    unready: () => undefined,
    failing: () => [...new Set(io.problems.list().map(({ kind }) => kind))],
    metrics: () => metrics.exposition(),
    status: async () => ({ ready: true, version, problems: io.problems.list(), clients: pg.stats() }),
    decommission: () => Promise.reject(new DbError('object_not_in_prerequisite_state', 'this database is embedded')),
    store: () => opened.store,
    sql: pg,
    console: {
      io,
      policy: loopbackOnly,
      demo: undefined,
      database: () => database,
      nodeId: () => undefined,
    },
  }
  const access = new NodeAccess([], loopbackOnly)
  access.follow(database)
  const eventPort = {
    databases,
    tasks: io.tasks,
    log: io.log,
    access,
    origins: [],
    maxBodyBytes: defaultMessageBytes,
  }
  const http = await HttpServer.start({ host, port: consolePort, hosts: [host] }, pages, eventPort).catch(
    async (error: unknown) => {
      access.close()
      await pg.stop(0)
      return explainTaken('consolePort')(error)
    },
  )
  const close = async (): Promise<void> => {
    access.close()
    await pg.stop(0)
    await http.endConsoleSessions()
    await http.close()
  }
  return { port: pg.port, consolePort: http.port, close }
}

const explainTaken =
  (option: string) =>
  (error: unknown): never => {
    if (error instanceof DbError && error.code === 'object_in_use')
      error.hint = `Choose another "${option}", or omit it to get a free one.`
    throw error
  }
