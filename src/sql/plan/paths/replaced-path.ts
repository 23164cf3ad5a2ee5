/** Plans the scan of a table whose storage was replaced after the transaction's snapshot. */
import type { Catalog } from '../../catalog/catalog.ts'
import { CatalogTypes } from '../../catalog/type-lookup.ts'
import { type ReplacedRows, ReplacedScan } from '../../execute/scan/replaced-scan.ts'
import { keyColumn, type ScanOptions } from '../../execute/scan/scan.ts'
import { SeqScan } from '../../execute/scan/seq-scan.ts'
import { TableAccess } from '../../execute/tables.ts'
import { plainContext, type Value } from '../../types/type.ts'
import type { PlanBuilder } from '../scope.ts'
import { presentValues } from './present-values.ts'

/** Call it once every column has its register. */
export function replacedScan(builder: PlanBuilder, past: Catalog, options: ScanOptions): ReplacedScan {
  return new ReplacedScan({
    past,
    replacedAt: (catalog) => replacedRows(builder, catalog, options),
    present: new SeqScan({ ...options, mayBeUnfilled: true }),
    locksRows: builder.locksRows && options.registers.has(keyColumn),
  })
}

function replacedRows(builder: PlanBuilder, past: Catalog, options: ScanOptions): ReplacedRows {
  const {
    types,
    names: { catalog },
  } = builder.context
  const { access } = options
  const table = catalog.relationOf(access.descriptor.oid)
  const lookup = new CatalogTypes(() => past)
  const plain = plainContext(types)
  const old = new TableAccess(past, past.relationOf(table.oid), lookup, {
    parse: (type, text) => type.parse(text, -1, plain),
  })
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
  return { scan: new SeqScan({ ...options, access: old, registers }), conversions }
}

function baseOf(catalog: Catalog, type: number): number {
  const base = catalog.type(type)?.base
  return base === undefined ? type : baseOf(catalog, base)
}
