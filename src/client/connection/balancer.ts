/**
 * Node discovery and least-connections load balancing, with a circuit breaker for each node.
 * The SDKs in other languages follow the same rules: docs/reference/sdks.md.
 */

import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { Backoff } from '../../io/timers.ts'
import { affinityReport } from '../../sql/session-api.ts'
import type { Host, RemoteAddress } from '../../wire/pg-client/connection-string.ts'
import type { NodeStatus } from '../client.ts'
import { warnOnce } from '../options.ts'
import type { Channel } from './channel.ts'
import { NodeMonitor, type Watch } from './node-monitor.ts'
import { RemoteChannel } from './remote-channel.ts'

export interface DiscoveryOptions {
  /** Time between reads of the node list. Default 5,000. 0 uses only the hosts of the connection string. */
  readonly refreshMs?: number
  /** How long a breaker first stays open. Default 1,000. */
  readonly breakerCooldownMs?: number
}

/** Replaces these parts of the connection string for one session. */
export type Login = Partial<Pick<RemoteAddress, 'user' | 'password' | 'database' | 'parameters' | 'keepAliveMs'>>

const failuresToOpen = 3
const maxCooldownFactor = 32

/** Loopback addresses count only if the client reached this node by one. Through a tunnel they name other servers. */
const members = String.raw`select sql_address, liveness = 'alive' and state in ('write', 'read'), address
  from pg_catalog.lattice_nodes where liveness <> 'left' and sql_address is not null
  and (sql_address !~ '^(127\.|localhost:|\[::1?\]|0\.0\.0\.0:)'
    or replace($1, 'localhost:', '127.0.0.1:') in (select sql_address from pg_catalog.lattice_nodes))`

interface Node {
  readonly address: string
  readonly host: Host
  readonly seed: boolean
  serving: boolean
  /** Open sessions, and those being opened. */
  sessions: number
  /** Sessions that have ended on other nodes, and whose successors should open here. */
  expected: number
  requests: number
  /** Consecutive refused or lost connections. */
  failures: number
  readonly cooldown: Backoff
  openUntilMs: number
}

function parseHost(address: string): Host | undefined {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? []
  return host === undefined ? undefined : { host, port: Number(port) }
}

export class Balancer {
  readonly #io: Io
  readonly #address: RemoteAddress
  readonly #refreshMs: number
  readonly #cooldownMs: number
  readonly #nodes = new Map<string, Node>()
  readonly #nodeOf = new WeakMap<Channel, Node>()
  /** The sessions that were opened on a node because their predecessors' locks were contended there. */
  readonly #attracted = new WeakSet<Channel>()
  readonly #monitor: NodeMonitor
  readonly #watch: Watch
  #nextRefreshMs = 0
  #refreshing: Promise<void> | undefined

  constructor(
    io: Io,
    address: RemoteAddress,
    { refreshMs = 5000, breakerCooldownMs = 1000 }: DiscoveryOptions,
    monitor = new NodeMonitor(io),
  ) {
    this.#monitor = monitor
    this.#watch = monitor.among(() => Array.from(this.#nodes.values(), ({ host }) => host))
    this.#io = io
    this.#address = address
    this.#refreshMs = refreshMs
    this.#cooldownMs = breakerCooldownMs
    for (const host of address.hosts) this.#add(host, true)
  }

  /**
   * Opens a session on the least loaded node that accepts one, or else on a seed.
   * @param insists then also tries the nodes whose breaker is open or that were not serving, since they may have restarted
   */
  async connect(login?: Login, address?: string, insists = false): Promise<RemoteChannel> {
    const tried: Node[] = []
    const next = (): Node | undefined =>
      this.#pick(tried) ?? (insists ? [...this.#nodes.values()].find((node) => !tried.includes(node)) : undefined)
    let failure = new DbError('connection_failure', 'no node is available: all circuit breakers are open')
    const expecting = address === undefined && login !== undefined ? this.#takeExpected() : undefined
    for (let node = expecting ?? ((address && this.#nodes.get(address)) || next()); node !== undefined; node = next()) {
      tried.push(node)
      try {
        const channel = await this.#connectTo(node, login)
        if (node === expecting) this.#attracted.add(channel)
        return channel
      } catch (error) {
        if (!(error instanceof DbError) || !error.retryable) throw error
        failure = error
      }
    }
    throw failure
  }

  #takeExpected(): Node | undefined {
    const node = [...this.#nodes.values()].find((one) => one.expected > 0 && this.#isPreferred(one))
    if (node !== undefined) node.expected--
    return node
  }

  addressOf(channel: Channel): string | undefined {
    return this.#nodeOf.get(channel.connection ?? channel)?.address
  }

  /** Whether one more session on the node keeps the sessions balanced. */
  hasRoom(address: string): boolean {
    const node = this.#nodes.get(address)
    return node !== undefined && this.#isPreferred(node) && node.sessions <= (this.#pick([])?.sessions ?? 0)
  }

  /**
   * Call when a session has completed a request. Returns true if another node should have the session instead.
   * @param stays the caller keeps the session in any case
   */
  completed(channel: Channel, stays = false): boolean {
    const connection = (channel.connection ?? channel) as RemoteChannel
    const node = this.#nodeOf.get(connection)!
    node.requests++
    node.failures = 0
    void this.refresh().catch(() => {})
    if (stays) return false
    const address = connection.settings.get(affinityReport)
    const preferred = address === undefined && this.#attracted.has(connection) ? node : this.#nodes.get(address ?? '')
    if (preferred !== undefined && this.#isPreferred(preferred)) {
      if (preferred !== node) preferred.expected++
      return preferred !== node
    }
    const best = this.#pick([])
    return best?.serving === true && (this.#rank(node) - this.#rank(best) || node.sessions - best.sessions - 1) > 0
  }

  /** Reads the node list if that is due, on a session of its own. Without the view, the known nodes stay. */
  async refresh(): Promise<void> {
    if (this.#refreshMs <= 0 || this.#refreshing !== undefined || this.#nowMs() < this.#nextRefreshMs) return
    this.#nextRefreshMs = this.#nowMs() + this.#refreshMs
    this.#refreshing = this.#readMembers().finally(() => (this.#refreshing = undefined))
    await this.#refreshing
  }

  status(): NodeStatus[] {
    return [...this.#nodes.values()].map((n) => ({
      address: n.address,
      breaker: this.#breaker(n),
      requests: n.requests,
    }))
  }

  async close(): Promise<void> {
    this.#nextRefreshMs = Number.POSITIVE_INFINITY
    await this.#refreshing?.catch(() => {})
    this.#monitor.close()
  }

  async #readMembers(): Promise<void> {
    const channel = await this.connect()
    const result = await channel.query(members, [this.#nodeOf.get(channel)!.address], true).catch(() => undefined)
    await channel.close()
    const listed = new Map<string, boolean>(result?.rows)
    if (listed.size === 0) return
    for (const [address, , peerAddress] of result!.rows) {
      const host = parseHost(address)
      // A node that listens on an IP address may have a certificate for the cluster's name, or for the one that it advertises.
      const aliases = [...this.#address.hosts, parseHost(peerAddress)].flatMap((known) => known?.host ?? [])
      if (host !== undefined && !this.#nodes.has(address)) this.#add({ ...host, aliases }, false)
    }
    for (const node of this.#nodes.values()) {
      node.serving = listed.get(node.address) === true
      if (!listed.has(node.address) && !node.seed) this.#nodes.delete(node.address)
    }
  }

  #add(host: Host, seed: boolean): void {
    const address = `${host.host.includes(':') ? `[${host.host}]` : host.host}:${host.port}`
    this.#nodes.set(address, {
      address,
      host,
      seed,
      serving: true,
      sessions: 0,
      expected: 0,
      requests: 0,
      failures: 0,
      cooldown: new Backoff(this.#cooldownMs, maxCooldownFactor * this.#cooldownMs),
      openUntilMs: 0,
    })
  }

  #isPreferred(node: Node): boolean {
    return node.failures === 0 && this.#rank(node) === 0
  }

  /** Sessions go to the nodes of the lowest rank. A healthy node in another region is better than a sick one nearby. */
  #rank({ host, serving }: Node): number {
    return 4 * this.#monitor.sickness(host) + 2 * Number(!serving) + Number(this.#monitor.isFar(host))
  }

  #pick(tried: readonly Node[]): Node | undefined {
    const all = [...this.#nodes.values()]
    // Ties are broken at random, so that clients with one session do not all choose the same node.
    const first = this.#io.random.below(all.length)
    let best: Node | undefined
    for (let i = 0; i < all.length; i++) {
      const node = all[(first + i) % all.length]
      const breaker = this.#breaker(node)
      if (breaker === 'open' || (breaker === 'half-open' && node.sessions > 0)) continue
      if (!(node.serving || node.seed) || tried.includes(node)) continue
      if (best === undefined || (this.#rank(node) - this.#rank(best) || node.sessions - best.sessions) < 0) best = node
    }
    return best
  }

  async #connectTo(node: Node, login: Login | undefined): Promise<RemoteChannel> {
    node.sessions++
    const channel = await RemoteChannel.connect(
      this.#io,
      { ...this.#address, ...login, hosts: [node.host] },
      this.#watch,
    ).catch((error) => {
      this.#ended(node, true)
      if (!node.seed && error.cause?.code === 'ERR_TLS_CERT_ALTNAME_INVALID')
        warnOnce(
          'LATTICE_UNVERIFIED_NODE',
          `Discovery skips the node at ${node.address}: its certificate has none of its names. Start the node with --advertise and a name in its certificate.`,
        )
      throw error
    })
    node.failures = 0
    channel.onEnd = (lost) => this.#ended(node, lost)
    this.#nodeOf.set(channel, node)
    return channel
  }

  #ended(node: Node, failed: boolean): void {
    node.sessions--
    if (!failed || this.#breaker(node) === 'open') return
    if (++node.failures <= failuresToOpen) node.cooldown.reset()
    node.openUntilMs = this.#nowMs() + node.cooldown.next()
  }

  #breaker(node: Node): NodeStatus['breaker'] {
    if (node.failures < failuresToOpen) return 'closed'
    return this.#nowMs() < node.openUntilMs ? 'open' : 'half-open'
  }

  #nowMs(): number {
    return this.#io.clock.monotonicMicros() / 1000
  }
}
