/** Tells the storage engine the `compression` parameters of tables. Each node derives them from its catalog. */
import type { Codec } from '../../storage/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import type { Database } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'

const prefix = 'compression='
const hasCodec = ({ options = [] }: RelationDescriptor): boolean => options.some((option) => option.startsWith(prefix))

export function tableCompression(database: Database): DatabaseService {
  let cached: Map<number, Codec> | undefined
  const current = (): Map<number, Codec> => (cached ??= codecsByStorage(database))
  const start = (): void => database.store.engine.compressWith?.(current)
  return {
    start,
    startFromCopy: start,
    catalogChanged() {
      cached = undefined
    },
  }
}

function codecsByStorage(database: Database): Map<number, Codec> {
  const found = new Map<number, Codec>()
  for (const { oid } of database.catalog(database.anyDatabase()).databases()) {
    const catalog = database.catalog(oid)
    const affected = new Set(catalog.relationsWhere(hasCodec))
    for (const relation of affected) {
      for (const id of [...relation.indexes, ...(relation.partitioning?.parts ?? [])]) {
        const part = catalog.relation(id)
        if (part !== undefined) affected.add(part)
      }
      const codec = codecOf(catalog, relation)
      if (codec !== undefined) found.set(relation.storage, codec)
    }
  }
  return found
}

/** An index follows its table, and a partition without the parameter follows its parent. */
function codecOf(catalog: Catalog, relation: RelationDescriptor | undefined): Codec | undefined {
  const own = relation?.options?.find((option) => option.startsWith(prefix))
  if (own !== undefined) return own.slice(prefix.length).toLowerCase() as Codec
  const owner = relation?.index?.table ?? relation?.partitionOf?.parent
  return owner === undefined ? undefined : codecOf(catalog, catalog.relation(owner))
}
