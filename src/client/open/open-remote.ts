/**
 * The client of a database over the network.
 *
 * Not here: the protocol (remote-channel.ts), addresses (connection-string.ts).
 */

import { nodeIo } from '../../io/node/index.ts'
import { parseConnectionString } from '../../wire/pg-client/connection-string.ts'
import type { Client } from '../client.ts'
import { Balancer, type DiscoveryOptions, type Login } from '../connection/balancer.ts'
import { NodeMonitor } from '../connection/node-monitor.ts'
import { RemoteChannel } from '../connection/remote-channel.ts'
import type { FailoverOptions } from '../failover/failover-options.ts'
import { checkFailover, connectWithFailover } from '../failover/index.ts'
import { SessionClient } from '../session/session-client.ts'
import type { DirectoryOptions } from './directory-options.ts'
import { withEndpoint } from './pg-endpoint.ts'
import { RemoteEndpoint } from './remote-endpoint.ts'

export interface OpenOptions extends DirectoryOptions {
  /** Default: as the connection string says, or 'lattice'. */
  readonly user?: string
  readonly password?: string
  readonly database?: string
  /** Shown in pg_stat_activity. */
  readonly applicationName?: string
  /** Sessions at once; calls beyond it wait for their turn. Default 10. */
  readonly maxSessions?: number
  /**
   * Spreads sessions over the cluster's nodes, and retries transactions when a node fails. Default: the connection
   * string's `discovery=true` or `false`. With neither, only `createPool` discovers nodes.
   *
   *   await open('postgres://db1,db2/shop', { discovery: true })
   */
  readonly discovery?: boolean | DiscoveryOptions
  /**
   * Moves sessions away from a node that drains or crashes, resolves lost commits and replays open transactions.
   * Default: on for `createPool`, and for the client's own calls with `discovery`.
   *
   *   await open('postgres://balancer/shop', { failover: { timeoutMs: 30_000 } })
   */
  readonly failover?: boolean | FailoverOptions
  /**
   * Lets several processes open a directory. One owns it and the others attach, and one of them takes over when the owner
   * ends. Other targets accept the option, so that one call serves development and production.
   *
   *   await open(process.env.DATABASE_URL ?? './data', { shared: true })
   */
  readonly shared?: boolean
  /** The storage engine of a new data directory. Default 'lsm'. An existing directory keeps its own. */
  readonly engine?: 'lsm' | 'sqlite' | 'rocksdb' | 'lmdb'
  /** The compaction strategy of a data directory. Default 'leveled'. Other targets reject it. */
  readonly compaction?: 'leveled' | 'size-tiered'
  /**
   * The number of threads that share a heavy query on a data directory, or 'auto' for one per core. Default 1. The first
   * `open` of a directory sets it.
   *
   *   await open('./data', { threads: 4 })
   */
  readonly threads?: number | 'auto'
  /**
   * The broker URL of an embedded database's stream tables.
   *
   *   await open('./data', { broker: 'nats://hub:4222', peerName: 'till-1' })
   */
  readonly broker?: string
  /** This database's name in `lattice_peers`. Default: a random id. */
  readonly peerName?: string
  /** Limits the data that it sends to the broker. Default: no limit. */
  readonly publishBytesPerSecond?: number
  /** The size of its log of stream changes. Default 1 GiB. */
  readonly publishLogBytes?: number
  /** Seconds between the checksums that compare its stream tables with other peers. Default 600. */
  readonly checksumSeconds?: number
}

export const defaultSessions = 10

/** A library has no business on the standard error of the program that uses it. */
const silent = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent }

/** Connects. Raises connection_failure, invalid_password, invalid_catalog_name and the like. */
export async function openRemote(target: string, options: OpenOptions = {}): Promise<Client> {
  const parsed = parseConnectionString(target)
  const parameters = new Map(parsed.parameters)
  if (options.applicationName !== undefined) parameters.set('application_name', options.applicationName)
  const address = {
    ...parsed,
    parameters,
    user: options.user ?? parsed.user,
    password: options.password ?? parsed.password,
    database: options.database ?? parsed.database,
  }
  const failover = typeof options.failover === 'object' ? options.failover : {}
  checkFailover(failover)
  const io = nodeIo({ log: silent })
  const discovery = options.discovery ?? parsed.discovery
  const monitor = new NodeMonitor(io)
  const watch = options.failover === false ? undefined : monitor.among(() => address.hosts)
  const connectDirectly = (login?: Login): Promise<RemoteChannel> =>
    RemoteChannel.connect(io, { ...address, ...login, hosts: monitor.ordered(address.hosts) }, watch)
  // A pool for an ORM discovers nodes unless told not to.
  const poolBalancer =
    discovery === false ? undefined : new Balancer(io, address, typeof discovery === 'object' ? discovery : {}, monitor)
  const balancer = discovery ? poolBalancer : undefined
  const connectAs = (
    by: Balancer | undefined,
    loginOf: () => Promise<Login>,
    node?: string,
  ): Promise<RemoteChannel> => {
    const moves = options.failover !== false
    const open = async (added: ReadonlyMap<string, string>): Promise<RemoteChannel> => {
      const login = await loginOf()
      const all = { ...login, parameters: new Map([...added, ...(login.parameters ?? parameters)]) }
      const preferred = node
      node = undefined
      return by?.connect(all, preferred, moves) ?? connectDirectly(all)
    }
    return moves ? connectWithFailover(io, open, failover) : open(new Map())
  }
  const endpoint = new RemoteEndpoint(address, poolBalancer, (login) => connectAs(poolBalancer, login))
  const connect = () => balancer?.connect() ?? connectDirectly()
  const onClose = async (): Promise<void> => {
    endpoint.close()
    await poolBalancer?.close()
    monitor.close()
    await io.stop()
  }
  const maxSessions = options.maxSessions ?? defaultSessions
  const client = new SessionClient({
    io,
    connect,
    connectMoving: (options.failover ?? discovery) ? (node) => connectAs(balancer, async () => ({}), node) : undefined,
    maxSessions,
    onClose,
    balancer,
    failsOver: balancer !== undefined,
    mayFallSilent: true,
    findsSelfDeadlocks: true,
  })
  try {
    // Whatever is wrong with the address shows now and not at the first statement.
    await balancer?.refresh()
    await client.query('')
  } catch (error) {
    await client.close()
    throw error
  }
  return withEndpoint(client, endpoint)
}
