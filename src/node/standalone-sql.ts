import { openDatabase as openSql, type SqlDatabase, type StreamOptions } from '../database/index.ts'
import type { Database } from '../sql/session/database/database.ts'
import type { StandaloneStore } from '../transaction/index.ts'
import type { StoreState } from '../transaction/store-state.ts'
import { connectPublisher } from '../wire/pg-client/publisher-client.ts'
import { openQuorum, type QuorumConfig } from './cluster/quorum.ts'
import { workerCount } from './config/threads.ts'
import type { OpenedDatabase } from './database.ts'
import type { NodeSqlEvents } from './events/sql-events.ts'
import type { Standby } from './standby/standby.ts'
import type { OpenedStore, StoreOptions } from './store/store.ts'
import type { ThreadPool } from './threads/thread-pool.ts'

export interface ModeOptions {
  readonly quorum?: QuorumConfig
  readonly streams?: StreamOptions | undefined
}

export interface ThreadOptions {
  readonly threads?: number | 'auto' | undefined
}

/** Starts SQL over a store and event databases that the caller closes afterwards. */
export async function openStandaloneSql(
  options: StoreOptions &
    ModeOptions &
    ThreadOptions & {
      readonly opened: OpenedStore<StandaloneStore>
      readonly events: NodeSqlEvents
      readonly recovery?: Standby
      readonly forkOf?: SqlDatabase
    },
): Promise<Pick<OpenedDatabase, 'database' | 'diagnostics' | 'streams' | 'quorum' | 'workers' | 'close'>> {
  const { io, directory, opened, events } = options
  const temporaryDirectory = directory === undefined ? undefined : `${directory}/temporary`
  const workers = await threadPool(opened.store, options)
  const quorum = await openQuorum(io, opened, options.quorum)
  const database = await openSql({
    io,
    store: opened.store,
    encryption: opened.encryption,
    directory,
    temporaryDirectory,
    events,
    quorum,
    streams: options.streams,
    standby: options.recovery,
    forkOf: options.forkOf,
    workers: workers?.hosts,
    connectPublisher: (connection) => connectPublisher(io, connection),
  })
  const close = async () => {
    await workers?.stop()
    await database.close()
    await quorum.close()
  }
  await workers?.start(database as SqlDatabase as Database).catch(async (error: unknown) => {
    await close()
    throw error
  })
  return { database, diagnostics: database.diagnostics, streams: database.streams, quorum, workers, close }
}

export async function threadPool(store: StoreState, { threads }: ThreadOptions): Promise<ThreadPool | undefined> {
  const count = workerCount(store.io, threads)
  return count === 0 ? undefined : new (await import('./threads/thread-pool.ts')).ThreadPool(store, count)
}
