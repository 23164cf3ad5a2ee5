/** `lattice_key_routes(statement)`: tells a client which node leads the row that a statement's parameter names. */
import { storageKey } from '../../cluster/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { functionRow } from '../../sql/bind/calls.ts'
import { ParameterTypes } from '../../sql/bind/context.ts'
import { conjuncts } from '../../sql/bind/scope.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import { present } from '../../sql/execute/tables.ts'
import { bare } from '../../sql/plan/paths/key-bounds.ts'
import type { Expr, Query } from '../../sql/query.ts'
import type { ClientSession, WorkerContext } from '../../sql/session/contexts.ts'
import type { Type, Value } from '../../sql/types/type.ts'

const maxStatementLength = 10_000
const maxRanges = 2_000
/** By type oid. */
const integerLimits: Readonly<Record<number, number>> = {
  21: 2 ** 15 - 1,
  23: 2 ** 31 - 1,
  20: Number.MAX_SAFE_INTEGER,
}
const byteKinds: Readonly<Record<number, string>> = { 25: 'text', 1043: 'text', 2950: 'uuid' }

/** Returns JSON (docs/reference/sdks.md), or null if any node serves the statement about as well. */
export function keyRoutes(session: WorkerContext, text: string): string | null {
  const { cluster } = session.database
  if (cluster === undefined || text.length > maxStatementLength) return null
  const { query } = session.statementCache.resolve((session as ClientSession).prepare(text, []))
  const [first] = query?.entries ?? []
  const oid = query?.modify?.relation ?? (first?.kind === 'relation' ? first.relation : 0)
  const table = session.catalog.relation(oid)
  if (table?.relkind !== 'r' || !supports(table, 'rewrite')) return null
  // The boundaries are keys of rows.
  if (table.rowSecurity || !session.rights.mayWith(table, 'r')) return null
  const access = session.tables.access(session.catalog, table)
  const column = access.primary && access.key.columns[0]
  const parameter = column?.descending === false ? keyParameter(session, query!, access.keyColumns[0]) : undefined
  const kind = column && (column.type.oid in integerLimits ? 'integer' : byteKinds[column.type.oid])
  if (parameter === undefined || kind === undefined) return null
  if (kind === 'text' && !Buffer.from(encoded(column!.type, 'aB')).toString().startsWith('aB')) return null

  const prefix = storageKey(table.storage, Uint8Array.of(present))
  const span = { start: prefix, end: storageKey(table.storage, Uint8Array.of(present + 1)) }
  const { router, directory } = cluster.store.host
  if (!router.isComplete) suspendFor(session.running!, keyRoutes, () => directory.refresh([span]))
  const routes = [...router.within(span)].slice(0, maxRanges)
  const nodes = new Map(cluster.nodes().flatMap((node) => (node.liveness === 'alive' ? [[node.nodeId, node]] : [])))
  // Otherwise a few nodes would do all the work of parsing and executing.
  if (2 * new Set(routes.map(({ leader }) => leader)).size <= nodes.size) return null
  const boundOf = (key: Uint8Array): number | string => {
    const bytes = key.subarray(prefix.length)
    return kind === 'integer' ? leastInteger(column!.type, bytes) : Buffer.from(bytes).toString('hex')
  }
  const { end } = routes.at(-1)!.partition
  const hasRest = end !== undefined && Buffer.compare(end, span.end) < 0
  return JSON.stringify({
    parameter,
    kind,
    bounds: [...routes.slice(1).map(({ partition }) => partition.start), ...(hasRest ? [end] : [])].map(boundOf),
    addresses: routes.map(({ leader }) => nodes.get(leader)?.sqlAddress ?? null),
  })
}

/** Returns the number of the parameter that the statement inserts into a column of its first table, or compares it with. */
function keyParameter(
  session: WorkerContext,
  { command, modify, targets, where }: Query,
  column: number,
): number | undefined {
  const numberOf = (e: Expr | undefined): number | undefined => {
    const inner = e && bare(e)
    return inner?.kind === 'param' ? inner.number : undefined
  }
  if (command === 'insert') return numberOf(targets[modify!.columns.indexOf(column)]?.expr)
  const isKey = (e: Expr): boolean => {
    const inner = bare(e)
    return inner.kind === 'var' && inner.up === 0 && inner.entry === (modify?.target ?? 0) && inner.column === column
  }
  const context = session.bindContext('', new ParameterTypes([]))
  const isEquality = (func: number): boolean => /^(int\d+|text|uuid_)eq$/.test(functionRow(context, func)?.name ?? '')
  for (const test of conjuncts(where)) {
    if (test.kind !== 'func' || !isEquality(test.func)) continue
    const number = test.args.some(isKey) ? numberOf(test.args.find((arg) => !isKey(arg))) : undefined
    if (number !== undefined) return number
  }
  return undefined
}

function encoded(type: Type, value: Value): Uint8Array {
  const out = new ByteWriter(16)
  type.encodeKey(value, out)
  return out.copy()
}

/** The least integer whose key is not below the bytes. */
function leastInteger(type: Type, bytes: Uint8Array): number {
  let [low, high] = [-integerLimits[type.oid], integerLimits[type.oid]]
  while (low < high) {
    const middle = Math.min(high - 1, Math.floor(low / 2 + high / 2))
    if (Buffer.compare(encoded(type, middle), bytes) < 0) low = middle + 1
    else high = middle
  }
  return low
}
