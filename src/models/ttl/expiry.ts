/** Row-level TTL of consensus and stream tables, as the catalog records it: the `ttl` parameter and the column `expires_at`. */

import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, supports } from '../../sql/catalog/table-traits.ts'
import type { Expr } from '../../sql/query.ts'
import { boolOid, timestamptzOid } from '../../sql/types/oids.ts'

export const expiryColumnName = 'expires_at'

/** Quorum tables keep a row's expiry in its record instead. */
export function hasRowTtl(table: RelationDescriptor): boolean {
  return optionOf(table, 'ttl') !== undefined && supports(table, 'rewrite')
}

/** A row is expired once this column is not after the statement's start. NULL never expires. */
export function expiryColumn(table: RelationDescriptor): Column | undefined {
  return hasRowTtl(table) ? table.columns.find((c) => !c.dropped && c.name === expiryColumnName) : undefined
}

const statementTimestamp: Expr = { kind: 'func', func: 2648, args: [], type: timestamptzOid, typmod: -1 }
const timestamptzGreater = { func: 1157, operator: 1324 }

/** `expires_at IS NULL OR expires_at > statement_timestamp()` */
export function notExpired(table: RelationDescriptor, entry: number): Expr | undefined {
  const column = expiryColumn(table)
  if (column === undefined) return undefined
  const expiry: Expr = { kind: 'var', up: 0, entry, column: column.number, type: column.type, typmod: column.typmod }
  const bool = { type: boolOid, typmod: -1 }
  const never: Expr = { kind: 'isnull', arg: expiry, negated: false, row: false, ...bool }
  const later: Expr = { kind: 'func', ...timestamptzGreater, args: [expiry, statementTimestamp], ...bool }
  return { kind: 'or', args: [never, later], ...bool }
}
