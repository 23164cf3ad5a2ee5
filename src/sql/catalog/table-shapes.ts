/** The column kinds of consensus tables, with which the storage engine stores their rows by column. */
import { getOrInsert, since, type VersionGate } from '../../base/index.ts'
import type { ShapeSource, TableShape } from '../../storage/index.ts'
import { firstUserOid, numericOid, textOid } from '../types/oids.ts'
import type { Catalog } from './catalog.ts'
import type { Column, RelationDescriptor } from './descriptors.ts'
import { layoutOf, supports } from './table-traits.ts'
import { CatalogTypes } from './type-lookup.ts'

/** Returns the shapes of the catalogs' tables. There are none while the previous release must be able to read the files. */
export function shapesIn(catalogs: readonly Catalog[], gate: VersionGate): ShapeSource {
  let tables: Map<number, readonly [Catalog, RelationDescriptor]> | undefined
  const shapes = new Map<number, TableShape>()
  return (storage) => {
    if (!gate.allows(since.columnBlocks)) return undefined
    tables ??= new Map(
      catalogs.flatMap((catalog) =>
        catalog.relationsWhere(hasTuples).map((table) => [table.storage, [catalog, table]] as const),
      ),
    )
    const found = tables.get(storage)
    return found && getOrInsert(shapes, storage, () => shapeOf(...found))
  }
}

/** A dropped column is still in the rows of older layouts, and has its width there. Its own type may be gone. */
export function storedTypeOf({ dropped, type }: Column): number {
  return dropped && type >= firstUserOid ? textOid : type
}

function hasTuples(relation: RelationDescriptor): boolean {
  if (relation.relkind !== 'r' && relation.relkind !== 'm') return false
  return layoutOf(relation) !== undefined || supports(relation, 'rewrite')
}

function shapeOf(catalog: Catalog, table: RelationDescriptor): TableShape {
  const types = new CatalogTypes(() => catalog)
  const kinds = table.columns.map(storedTypeOf).map((oid) => (oid === numericOid ? 'numeric' : types.type(oid).storage))
  return {
    layouts: table.layouts.map((columns) => columns.map((number) => kinds[number - 1])),
    isTimeSeries: layoutOf(table)?.packsColumns === true,
  }
}
