/** The reg* values in the rows of a copied database must name the copied objects, which have new OIDs. */

import { DbError } from '../../../base/index.ts'
import { layoutMask, OutOfLine } from '../../../encoding/index.ts'
import { columnsOf } from '../../bind/scope.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf } from '../../catalog/partitions.ts'
import { hasPart, isObjectName, storedContext } from '../../catalog/stored-constants.ts'
import { CatalogTypes } from '../../catalog/type-lookup.ts'
import { TableAccess } from '../../execute/tables.ts'
import { oidOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import type { DdlContext } from '../context.ts'

/** Raises feature_not_supported for a value that cannot be replaced in place. */
export type RowTranslator = (row: Uint8Array) => Uint8Array

/** Returns undefined for a relation without reg* values. */
export function rowTranslator(
  session: DdlContext,
  catalog: Catalog,
  table: RelationDescriptor,
  oids: ReadonlyMap<number, number>,
  hint = 'Copy the database with pg_dump, or store the names as text.',
): RowTranslator | undefined {
  if (table.relkind !== 'r' && table.relkind !== 'm') return undefined
  const types = new CatalogTypes(() => catalog)
  const columns = table.columns.filter((c) => !c.dropped && hasPart(types, c.type, isObjectName))
  if (columns.length === 0) return undefined
  // Missing values are translated with the descriptor.
  const access = new TableAccess(catalog, table, types, { parse: () => null })
  const keys = keyColumns(catalog, table)
  const before = storedContext({ ...session.types, types })
  const after = {
    ...before,
    names: { ...before.names, display: (_: string, oid: number) => `${oids.get(oid) ?? oid}` },
  }
  const mayChange = (type: Type, value: Value) =>
    value instanceof OutOfLine || type.format(value, before) !== type.format(value, after)
  return (stored) => {
    const row = Buffer.from(stored)
    const view = new DataView(row.buffer, row.byteOffset, row.length)
    const layout = access.layout(view.getUint16(0) & layoutMask)
    for (const { number, name } of columns) {
      const type = access.types[number - 1]
      const value = access.read(number, row, view, 0)
      if (value === null || !mayChange(type, value)) continue
      if (type.storage !== 'u32' || keys.has(number))
        throw new DbError(
          'feature_not_supported',
          `cannot copy the object references in column "${name}" of "${table.name}"`,
          {
            detail: 'The copy has new OIDs, which cannot be replaced in keys, indexes, arrays or composite values.',
            hint,
          },
        )
      view.setUint32(layout.offsets[access.positionsOf[layout.id][number - 1]], oids.get(value)!)
    }
    return row
  }
}

/** A plain oid may name a copied object or be any number, so it can be neither kept nor replaced. The result only checks rows. */
export function plainOidCheck(
  session: DdlContext,
  catalog: Catalog,
  table: RelationDescriptor,
  oids: ReadonlyMap<number, number>,
): RowTranslator | undefined {
  if (table.relkind !== 'r' && table.relkind !== 'm') return undefined
  const types = new CatalogTypes(() => catalog)
  const columns = table.columns.filter((c) => !c.dropped && hasPart(types, c.type, ({ oid }) => oid === oidOid))
  if (columns.length === 0) return undefined
  const context = storedContext({ ...session.types, types })
  const access = new TableAccess(catalog, table, types, { parse: () => null })
  const mayName = (type: Type, value: Value): boolean =>
    value instanceof OutOfLine || (type.format(value, context).match(/\d+/g) ?? []).some((n) => oids.has(Number(n)))
  return (row) => {
    const view = new DataView(row.buffer, row.byteOffset, row.length)
    for (const { number, name } of columns) {
      const value = access.read(number, row, view, 0)
      if (value !== null && mayName(access.types[number - 1], value))
        throw new DbError('feature_not_supported', `cannot copy the OIDs in column "${name}" of "${table.name}"`, {
          detail: 'A value may name an object that has another OID in the copy.',
          hint: 'Change the type to regclass or a similar one for references, or to bigint for numbers.',
        })
    }
    return row
  }
}

/** The columns that determine a row's partition or its index entries. */
function keyColumns(catalog: Catalog, table: RelationDescriptor): Set<number> {
  const indexes = table.indexes.map((oid) => catalog.relationOf(oid).index!)
  const partitionings = ancestorsOf(catalog, table).map((above) => above.partitioning!)
  return new Set([
    ...indexes.flatMap((index) => index.columns.flatMap((c) => (c.expr ? columnsOf(c.expr) : c.column))),
    ...indexes.flatMap((index) => index.include),
    ...partitionings.flatMap(({ columns, exprs = [] }) => [...columns, ...exprs.flatMap(columnsOf)]),
  ])
}
