/** Records in a table's descriptor what older snapshots see after it moves to new storage. */
import type { RelationDescriptor } from '../../catalog/descriptors.ts'

/** Limit: the replaced copies of one table that old snapshots can keep on disk. */
const maxReplacedStorages = 64

/** Returns the next `replacedStorages` of a table that leaves the storage of `before`. */
export function replacedStoragesOf(before: RelationDescriptor, after: RelationDescriptor): number[] | undefined {
  if (before.emptiedStorage !== after.emptiedStorage || before.persistence === 't') return undefined
  return [...(before.replacedStorages ?? []), before.storage].slice(-maxReplacedStorages)
}
