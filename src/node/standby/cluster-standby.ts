/**
 * A node of a standby cluster. The first partition's leaseholder replays the archive, and the others watch the position.
 *
 *   any node: fence the primary ─► replay the rest ─► commit `promoted`        every node: remove STANDBY ─► accept writes
 */
import { ClusterReplayer } from '../../backup/standby/cluster-replayer.ts'
import { Follower, type FollowerTarget, type StandbySource } from '../../backup/standby/follower.ts'
import { positionKey, readPosition, type StandbyPosition } from '../../backup/standby/position.ts'
import { DbError, type Timestamp } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import { firstKey } from '../../replication/index.ts'
import { storagesOf } from '../../sql/catalog/descriptors.ts'
import type { SqlCluster } from '../../sql/ports/cluster.ts'
import type { SqlStandby, StandbyStatus } from '../../sql/ports/standby.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { recordFeature } from '../../storage/data-directory.ts'
import { standbyMarker } from '../../storage/select-engine.ts'
import { readForUpdate, transact } from '../../transaction/index.ts'
import type { OpenedCluster } from '../cluster/cluster.ts'
import type { OpenedQuorum } from '../cluster/quorum.ts'
import { standbyIdentifierStep } from '../identity/standalone-conversion.ts'
import { type Progress, promotionWarnings, standbyStatus } from './standby-status.ts'

const [catalogTopic, progressTopic, promotedTopic] = ['standby catalog', 'standby progress', 'standby promoted']
const watchMs = 500

export class ClusterStandby implements SqlStandby {
  readonly #opened: OpenedCluster
  readonly #cluster: SqlCluster
  readonly #directory: string
  readonly #source: StandbySource
  readonly #promoted = Promise.withResolvers<void>()
  readonly #watch: PeriodicTask
  #database!: Database
  #quorum!: OpenedQuorum
  #events!: FollowerTarget['events']
  #position!: StandbyPosition
  /** Set while this node replays. */
  #follower: Follower | undefined
  /** As the replaying node last reported it. */
  #heard: Progress | undefined
  /** The storages of the catalog that all nodes were last told to load. */
  #storages: ReadonlySet<number> = new Set()
  #promotion: Promise<string[]> | undefined
  #finishing: Promise<void> | undefined

  constructor(opened: OpenedCluster, cluster: SqlCluster, directory: string, source: StandbySource) {
    this.#opened = opened
    this.#cluster = cluster
    this.#directory = directory
    this.#source = source
    this.#watch = new PeriodicTask(opened.store.io, 'standby position', watchMs, () => this.#look().catch(ignoreOutage))
    // DDL counts a node without a handler as informed, and this one loads the catalog before it serves.
    cluster.onBroadcast(catalogTopic, (dropped: number[]) => this.#database && this.#loadCatalog(dropped))
    cluster.onBroadcast(progressTopic, () => this.#follower && this.#progress)
    cluster.onBroadcast(promotedTopic, () => this.#database && this.#finishPromotion())
  }

  get promoted(): Promise<void> {
    return this.#promoted.promise
  }

  get lastCommit(): Timestamp | undefined {
    return (this.#follower?.position ?? this.#position).lastCommit
  }

  get #progress(): Progress {
    const { currentAsOf = 0, error } = this.#follower ?? this.#heard ?? {}
    const stalled = error && { code: error.code, message: error.message, hint: error.hint }
    return { currentAsOf: Math.max(currentAsOf, this.#position.next), error: stalled }
  }

  async start(database: Database, quorum: OpenedQuorum, events: FollowerTarget['events']): Promise<void> {
    const { store } = this.#opened
    this.#quorum = quorum
    this.#events = events
    await recordFeature(store.io, this.#directory, 'standby')
    this.#position = await readPosition(store)
    this.#database = database
    await this.#loadCatalog([])
    await this.#look()
    this.#watch.start()
  }

  async stop(): Promise<void> {
    void this.#watch.stop()
    await this.#follower?.stop()
    await Promise.allSettled([this.#promotion, this.#finishing])
  }

  status(): StandbyStatus | undefined {
    if (!this.#database.inRecovery) return undefined
    return standbyStatus(this.#source, this.#progress, this.#promotion !== undefined, this.#opened.store.wallMicros())
  }

  promote(fences = true): Promise<string[]> {
    if (this.#promotion !== undefined) return this.#promotion
    this.#promotion = this.#promote(fences)
    // Unless `promoted` has committed, replay resumes and the promotion may be tried again.
    this.#promotion.catch(() => (this.#promotion = this.#follower = undefined))
    return this.#promotion
  }

  async #look(): Promise<void> {
    const { store, controller } = this.#opened
    this.#position = await readPosition(store)
    if (this.#position.promoted) return this.#finishPromotion()
    if (this.#promotion !== undefined || this.#watch.stopped) return
    if (controller.leads) {
      if (this.#follower === undefined) await (this.#follower = this.#newFollower()).start()
      return
    }
    const follower = this.#follower
    this.#follower = undefined
    await follower?.stop()
    this.#heard = ((await this.#cluster.askLeader(firstKey, progressTopic, null, watchMs)) as Progress) ?? this.#heard
  }

  #newFollower(): Follower {
    const { store, identifiers } = this.#opened
    const lowest = Math.min(...identifiers.ranges.map(({ first }) => first))
    const firstIdentifier = lowest - (lowest % standbyIdentifierStep)
    const target = { store, quorum: this.#quorum, firstIdentifier, syncCatalog: () => this.#syncCatalog() }
    const replayer = new ClusterReplayer(target, this.#position)
    this.#storages = this.#currentStorages()
    return new Follower({ store, replayer, events: this.#events }, this.#source, this.#position)
  }

  #currentStorages(): Set<number> {
    const database = this.#database
    return new Set(
      [...database.databases()].flatMap(({ oid }) => [...database.catalog(oid).relations()].flatMap(storagesOf)),
    )
  }

  async #syncCatalog(): Promise<void> {
    await this.#loadCatalog([])
    const storages = this.#currentStorages()
    const dropped = [...this.#storages].filter((storage) => storage !== 0 && !storages.has(storage))
    this.#storages = storages
    this.#database.reclaim(dropped)
    await this.#cluster.announce(catalogTopic, dropped)
  }

  async #loadCatalog(dropped: readonly number[]): Promise<void> {
    // A refresh that is in flight may have begun before the commit.
    for (let round = 0; round < 2; round++) await this.#database.sync!.refresh()
    this.#database.reclaim(dropped)
  }

  async #promote(fences: boolean): Promise<string[]> {
    const { store } = this.#opened
    await this.#watch.running
    this.#position = await readPosition(store)
    const follower = (this.#follower ??= this.#newFollower())
    const unfenced = fences ? await follower.fencePrimary() : undefined
    await follower.drain()
    await transact(store, async (tx) => {
      const position = JSON.parse(Buffer.from((await readForUpdate(tx, positionKey))!).toString())
      tx.put(positionKey, Buffer.from(JSON.stringify({ ...position, promoted: true })))
    })
    await Promise.all([this.#finishPromotion(), this.#cluster.broadcast(promotedTopic, null)])
    return promotionWarnings(follower.error, unfenced)
  }

  #finishPromotion(): Promise<void> {
    this.#finishing ??= this.#acceptWrites()
    this.#finishing.catch(() => (this.#finishing = undefined))
    return this.#finishing
  }

  async #acceptWrites(): Promise<void> {
    const { store } = this.#opened
    const { disk, log } = store.io
    await this.#follower?.stop()
    await this.#loadCatalog([])
    store.standby = false
    await this.#database.endRecovery()
    await disk.remove(`${this.#directory}/${standbyMarker}`)
    await disk.syncDirectory(this.#directory)
    void this.#watch.stop()
    log.info('promoted', { lastCommit: this.lastCommit })
    this.#promoted.resolve()
  }
}

function ignoreOutage(error: unknown): void {
  if (!(error instanceof DbError && error.retryable)) throw error
}
