/**
 * Reading a relation by a hash index that the statement makes for itself: where a correlated sub-query compares its columns
 * with outer values and no index of the table serves, each outer row would read the whole table. SQLite's automatic
 * index; PostgreSQL has hashed sub-plans for the simplest of such queries.
 *
 * Not here: joins within one query, which are hash joins (join-order.ts).
 */

import { knobs, probe } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { AutomaticIndex } from '../../execute/join/automatic-index.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { equalityType } from '../expressions/collation.ts'
import { compile, computeBelow } from '../expressions/compile.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import { hashingCost } from '../joins/join-methods.ts'
import type { Item } from '../joins/join-order.ts'
import { lookupKey, type Rel, readsAround, subset } from '../joins/rel.ts'
import { built, cheapest, compileAll, lookupCost, rowCost } from './access-path.ts'

/** How often a correlated sub-query runs at least: so many share the cost of the index. Few make an index of the table win. */
const expectedRuns = 10
/** Somewhat more than a search in an index of the table: that one takes no memory. */
const probeCost = 0.1

/**
 * @param paths ways to read the relation otherwise; its rows stay the same while the statement runs
 * @param searches whether some of them are better than to test all rows, and cheap to plan besides
 */
export function withAutomaticIndex(rel: Rel, paths: Item['paths'], searches: boolean): Item['paths'] {
  if (!knobs.automaticIndex) return paths
  return (available, conditions, order) => {
    const ways = paths(available, conditions, order)
    if (!rel.scope.correlated) return ways
    const known = new Set([...available, rel])
    const usable = conditions.filter((c) => subset(c.rels, known))
    const keys = usable.flatMap((c) => lookupKey(c, rel) ?? [])
    if (keys.length === 0) return ways
    const own = usable.filter(
      (c) => !c.hasSublink && !c.volatile && subset(c.rels, new Set([rel])) && !readsAround(c.scope, c.expr),
    )
    const rest = usable.filter((c) => !own.includes(c) && !keys.some((k) => k.condition === c))
    const search = cheapest(ways)
    const all = cheapest(paths(new Set(), own))
    const cost = probeCost + all.cost / expectedRuns + search.rows * rowCost
    // Only plain equalities find the same rows as fast in a hash table, and raise no error for other rows.
    const mayRent =
      searches &&
      !search.ordered &&
      search.cost < cost &&
      keys.length === usable.length &&
      keys.every(({ right }) => (right.kind === 'relabel' ? right.arg : right).kind === 'var') &&
      rel.scope.builder.context.reads === undefined
    const price = all.cost + hashingCost(all) + knobs.minJoinSwitchRows * lookupCost
    return [
      ...ways.filter((way) => !mayRent || way !== search),
      {
        ...(mayRent ? search : { rows: search.rows, startup: 0, ordered: false, cost }),
        build: () => {
          probe('automaticIndex')
          const { builder } = rel.scope
          const source = rel.scope.source(rel.entry)
          if (source.kind !== 'registers') throw new Error('an opened sub-query is not indexed')
          const below: Computation[] = []
          const asked = keys.map(({ condition: { scope }, left, right }) => ({
            ...compile(scope, left),
            type: equalityType(scope, left, right),
          }))
          const { sessionReads } = builder
          const had = keys.map(({ condition: { scope }, left, right }) => ({
            ...computeBelow(scope, right, below),
            type: equalityType(scope, right, left),
          }))
          const { length } = builder.resets
          const input = built(all)
          // They count the scan in pg_stat_user_tables.
          const resets = mayRent ? builder.resets.splice(length) : []
          const onBuild = (x: Execution): void => {
            for (const reset of resets) reset(x)
          }
          return new AutomaticIndex({
            epoch: builder.sessionReads > sessionReads ? builder.allocate() : undefined,
            search: searches ? built(search) : undefined,
            test: compileAll([...keys.map((k) => k.condition), ...rest]),
            all: below.length === 0 ? input : new Project(input, below),
            asked,
            had,
            keyText: conjunctionText(keys.map((k) => exprText(k.condition.scope, k.condition.expr))),
            condition: rest.length === 0 ? undefined : compileAll(rest),
            registers: source.byColumn,
            rent: mayRent ? { price, onBuild } : undefined,
            kept: builder.allocate(),
          })
        },
      },
    ]
  }
}
