/**
 * Detects a migration that passed a strong table lock while its holder's node was cut off. The table's name then leads to rows
 * that the lock does not cover. This node's catalog suffices: no statement can reach those rows before it has the migration.
 */
import { DbError } from '../../../base/index.ts'
import { type OwnedTransaction, share } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'

export function blocksWriters(tx: OwnedTransaction, table: number): boolean {
  return tx.modesOn(table) >= 1 << share
}

/** What decides which rows a name leads to. */
function identityOf(catalog: Catalog, oid: number): string {
  const table = catalog.relation(oid)
  return JSON.stringify([
    table?.schema,
    table?.name,
    table?.storage,
    table?.partitioning?.parts,
    table?.heirs,
    table?.view,
  ])
}

export class LockedTables {
  readonly #identities = new Map<number, string>()
  readonly #committed: () => Catalog

  constructor(committed: () => Catalog) {
    this.#committed = committed
  }

  /** @param wasHeld whether the transaction blocked the table's writers before this lock */
  note(oid: number, wasHeld: boolean): void {
    if (!wasHeld || !this.#identities.has(oid)) this.#identities.set(oid, identityOf(this.#committed(), oid))
  }

  /** Raises serialization_failure. It forgets the tables, since the commit then installs the transaction's own changes. */
  confirm(tx: OwnedTransaction): void {
    if (this.#identities.size === 0) return
    for (const [oid, identity] of this.#identities)
      if (blocksWriters(tx, oid) && identityOf(this.#committed(), oid) !== identity)
        throw new DbError('serialization_failure', 'could not serialize access due to a concurrent schema change', {
          detail: 'A table that the transaction had locked was changed while this node was cut off.',
          hint: 'The transaction might succeed if retried.',
        })
    this.clear()
  }

  clear(): void {
    if (this.#identities.size > 0) this.#identities.clear()
  }
}
