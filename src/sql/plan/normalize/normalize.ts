/**
 * Normalization: small rules rewrite a bound query until none applies, so that its plan does not depend on its spelling.
 * CockroachDB's optimizer is the model. Each query level is normalized when the planner enters it, and keeps the numbers of its
 * entries.
 *
 * No rule here moves an expression into another query level, so none crosses a security barrier. Filters and orders enter
 * subqueries while paths are costed (push-down.ts).
 */
import type { FromNode, Query } from '../../query.ts'
import type { PlanScope } from '../scope.ts'
import {
  dropDependentGroupKeys,
  dropUnusedWindows,
  moveHavingToWhere,
  simplifyPartitionKeys,
  simplifySortKeys,
} from './clauses.ts'
import { normalCondition } from './conditions.ts'
import { minMaxByOrder } from './min-max.ts'
import { reduceOuterJoins, removeUnusedJoins } from './outer-joins.ts'
import { type Rule, rewrite } from './rule.ts'
import { inlineTableFunctions } from './table-functions.ts'

export const queryRules: readonly Rule<Query>[] = [
  normalizeConditions,
  inlineTableFunctions,
  moveHavingToWhere,
  dropDependentGroupKeys,
  dropUnusedWindows,
  reduceOuterJoins,
  removeUnusedJoins,
  simplifyPartitionKeys,
  simplifySortKeys,
  minMaxByOrder,
]

/** Replaces the scope's query by its normal form. */
export function normalize(scope: PlanScope): PlanScope {
  // The barriers of a written view are positions among the conjuncts.
  if (scope.query.setOperation !== undefined || scope.query.modify?.barriers?.length) return scope
  for (let query: Query | undefined = scope.query; query !== undefined; query = rewrite(queryRules, scope, query))
    scope.query = query
  return scope
}

/** Applies the rules of conditions.ts to WHERE and to each ON. */
function normalizeConditions(scope: PlanScope, query: Query): Query | undefined {
  const visit = (node: FromNode): FromNode => {
    if (node.kind === 'entry') return node
    const [left, right, on] = [visit(node.left), visit(node.right), node.on && normalCondition(scope, node.on)]
    return left === node.left && right === node.right && on === node.on ? node : { ...node, left, right, on }
  }
  const from = query.from.map(visit)
  const where = query.where && normalCondition(scope, query.where)
  return where === query.where && from.every((node, i) => node === query.from[i])
    ? undefined
    : { ...query, from, where }
}
