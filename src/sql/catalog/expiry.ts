/** Row-level TTL of consensus tables, as the catalog records it: the `ttl` parameter and the column `expires_at`. */
import { DbError } from '../../base/index.ts'
import type { Column, RelationDescriptor } from './descriptors.ts'
import { optionOf, replicationOf } from './table-traits.ts'

export const expiryColumnName = 'expires_at'

/** Quorum tables keep a row's expiry in its record instead. */
export function hasRowTtl(table: RelationDescriptor): boolean {
  return optionOf(table, 'ttl') !== undefined && replicationOf(table) === 'consensus'
}

/** A row is expired once this column is not after the statement's start. NULL never expires. */
export function expiryColumn(table: RelationDescriptor): Column | undefined {
  return hasRowTtl(table) ? table.columns.find((c) => !c.dropped && c.name === expiryColumnName) : undefined
}

export function refuseWithTtl(table: RelationDescriptor, feature: string): never {
  throw new DbError('feature_not_supported', `"${table.name}" cannot have both a ttl and ${feature}`, {
    hint: 'Omit the ttl, and delete old rows with DELETE.',
  })
}
