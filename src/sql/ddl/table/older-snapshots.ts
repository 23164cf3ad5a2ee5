/** Records in a table's descriptor what older snapshots see after it moves to new storage. */
import { since } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { DdlContext } from '../context.ts'

/** Limit: the replaced copies of one table that old snapshots can keep on disk. */
const maxReplacedStorages = 64

const mayRecord = (session: DdlContext): boolean => session.database.store.versionGate.allows(since.replacedStorages)

/** Returns the table's next `emptiedStorage`. While it stays unchanged, older snapshots get serialization_failure. */
export function emptiedStorageOf(session: DdlContext, table: RelationDescriptor): number | undefined {
  return mayRecord(session) ? table.storage : table.emptiedStorage
}

/** Returns the next `replacedStorages` of a table that leaves the storage of `before`. */
export function replacedStoragesOf(
  session: DdlContext,
  before: RelationDescriptor,
  after: RelationDescriptor,
): number[] | undefined {
  if (!mayRecord(session) || before.emptiedStorage !== after.emptiedStorage || before.persistence === 't')
    return undefined
  return [...(before.replacedStorages ?? []), before.storage].slice(-maxReplacedStorages)
}
