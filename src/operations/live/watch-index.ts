/**
 * The watches of all live queries of a database. Those with the same tables, columns and operands share a hash table, so a
 * change costs one lookup for each shape of scan, and one test for each query that has its key.
 */
import type { Key, Row, ScannedTable } from '../../sql/execute/reads/read-predicate.ts'
import { isIdentical } from '../../sql/types/identical.ts'
import type { TypeContext } from '../../sql/types/type.ts'
import type { RowChange } from '../cdc/row-changes.ts'
import { keyOf, passes, type Watch, type Watcher } from './watches.ts'

interface Route extends Pick<Watch, 'site' | 'operands'> {
  readonly byKey: Map<Key, Set<Watch>>
}

type Positions = ScannedTable['positions']
type Deliver = (change: RowChange, to: Watcher) => void

export class WatchIndex {
  readonly #routes = new Map<string, Route>()
  /** By table OID. */
  readonly #tables = new Map<number, Map<Route, Positions>>()
  readonly #types: TypeContext

  constructor(types: TypeContext) {
    this.#types = types
  }

  has(table: number): boolean {
    return this.#tables.has(table)
  }

  add(watch: Watch, keys = watch.keys): void {
    const { byKey } = this.#routes.get(watch.route) ?? this.#addRoute(watch)
    for (const key of keys) if (byKey.get(key)?.add(watch) === undefined) byKey.set(key, new Set([watch]))
  }

  /** Turns a watch into its successor of the same site and route. Most keys usually stay. */
  update(watch: Watch, next: Watch): void {
    const { keys } = watch
    const isSame = keys.length === next.keys.length && keys.every((key, i) => key === next.keys[i])
    if (!isSame) {
      const removed = new Set(keys)
      const added = next.keys.filter((key) => !removed.delete(key))
      this.add(watch, added)
      this.remove(watch, [...removed])
      watch.keys = next.keys
    }
    watch.openings = next.openings
    watch.readsClock = next.readsClock
  }

  remove(watch: Watch, keys = watch.keys): void {
    const route = this.#routes.get(watch.route)!
    for (const key of keys) {
      const watches = route.byKey.get(key)
      if (watches?.delete(watch) && watches.size === 0) route.byKey.delete(key)
    }
    if (route.byKey.size > 0) return
    this.#routes.delete(watch.route)
    for (const { descriptor } of route.site.tables) {
      const routes = this.#tables.get(descriptor.oid)!
      if (routes.delete(route) && routes.size === 0) this.#tables.delete(descriptor.oid)
    }
  }

  *watchersOf(table: number): Iterable<Watcher> {
    for (const { byKey } of this.#tables.get(table)?.keys() ?? [])
      for (const watches of byKey.values()) for (const { watcher } of watches) yield watcher
  }

  match(change: RowChange, deliver: Deliver): void {
    for (const [route, positions] of this.#tables.get(change.table.descriptor.oid) ?? []) {
      if (!changesAny(change, route.site.columns, positions)) continue
      if (change.old !== undefined) this.#matchRow(route, change, arranged(change.old, positions), deliver)
      if (change.row !== undefined) this.#matchRow(route, change, arranged(change.row, positions), deliver)
    }
  }

  /** Tests one watch, which need not be in the index. */
  selects(watch: Watch, change: RowChange): boolean {
    const { tables, columns } = watch.site
    const table = tables.find(({ descriptor }) => descriptor.oid === change.table.descriptor.oid)
    if (table === undefined || !changesAny(change, columns, table.positions)) return false
    return [change.old, change.row].some((stored) => {
      if (stored === undefined) return false
      const row = arranged(stored, table.positions)
      const key = this.#keyOf(watch, row)
      return key === undefined || (watch.keys.includes(key!) && this.#passes(watch, row))
    })
  }

  #addRoute({ route: id, site, operands }: Watch): Route {
    const route: Route = { site, operands, byKey: new Map() }
    this.#routes.set(id, route)
    for (const { descriptor, positions } of site.tables)
      this.#tables.set(descriptor.oid, (this.#tables.get(descriptor.oid) ?? new Map()).set(route, positions))
    return route
  }

  #matchRow(route: Route, change: RowChange, row: Row, deliver: Deliver): void {
    const key = this.#keyOf(route, row)
    const watches = key === undefined ? [...route.byKey.values()].flatMap((some) => [...some]) : route.byKey.get(key!)
    if (watches !== undefined) for (const watch of watches) if (this.#passes(watch, row)) deliver(change, watch.watcher)
  }

  /** An expression may fail on the row, and DDL may have changed its types. Then only the query can tell: returns undefined. */
  #keyOf({ operands }: Pick<Watch, 'operands'>, row: Row): Key | null | undefined {
    try {
      return keyOf(operands, row, this.#types)
    } catch {
      return undefined
    }
  }

  #passes(watch: Watch, row: Row): boolean {
    try {
      return passes(watch, row, this.#types)
    } catch {
      return true
    }
  }
}

const arranged = (row: Row, positions: Positions): Row => positions?.map((at) => row[at] ?? null) ?? row

function changesAny(
  { old, row, table }: RowChange,
  columns: readonly number[] | undefined,
  positions: Positions,
): boolean {
  if (old === undefined || row === undefined || columns === undefined) return true
  for (const column of columns) {
    const at = positions?.[column - 1] ?? column - 1
    if (!isIdentical(table.types[at], old[at], row[at])) return true
  }
  return false
}
