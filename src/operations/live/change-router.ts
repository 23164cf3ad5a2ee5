/** Reads one database's row changes once for all live queries of a node, and routes each to the queries that read the row. */
import { asDbError, type DbError, knobs, type MemoryAccount, probe, type Timestamp } from '../../base/index.ts'
import { Backoff, sleep } from '../../io/timers.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { databaseCatalogSpan } from '../../sql/catalog/catalog-history.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'
import { type RowBatch, type RowChange, RowChanges } from '../cdc/row-changes.ts'
import { isAvailable, isTableAvailable } from './availability.ts'
import { Pacer } from './pacer.ts'
import { WatchIndex } from './watch-index.ts'
import type { Watch, Watcher } from './watches.ts'

/** Under load, incremental updates take about this share of the time, and the pauses coalesce commits. */
const timeShare = 0.12
/** Estimate: a pause of this length shares a round's fixed costs. A longer one pays only if it merges a query's results. */
const batchingMs = 10
/** Estimate: it does so above this many changes a second for the average query. */
const coalescingRate = 2
/** Estimate: this many changes a second, for all queries, justify a millisecond of pause. A few are cheap even on a starved node. */
const changesPerPauseMs = 4
/** Estimate: the time over which that rate is steady. */
const rateWindowMicros = 250_000
/** The estimated cost of one round of the feed, which is not measured here. */
const roundMicros = 100
/** Deadline: a round of the feed that takes this much longer than its long poll has stalled. */
const stallMs = 2000

export const bytesOf = ({ row = [], old = [] }: RowChange): number => rowBytes(row) + rowBytes(old)

export interface RoutedQuery extends Watcher {
  fail(error: DbError): void
}

interface FollowedTable {
  /** The descriptor that the watchers' results rely on, as JSON. */
  definition: string
  /** Invariant: `#recent` has each routed change of the table above this timestamp. */
  floor: Timestamp
  /** Its changes since it last had a watch. */
  unwatched: number
}

export class ChangeRouter {
  /** Every change up to this timestamp has been routed. */
  resolved: Timestamp = 0
  readonly pacer: Pacer
  readonly #session: QueryContext
  readonly #queries = new Set<RoutedQuery>()
  readonly #index: WatchIndex
  /** Watchers that have received changes and have not been told that all are resolved. */
  readonly #touched = new Set<Watcher>()
  /** No change above this timestamp has been routed. Invariant: resolved ≤ #seen. */
  #seen: Timestamp = 0
  #feed: RowChanges | undefined
  /** By OID. */
  readonly #followed = new Map<number, FollowedTable>()
  /** The followed tables that the feed omits, because one of their partitions is unavailable. Their watchers are polled. */
  readonly #polled = new Set<number>()
  #diagnosis: Promise<void> | undefined
  /** The newest routed changes in commit order, for the runs that were in flight. */
  readonly #recent: RowChange[] = []
  readonly #recentMemory: MemoryAccount
  #catalog: Catalog | undefined
  /** When the feed was last asked, on the monotonic clock. */
  #askedMicros = 0
  /** Counts the changes that watchers receive. */
  #window = { sinceMicros: 0, changes: 0, lastRate: 0 }
  /** The callers of `whenCurrent`, oldest first. */
  readonly #barriers: (() => void)[] = []

  /** @param session supplies types for decoding, and runs no statement */
  constructor(session: QueryContext) {
    this.#session = session
    this.#index = new WatchIndex(session.types)
    this.#recentMemory = session.database.memory.feeds.child()
    this.pacer = new Pacer(session.clock, timeShare, knobs.maxLiveRoutingPauseMs)
  }

  /** Whether commits may be going unnoticed, as while a partition is unavailable. */
  get isStalled(): boolean {
    const waitedMs = (this.#session.clock.monotonicMicros() - this.#askedMicros) / 1000
    return this.#feed !== undefined && waitedMs > knobs.liveFeedWaitMs + stallMs
  }

  /** Whether `resolved` says nothing about some of the tables. */
  get isPartial(): boolean {
    return this.#polled.size > 0
  }

  /** Whether the changes of a watch's tables are missing. */
  readonly isPolled = ({ site }: Watch): boolean =>
    site.tables.some(({ descriptor }) => this.#polled.has(descriptor.oid))

  /** Lets a stalled or failed feed continue without the tables that hold it up. */
  dropUnavailable(): Promise<void> {
    return (this.#diagnosis ??= this.#diagnose().finally(() => (this.#diagnosis = undefined)))
  }

  async #diagnose(): Promise<void> {
    const [session, { resolved }, tables] = [this.#session, this, this.#fed]
    const [hasCatalog, ...available] = await Promise.all([
      isAvailable(session, databaseCatalogSpan(session.databaseOid)),
      ...tables.map((oid) => isTableAvailable(session, oid)),
    ])
    const lost = tables.filter((oid, i) => !available[i] && this.#followed.has(oid))
    if (!hasCatalog || lost.length === 0 || this.resolved !== resolved) return
    for (const oid of lost) void this.#poll(oid)
    this.#restart()
  }

  /** A query may need only the table's available partitions. */
  async #poll(oid: number): Promise<void> {
    const table = this.#followed.get(oid)!
    const { tasks } = this.#session.database.io
    probe('liveTablePolled')
    this.#polled.add(oid)
    for (let isBack = false; !isBack;) {
      for (const watcher of this.#index.watchersOf(oid)) watcher.expire()
      ;[isBack] = await Promise.all([isTableAvailable(this.#session, oid), sleep(tasks, knobs.livePollMs)])
      if (this.#followed.get(oid) !== table) return
    }
    this.#polled.delete(oid)
    this.#outdate(oid, table)
    this.#restart()
  }

  get #fed(): number[] {
    return [...this.#followed.keys()].filter((oid) => !this.#polled.has(oid))
  }

  attach(query: RoutedQuery): void {
    this.#queries.add(query)
  }

  detach(query: RoutedQuery): void {
    this.#queries.delete(query)
    this.#touched.delete(query)
    if (this.#queries.size > 0) return
    this.#feed?.close()
    this.#feed = undefined
    this.#barriers.length = 0
    this.#forget(0)
    this.#followed.clear()
    this.#polled.clear()
  }

  /** Adds the relations that have rows to the feed. Before a run, it spares the query a second one. */
  follow(relations: readonly RelationDescriptor[]): void {
    const added = relations.filter((relation) => !this.#followed.has(relation.oid) && hasChanges(relation))
    if (this.#queries.size === 0 || (added.length === 0 && this.#feed !== undefined)) return
    if (this.#feed === undefined) this.resolved = this.#seen = this.#session.database.store.latest()
    for (const table of added)
      this.#followed.set(table.oid, { definition: JSON.stringify(table), floor: this.#seen, unwatched: 0 })
    this.#restart()
  }

  /** Routes later changes to the watches, instead of the former ones. Returns them, as the objects that the index has. */
  add(watches: readonly Watch[], former: readonly Watch[] = []): Watch[] {
    const indexed = watches.map((watch, i) => {
      const { tables } = watch.site
      if (tables.some(({ descriptor }) => !this.#followed.has(descriptor.oid)))
        this.follow(tables.map(({ descriptor }) => descriptor))
      const isSuccessor = former.at(i)?.site === watch.site && former[i].route === watch.route
      if (isSuccessor) this.#index.update(former[i], watch)
      else this.#index.add(watch)
      return isSuccessor ? former[i] : watch
    })
    for (const [i, watch] of former.entries()) if (indexed[i] !== watch) this.#index.remove(watch)
    return indexed
  }

  /** Gives one query's new watches the changes after its snapshot that have been routed already. */
  replay(watches: readonly Watch[], after: Timestamp): void {
    if (after >= this.#seen || watches.length === 0) return
    const [{ watcher }] = watches
    for (const { site } of watches)
      for (const { descriptor } of site.tables) watcher.invalidate(this.#followed.get(descriptor.oid)?.floor ?? 0)
    const recent = this.#recent
    for (let i = recent.findLastIndex(({ timestamp }) => timestamp <= after) + 1; i < recent.length; i++) {
      if (!watches.some((watch) => this.#index.selects(watch, recent[i]))) continue
      probe('liveChangeReplayed')
      watcher.changed(recent[i])
      this.#touched.add(watcher)
    }
  }

  /** Calls back once `resolved` covers every commit to the watched tables that has been acknowledged by now. */
  whenCurrent(reached: () => void): void {
    this.#barriers.push(reached)
    this.#feed?.interrupt()
  }

  failAll(error: DbError): void {
    for (const query of [...this.#queries]) {
      this.detach(query)
      query.fail(error)
    }
  }

  #restart(): void {
    this.#feed?.close()
    if (this.#seen > this.resolved) {
      // The new feed repeats the part of a large commit that has been routed.
      for (const watcher of this.#touched) watcher.invalidate(this.#seen)
      this.#forget(0)
    }
    const followed = this.#fed
    const tables = (catalog: Catalog): RelationDescriptor[] => followed.flatMap((oid) => catalog.relation(oid) ?? [])
    const feed = new RowChanges({
      session: this.#session,
      after: this.resolved,
      tables,
      unordered: true,
      isLive: true,
    })
    this.#feed = feed
    this.#read(feed).catch(async (error: unknown) => {
      if (this.#feed === feed && asDbError(error).code === 'connection_failure') await this.dropUnavailable()
      if (this.#feed === feed) this.failAll(asDbError(error))
    })
  }

  async #read(feed: RowChanges): Promise<void> {
    const { clock, scheduler, tasks } = this.#session.database.io
    // The number of barriers that are older than the feed's present round. Undefined between rounds.
    let covered: number | undefined
    // Pauses grow gradually, since one slow round may only have met a garbage collection.
    const ceiling = new Backoff(2 * batchingMs, knobs.maxLiveRoutingPauseMs)
    while (this.#feed === feed) {
      covered ??= this.#barriers.length
      this.#askedMicros = clock.monotonicMicros()
      const batch = await feed.next(this.#barriers.length > 0 || !feed.isSubscribed ? 0 : knobs.liveFeedWaitMs)
      if (this.#feed !== feed) return
      const began = clock.monotonicMicros()
      const hasUnwatched = this.#route(batch, feed.catalog!)
      if (batch.pending === 0) {
        if (feed.isSubscribed) for (const reached of this.#barriers.splice(0, covered)) reached()
        covered = undefined
      }
      if (hasUnwatched) return this.#restart()
      if (batch.changes.length === 0 || batch.pending > 0) continue
      this.pacer.charge(clock.monotonicMicros() - began + roundMicros)
      const rate = this.#rateAt(began)
      const worthMs = rate < coalescingRate ? 0 : (rate * this.#queries.size) / changesPerPauseMs
      this.pacer.limitPause(Math.min(batchingMs + worthMs, ceiling.next()))
      const { pauseMs } = this.pacer
      if (pauseMs <= batchingMs) ceiling.reset()
      // The results are delivered first, and the commits of this turn share the next round.
      await (pauseMs > 0 ? sleep(tasks, pauseMs) : scheduler.pace('live queries', 'urgent'))
    }
  }

  /** Returns the changes a second that the average watcher received in the last window. */
  #rateAt(nowMicros: number): number {
    const { sinceMicros, changes } = this.#window
    if (nowMicros - sinceMicros >= rateWindowMicros) {
      const lastRate = (1e6 * changes) / (nowMicros - sinceMicros) / this.#queries.size
      this.#window = { sinceMicros: nowMicros, changes: 0, lastRate }
    }
    return this.#window.lastRate
  }

  /** Returns whether the feed should drop a table that nobody watches any more. */
  #route({ changes, resolved, pending }: RowBatch, catalog: Catalog): boolean {
    this.#seen = Math.max(this.#seen, pending > 0 ? resolved + 1 : resolved)
    if (catalog !== this.#catalog) this.#invalidateRedefined(catalog)
    let hasUnwatched = false
    for (const change of changes) {
      const { oid } = change.table.descriptor
      const table = this.#followed.get(oid)
      if (table === undefined || change.action === 'truncate') continue
      table.unwatched = this.#index.has(oid) ? 0 : table.unwatched + 1
      if (table.unwatched > knobs.maxLiveUnwatchedChanges && pending === 0) hasUnwatched = this.#followed.delete(oid)
      this.#index.match(change, this.#deliver)
      this.#recent.push(change)
      this.#recentMemory.charge(bytesOf(change))
    }
    if (this.#recentMemory.used > knobs.maxLiveRecentBytes) this.#forget(knobs.maxLiveRecentBytes / 2)
    if (resolved > this.resolved) {
      this.resolved = resolved
      for (const watcher of this.#touched) watcher.resolved()
      if (resolved >= this.#seen) this.#touched.clear()
    }
    return hasUnwatched
  }

  readonly #deliver = (change: RowChange, watcher: Watcher): void => {
    watcher.changed(change)
    // An update is usually selected by both of its rows.
    this.#window.changes += change.action === 'update' ? 0.5 : 1
    this.#touched.add(watcher)
  }

  /** The feed may deliver DDL before this node's catalog has it. TRUNCATE counts, since it changes the storage. */
  #invalidateRedefined(catalog: Catalog): void {
    this.#catalog = catalog
    for (const [oid, table] of this.#followed) {
      const definition = JSON.stringify(catalog.relation(oid) ?? null)
      if (definition === table.definition) continue
      table.definition = definition
      this.#outdate(oid, table)
    }
  }

  #outdate(oid: number, table: FollowedTable): void {
    for (const watcher of this.#index.watchersOf(oid)) watcher.redefine(this.#seen)
    table.floor = this.#seen
  }

  #forget(keptBytes: number): void {
    let count = 0
    while (count < this.#recent.length && this.#recentMemory.used >= keptBytes) {
      const change = this.#recent[count++]
      const table = this.#followed.get(change.table.descriptor.oid)
      if (table !== undefined) table.floor = Math.max(table.floor, change.timestamp)
      this.#recentMemory.release(bytesOf(change))
    }
    this.#recent.splice(0, count)
    if (this.#recent.length === 0) this.#recentMemory.resize(0)
  }
}

function hasChanges(relation: RelationDescriptor): boolean {
  const { relkind, storage, persistence } = relation
  return (
    (relkind === 'r' || relkind === 'm') && storage !== 0 && persistence !== 't' && supports(relation, 'changeFeed')
  )
}
