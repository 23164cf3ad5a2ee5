/** The condition that hides the expired rows of a table with a TTL. */
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { expiryColumn } from '../catalog/expiry.ts'
import type { Expr } from '../query.ts'
import { boolOid, timestamptzOid } from '../types/oids.ts'

const statementTimestamp: Expr = { kind: 'func', func: 2648, args: [], type: timestamptzOid, typmod: -1 }
const timestamptzGreater = { func: 1157, operator: 1324 }

/** `expires_at IS NULL OR expires_at > statement_timestamp()` */
export function liveRowCondition(table: RelationDescriptor, entry: number): Expr | undefined {
  const column = expiryColumn(table)
  if (column === undefined) return undefined
  const expiry: Expr = { kind: 'var', up: 0, entry, column: column.number, type: column.type, typmod: column.typmod }
  const bool = { type: boolOid, typmod: -1 }
  const never: Expr = { kind: 'isnull', arg: expiry, negated: false, row: false, ...bool }
  const later: Expr = { kind: 'func', ...timestamptzGreater, args: [expiry, statementTimestamp], ...bool }
  return { kind: 'or', args: [never, later], ...bool }
}
