/** `lattice_chunks()` and `lattice_drop_chunks()`. */
import { DbError, type Steps } from '../../base/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { requireRelationOwner } from '../../sql/ddl/access/privileges.ts'
import { relay, suspendFor, suspendOn } from '../../sql/execute/awaited.ts'
import { rowSpan } from '../../sql/execute/tables.ts'
import { registerSetCode } from '../../sql/functions/registry.ts'
import type { CallContext, CatalogAccess, QueryContext } from '../../sql/session/contexts.ts'
import { sessionOf } from '../../sql/session/session-lookup.ts'
import { lockTable } from '../../sql/session/transaction/table-locks.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { SqlRecord } from '../../sql/types/container/record.ts'
import { canonicalMicros, type Micros } from '../../sql/types/datetime/calendar.ts'
import { int8Oid, timestamptzOid } from '../../sql/types/oids.ts'
import type { TypeContext } from '../../sql/types/type.ts'
import { accessShare } from '../../transaction/index.ts'
import { durationOf, timeKey } from './chunks.ts'
import { dropChunksJob, firstTime } from './drop-chunks.ts'

/** Chunks show when a table has rows, which row-level security may hide, so only its owner lists them. */
function ownedTable(session: CatalogAccess, oid: number): RelationDescriptor {
  const table = session.catalog.relation(oid)
  if (table?.timeSeries === undefined)
    throw new DbError('wrong_object_type', `"${table?.name ?? oid}" is not a time-series table`, {
      hint: "Create it WITH (time_column = '…').",
    })
  requireRelationOwner(session, table)
  return table
}

function* listChunks(session: QueryContext, oid: number): Steps<SqlRecord[]> {
  ownedTable(session, oid)
  yield* lockTable(session, oid, accessShare)
  const table = ownedTable(session, oid)
  const { cluster, store } = session.database
  const width = BigInt(durationOf(table, 'chunk_interval', session.types))
  const types = [timestamptzOid, timestamptzOid, int8Oid].map((type) => session.types.types.type(type))
  const chunks: SqlRecord[] = []
  for (let span = rowSpan(table); ;) {
    const time = yield* firstTime(session, span)
    if (time === undefined) return chunks
    const first = BigInt(time) - (((BigInt(time) % width) + width) % width)
    const [start, end] = [first, first + width].map(canonicalMicros)
    const next = timeKey(table.storage, end)
    const { bytes } = (cluster ?? store.engine).estimate({ start: timeKey(table.storage, start), end: next })
    chunks.push(new SqlRecord(types, [start, end, Math.round(bytes)]))
    span = { start: next, end: span.end }
  }
}

function drop(session: CallContext, oid: number, olderThan: Micros): string {
  const table = ownedTable(session, oid)
  const { database, databaseOid } = session
  session.requireWritable('lattice_drop_chunks()', table)
  if (olderThan > session.types.statementMicros || !Number.isSafeInteger(olderThan))
    throw new DbError('invalid_parameter_value', 'older_than must be a time between the year 1715 and now', {
      hint: 'A dropped range accepts no more rows. Use TRUNCATE to remove all rows.',
    })
  suspendFor(session.running!, drop, () =>
    database.jobs.run(dropChunksJob(database, databaseOid, table, Number(olderThan))),
  )
  return ''
}

export function registerChunkFunctions(): void {
  sessionFunction('lattice_drop_chunks', drop)
  registerSetCode('lattice_chunks', () => (oid: number, types: TypeContext) => {
    const session = sessionOf(types)
    const x = session.running!
    return suspendOn(x, listChunks, function* () {
      return yield* relay(x, session, listChunks(session, oid))
    })
  })
}
