/**
 * What-if analysis: plans a query against a catalog with a hypothetical index, and compares the optimizer's costs.
 *
 * Source: Chaudhuri and Narasayya, "AutoAdmin 'what-if' index analysis utility" (SIGMOD 1998).
 */
import { type BindContext, ParameterTypes } from '../../sql/bind/context.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import type { Estimate, Operator } from '../../sql/execute/execution.ts'
import { estimateOf } from '../../sql/plan/cost/plan-estimates.ts'
import type { IndexRequest } from '../../sql/plan/index-planner.ts'
import { scanObservers } from '../../sql/plan/paths/access-path.ts'
import { boundsOf, equal, isNullTest, sortsAs } from '../../sql/plan/paths/key-bounds.ts'
import { makePlan } from '../../sql/plan/plan.ts'
import type { Query } from '../../sql/query.ts'
import type { Planning } from '../../sql/session/contexts.ts'
import type { Value } from '../../sql/types/type.ts'

export interface PlannedQuery {
  readonly query: Query
  readonly parameterTypes: readonly number[]
  /** Set if the plan depends on them. */
  readonly values: readonly Value[] | undefined
}

export interface Candidate {
  readonly table: RelationDescriptor
  /** Attribute numbers. */
  readonly columns: readonly number[]
}

export interface CostedCandidate extends Candidate {
  /** The cost without the index, divided by the cost with it. */
  readonly speedup: number
}

const maxColumns = 3
const maxCandidates = 12
const minSpeedup = 2
/** A sequential scan of fewer rows is not the reason that a statement is slow. */
const minTableRows = 1000
const hypotheticalOid = 0x6fff_ffff

/** Equality columns come first, then one range column or the sort key. */
function candidatesOf({ rel, access, conditions, total, order }: IndexRequest): Candidate[] {
  const table = access.descriptor
  if (total < minTableRows || table.persistence === 't' || !supports(table, 'indexes')) return []
  const numbers = table.columns.filter(({ dropped }) => !dropped).map(({ number }) => number)
  const strategies = (column: number): number[] =>
    conditions.flatMap((c) =>
      isNullTest(rel, c, { column }, false) ? [equal] : boundsOf(rel, c, { column }).map((bound) => bound.strategy),
    )
  const equals = numbers.filter((column) => strategies(column).includes(equal))
  const sorts = (column: number): boolean =>
    order?.keys[0] !== undefined && sortsAs(rel, order.scope, order.keys[0].expr, { column })
  const ranges = numbers.filter((c) => !equals.includes(c) && (strategies(c).length > 0 || sorts(c)))
  const lists = [
    ...[...equals, ...ranges].map((column) => [column]),
    equals.slice(0, maxColumns),
    ...ranges.map((column) => [...equals.slice(0, maxColumns - 1), column]),
  ]
  return lists.filter((columns) => columns.length > 0).map((columns) => ({ table, columns }))
}

function withIndex(catalog: Catalog, { table, columns }: Candidate): Catalog {
  const keys = columns.map((column) => {
    const { type, typmod, collation = 0 } = table.columns[column - 1]
    return { column, type, typmod, collation, descending: false, nullsFirst: false, opclass: 0 }
  })
  const flags = { unique: false, nullsNotDistinct: false, primary: false }
  const index: RelationDescriptor = {
    ...table,
    oid: hypotheticalOid,
    name: '<hypothetical>',
    relkind: 'i',
    indexes: [],
    constraints: [],
    index: { table: table.oid, columns: keys, include: [], method: 'btree', ...flags },
  }
  const real = catalog.relationOf(table.oid)
  const indexed = { ...real, indexes: [...real.indexes, hypotheticalOid] }
  return catalog.with([index, indexed].map((d) => ({ kind: 'relation', oid: d.oid, sub: 0, descriptor: d })))
}

function estimate(operator: Operator): Estimate {
  return estimateOf(operator, operator.inputs().map(estimate))
}

function costOf(
  session: Planning,
  planned: PlannedQuery,
  catalog: Catalog,
  observe?: (r: IndexRequest) => void,
): number {
  const parameters = new ParameterTypes(planned.parameterTypes)
  parameters.values = planned.values
  const context: BindContext = { ...session.bindContext('', parameters), names: { ...session.names, catalog } }
  if (observe !== undefined) scanObservers.set(context, observe)
  const { operator, builder } = makePlan(context, planned.query, session.tables, session.tableRows)
  return [operator, ...builder.subplans.map(({ plan }) => plan)].reduce((sum, root) => sum + estimate(root).cost, 0)
}

/** Returns the best index of each table, among those that at least halve the cost. Yields between plans. */
export function* missingIndexes(session: Planning, planned: PlannedQuery): Generator<void, CostedCandidate[], void> {
  const { catalog } = session
  const candidates = new Map<string, Candidate>()
  const before = costOf(session, planned, catalog, (request) => {
    for (const one of candidatesOf(request)) candidates.set(`${one.table.oid} ${one.columns}`, one)
  })
  const best = new Map<number, CostedCandidate>()
  const narrowFirst = [...candidates.values()].sort((a, b) => a.columns.length - b.columns.length)
  for (const candidate of narrowFirst.slice(0, maxCandidates)) {
    yield
    const speedup = before / costOf(session, planned, withIndex(catalog, candidate))
    const known = best.get(candidate.table.oid)
    // A further column must earn its space.
    const margin = known !== undefined && candidate.columns.length > known.columns.length ? 1.2 : 1
    if (speedup >= minSpeedup && speedup > margin * (known?.speedup ?? 0))
      best.set(candidate.table.oid, { ...candidate, speedup })
  }
  return [...best.values()]
}
