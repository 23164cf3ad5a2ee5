/** Transactional DDL: writes descriptors and schema fences, installs them at commit, and tracks new and dropped storages. */

import { DbError, END, type Step, since, WAIT, YIELD } from '../../../base/index.ts'
import { type OwnedTransaction, rowExclusive, rowShare, share } from '../../../transaction/index.ts'
import type { Catalog, Change } from '../../catalog/catalog.ts'
import { rewriteMarker } from '../../catalog/catalog-history.ts'
import { descriptorKey, encodeDescriptor, isShared } from '../../catalog/catalog-store.ts'
import type { Descriptor, Kind, RelationDescriptor } from '../../catalog/descriptors.ts'
import { currentStamp, stampOf, withStamp } from '../../catalog/locale-stamps.ts'
import { newFeatureOf } from '../../catalog/previous-release.ts'
import { fencedStorage, fenceKey, raiseFences, sameForWriters } from '../../catalog/schema-fence.ts'
import { shapesIn } from '../../catalog/table-shapes.ts'
import { recordCompleteness } from '../../execute/modify/change-recorder.ts'
import type { CommandContext } from '../contexts.ts'
import type { Database } from '../database/database.ts'
import type { OwnCatalog } from './catalog-overlay.ts'
import { FenceRenewal } from './fence-renewal.ts'
import { type IndexAddition, isIndexAddition, onlyAddsIndexes, sameForIndexes } from './index-additions.ts'
import { catchUpWith, lockKeys } from './table-locks.ts'
import type { TransactionBlock } from './transaction-block.ts'

/** Spares most statements an allocation. */
const emptyMark: CatalogMark = { changes: 0, madeStorages: 0, droppedStorages: 0, lostFences: 0 }

export interface CatalogMark {
  readonly changes: number
  readonly madeStorages: number
  readonly droppedStorages: number
  readonly lostFences: number
}

export class CatalogWriter {
  /** The running commands that start over when the node's object ids are used up (ddl/object-locks.ts). */
  restartableCommands = 0
  readonly #database: Database
  readonly #databaseOid: number
  readonly #own: OwnCatalog
  readonly #block: TransactionBlock
  #madeStorages: number[] = []
  #droppedStorages: number[] = []
  /** Changes to other databases, by their oids: a new one's objects. */
  readonly #elsewhere = new Map<number, Change[]>()
  /** The storage that each rewrite copied, by its new storage. */
  readonly #rewrites = new Map<number, number>()
  /** Tables whose fences were raised while they could have open writers. The command then waits for those. */
  readonly fencedWithoutLock = new Set<number>()
  /** Tables that were changed without raising their fences. */
  readonly #unfenced = new Set<number>()
  /** Fences in lost partitions. The commit needs them only for the storages that it does not drop. */
  readonly #lostFences: { readonly storage: number; raise(): void }[] = []
  /** The commit's step that writes the tables with new indexes. */
  #merging: Generator<Step, void, void> | undefined
  #hooked = false
  #renewal: FenceRenewal | undefined

  constructor(database: Database, databaseOid: number, overlay: OwnCatalog, block: TransactionBlock) {
    this.#block = block
    this.#database = database
    this.#databaseOid = databaseOid
    this.#own = overlay
  }

  get changes(): readonly Change[] {
    return this.#own.changes
  }

  get committed(): Catalog {
    return this.#database.catalog(this.#databaseOid)
  }

  /** A change to another database is visible here only if the object is shared. */
  changeIn(database: number, kind: Kind, oid: number, descriptor: Descriptor | undefined, sub = 0): void {
    this.#change(database, { kind, oid, sub, descriptor }, true)
  }

  /**
   * Returns a relation with the stamp of its keys (catalog/locale-stamps.ts): this node's if they are about to be computed,
   * as for a new storage of an index, and otherwise the one that they have.
   */
  stamped(relation: RelationDescriptor, isComputed = false): RelationDescriptor {
    if ((relation.index ?? relation.partitioning) === undefined) return relation
    const { store, io } = this.#database
    const catalog = this.#own.current
    const before = catalog.relation(relation.oid)
    const isKept =
      !isComputed && (relation.index ? before?.storage === relation.storage : before?.partitioning !== undefined)
    const mayStamp = store.versionGate.allows(since.newDefinitions)
    const stamp = isKept ? stampOf(before!) : mayStamp ? currentStamp(catalog, relation, io.localeVersions) : undefined
    return stamp === stampOf(relation) ? relation : withStamp(relation, stamp)
  }

  /** No plan may read the keys until a job has rebuilt them. The table's descriptor changes too, which outdates cached plans. */
  markAsMixed(relation: RelationDescriptor): void {
    this.changeUnfenced(relation.oid, withStamp(relation, 'mixed'))
    if (relation.index)
      this.changeUnfenced(relation.index.table, { ...this.#own.current.relationOf(relation.index.table) })
  }

  /** Changes a relation in a way that writes planned on its previous descriptor can safely ignore. */
  changeUnfenced(oid: number, descriptor: RelationDescriptor | undefined): void {
    // The age of an index's descriptor is kept under its table.
    this.relyOn(this.#block.open(), this.#own.current.relation(oid)?.index?.table ?? oid)
    this.#change(this.#databaseOid, { kind: 'relation', oid, sub: 0, descriptor }, false)
  }

  /** As `changeUnfenced`, for two relations that trade their storages. A rollback must reclaim neither. */
  swapStorages(a: RelationDescriptor, b: RelationDescriptor): void {
    const made = this.#madeStorages.length
    try {
      for (const relation of [a, b]) this.changeUnfenced(relation.oid, relation)
    } finally {
      this.#madeStorages.length = made
    }
  }

  /** The transaction has replaced all rows of a storage, so it can read that at a snapshot older than the storage. */
  noteRefilled(storage: number): void {
    this.#own.noteRefilled(storage)
  }

  #change(database: number, change: Change, fenced: boolean): void {
    const tx = this.#block.open()
    const { kind, oid, sub, descriptor } = change
    const { versionGate } = this.#database.store
    const feature = descriptor && newFeatureOf(descriptor, versionGate.version)
    if (feature !== undefined) versionGate.check(feature, versionGate.version + 1)
    if (kind === 'relation') {
      const storage = (descriptor as RelationDescriptor | undefined)?.storage ?? 0
      if (storage !== 0 && storage !== this.#own.current.relation(oid)?.storage) {
        tx.makeStorage(storage)
        this.#madeStorages.push(storage)
      }
      const base = fenced && database === this.#databaseOid ? this.#tableBeingIndexed(tx, change) : undefined
      if (base?.oid === oid) return this.#own.add({ ...change, base } as IndexAddition)
      if (base !== undefined) {
        const table = this.#own.current.relationOf(base.oid)
        this.#own.add({ kind, oid: base.oid, sub, descriptor: table, base } as IndexAddition)
      } else if (fenced && this.#database.sync !== undefined) this.#fence(tx, oid, descriptor)
    }
    const key = descriptorKey(database, kind, oid, sub)
    if (descriptor === undefined) tx.delete(key)
    else tx.put(key, encodeDescriptor(descriptor))
    if (database === this.#databaseOid || isShared(kind)) this.#own.add(change)
    else if (descriptor !== undefined) this.#elsewhere.set(database, [...(this.#elsewhere.get(database) ?? []), change])
  }

  /** Returns the committed table if the change only adds or rebuilds an index under a SHARE lock. Its fence is raised at commit. */
  #tableBeingIndexed(tx: OwnedTransaction, change: Change): RelationDescriptor | undefined {
    const after = change.descriptor as RelationDescriptor | undefined
    if (after === undefined || this.#merging !== undefined) return undefined
    const table = after.index?.table ?? after.oid
    if (tx.store.tables.modesOf(tx.owner, String(table)) >> share !== 1 || this.#hasWritten(table)) return undefined
    const committed = this.#database.catalog(this.#databaseOid)
    const own = this.#own.current
    const before = own.relation(table)
    if (before === undefined) return undefined
    const isPlain = ({ index }: RelationDescriptor): boolean => !index!.primary && index!.build === undefined
    const adds =
      after.index === undefined
        ? onlyAddsIndexes(before, after) &&
          after.indexes.slice(before.indexes.length).every((oid) => isPlain(own.relationOf(oid)))
        : isPlain(after) && own.relation(after.oid)?.index?.build === undefined
    return adds ? committed.relation(table) : undefined
  }

  /** Whether the transaction has written a whole descriptor for the OID. */
  #hasWritten(oid: number): boolean {
    return this.#own.changes.some(
      (change) => change.kind === 'relation' && change.oid === oid && !isIndexAddition(change),
    )
  }

  /** Writes the descriptors of the tables that have gained indexes, with those that others have committed. Returns END or WAIT. */
  mergeIndexAdditions(session: CommandContext): Step {
    if (this.#merging === undefined && !this.#own.changes.some(isIndexAddition)) return END
    this.#merging ??= this.#merge(session)
    const { done, value } = this.#merging.next()
    if (value === YIELD) session.blocker = { ready: () => session.task.yield() }
    return done ? END : WAIT
  }

  *#merge(session: CommandContext): Generator<Step, void, void> {
    const bases = new Map<number, RelationDescriptor>()
    for (const { oid, base } of this.#own.changes.filter(isIndexAddition)) if (!bases.has(oid)) bases.set(oid, base)
    const tables = [...bases.keys()].sort((a, b) => a - b)
    const keys = tables.map((oid) => descriptorKey(this.#databaseOid, 'relation', oid, 0))
    yield* lockKeys(session, keys)
    for (const key of keys) yield* catchUpWith(session, key)
    for (const [oid, base] of bases) {
      const committed = this.#database.catalog(this.#databaseOid).relation(oid)
      if (committed === undefined || !sameForIndexes(base, committed))
        throw new DbError('serialization_failure', 'could not serialize access due to a concurrent schema change', {
          detail: `Table "${base.name}" was changed while an index was being added.`,
          hint: 'The transaction might succeed if retried.',
        })
      const table = this.#own.current.relation(oid)
      if (table !== undefined) this.changeIn(this.#databaseOid, 'relation', oid, table)
    }
  }

  dropStorage(storage: number): void {
    if (storage !== 0) this.#droppedStorages.push(storage)
  }

  noteRewrite(from: number, to: number): void {
    if (from !== to) this.#rewrites.set(to, from)
  }

  /** Tells the change feed's readers which tables were rewritten, but neither truncated nor written by a statement. */
  #markRewrites(tx: OwnedTransaction): void {
    const committed = this.#database.catalog(this.#databaseOid)
    for (const { oid } of this.#own.changes) {
      let storage = this.#own.current.relation(oid)?.storage ?? 0
      if (!this.#rewrites.has(storage)) continue
      while (this.#rewrites.has(storage)) storage = this.#rewrites.get(storage)!
      const isWritten = (tx.store.tables.modesOf(tx.owner, String(oid)) & (1 << rowExclusive)) !== 0
      const before = committed.relation(oid)
      if (before?.relkind === 'r' && before.storage === storage && !isWritten)
        tx.delete(rewriteMarker(this.#databaseOid, oid))
    }
  }

  /** Nobody can read the rows of a temporary table that this transaction has dropped, truncated or rewritten. */
  #discardTemporaryRows({ overlay }: OwnedTransaction): void {
    const committed = this.#database.catalog(this.#databaseOid)
    const dropped = new Set(this.#droppedStorages)
    for (const { kind, oid, descriptor } of this.#own.changes)
      for (const one of kind === 'relation' ? [committed.relation(oid), descriptor as RelationDescriptor] : [])
        if (one?.persistence === 't' && dropped.has(one.storage)) overlay.discard(one.storage)
  }

  /** Arranges for the commit to install the changes. Idempotent. */
  prepare(tx: OwnedTransaction): void {
    if (this.#own.changes.length === 0 || this.#hooked) return
    this.#hooked = true
    if (this.#rewrites.size > 0) this.#markRewrites(tx)
    if (this.#droppedStorages.length > 0) this.#discardTemporaryRows(tx)
    recordCompleteness(tx, this, this.#own.current)
    tx.overlay.shapeOf = shapesIn([this.#own.current], tx.store.versionGate)
    const all = [[this.#databaseOid, this.#own.changes] as const, ...this.#elsewhere]
    const { sync } = this.#database
    if (sync === undefined) {
      for (const [database, changes] of all) tx.onCommit(() => this.#database.install(database, changes))
      return
    }
    // A partition that is cut off keeps confirming the old privileges (admission.ts), so the commit must reach it.
    const committed = this.#database.catalog(this.#databaseOid)
    for (const { kind, oid } of this.#own.changes) {
      const storage = kind === 'relation' && this.#unfenced.has(oid) && committed.relation(oid)?.storage
      if (storage) this.#unlessLost(storage, () => tx.require(fenceKey(storage), sync.fenceOf(oid)))
    }
    const dropped = this.#droppedStorages
    for (const { storage, raise } of this.#lostFences) if (!dropped.includes(storage)) raise()
    tx.onCommit(async (at) => {
      for (const [database, changes] of all) await sync.publish(database, changes, dropped, at)
    })
  }

  /** The transaction's work relies on the table's definition as this node knows it. */
  relyOn(tx: OwnedTransaction, table: number): void {
    const storage = this.#reliedStorage(table)
    if (!storage) return
    // A single statement is retried instead.
    if (this.#block.outlastsCommand) {
      const onlyChecks = tx.modesOn(table) >> rowShare === 1
      if (onlyChecks) this.#renewalOf(tx).noteCheck(table, this.#own.current)
      else this.#renewal?.settle(table)
    }
    tx.require(fenceKey(storage), this.#database.fenceOf!(table))
  }

  /** Continues the foreign key checks of a transaction that began on a worker thread. */
  adoptChecks(tx: OwnedTransaction, checks: OwnedTransaction['checkedTables']): void {
    for (const [table, checked] of checks ?? []) this.#renewalOf(tx).add(table, checked)
  }

  #renewalOf(tx: OwnedTransaction): FenceRenewal {
    return (this.#renewal ??= new FenceRenewal(
      tx,
      () => this.#database.catalog(this.#databaseOid),
      this.#database.fenceOf!,
    ))
  }

  #reliedStorage(table: number): number | undefined {
    const isExempt = !this.#database.fenceOf || this.#hasWritten(table)
    return isExempt ? undefined : fencedStorage(this.#own.current, table)
  }

  /** The schema fence rejects writes planned on an old descriptor, including our own. */
  #fence(tx: OwnedTransaction, oid: number, next: Descriptor | undefined): void {
    const [before, after] = [this.#own.current.relation(oid), next as RelationDescriptor | undefined]
    // GRANT and the like run beside open writers, which the fence would abort.
    const excludesWriters = tx.store.tables.modesOf(tx.owner, String(before?.index?.table ?? oid)) >= 1 << share
    if (!excludesWriters && before?.storage && after && sameForWriters(before, after))
      return void this.#unfenced.add(before.index?.table ?? oid)
    for (const relation of [before, after]) {
      const table = relation?.index === undefined ? relation : this.#own.current.relation(relation.index.table)
      if (!table?.storage) continue
      if (!excludesWriters && before && table.relkind === 'r') this.fencedWithoutLock.add(table.oid)
      this.#renewalOf(tx).noteRaised(table.oid)
      const catalog = this.#own.current
      const [relied, at] = [this.#reliedStorage(table.oid), this.#database.sync!.fenceOf(table.oid)]
      if (relied) this.#unlessLost(relied, () => tx.require(fenceKey(relied), at))
      this.#unlessLost(table.storage, () => raiseFences(tx, catalog, table))
    }
  }

  #unlessLost(storage: number, raise: () => void): void {
    if (this.#database.cluster!.isLost(fenceKey(storage))) this.#lostFences.push({ storage, raise })
    else raise()
  }

  get mark(): CatalogMark {
    const storages = this.#madeStorages.length + this.#droppedStorages.length
    if (this.#own.changes.length + storages + this.#lostFences.length === 0) return emptyMark
    return {
      changes: this.#own.changes.length,
      madeStorages: this.#madeStorages.length,
      droppedStorages: this.#droppedStorages.length,
      lostFences: this.#lostFences.length,
    }
  }

  rollbackTo(mark: CatalogMark): void {
    this.#own.cutTo(mark.changes)
    this.#merging = undefined
    this.#droppedStorages.length = mark.droppedStorages
    this.#lostFences.length = mark.lostFences
    this.#database.sequences.drop(this.#madeStorages.splice(mark.madeStorages))
  }

  /** `logged`: the commit may be in the log even though its statement was abandoned. */
  end(committed: boolean, logged: boolean): void {
    const made = this.#madeStorages
    const dropped = this.#droppedStorages
    this.#own.clear()
    if (this.#elsewhere.size > 0) this.#elsewhere.clear()
    if (this.#rewrites.size > 0) this.#rewrites.clear()
    this.#hooked = false
    this.#merging = undefined
    this.#renewal = undefined
    this.#lostFences.length = 0
    if (this.fencedWithoutLock.size > 0) this.fencedWithoutLock.clear()
    if (this.#unfenced.size > 0) this.#unfenced.clear()
    if (made.length > 0) this.#madeStorages = []
    if (dropped.length > 0) this.#droppedStorages = []
    if (committed && dropped.length > 0) this.#database.reclaim(dropped)
    if (!committed && !logged && made.length > 0) this.#database.sequences.drop(made)
  }
}
