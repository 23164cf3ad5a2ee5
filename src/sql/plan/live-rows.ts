/** The condition that hides the expired rows of a table with a TTL, and dropped chunks that indexes still point to. */
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { expiryColumn } from '../catalog/expiry.ts'
import { timeColumn } from '../catalog/time-series.ts'
import type { Expr } from '../query.ts'
import { boolOid, timestamptzOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { plainContext } from '../types/type.ts'
import type { PlanBuilder } from './scope.ts'

const statementTimestamp: Expr = { kind: 'func', func: 2648, args: [], type: timestamptzOid, typmod: -1 }
const timestamptzGreater = { func: 1157, operator: 1324 }

const timestampLess = { func: 2054, operator: 2062 }
const timestamptzLess = { func: 1154, operator: 1322 }

/** `(time < droppedBefore) IS FALSE`, which no index takes for a bound. Scans of the table itself skip these rows. */
function chunkCondition(table: RelationDescriptor, entry: number, builder: PlanBuilder): Expr | undefined {
  const { timeSeries } = table
  if (timeSeries?.droppedBefore === undefined) return undefined
  // An unordered index may keep the entries of deleted rows, as a vector index does.
  const isUnindexed = timeSeries.droppedBefore === timeSeries.unindexedBefore
  if (isUnindexed && builder.tableAccess(table.oid).unordered.length === 0) return undefined
  const { number: column, type, typmod } = timeColumn(table)!
  const time: Expr = { kind: 'var', up: 0, entry, column, type, typmod }
  const text = builtinType(type).format(timeSeries.droppedBefore, plainContext(builder.context.types))
  const limit: Expr = { kind: 'const', text, type, typmod: -1 }
  const less = type === timestamptzOid ? timestamptzLess : timestampLess
  const arg: Expr = { kind: 'func', ...less, args: [time, limit], type: boolOid, typmod: -1 }
  return { kind: 'booltest', arg, test: 'false', negated: false, type: boolOid, typmod: -1 }
}

/** `expires_at IS NULL OR expires_at > statement_timestamp()` */
export function liveRowCondition(table: RelationDescriptor, entry: number, builder: PlanBuilder): Expr | undefined {
  const column = expiryColumn(table)
  if (column === undefined) return chunkCondition(table, entry, builder)
  const expiry: Expr = { kind: 'var', up: 0, entry, column: column.number, type: column.type, typmod: column.typmod }
  const bool = { type: boolOid, typmod: -1 }
  const never: Expr = { kind: 'isnull', arg: expiry, negated: false, row: false, ...bool }
  const later: Expr = { kind: 'func', ...timestamptzGreater, args: [expiry, statementTimestamp], ...bool }
  return { kind: 'or', args: [never, later], ...bool }
}
