/**
 * The catalog as a transaction sees it: what everybody sees, and over it what the transaction has changed.
 *
 *   everybody's   c1 ──────────────► c2 (another session's DDL)
 *   ours          c1 + changes       c2 + changes
 *
 * What others commit meanwhile counts: a table that is written by a definition that is over loses the rows.
 *
 * Not here: writing the changes to the store (session.ts), who may change what (ddl/object-locks.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { Catalog, Change } from '../../catalog/catalog.ts'
import type { RelationDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts'
import { PresentPrivileges } from '../../catalog/present-privileges.ts'
import { uncommittedLabels } from '../../catalog/type-lookup.ts'
import { concurrentRebuild, notPopulated } from '../../execute/scan/replaced-scan.ts'
import type { SessionEpoch } from '../../execute/session-epoch.ts'
import { rebased } from './index-additions.ts'

/** Marks the labels that a change adds to a committed enum, on a copy of the descriptor, since the commit installs the original. */
function withNewLabelsMarked(change: Change, committed: Catalog): Change {
  const before = change.kind === 'type' ? committed.type(change.oid)?.labels : undefined
  if (before === undefined || change.descriptor === undefined) return change
  const type = change.descriptor as TypeDescriptor
  const known = new Set(before.map(({ oid }) => oid))
  const added = type.labels!.filter(({ oid }) => !known.has(oid))
  if (added.length === 0) return change
  const descriptor = { ...type }
  uncommittedLabels.set(descriptor, added)
  return { ...change, descriptor }
}

export class OwnCatalog {
  readonly #everybodys: () => Catalog
  #changes: Change[] = []
  /** `#laid` is this with the changes over it. */
  #base: Catalog | undefined
  #laid: Catalog | undefined
  /** Everybody's when the transaction took a snapshot that lasts. */
  #atSnapshot: Catalog | undefined
  /** On a standby, the catalog of a lasting snapshot: no table lock holds back replayed DDL. */
  #pinned: Catalog | undefined
  #override: Catalog | undefined
  /** Storages whose rows it has all replaced, each with the number of its changes by then. */
  #refilled: readonly { readonly storage: number; readonly changes: number }[] = []
  readonly #privileges = new PresentPrivileges()
  readonly #epoch: SessionEpoch

  constructor(everybodys: () => Catalog, epoch: SessionEpoch) {
    this.#epoch = epoch
    this.#everybodys = everybodys
  }

  /** Runs synchronous, read-only work with another catalog as the current one. */
  using<T>(catalog: Catalog, work: () => T): T {
    const outer = this.#override
    this.#override = catalog
    try {
      return work()
    } finally {
      this.#override = outer
    }
  }

  get current(): Catalog {
    if (this.#override !== undefined) return this.#override
    const present = this.#everybodys()
    const now = this.#pinned === undefined ? present : this.#privileges.over(this.#pinned, present)
    if (this.#changes.length === 0) return now
    if (this.#base !== now || this.#laid === undefined) {
      this.#base = now
      this.#laid = now.with(this.#changes.map((change) => withNewLabelsMarked(rebased(change, now), now)))
    }
    return this.#laid
  }

  /** Whether neither its own changes nor an older snapshot set it apart from this catalog. */
  equals(committed: Catalog): boolean {
    return this.current === committed && (this.#atSnapshot ?? committed) === committed
  }

  /** As `equals`, but the transaction may have created relations, and refilled materialized views. */
  onlyAddsRelationsTo(committed: Catalog): boolean {
    const isAdded = ({ kind, oid }: Change): boolean => {
      if (kind === 'type') return committed.type(oid) === undefined
      return kind === 'statistics' || (kind === 'relation' && /[mi]/.test(committed.relation(oid)?.relkind ?? 'm'))
    }
    const isPresent = this.#override === undefined && this.#pinned === undefined && this.#everybodys() === committed
    return isPresent && (this.#atSnapshot ?? committed) === committed && this.#changes.every(isAdded)
  }

  /** What the transaction has changed, oldest first; `clear` leaves the array as it is. */
  get changes(): readonly Change[] {
    return this.#changes
  }

  add(change: Change): void {
    const laid = this.current.with([withNewLabelsMarked(change, this.#everybodys())])
    this.#base = this.#everybodys()
    this.#laid = laid
    this.#changes.push(change)
    this.#epoch.advance()
  }

  /** Takes back all but the first changes. */
  cutTo(count: number): void {
    // Another catalog object would have routines planned again.
    if (count === this.#changes.length) return
    this.#epoch.advance()
    this.#changes.length = count
    this.#refilled = this.#refilled.filter(({ changes }) => changes <= count)
    this.#laid = undefined
  }

  /** @param catalog as of the snapshot, if that is a past one */
  noteSnapshot(catalog?: Catalog): void {
    this.#atSnapshot ??= catalog ?? this.#everybodys()
  }

  pin(): void {
    this.#pinned ??= this.#everybodys()
  }

  /** Call it after the change of the table's descriptor, whose rollback undoes it. */
  noteRefilled(storage: number): void {
    this.#refilled = [...this.#refilled, { storage, changes: this.#changes.length }]
  }

  /** Whether another transaction filled a table or index after the snapshot, at which it would seem empty. */
  readonly isNewerThanSnapshot = ({ oid, storage, index }: RelationDescriptor): boolean => {
    const then = this.#atSnapshot
    if (then === undefined || this.#refilled.some((one) => one.storage === storage)) return false
    const before = then.relation(oid)
    if (before?.storage === storage && (before.index?.build ?? 'filled') === 'filled') return false
    // A new table had no rows at the snapshot, and a transaction sees the storages that it has filled itself.
    return then.relation(index?.table ?? oid) !== undefined && this.#everybodys().relation(oid)?.storage === storage
  }

  /**
   * Throws if a scan would miss rows of the snapshot.
   * @param isOwnSnapshot whether a client took the snapshot itself, at REPEATABLE READ
   */
  requireFilled(relation: RelationDescriptor, isOwnSnapshot: boolean): void {
    if (!this.isNewerThanSnapshot(relation)) return
    const { oid, name, emptiedStorage, replacedStorages } = relation
    const past = this.#atSnapshot!.relation(oid)
    const isEmptied = emptiedStorage !== past?.emptiedStorage
    // PostgreSQL shows it as empty too. The copy that precedes a change stream must not be.
    if (isEmptied && isOwnSnapshot) return
    // WHERE CURRENT OF would change a replaced row.
    const isReadable = this.beforeRebuild(oid) !== undefined
    if (isReadable || !isOwnSnapshot || !replacedStorages || this.#changes.some((change) => change.oid === oid))
      throw concurrentRebuild(name)
    if (past?.unpopulated) throw notPopulated(name)
    throw new DbError('snapshot_too_old', 'snapshot too old', {
      detail: `"${name}" was rebuilt, and its rows at the snapshot are not kept.`,
      hint: 'Read it at a new snapshot.',
    })
  }

  /** Returns the snapshot's catalog if the table has been rebuilt since, and its replaced storage can be read. */
  beforeRebuild(oid: number): Catalog | undefined {
    const past = this.#atSnapshot?.relation(oid)
    if (past === undefined || past.unpopulated) return undefined
    const present = this.#everybodys().relation(oid)
    const isKept = present?.replacedStorages?.includes(past.storage) && present.emptiedStorage === past.emptiedStorage
    return isKept && this.current.relation(oid) === present ? this.#atSnapshot : undefined
  }

  clear(): void {
    this.#atSnapshot = undefined
    this.#pinned = undefined
    if (this.#changes.length > 0) this.#changes = []
    if (this.#refilled.length > 0) this.#refilled = []
    this.#base = undefined
    this.#laid = undefined
  }
}
