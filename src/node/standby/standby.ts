/**
 * A standalone standby's life cycle: it follows an archive until it is promoted.
 *
 *   fence the primary ─► replay the rest ─► commit `promoted` ─► reserve ids, store rings ─► remove STANDBY ─► accept writes
 *
 * The commit is the point of no return. A start that finds it repeats the later steps.
 */

import { CommitReplayer } from '../../backup/standby/commit-replayer.ts'
import { Follower, type FollowerTarget, type StandbySource } from '../../backup/standby/follower.ts'
import { encodePosition, positionKey, readPosition } from '../../backup/standby/position.ts'
import type { Timestamp } from '../../base/index.ts'
import type { SqlDatabase } from '../../database/index.ts'
import { reserveRestoredIds } from '../../operations/backup/identifiers.ts'
import type { SqlStandby, StandbyStatus } from '../../sql/ports/standby.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { installReplayed } from '../../sql/session/database/replayed-commit.ts'
import { recordFeature } from '../../storage/data-directory.ts'
import { diskFull } from '../../storage/index.ts'
import { standbyMarker } from '../../storage/select-engine.ts'
import { recordDowntime } from '../../transaction/downtimes.ts'
import type { StandaloneStore } from '../../transaction/index.ts'
import type { OpenedQuorum } from '../cluster/quorum.ts'
import type { OpenedStore } from '../store/store.ts'
import { promotionWarnings, standbyStatus } from './standby-status.ts'

export class Standby implements SqlStandby {
  readonly #opened: OpenedStore<StandaloneStore>
  readonly #directory: string
  readonly #source: StandbySource
  readonly #promoted = Promise.withResolvers<void>()
  #database!: Database
  #quorum!: OpenedQuorum
  #follower!: Follower
  #promotion: Promise<string[]> | undefined

  constructor(opened: OpenedStore<StandaloneStore>, directory: string, source: StandbySource) {
    this.#opened = opened
    this.#directory = directory
    this.#source = source
  }

  get promoted(): Promise<void> {
    return this.#promoted.promise
  }

  get lastCommit(): Timestamp | undefined {
    return this.#follower.position.lastCommit
  }

  async start(sql: SqlDatabase, quorum: OpenedQuorum, events: FollowerTarget['events']): Promise<void> {
    const { store, log } = this.#opened
    const database = sql as Database
    this.#database = database
    this.#quorum = quorum
    await recordFeature(store.io, this.#directory, 'standby')
    const position = await readPosition(store)
    const replayer = new CommitReplayer({
      store,
      log: log!,
      quorum,
      replayed: (writes) => installReplayed(database, writes),
    })
    this.#follower = new Follower({ store, replayer, events }, this.#source, position)
    if (!position.promoted) return this.#follower.start()
    store.standby = false
    await this.#finishPromotion()
  }

  async stop(): Promise<void> {
    await this.#follower?.stop()
    await Promise.allSettled([this.#promotion])
  }

  status(): StandbyStatus | undefined {
    if (!this.#database.inRecovery) return undefined
    return standbyStatus(this.#source, this.#follower, this.#promotion !== undefined, this.#opened.store.wallMicros())
  }

  promote(fences = true): Promise<string[]> {
    if (this.#promotion !== undefined) return this.#promotion
    if (this.#opened.store.full) throw diskFull()
    this.#promotion = this.#promote(fences)
    // Replay has ended, and a restart either resumes it or completes the promotion.
    this.#promotion.catch((error) => this.#opened.store.io.fatal('the promotion failed', error))
    return this.#promotion
  }

  async #promote(fences: boolean): Promise<string[]> {
    const { store } = this.#opened
    const unfenced = fences ? await this.#follower.fencePrimary() : undefined
    await this.#follower.drain()
    // In one step, so that no other local commit precedes this one.
    store.standby = false
    const forked = store.visible
    await store.put(positionKey, encodePosition({ ...this.#follower.position, promoted: true }))
    await recordDowntime(store, forked)
    await this.#finishPromotion()
    return promotionWarnings(this.#follower.error, unfenced)
  }

  async #finishPromotion(): Promise<void> {
    const { store } = this.#opened
    const { disk, log } = store.io
    const { position, error } = this.#follower
    const quorumTables = [...this.#quorum.node.replica.tables.keys()]
    await reserveRestoredIds(
      store,
      quorumTables.reduce((a, b) => Math.max(a, b), position.highestStorage),
    )
    await this.#quorum.storeRings()
    await disk.remove(`${this.#directory}/${standbyMarker}`)
    await disk.syncDirectory(this.#directory)
    await this.#database.endRecovery()
    log.info('promoted', { lastCommit: position.lastCommit, archiveError: error?.message })
    this.#promoted.resolve()
  }
}
