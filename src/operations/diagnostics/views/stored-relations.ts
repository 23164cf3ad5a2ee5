/** Names the relation, in any database, that a storage key or an OID belongs to. */
import { storageOfKey } from '../../../base/index.ts'
import type { Database } from '../../../sql/session/database/database.ts'

export interface RelationNames {
  ofKey(key: Uint8Array): string | undefined
  ofOid(oid: number): string | undefined
}

export function relationsByStorage(database: Database): RelationNames {
  const byStorage = new Map<number, string>()
  const byOid = new Map<number, string>()
  for (const { oid } of database.databases()) {
    const catalog = database.catalog(oid)
    for (const relation of catalog.relations()) {
      const name = `${catalog.schema(relation.schema)?.name}.${relation.name}`
      byOid.set(relation.oid, name)
      if (relation.storage !== 0 && !relation.index?.primary) byStorage.set(relation.storage, name)
    }
  }
  return { ofKey: (key) => byStorage.get(storageOfKey(key)), ofOid: (oid) => byOid.get(oid) }
}
