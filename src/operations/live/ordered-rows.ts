/**
 * The rows of an incremental view in the order of ORDER BY, with OFFSET and LIMIT applied on top. Under a LIMIT it may keep
 * only the first rows and some spare ones, so that most deletions need no new read (Yi et al., "Efficient Maintenance of
 * Materialized Top-k Views", 2003).
 */
import { knobs } from '../../base/index.ts'
import { type RowOrder, rowOrder } from '../../sql/execute/operators/sort-order.ts'
import { orderedType } from '../../sql/plan/expressions/collation.ts'
import type { Expr } from '../../sql/query.ts'
import type { BoundQuery } from './bound-query.ts'
import { type ResultRow, requireWithinLimits } from './result-view.ts'

const isPresent = (row: ResultRow): boolean => !row.isRemoved

export class OrderedRows {
  /** The most rows that it keeps. */
  readonly capacity: number
  bytes = 0
  readonly #offset: number
  readonly #end: number
  readonly #order: RowOrder
  #rows: ResultRow[] = []
  readonly #byId = new Map<string, ResultRow>()
  /** Invariant: no row that is left out sorts before this one. Undefined if none is left out. */
  #boundary: ResultRow | undefined
  /** Edits that `settle` has not yet merged into `#rows`: new rows, and the number of rows that are marked as removed. */
  #added: ResultRow[] = []
  #removed = 0

  constructor(bound: BoundQuery, keepsAll: boolean) {
    const { orderBy, offset, limit } = bound.query
    const scope = bound.scope()
    const keys = orderBy.map((item) => ({ ...item, type: orderedType(scope, item.expr), register: 0, text: '' }))
    const countOf = (expr: Expr | undefined, otherwise: number): number =>
      Number((expr && bound.constant(expr)) ?? otherwise)
    const count = countOf(limit, Number.POSITIVE_INFINITY)
    this.#order = rowOrder(keys, [...keys.keys()])
    this.#offset = countOf(offset, 0)
    this.#end = this.#offset + count
    this.capacity = keepsAll
      ? Number.POSITIVE_INFINITY
      : this.#end + Math.max(knobs.minLiveSpareRows, Math.ceil(count / 4))
  }

  get kept(): readonly ResultRow[] {
    return this.#rows
  }

  get visible(): readonly ResultRow[] {
    return this.#offset === 0 && this.#rows.length <= this.#end ? this.#rows : this.#rows.slice(this.#offset, this.#end)
  }

  clear(): void {
    this.#rows = []
    this.#byId.clear()
    this.#added = []
    this.#removed = 0
    this.#boundary = undefined
    this.bytes = 0
  }

  /** Adds the row, or replaces the one with its id. */
  put(row: ResultRow): void {
    this.remove(row.id)
    if (this.#boundary !== undefined && this.#compare(row, this.#boundary) > 0) return
    this.#byId.set(row.id, row)
    this.#added.push(row)
    this.bytes += row.bytes
    requireWithinLimits(this.#byId.size, this.bytes)
  }

  remove(id: string): void {
    const row = this.#byId.get(id)
    if (row === undefined) return
    this.#byId.delete(id)
    this.bytes -= row.bytes
    row.isRemoved = true
    this.#removed++
  }

  /** Merges the edits into a new array. Returns false if too few rows are left to fill the LIMIT. */
  settle(): boolean {
    if (this.#added.length + this.#removed === 0) return true
    const old = this.#removed === 0 ? this.#rows : this.#rows.filter(isPresent)
    const added = this.#removed === 0 ? this.#added : this.#added.filter(isPresent)
    if (added.length > 1) added.sort(this.#compare)
    const rows = added.length === 0 ? old : this.#merged(old, added)
    if (rows.length >= this.capacity) {
      while (rows.length > this.capacity) this.remove(rows.pop()!.id)
      this.#boundary = rows.at(-1)
    }
    this.#added = []
    this.#removed = 0
    this.#rows = rows
    return this.#boundary === undefined || rows.length >= this.#end
  }

  readonly #compare = (a: ResultRow, b: ResultRow): number =>
    this.#order(a.sort, b.sort) || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0)

  #merged(old: readonly ResultRow[], added: readonly ResultRow[]): ResultRow[] {
    const rows: ResultRow[] = []
    let from = 0
    for (const row of added) {
      for (const end = this.#search(old, from, row); from < end; from++) rows.push(old[from])
      rows.push(row)
    }
    while (from < old.length) rows.push(old[from++])
    return rows
  }

  /** The index of the first row, from `from` on, that does not sort before this one. It tries `from` first. */
  #search(rows: readonly ResultRow[], from: number, row: ResultRow): number {
    let low = from
    let high = rows.length
    for (let middle = from; low < high; middle = (low + high) >>> 1) {
      if (this.#compare(rows[middle], row) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}
