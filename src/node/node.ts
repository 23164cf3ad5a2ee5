/**
 * A running node: starts from the ground up, stops from the top down.
 *
 *   check configuration ─► PostgreSQL port (57P03) ─► HTTP (alive, not ready) ─► lock, log, tables, replay ─► SQL ─► ready
 *                                                       in a cluster ─► join, peers, replicas ─┘
 *   stop: not ready ─► hand over what it leads ─► drain clients ─► SQL ─► store ─► HTTP
 *
 * The ports are taken before the data is touched: whoever starts a second node by mistake learns it at once.
 *
 * Not here: signals and exit status (cli/).
 */

import { DbError, type MemoryBudget, version } from '../base/index.ts'
import type { SqlDiagnostics } from '../database/index.ts'
import { type Io, sleep } from '../io/index.ts'
import { backupServiceOf } from '../operations/backup/backup-service.ts'
import { Database } from '../sql/session/database/database.ts'
import type { TransactionStore } from '../transaction/index.ts'
import { readOnlyStandby } from '../transaction/store.ts'
import type { StoreState } from '../transaction/store-state.ts'
import { type DemoControl, type EventPort, type LoginPolicy, PgServer, type SharedPort } from '../wire/index.ts'
import { founder } from './cluster/cluster.ts'
import { clusterStatus, conditionOf, unreadyReason } from './cluster/cluster-status.ts'
import { Decommissioning } from './cluster/decommission.ts'
import { drain } from './cluster/drain.ts'
import { clusterOptions, isMember } from './cluster/membership-mode.ts'
import { explainTakenPort } from './config/address.ts'
import { startArchive } from './config/archive.ts'
import { atRestOptions } from './config/at-rest.ts'
import { PortCertificates } from './config/certificates.ts'
import type { NodeConfig } from './config/config.ts'
import { allowedHosts, allowedPeers, checkExposure, consoleLoginPolicy, loginPolicy } from './config/exposure.ts'
import type { Failpoints } from './config/failpoints.ts'
import { logSeal } from './config/log-seal.ts'
import { serverBudget } from './config/memory.ts'
import { standbySource } from './config/standby-source.ts'
import { streamOptions } from './config/streams.ts'
import { type OpenedClusterDatabase, type OpenedDatabase, openClusterDatabase, openDatabase } from './database.ts'
import type { NodeEventDatabases } from './events/event-databases.ts'
import type { EventOptions } from './events/sql-events.ts'
import { HttpServer } from './http/http-server.ts'
import { NodeAccess } from './http/node-access.ts'
import { MemoryGuard } from './memory-guard.ts'
import { type AlertWebhook, openWebhooks, webhookBody } from './metrics/alert-webhooks.ts'
import { registerEncryptionMetrics, registerTierMetrics } from './metrics/at-rest-metrics.ts'
import { registerBackupMetrics } from './metrics/backup-metrics.ts'
import { registerClusterMetrics } from './metrics/cluster-metrics.ts'
import { clusterSample, registerDiagnosticsMetrics } from './metrics/diagnostics-metrics.ts'
import { PrometheusMetrics } from './metrics/metrics.ts'
import { registerNodeMetrics } from './metrics/node-metrics.ts'
import { registerQuorumMetrics } from './metrics/quorum-metrics.ts'
import { registerSchedulerMetrics } from './metrics/scheduler-metrics.ts'
import { registerStandbyMetrics } from './metrics/standby-metrics.ts'
import { registerStreamMetrics } from './metrics/stream-metrics.ts'
import { newOperatorPassword, operatorCredential, writeOperatorFile } from './operator-file.ts'
import type { StoreOptions } from './store/store.ts'
import { ElasticThreads } from './threads/elastic-threads.ts'
import { WarmUp } from './warm-up.ts'

/** Estimate: the time in which requests recover from the lease transfers, and clients notice that the node drains. */
const settleMs = 400

/** A node's link to the process that supervises the stores of its host. */
export interface Supervision extends SharedPort {
  /** The number of stores that share the file system. */
  readonly stores: number
  /** The same for all stores, since a connection reaches any of them. */
  readonly operatorPassword: string
  /** Reports that this store has no clients left. Resolves when no other store's clients need its partitions. */
  drained(): Promise<void>
}

export interface NodeOptions {
  readonly io: Io
  readonly supervision?: Supervision
  readonly failpoints?: Failpoints
  /** For a server's own process, which will probably get clients. */
  readonly warmsUpWhenIdle?: boolean
  /** Lets the web console stop and start nodes. */
  readonly demo?: DemoControl
  /** How the database is opened; tests put their own below the doors. */
  readonly open?: (options: StoreOptions & EventOptions) => Promise<OpenedDatabase>
  /** Runs before clients are served. Skipped on a node that joined a cluster, and on a start without a majority. */
  readonly prepare?: (opened: OpenedDatabase, directory: string | undefined) => Promise<void>
}

export interface RunningNode {
  readonly pgPort: number
  readonly httpPort: number
  /** Absent on a node of its own. */
  readonly peerPort: number | undefined
  readonly opened: OpenedDatabase
  /** Reads the TLS files again. Unusable ones are logged and ignored. */
  reloadCertificates(): Promise<void>
  /** Drains and closes everything; resolves when the directory is released. Calling it again waits for the same. */
  stop(): Promise<void>
}

/** Raises config_file_error, object_in_use, lock_file_exists, incompatible_format, data_corrupted, …; nothing is left open then. */
export async function startNode(config: NodeConfig, options: NodeOptions): Promise<RunningNode> {
  checkExposure(config)
  const starting = new StartingNode(config, options)
  try {
    return await starting.start()
  } catch (error) {
    await starting.stop()
    throw error
  }
}

class StartingNode {
  readonly #config: NodeConfig
  readonly #options: NodeOptions
  readonly #startedMicros: number
  readonly #login: LoginPolicy
  readonly #access: NodeAccess
  #unready: string | undefined = 'starting'
  readonly #certificates: PortCertificates[] = []
  #http: HttpServer | undefined
  #pg: PgServer | undefined
  #opened: OpenedDatabase | undefined
  #threads: ElasticThreads | undefined
  #unwatchStalls: (() => void) | undefined
  #unwatchInput: (() => void) | undefined
  #warmUp: WarmUp | undefined
  #closeLog: (() => void) | undefined
  /** The same, on a node of a cluster. */
  #member: OpenedClusterDatabase | undefined
  #decommissioning: Decommissioning | undefined
  #events: NodeEventDatabases | undefined
  #webhooks: readonly AlertWebhook[] = []
  #stopped: Promise<void> | undefined

  constructor(config: NodeConfig, options: NodeOptions) {
    this.#config = config
    this.#options = options
    this.#startedMicros = options.io.clock.monotonicMicros()
    const password = options.supervision?.operatorPassword ?? newOperatorPassword(options.io)
    const operator = config.data === undefined ? undefined : operatorCredential(config.data, password)
    this.#login = { ...loginPolicy(config), operator }
    this.#access = new NodeAccess(config.tokens, this.#login)
  }

  async start(): Promise<RunningNode> {
    const config = this.#config
    const { io } = this.#options
    // Later this would block the event loop while clients wait to be sent to another node.
    if (io.machine !== undefined && (await isMember(io, config))) await import('./http/http-pages.ts')
    const tls = await this.#tls('tls')
    this.#pg = await this.#listen(tls)
    const metrics = new PrometheusMetrics()
    const pages = {
      unready: () => this.#unready ?? (this.#member && unreadyReason(this.#member.opened)),
      failing: () => [...new Set(io.problems.list().map(({ kind }) => kind))],
      metrics: () => metrics.exposition(),
      status: () => this.#status(),
      decommission: (node: number) => this.#decommission(node),
      store: () => this.#serving(this.#opened).opened.store,
      sql: this.#pg,
      console: {
        io,
        policy: { ...consoleLoginPolicy(config), operator: this.#login.operator },
        demo: this.#options.demo,
        database: () => this.#serving(this.#unready === undefined ? this.#opened : undefined).database,
        nodeId: () => this.#member?.opened.host.nodeId,
      },
    }
    const httpTls = await this.#tls('httpTls')
    const listener = { ...config.http, hosts: allowedHosts(config), tls: httpTls?.current }
    this.#http = await HttpServer.start(listener, pages, this.#eventPort())
    if (httpTls !== undefined) httpTls.onChange = (changed) => this.#http!.setCertificate(changed)
    const budget = serverBudget(io, config.memory, this.#options.supervision?.stores)
    const guard = this.#guardMemory(budget)
    const opened = await this.#open(budget)
    this.#opened = opened
    this.#access.follow(opened.database)
    const listeners = [
      { ...config.pg, port: this.#pg.port },
      { ...config.http, port: this.#http.port },
    ]
    if (this.#login.operator !== undefined) await writeOperatorFile(io, this.#login.operator, listeners)
    const { encryption } = opened.opened
    if (config.data !== undefined)
      this.#closeLog = io.machine?.storeLog(config.data, encryption && logSeal(encryption.keys))
    opened.database.maxConnections = config.limits.connections
    this.#manageResources(opened, guard)
    registerSchedulerMetrics(metrics, io.scheduler)
    this.#events = await opened.events()
    registerNodeMetrics(metrics, opened.opened, this.#pg)
    if (opened.opened.encryption !== undefined) registerEncryptionMetrics(metrics, opened.opened.encryption)
    if (config.cold !== undefined) registerTierMetrics(metrics, opened.opened.engine)
    if (opened.diagnostics !== undefined) await this.#connectDiagnostics(metrics, opened.diagnostics)
    registerQuorumMetrics(metrics, opened.quorum.node)
    registerStreamMetrics(metrics, opened.streams)
    if (this.#member !== undefined) registerClusterMetrics(metrics, this.#member.opened)
    const isFounder = (this.#member?.opened.host.nodeId ?? founder) === founder
    if (opened.standby !== undefined) registerStandbyMetrics(metrics, opened.standby, io.problems)
    else if (isFounder && !opened.database.startedFromCopy) await this.#options.prepare?.(opened, config.data)
    await startArchive(io, config, opened.database, opened.standby?.promoted)
    await this.#startWarmUp(opened)
    this.#pg.serve(opened.database)
    if (config.data !== undefined) io.disk.acceptAtLock?.(config.data, this.#pg.acceptOwner)
    this.#unready = undefined
    const millis = Math.round((io.clock.monotonicMicros() - this.#startedMicros) / 1000)
    const { port: pgPort } = this.#pg
    const { port: httpPort } = this.#http
    const cluster = this.#member?.opened
    const place = cluster && { node: cluster.host.nodeId, cluster: cluster.clusterId, peerPort: cluster.peerPort }
    io.log.info('ready', { pgPort, httpPort, ...place, data: config.data, millis })
    const reloadCertificates = async () => {
      for (const port of this.#certificates) await port.reload()
    }
    return { reloadCertificates, pgPort, httpPort, peerPort: cluster?.peerPort, opened, stop: () => this.stop() }
  }

  async #open(budget: MemoryBudget): Promise<OpenedDatabase> {
    const { data, engine, compaction, threads } = this.#config
    const { io, failpoints, open } = this.#options
    const syncPeers = allowedPeers(this.#config)
    const streams = await streamOptions(this.#config)
    const standbyOf = await standbySource(io, this.#config)
    if (open === undefined && (await isMember(io, this.#config))) {
      if (io.machine !== undefined) await this.#http!.preload()
      const ports = { pg: this.#pg!.port, http: this.#http!.port }
      this.#member = await openClusterDatabase({
        ...(await clusterOptions(io, this.#config, ports, await this.#tls('peerTls'))),
        budget,
        threads,
        syncPeers,
        streams,
        standbyOf,
        storesOnDisk: this.#options.supervision?.stores,
      })
      this.#decommissioning = new Decommissioning(this.#member)
      return this.#member
    }
    return (open ?? openDatabase)({
      ...atRestOptions(io, this.#config),
      io,
      directory: data,
      budget,
      engine,
      compaction,
      threads,
      standbyOf,
      failpoints,
      syncPeers,
      streams,
    })
  }

  /** The warm-up delays readiness only while other nodes serve the clients. */
  async #startWarmUp(opened: OpenedDatabase): Promise<void> {
    if (this.#options.io.machine === undefined) return
    this.#warmUp = new WarmUp(opened)
    const cluster = this.#member?.opened
    const others = cluster?.membership.members.filter(({ nodeId }) => nodeId !== cluster.host.nodeId) ?? []
    if (others.length >= 2) await this.#warmUp.run()
    if (this.#options.warmsUpWhenIdle) this.#warmUp.runWhenIdle()
  }

  #guardMemory(budget: MemoryBudget): MemoryGuard | undefined {
    const { io } = this.#options
    if (io.machine === undefined || io.threads === undefined) return undefined
    const guard = new MemoryGuard(io, budget)
    // Recovery, replication and large commits allocate without a turn of the scheduler.
    if (budget.isExplicit) this.#unwatchInput = io.machine.watchInput(guard.check)
    return guard
  }

  #manageResources({ database, opened }: OpenedDatabase, guard: MemoryGuard | undefined): void {
    const { io, supervision } = this.#options
    if (!(database instanceof Database) || guard === undefined) return
    this.#unwatchStalls = io.machine!.watchStalls(io)
    guard.attach(database)
    io.scheduler.onTurn = guard.check
    if (this.#config.threads !== undefined || supervision !== undefined) return
    this.#pg!.spreader = this.#threads = ElasticThreads.start(database, opened.store as TransactionStore & StoreState)
  }

  async #connectDiagnostics(metrics: PrometheusMetrics, diagnostics: SqlDiagnostics): Promise<void> {
    this.#webhooks = await openWebhooks(this.#options.io, this.#config.alertWebhooks)
    diagnostics.onAlert = (event) => {
      for (const webhook of this.#webhooks) void webhook.send(webhookBody(event))
    }
    diagnostics.addSource(() => (this.#member === undefined ? {} : clusterSample(this.#member.opened)))
    registerBackupMetrics(metrics, backupServiceOf(this.#opened!.database))
    registerDiagnosticsMetrics(metrics, diagnostics, this.#webhooks, this.#options.io.problems)
  }

  #serving<T>(part: T | undefined): T {
    if (part !== undefined && this.#unready !== 'stopping') return part
    throw new DbError('cannot_connect_now', `the node is ${this.#unready ?? 'starting'}`)
  }

  #eventPort(): EventPort {
    const { cors, limits } = this.#config
    const { tasks, log } = this.#options.io
    const serving = () => this.#serving(this.#events)
    return {
      get databases() {
        return serving()
      },
      requireWritable: () => {
        if (this.#opened?.standby?.status() !== undefined) throw readOnlyStandby()
      },
      tasks,
      log,
      access: this.#access,
      origins: cors,
      maxBodyBytes: limits.messageBytes,
    }
  }

  async #decommission(node: number): Promise<void> {
    if (this.#decommissioning === undefined)
      throw new DbError('object_not_in_prerequisite_state', 'this node is standalone or still starting')
    await this.#decommissioning.start(node)
  }

  async #listen(tls: PortCertificates | undefined): Promise<PgServer> {
    const { pg, socket, limits, insecure } = this.#config
    try {
      return await PgServer.start({
        io: this.#options.io,
        host: pg.host,
        port: pg.port,
        socket,
        sharedPort: this.#options.supervision,
        workers: (this.#config.threads ?? 1) === 1 ? undefined : () => this.#opened?.workers,
        condition: () => (this.#unready === undefined ? this.#member && conditionOf(this.#member.opened) : 'shedding'),
        maxConnections: limits.connections,
        messageBytes: limits.messageBytes,
        authenticationTimeoutMs: limits.authenticationSeconds * 1000,
        tls: tls && (() => tls.current),
        insecure,
        login: this.#login,
      })
    } catch (error) {
      throw explainTakenPort(error, pg)
    }
  }

  async #tls(setting: 'tls' | 'httpTls' | 'peerTls'): Promise<PortCertificates | undefined> {
    const files = this.#config[setting]
    const certificates = files && (await PortCertificates.open(this.#options.io, setting, files))
    if (certificates !== undefined) this.#certificates.push(certificates)
    return certificates
  }

  async #status(): Promise<Record<string, unknown>> {
    const { io } = this.#options
    const problems = this.#unready === undefined ? await this.#opened?.diagnostics?.problems() : undefined
    const opened = this.#opened?.opened
    const reason = this.#unready ?? (this.#member && unreadyReason(this.#member.opened))
    return {
      ready: reason === undefined,
      reason,
      version,
      problems: problems ?? io.problems.list(),
      uptimeSeconds: Math.round((io.clock.monotonicMicros() - this.#startedMicros) / 1e6),
      data: this.#config.data,
      clients: this.#pg?.stats(),
      transactions:
        opened === undefined
          ? undefined
          : { active: opened.store.active.size, commits: opened.store.commits, rollbacks: opened.store.rollbacks },
      engine: opened?.engine.stats(),
      encryption: opened?.encryption?.status(),
      log: opened?.log?.stats(),
      standby: this.#opened?.standby?.status(),
      ...(this.#member && clusterStatus(this.#member.opened)),
    }
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    const { io } = this.#options
    const wasReady = this.#unready === undefined
    this.#unready = 'stopping'
    await this.#warmUp?.stop()
    for (const port of this.#certificates) port.stop()
    if (this.#opened !== undefined) io.log.info('stopping', { clients: this.#pg?.stats().connections })
    this.#decommissioning?.stop()
    for (const webhook of this.#webhooks) webhook.stop()
    const noticeMs = wasReady ? this.#config.drainSeconds * 1000 : 0
    await Promise.all([this.#member && drain(this.#member.opened), noticeMs > 0 && sleep(io.tasks, noticeMs)])
    const retired = this.#member?.opened.host.readLeases.retire()
    // Otherwise one request would wait for both the lease transfers and its session's move.
    if (this.#member !== undefined && noticeMs === 0 && this.#pg!.stats().connections > 0)
      await sleep(io.tasks, settleMs)
    await this.#pg?.stop(this.#config.graceSeconds * 1000)
    await this.#http?.endConsoleSessions()
    await this.#options.supervision?.drained()
    this.#unwatchStalls?.()
    this.#unwatchInput?.()
    await this.#threads?.stop()
    await retired
    await this.#opened?.close()
    await this.#http?.close()
    if (this.#opened !== undefined) io.log.info('stopped')
    this.#closeLog?.()
  }
}
