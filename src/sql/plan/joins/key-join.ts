/**
 * A semi-join reads all outer rows. If its subquery has few rows, it is cheaper to start from those: as a list of index keys
 * (list-lookup.ts), or as an inner join with the subquery's distinct rows, which may come first in the join order.
 */
import { knobs } from '../../../base/index.ts'
import { outputsOf } from '../../bind/collation.ts'
import { queryUsesLevel, raise } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Entry, Expr, Var } from '../../query.ts'
import { boolOid } from '../../types/oids.ts'
import { distinctRows } from '../clauses/distinct.ts'
import { querySize } from '../cost/query-size.ts'
import { equalityType } from '../expressions/collation.ts'
import { exprText } from '../expressions/expr-text.ts'
import { acts } from '../expressions/volatility.ts'
import { equatedSides } from '../normalize/operands.ts'
import { built, lookupCost, rowCost } from '../paths/access-path.ts'
import { subqueryKeys } from '../paths/list-lookup.ts'
import { PlanScope, refersOut } from '../scope.ts'
import { leaf, type Problem } from './from-problem.ts'
import { type Condition, condition, containsSublink, queryRels } from './rel.ts'
import type { SemiJoin } from './semi-join.ts'
import { subqueryPaths } from './subquery-paths.ts'

/** Returns the problem in another form, with a cost that precedes its paths; or undefined if it cannot beat `best`. */
export type Alternative = (problem: Problem, best: number) => { problem: Problem; startup: number } | undefined

/** @param join the semi-join that tests the condition, if any */
export function alternative(test: Condition, join: SemiJoin | undefined, lookup: Condition | undefined): Alternative {
  const known = new WeakMap<Problem, ReturnType<Alternative>>()
  return (problem, best) => {
    if (known.has(problem)) return known.get(problem)
    const keys =
      lookup === undefined && knobs.listLookup && !test.scope.builder.disabled('hashjoin')
        ? keyJoin(test, best)
        : undefined
    if (keys === tooCheap) return undefined
    const added = lookup === undefined ? keys : { items: [], conditions: [lookup] }
    const made =
      added === undefined
        ? undefined
        : {
            startup: lookup === undefined ? 0 : (join?.wholeCost() ?? 0),
            problem: {
              items: [...problem.items, ...added.items],
              conditions: [...problem.conditions.filter((c) => c !== test), ...added.conditions],
              semi: problem.semi!.filter((other) => other !== join),
              alternatives: [],
            },
          }
    known.set(problem, made)
    return made
  }
}

const tooCheap = Symbol('too cheap')

function keyJoin(
  { scope, expr }: Condition,
  best: number,
): Pick<Problem, 'items' | 'conditions'> | typeof tooCheap | undefined {
  const keys = expr.kind === 'sublink' && !acts(scope, expr) ? subqueryKeys(expr) : undefined
  if (keys === undefined || keys.left.some(containsSublink) || queryRels(scope, keys.query).size > 0) return undefined
  if (best < 100 * rowCost || best < 4 * lookupCost * querySize(scope, keys.query).rows) return tooCheap
  const query = refersOut(scope, (level) => queryUsesLevel(keys.query, level)) ? raise(keys.query, 1, 1) : keys.query
  const columns = outputsOf(query).map(({ name, expr: { type, typmod } }) => ({ name, type, typmod }))
  const entry: Entry = { kind: 'subquery', query, lateral: false, alias: 'keys', explicitAlias: false, columns }
  const inner = new PlanScope(scope.builder, { ...emptyQuery(), entries: [entry] }, scope, scope.problem)
  const values = columns.map(
    ({ type, typmod }, i): Var => ({ kind: 'var', up: 0, entry: 0, column: i + 1, type, typmod }),
  )
  const equalities = keys.operators.map((operator, i): Expr => {
    const args = [raise(keys.left[i], 1), values[i]]
    return { kind: 'func', func: operatorByOid(operator)?.code ?? 0, operator, args, type: boolOid, typmod: -1 }
  })
  if (equalities.some((equality) => equatedSides(inner, equality).length === 0)) return undefined
  const distinct = () =>
    values.map((v) => ({
      register: inner.register(0, v.column),
      type: equalityType(inner, v),
      text: exprText(inner, v),
    }))
  const item = leaf(inner, 0, (rel) => {
    const paths = subqueryPaths(rel, query, undefined, false)
    return (available, conditions) =>
      paths(available, conditions).map((path) => ({
        ...path,
        cost: path.cost + path.rows * rowCost,
        build: () => distinctRows(scope.builder, built(path), distinct()),
      }))
  })
  return { items: [item], conditions: equalities.map((equality) => condition(inner, equality)) }
}
