/**
 * SQL on top of the store: what an embedded client opens and what a server puts doors on.
 *
 * Not here: doors (node.ts).
 */

import type { StandbySource } from '../backup/standby/follower.ts'
import { DbError } from '../base/index.ts'
import { openDatabase as openSql, type SqlDatabase, type SqlDiagnostics, type SqlStreams } from '../database/index.ts'
import { type Io, sleep } from '../io/index.ts'
import type { Database } from '../sql/session/database/database.ts'
import { serveStoreCommands } from '../sql/session/database/store-commands.ts'
import type { StandaloneStore } from '../transaction/index.ts'
import { connectPublisher } from '../wire/pg-client/publisher-client.ts'
import { type ClusterOptions, type OpenedCluster, openCluster } from './cluster/cluster.ts'
import { type OpenedQuorum, openQuorum } from './cluster/quorum.ts'
import { NodeSqlCluster } from './cluster/sql-cluster.ts'
import type { NodeEventDatabases } from './events/event-databases.ts'
import { type EventOptions, NodeSqlEvents } from './events/sql-events.ts'
import { obeyFences } from './identity/fencing.ts'
import { type ModeOptions, openStandaloneSql, type ThreadOptions, threadPool } from './standalone-sql.ts'
import { ClusterStandby } from './standby/cluster-standby.ts'
import { Standby } from './standby/standby.ts'
import { prepareJoiningStandby, prepareStandby } from './standby/standby-directory.ts'
import { type OpenedStore, openStore, type StoreOptions } from './store/store.ts'
import type { ThreadPool } from './threads/thread-pool.ts'

export interface OpenedDatabase<Opened extends OpenedStore = OpenedStore> {
  readonly database: SqlDatabase
  /** Absent where a test has replaced the SQL layer. */
  readonly diagnostics?: SqlDiagnostics
  readonly streams: SqlStreams
  readonly opened: Opened
  readonly quorum: OpenedQuorum
  /** Set if the node started as a standby. */
  readonly standby?: Standby | ClusterStandby
  /** Set if it has worker threads. */
  readonly workers?: ThreadPool | undefined
  /** Opened when first asked for: most programs that open a directory have no events. */
  events(): Promise<NodeEventDatabases>
  close(): Promise<void>
}

/** Raises what `openStore` raises. */
export async function openDatabase(
  options: StoreOptions & EventOptions & ModeOptions & ThreadOptions & { readonly standbyOf?: StandbySource },
): Promise<OpenedDatabase<OpenedStore<StandaloneStore>>> {
  const { standbyOf } = options
  if (standbyOf !== undefined) await prepareStandby(options, standbyOf)
  const opened = await openStore({ ...options, standby: standbyOf !== undefined })
  const standby = standbyOf && new Standby(opened, options.directory!, standbyOf)
  try {
    const { io, directory } = options
    const events = new NodeSqlEvents(io, opened, options)
    const {
      database,
      diagnostics,
      streams,
      quorum,
      workers,
      close: closeSql,
    } = await openStandaloneSql({
      io,
      directory,
      opened,
      events,
      quorum: options.quorum,
      streams: options.streams,
      threads: options.threads,
      recovery: standby,
    })
    const closeAboveStore = async () => {
      await standby?.stop()
      await closeSql()
      await events.close()
    }
    await standby
      ?.start(database, quorum, () => events.databases())
      .catch(async (error) => {
        await closeAboveStore()
        throw error
      })
    const close = async () => {
      await closeAboveStore()
      await opened.close()
    }
    return { database, diagnostics, streams, opened, quorum, standby, workers, events: () => events.databases(), close }
  } catch (error) {
    await opened.close()
    throw error
  }
}

const pauseMs = 200

/** SQL needs the catalog: a node that has no copy of it waits for a majority. */
async function openWhenReachable<T>(io: Io, open: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await open()
    } catch (error) {
      if (io.dead || !(error instanceof DbError) || !error.retryable) throw error
      io.log.info('waiting-for-cluster', { reason: error.message })
      await sleep(io.tasks, pauseMs)
    }
  }
}

export type OpenedClusterDatabase = OpenedDatabase<OpenedCluster>

/** The same on a node of a cluster. Raises what `openCluster` raises. */
export async function openClusterDatabase(
  options: ClusterOptions & EventOptions & ModeOptions & ThreadOptions & { readonly standbyOf?: StandbySource },
): Promise<OpenedClusterDatabase> {
  const { io, directory, standbyOf, seeds } = options
  if (standbyOf !== undefined)
    await (seeds.length === 0 ? prepareStandby(options, standbyOf) : prepareJoiningStandby(io, directory))
  const opened = await openCluster({ ...options, standby: standbyOf !== undefined })
  try {
    const workers = await threadPool(opened.store, options)
    const cluster = new NodeSqlCluster(opened, workers)
    const standby = standbyOf && new ClusterStandby(opened, cluster, directory, standbyOf)
    obeyFences(io, directory, cluster)
    const temporaryDirectory = `${directory}/temporary`
    const events = new NodeSqlEvents(io, opened, options, opened)
    const quorum = await openQuorum(io, opened, options.quorum, opened)
    const database = await openWhenReachable(io, () =>
      openSql({
        io,
        store: opened.store,
        encryption: opened.encryption,
        directory,
        temporaryDirectory,
        cluster,
        standby,
        events,
        quorum,
        streams: options.streams,
        connectPublisher: (connection) => connectPublisher(io, connection),
      }),
    )
    serveStoreCommands(database as SqlDatabase as Database)
    opened.started()
    const closeAboveStore = async () => {
      await standby?.stop()
      await workers?.stop()
      await database.close()
      await quorum.close()
      cluster.stop()
      await events.close()
    }
    try {
      const started = database as SqlDatabase as Database
      if (workers !== undefined) await workers.start(started)
      if (standby !== undefined)
        await openWhenReachable(io, () => standby.start(started, quorum, () => events.databases()))
    } catch (error) {
      await closeAboveStore()
      throw error
    }
    const close = async () => {
      await closeAboveStore()
      await opened.close()
    }
    return {
      database,
      diagnostics: database.diagnostics,
      streams: database.streams,
      opened,
      quorum,
      standby,
      workers,
      events: () => events.databases(),
      close,
    }
  } catch (error) {
    await opened.close()
    throw error
  }
}
