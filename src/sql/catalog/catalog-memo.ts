/** Caches data that is derived from a whole catalog. Unlike a `WeakMap`, it forgets old snapshots that a plan still refers to. */
import type { Catalog } from './catalog.ts'

export class CatalogMemo<T> {
  /** Two for each database: usually the committed catalog, and that of a transaction with DDL. The last used is first. */
  readonly #recent = new WeakMap<object, (readonly [Catalog, T])[]>()

  get(catalog: Catalog): T | undefined {
    const recent = this.#recent.get(catalog.lineage)
    if (recent?.[1]?.[0] === catalog) recent.reverse()
    return recent?.[0][0] === catalog ? recent[0][1] : undefined
  }

  set(catalog: Catalog, value: T): void {
    this.#recent.set(catalog.lineage, [[catalog, value], ...(this.#recent.get(catalog.lineage)?.slice(0, 1) ?? [])])
  }
}
