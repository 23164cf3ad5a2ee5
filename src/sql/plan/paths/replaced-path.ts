/** Plans the scan of a table whose storage was replaced after the transaction's snapshot. */
import type { Catalog } from '../../catalog/catalog.ts'
import { descriptorKey } from '../../catalog/catalog-store.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { CatalogTypes } from '../../catalog/type-lookup.ts'
import { ReplacedScan } from '../../execute/scan/replaced-scan.ts'
import { keyColumn, type ScanOptions, SeqScan } from '../../execute/scan/scan.ts'
import { TableAccess } from '../../execute/tables.ts'
import { plainContext, type Value } from '../../types/type.ts'
import type { PlanBuilder } from '../scope.ts'
import { presentValues } from './present-values.ts'

/** Call it once every column has its register. */
export function replacedScan(builder: PlanBuilder, past: Catalog, options: ScanOptions): ReplacedScan {
  const {
    types,
    names: { catalog },
  } = builder.context
  const { access } = options
  const table = catalog.relationOf(access.descriptor.oid)
  const lookup = new CatalogTypes(() => past)
  const plain = plainContext(types)
  const accessOf = (stored: RelationDescriptor): TableAccess =>
    new TableAccess(past, stored, lookup, { parse: (type, text) => type.parse(text, -1, plain) })
  const old = accessOf(past.relationOf(table.oid))
  const toPresent = presentValues(past, catalog, types.types)
  const registers = new Map([...options.registers].filter(([column]) => column <= 0))
  const conversions: [number, (value: Value) => Value][] = []
  for (const [column, register] of options.registers) {
    if (column <= 0) continue
    // A child table is read with its parent's column numbers.
    const { number } = table.columns.find(({ name }) => name === access.descriptor.columns[column - 1].name)!
    if (number > old.types.length) {
      conversions.push([register, () => access.missing[column - 1]])
      continue
    }
    registers.set(number, register)
    const from = baseOf(past, old.types[number - 1].oid)
    const to = baseOf(catalog, access.types[column - 1].oid)
    const [source, target] = [lookup.type(from), types.types.type(to)]
    const cast = (value: Value): Value => (value === null ? null : target.parse(source.format(value, plain), -1, plain))
    conversions.push([register, from === to ? (value) => toPresent(from, value) : cast])
  }
  let scan = new SeqScan({ ...options, access: old, registers })
  const replaced = (stored: RelationDescriptor): SeqScan | undefined => {
    if (stored.storage === scan.options.access.descriptor.storage) return scan
    // A refresh came between the session's catalog and its snapshot.
    if (stored.relkind !== 'm' || stored.unpopulated || !table.replacedStorages!.includes(stored.storage))
      return undefined
    return (scan = new SeqScan({
      ...options,
      access: accessOf({ ...old.descriptor, storage: stored.storage }),
      registers,
    }))
  }
  return new ReplacedScan({
    replaced,
    present: new SeqScan({ ...options, mayBeUnfilled: true }),
    descriptorKey: descriptorKey(catalog.databaseOid, 'relation', table.oid, 0),
    conversions,
    locksRows: builder.locksRows && registers.has(keyColumn),
  })
}

function baseOf(catalog: Catalog, type: number): number {
  const base = catalog.type(type)?.base
  return base === undefined ? type : baseOf(catalog, base)
}
