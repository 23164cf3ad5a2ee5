/**
 * Reads one database's row changes once for all live queries of a node, and routes each to the queries that it may affect.
 * A query with a condition `column = constant` is found by hashing, so a change costs nothing for the other queries.
 */
import { asDbError, type DbError, knobs, type Timestamp } from '../../base/index.ts'
import { sleep } from '../../io/timers.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import type { Value } from '../../sql/types/type.ts'
import { type RowBatch, type RowChange, RowChanges } from '../cdc/row-changes.ts'
import { Pacer } from './pacer.ts'

/** Under load, incremental updates take about this share of the time, and the pauses coalesce commits. */
const timeShare = 0.12
/** The estimated cost of one round of the feed, which is not measured here. */
const roundMicros = 100

/** Selects the changes of a table: all, or those whose old or new row has a value of this `Type.key` in a column. */
export interface Watch {
  readonly table: RelationDescriptor
  readonly guard?: { readonly column: number; readonly key: unknown }
}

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
  readonly unguarded = new Set<Watcher>()
  readonly byColumn = new Map<number, Map<unknown, Set<Watcher>>>()

  constructor(table: RelationDescriptor) {
    this.definition = JSON.stringify(table)
  }

  add(watcher: Watcher, guard: Watch['guard']): void {
    this.watchers.add(watcher)
    if (guard === undefined) return void this.unguarded.add(watcher)
    const byKey = this.byColumn.get(guard.column) ?? new Map<unknown, Set<Watcher>>()
    this.byColumn.set(guard.column, byKey.set(guard.key, (byKey.get(guard.key) ?? new Set<Watcher>()).add(watcher)))
  }

  remove(watcher: Watcher, guard: Watch['guard']): void {
    this.watchers.delete(watcher)
    if (guard === undefined) return void this.unguarded.delete(watcher)
    const byKey = this.byColumn.get(guard.column)
    if (byKey?.get(guard.key)?.delete(watcher) && byKey.get(guard.key)!.size === 0) byKey.delete(guard.key)
  }

  collect(change: RowChange, row: readonly Value[] | undefined, out: (change: RowChange, to: Watcher) => void): void {
    if (row === undefined) return
    for (const [column, byKey] of this.byColumn) {
      const value = row[column - 1] ?? null
      const watchers = value === null ? undefined : byKey.get(change.table.types[column - 1].key(value))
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
      for (const { table, guard } of watches) {
        if (!this.#routes.has(table.oid)) this.#routes.set(table.oid, new TableRoutes(table))
        this.#routes.get(table.oid)!.add(watcher, guard)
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
    for (const { table, guard } of watches === 'all' ? [] : watches) {
      const routes = this.#routes.get(table.oid)
      routes?.remove(watcher, guard)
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
    const { clock, tasks } = this.#session.database.io
    while (this.#feed === feed) {
      const batch = await feed.next(knobs.liveFeedWaitMs)
      if (this.#feed !== feed) return
      const began = clock.monotonicMicros()
      const hasUnwatched = this.#route(batch, feed.catalog!)
      if (hasUnwatched && batch.pending === 0) return this.#restart()
      if (batch.changes.length === 0 || batch.pending > 0) continue
      this.pacer.charge(clock.monotonicMicros() - began + roundMicros)
      const { pauseMs } = this.pacer
      // The results are delivered first, and the commits of this turn share the next round.
      await (pauseMs > 0 ? sleep(tasks, pauseMs) : tasks.yield())
    }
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
      if (routes !== undefined) for (const watcher of routes.unguarded) this.#deliver(change, watcher)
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
