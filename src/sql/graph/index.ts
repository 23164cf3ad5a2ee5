/** Property graphs over ordinary tables: registers `graph_query` and the graph functions. */
import { DbError } from '../../base/index.ts'
import { registerTableMacro } from '../bind/table-macro.ts'
import { schemaName } from '../catalog/names.ts'
import { requireFinalRun, requireRealRun } from '../execute/speculation.ts'
import { complete } from '../execute/user-calls.ts'
import type { FunctionMaker } from '../functions/function.ts'
import { registerCode, registerSetCode } from '../functions/registry.ts'
import type { Session } from '../session/session.ts'
import { sessionOf } from '../session/session-lookup.ts'
import type { SqlArray } from '../types/container/array.ts'
import { SqlRecord } from '../types/container/record.ts'
import { formatJsonb, type Jsonb } from '../types/json/jsonb.ts'
import { float8Oid, int4Oid, textOid } from '../types/oids.ts'
import type { TypeContext, Value } from '../types/type.ts'
import { createGraph } from './declare.ts'
import { type Graph, readGraph } from './definition.ts'
import { expandGraphQuery } from './graph-query.ts'
import type { Steps } from './path-search.ts'
import { PathFinder, type SearchOptions } from './shortest-path.ts'

/** The default of `max_hops`. */
const unlimitedHops = 2 ** 31 - 1

function graphOf({ catalog }: Session, view: number): Graph {
  return readGraph(catalog, catalog.relationOf(view))
}

function records(context: TypeContext, oids: readonly number[], rows: readonly Value[][]): Value {
  const types = oids.map((oid) => context.types.type(oid))
  return rows.map((row) => new SqlRecord(types, row)) as Value
}

const create: FunctionMaker = (site, context) => (name: string | null, definition: Jsonb | null) => {
  if (name === null || definition === null)
    throw new DbError('null_value_not_allowed', 'a graph needs a name and a definition')
  const session = sessionOf(context)
  requireFinalRun(session.tx)
  return complete(session.running!, site, () => createGraph(session, name, JSON.parse(formatJsonb(definition))))
}

const listLabels: FunctionMaker = (_, context) => (view: number) => {
  const session = sessionOf(context)
  const { vertices, edges } = graphOf(session, view)
  const rows = [...vertices, ...edges].map((label) => [
    label.name,
    label.kind,
    schemaName(session.names, label.table.schema),
    label.table.name,
    ...(label.kind === 'vertex'
      ? [label.key.name, null, null, null, null]
      : [null, label.source.label.name, label.source.column.name, label.target.label.name, label.target.column.name]),
  ])
  return records(context, Array(9).fill(textOid), rows)
}

const shortestPath: FunctionMaker = (site, context) => {
  const cache = {}
  function* search(session: Session, args: readonly Value[]): Steps<Value> {
    const [view, ...ends] = args.slice(0, 5) as [number, string, string, string, string]
    if (view === null || ends.some((end) => end === null)) return records(context, [], [])
    const [labels, direction, weight, maxHops] = args.slice(5) as [SqlArray?, string?, string?, number?]
    const options: SearchOptions = {
      edgeLabels: labels?.items.map(String) ?? [],
      direction: direction ?? 'out',
      weight: weight || undefined,
      maxHops: maxHops === unlimitedHops ? undefined : (maxHops ?? undefined),
    }
    const { shared } = session.running!
    const key = JSON.stringify([view, options])
    if (shared.get(cache)?.key !== key)
      shared.set(cache, { key, finder: new PathFinder(session, graphOf(session, view), options) })
    const steps = yield* (shared.get(cache).finder as PathFinder).find(...ends)
    const rows = steps.map(({ vertex, edge, cost }, i) => [
      i,
      vertex.label.name,
      vertex.key,
      edge?.label.name ?? null,
      edge?.key ?? null,
      cost,
    ])
    return records(context, [int4Oid, textOid, textOid, textOid, textOid, float8Oid], rows)
  }
  return (...args: Value[]) => {
    const session = sessionOf(context)
    requireRealRun(session.running!)
    return complete(session.running!, site, () => search(session, args.slice(0, site.argTypes.length)))
  }
}

export function registerGraphs(): void {
  registerTableMacro('graph_query', expandGraphQuery)
  registerCode('lattice_create_graph', create)
  registerSetCode('lattice_graph_labels', listLabels)
  registerSetCode('graph_shortest_path', shortestPath)
}
