/** `db.graph(name)`: a property graph over ordinary tables. Each change is one statement. See docs/reference/graphs.md. */
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import type { AnyRow, Queryable, QueryOptions } from '../client.ts'
import { checkOptions } from '../options.ts'
import { bytesAsText, formatValue, quoteIdentifier } from '../values/values.ts'
import { quoteLiteral } from './model-table.ts'

export type VertexKey = string | number | bigint
export type VertexId = readonly [label: string, key: VertexKey]

export interface GraphEndpoint {
  readonly label: string
  /** The edge table's column that holds the vertex's key. */
  readonly column: string
}

export interface GraphDefinition {
  /** By label. `key` defaults to the table's primary key. */
  readonly vertices: Readonly<Record<string, { readonly table: string; readonly key?: string }>>
  readonly edges?: Readonly<
    Record<string, { readonly table: string; readonly source: GraphEndpoint; readonly target: GraphEndpoint }>
  >
}

export interface TraversalOptions extends Pick<QueryOptions, 'signal'> {
  /** The edge labels to follow. Default: all. */
  readonly edges?: readonly string[]
  /** Default: 'out'. */
  readonly direction?: 'out' | 'in' | 'both'
  /** Default: 1 for `traverse`, and no limit for `shortestPath`. */
  readonly maxHops?: number
}

export interface ReachedVertex<Properties = AnyRow> {
  readonly label: string
  readonly properties: Properties
  readonly hops: number
}

export interface GraphPath {
  /** The total weight, or the number of edges. */
  readonly cost: number
  /** Keys are in their text form. */
  readonly vertices: { readonly label: string; readonly key: string }[]
  readonly edges: { readonly label: string; readonly key: string }[]
}

/** A row of lattice_graph_labels(). */
type LabelRow = Record<
  | 'label'
  | 'kind'
  | 'table_schema'
  | 'table_name'
  | 'key_column'
  | 'key_type'
  | `${'source' | 'target'}_${'label' | 'column'}`,
  string
>

const tableOf = (row: LabelRow): string => `${quoteIdentifier(row.table_schema)}.${quoteIdentifier(row.table_name)}`

function keyText(key: unknown): string | null {
  const formatted = formatValue(key, 0)
  return formatted instanceof Uint8Array ? bytesAsText(formatted) : formatted
}

/** Numbers, booleans, their arrays and objects keep their type. Other values take the type that their use implies. */
function castOf(value: unknown): string {
  if (Array.isArray(value)) {
    const casts = value.filter((item) => item !== null).map(castOf)
    const cast = casts.includes('::float8') ? '::float8' : casts[0]
    return cast?.endsWith('8') || cast === '::bool' ? `${cast}[]` : ''
  }
  if (isPlainObject(value)) return '::jsonb'
  if (typeof value === 'bigint' || (Number.isInteger(value) && Math.abs(value as number) < 2 ** 63)) return '::int8'
  if (typeof value === 'number') return '::float8'
  return typeof value === 'boolean' ? '::bool' : ''
}

export class Graph {
  readonly #db: Queryable
  readonly #name: string
  /** The name as regclass reads it. */
  readonly #relation: string

  constructor(db: Queryable, name: string) {
    const dot = name.indexOf('.')
    this.#db = db
    this.#name = name
    this.#relation = (dot < 0 ? [name] : [name.slice(0, dot), name.slice(dot + 1)]).map(quoteIdentifier).join('.')
  }

  /**
   * Declares the graph over existing tables, or replaces its declaration, and creates missing traversal indexes.
   *
   *   await graph.define({ vertices: { Person: { table: 'person' } } })
   */
  async define(definition: GraphDefinition): Promise<void> {
    await this.#db.query('select pg_catalog.lattice_create_graph($1, $2)', [this.#name, definition])
  }

  /** Drops the declaration. The tables and their indexes stay. */
  async drop(): Promise<void> {
    await this.#labels()
    await this.#db.query(`drop view ${this.#relation}`)
  }

  /**
   * Inserts a vertex and returns its row.
   *
   *   await graph.addVertex('Person', { id: 1, name: 'Ada' })
   */
  async addVertex<Row = AnyRow>(label: string, properties: Partial<Row>): Promise<Row> {
    return this.#insert(find(await this.#labels(), 'vertex', label), Object.entries(properties))
  }

  /**
   * Inserts an edge between two existing vertices and returns its row.
   *
   *   await graph.addEdge('KNOWS', 1, 2, { since: 2020 })
   */
  async addEdge<Row = AnyRow>(
    label: string,
    source: VertexKey,
    target: VertexKey,
    properties: Partial<Row> = {},
  ): Promise<Row> {
    const labels = await this.#labels()
    const edge = find(labels, 'edge', label)
    const ends = [edge.source_label, edge.target_label].map((name) => find(labels, 'vertex', name))
    const tests = ends.map(
      (end, i) => `exists (select from ${tableOf(end)} where ${quoteIdentifier(end.key_column)} = $${i + 1})`,
    )
    const { rows } = await this.#db.query<boolean[]>(`select ${tests.join(', ')}`, [source, target], { arrays: true })
    const missing = rows[0].indexOf(false)
    if (missing >= 0)
      throw new DbError(
        'foreign_key_violation',
        `there is no "${ends[missing].label}" vertex with the key ${[source, target][missing]}`,
        { hint: 'Add the vertex first.' },
      )
    return this.#insert(edge, [
      [edge.source_column, source],
      [edge.target_column, target],
      ...Object.entries(properties),
    ])
  }

  /**
   * Deletes a vertex and its edges. Returns whether it existed.
   *
   *   await graph.removeVertex('Person', 1)
   */
  async removeVertex(label: string, key: VertexKey): Promise<boolean> {
    const labels = await this.#labels()
    const vertex = find(labels, 'vertex', label)
    const keyColumn = quoteIdentifier(vertex.key_column)
    const steps = [`removed as (delete from ${tableOf(vertex)} where ${keyColumn} = $1 returning ${keyColumn})`]
    for (const edge of labels) {
      const ends = (['source', 'target'] as const).filter((end) => edge[`${end}_label`] === label)
      // A label whose edges are a foreign key of the vertex's own table is removed with the row.
      if (ends.length === 0 || labels.some((other) => other.kind === 'vertex' && tableOf(other) === tableOf(edge)))
        continue
      const touches = ends.map((end) => `${quoteIdentifier(edge[`${end}_column`])} = (select * from removed)`)
      steps.push(`edges${steps.length} as (delete from ${tableOf(edge)} where ${touches.join(' or ')})`)
    }
    return (await this.#db.query(`with ${steps.join(', ')} select from removed`, [key])).rowCount > 0
  }

  /**
   * Deletes the edges of a label from one vertex to another. Returns their number.
   *
   *   await graph.removeEdge('KNOWS', 1, 2)
   */
  async removeEdge(label: string, source: VertexKey, target: VertexKey): Promise<number> {
    const labels = await this.#labels()
    const edge = find(labels, 'edge', label)
    if (labels.some((other) => other.kind === 'vertex' && tableOf(other) === tableOf(edge)))
      throw new DbError('feature_not_supported', `edges of label "${label}" are rows of a vertex table`, {
        hint: 'Update the column with SQL.',
      })
    const where = `${quoteIdentifier(edge.source_column)} = $1 and ${quoteIdentifier(edge.target_column)} = $2`
    return (await this.#db.query(`delete from ${tableOf(edge)} where ${where}`, [source, target])).rowCount
  }

  /**
   * Runs a pattern query.
   *
   *   await graph.query<{ name: string }>('MATCH (:Person {id: $id})-[:KNOWS]->(b) RETURN b.name AS name', { id: 1 })
   */
  async query<Row = AnyRow>(
    text: string,
    parameters: Readonly<Record<string, unknown>> = {},
    options?: QueryOptions,
  ): Promise<Row[]> {
    const entries = Object.entries(parameters)
    const named = entries.map(([name, value], i) => `${quoteIdentifier(name)} => $${i + 1}${castOf(value)}`)
    const sql = `select * from pg_catalog.graph_query(${[quoteLiteral(this.#name), quoteLiteral(text), ...named].join(', ')})`
    return (
      await this.#db.query<Row>(
        sql,
        entries.map(([, value]) => value),
        options,
      )
    ).rows
  }

  /**
   * Returns the other vertices within `maxHops` edges, each once and nearest first.
   *
   *   await graph.traverse(['Person', 1], { edges: ['KNOWS'], maxHops: 2 })
   */
  async traverse<Properties = AnyRow>(
    [label, key]: VertexId,
    options: TraversalOptions = {},
  ): Promise<ReachedVertex<Properties>[]> {
    checkOptions(options, ['edges', 'direction', 'maxHops', 'signal'], 'traversal')
    const { edges, direction, maxHops = 1, signal } = options
    const vertices = (await this.#labels()).filter(({ kind }) => kind === 'vertex')
    const branches = vertices.map((row, i) => {
      const found = `(case when r.label = $${i + 7} then r.key end)::${row.key_type}`
      return `select r.label, to_jsonb(v.*) as properties, r.hops
        from reached r join ${tableOf(row)} v on v.${quoteIdentifier(row.key_column)} = ${found}`
    })
    const text = `with reached as materialized (
      select * from pg_catalog.graph_reachable($1::text::regclass, $2, $3, $4, $5, 0, $6) where hops > 0)
      ${branches.join(' union all ')} order by hops`
    const values = [this.#relation, label, keyText(key), edges, direction, maxHops, ...vertices.map((row) => row.label)]
    return (await this.#db.query<ReachedVertex<Properties>>(text, values, { signal })).rows
  }

  /**
   * Returns a path with the fewest edges, or with the least sum of the edge property `weight`. Undefined if there is none.
   *
   *   await graph.shortestPath(['City', 'Oslo'], ['City', 'Rome'], { edges: ['ROAD'], weight: 'km' })
   */
  async shortestPath(
    source: VertexId,
    target: VertexId,
    options: TraversalOptions & { readonly weight?: string } = {},
  ): Promise<GraphPath | undefined> {
    checkOptions(options, ['edges', 'direction', 'maxHops', 'weight', 'signal'], 'path')
    const { edges, direction, weight, maxHops, signal } = options
    const { rows } = await this.#db.query(
      'select * from pg_catalog.graph_shortest_path($1::text::regclass, $2, $3, $4, $5, $6, $7, $8, $9)',
      [this.#relation, ...[...source, ...target].map(keyText), edges, direction, weight, maxHops],
      { signal },
    )
    if (rows.length === 0) return undefined
    return {
      cost: rows.at(-1)!.cost,
      vertices: rows.map(({ label, key }) => ({ label, key })),
      edges: rows.slice(1).map((row) => ({ label: row.edge_label, key: row.edge_key })),
    }
  }

  async #labels(): Promise<LabelRow[]> {
    const sql = 'select * from pg_catalog.lattice_graph_labels($1::text::regclass)'
    return (await this.#db.query<LabelRow>(sql, [this.#relation])).rows
  }

  async #insert<Row>(label: LabelRow, entries: readonly (readonly [string, unknown])[]): Promise<Row> {
    const given = entries.filter(([, value]) => value !== undefined)
    const columns = given.map(([name]) => quoteIdentifier(name)).join(', ')
    const source =
      given.length === 0 ? 'default values' : `(${columns}) values (${given.map((_, i) => `$${i + 1}`).join(', ')})`
    const values = given.map(([, value]) => value)
    return (await this.#db.query<Row>(`insert into ${tableOf(label)} ${source} returning *`, values)).rows[0]
  }
}

function find(labels: readonly LabelRow[], kind: 'vertex' | 'edge', name: string): LabelRow {
  const found = labels.find((row) => row.kind === kind && row.label === name)
  if (found === undefined) throw new DbError('undefined_object', `the graph has no ${kind} label "${name}"`)
  return found
}
