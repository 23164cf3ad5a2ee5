/** REFRESH MATERIALIZED VIEW CONCURRENTLY: deletes and inserts rows in the view's present storage, which blocks no reader. */
import { knobs, probe, type Steps } from '../../base/index.ts'
import { keyText } from '../../transaction/index.ts'
import { descriptorKey } from '../catalog/catalog-store.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { relay } from '../execute/awaited.ts'
import type { Execution } from '../execute/execution.ts'
import type { RowWriter } from '../execute/modify/row-writer.ts'
import { forEachPrefetched } from '../execute/prefetch.ts'
import type { TableAccess } from '../execute/tables.ts'
import { asOwner } from '../session/restricted.ts'
import { newestVersion } from '../session/transaction/table-locks.ts'
import type { Value } from '../types/type.ts'
import { rowBytes } from '../types/value-bytes.ts'
import { contextOf, type DdlContext } from './context.ts'
import { forEachRow, insertRow, writerFor } from './index/indexes.ts'
import { saved } from './table/constraints.ts'
import { forEachRowAtSnapshot, type RowChanges, type RowSink, ViewDifference } from './view-difference.ts'
import { replaceRows } from './view-replacement.ts'

/**
 * Call it under the view's EXCLUSIVE lock.
 * @param runQuery passes the rows of the view's query to a sink
 */
export function* refreshInPlace(
  session: DdlContext,
  access: TableAccess,
  runQuery: (sink: RowSink) => Steps<unknown>,
): Steps {
  const view = access.descriptor
  // PostgreSQL's plain REFRESH writes rows that every snapshot sees, so a later refresh replaces them without a conflict.
  const isRebuilt = contextOf(session).isNewerThanSnapshot?.(view) === true
  const isSnapshotOld = !isRebuilt && (yield* isChangedSinceSnapshot(session, view))
  if (isSnapshotOld) probe('refreshAtOlderSnapshot')
  const result = new ViewDifference(session, access)
  function* write(): Steps {
    yield* runQuery(result.add)
    // A small view is written whole, and so keeps the order of its query.
    const most = Math.min(knobs.maxInPlaceRefreshRows, isRebuilt ? Number.POSITIVE_INFINITY : knobs.maxWholeRefreshRows)
    const isWhole = !isSnapshotOld && result.count <= most && (yield* hasAtMost(session, access, most))
    const changes = isWhole || isRebuilt ? undefined : yield* result.changes(isSnapshotOld)
    if (!isWhole && changes === undefined) return yield* replaceRows(session, access, result, isSnapshotOld)
    if (isWhole) probe('inPlaceRefresh')
    else probe('refreshByDifference')
    // Raises the schema fence.
    saved(session, { ...view })
    yield* deleteRows(session, access, changes)
    yield* insertRows(session, view.oid, result, changes?.inserted)
  }
  try {
    yield* asOwner(session, view.owner, write)
  } finally {
    result.close()
  }
  if (isRebuilt) session.catalogWriter.noteRefilled(view.storage)
}

/** Whether a lasting snapshot may see other rows than the latest. Every refresh writes the descriptor. */
function* isChangedSinceSnapshot(session: DdlContext, { oid }: RelationDescriptor): Steps<boolean> {
  const tx = session.transaction()
  if (tx.isolation === 'read committed' || tx.snapshot === 0) return false
  return (yield* newestVersion(session, descriptorKey(session.databaseOid, 'relation', oid, 0))) > tx.snapshot
}

function* hasAtMost(session: DdlContext, access: TableAccess, most: number): Steps<boolean> {
  let rows = 0
  yield* forEachRow(session, access, () => void rows++, undefined, most + 1, [])
  return rows <= most
}

/** Inserts rows of the result, and locks the keys of their unique indexes a window at a time. */
function* insertRows(
  session: DdlContext,
  view: number,
  result: ViewDifference,
  only: ReadonlySet<number> | undefined,
): Steps {
  const { writer, x } = writerFor(session, session.catalog.relationOf(view))
  const rows: { values: Value[]; key: Uint8Array }[] = []
  let bytes = 0
  const flush = (): Steps => {
    bytes = 0
    return relay(
      session,
      x,
      forEachPrefetched(x, rows.splice(0), ({ values, key }) => insertRow(writer, x, values, key, undefined)),
    )
  }
  yield* result.replay((values) => {
    rows.push({ values, key: writer.keyOf(x, values) })
    bytes += rowBytes(values)
    return rows.length < knobs.prefetchWindowRows && bytes < knobs.maxBatchValueBytes ? undefined : flush()
  }, only)
  yield* flush()
}

/** Without `changes`, it deletes all rows. */
function* deleteRows(session: DdlContext, access: TableAccess, changes: RowChanges | undefined): Steps {
  const { writer, x } = writerFor(session, access.descriptor)
  const isIn = (keys: ReadonlySet<string>, key: Uint8Array): boolean => keys.has(keyText(key, 0, key.length))
  yield* forEachRow(session, access, (key, values) =>
    changes === undefined || isIn(changes.deleted, key) ? relay(session, x, writer.delete(x, key, values)) : undefined,
  )
  if (changes === undefined || changes.hidden.size === 0) return
  yield* forEachRowAtSnapshot(session, access, (key, values) =>
    isIn(changes.hidden, key) ? relay(session, x, hideRow(writer, x, key, values)) : undefined,
  )
}

/** Hides from the transaction's own snapshot a row that another one has deleted. */
function* hideRow(writer: RowWriter, x: Execution, key: Uint8Array, values: readonly Value[]): Steps {
  x.tx.delete(key)
  yield* writer.deleteEntries(x, key, values)
  // These indexes choose what to delete by their latest entries, which no longer include the row's.
  for (const index of writer.options.unordered) if (index.deleteWaiting) index.delete(x, writer, values, key)
}
