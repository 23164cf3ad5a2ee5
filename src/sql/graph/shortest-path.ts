/**
 * `graph_shortest_path()`. It reads the graph through ordinary plans in the caller's snapshot, so privileges and row
 * security apply.
 */
import { DbError, YIELD } from '../../base/index.ts'
import { ParameterTypes, type PlanWay } from '../bind/context.ts'
import { bindSelectNode } from '../bind/select.ts'
import { Account } from '../execute/execution.ts'
import { fieldsOf, makePlan, type Plan } from '../plan/plan.ts'
import { lockedPlan } from '../session/portals/plan-locks.ts'
import { runPlan } from '../session/portals/run-plan.ts'
import type { Session } from '../session/session.ts'
import { arrayOf } from '../types/container/array.ts'
import { textArrayOid, textOid } from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import { type Arc, arcsOf, joinEdge, joinVertex, type Position, reversed } from './compile/expansion.ts'
import { Select, SqlBuilder } from './compile/sql-builder.ts'
import { keyText, property } from './compile/values.ts'
import { type EdgeLabel, type Graph, labelsNamed, type VertexLabel } from './definition.ts'
import { type Expand, fewestHops, leastWeight, type Neighbor, type PathStep, type Steps } from './path-search.ts'
import type { Direction } from './pattern/syntax.ts'

export interface Vertex {
  readonly label: VertexLabel
  readonly key: string
}

interface Edge {
  readonly label: EdgeLabel
  readonly key: string
}

export interface SearchOptions {
  /** Empty for all. */
  readonly edgeLabels: readonly string[]
  readonly direction: string
  readonly weight: string | undefined
  readonly maxHops: number | undefined
}

/** Estimates of what the search keeps, beside the keys. */
const vertexBytes = 200
const edgeBytes = 100

/** The planner does not know a frontier's size, and a scan for each batch would dwarf the index lookups. */
const fullScans: ReadonlySet<PlanWay> = new Set(['seqscan', 'hashjoin', 'mergejoin'])

function invalid(message: string): DbError {
  return new DbError('invalid_parameter_value', message)
}

/** Searches one graph with fixed options. It keeps its plans between searches. */
export class PathFinder {
  readonly #session: Session
  readonly #graph: Graph
  readonly #options: SearchOptions
  readonly #arcs: readonly [forward: Arc[], backward: Arc[]]
  readonly #plans = new Map<Arc | VertexLabel, Plan>()
  #vertices = new Map<VertexLabel, Map<string, Vertex>>()
  #memory: Account

  constructor(session: Session, graph: Graph, options: SearchOptions) {
    const { edgeLabels, direction, weight, maxHops } = options
    if (!['out', 'in', 'both'].includes(direction))
      throw invalid(`direction must be out, in or both, not "${direction}"`)
    if (maxHops !== undefined && maxHops < 0) throw invalid('max_hops must not be negative')
    if (maxHops !== undefined && weight !== undefined)
      throw new DbError('feature_not_supported', 'a weighted shortest path does not support max_hops')
    const labels = labelsNamed(graph.edges, 'edge', edgeLabels)
    this.#session = session
    this.#graph = graph
    this.#options = options
    this.#arcs = [arcsOf(labels, direction as Direction), arcsOf(labels, reversed(direction as Direction))]
    this.#memory = new Account(session)
  }

  *find(
    sourceLabel: string,
    sourceKey: string,
    targetLabel: string,
    targetKey: string,
  ): Steps<PathStep<Vertex, Edge>[]> {
    this.#vertices = new Map(this.#graph.vertices.map((label) => [label, new Map()]))
    this.#memory = new Account(this.#session)
    const source = yield* this.#lookUp(sourceLabel, sourceKey)
    const target = yield* this.#lookUp(targetLabel, targetKey)
    if (source === undefined || target === undefined) return []
    const [forward, backward] = this.#arcs.map(
      (arcs): Expand<Vertex, Edge> =>
        (batch) =>
          this.#expand(arcs, batch),
    )
    const { weight, maxHops = Number.POSITIVE_INFINITY } = this.#options
    if (weight !== undefined) return yield* leastWeight(source, target, forward)
    return yield* fewestHops(source, target, forward, backward, maxHops)
  }

  #vertex(label: VertexLabel, key: string): Vertex {
    const known = this.#vertices.get(label)!
    let vertex = known.get(key)
    if (vertex === undefined) {
      vertex = { label, key }
      known.set(key, vertex)
      this.#memory.grow(vertexBytes + edgeBytes + key.length)
    }
    return vertex
  }

  *#lookUp(name: string, key: string): Steps<Vertex | undefined> {
    const [label] = labelsNamed(this.#graph.vertices, 'vertex', [name])
    const [row] = yield* this.#run(label, [key], (builder, select, at) => [
      joinVertex(builder, select, [label], at).read(keyText),
    ])
    return row && this.#vertex(label, row[1] as string)
  }

  *#expand(arcs: readonly Arc[], batch: readonly Vertex[]): Steps<Neighbor<Vertex, Edge>[][]> {
    const { weight: weightName } = this.#options
    const neighbors = batch.map((): Neighbor<Vertex, Edge>[] => [])
    for (const arc of arcs) {
      const indexes = [...batch.keys()].filter((i) => batch[i].label === arc.near.label)
      if (indexes.length === 0) continue
      const keys = indexes.map((i) => batch[i].key)
      const rows = yield* this.#run(arc, keys, (builder, select, at) => {
        const { edge, far } = joinEdge(builder, select, [arc], at)
        const weight = weightName === undefined ? '1' : property(builder, edge, weightName, this.#graph.edges).sql
        return [
          joinVertex(builder, select, [arc.far.label], far).read(keyText),
          edge.read(keyText),
          `${weight}::float8`,
        ]
      })
      if (weightName !== undefined) this.#memory.grow(edgeBytes * rows.length)
      for (const [ordinal, far, key, weight] of rows as [number, string, string, number | null][]) {
        if (weight === null || !(weight >= 0))
          throw invalid(`edge ${key} of label "${arc.label.name}" has weight ${weight}: weights must be zero or more`)
        neighbors[indexes[ordinal - 1]].push({
          vertex: this.#vertex(arc.far.label, far),
          edge: { label: arc.label, key },
          weight,
        })
      }
    }
    return neighbors
  }

  /** Joins a batch of keys with the tables that `build` adds. Each row starts with its key's ordinal. */
  *#run(
    purpose: Arc | VertexLabel,
    keys: readonly string[],
    build: (builder: SqlBuilder, select: Select, at: Position) => string[],
  ): Steps<readonly (readonly Value[])[]> {
    const session = this.#session
    const make = (): Plan => {
      const given = session.bindContext('', new ParameterTypes([textArrayOid]))
      const context = { ...given, planning: { ...given.planning!, disabled: fullScans } }
      const builder = new SqlBuilder(context)
      const select = new Select(builder)
      const parameter = builder.value({ ParamRef: { number: 1 } })
      select.join(() => `unnest(${parameter}) with ordinality as frontier(key, ordinal)`)
      const list = build(builder, select, (label) => `frontier.key::${builder.typeOf(label.key)}`)
      const node = builder.parse(select.render(['frontier.ordinal::int4', ...list]))
      return makePlan(context, bindSelectNode(context, undefined, node, true), session.tables, session.tableRows)
    }
    const plan = this.#plans.get(purpose) ?? (yield* lockedPlan(session, make))
    this.#plans.set(purpose, plan)
    const { rows } = yield* runPlan(
      session,
      plan,
      fieldsOf(plan.builder.context, plan.query, plan.outputs)!,
      [arrayOf(textOid, keys)],
      false,
    )
    yield YIELD
    return rows
  }
}
