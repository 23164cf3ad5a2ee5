/**
 * An inner join with an empty input is empty, but its order may reach that input last. So a costly join first probes the small
 * tables whose filters may well reject every row. That is cheaper than an order that starts with them.
 */
import { knobs, probe } from '../../../base/index.ts'
import type { Operator } from '../../execute/execution.ts'
import { EmptyCheck } from '../../execute/operators/empty-check.ts'
import { relationRows } from '../cost/estimate.ts'
import { built, cheapest, type Path, rowCost } from '../paths/access-path.ts'
import { uncounted } from '../paths/scan-counts.ts'
import { inputCost } from './join-methods.ts'
import type { Item } from './join-order.ts'
import type { Condition } from './rel.ts'

/** Estimate: a filter that is expected to keep more rows rarely keeps none. */
const fewRows = 3

/** @param conditions of the join. Those on one table must hold for each of its rows. */
export function withEmptyCheck(
  operator: Operator,
  joined: Path,
  items: readonly Item[],
  conditions: readonly Condition[],
): Operator {
  const [{ builder }] = items
  if (builder.context.reads || builder.fragmentInputs || builder.isOrderVisible()) return operator
  const budget = Math.min(knobs.maxEmptyCheckCost, inputCost(joined) * knobs.emptyCheckCostShare)
  const paths = items.flatMap(
    (item) => (item.required ? item.required(budget) : filteredTable(item, conditions, budget)) ?? [],
  )
  const probes = paths.filter(({ rows, cost }) => rows <= fewRows && cost <= budget)
  if (probes.length === 0) return operator
  probe('emptyCheck')
  return new EmptyCheck(
    operator,
    probes.map((path) => uncounted(() => built(path))),
  )
}

/** Returns the path of a table's own conditions, if it has some and a scan of it is within the budget. */
export function filteredTable(item: Item, conditions: readonly Condition[], budget: number): Path | undefined {
  if (!item.isTable || item.needs.size > 0) return undefined
  const [rel] = item.rels
  const entry = rel.scope.entry(rel.entry)
  if (entry.kind !== 'relation' || rel.scope.correlated || rel.scope.query.command !== 'select') return undefined
  if (relationRows(rel.scope, entry.relation) * rowCost > budget) return undefined
  const own = conditions.filter((c) => c.rels.size === 1 && c.rels.has(rel) && !c.hasSublink)
  return own.length === 0 ? undefined : cheapest(item.paths(new Set(), own))
}
