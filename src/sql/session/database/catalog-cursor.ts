/** A background task's position in the history of the catalogs, so that its work follows the changes and not their size. */
import { Catalog } from '../../catalog/catalog.ts'
import type { Database } from './database.ts'

/** A database that did not exist, or no longer does, has an empty catalog. */
export interface CatalogStep {
  readonly before: Catalog
  readonly after: Catalog
}

export class CatalogCursor {
  readonly #database: Database
  /** By database. */
  #seen = new Map<number, Catalog>()

  constructor(database: Database) {
    this.#database = database
  }

  /** Returns the catalogs that have changed since the last call. */
  advance(): CatalogStep[] {
    const seen = this.#seen
    const current = new Map([...this.#database.databases()].map(({ oid }) => [oid, this.#database.catalog(oid)]))
    this.#seen = current
    return [...new Set([...seen.keys(), ...current.keys()])]
      .map((oid) => ({ before: seen.get(oid) ?? Catalog.empty(oid), after: current.get(oid) ?? Catalog.empty(oid) }))
      .filter(({ before, after }) => before !== after)
  }
}
