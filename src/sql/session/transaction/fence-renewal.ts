/**
 * A foreign key check relies on the other table's schema fence, but its ROW SHARE lock admits DDL that raises that fence, such as
 * CREATE INDEX or CREATE TRIGGER. Such DDL leaves the check valid, so the transaction moves on to the new fence.
 *
 * Both commits take the table's commit lock last, so the DDL cannot commit between the renewal and its validation.
 */
import { END, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import { accessExclusive, accessShare, exclusive, type OwnedTransaction } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { fencedStorage, fenceKey, sameForChecks } from '../../catalog/schema-fence.ts'
import { referencesToRows } from '../../execute/constraints/foreign-keys.ts'

/** Of keys in the table lock table. These locks need no catalog lease. */
export const commitLockPrefix = 'commits on '

export class FenceRenewal {
  readonly #tx: OwnedTransaction
  readonly #committed: () => Catalog
  readonly #fenceOf: (table: number) => Timestamp
  /** The tables that were checked but not written, as of the first check. */
  readonly #checked = new Map<number, { readonly catalog: Catalog; readonly at: Timestamp }>()
  /** The modes of the commit locks that are still to be taken. */
  readonly #locks = new Map<number, number>()

  constructor(tx: OwnedTransaction, committed: () => Catalog, fenceOf: (table: number) => Timestamp) {
    this.#tx = tx
    this.#committed = committed
    this.#fenceOf = fenceOf
    tx.beforeCommit = () => this.#beforeCommit()
  }

  noteCheck(table: number, catalog: Catalog): void {
    if (this.#checked.has(table)) return
    this.#checked.set(table, { catalog, at: this.#fenceOf(table) })
    if (!this.#locks.has(table)) this.#locks.set(table, accessShare)
  }

  /** Renews the table's fence for the last time. Call it before a write relies on it. */
  settle(table: number): void {
    const first = this.#checked.get(table)
    this.#checked.delete(table)
    if (
      first === undefined ||
      first.at === this.#fenceOf(table) ||
      !sameForChecks(first.catalog, this.#committed(), table)
    )
      return
    this.#tx.require(fenceKey(fencedStorage(first.catalog, table)!), this.#fenceOf(table), first.at)
  }

  noteRaised(oid: number): void {
    this.settle(oid)
    if (this.#tx.store.tables.modesOf(this.#tx.owner, String(oid)) >= 1 << exclusive) return
    const catalog = this.#committed()
    const table = catalog.relation(oid)
    const isChecked =
      table && (table.constraints.some(({ type }) => type === 'f') || referencesToRows(catalog, table).length > 0)
    if (isChecked) this.#locks.set(oid, accessExclusive)
  }

  #beforeCommit(): Step {
    for (const [table, mode] of [...this.#locks].sort(([a], [b]) => a - b)) {
      if (this.#tx.lockTable(commitLockPrefix + table, mode) === WAIT) return WAIT
      this.#locks.delete(table)
    }
    for (const table of this.#checked.keys()) this.settle(table)
    return END
  }
}
