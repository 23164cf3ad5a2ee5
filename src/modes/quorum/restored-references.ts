/** Translates the reg* values in the records of a restored database, whose objects have new OIDs. */
import { DbError } from '../../base/index.ts'
import { cellPart, type RowRecord } from '../../replication/quorum/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { hasPart, isObjectName, storedContext } from '../../sql/catalog/stored-constants.ts'
import { CatalogTypes } from '../../sql/catalog/type-lookup.ts'
import { TableAccess } from '../../sql/execute/tables.ts'
import type { TableRestore } from '../../sql/methods/table-restorer.ts'
import type { TypeContext, Value } from '../../sql/types/type.ts'
import { RowCodec } from './row-codec.ts'

/** Throws feature_not_supported if the key would change. */
export type RecordTranslator = (record: RowRecord) => RowRecord

/** Returns undefined if the table's records stay as they are. */
export function recordTranslator(
  context: TypeContext,
  { backup, oids }: TableRestore,
  table: RelationDescriptor,
): RecordTranslator | undefined {
  const types = new CatalogTypes(() => backup)
  const columns = table.columns.filter((c) => !c.dropped && hasPart(types, c.type, isObjectName))
  if (oids === undefined || columns.length === 0) return undefined
  const before = storedContext({ ...context, types })
  const display = (_kind: string, oid: number): string => String(oids.get(oid) ?? oid)
  const after = { ...before, names: { ...before.names, display } }
  const codec = new RowCodec(
    new TableAccess(backup, table, types, { parse: (type, text) => type.parse(text, -1, before) }),
  )
  const registers = [undefined, ...table.columns.map((c, i) => (c.dropped ? undefined : i))]
  return (record) => {
    const values: Value[] = []
    codec.decode({ ...record, parts: record.parts.filter(({ kind }) => kind === cellPart) }, registers, values)
    for (const { number, name } of columns) {
      const [type, value] = [codec.access.types[number - 1], values[number - 1] ?? null]
      if (value === null) continue
      const text = type.format(value, after)
      if (codec.table.key.includes(number) && text !== type.format(value, before))
        throw new DbError(
          'feature_not_supported',
          `cannot copy the object references in column "${name}" of "${table.name}"`,
          {
            detail: 'The copy has new OIDs, which cannot be replaced in keys.',
            hint: 'Restore the whole backup into a new directory.',
          },
        )
      values[number - 1] = type.parse(text, -1, before)
    }
    return { ...record, cells: codec.cells(values), parts: record.parts.filter(({ kind }) => kind !== cellPart) }
  }
}
