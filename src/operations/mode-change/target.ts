/** The definition that a table will have in its new mode. A job stores it as differences, so grants and renames carry over. */
import { crc32 } from 'node:zlib'
import { DbError } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import { typeDefinition } from '../../sql/catalog/type-definitions.ts'

export interface Target
  extends Pick<RelationDescriptor, 'oid' | 'storage' | 'options' | 'eventView' | 'streamName' | 'versionStorage'> {
  readonly indexes: readonly Pick<RelationDescriptor, 'oid' | 'storage' | 'index'>[]
  /** The `definitionOf` the table when the statement ran. */
  readonly definition: number
}

/** Returns a checksum of all that a copy of the rows depends on. */
export function definitionOf(catalog: Catalog, table: RelationDescriptor): number {
  const columns = table.columns.map((c) => [c.name, c.typmod, c.notNull, typeDefinition(catalog, c.type)])
  const indexes = table.indexes.map((oid) => catalog.relationOf(oid).storage)
  return crc32(
    JSON.stringify([table.storage, table.options, table.constraints.map(({ oid }) => oid), columns, indexes]),
  )
}

export function withoutMode(table: RelationDescriptor): RelationDescriptor {
  const { eventView: _, streamName: __, versionStorage: ___, modeChange: ____, ...plain } = table
  return plain
}

/** Returns the table, and then its indexes. */
export function targetRelations(catalog: Catalog, { indexes, definition: _, ...own }: Target): RelationDescriptor[] {
  const table = { ...withoutMode(catalog.relationOf(own.oid)), options: undefined, ...own }
  // These tune the transactional store and ANALYZE. The other modes refuse them, also in a dump.
  const untuned = { storage: undefined, compression: undefined, options: undefined, statisticsTarget: undefined }
  return [
    supports(table, 'rewrite') ? table : { ...table, columns: table.columns.map((c) => ({ ...c, ...untuned })) },
    ...indexes.map((index) => ({ ...catalog.relationOf(index.oid), ...index })),
  ]
}

export function targetCatalog(catalog: Catalog, target: Target): Catalog {
  return catalog.with(
    targetRelations(catalog, target).map((descriptor) => ({
      kind: 'relation',
      oid: descriptor.oid,
      sub: 0,
      descriptor,
    })),
  )
}

/** DDL on a type takes no lock on its tables, and no lock is held between two runs of a job. */
export function unchangedTable(catalog: Catalog, { oid, definition }: Target): RelationDescriptor {
  const table = catalog.relation(oid)
  if (table !== undefined && definitionOf(catalog, table) === definition) return table
  throw new DbError(
    'object_not_in_prerequisite_state',
    'the table or one of its types was altered or dropped during its change of mode',
    {
      hint: 'Run the command again.',
    },
  )
}
