/**
 * Reads one database's row changes once for all live queries of a node, and routes each to the queries that it may affect.
 * A query whose conditions or policies have `column = value` is found by hashing, so other values cost it nothing.
 */
import { asDbError, type DbError, knobs, type Timestamp } from '../../base/index.ts'
import { sleep } from '../../io/timers.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { type RowBatch, type RowChange, RowChanges } from '../cdc/row-changes.ts'
import { Pacer } from './pacer.ts'

/** Under load, incremental updates take about this share of the time, and the pauses coalesce commits. */
const timeShare = 0.12
/** Estimate: a pause of this length shares a round's fixed costs. A longer one pays only if it merges a query's results. */
const batchingMs = 10
/** Estimate: it does so above this many changes a second for the average query. */
const coalescingRate = 2
/** Estimate: the time over which that rate is steady. */
const rateWindowMicros = 250_000
/** The estimated cost of one round of the feed, which is not measured here. */
const roundMicros = 100

/** Selects the changes of a table whose old or new row has this key. Without columns it selects all. */
export interface Watch {
  readonly table: RelationDescriptor
  readonly columns: readonly number[]
  /** The `keyPart` of each column. A collision only routes a change in vain. */
  readonly key: string
}

export const keyPart = (type: Type, value: Value): string => (value === null ? '\0' : `${type.key(value)},`)

export interface Watcher {
  /**
   * Called for each selected change, in commit order, and repeated at once if it is selected in several ways. The change may
   * lie above `resolved`.
   */
  changed(change: RowChange): void
  /** Called when `resolved` has advanced after a call of `changed`. */
  resolved(): void
  /** A result from before the timestamp cannot be brought up to date by changes. */
  invalidate(at: Timestamp): void
  fail(error: DbError): void
}

class TableRoutes {
  /** The descriptor that the watchers' results rely on, as JSON. */
  definition: string
  readonly watchers = new Set<Watcher>()
  /** A hash table for each list of columns. */
  readonly #indexes = new Map<
    string,
    { readonly columns: readonly number[]; readonly byKey: Map<string, Set<Watcher>> }
  >()

  constructor(table: RelationDescriptor) {
    this.definition = JSON.stringify(table)
  }

  add(watcher: Watcher, { columns, key }: Watch): void {
    this.watchers.add(watcher)
    const index = this.#indexes.get(String(columns)) ?? { columns, byKey: new Map<string, Set<Watcher>>() }
    this.#indexes.set(String(columns), index)
    index.byKey.set(key, (index.byKey.get(key) ?? new Set<Watcher>()).add(watcher))
  }

  remove(watcher: Watcher, { columns, key }: Watch): void {
    this.watchers.delete(watcher)
    const byKey = this.#indexes.get(String(columns))?.byKey
    if (byKey?.get(key)?.delete(watcher) && byKey.get(key)!.size === 0) byKey.delete(key)
    if (byKey?.size === 0) this.#indexes.delete(String(columns))
  }

  collect(change: RowChange, row: readonly Value[] | undefined, out: (change: RowChange, to: Watcher) => void): void {
    if (row === undefined) return
    for (const { columns, byKey } of this.#indexes.values()) {
      let key = ''
      for (const column of columns) key += keyPart(change.table.types[column - 1], row[column - 1] ?? null)
      const watchers = byKey.get(key)
      if (watchers !== undefined) for (const watcher of watchers) out(change, watcher)
    }
  }
}

export class ChangeRouter {
  /** Every change up to this timestamp has been routed. */
  resolved: Timestamp = 0
  readonly pacer: Pacer
  readonly #session: QueryContext
  readonly #watchers = new Map<Watcher, readonly Watch[] | 'all'>()
  readonly #routes = new Map<number, TableRoutes>()
  readonly #watchingAll = new Set<Watcher>()
  /** Watchers that have received changes and have not been told that all are resolved. */
  readonly #touched = new Set<Watcher>()
  /** No change above this timestamp has been routed. Invariant: resolved ≤ #seen. */
  #seen: Timestamp = 0
  #feed: RowChanges | undefined
  /** The tables that `#feed` follows. */
  #followed: ReadonlySet<number> | 'all' = new Set()
  #catalog: Catalog | undefined
  /** Counts the changes that watchers receive. */
  #window = { sinceMicros: 0, changes: 0, lastRate: 0 }
  /** The callers of `whenCurrent`, oldest first. */
  readonly #barriers: (() => void)[] = []

  /** @param session supplies types for decoding, and runs no statement */
  constructor(session: QueryContext) {
    this.#session = session
    this.pacer = new Pacer(session.clock, timeShare, knobs.maxLiveRoutingPauseMs)
  }

  /** Routes later changes to the watcher, which is invalidated for the earlier ones. Replaces its previous watches. */
  add(watcher: Watcher, watches: readonly Watch[] | 'all'): void {
    this.#unroute(watcher)
    this.#watchers.set(watcher, watches)
    if (watches === 'all') this.#watchingAll.add(watcher)
    else
      for (const watch of watches) {
        const { table } = watch
        if (!this.#routes.has(table.oid)) this.#routes.set(table.oid, new TableRoutes(table))
        this.#routes.get(table.oid)!.add(watcher, watch)
      }
    const followed = this.#followed
    if (this.#feed === undefined) {
      this.resolved = this.#seen = this.#session.database.store.latest()
      this.#restart()
    } else if (followed !== 'all' && (watches === 'all' || watches.some(({ table }) => !followed.has(table.oid))))
      this.#restart()
    watcher.invalidate(this.#seen)
  }

  remove(watcher: Watcher): void {
    this.#unroute(watcher)
    if (this.#watchers.size > 0) return
    this.#feed?.close()
    this.#feed = undefined
    this.#barriers.length = 0
  }

  /** Calls back once `resolved` covers every commit to the watched tables that has been acknowledged by now. */
  whenCurrent(reached: () => void): void {
    this.#barriers.push(reached)
    this.#feed?.interrupt()
  }

  failAll(error: DbError): void {
    for (const watcher of [...this.#watchers.keys()]) {
      this.remove(watcher)
      watcher.fail(error)
    }
  }

  #unroute(watcher: Watcher): void {
    const watches = this.#watchers.get(watcher) ?? []
    this.#watchers.delete(watcher)
    this.#watchingAll.delete(watcher)
    this.#touched.delete(watcher)
    for (const watch of watches === 'all' ? [] : watches) {
      const { table } = watch
      const routes = this.#routes.get(table.oid)
      routes?.remove(watcher, watch)
      if (routes?.watchers.size === 0) this.#routes.delete(table.oid)
    }
  }

  /** Follows the tables that are watched now. */
  #restart(): void {
    this.#feed?.close()
    // The new feed repeats the part of a large commit that has been routed.
    if (this.#seen > this.resolved) for (const watcher of this.#touched) watcher.invalidate(this.#seen)
    const followed = (this.#followed = this.#watchingAll.size > 0 ? 'all' : new Set(this.#routes.keys()))
    const tables = (catalog: Catalog): RelationDescriptor[] =>
      followed === 'all'
        ? [...catalog.relations()].filter(hasChanges)
        : [...followed].flatMap((oid) => catalog.relation(oid) ?? [])
    const feed = new RowChanges({ session: this.#session, after: this.resolved, tables, unordered: true })
    this.#feed = feed
    this.#follow(feed).catch((error: unknown) => {
      if (this.#feed === feed) this.failAll(asDbError(error))
    })
  }

  async #follow(feed: RowChanges): Promise<void> {
    const { clock, scheduler, tasks } = this.#session.database.io
    // The number of barriers that are older than the feed's present round. Undefined between rounds.
    let covered: number | undefined
    while (this.#feed === feed) {
      covered ??= this.#barriers.length
      const batch = await feed.next(this.#barriers.length > 0 || !feed.isSubscribed ? 0 : knobs.liveFeedWaitMs)
      if (this.#feed !== feed) return
      const began = clock.monotonicMicros()
      const hasUnwatched = this.#route(batch, feed.catalog!)
      if (batch.pending === 0) {
        if (feed.isSubscribed) for (const reached of this.#barriers.splice(0, covered)) reached()
        covered = undefined
      }
      if (hasUnwatched && batch.pending === 0) return this.#restart()
      if (batch.changes.length === 0 || batch.pending > 0) continue
      this.pacer.charge(clock.monotonicMicros() - began + roundMicros)
      if (this.#rateAt(began) < coalescingRate) this.pacer.limitPause(batchingMs)
      const { pauseMs } = this.pacer
      // The results are delivered first, and the commits of this turn share the next round.
      await (pauseMs > 0 ? sleep(tasks, pauseMs) : scheduler.pace('live queries', 'urgent'))
    }
  }

  /** Returns the changes a second that the average watcher received in the last window. */
  #rateAt(nowMicros: number): number {
    const { sinceMicros, changes } = this.#window
    if (nowMicros - sinceMicros >= rateWindowMicros) {
      const lastRate = (1e6 * changes) / (nowMicros - sinceMicros) / this.#watchers.size
      this.#window = { sinceMicros: nowMicros, changes: 0, lastRate }
    }
    return this.#window.lastRate
  }

  /** Returns whether the batch had changes of a table that nobody watches any more. */
  #route({ changes, resolved, pending }: RowBatch, catalog: Catalog): boolean {
    this.#seen = Math.max(this.#seen, pending > 0 ? resolved + 1 : resolved)
    if (catalog !== this.#catalog) this.#invalidateRedefined(catalog)
    let hasUnwatched = false
    for (const change of changes) {
      const routes = this.#routes.get(change.table.descriptor.oid)
      if (routes === undefined && this.#watchingAll.size === 0) hasUnwatched = true
      if (change.action === 'truncate') continue
      for (const watcher of this.#watchingAll) this.#deliver(change, watcher)
      routes?.collect(change, change.old, this.#deliver)
      routes?.collect(change, change.row, this.#deliver)
    }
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
    for (const watcher of this.#watchingAll) watcher.invalidate(this.#seen)
    for (const [oid, routes] of this.#routes) {
      const definition = JSON.stringify(catalog.relation(oid) ?? null)
      if (definition !== routes.definition) for (const watcher of routes.watchers) watcher.invalidate(this.#seen)
      routes.definition = definition
    }
  }
}

function hasChanges(relation: RelationDescriptor): boolean {
  const { relkind, storage, persistence } = relation
  return (
    (relkind === 'r' || relkind === 'm') && storage !== 0 && persistence !== 't' && supports(relation, 'changeFeed')
  )
}
