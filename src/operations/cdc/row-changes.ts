/**
 * Logical decoding: turns the change feed into row changes. It follows the catalog through the same feed, so each row is
 * decoded with the descriptor that it was committed under.
 *
 * Within a commit the order is: catalog, truncations, deletes, updates, inserts. A consumer with unique indexes then frees a
 * value before it is reused. update-order.ts orders the updates among themselves.
 */

import {
  DbError,
  knobs,
  type MemoryAccount,
  probe,
  storageIds,
  storageOfKey,
  type Timestamp,
} from '../../base/index.ts'
import { hasOutOfLine } from '../../encoding/index.ts'
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import {
  catalogAfter,
  databaseCatalogSpan,
  decodeCatalogChange,
  isRewriteMarker,
  readCatalogAt,
} from '../../sql/catalog/catalog-history.ts'
import type { PublicationAction, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { CatalogTypes } from '../../sql/catalog/type-lookup.ts'
import { LargeValueReader } from '../../sql/execute/large-values.ts'
import { storageSpan, TableAccess } from '../../sql/execute/tables.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { plainContext, type Value } from '../../sql/types/type.ts'
import type { Span } from '../../storage/index.ts'
import { requireOnHistory } from '../../transaction/downtimes.ts'
import { type FeedBatch, type FeedSubscription, type KeyChange, LockOwner, rowsEnd } from '../../transaction/index.ts'
import { UpdateOrder } from './update-order.ts'

export interface RowChange {
  readonly timestamp: Timestamp
  readonly action: PublicationAction
  /** The catalog as of the commit. */
  readonly catalog: Catalog
  readonly table: TableAccess
  /** The row's key. Absent for a truncation. */
  readonly key?: Uint8Array
  /** By attribute number − 1. */
  readonly row?: readonly Value[]
  readonly old?: readonly Value[]
  /** The update that this delete or insert is a half of. */
  readonly splitFrom?: RowChange
}

export interface RowBatch {
  readonly changes: readonly RowChange[]
  /** As in `FeedBatch`. */
  readonly resolved: Timestamp
  /** Whether the feed had nothing more to deliver. */
  readonly idle: boolean
  /** An upper bound on the changes that later batches have of a commit above `resolved`. */
  readonly pending: number
}

export interface RowChangeOptions {
  readonly session: QueryContext
  readonly after: Timestamp
  /** Selects the tables to follow. */
  tables(catalog: Catalog): readonly RelationDescriptor[]
  /** Leaves a commit's updates in key order, for a consumer without unique indexes. */
  readonly unordered?: boolean
}

const closed = (): DbError => new DbError('query_canceled', 'the change stream is closed')

function rank({ key, value, previous }: KeyChange): number {
  if (storageOfKey(key) === storageIds.catalog) return 0
  return value === undefined ? 1 : previous === undefined ? 3 : 2
}

function hasLargeValues({ value, previous }: KeyChange): boolean {
  return (value !== undefined && hasOutOfLine(value, 0)) || (previous !== undefined && hasOutOfLine(previous, 0))
}

function decodeRow(table: TableAccess, bytes: Uint8Array): Value[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return table.descriptor.columns.map((c) => (c.dropped ? null : table.read(c.number, bytes, view, 0)))
}

export class RowChanges {
  readonly #options: RowChangeOptions
  readonly #order: UpdateOrder
  #resolved: Timestamp
  #catalog: Catalog | undefined
  /** The followed tables of `#catalog` by storage, and their decoders. */
  #tables = new Map<number, RelationDescriptor>()
  readonly #accesses = new Map<number, TableAccess>()
  #subscription: FeedSubscription | undefined
  #subscribed = new Set<number>()
  /** The commit that is being read, its catalog changes that are not yet applied, and its storages that hold only copies. */
  #commit: Timestamp = 0
  #pending: Change[] = []
  readonly #copies = new Set<number>()
  /** The part of a batch that has not been decoded. */
  #rest: FeedBatch | undefined
  /** The tuples of the batch that the consumer has. */
  readonly #account: MemoryAccount
  #closed = false

  constructor(options: RowChangeOptions) {
    this.#options = options
    this.#account = options.session.database.memory.feeds.child()
    this.#order = new UpdateOrder(options.session)
    this.#resolved = options.after
  }

  /** The catalog as of the last change that was read. */
  get catalog(): Catalog | undefined {
    return this.#catalog
  }

  /** Waits as `FeedSubscription.next` does, but a batch may be empty sooner. */
  async next(waitMs: number): Promise<RowBatch> {
    const subscription = this.#subscription ?? (await this.#subscribe())
    this.#account.resize(0)
    let batch = this.#rest ?? (await subscription.next(waitMs))
    if (this.#rest !== undefined) await this.#options.session.database.io.scheduler.pace('change feed')
    if (this.#closed) throw closed()
    this.#rest = undefined
    const changes: RowChange[] = []
    for (const [at, change] of batch.changes.entries()) {
      // The feed's own limit does not count out-of-line values.
      if (this.#account.used > 2 * knobs.feedBatchBytes) {
        probe('rowBatchSplit')
        this.#rest = { ...batch, changes: batch.changes.slice(at) }
        batch = { ...batch, resolved: change.timestamp - 1, pending: (batch.pending ?? 0) + this.#rest.changes.length }
        break
      }
      const storage = storageOfKey(change.key)
      const isCatalog = storage === storageIds.catalog
      if (change.timestamp > this.#commit) this.#order.flush(changes)
      if ((!isCatalog || change.timestamp > this.#commit) && !this.#applyPending(changes)) return this.#restart(changes)
      if (change.timestamp > this.#commit && this.#copies.size > 0) this.#copies.clear()
      this.#commit = change.timestamp
      if (isCatalog) this.#pending.push(...[decodeCatalogChange(change.key, change.value) ?? []].flat())
      else if (this.#tables.has(storage) && !this.#copies.has(storage))
        this.#decode(storage, hasLargeValues(change) ? await this.#assembled(storage, change) : change, changes)
    }
    if (batch.resolved >= this.#commit) this.#order.flush(changes)
    if (batch.resolved >= this.#commit && !this.#applyPending(changes)) return this.#restart(changes)
    this.#resolved = batch.resolved
    // Each update may be split in two.
    const pending = 2 * ((batch.pending ?? 0) + this.#order.size)
    return { changes, resolved: batch.resolved, idle: batch.changes.length === 0, pending }
  }

  /** False before the first batch, and after one that DDL has cut short. */
  get isSubscribed(): boolean {
    return this.#subscription !== undefined
  }

  interrupt(): void {
    this.#subscription?.interrupt()
  }

  close(): void {
    this.#closed = true
    this.#account.close()
    this.#subscription?.close()
  }

  /** Puts a change's out-of-line values into its tuples, reading them as of the commit and just before it. */
  async #assembled(storage: number, change: KeyChange): Promise<KeyChange> {
    const { key, timestamp } = change
    const assemble = async (tuple: Uint8Array | undefined, at: Timestamp): Promise<Uint8Array | undefined> => {
      if (tuple === undefined || !hasOutOfLine(tuple, 0)) return tuple
      const tx = this.#options.session.database.store.beginAt(new LockOwner(0), at)
      try {
        const reader = new LargeValueReader(tx, { blocker: undefined }, this.#access(storage), 'snapshot')
        for (const steps = reader.assemble(key, tuple, at); ; await tx.blocker!.ready()) {
          const { done, value } = steps.next()
          if (done) return value.bytes
        }
      } finally {
        tx.rollback()
      }
    }
    const [value, previous] = [await assemble(change.value, timestamp), await assemble(change.previous, timestamp - 1)]
    return { key, timestamp, value, previous }
  }

  #decode(storage: number, { timestamp, key, value, previous }: KeyChange, out: RowChange[]): void {
    // The transaction deleted a row that it had inserted.
    if (value === undefined && previous === undefined) return
    const table = this.#access(storage)
    const action = value === undefined ? 'delete' : previous === undefined ? 'insert' : 'update'
    const [row, old] = [value && decodeRow(table, value), previous && decodeRow(table, previous)]
    const bytes = (value?.length ?? 0) + (previous?.length ?? 0)
    this.#account.charge(bytes)
    const change: RowChange = { timestamp, action, catalog: this.#catalog!, table, key, row, old }
    if (this.#options.unordered) out.push(change)
    else this.#order.add(change, bytes, out)
  }

  #access(storage: number): TableAccess {
    let access = this.#accesses.get(storage)
    if (access === undefined) {
      const catalog = this.#catalog!
      const types = new CatalogTypes(() => catalog)
      const context = plainContext({ ...this.#options.session.types, types })
      access = new TableAccess(catalog, this.#tables.get(storage)!, types, {
        parse: (type, text) => type.parse(text, -1, context),
      })
      this.#accesses.set(storage, access)
    }
    return access
  }

  #adopt(catalog: Catalog, tables = this.#options.tables(catalog)): void {
    this.#catalog = catalog
    this.#tables = new Map(tables.map((table) => [table.storage, table]))
    this.#accesses.clear()
  }

  /** Returns false, and changes nothing, if the commit adds a storage that the subscription lacks. */
  #applyPending(out: RowChange[]): boolean {
    if (this.#pending.length === 0) return true
    const changes = this.#pending.splice(0)
    const before = this.#catalog!
    const catalog = catalogAfter(before, changes)
    const tables = this.#options.tables(catalog)
    if (tables.some(({ storage }) => !this.#subscribed.has(storage))) return false
    this.#adopt(catalog, tables)
    for (const { oid, storage } of tables) {
      if ((before.relation(oid)?.storage ?? storage) === storage) continue
      if (changes.some((change) => isRewriteMarker(change) && change.oid === oid)) this.#copies.add(storage)
      else out.push({ timestamp: this.#commit, action: 'truncate', catalog, table: this.#access(storage) })
    }
    return true
  }

  /** The next call reads the current commit again, with more spans. */
  #restart(changes: readonly RowChange[]): RowBatch {
    this.#subscription!.close()
    this.#subscription = undefined
    this.#resolved = this.#commit - 1
    return { changes, resolved: this.#resolved, idle: false, pending: 0 }
  }

  /** Reads the catalog's changes ahead, so that a backlog with many truncations is scanned only once. */
  async #subscribe(): Promise<FeedSubscription> {
    const { session, tables } = this.#options
    const [{ store }, database] = [session.database, session.databaseOid]
    const after = this.#resolved
    if (this.#catalog === undefined) await requireOnHistory(store, after)
    if (this.#catalog === undefined) this.#adopt(await readCatalogAt(store, database, after))
    const catalogSpan = databaseCatalogSpan(database)
    const storages = new Set(this.#tables.keys())
    const ahead = this.#open(store.feed.subscribe({ spans: [catalogSpan], after }))
    let catalog = this.#catalog!
    let open: KeyChange[] = []
    for (
      let { changes, resolved } = await ahead.next(0);
      changes.length > 0;
      { changes, resolved } = await ahead.next(0)
    ) {
      const commits = Map.groupBy([...open, ...changes], ({ timestamp }) => timestamp)
      open = []
      for (const [timestamp, commit] of commits) {
        const decoded = commit.flatMap(({ key, value }) => decodeCatalogChange(key, value) ?? [])
        if (timestamp > resolved) open = commit
        else if (decoded.length > 0) {
          catalog = catalogAfter(catalog, decoded)
          for (const { storage } of tables(catalog)) storages.add(storage)
        }
      }
    }
    this.#subscribed = storages
    const rowsOf = (storage: number): Span => ({ start: storageSpan(storage).start, end: rowsEnd(storage) })
    const spans = [catalogSpan, ...[...storages].sort((a, b) => a - b).map(rowsOf)]
    return this.#open(store.feed.subscribe({ spans, after, previous: true, rank }))
  }

  #open(subscription: FeedSubscription): FeedSubscription {
    this.#subscription?.close()
    this.#subscription = subscription
    if (!this.#closed) return subscription
    subscription.close()
    throw closed()
  }
}
