/** The queries that a continuous view of a time-series table may have: those whose buckets can be recomputed one by one. */
import { DbError } from '../../base/index.ts'
import { functionRow } from '../../sql/bind/calls.ts'
import { forEachChild, forEachQueryExpr, sameExpr, usesLevel } from '../../sql/bind/scope.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import { contextOf } from '../../sql/ddl/context.ts'
import type { Expr, Func, Query } from '../../sql/query.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { parseBool } from '../../sql/types/bool.ts'

/** The overloads of time_bucket for timestamps. */
const [firstBucketOid, lastBucketOid] = [14400, 14407]

/** The CTE in which a dump holds a view's final buckets (view-history.ts). */
export const historyName = /^lattice_history (-?\d{1,16})$/

export function isContinuousAggregate(relation: Pick<RelationDescriptor, 'relkind' | 'options'>): boolean {
  return relation.relkind === 'm' && optionOf(relation, 'time_column') !== undefined
}

export function sourceOf(catalog: Catalog, view: RelationDescriptor): RelationDescriptor {
  return catalog.relationOf((view.view!.entries[0] as { relation: number }).relation)
}

export function viewsOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  return catalog
    .mentioning('relation', table.oid)
    .filter((view) => isContinuousAggregate(view) && sourceOf(catalog, view).oid === table.oid)
}

export function bucketOf(view: RelationDescriptor): Func {
  return view.view!.targets.filter(({ junk }) => !junk)[view.timeSeries!.column - 1].expr as Func
}

function unsupported(feature: string): DbError {
  return new DbError('feature_not_supported', `a continuous view of a time-series table cannot have ${feature}`, {
    hint: 'Aggregate one table by time_bucket() of its time column, and do the rest in a query over the view.',
  })
}

function unsupportedClause(query: Query): string | undefined {
  if (query.ctes.some(({ name }, i) => i > 0 || !historyName.test(name))) return 'WITH'
  if (query.entries.length !== 1) return 'a join'
  if (query.entries[0].kind === 'relation' && query.entries[0].sample !== undefined) return 'TABLESAMPLE'
  if (query.windows.length > 0) return 'a window function'
  if (query.distinct !== undefined) return 'DISTINCT'
  if (query.limit ?? query.offset) return 'LIMIT or OFFSET'
  if (query.groupingSets !== undefined) return 'grouping sets'
  if (query.marks.length > 0) return 'a locking clause'
  return query.hasSrf ? 'a set-returning function' : undefined
}

function requireImmutable(session: DdlContext, expr: Expr): void {
  if (expr.kind === 'sublink') throw unsupported('a subquery')
  if (expr.kind === 'sqlvalue') throw unsupported(`${expr.name}, which is not immutable`)
  const called = 'func' in expr ? functionRow(contextOf(session), expr.func) : undefined
  if (called !== undefined && called.volatility !== 'i') throw unsupported(`${called.name}(), which is not immutable`)
  forEachChild(expr, (child) => requireImmutable(session, child))
}

/** Adds `time_column` to the options of a continuous view of a time-series table. That selects the view's table method. */
export function viewOptions(
  session: DdlContext,
  query: Query,
  names: readonly string[],
  options: readonly string[],
): readonly string[] {
  const given = optionOf({ options }, 'time_column')
  const source = query.entries
    .map((entry) => (entry.kind === 'relation' ? session.catalog.relation(entry.relation)?.timeSeries : undefined))
    .find((found) => found !== undefined)
  if (source === undefined || !parseBool(optionOf({ options }, 'continuous') ?? 'false')) {
    if (given === undefined) return options
    throw new DbError('feature_not_supported', 'only a continuous view of a time-series table has a time_column')
  }
  const clause = unsupportedClause(query)
  if (clause !== undefined) throw unsupported(clause)
  forEachQueryExpr(query, (expr) => requireImmutable(session, expr))
  const isBucket = (expr: Expr): boolean =>
    expr.kind === 'func' &&
    expr.func >= firstBucketOid &&
    expr.func <= lastBucketOid &&
    expr.args.every((arg, i) => (i === 1 ? arg.kind === 'var' && arg.column === source.column : !usesLevel(arg, 0))) &&
    query.groupBy.some((key) => sameExpr(key, expr))
  const outputs = query.targets.filter(({ junk }) => !junk)
  const name = names.find((one, i) => isBucket(outputs[i].expr) && (given === undefined || given === one))
  if (name === undefined)
    throw new DbError('invalid_object_definition', 'a continuous view of a time-series table needs a time bucket', {
      hint: 'Select time_bucket(WIDTH, TIME_COLUMN) with a constant width, and group by it.',
    })
  return given === undefined ? [...options, `time_column=${name}`] : options
}
