/**
 * Outer joins in a join problem. The preserved side of a LEFT JOIN takes part in the problem like any inner join. The other side is
 * a dependent item, which the search attaches anywhere after the relations that its condition reads:
 *
 *   (a LEFT JOIN b ON p(a, b)) JOIN c ON q(a, c)  =  (a JOIN c ON q(a, c)) LEFT JOIN b ON p(a, b)
 *
 * A FULL JOIN is one item.
 */
import { getOrInsert, knobs } from '../../../base/index.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { built, cheapest, type Path, rowCost } from '../paths/access-path.ts'
import { type Problem, remembered } from './from-problem.ts'
import { hashKeys, isRescan, joinWays, lookupJoin, loopCost, mayBeEndless, withFilter } from './join-methods.ts'
import { type Item, isOneTable, joinAll, joinInOrder } from './join-order.ts'
import { type Condition, type Rel, subset } from './rel.ts'

type Side = Pick<Problem, 'items' | 'conditions'>

const relsOfSide = ({ items }: Side): Set<Rel> => new Set(items.flatMap((item) => [...item.rels]))

/** The relations outside `rels` that the items and conditions read. */
function needsOf(rels: ReadonlySet<Rel>, items: readonly Item[], conditions: readonly Condition[]): Set<Rel> {
  const read = [...items.flatMap((item) => [...item.needs]), ...conditions.flatMap((c) => [...c.rels])]
  return new Set(read.filter((rel) => !rels.has(rel)))
}

/** @param left the preserved side */
export function addLeftJoin(problem: Problem, left: Side, right: Side, on: readonly Condition[]): void {
  // A volatile condition runs once for each preserved row, whatever is joined to that.
  if (left.conditions.some((c) => c.volatile)) problem.items.push(asItem(left))
  else {
    problem.items.push(...left.items)
    problem.conditions.push(...left.conditions)
  }
  const rels = relsOfSide(right)
  const all = [...right.conditions, ...on]
  const read = needsOf(rels, right.items, all)
  const preserved = relsOfSide(left)
  const needs = [...read].some((rel) => preserved.has(rel)) ? read : new Set([...read, ...preserved])
  const [{ builder }] = right.items
  const ways = new Map<number, ReturnType<typeof prepare>>()
  const prepare = (outer: ReadonlySet<Rel>) => {
    const known = new Set([...rels, ...outer])
    const joining = all.filter((c) => !subset(c.rels, known))
    const own = all.filter((c) => !joining.includes(c))
    const isLateral = right.items.some((item) => !subset(item.needs, known))
    return {
      joining,
      selectivity: combinedSelectivity(joining),
      keys: hashKeys(joining, needs, rels),
      once: isLateral ? undefined : joinAll(right.items, own, outer),
      inner: joinAll(right.items, [...own, ...joining], new Set([...outer, ...needs])),
    }
  }
  const joinTo: Item['joinTo'] = (input, outer, streams) => {
    const given = [...needs].filter((rel) => outer.has(rel)).length
    const { joining, selectivity, keys, once, inner } = getOrInsert(ways, given, () => prepare(outer))
    const rows = input.rows * Math.max(1, once === undefined ? inner.rows : once.rows * selectivity)
    const loop = { left: input, inner, whole: isOneTable(right.items) ? once : undefined, keys, builder }
    const paths: Path[] = [
      {
        rows,
        startup: input.startup,
        ordered: input.ordered,
        cost: input.cost + loopCost(loop, once) + rows * rowCost,
        build: () => lookupJoin('left', built(input), loop),
      },
    ]
    if (once === undefined || (streams && !isRescan(inner, once))) return paths[0]
    paths.unshift(...joinWays('left', input, once, needs, rels, joining, rows, keys))
    // The smaller side is the one to hash.
    const isLarger = once.rows > Math.max(knobs.largeFromItemRows, 4 * input.rows) || mayBeEndless(rels)
    if (!streams && keys.keys.length > 0 && isLarger)
      paths.push(...joinWays('right', once, input, rels, needs, joining, rows))
    return cheapest(paths)
  }
  const unmatchedShare = (): number => {
    const { once, selectivity } = getOrInsert(ways, 0, () => prepare(new Set()))
    if (once === undefined) return 0.5
    const matches = once.rows * selectivity
    return Math.max(0.02, 1 - matches) / Math.max(1, matches)
  }
  for (const rel of rels) rel.unmatchedShare = unmatchedShare
  problem.items.push({ rels, needs, builder, paths: () => [], joinTo })
}

/** A join that is ordered by itself. */
function asItem(side: Side): Item {
  const { items, conditions } = side
  const rels = relsOfSide(side)
  const needs = needsOf(rels, items, conditions)
  const paths: Item['paths'] = (available, asked, order) => {
    const all = [...conditions, ...asked]
    const path = order === undefined ? joinAll(items, all, available) : joinInOrder(items, all, available, order)
    return path === undefined ? [] : [path]
  }
  return { rels, needs, paths: remembered(rels, needs, paths), builder: items[0].builder }
}

export function fullJoin(left: Side, right: Side, on: readonly Condition[]): Item {
  const [leftRels, rightRels] = [relsOfSide(left), relsOfSide(right)]
  const rels = new Set([...leftRels, ...rightRels])
  const needs = needsOf(rels, [...left.items, ...right.items], [...left.conditions, ...right.conditions, ...on])
  const paths: Item['paths'] = (available, conditions, order) => {
    if (order !== undefined) return []
    const [l, r] = [left, right].map((side) => joinAll(side.items, side.conditions, available))
    const rows = Math.max(l.rows, r.rows, l.rows * r.rows * combinedSelectivity(on))
    const late = conditions.filter((c) => subset(c.rels, new Set([...rels, ...available])))
    return [withFilter(cheapest(joinWays('full', l, r, leftRels, rightRels, on, rows)), late)]
  }
  return { rels, needs, paths: remembered(rels, needs, paths), builder: left.items[0].builder }
}
