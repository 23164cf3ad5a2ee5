/**
 * OR over indexed columns as a way to read a relation: each alternative by an index of its own, what several of them
 * find once. PostgreSQL's BitmapOr, with keys of rows in the place of a bitmap.
 *
 * Not here: the choice of one index (access-path.ts).
 */
import { getOrInsert, knobs, probe } from '../../../base/index.ts'
import { conjuncts, rowKey } from '../../bind/scope.ts'
import { IndexUnion } from '../../execute/scan/index-union.ts'
import { exprText } from '../expressions/expr-text.ts'
import { acts } from '../expressions/volatility.ts'
import { type Condition, condition, type Rel } from '../joins/rel.ts'
import { built, type Path, rowCost } from './access-path.ts'

/** The alternatives of an OR, each as conditions that must all hold; asked for again and again while joins are ordered. */
const alternativesOf = new WeakMap<Condition, readonly (readonly Condition[])[]>()

function alternatives(c: Condition): readonly (readonly Condition[])[] {
  return getOrInsert(alternativesOf, c, () => {
    const { scope, expr } = c
    return expr.kind === 'or' ? expr.args.map((e) => conjuncts(e).map((part) => condition(scope, part))) : []
  })
}

/**
 * @param byIndex the best way by one index when these conditions hold; undefined when none bounds an index.
 * @returns undefined when the condition is no OR, or some alternative has no index.
 */
export function unionPath(
  rel: Rel,
  or: Condition,
  conditions: readonly Condition[],
  rows: number,
  byIndex: (conditions: readonly Condition[]) => Path | undefined,
): Path | undefined {
  if (!knobs.indexUnion) return undefined
  if (or.expr.kind !== 'or' || or.volatile || (or.hasSublink && acts(or.scope, or.expr))) return undefined
  const others = conditions.filter((c) => c !== or)
  const parts: Path[] = []
  for (const alternative of alternatives(or)) {
    const path = byIndex([...alternative, ...others])
    if (path === undefined) return undefined
    parts.push(path)
  }
  probe('indexUnion')
  return {
    rows,
    cost: parts.reduce((cost, p) => cost + p.cost + p.rows * rowCost, 0),
    startup: 0,
    ordered: false,
    build: () => {
      const { scope, entry } = rel
      const key = scope.register(entry, rowKey)
      return new IndexUnion(parts.map(built), key, scope.entry(entry).alias, exprText(or.scope, or.expr))
    },
  }
}
