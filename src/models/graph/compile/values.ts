/** The compile-time values of a graph query: scalars, vertices, edges and paths, each with the SQL that reads it. */
import { DbError } from '../../../base/index.ts'
import { baseType } from '../../../sql/bind/coerce.ts'
import { typeOf } from '../../../sql/bind/context.ts'
import type { Column } from '../../../sql/catalog/descriptors.ts'
import * as oid from '../../../sql/types/oids.ts'
import { columnNamed, type EdgeLabel, type Label, type VertexLabel } from '../definition.ts'
import { unsupported } from '../pattern/tokens.ts'
import type { Columns, SqlBuilder } from './sql-builder.ts'

/** Selects among the meanings of an operator. SQL's binder does the type checking. */
export type ScalarType = 'string' | 'integer' | 'float' | 'boolean' | 'list' | 'json' | 'null' | 'other'

export interface Scalar {
  readonly kind: 'scalar'
  readonly sql: string
  readonly type: ScalarType
  /** The type of a list's items. */
  readonly item?: ScalarType
  /** A string literal, which SQL may also read as a date, a UUID and so on. */
  readonly untyped?: boolean
  /** Set if the value consists of vertices or edges as jsonb: the labels that they may have. */
  readonly labels?: readonly Label[]
}

/** A vertex or an edge: a row of one of several tables. */
export interface Element<L extends Label = Label> {
  readonly kind: L['kind']
  readonly labels: readonly L[]
  /** Returns the SQL for a field, given how to compute it in each table. Only fields that are read are fetched. */
  read(field: (label: L, columns: Columns) => string): string
}

export type PathField = 'length' | 'vertices' | 'edges'

/** A path, or the edge list that the variable of a variable-length edge names. */
export interface Path {
  readonly kind: 'path' | 'edges'
  readonly labels: readonly Label[]
  /** `vertices` and `edges` are arrays of jsonb. */
  read(field: PathField): string
}

export type Value = Scalar | Element | Path
export type Variables = Map<string, Value>

export function scalar(sql: string, type: ScalarType, item?: ScalarType): Scalar {
  return { kind: 'scalar', sql, type, item }
}

export function isElement(value: Value): value is Element {
  return value.kind === 'vertex' || value.kind === 'edge'
}

export function mismatch(message: string): DbError {
  return new DbError('datatype_mismatch', `${message} in the graph query`)
}

export function typedSql({ sql, untyped }: Scalar): string {
  return untyped ? `${sql}::text` : sql
}

export function jsonSql(value: Scalar): string {
  if (value.type === 'null') return 'null::jsonb'
  return value.type === 'json' ? value.sql : `to_jsonb(${typedSql(value)})`
}

/** Returns the value with each of its fields passed through `map`, such as a subquery's select list. */
export function mapValue(value: Value, map: (sql: string) => string): Value {
  if (value.kind === 'scalar')
    return value.type === 'null' ? value : { ...value, sql: map(typedSql(value)), untyped: false }
  if (isElement(value)) return { ...value, read: (field: Parameters<Element['read']>[0]) => map(value.read(field)) }
  return { ...value, read: (field: PathField) => map(value.read(field)) }
}

export function scalarType(builder: SqlBuilder, type: number): ScalarType {
  const base = baseType(builder.context, type)
  if (base === oid.jsonbOid) return 'json'
  if (base === oid.int2Oid || base === oid.int4Oid || base === oid.int8Oid) return 'integer'
  const byCategory: Record<string, ScalarType> = { S: 'string', N: 'float', B: 'boolean', A: 'list' }
  return byCategory[typeOf(builder.context, base).category] ?? 'other'
}

/** The key of a vertex if it has that label, and NULL otherwise. */
export function keyAs(builder: SqlBuilder, vertex: Element, label: VertexLabel): string {
  const none = `null::${builder.typeOf(label.key)}`
  return vertex.labels.includes(label)
    ? vertex.read((own, columns) => (own === label ? columns(label.key) : none))
    : none
}

/** An element's key as text, unique within its label. */
export function keyText(label: Label, columns: Columns): string {
  const key = label.kind === 'vertex' ? [label.key] : label.primaryKey
  return key.length === 1 ? `${columns(key[0])}::text` : `row(${key.map(columns).join()})::text`
}

/** Text that is unique within the graph. */
export function identity(builder: SqlBuilder, element: Element): string {
  return element.read((label, columns) => `(${builder.text(`${label.name}:`)} || ${keyText(label, columns)})`)
}

/** Expressions that together tell an element from the others of its variable. */
export function identifiers(builder: SqlBuilder, element: Element): string[] {
  if (element.labels.length > 1) return [identity(builder, element)]
  const [label] = element.labels
  const key = label.kind === 'vertex' ? [label.key] : (label as EdgeLabel).primaryKey
  return key.map((column) => element.read((_, columns) => columns(column)))
}

export function sameElement(builder: SqlBuilder, a: Element, b: Element): string {
  if (a.labels.length > 1 || b.labels.length > 1 || a.labels[0] !== b.labels[0])
    return `(${identity(builder, a)} = ${identity(builder, b)})`
  return `((${identifiers(builder, a).join()}) = (${identifiers(builder, b).join()}))`
}

/** @param pairs the SQL of each key and its value */
export function jsonObject(pairs: readonly string[]): string {
  const parts: string[] = []
  // A function takes at most 100 arguments.
  for (let i = 0; i === 0 || i < pairs.length; i += 50)
    parts.push(`jsonb_build_object(${pairs.slice(i, i + 50).join()})`)
  return `(${parts.join(' || ')})`
}

export function properties(builder: SqlBuilder, element: Element): string {
  return element.read(({ table }, columns) =>
    jsonObject(table.columns.filter((c) => !c.dropped).map((c) => `${builder.text(c.name)}, ${columns(c)}`)),
  )
}

/** Reads a column that each label picks, if it has one. Columns of different types are read as jsonb. */
export function columnValue(builder: SqlBuilder, element: Element, pick: (label: Label) => Column | undefined): Scalar {
  const found = element.labels.flatMap((label) => pick(label) ?? [])
  if (found.length === 0) return scalar('null', 'null')
  const type = scalarType(builder, found[0].type)
  const alike = (c: Column): boolean =>
    c.type === found[0].type || (['string', 'integer', 'float'].includes(type) && scalarType(builder, c.type) === type)
  const mixed = !found.every(alike)
  const sql = element.read((label, columns) => {
    const column = pick(label)
    if (column === undefined) return `null::${mixed ? 'jsonb' : builder.typeOf(found[0])}`
    return mixed ? `to_jsonb(${columns(column)})` : columns(column)
  })
  if (mixed) return scalar(sql, 'json')
  const { element: item } = typeOf(builder.context, baseType(builder.context, found[0].type))
  return scalar(sql, type, type === 'list' ? scalarType(builder, item) : undefined)
}

/** @param known the graph's labels of the element's kind. A name that none of them has is an error, not NULL. */
export function property(builder: SqlBuilder, element: Element, name: string, known: readonly Label[]): Scalar {
  if (!known.some(({ table }) => columnNamed(table, name)))
    throw new DbError('undefined_column', `no ${element.kind} label of the graph has the property "${name}"`)
  return columnValue(builder, element, ({ table }) => columnNamed(table, name))
}

/** Returns elements and paths as jsonb. */
export function toScalar(builder: SqlBuilder, value: Value): Scalar {
  if (value.kind === 'scalar') return value
  const { labels } = value
  if (isElement(value)) return { ...scalar(properties(builder, value), 'json'), labels }
  if (value.kind === 'edges') return { ...scalar(value.read('edges'), 'list', 'json'), labels }
  const object = `jsonb_build_object('vertices', ${value.read('vertices')}, 'edges', ${value.read('edges')})`
  return { ...scalar(`case when ${value.read('length')} is not null then ${object} end`, 'json'), labels }
}

/** Returns the labels of the elements within any of the values, if there are some. */
export function labelsWithin(values: readonly Value[]): Label[] | undefined {
  const labels = values.flatMap((value) => value.labels ?? [])
  return labels.length === 0 ? undefined : [...new Set(labels)]
}

/** As jsonb an element has no label, so the elements of two tables with the same columns could be taken for equal. */
export function requireDistinguishable(values: readonly Value[]): void {
  const shapes = new Map<string, Label>()
  for (const label of labelsWithin(values) ?? []) {
    const shape = JSON.stringify(label.table.columns.flatMap(({ name, dropped }) => (dropped ? [] : name)).sort())
    const twin = shapes.get(shape)
    if (twin !== undefined)
      throw unsupported(
        `comparing collected or returned elements of "${twin.name}" and "${label.name}", which have the same properties,`,
        'Give the variables one label, or compare their keys.',
      )
    shapes.set(shape, label)
  }
}

export function requireElement(value: Value, use: string): Element {
  if (isElement(value)) return value
  if (value.kind === 'scalar' && ['json', 'null'].includes(value.type))
    throw unsupported(`${use} on a computed value`, 'Only variables that MATCH binds are vertices and edges.')
  throw mismatch(`${use} needs a vertex or an edge`)
}
