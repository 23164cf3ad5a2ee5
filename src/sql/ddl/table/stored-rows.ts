/**
 * A table's rows as values: other tables may hold them, in columns of its row type or of types made of that. When the table
 * loses a column, they are written anew without it, and fields after it move up wherever expressions name them.
 *
 *   item (id, gone, name)      box.content (1,x,a)  ─►  (1,a)      (content).name is field 2  ─►  field 1
 *
 * Not here: what becomes of views that read the column (alter-table.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { shareUpdateExclusive } from '../../../transaction/index.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import { describeRelation } from '../dependency/object-names.ts'
import { columnsChanged, convertingValues, type ValueChange } from '../table-hooks.ts'
import {
  type Conversion,
  convertDefinitions,
  convertedText,
  converting,
  holding,
  typesHolding,
} from '../type/stored-values.ts'
import { saved } from './constraints.ts'
import { rewriteWith } from './table-rewrite.ts'

/** Tables with columns whose values have rows of a table in them. */
export function holdersOf(session: DdlContext, table: RelationDescriptor): RelationDescriptor[] {
  if (table.rowType === 0) return []
  const holds = holding(session, table.rowType)
  return session.catalog
    .mentioning('relation', typesHolding(session, table.rowType))
    .filter(
      (r) => r.oid !== table.oid && 'rm'.includes(r.relkind) && r.columns.some((c) => !c.dropped && holds(c.type)),
    )
}

/** Raises feature_not_supported where others hold rows of a table, or values of a composite type, that is to change. */
export function requireNoHolders(session: DdlContext, table: RelationDescriptor): void {
  const [holder] = holdersOf(session, table)
  if (holder === undefined) return
  const holds = holding(session, table.rowType)
  const column = `"${holder.name}.${holder.columns.find((c) => !c.dropped && holds(c.type))!.name}"`
  throw new DbError(
    'feature_not_supported',
    table.relkind === 'c'
      ? `cannot alter type "${table.name}" because column ${column} uses it`
      : `cannot alter table "${table.name}" because column ${column} uses its row type`,
  )
}

/** Raises invalid_table_definition for a column's type that has the table's rows in it. */
export function refuseSelfHolding(session: DdlContext, table: RelationDescriptor, type: number): void {
  if (holding(session, table.rowType)(type))
    throw new DbError('invalid_table_definition', `composite type ${table.name} cannot be made a member of itself`)
}

const placeOf = (table: RelationDescriptor, column: Column): number =>
  table.columns.filter((c) => !c.dropped).findIndex((c) => c.number === column.number)

/** Where functions in a query's FROM return such rows: which column of the entry the field is, and all that reads the entry. */
function spreadFields(
  query: any,
  rowType: number,
  field: number,
): { entry: any; func: any; column: number; vars: any[] }[] {
  const found = []
  for (const [i, entry] of (isQuery(query) ? query.entries : []).entries()) {
    let column = field + 1
    for (const func of entry.functions ?? []) {
      // The last first: taking it out leaves the numbers of the others.
      if (func.call.type === rowType && field < func.columns.length)
        found.unshift({ entry, func, column, vars: varsOf(query, i, -1) })
      column += func.columns.length
    }
  }
  return found
}

const isQuery = (node: any): boolean => Array.isArray(node?.entries)

function varsOf(node: any, entry: number, up: number): any[] {
  if (node === null || typeof node !== 'object') return []
  if (node.kind === 'var') return node.entry === entry && node.up === up ? [node] : []
  return Object.values(node).flatMap((part) => varsOf(part, entry, isQuery(node) ? up + 1 : up))
}

/** Tells the holders' table methods, before the table's columns change. */
export function* changingField(
  session: DdlContext,
  table: RelationDescriptor,
  kind: ValueChange['kind'],
  conversion?: Conversion,
): Generator<Step, void, void> {
  const holds = holding(session, table.rowType)
  for (const holder of holdersOf(session, table))
    yield* convertingValues(session, holder, {
      kind,
      columns: holder.columns.filter((c) => !c.dropped && holds(c.type)),
      convert: conversion && ((values) => values.map((value, i) => conversion(holder.columns[i].type, value))),
    })
}

/** Takes a column out of all values and expressions, before the table loses it. */
export function* withoutField(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
): Generator<Step, void, void> {
  if (table.rowType === 0) return
  const at = placeOf(table, column)
  const holds = holding(session, table.rowType)
  const shorter = <T>(list: readonly T[]): T[] => list.filter((_, i) => i !== at)
  const convert = converting(session, table.rowType, (value) => {
    const { types, values, names } = value as SqlRecord
    return new SqlRecord(shorter(types), shorter(values), names && shorter(names))
  })
  yield* changingField(session, table, 'field dropped', convert)
  changeTrees(session, table, column, at, convert, shorter)
  // An older snapshot's rows may need the `missing` values, which do not parse until the field is gone.
  const withMissing = new Map<number, Column[]>()
  const shortened = (c: Column): Column =>
    c.dropped || c.missing === undefined || !holds(c.type)
      ? c
      : { ...c, missing: convertedText(session, convert, c.type, c.missing) }
  for (const { oid } of holdersOf(session, table)) {
    yield* lockRelation(session, oid)
    const holder = session.catalog.relationOf(oid)
    if (holder.partitioning !== undefined) continue
    withMissing.set(oid, holder.columns.map(shortened))
    const columns = holder.columns.map((c) => (!c.dropped && holds(c.type) ? { ...c, missing: undefined } : c))
    yield* rewriteWith(session, holder, { ...holder, columns }, (values) =>
      values.map((v, i) => convert(columns[i].type, v)),
    )
  }
  for (const [oid, columns] of withMissing) saved(session, { ...session.catalog.relationOf(oid), columns })
}

/**
 * Returns the holders whose `missing` values contain rows of the table, with a null field appended. Call it before the table
 * gains the column, and save the result afterwards: the text of a row parses only with the right number of fields.
 */
export function* holdersWithField(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
): Generator<Step, RelationDescriptor[], void> {
  const holds = holding(session, table.rowType)
  const convert = converting(session, table.rowType, (value) => {
    const { types, values } = value as SqlRecord
    return new SqlRecord([...types, session.types.types.type(column.type)], [...values, null])
  })
  yield* changingField(session, table, 'field added', convert)
  const isAffected = (c: Column): boolean => !c.dropped && c.missing !== undefined && holds(c.type)
  const extended = (c: Column): Column =>
    isAffected(c) ? { ...c, missing: convertedText(session, convert, c.type, c.missing!) } : c
  const affected = holdersOf(session, table).filter(({ columns }) => columns.some(isAffected))
  for (const { oid } of affected) yield* lockRelation(session, oid, shareUpdateExclusive)
  return affected
    .map(({ oid }) => session.catalog.relationOf(oid))
    .map((r) => ({ ...r, columns: r.columns.map(extended) }))
}

/** Whoever has read such values by the table's old definition reads them by the new one. */
export function* renewHolders(session: DdlContext, table: number): Generator<Step, void, void> {
  for (const { oid } of holdersOf(session, session.catalog.relationOf(table))) {
    yield* lockRelation(session, oid, shareUpdateExclusive)
    saved(session, { ...session.catalog.relationOf(oid) })
    yield* columnsChanged(session, oid)
  }
}

function changeTrees(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
  at: number,
  convert: Conversion,
  shorter: <T>(list: readonly T[]) => T[],
): void {
  const { rowType } = table
  convertDefinitions(session, rowType, convert, (value, d) => {
    const needed = () =>
      new DbError(
        'dependent_objects_still_exist',
        `cannot drop column ${column.name} of ${describeRelation(session, table)} because other objects depend on it`,
        { detail: `An expression of "${d.name}" reads it as a field.` },
      )
    // The nodes are copies, and ours to change.
    for (const { entry, func, column: gone, vars } of spreadFields(value, rowType, at)) {
      if (vars.some((v) => v.column === gone)) throw needed()
      for (const v of vars) if (v.column > gone) v.column--
      func.columns = shorter(func.columns)
      for (const list of [entry.columns, entry.columnAliases]) list?.splice(gone - 1, 1)
    }
    if (value?.kind === 'field' && value.arg.type === rowType && value.field >= at) {
      if (value.field === at) throw needed()
      return { ...value, field: value.field - 1 }
    }
    if (value?.kind === 'row' && value.type === rowType) {
      return { ...value, items: shorter(value.items), names: value.names && shorter(value.names) }
    }
    return value
  })
}
