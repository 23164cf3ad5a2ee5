/**
 * What EXPLAIN says is expected of each node: rows, and costs up to the first and to the last one.
 *
 * Scans and joins have what the planner weighed when it chose them (`built` in access-path.ts). What happens to the joined
 * rows is not weighed, as there is no choice: its estimates follow from those of the inputs when EXPLAIN asks.
 *
 * Not here: how many rows a condition keeps (estimate.ts).
 */

import { Gather } from '../../execute/distributed/gather.ts'
import type { Estimate, Estimator, Operator } from '../../execute/execution.ts'
import { Modify } from '../../execute/modify/modify.ts'
import { Append, Filter, Limit, NoRows } from '../../execute/operators/basic.ts'
import { HashDistinct, Unique } from '../../execute/operators/distinct.ts'
import { MergeAppend } from '../../execute/operators/merge-append.ts'
import { Ranking } from '../../execute/operators/ranking.ts'
import { RecursiveUnion } from '../../execute/operators/recursive-union.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { WindowOperator } from '../../execute/operators/window.ts'
import type { Condition } from '../joins/rel.ts'
import { compileAll, rowCost, sortCost } from '../paths/access-path.ts'
import type { PlanBuilder } from '../scope.ts'
import { selectivity } from './estimate.ts'

/** @param inputs what is expected of the operator's inputs. */
export function estimateOf(operator: Operator, inputs: readonly Estimate[]): Estimate {
  const { estimate } = operator
  const own = typeof estimate === 'object' ? estimate : (estimate ?? estimatorOf(operator))(...inputs)
  if (operator instanceof Limit || operator instanceof Gather) return own
  // Sub-queries are planned after the joins that they take part in, and may cost more than was thought.
  const cost = inputs.reduce((most, input) => Math.max(most, input.cost), own.cost)
  return { rows: own.rows, startup: Math.min(own.startup, cost), cost }
}

/** The estimate of a whole plan. Each subplan counts once. */
export function planEstimate(root: Operator, { subplans }: Pick<PlanBuilder, 'subplans'>): Estimate {
  const of = (operator: Operator): Estimate => estimateOf(operator, operator.inputs().map(of))
  const estimate = of(root)
  return { ...estimate, cost: subplans.reduce((sum, { plan }) => sum + of(plan).cost, estimate.cost) }
}

function estimatorOf(operator: Operator): Estimator {
  if (operator instanceof Sort) return sorted
  if (operator instanceof NoRows) return () => ({ rows: 0, startup: 0, cost: 0 })
  if (operator instanceof Append || operator instanceof MergeAppend) return appended
  if (operator instanceof RecursiveUnion) return recursive
  if (operator instanceof WindowOperator || operator instanceof Ranking)
    return (input) => ({ ...input, cost: input.cost + input.rows * rowCost })
  if (operator instanceof HashDistinct || operator instanceof Unique)
    return groupedInto(() => [
      (operator instanceof Unique ? operator.keys : operator.columns).length === 0 ? 1 : Number.POSITIVE_INFINITY,
    ])
  if (operator instanceof Modify && operator.options.returning === undefined) return (input) => ({ ...input, rows: 0 })
  return (input) => input ?? { rows: 1, startup: 0, cost: rowCost }
}

function sorted({ rows, cost }: Estimate): Estimate {
  const startup = cost + sortCost(rows)
  return { rows, startup, cost: startup + rows * rowCost * 0.25 }
}

function appended(...inputs: readonly Estimate[]): Estimate {
  const sum = (of: (input: Estimate) => number) => inputs.reduce((n, input) => n + of(input), 0)
  return { rows: sum((i) => i.rows), startup: inputs[0]?.startup ?? 0, cost: sum((i) => i.cost) }
}

/** As if there were ten rounds. */
function recursive(first: Estimate, next: Estimate): Estimate {
  return { rows: first.rows + 10 * next.rows, startup: first.startup, cost: first.cost + 10 * next.cost }
}

/** @param groups how many there may be, for each grouping set. */
export function groupedInto(groups: () => readonly number[]): Estimator {
  return ({ rows, cost }) => {
    const given = groups().reduce((n, most) => n + Math.min(Math.max(1, rows), most), 0)
    const startup = cost + rows * rowCost
    return { rows: given, startup, cost: startup + given * rowCost }
  }
}

/** @param each how many rows come of one. */
export function severalEach(each: number): Estimator {
  return ({ rows, startup, cost }) => ({ rows: rows * each, startup, cost: cost + rows * each * rowCost })
}

/** What is not read behind a limit costs nothing. A count that is known later is taken for a tenth of the rows, as in PostgreSQL. */
export function limited(count: number | undefined, offset: number | undefined): Estimator {
  return ({ rows, startup, cost }) => {
    const skipped = Math.min(rows, offset ?? 0)
    const given = Math.min(rows - skipped, count ?? rows / 10)
    const upTo = (n: number) => startup + (cost - startup) * (n / Math.max(1, rows))
    return { rows: given, startup: upTo(skipped), cost: upTo(skipped + given) }
  }
}

/** The rows for which conditions hold that are not tested where the rows come from. */
export function filtered(input: Operator, conditions: readonly Condition[]): Operator {
  const filter = new Filter(input, compileAll(conditions))
  filter.estimate = ({ rows, startup, cost }) => ({
    rows: conditions.reduce((n, c) => n * selectivity(c), rows),
    startup,
    cost: cost + rows * rowCost * 0.25,
  })
  return filter
}
