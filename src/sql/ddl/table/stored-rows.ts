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
import { assign } from '../../bind/modify.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import { nullOf, relationOfType } from '../../catalog/derived-parts.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { storedContext } from '../../catalog/stored-constants.ts'
import { isQueryTree, mapEntryVars } from '../../catalog/tree.ts'
import { CatalogTypes } from '../../catalog/type-lookup.ts'
import { TableAccess } from '../../execute/tables.ts'
import type { Expr, Query } from '../../query.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { textOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import { contextOf, type DdlContext, lockRelation } from '../context.ts'
import { columnsChanged, convertingValues, type ValueChange } from '../table-hooks.ts'
import { type Conversion, convertDefinitions, converting, holding, typesHolding } from '../type/stored-values.ts'
import { stripped } from './columns.ts'
import { saved } from './constraints.ts'
import { forgetStatisticsOf } from './statistics.ts'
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
  liveColumns(table.columns).findIndex((c) => c.number === column.number)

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

/** Takes a column out of all values and expressions. `removeColumn` saves the table without it. */
export function* withoutField(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
  removeColumn: () => void,
): Generator<Step, void, void> {
  const at = placeOf(table, column)
  const shorter = <T>(list: readonly T[]): T[] => list.filter((_, i) => i !== at)
  const convert = converting(session, table.rowType, (value) => {
    const { types, values, names } = value as SqlRecord
    return new SqlRecord(shorter(types), shorter(values), names && shorter(names))
  })
  yield* changingField(session, table, 'field dropped', convert)
  for (const { oid } of holdersOf(session, table)) yield* lockRelation(session, oid)
  const { catalog } = session
  const types = new CatalogTypes(() => catalog)
  const parse = (type: Type, text: string): Value => type.parse(text, -1, storedContext(session.types))
  const sources = holdersOf(session, table).map((holder) => new TableAccess(catalog, holder, types, { parse }))
  const isRow = (type: number): boolean => relationOfType(catalog, type)?.oid === table.oid
  convertDefinitions(session, table.rowType, convert, (node) => {
    if (isQueryTree(node))
      return node.entries.reduce((query, _, entry) => withoutResultField(query, entry, isRow, at), node)
    const e = node as Expr
    if (e.kind === 'field' && isRow(e.arg.type) && e.field >= at)
      return e.field === at ? nullOf(e.type) : { ...e, field: e.field - 1 }
    return e.kind === 'row' && isRow(e.type) ? { ...e, items: shorter(e.items), names: e.names && shorter(e.names) } : e
  })
  removeColumn()
  for (const source of sources) {
    const holder = session.catalog.relationOf(source.descriptor.oid)
    for (const c of holder.columns)
      if (holding(session, table.rowType)(c.type)) forgetStatisticsOf(session, holder, c.number)
    if (holder.partitioning === undefined)
      yield* rewriteWith(session, source, holder, {
        convert: (values) => values.map((v, i) => convert(holder.columns[i].type, v)),
      })
  }
  yield* rebuildRowKeys(
    session,
    table,
    sources.map(({ descriptor }) => descriptor.oid),
  )
}

/** A key has a part for each field of a row. Rewrites the tables with such keys, after the row type has gained or lost a field. */
export function* rebuildRowKeys(
  session: DdlContext,
  { rowType }: RelationDescriptor,
  rewritten: readonly number[] = [],
): Generator<Step, void, void> {
  const holds = holding(session, rowType)
  const keyed = session.catalog
    .mentioning('relation', typesHolding(session, rowType))
    .flatMap(({ index }) => (index?.columns.some((c) => holds(c.type)) ? index.table : []))
  for (const oid of new Set(keyed.filter((table) => !rewritten.includes(table)))) {
    yield* lockRelation(session, oid)
    const table = session.catalog.relationOf(oid)
    if (table.partitioning === undefined) yield* rewriteWith(session, table, table)
  }
}

/** Takes a field out of the columns of the functions in FROM that return such rows. */
function withoutResultField(query: Query, at: number, isRow: (type: number) => boolean, field: number): Query {
  const entry = query.entries[at]
  if (entry.kind !== 'function') return query
  const gone: number[] = []
  let start = 1
  const functions = entry.functions.map((f) => {
    if (isRow(f.call.type)) gone.push(start + field)
    start += f.columns.length
    return isRow(f.call.type) ? { ...f, columns: f.columns.toSpliced(field, 1) } : f
  })
  if (gone.length === 0) return query
  const columns = entry.columns.filter((_, i) => !gone.includes(i + 1))
  return mapEntryVars({ ...query, entries: query.entries.with(at, { ...entry, functions, columns }) }, (v) => {
    if (v.entry !== at) return v
    return gone.includes(v.column)
      ? nullOf(textOid)
      : { ...v, column: v.column - gone.filter((n) => n < v.column).length }
  })
}

export function addingField(
  session: DdlContext,
  table: RelationDescriptor,
  column: Column,
): Generator<Step, void, void> {
  const convert = converting(session, table.rowType, (value) => {
    const { types, values } = value as SqlRecord
    return new SqlRecord([...types, session.types.types.type(column.type)], [...values, null])
  })
  return changingField(session, table, 'field added', convert)
}

/** Fits the rows in stored definitions to the fields that a relation has gained or retyped. Throws if one does not convert. */
export function refitRows(session: DdlContext, oid: number): void {
  const { rowType, columns } = session.catalog.relationOf(oid)
  const fields = liveColumns(columns)
  convertDefinitions(
    session,
    rowType,
    (_, value) => value,
    (node) => {
      const e = node as Expr
      if (e.kind !== 'row' || e.type !== rowType || e.items.every((item, i) => item.type === fields[i].type)) return e
      const fitted = (item: Expr, i: number): Expr =>
        item.kind === 'const' && item.text === undefined
          ? { ...item, ...nullOf(fields[i].type) }
          : assign(contextOf(session), fields[i], item)
      return stripped(session, { ...e, items: e.items.map(fitted) })
    },
  )
}

/** Whoever has read such values by the table's old definition reads them by the new one. */
export function* renewHolders(session: DdlContext, table: number): Generator<Step, void, void> {
  for (const { oid } of holdersOf(session, session.catalog.relationOf(table))) {
    yield* lockRelation(session, oid, shareUpdateExclusive)
    saved(session, { ...session.catalog.relationOf(oid) })
    yield* columnsChanged(session, oid)
  }
}
