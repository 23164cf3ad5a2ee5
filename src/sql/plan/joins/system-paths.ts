/** Access paths of system catalogs and views. */

import { knobs, requireOrderingThread } from '../../../base/index.ts'
import type { Column } from '../../catalog/descriptors.ts'
import { keyClasses, type SearchKey, systemRelation } from '../../catalog/system-schema.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { SystemScan } from '../../execute/scan/sources.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Entry, Expr } from '../../query.ts'
import { nameOid, oidOid, textOid } from '../../types/oids.ts'
import { relationRows, selectivity } from '../cost/estimate.ts'
import { foldingOf } from '../expressions/collation.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { constantOf } from '../expressions/constant-folding.ts'
import { compileAll, rowCost } from '../paths/access-path.ts'
import { boundsOf, compileBound, equal, isColumn } from '../paths/key-bounds.ts'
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

interface KeyTerm {
  readonly column: Column
  readonly key: SearchKey
  readonly scope: PlanScope
  readonly value: Expr
}

/** The operator `name ~ text`. */
const nameMatches = 639
const keyTypes = new Set([oidOid, nameOid, textOid])

/** Returns the pairs of a column and a value, or an array of values, that a condition may equate. */
function equated({ expr: e, scope }: Condition): Expr[][] {
  if ((e.kind !== 'func' && (e.kind !== 'anyall' || !e.any)) || e.operator === undefined) return []
  const sides = e.kind === 'func' ? [...e.args] : [e.left, e.right]
  if (foldingOf(scope, sides)) return []
  if (e.kind === 'func' && e.operator === nameMatches) {
    // psql writes a name as the pattern ^(name)$.
    const pattern = sides[1].kind === 'collate' ? sides[1].arg : sides[1]
    const text = /^\^\((\w+)\)\$$/.exec(constantOf(scope, pattern) ?? '')?.[1]
    return text === undefined ? [] : [[sides[0], { kind: 'const', text, type: textOid, typmod: -1 }]]
  }
  const operator = operatorByOid(e.operator)
  if (operator?.name !== '=' || !keyTypes.has(operator.left) || !keyTypes.has(operator.right)) return []
  return e.kind === 'func' ? [sides, sides.toReversed()] : [sides]
}

/** Returns the equalities that the catalog's indexes serve. */
function keyTerms(rel: Rel, oid: number, conditions: readonly Condition[]): KeyTerm[] {
  const { keys, descriptor } = systemRelation(oid) ?? {}
  if (keys === undefined || !knobs.catalogSearch) return []
  const columns = descriptor!.columns.filter(({ name }) => name in keys)
  return conditions.flatMap((condition) =>
    (condition.volatile ? [] : equated(condition)).flatMap(([side, value]) => {
      const { scope } = condition
      const column = columns.find(({ number }) => isColumn(rel, scope, side, number))
      return column === undefined || relsOf(scope, value).has(rel)
        ? []
        : { column, key: keys[column.name], scope, value }
    }),
  )
}

/** Estimates the rows that a search makes. A bare name may occur in every schema. */
function searchedRows(terms: readonly KeyTerm[]): number {
  const { oid, name, schema } = Object.groupBy(terms, ({ key }) => keyClasses[key])
  return oid || (name && schema) ? 2 : name ? 20 : 40
}

export function systemPaths(rel: Rel): Item['paths'] {
  requireOrderingThread()
  return (available, conditions) => {
    const { scope } = rel
    const entry = scope.entry(rel.entry) as Entry & { kind: 'relation' }
    const rows = relationRows(scope, entry.relation)
    const usable = conditions.filter((c) => subset(c.rels, new Set([...available, rel])))
    const lookup = systemLookup(rel, usable)
    const terms = keyTerms(rel, entry.relation, usable)
    const isKeyed = knobs.catalogSearch && systemRelation(entry.relation)?.keys !== undefined
    // A lookup by another column has to make all rows first.
    const read = terms.length > 0 ? searchedRows(terms) : lookup === undefined ? rows : isKeyed ? rows / 4 : 2
    const filtered = Math.max(
      1e-6,
      usable.reduce((n, c) => n * selectivity(c), rows),
    )
    return [
      {
        rows: terms.length > 0 || lookup !== undefined ? 2 : filtered,
        cost: read * rowCost,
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
          const bounds = systemBounds(rel, entry.relation, usable).concat(
            terms.map((term) => ({
              column: term.column.name,
              key: { number: term.column.number, type: typeOf(scope, term.column.type) },
              strategy: equal,
              value: compile(term.scope, term.value).eval,
            })),
          )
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
