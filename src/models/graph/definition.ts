/**
 * A property graph's definition. It is stored as an empty view, so renames, dependencies and pg_dump need no special case:
 *
 *   CREATE VIEW social AS
 *   SELECT p.id AS "Person",                            -- a vertex label: its table's key
 *          k.src = p.id AND k.dst = p.id AS "KNOWS"     -- an edge label: its source, then its target
 *   FROM person p, knows k WHERE false
 */
import { DbError } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { operatorByOid } from '../../sql/functions/registry.ts'
import type { Expr, Query } from '../../sql/query.ts'

interface LabelledTable {
  readonly name: string
  readonly table: RelationDescriptor
}

export interface VertexLabel extends LabelledTable {
  readonly kind: 'vertex'
  readonly key: Column
}

export interface Endpoint {
  /** The edge table's column that holds the vertex's key. */
  readonly column: Column
  readonly label: VertexLabel
}

export interface EdgeLabel extends LabelledTable {
  readonly kind: 'edge'
  readonly primaryKey: readonly Column[]
  readonly source: Endpoint
  readonly target: Endpoint
}

export type Label = VertexLabel | EdgeLabel

export interface Graph {
  readonly view: RelationDescriptor
  readonly vertices: readonly VertexLabel[]
  readonly edges: readonly EdgeLabel[]
}

interface TableColumn {
  readonly entry: number
  readonly table: RelationDescriptor
  readonly column: Column
}

export function invalidGraph(message: string, hint?: string): DbError {
  return new DbError('invalid_object_definition', message, { hint })
}

export function primaryKeyOf(table: RelationDescriptor): Column[] {
  const numbers = table.constraints.find(({ type }) => type === 'p')?.columns ?? []
  return numbers.map((number) => table.columns.find((column) => column.number === number)!)
}

export function columnNamed(table: RelationDescriptor, name: string): Column | undefined {
  return table.columns.find((column) => !column.dropped && column.name === name)
}

/** Returns the named labels, or all of them for no names. Raises undefined_object. */
export function labelsNamed<L extends Label>(all: readonly L[], kind: L['kind'], names: readonly string[]): L[] {
  const missing = names.find((name) => !all.some((label) => label.name === name))
  if (missing === undefined && all.length > 0)
    return all.filter(({ name }) => names.length === 0 || names.includes(name))
  const hint = all.length === 0 ? undefined : `The ${kind} labels are ${all.map(({ name }) => name).join(', ')}.`
  throw new DbError('undefined_object', `the graph has no ${kind} label${missing ? ` "${missing}"` : ''}`, { hint })
}

/** Raises wrong_object_type for a relation that is not a graph, and invalid_object_definition for a missing key. */
export function readGraph(catalog: Catalog, view: RelationDescriptor): Graph {
  const notGraph = (): never => {
    throw new DbError('wrong_object_type', `"${view.name}" is not a graph`, {
      hint: 'Declare a graph with lattice_create_graph().',
    })
  }
  const query: Query = view.view ?? notGraph()
  if (query.where?.kind !== 'const' || !query.where.text?.startsWith('f')) notGraph()
  const columnOf = (expr: Expr): TableColumn => {
    if (expr.kind === 'relabel') return columnOf(expr.arg)
    if (expr.kind === 'func' && expr.form !== undefined) return columnOf(expr.args[0])
    if (expr.kind !== 'var') return notGraph()
    const entry = query.entries[expr.entry]
    const table = (entry.kind === 'relation' && catalog.relation(entry.relation)) || notGraph()
    return { entry: expr.entry, table, column: table.columns[expr.column - 1] ?? notGraph() }
  }
  const targets = query.targets.map(({ expr }, i) => ({ expr, name: view.columns[i]?.name ?? notGraph() }))
  const vertices = new Map<number, VertexLabel>()
  for (const { expr, name } of targets.filter((target) => target.expr.kind !== 'and')) {
    const { entry, table, column } = columnOf(expr)
    if (vertices.has(entry)) notGraph()
    requireUnique(name, table, column)
    vertices.set(entry, { kind: 'vertex', name, table, key: column })
  }
  const endpointOf = (expr: Expr): Endpoint & TableColumn => {
    if (expr.kind !== 'func' || operatorByOid(expr.operator ?? 0)?.name !== '=') return notGraph()
    const [own, key] = expr.args.map(columnOf)
    const label = vertices.get(key.entry)
    return label?.key === key.column ? { ...own, label } : notGraph()
  }
  const edges = targets.flatMap(({ expr, name }): EdgeLabel[] => {
    if (expr.kind !== 'and') return []
    const [source, target] = expr.args.map(endpointOf)
    if (expr.args.length !== 2 || source.entry !== target.entry) notGraph()
    const primaryKey = primaryKeyOf(source.table)
    if (primaryKey.length === 0)
      throw invalidGraph(`the table of edge label "${name}" has no primary key`, 'Add one: it identifies an edge.')
    return [{ kind: 'edge', name, table: source.table, primaryKey, source, target }]
  })
  return { view, vertices: [...vertices.values()], edges }
}

function requireUnique(label: string, table: RelationDescriptor, key: Column): void {
  const unique = table.constraints.some(
    ({ type, columns }) => (type === 'p' || type === 'u') && columns.length === 1 && columns[0] === key.number,
  )
  if (unique && key.notNull) return
  throw invalidGraph(
    `key "${key.name}" does not identify the vertices of label "${label}"`,
    'Make the column a primary key, or UNIQUE and NOT NULL.',
  )
}
