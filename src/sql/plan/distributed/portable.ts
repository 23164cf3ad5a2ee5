/**
 * Whether another node computes the same rows for a query, and the query as that node must see it.
 *
 * A portable query reads only tables of the transactional store, and calls only immutable built-in functions. Only one that runs
 * whole may have CTEs, views and row security.
 *
 * The gateway evaluates its parameters and stable expressions, such as `now() - interval '1 day'`, and sends them as
 * values. It does the same with a scalar subquery that is not correlated, which every fragment would otherwise repeat.
 */

import { functionRow } from '../../bind/calls.ts'
import { deriveAll } from '../../bind/collation.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery, queryUsesLevel } from '../../bind/scope.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { isNondeterministic } from '../../catalog/collations.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { Eval } from '../../execute/execution.ts'
import type { Entry, Expr, Query, SubLink } from '../../query.ts'
import { isReadable } from '../../types/container/record.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { lockList } from '../plan.ts'
import { encodeProgram, type Program } from '../program.ts'
import type { PlanScope } from '../scope.ts'
import { isInvariant, isPure } from '../shipped-expressions.ts'
import type { ExpandedQuery } from './expansions.ts'

export type TableEntry = Entry & { kind: 'relation' }

export interface Portable {
  readonly tables: readonly RelationDescriptor[]
  /** The `tableEntries` of the query as it is planned, and of what remains of it in a fragment. */
  readonly planned: readonly TableEntry[]
  readonly entries: readonly TableEntry[]
  /** Compiles the expressions that the gateway evaluates, so call it while planning. */
  encode(): Program
}

/** The entries of tables in a query and its subqueries, in an order that survives serialization. */
export function tableEntries(query: Query, out: TableEntry[] = []): TableEntry[] {
  for (const entry of query.entries) if (entry.kind === 'relation') out.push(entry)
  const visit = (e: Expr): void => {
    if (e.kind === 'sublink') tableEntries(e.query, out)
    forEachChild(e, visit)
  }
  forEachQueryExpr(query, visit)
  forEachSubquery(query, (inner) => tableEntries(inner, out))
  return out
}

export function tablesOf(query: Query, catalog: Catalog): RelationDescriptor[] {
  return lockList(query, catalog).locks.map(({ key }) => catalog.relationOf(Number(key)))
}

/** Whether values of the type keep their meaning on another node, as bytes and as text. */
export function isShippable(type: Type): boolean {
  return isReadable(type) && !'CPX'.includes(type.category) && !/^_?reg|^_record$/.test(type.name)
}

function isPlainTable(table: RelationDescriptor | undefined, isWhole: boolean): boolean {
  if (table === undefined || table.oid < firstUserOid || table.persistence === 't') return false
  if (table.relkind === 'v') return isWhole
  if (table.rowSecurity && !isWhole) return false
  return (table.relkind === 'r' || table.relkind === 'm') && supports(table, 'rewrite')
}

/** Whether it builds JSON from built-in types, and so depends only on the settings for output. */
function buildsJson(scope: PlanScope, e: Expr): boolean {
  if ((e.kind !== 'func' && e.kind !== 'agg') || e.func >= firstUserOid) return false
  const isPlain = ({ type }: Expr): boolean => type < firstUserOid && isShippable(typeOf(scope, type))
  const { name } = functionRow(scope.builder.context, e.func)!
  return /^(to_jsonb?|jsonb?_(agg|object_agg|build_array|build_object))$/.test(name) && e.args.every(isPlain)
}

/** @param isWhole one node runs all of it, with the session's settings for output */
export function portable(scope: PlanScope, query: ExpandedQuery, isWhole = false): Portable | undefined {
  const { context } = scope.builder
  const { catalog } = context.names
  const invariants = new Set<Expr>()
  const isFolding = ({ collation = 0 }: { collation?: number }): boolean => isNondeterministic(catalog, collation)
  // A constant has only the collation of its type.
  const fitsConstant = (e: Expr): boolean =>
    isShippable(typeOf(scope, e.type)) && (e.kind === 'const' || deriveAll(context, scope, [e]).strength === 'default')
  let holds = true
  /** The number of queries around the expression. */
  let depth = 0
  let isEvaluated = false
  const visit = (e: Expr): void => {
    if (!holds) return
    if (isInvariant(context, e) && fitsConstant(e)) {
      if (!isEvaluated) invariants.add(e)
      return
    }
    holds = isPure(context, e) || (isWhole && buildsJson(scope, e))
    if (e.kind === 'collate' && isFolding(e)) holds = false
    if (e.kind === 'sublink') visitSublink(e)
    forEachChild(e, visit)
  }
  const visitSublink = (e: SubLink): void => {
    const wasEvaluated = isEvaluated
    const isCorrelated = Array.from({ length: depth }).some((_, i) => queryUsesLevel(e.query, i + 1))
    isEvaluated ||= !isWhole && e.link === 'scalar' && !isCorrelated && fitsConstant(e)
    if (isEvaluated && !wasEvaluated) invariants.add(e)
    visitQuery(e.query)
    isEvaluated = wasEvaluated
  }
  const visitQuery = (q: Query): void => {
    depth++
    holds &&=
      q.command === 'select' && (isWhole || q.ctes.length === 0) && q.marks.length === 0 && q.rewritten === undefined
    // Fragments exchange rows by their bytes.
    holds &&= !q.entries.some(({ columns }) => columns.some(isFolding))
    // A limit may pick other rows on each node.
    holds &&= isWhole || q === query || (q.limit === undefined && q.offset === undefined && !q.distinct?.length)
    holds &&= q.entries.every((entry) =>
      entry.kind === 'relation'
        ? entry.sample === undefined && isPlainTable(catalog.relation(entry.relation), isWhole)
        : entry.kind === 'subquery'
          ? !isWhole || entry.reader === undefined
          : ['values', 'join', 'result', ...(isWhole ? ['cte'] : [])].includes(entry.kind),
    )
    forEachQueryExpr(q, visit)
    forEachSubquery(q, visitQuery)
    depth--
  }
  visitQuery(query)
  for (const { view, policies } of query.expansions ?? []) {
    if (view !== undefined) visitQuery(view)
    for (const test of policies) visit(test)
  }
  const tables = holds ? tablesOf(query, catalog) : []
  if (!holds || !tables.every((table) => isPlainTable(table, isWhole))) return undefined
  const planned = tableEntries(query)
  const evaluated = new Set([...invariants].flatMap((e) => (e.kind === 'sublink' ? tableEntries(e.query) : [])))
  const entries = planned.filter((entry) => !evaluated.has(entry))
  const values = (): Map<Expr, Eval> => new Map(Array.from(invariants, (e) => [e, compile(scope, e).eval]))
  return { tables, planned, entries, encode: () => encodeProgram(scope, tables, query, values()) }
}
