/**
 * A foreign key check relies on the other table's schema fence, but its ROW SHARE lock admits DDL that raises that fence, such as
 * CREATE INDEX or CREATE TRIGGER. Such DDL leaves the check valid, so the transaction moves on to the new fence.
 *
 * Both commits take the table's commit lock last, so the DDL cannot commit between the renewal and its validation.
 */
import { END, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import {
  accessExclusive,
  accessShare,
  type CheckedTable,
  exclusive,
  type OwnedTransaction,
} from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { fencedStorage, fenceKey, sameForChecks } from '../../catalog/schema-fence.ts'
import { referencesToRows } from '../../execute/constraints/foreign-keys.ts'

/** Of keys in the table lock table. These locks need no catalog lease. */
export const commitLockPrefix = 'commits on '

export class FenceRenewal {
  readonly #tx: OwnedTransaction
  readonly #committed: () => Catalog
  readonly #fenceOf: (table: number) => Timestamp
  readonly #checked = new Map<number, CheckedTable>()
  /** The modes of the commit locks that are still to be taken. */
  readonly #locks = new Map<number, number>()

  constructor(tx: OwnedTransaction, committed: () => Catalog, fenceOf: (table: number) => Timestamp) {
    this.#tx = tx
    this.#committed = committed
    this.#fenceOf = fenceOf
    tx.beforeCommit = () => this.#beforeCommit()
    tx.checkedTables = this.#checked
  }

  noteCheck(table: number, catalog: Catalog): void {
    if (this.#checked.has(table)) return
    this.add(table, {
      fencedStorage: fencedStorage(catalog, table)!,
      fenceAt: this.#fenceOf(table),
      storages: [table, ...catalog.relationOf(table).indexes].map((oid) => [oid, catalog.relationOf(oid).storage]),
    })
  }

  add(table: number, checked: CheckedTable): void {
    this.#checked.set(table, checked)
    if (!this.#locks.has(table)) this.#locks.set(table, accessShare)
  }

  /** Renews the table's fence for the last time. Call it before a write relies on it. */
  settle(table: number): void {
    const first = this.#checked.get(table)
    this.#checked.delete(table)
    if (first === undefined || first.fenceAt === this.#fenceOf(table) || !sameForChecks(first, this.#committed()))
      return
    this.#tx.require(fenceKey(first.fencedStorage), this.#fenceOf(table), first.fenceAt)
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
