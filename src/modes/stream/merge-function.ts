/** Conflict resolution by a user's function, which takes and returns the table's row type or jsonb. */
import { DbError } from '../../base/index.ts'
import { type Applier, qualifiedName, type Values } from '../../operations/apply/applier.ts'
import type { Row } from '../../replication/stream/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { FunctionDescriptor, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { jsonbOid } from '../../sql/types/oids.ts'
import type { Value } from '../../sql/types/type.ts'
import { conflictPolicy, type StreamTable } from './stream-table.ts'

/** An unqualified name is in the table's schema. Throws undefined_function or invalid_function_definition. */
export function mergeFunctionOf(catalog: Catalog, table: RelationDescriptor): FunctionDescriptor {
  const policy = conflictPolicy(table)
  const dot = policy.indexOf('.')
  const schema = dot < 0 ? table.schema : catalog.schemaNamed(policy.slice(0, dot))?.oid
  const takes = (f: FunctionDescriptor, type: number): boolean =>
    f.result === type && f.args.length === 2 && f.args.every((arg) => arg.type === type && arg.mode === 'i')
  const found = catalog
    .functionsNamed(policy.slice(dot + 1))
    .find(
      (f) =>
        f.schema === schema && f.prokind === 'f' && !f.returnsSet && (takes(f, table.rowType) || takes(f, jsonbOid)),
    )
  if (found === undefined)
    throw new DbError('undefined_function', `merge function "${policy}" of table "${table.name}" does not exist`, {
      hint: "Use conflict = 'lww', 'keep_both', 'by_column', or a function that takes two rows or two jsonb values and returns the same type.",
    })
  if (found.volatility !== 'i')
    throw new DbError('invalid_function_definition', `merge function "${policy}" must be IMMUTABLE`, {
      hint: 'Every peer must compute the same row.',
    })
  return found
}

/** Folds concurrent rows, oldest first. The result keeps their key. */
export function* mergeRows(applier: Applier, table: StreamTable, rows: readonly Row[]): Writing<Values> {
  const { descriptor, access } = table
  const { catalog } = applier.session
  if (rows.length === 1) return Object.assign([...access.missing], table.valuesOf(rows[0]))
  const f = mergeFunctionOf(catalog, descriptor)
  const columns = descriptor.columns.filter((column) => !column.dropped)
  const text = (): string => {
    const [type, call] = [qualifiedName(catalog, descriptor), qualifiedName(catalog, f)]
    const [a, b] = [0, columns.length].map((from) => `ROW(${columns.map((_, i) => `$${from + i + 1}`)})::${type}`)
    return f.result === jsonbOid
      ? `SELECT * FROM jsonb_populate_record(NULL::${type}, ${call}(to_jsonb(${a}), to_jsonb(${b})))`
      : `SELECT * FROM ${call}(${a}, ${b})`
  }
  const types = [...columns, ...columns].map(({ type }) => type)
  const cells = (values: Values): Value[] =>
    columns.map(({ number }) => (values[number - 1] === undefined ? access.missing[number - 1] : values[number - 1]))
  const merged = table.valuesOf(rows[0])
  for (const row of rows.slice(1)) {
    const [result] = yield* applier.query(`merge ${descriptor.oid}`, text, types, [
      ...cells(merged),
      ...cells(table.valuesOf(row)),
    ])
    if (result.every((value) => value === null))
      throw new DbError('null_value_not_allowed', 'the merge function returned NULL')
    for (const [i, { number }] of columns.entries())
      if (!access.keyColumns.includes(number)) merged[number - 1] = result[i]
  }
  return merged
}
