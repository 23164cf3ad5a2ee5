/** Partition pruning: what a scan's conditions say of the keys that its table is partitioned by. */
import { getOrInsert } from '../../../base/index.ts'
import { hasOutdatedKeys } from '../../bind/context.ts'
import { conjuncts, exprKey } from '../../bind/scope.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf, type KeyPart, partitionKeyOf } from '../../catalog/partitions.ts'
import type { Eval, Execution } from '../../execute/execution.ts'
import { isNullStrategy, type KeyTest, PartitionRouter } from '../../execute/modify/partition-router.ts'
import { acts } from '../expressions/volatility.ts'
import { type Condition, condition, type Rel } from '../joins/rel.ts'
import { isFixed } from '../partition-reach.ts'
import { boundsOf, compileBound, equal, isNullTest } from './key-bounds.ts'
import type { Member } from './members.ts'

/** When a value is known: while planning, before the statement takes its locks, or when the scan starts. */
export const [atPlanning, beforeLocks, atScan] = [0, 1, 2]

interface KeyCondition extends Pick<KeyTest, 'part' | 'strategy'> {
  readonly value: Eval
  /** The value is an array, one of whose items must match. */
  readonly list: boolean
  readonly known: number
}

/** A conjunction of tests, and of ORs. */
export interface KeyFilter {
  readonly tests: readonly KeyCondition[]
  readonly disjunctions: readonly (readonly KeyFilter[])[]
}

const prunings = new WeakMap<readonly Member[], Pruning>()

export function pruningOf(rel: Rel, table: RelationDescriptor, members: readonly Member[]): Pruning {
  return getOrInsert(prunings, members, () => new Pruning(rel, table, members))
}

export class Pruning {
  readonly #rel: Rel
  readonly #table: RelationDescriptor
  readonly #router: PartitionRouter
  readonly #keys: readonly KeyPart[]
  /** Levels that order one key by different collations share only its equality conditions. */
  readonly #mixesOrders: boolean

  constructor(rel: Rel, table: RelationDescriptor, members: readonly Member[]) {
    const { context } = rel.scope.builder
    const { catalog } = context.names
    this.#rel = rel
    this.#table = table
    this.#router = new PartitionRouter(catalog, table, context.types)
    const levels = [...new Set([table, ...members.flatMap(({ access }) => ancestorsOf(catalog, access.descriptor))])]
    const parts = levels.flatMap(partitionKeyOf)
    const keys = new Map(parts.map((key) => [exprKey(key.expr), key]))
    this.#mixesOrders = parts.some((key) => keys.get(exprKey(key.expr))!.icuOrder !== key.icuOrder)
    this.#keys = levels.some((level) => hasOutdatedKeys(context, level)) ? [] : [...keys.values()]
  }

  /** Compiles the conditions' values. */
  filter(conditions: readonly Condition[]): KeyFilter {
    const tests = this.#keys.flatMap((key) => conditions.flatMap((c) => this.#testsOf(c, key)))
    const disjunctions = conditions.flatMap(({ scope, expr }) => {
      if (expr.kind !== 'or' || acts(scope, expr)) return []
      const arms = expr.args.map((arm) => this.filter(conjuncts(arm).map((part) => condition(scope, part))))
      return arms.every((arm) => latestTest(arm) >= 0) ? [arms] : []
    })
    return { tests, disjunctions }
  }

  #testsOf(c: Condition, key: KeyPart): KeyCondition[] {
    const rel = this.#rel
    const part = exprKey(key.expr)
    if (isNullTest(rel, c, key, false))
      return [{ part, strategy: isNullStrategy, value: () => null, list: false, known: atPlanning }]
    return boundsOf(rel, c, key).flatMap((bound) => {
      if (this.#mixesOrders && bound.strategy !== equal) return []
      const { eval: value, constant } = compileBound(bound)
      const isEarly = isFixed(rel.scope.builder.context, bound.value)
      // A conversion may depend on the session's time zone.
      const known = bound.convert ? atScan : constant ? atPlanning : isEarly ? beforeLocks : atScan
      return { part, strategy: bound.strategy, value, list: bound.list === true, known }
    })
  }

  /** Whether the filter gives the whole key, so that one table partition is read. */
  fixesKey({ tests }: KeyFilter): boolean {
    return partitionKeyOf(this.#table).every(({ expr }) =>
      tests.some(({ part, strategy, list }) => part === exprKey(expr) && strategy === equal && !list),
    )
  }

  /**
   * Returns the table partitions that may have matching rows, by the values that are known at a time. Ranges are in key order.
   * @param x undefined while planning
   */
  leaves(
    x: Execution | undefined,
    filter: KeyFilter,
    time: number,
    around: readonly KeyTest[] = [],
  ): RelationDescriptor[] {
    const tests = [...around]
    for (const { part, strategy, value, list, known } of filter.tests) {
      if (known > time) continue
      const v = value(x!)
      tests.push({ part, strategy, values: v === null ? [] : list ? v.items : [v] })
    }
    return filter.disjunctions.reduce((leaves, arms) => {
      const reached = new Set(arms.flatMap((arm) => this.leaves(x, arm, time, tests)))
      return leaves.filter((leaf) => reached.has(leaf))
    }, this.#router.leavesFor(tests))
  }
}

/** Returns the time at which all of the filter's values are known, or -1 if it has none. */
export function latestTest({ tests, disjunctions }: KeyFilter): number {
  const latest = tests.reduce((time, { known }) => Math.max(time, known), -1)
  return disjunctions.flat().reduce((time, arm) => Math.max(time, latestTest(arm)), latest)
}
