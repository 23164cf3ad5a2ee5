/**
 * One batch of an index backfill. Each row is share-locked and read again, so its entries cannot go stale before the commit.
 * The batch waits for a row lock only while it holds none, so it cannot deadlock a writer. Busy rows go to the next batch.
 */

import { knobs, probe, type Steps, successor } from '../../base/index.ts'
import { forShare, keyText, rowExclusive, textKey } from '../../transaction/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { writerFor } from '../ddl/index/indexes.ts'
import { nextBatch, relay } from '../execute/awaited.ts'
import type { Execution } from '../execute/execution.ts'
import { lock } from '../execute/modify/row-locks.ts'
import type { RowWriter } from '../execute/modify/row-writer.ts'
import { forEachPrefetched } from '../execute/prefetch.ts'
import { isDry } from '../execute/speculation.ts'
import { rowSpan } from '../execute/tables.ts'
import type { DdlContext } from '../session/contexts.ts'
import { asOwner } from '../session/restricted.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { backfillRow } from './backfill-row.ts'

export interface BackfillCheckpoint {
  /** The storage ids of the table and the index. A rewrite changes them, which restarts the backfill. */
  readonly storages: readonly [number, number]
  /** The key where the scan continues; undefined at the end. */
  readonly next: string | undefined
  /** The end of the scan: writers have indexed all later rows. */
  readonly end: string
  readonly skipped: readonly string[]
  readonly rows: number
}

const text = (key: Uint8Array): string => keyText(key, 0, key.length)

export function isCheckpointOf(
  at: Pick<BackfillCheckpoint, 'storages'> | undefined,
  table: RelationDescriptor,
  index: RelationDescriptor,
): boolean {
  return at?.storages[0] === table.storage && at.storages[1] === index.storage
}

/** Returns the next checkpoint, or undefined if the index needs no backfill any more. */
export function* backfillBatch(
  session: DdlContext,
  tableOid: number,
  oid: number,
  saved: BackfillCheckpoint | undefined,
): Steps<BackfillCheckpoint | undefined> {
  yield* lockTable(session, tableOid, rowExclusive)
  const index = session.catalog.relation(oid)
  if (index?.index?.build !== 'backfill') return undefined
  const table = session.catalog.relationOf(tableOid)
  session.startStatement()
  session.relyOn(tableOid)
  return yield* asOwner(session, table.owner, () => indexBatch(session, table, index, saved))
}

function* indexBatch(
  session: DdlContext,
  table: RelationDescriptor,
  index: RelationDescriptor,
  saved: BackfillCheckpoint | undefined,
): Steps<BackfillCheckpoint> {
  const { writer, x } = writerFor(session, table)
  const steps = isCheckpointOf(saved, table, index)
    ? indexRows(x, writer, index.oid, saved!)
    : firstCheckpoint(x, table, index)
  try {
    return yield* relay(session, x, {
      next: () => {
        x.startSlice()
        return steps.next()
      },
    })
  } finally {
    steps.return(saved!)
  }
}

function* firstCheckpoint(
  x: Execution,
  table: RelationDescriptor,
  index: RelationDescriptor,
): Steps<BackfillCheckpoint> {
  const span = rowSpan(table)
  probe('indexFilledByRows')
  const [last] = yield* readKeys(x, span, true)
  const range =
    last === undefined ? { next: undefined, end: '' } : { next: text(span.start), end: text(successor(last)) }
  return { ...range, storages: [table.storage, index.storage], skipped: [], rows: 0 }
}

export function* readKeys(x: Execution, span: ReturnType<typeof rowSpan>, reverse: boolean): Steps<Uint8Array[]> {
  const cursor = x.tx.cursor(span, { reverse })
  const keys: Uint8Array[] = []
  try {
    for (let bytes = 0; ;) {
      if (!(yield* nextBatch(x, cursor))) return keys
      const { count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = cursor.batch
      for (let i = 0; i < count; i++) {
        keys.push(new Uint8Array(slabs[slab[i]].bytes.subarray(keyStart[i], keyEnd[i])))
        bytes += valueEnd[i] - valueStart[i]
        if (keys.length === knobs.backfillBatchRows || bytes >= knobs.backfillBatchBytes) return keys
      }
    }
  } finally {
    cursor.close()
  }
}

function* indexRows(x: Execution, writer: RowWriter, oid: number, at: BackfillCheckpoint): Steps<BackfillCheckpoint> {
  let { next } = at
  let keys: Uint8Array[] = at.skipped.map(textKey)
  if (keys.length > 0) yield* lock(x, keys[0], forShare)
  else if (next !== undefined) {
    keys = yield* readKeys(x, { start: textKey(next), end: textKey(at.end) }, false)
    next = keys.length === 0 ? at.end : text(successor(keys[keys.length - 1]))
    if (next === at.end) next = undefined
  }
  const skipped: string[] = []
  yield* forEachPrefetched(x, keys, function* (key) {
    const done = (yield* lock(x, key, forShare, 'skip')) && (yield* backfillRow(x, writer, oid, key))
    if (!done && !isDry(x)) skipped.push(text(key))
  })
  return { ...at, next, skipped, rows: at.rows + keys.length - skipped.length }
}
