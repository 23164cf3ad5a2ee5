/** Access paths of system catalogs and views. */

import { requireOrderingThread } from '../../../base/index.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { SystemScan } from '../../execute/scan/sources.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Entry, Expr } from '../../query.ts'
import { relationRows, selectivity } from '../cost/estimate.ts'
import { foldingOf } from '../expressions/collation.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { compileAll, rowCost } from '../paths/access-path.ts'
import { boundsOf, compileBound, isColumn } from '../paths/key-bounds.ts'
import type { PlanScope } from '../scope.ts'
import type { Item } from './join-order.ts'
import { type Condition, type Rel, readsAround, relsOf, subset } from './rel.ts'

/** The conditions on a view's searchable columns whose values stay the same while the statement runs. */
function systemBounds(rel: Rel, oid: number, conditions: readonly Condition[]): SystemScan['bounds'] {
  const relation = systemRelation(oid)
  if (relation?.searchable === undefined) return []
  const own = conditions.filter((c) => c.rels.size === 1 && !c.hasSublink && !readsAround(c.scope, c.expr))
  return relation.descriptor.columns
    .filter(({ name }) => relation.searchable!.includes(name))
    .flatMap(({ name, number }) =>
      own
        .flatMap((c) => boundsOf(rel, c, { column: number }))
        .filter((bound) => bound.exact && bound.convert === undefined)
        .map((bound) => ({ column: name, strategy: bound.strategy, value: compileBound(bound).eval })),
    )
}

export function systemPaths(rel: Rel): Item['paths'] {
  requireOrderingThread()
  return (available, conditions) => {
    const { scope } = rel
    const entry = scope.entry(rel.entry) as Entry & { kind: 'relation' }
    const rows = relationRows(scope, entry.relation)
    const usable = conditions.filter((c) => subset(c.rels, new Set([...available, rel])))
    const lookup = systemLookup(rel, usable)
    return [
      {
        rows:
          lookup === undefined
            ? Math.max(
                1e-6,
                usable.reduce((n, c) => n * selectivity(c), rows),
              )
            : 2,
        cost: lookup === undefined ? rows * rowCost : 2 * rowCost,
        startup: 0,
        ordered: false,
        build: () => {
          const source = scope.source(rel.entry)
          const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
          const filter = usable.length === 0 ? undefined : compileAll(usable)
          const value = lookup === undefined ? undefined : compile(lookup.scope, lookup.value)
          const by =
            lookup === undefined
              ? undefined
              : { column: lookup.column, value: value!.eval, type: typeOf(scope, lookup.type) }
          const bounds = systemBounds(rel, entry.relation, usable)
          return new LateRegisters(
            (registers) => new SystemScan(entry.relation, entry.alias, registers, filter, by, bounds),
            byColumn,
          )
        },
      },
    ]
  }
}

/** An equality on a column of the same type: found by an index over the virtual rows. */
function systemLookup(
  rel: Rel,
  conditions: readonly Condition[],
): { column: number; value: Expr; scope: PlanScope; type: number } | undefined {
  const columns = rel.scope.entry(rel.entry).columns
  for (const c of conditions) {
    const e = c.expr
    if (e.kind !== 'func' || e.args.length !== 2 || e.operator === undefined || c.hasSublink || c.volatile) continue
    if (operatorByOid(e.operator)?.name !== '=' || foldingOf(c.scope, e.args)) continue
    for (const side of [0, 1]) {
      const value = e.args[1 - side]
      if (relsOf(c.scope, value).has(rel)) continue
      for (let column = 1; column <= columns.length; column++) {
        const { type } = columns[column - 1]
        if (type === value.type && isColumn(rel, c.scope, e.args[side], column) && typeOf(rel.scope, type).hashable)
          return { column, value, scope: c.scope, type }
      }
    }
  }
  return undefined
}
