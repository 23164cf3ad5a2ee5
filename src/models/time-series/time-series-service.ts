/**
 * A node's background work for time series. Every node discards dropped chunks.
 * The leaseholder of a relation's first key starts its retention job and refreshes it if it is a view.
 */

import { DbError, knobs, type Steps } from '../../base/index.ts'
import { type Observation, PeriodicTask } from '../../io/index.ts'
import type { JobKinds } from '../../jobs/index.ts'
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import { storageSpan } from '../../sql/execute/tables.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { inBackground } from '../../sql/session/database/background.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { OwnSessions } from '../../sql/session/database/internal-sessions.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { lockTable } from '../../sql/session/transaction/table-locks.ts'
import { unixEpochSeconds } from '../../sql/types/datetime/calendar.ts'
import { type LockOwner, rowExclusive } from '../../transaction/index.ts'
import { durationOf, timeKey } from './chunks.ts'
import { dropChunks, dropChunksJob, dropChunksKind, hasHiddenEntries, nextWatermark } from './drop-chunks.ts'
import { isContinuousAggregate } from './view-definition.ts'
import { backlogOf, positionName, recompute } from './view-refresh.ts'

const retentionPeriodMicros = 60_000_000
/** A task rests for this many times its duration, if that is longer than its period. */
const restFactor = 4
/** Twice the longest `refresh_interval`. A view that is further behind releases its history, and is recomputed. */
const protectionMs = 2 * 3_600_000
/** Without changes, a position moves only this often. */
const idleMicros = 30_000_000

interface Task {
  readonly kind: 'refresh' | 'retention'
  readonly database: number
  readonly table: RelationDescriptor
  readonly periodMicros: number
}

interface Inventory {
  readonly hasTables: boolean
  /** A refresh has the name of its view's position. */
  readonly tasks: ReadonlyMap<string, Task>
  /** By storage id. */
  readonly unindexedBefore: ReadonlyMap<number, number>
}

export class TimeSeriesService implements DatabaseService {
  readonly jobKinds: JobKinds
  readonly #database: Database
  readonly #sessions: OwnSessions
  #cached: Inventory | undefined
  /** The inventory of the last tick. */
  #known: Inventory | undefined
  readonly #schedule = new Map<string, { readonly endMicros: number; readonly restMicros: number }>()
  readonly #running = new Map<string, Promise<void>>()
  /** The sessions of running tasks. */
  readonly #owners = new Map<LockOwner, DdlContext>()
  /** The errors of the tasks whose last run failed. */
  readonly #failures = new Map<string, unknown>()
  readonly #ticker: PeriodicTask
  #active = false

  constructor(database: Database) {
    this.#database = database
    this.#sessions = new OwnSessions(database)
    this.jobKinds = { [dropChunksKind]: dropChunks(database) }
    const period = (): number => (this.#inventory().tasks.size > 0 ? knobs.timeSeriesTickMs : Number.POSITIVE_INFINITY)
    this.#ticker = new PeriodicTask(database.io, 'time series maintenance', period, () => this.#tick())
    database.io.problems.watch(() => this.#problems())
  }

  *#problems(): Iterable<Observation> {
    for (const [name, error] of this.#failures) {
      const task = this.#known?.tasks.get(name)
      if (task === undefined || this.#database.cluster?.leads(storageSpan(task.table.storage).start) === false)
        this.#failures.delete(name)
      else yield ['job', `${task.kind} of ${task.table.name} (${task.table.oid})`, error]
    }
  }

  start(): void {
    this.#active = true
    if (this.#inventory().hasTables) this.#ticker.start(knobs.timeSeriesTickMs)
  }

  catalogChanged(before: Catalog, _database: number, changes: readonly Change[]): void {
    const concerns = ({ oid, descriptor }: Change): boolean =>
      (descriptor?.kind === 'relation' && descriptor.timeSeries !== undefined) ||
      before.relation(oid)?.timeSeries !== undefined
    if (!changes.some(concerns)) return
    this.#cached = undefined
    if (this.#active) this.#ticker.start(knobs.timeSeriesTickMs)
  }

  sharedChanged(): void {
    this.#cached = undefined
  }

  async stop(): Promise<void> {
    this.#active = false
    await this.#ticker.stop()
  }

  #inventory(): Inventory {
    if (this.#cached !== undefined) return this.#cached
    let hasTables = false
    const tasks = new Map<string, Task>()
    const unindexedBefore = new Map<number, number>()
    for (const { oid: database } of this.#database.databases()) {
      const catalog = this.#database.catalog(database)
      for (const table of catalog.relations()) {
        if (table.timeSeries === undefined) continue
        const { types } = this.#sessions.of(database)
        hasTables = true
        if (table.timeSeries.unindexedBefore !== undefined)
          unindexedBefore.set(table.storage, table.timeSeries.unindexedBefore)
        if (Number.isFinite(durationOf(table, 'retention', types)) || hasHiddenEntries(table))
          tasks.set(`${database} ${table.oid}`, {
            kind: 'retention',
            database,
            table,
            periodMicros: retentionPeriodMicros,
          })
        const periodMicros = durationOf(table, 'refresh_interval', types)
        if (isContinuousAggregate(table) && !table.unpopulated)
          tasks.set(positionName(catalog, table), { kind: 'refresh', database, table, periodMicros })
      }
    }
    this.#cached = { hasTables, tasks, unindexedBefore }
    return this.#cached
  }

  #tick(): void {
    const { cluster, io, store } = this.#database
    const inventory = this.#inventory()
    for (const [storage, time] of inventory.unindexedBefore)
      if (this.#known?.unindexedBefore.get(storage) !== time)
        this.#database.reclaimBelow(storage, timeKey(storage, time))
    for (const [name, task] of this.#known?.tasks ?? []) {
      if (inventory.tasks.has(name)) continue
      const release = async (): Promise<void> => {
        await this.#running.get(name)
        this.#schedule.delete(name)
        if (task.kind === 'refresh' && !this.#inventory().tasks.has(name)) await store.feed.release(name)
      }
      release().catch((error) => this.#report(task, error))
    }
    this.#known = inventory
    // Like autovacuum, a task gives way: a slow view must not hold back retention or DDL on its source.
    for (const [, blocker] of [...store.tables.waits()])
      this.#owners
        .get(blocker)
        ?.cancel(new DbError('query_canceled', 'canceled because a statement waits for its locks'))
    const now = io.clock.monotonicMicros()
    for (const [name, task] of inventory.tasks) {
      // A new view takes its position at once. A new table has a period to be filled before its retention applies.
      if (!this.#schedule.has(name) && task.kind === 'retention')
        this.#schedule.set(name, { endMicros: now, restMicros: 0 })
      const last = this.#schedule.get(name)
      const isDue = last === undefined || now >= last.endMicros + Math.max(task.periodMicros, last.restMicros)
      if (isDue && !this.#running.has(name) && (cluster?.leads(storageSpan(task.table.storage).start) ?? true))
        this.#running.set(name, this.#run(name, task))
    }
  }

  async #run(name: string, task: Task): Promise<void> {
    const { clock } = this.#database.io
    const began = clock.monotonicMicros()
    await (task.kind === 'refresh' ? this.#refresh(name, task) : this.#retain(task)).then(
      () => this.#failures.delete(name),
      (error) => {
        this.#failures.set(name, error)
        this.#report(task, error)
      },
    )
    const endMicros = clock.monotonicMicros()
    this.#schedule.set(name, {
      endMicros,
      restMicros: Math.min(retentionPeriodMicros, restFactor * (endMicros - began)),
    })
    this.#running.delete(name)
  }

  #report({ kind, table }: Task, error: unknown): void {
    const { io } = this.#database
    if (this.#active && !io.dead) io.log.warn(`time-series-${kind}-failed`, { table: table.name, error: String(error) })
  }

  async #transact<T>(
    { database: databaseOid, table }: Task,
    work: (session: DdlContext) => Steps<T>,
  ): Promise<T | undefined> {
    const database = this.#database
    while (database.sync?.isCurrent() === false) await database.sync.renew()
    return inBackground(
      { database, databaseOid, name: 'time series maintenance', stopped: () => !this.#active },
      table.owner,
      (session) => {
        this.#owners.set(session.owner, session)
        session.onClose(() => this.#owners.delete(session.owner))
        return work(session)
      },
    )
  }

  async #retain(task: Task): Promise<void> {
    const database = this.#database
    const { table } = task
    const nowMicros = database.store.wallMicros()
    if (!database.jobs.window(nowMicros)) return
    const retention = durationOf(table, 'retention', this.#sessions.of(task.database).types)
    const olderThan = Math.max(nowMicros - unixEpochSeconds * 1e6 - retention, Number.MIN_SAFE_INTEGER / 2)
    const watermark = await this.#transact(task, (session) => nextWatermark(session, table, olderThan))
    if (watermark !== undefined || hasHiddenEntries(table))
      await database.jobs.run(dropChunksJob(database, task.database, table, olderThan), () => false)
  }

  /** The position moves only after the refresh has committed. */
  async #refresh(name: string, task: Task): Promise<void> {
    const { feed } = this.#database.store
    const target = await feed.now()
    const initial = `initial ${name}`
    let isInitial = false
    try {
      const moves = await this.#transact(task, function* (session) {
        yield* lockTable(session, task.table.oid, rowExclusive)
        const view = session.catalog.relation(task.table.oid)
        if (view === undefined || view.unpopulated || positionName(session.catalog, view) !== name) return false
        session.relyOn(view.oid)
        const { position, ranges } = yield* backlogOf(session, view, target)
        isInitial = !Number.isFinite(position)
        // Recomputing everything may take longer than history is kept.
        if (isInitial) yield* awaited(session, feed.protect(initial, target, protectionMs))
        if (ranges.length > 0) yield* recompute(session, view, ranges)
        return ranges.length > 0 || target - position > idleMicros
      })
      if (moves) await feed.protect(name, target, protectionMs)
    } finally {
      if (isInitial && this.#active) await feed.release(initial)
    }
  }
}
