/**
 * The bulk part of an online index build: it sorts and ingests a snapshot's entries, and lists the rows that have changed since.
 * It lives in the memory of one run of the job. A later run trusts none of it.
 */
import { END, knobs, probe, type Steps, storageOfKey, WAIT } from '../../base/index.ts'
import { keyText, LockOwner, type OwnedTransaction, rowExclusive, textKey } from '../../transaction/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { fenceKey } from '../catalog/schema-fence.ts'
import { supports } from '../catalog/table-traits.ts'
import { indexDefiners } from '../ddl/index/index-definer.ts'
import { fillIndex, writerFor } from '../ddl/index/indexes.ts'
import { storageReplaced } from '../ddl/table-hooks.ts'
import { awaitedStep, relay } from '../execute/awaited.ts'
import { type Execution, patiently } from '../execute/execution.ts'
import { readFoundRow } from '../execute/large-values.ts'
import type { RowWriter } from '../execute/modify/row-writer.ts'
import { type ProgressReport, progressOf } from '../execute/progress.ts'
import { rowSpan, storageSpan } from '../execute/tables.ts'
import type { DdlContext } from '../session/contexts.ts'
import { asOwner } from '../session/restricted.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { readKeys } from './backfill.ts'

/** Other indexes are filled row by row. */
export function isLoadable(catalog: Catalog, { index }: RelationDescriptor): boolean {
  return (
    supports(catalog.relationOf(index!.table), 'rewrite') &&
    indexDefiners.of(index!).build === undefined &&
    !index!.postingLists
  )
}

export class SnapshotLoad {
  /** The storage ids of the table and the index. A rewrite changes them, and voids the load. */
  readonly storages: readonly [number, number]
  readonly #table: RelationDescriptor
  readonly #oid: number
  /** It also keeps the history since the snapshot from garbage collection. */
  readonly #snapshot: OwnedTransaction
  readonly #loader: OwnedTransaction

  /** The session has locked the table against DDL, and has given the index a new storage. */
  constructor(session: DdlContext, index: RelationDescriptor) {
    this.#table = session.catalog.relationOf(index.index!.table)
    this.#oid = index.oid
    this.storages = [this.#table.storage, index.storage]
    this.#loader = session.block.open()
    this.#snapshot = session.database.store.begin(new LockOwner(0), 'repeatable read', true)
  }

  get progress(): ProgressReport | undefined {
    return progressOf(this.#loader)
  }

  /** Returns the number of entries, roughly. */
  *fill(session: DdlContext): Steps<number> {
    const snapshot = this.#snapshot
    probe('indexSnapshotLoaded')
    snapshot.startStatement()
    snapshot.declare('timed reads')
    // After the barrier, this node reads its own replicas.
    while (snapshot.fixSnapshot(true) === WAIT || snapshot.passBarrier([rowSpan(this.#table)]) === WAIT) {
      session.blocker = snapshot.blocker
      yield WAIT
    }
    yield* storageReplaced(session, [this.#table])
    const { overlay } = this.#loader
    const before = overlay.entries
    yield* fillIndex(session, this.#table, this.#table, this.#oid, snapshot)
    return overlay.entries - before
  }

  /** Yields the keys of the rows that were written between the snapshot and the call, in batches. A key may repeat. */
  async *changedRows(): AsyncGenerator<string[], void, void> {
    const { store, snapshot: after } = this.#snapshot
    const feed = store.feed.subscribe({ spans: [rowSpan(this.#table)], after })
    try {
      for (let isLast = false; !isLast;) {
        const { changes, pending } = await feed.next(0)
        const keys = [...new Set(changes.map(({ key }) => keyText(key, 0, key.length)))].sort()
        while (keys.length > 0) yield keys.splice(0, knobs.backfillBatchRows)
        isLast = pending === undefined
      }
    } finally {
      feed.close()
    }
  }

  /** Deletes the entries that the rows had in the snapshot. */
  removeEntries(session: DdlContext, rows: readonly string[]): Steps<unknown> {
    const [snapshot, oid, keys, [, storage]] = [this.#snapshot, this.#oid, rows.map(textKey), this.storages]
    return whileDeleteOnly(session, this.#table.oid, oid, function* (x, writer, index) {
      if (index.storage !== storage) return
      const { access, indexes } = writer.options
      const ordered = indexes.find((one) => one.access.descriptor.oid === oid)
      for (const key of keys) snapshot.want(key)
      for (const key of keys) {
        const step = yield* awaitedStep(x, snapshot, () => snapshot.get(key))
        if (step === END) continue
        const values = yield* readFoundRow(snapshot, x, access, key, 'snapshot')
        yield* patiently(x, () => {
          const entry = ordered && writer.indexEntry(x, ordered, values, key)
          if (entry !== undefined) x.tx.delete(entry.key)
          writer.indexWriter(oid)?.delete(x, writer, values, key)
        })
      }
    })
  }

  close(): void {
    this.#snapshot.rollback()
  }
}

/** Deletes a batch of the entries that an earlier run may have loaded. Returns its last key, or undefined at the end. */
export function clearEntries(
  session: DdlContext,
  table: number,
  oid: number,
  from: Uint8Array | undefined,
): Steps<Uint8Array | undefined> {
  return whileDeleteOnly(session, table, oid, function* (x, _writer, { storage }) {
    const { start, end } = storageSpan(storage)
    if (from !== undefined && storageOfKey(from) !== storage) return undefined
    const keys = yield* readKeys(x, { start: from ?? start, end }, false)
    for (const key of keys) x.tx.delete(key)
    return keys.at(-1)
  })
}

/** Nobody adds entries in this state, so the work may delete some without locks. The table's fence ends the state. */
function* whileDeleteOnly<T>(
  session: DdlContext,
  tableOid: number,
  oid: number,
  work: (x: Execution, writer: RowWriter, index: RelationDescriptor) => Steps<T>,
): Steps<T | undefined> {
  yield* lockTable(session, tableOid, rowExclusive)
  const index = session.catalog.relation(oid)
  if (index?.index?.build !== 'delete-only') return undefined
  const table = session.catalog.relationOf(tableOid)
  const { sync } = session.database
  session.startStatement()
  if (sync !== undefined) session.block.open().require(fenceKey(table.storage), sync.fenceOf(tableOid))
  return yield* asOwner(session, table.owner, () => {
    const { writer, x } = writerFor(session, table)
    return relay(session, x, work(x, writer, index))
  })
}
