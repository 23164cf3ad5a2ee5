/** The properties of comparisons that rules check before they move one, or draw a conclusion from it. */
import { deriveAll } from '../../bind/collation.ts'
import { everyChild, queryUsesLevel } from '../../bind/scope.ts'
import { familiesOf, operatorByOid } from '../../functions/registry.ts'
import type { Expr } from '../../query.ts'
import * as oids from '../../types/oids.ts'
import { foldingOf } from '../expressions/collation.ts'
import { typeOf } from '../expressions/compile.ts'
import { equal } from '../paths/key-bounds.ts'
import type { PlanScope } from '../scope.ts'

/** Whether one expression can stand for the other without changing the collation of a comparison. */
export function collatesAlike(scope: PlanScope, expr: Expr, otherScope: PlanScope, other: Expr): boolean {
  const { context } = scope.builder
  const [a, b] = [deriveAll(context, scope, [expr]), deriveAll(context, otherScope, [other])]
  return a.collation === b.collation && a.strength === b.strength
}

/** Removes the cast of varchar to text, which keeps equality and order. Others, such as that of citext, do not. */
export function uncast(e: Expr): Expr {
  const isText = e.kind === 'relabel' && e.coerce === undefined && e.type === oids.textOid
  return isText && e.arg.type === oids.varcharOid ? e.arg : e
}

/** If the condition is an equality that holds for only one value of each side, returns the sides in both orders. */
export function equatedSides(scope: PlanScope, e: Expr): (readonly [Expr, Expr])[] {
  if (e.kind !== 'func' || e.args.length !== 2 || !operatorByOid(e.operator ?? 0)?.canHash) return []
  const isEquality = familiesOf(e.operator!).some(({ method, strategy }) => method === 403 && strategy === equal)
  if (!isEquality || foldingOf(scope, e.args) !== undefined) return []
  const [a, b] = e.args.map(uncast)
  return [
    [a, b],
    [b, a],
  ]
}

const typesWithOneForm: ReadonlySet<number> = new Set([
  ...[oids.boolOid, oids.int2Oid, oids.int4Oid, oids.int8Oid, oids.oidOid, oids.uuidOid, oids.byteaOid],
  ...[oids.textOid, oids.varcharOid, oids.nameOid, oids.dateOid, oids.timeOid, oids.timestampOid, oids.timestamptzOid],
])

/**
 * Whether a condition has the same outcome for equal keys, so that it keeps or drops a group as a whole. `price::text = '1.0'`
 * does not, since 1.0 equals 1.00.
 * @param isKey selects the operands that are equal within a group. Any other column must belong to an outer query.
 */
export function keepsGroups(scope: PlanScope, condition: Expr, isKey: (e: Expr) => boolean): boolean {
  const visit = (e: Expr): boolean => {
    if (isKey(e)) {
      const hasOneForm = typesWithOneForm.has(e.type) || typeOf(scope, e.type).category === 'E'
      return hasOneForm && foldingOf(scope, [e]) === undefined
    }
    if (e.kind === 'var' || e.kind === 'agg' || e.kind === 'grouping') return e.up > 0
    if (e.kind === 'window' || e.kind === 'srf' || (e.kind === 'sublink' && queryUsesLevel(e.query, 1))) return false
    const comparesValues =
      e.kind === 'isnull' ||
      ((e.kind === 'func' || e.kind === 'anyall') && familiesOf(e.operator ?? 0).some(({ method }) => method === 403))
    return everyChild(e, (child) => (comparesValues && isKey(child) && !foldingOf(scope, [child])) || visit(child))
  }
  return visit(condition)
}
