/**
 * Refreshes a continuous view: the change feed names the buckets that writes have touched, and each is recomputed whole.
 * Any aggregate is therefore correct under late writes, updates and deletes, and a repeated refresh does no harm.
 *
 * A view's position in the feed is a protected timestamp. Without one, as after a restore, all buckets are recomputed.
 */

import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { readInt64 } from '../../encoding/index.ts'
import { ParameterTypes } from '../../sql/bind/context.ts'
import { conjuncts } from '../../sql/bind/scope.ts'
import { conjunction } from '../../sql/bind/view-target.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { forEachRow, writerFor } from '../../sql/ddl/index/indexes.ts'
import { fill } from '../../sql/ddl/views.ts'
import { awaited, relay } from '../../sql/execute/awaited.ts'
import { lock } from '../../sql/execute/modify/row-locks.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { rowSpan, storageSpan } from '../../sql/execute/tables.ts'
import { nextBucket } from '../../sql/functions/datetime/time-bucket.ts'
import { codeOf, functionByOid } from '../../sql/functions/registry.ts'
import type { Expr, Query } from '../../sql/query.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { asOwner } from '../../sql/session/restricted.ts'
import { evaluate } from '../../sql/session/statements/execute-arguments.ts'
import type { Micros } from '../../sql/types/datetime/calendar.ts'
import type { Interval } from '../../sql/types/datetime/interval.ts'
import { boolOid, timestamptzOid } from '../../sql/types/oids.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Span } from '../../storage/index.ts'
import { forUpdate, oldestProtected } from '../../transaction/index.ts'
import { timeKey } from './chunks.ts'
import { bucketOf, sourceOf } from './view-definition.ts'

/** Whole buckets, from the first time up to the second. */
export type TimeRange = readonly [start: Micros, end: Micros]

export const allTime: TimeRange = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY]
const comparisons = {
  timestamptz: [
    { func: 1156, operator: 1325 },
    { func: 1154, operator: 1322 },
  ],
  timestamp: [
    { func: 2056, operator: 2065 },
    { func: 2054, operator: 2062 },
  ],
} as const

/** Returns the function that gives a time's bucket. It runs no user code: the other arguments are evaluated here, as the view's owner. */
export function* bucketsOf(session: DdlContext, view: RelationDescriptor): Writing<(time: Micros) => TimeRange> {
  const call = bucketOf(view)
  const args = yield* asOwner(session, view.owner, function* () {
    const values: Value[] = []
    for (const [i, arg] of call.args.entries()) values.push(i === 1 ? 0 : yield* evaluate(session, arg))
    return values
  })
  if (args.includes(null))
    throw new DbError('invalid_parameter_value', `the time bucket of "${view.name}" has a NULL argument`)
  const site = { argTypes: call.args.map(({ type }) => type), resultType: call.type, typmod: -1 }
  const bucket = codeOf(functionByOid(call.func)!, site, session.types)!
  const width: Interval = args[0]
  const startOf = (time: Micros): Micros => bucket(...args.with(1, time), session.types)
  return (time) => {
    const start = startOf(time)
    return [start, nextBucket(startOf, width, start)]
  }
}

/** TRUNCATE and rewrites give the source another storage, which leaves the view without a position. */
export function positionName(catalog: Catalog, view: RelationDescriptor): string {
  return `continuous view (${catalog.databaseOid}, ${view.oid}, ${sourceOf(catalog, view).storage})`
}

/** Returns the time of a key of a time-series table. */
export function timeOfKey(bytes: Uint8Array, start = 0): Micros {
  for (let i = 0; i < 8; i++) timeBytes.setUint8(i, bytes[start + 5 + i] ^ (i === 0 ? 0x80 : 0))
  return readInt64(timeBytes, 0)
}
const timeBytes = new DataView(new ArrayBuffer(8))

export interface Backlog {
  /** Infinity if the view has none. */
  readonly position: Timestamp
  readonly ranges: readonly TimeRange[]
}

/** Finds the buckets that the source's commits up to `target` have touched, in `span` or anywhere. */
export function* backlogOf(
  session: DdlContext,
  view: RelationDescriptor,
  target: Timestamp,
  span: Span = rowSpan(sourceOf(session.catalog, view)),
): Writing<Backlog> {
  const { store } = session.database
  const name = positionName(session.catalog, view)
  const position = yield* awaited(session, oldestProtected(store, store.wallMicros(), name))
  const unknown: Backlog = { position: Number.POSITIVE_INFINITY, ranges: [allTime] }
  if (position === unknown.position) return unknown
  const bucketAt = yield* bucketsOf(session, view)
  const touched = new Map<Micros, Micros>()
  let [start, end]: TimeRange = [0, 0]
  const subscription = store.feed.subscribe({ spans: [span], after: position })
  try {
    for (let resolved = position; resolved < target;) {
      const batch = yield* awaited(session, subscription.next(0))
      for (const { key } of batch.changes) {
        const time = timeOfKey(key)
        if (time >= start && time < end) continue
        ;[start, end] = bucketAt(time)
        touched.set(start, end)
      }
      resolved = batch.resolved
    }
  } catch (error) {
    if (error instanceof DbError && error.code === 'snapshot_too_old') return unknown
    throw error
  } finally {
    subscription.close()
  }
  return { position, ranges: coalesced(touched) }
}

function coalesced(buckets: ReadonlyMap<Micros, Micros>): TimeRange[] {
  const ranges: [Micros, Micros][] = []
  for (const [start, end] of [...buckets].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const last = ranges.at(-1)
    if (last === undefined || last[1] < start) ranges.push([start, end])
    else last[1] = end
  }
  return ranges.length > knobs.maxRefreshRanges ? [[ranges[0][0], ranges.at(-1)![1]]] : ranges
}

/**
 * Replaces the view's rows in the ranges. Final buckets and those that the view's own retention has dropped stay as they
 * are. The transaction must be READ COMMITTED, unless the view is empty.
 */
export function recompute(session: DdlContext, view: RelationDescriptor, ranges: readonly TimeRange[]): Writing {
  return asOwner(session, view.owner, () => replaceRanges(session, view, ranges))
}

function* replaceRanges(session: DdlContext, view: RelationDescriptor, ranges: readonly TimeRange[]): Writing {
  const { droppedBefore = allTime[0], finalBefore = allTime[0] } = view.timeSeries!
  const bucketAt = yield* bucketsOf(session, view)
  const closed = Math.max(Number(droppedBefore), Number(finalBefore))
  let firstOpen = Number.isFinite(closed) ? bucketAt(closed - 1)[1] : closed
  // Retention does not wait for another owner's view, so `finalBefore` may lag.
  const dropped = sourceOf(session.catalog, view).timeSeries!.droppedBefore
  if (dropped !== undefined && bucketAt(dropped)[0] > firstOpen) firstOpen = bucketAt(dropped)[0]
  const tx = session.transaction()
  const { writer, x } = writerFor(session, view)
  // Refreshes take turns at a key that no row has, and choose their snapshots afterwards.
  yield* relay(session, x, lock(x, storageSpan(view.storage).start, forUpdate))
  const { type } = bucketOf(view)
  const query = withTimeRange(view)
  for (const [from, end] of ranges) {
    const start = from < firstOpen ? firstOpen : from
    if (start >= end) continue
    const cursor = tx.cursor({ start: timeKey(view.storage, start), end: timeKey(view.storage, end) }, { latest: true })
    yield* forEachRow(
      session,
      writer.options.access,
      (key, row) => relay(session, x, writer.delete(x, key, row)),
      cursor,
    )
    yield* fill(session, view, query, { text: '', parameters: new ParameterTypes([type, type]), values: [start, end] })
  }
}

/** Adds `time >= $1 AND time < $2`. */
function withTimeRange(view: RelationDescriptor): Query {
  const time = bucketOf(view).args[1]
  const bounds = comparisons[time.type === timestamptzOid ? 'timestamptz' : 'timestamp'].map((comparison, i): Expr => {
    const bound: Expr = { kind: 'param', number: i + 1, type: time.type, typmod: -1 }
    return { kind: 'func', ...comparison, args: [time, bound], type: boolOid, typmod: -1 }
  })
  return { ...view.view!, where: conjunction([...bounds, ...conjuncts(view.view!.where)]) }
}
