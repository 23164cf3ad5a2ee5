/** `lattice_create_graph(name, definition)`: creates a graph's view and its missing traversal indexes, as the caller. */
import type { RangeVar } from '@pgsql/types'
import { DbError, type Step } from '../../base/index.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { creationSchema, findRelation, requireRelation, schemaName } from '../../sql/catalog/names.ts'
import { quoteIdentifier } from '../../sql/functions/string/quote.ts'
import type { CatalogAccess, StatementContext } from '../../sql/session/contexts.ts'
import { columnNamed, invalidGraph, primaryKeyOf, readGraph } from './definition.ts'

type Fields = Readonly<Record<string, unknown>>

const maxLabels = 100

/** Splits `name` or `schema.name`. Both parts are taken as they stand in the catalog, without case folding. */
export function splitQualifiedName(text: string): RangeVar & { relname: string } {
  const dot = text.indexOf('.')
  return { schemaname: dot < 0 ? undefined : text.slice(0, dot), relname: text.slice(dot + 1) }
}

function fieldsOf(value: unknown, path: string, allowed?: readonly string[]): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalidGraph(`${path} must be an object`)
  const unknown = allowed && Object.keys(value).find((name) => !allowed.includes(name))
  if (unknown !== undefined)
    throw invalidGraph(`${path} has the unknown field "${unknown}"`, `Its fields are ${allowed!.join(', ')}.`)
  return value as Fields
}

function textOf(value: unknown, path: string): string {
  if (typeof value !== 'string') throw invalidGraph(`${path} must be a string`)
  return value
}

function columnOf(table: RelationDescriptor, value: unknown, path: string): Column {
  const column = columnNamed(table, textOf(value, path))
  if (column === undefined)
    throw new DbError('undefined_column', `${path}: table "${table.name}" has no column "${value}"`)
  return column
}

function sqlName(session: CatalogAccess, { schema, name }: RelationDescriptor): string {
  return `${quoteIdentifier(schemaName(session.names, schema))}.${quoteIdentifier(name)}`
}

/** Returns the FROM list of the graph's view, and its select list by label. */
function viewParts(session: CatalogAccess, definition: unknown): { from: string[]; list: Map<string, string> } {
  const { vertices, edges = {} } = fieldsOf(definition, 'the graph definition', ['vertices', 'edges'])
  const from: string[] = []
  const list = new Map<string, string>()
  const keys = new Map<unknown, string>()
  const addTable = (label: string, name: unknown, path: string): [RelationDescriptor, (column: Column) => string] => {
    if (label === '' || Buffer.byteLength(label) > 63) throw invalidGraph(`${path}: a label must have 1 to 63 bytes`)
    if (list.has(label)) throw invalidGraph(`${path}: a vertex label has the same name`)
    if (from.length === maxLabels)
      throw new DbError('program_limit_exceeded', `a graph has at most ${maxLabels} labels`)
    const { schemaname, relname } = splitQualifiedName(textOf(name, `${path}.table`))
    const table = requireRelation(session.names, schemaname, relname)
    const alias = `t${from.length + 1}`
    from.push(`${sqlName(session, table)} ${alias}`)
    return [table, (column) => `${alias}.${quoteIdentifier(column.name)}`]
  }
  for (const [label, value] of Object.entries(fieldsOf(vertices, 'vertices'))) {
    const path = `vertices.${label}`
    const fields = fieldsOf(value, path, ['table', 'key'])
    const [table, sqlOf] = addTable(label, fields.table, path)
    const key = fields.key === undefined ? primaryKeyOf(table) : [columnOf(table, fields.key, `${path}.key`)]
    if (key.length !== 1)
      throw invalidGraph(`${path} needs a key`, 'Name a unique column, or add a primary key of one column.')
    keys.set(label, sqlOf(key[0]))
    list.set(label, sqlOf(key[0]))
  }
  if (keys.size === 0) throw invalidGraph('a graph needs at least one vertex label')
  for (const [label, value] of Object.entries(fieldsOf(edges, 'edges'))) {
    const fields = fieldsOf(value, `edges.${label}`, ['table', 'source', 'target'])
    const [table, sqlOf] = addTable(label, fields.table, `edges.${label}`)
    const ends = ['source', 'target'].map((end) => {
      const path = `edges.${label}.${end}`
      const { label: vertex, column } = fieldsOf(fields[end], path, ['label', 'column'])
      if (!keys.has(vertex)) throw invalidGraph(`${path}.label must be one of the vertex labels`)
      return `${sqlOf(columnOf(table, column, `${path}.column`))} = ${keys.get(vertex)}`
    })
    list.set(label, ends.join(' and '))
  }
  return { from, list }
}

function isIndexed(session: CatalogAccess, table: RelationDescriptor, { number }: Column): boolean {
  if (primaryKeyOf(table)[0].number === number) return true
  return session.catalog.relationOf(table.oid).indexes.some((oid) => {
    const { method, predicate, columns } = session.catalog.relationOf(oid).index!
    return method === 'btree' && predicate === undefined && columns[0].column === number
  })
}

export function* createGraph(
  session: StatementContext,
  name: string,
  definition: unknown,
): Generator<Step, null, void> {
  const run = (sql: string): Generator<Step, void, void> => session.procedures.block(`begin ${sql}; end`)
  const { schemaname = creationSchema(session.names).name, relname } = splitQualifiedName(name)
  const { from, list } = viewParts(session, definition)
  const view = `${quoteIdentifier(schemaname)}.${quoteIdentifier(relname)}`
  const existing = findRelation(session.names, schemaname, relname)
  if (existing !== undefined) readGraph(session.catalog, existing)
  // A view that only gains columns keeps its OID, and with it the views that traverse the graph.
  const kept = existing?.columns.map((column) => column.name) ?? []
  if (!kept.every((label) => list.has(label))) yield* run(`drop view ${view}`)
  const labels = [...new Set([...kept, ...list.keys()])].filter((label) => list.has(label))
  const targets = labels.map((label) => `${list.get(label)} as ${quoteIdentifier(label)}`)
  yield* run(`create or replace view ${view} as select ${targets.join(', ')} from ${from.join(', ')} where false`)
  const { edges } = readGraph(session.catalog, requireRelation(session.names, schemaname, relname))
  for (const { table, source, target } of edges)
    for (const [near, far] of [
      [source.column, target.column],
      [target.column, source.column],
    ])
      if (!isIndexed(session, table, near))
        yield* run(
          `create index on ${sqlName(session, table)} (${quoteIdentifier(near.name)}, ${quoteIdentifier(far.name)})`,
        )
  return null
}
