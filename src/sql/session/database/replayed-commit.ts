/** Updates a standby's cached catalogs and sequences with a commit of its primary. */
import type { ReplayedWrite } from '../../../backup/standby/commit-replayer.ts'
import { storageIds } from '../../../base/index.ts'
import { isRewriteMarker } from '../../catalog/catalog-history.ts'
import { decodeStoredChange, isDescriptorKey, type StoredChange } from '../../catalog/catalog-store.ts'
import { type RelationDescriptor, storagesOf } from '../../catalog/descriptors.ts'
import type { Database } from './database.ts'

export function installReplayed(database: Database, writes: readonly ReplayedWrite[]): void {
  const changes: StoredChange[] = []
  for (const [key, value] of writes) {
    const view = new DataView(key.buffer, key.byteOffset, key.length)
    if (view.getUint32(0) === storageIds.sequences) {
      const sequence = view.getUint32(4)
      if (value === undefined) database.sequences.forget(sequence)
      else database.sequences.load(sequence, Buffer.from(value).toString())
    } else if (isDescriptorKey(key)) {
      const change = decodeStoredChange(key, value)
      if (!isRewriteMarker(change)) changes.push(change)
    }
  }
  if (changes.length > 0) installChanges(database, changes)
}

function installChanges(database: Database, changes: readonly StoredChange[]): void {
  const replaced = changes.flatMap(({ database: owner, kind, oid, descriptor }) => {
    if (kind === 'database' && descriptor === undefined) return [...database.catalog(oid).relations()]
    return (kind === 'relation' && database.catalog(owner).relation(oid)) || []
  })
  const byDatabase = Map.groupBy(changes, (change) => change.database)
  // Shared objects, under database 0, come first: they create the catalogs of new databases.
  for (const owner of [...byDatabase.keys()].sort((a, b) => a - b))
    database.install(owner || database.anyDatabase(), byDatabase.get(owner)!)
  const dropped = new Set(replaced.flatMap(storagesOf))
  const keep = (relation: RelationDescriptor): void => {
    for (const storage of storagesOf(relation)) dropped.delete(storage)
  }
  if (dropped.size === 0) return
  for (const owner of byDatabase.keys())
    for (const relation of database.catalog(owner).mentioning('relation', dropped)) keep(relation)
  database.reclaim([...dropped].filter((storage) => storage !== 0))
}
