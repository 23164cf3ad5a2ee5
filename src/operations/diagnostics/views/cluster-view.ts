/** What the cluster-wide views share: gathering within a statement, predicate pushdown, and privilege checks. */
import { DbError, getOrInsert } from '../../../base/index.ts'
import { readsAllStats } from '../../../sql/catalog/privileges.ts'
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import { suspendFor } from '../../../sql/execute/awaited.ts'
import { equal } from '../../../sql/plan/paths/key-bounds.ts'
import type { CallContext, CatalogAccess } from '../../../sql/session/contexts.ts'
import { microsTo2000 } from '../../../sql/session/type-context.ts'
import { SqlArray } from '../../../sql/types/container/array.ts'
import type { Value } from '../../../sql/types/type.ts'
import { type Gathered, gather, type Probe } from '../probe.ts'

export const hidden = '<insufficient privilege>'

/** The values that the query allows in a column, or undefined for any. */
export function allowedValues(bounds: readonly ColumnBound[], column: string): readonly Value[] | undefined {
  const value = bounds.find((bound) => bound.column === column && bound.strategy === equal)?.value
  return value === undefined ? undefined : value instanceof SqlArray ? value.items : [value]
}

/** The earliest time that the query allows in the column `at`, in microseconds since 1970. */
export function earliestMicros(bounds: readonly ColumnBound[]): number {
  const lower = bounds.filter((b) => b.column === 'at' && b.strategy >= equal && typeof b.value === 'number')
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, ...lower.map(({ value }) => (value as number) + microsTo2000)))
}

export function timestampOf(wallMicros: number | undefined): number | null {
  return wallMicros ? Math.round(wallMicros) - microsTo2000 : null
}

/** Runs a probe on the nodes that the query asks for, once for each statement, and warns of those that do not respond. */
export function collect<Request, Response>(
  session: CallContext,
  asked: Probe<Request, Response>,
  request: Request,
  bounds: readonly ColumnBound[] = [],
): Gathered<Response>['responses'] {
  const x = session.running!
  const nodes = allowedValues(bounds, 'node_id')?.map(Number)
  const key = request === null && nodes === undefined ? '' : JSON.stringify([request, nodes])
  if (!x.shared.has(asked)) x.shared.set(asked, new Map())
  const gathering: Map<string, { responses?: Gathered<Response>['responses'] }> = x.shared.get(asked)
  const site = getOrInsert(gathering, key, () => ({}))
  if (site.responses !== undefined) return site.responses
  const wanted = (node: number): boolean => nodes?.includes(node) ?? true
  const { responses, missing } = suspendFor(x, site, () => gather(session.database, asked, request, wanted))
  for (const [node, reason] of missing) session.notice(`the result lacks node ${node}: ${reason}`, 'WARNING')
  site.responses = responses
  return responses
}

/** PostgreSQL's rule for the statements of another session. */
export function seesStatementsOf(session: CatalogAccess, role: number): boolean {
  return readsAllStats(session) || session.rights.owns(role)
}

export function requireStats(session: CatalogAccess, view: string): void {
  if (!readsAllStats(session))
    throw new DbError('insufficient_privilege', `permission denied for view ${view}`, {
      hint: 'Use a superuser or a member of pg_monitor or pg_read_all_stats.',
    })
}

export function namesOf(
  { catalog }: CatalogAccess,
  role: number,
  database: number,
): Record<'usename' | 'datname', Value> {
  return { usename: catalog.role(role)?.name ?? null, datname: catalog.database(database)?.name ?? null }
}
