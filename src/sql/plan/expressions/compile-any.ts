/** ANY and ALL over an array. */
import { knobs } from '../../../base/index.ts'
import type { Shape } from '../../execute/vector/term.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr } from '../../query.ts'
import type { SqlArray } from '../../types/container/array.ts'
import type { Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { foldingOf } from './collation.ts'
import { type Build, type Collector, callable, mapped, type Node, typeOf } from './compile.ts'
import { buildNot } from './compile-logic.ts'
import { quantify, userOperatorTest } from './user-operator.ts'

export function buildAnyAll(scope: PlanScope, expr: Expr & { kind: 'anyall' }, sub: Build, c: Collector): Node {
  const negator = expr.any ? undefined : operatorByOid(operatorByOid(expr.operator)?.negator ?? 0)
  const negated = negator && { ...expr, any: true, func: negator.code, operator: negator.oid }
  if (negated && hashedTypes(scope, negated)) return buildNot(sub(negated))
  const left = sub(expr.left)
  const right = sub(expr.right)
  const element = typeOf(scope, expr.right.type).element
  const own = userOperatorTest(scope, expr, [expr.left, { kind: 'casevalue', type: element, typmod: -1 }], c)
  if (own !== undefined) {
    c.journal?.repeats()
    return { eval: mapped(right, ({ items }, x) => quantify(expr.any, left.eval(x), items, own, x)).eval }
  }
  const code = callable(scope, expr.func, [expr.left.type, element], 16, -1, { args: [expr.left, expr.right] })
  const decisive = expr.any
  const l = left.eval
  const r = right.eval
  const types = hashedTypes(scope, expr)
  const search = types && setSearch(types)
  const isSteadyList = right.constant !== undefined || right.steady === true
  return {
    shape: types && isSteadyList ? { kind: 'in', arg: left, list: right, ...types } : undefined,
    eval: (x) => {
      const array = r(x)
      if (array === null) return null
      const { items } = array
      if (items.length === 0) return !decisive
      const v = l(x)
      const found =
        search !== undefined && v !== null && items.length >= knobs.minSearchedListItems ? search(array, v) : undefined
      if (found !== undefined) return found
      let unknown = false
      for (let i = 0; i < items.length; i++) {
        const item = items[i]
        if (v === null || item === null) unknown = true
        else {
          const test = code(v, item, x.types)
          if (test === decisive) return decisive
          if (test === null) unknown = true
        }
      }
      return unknown ? null : !decisive
    },
  }
}

type ListTypes = Pick<Shape & { kind: 'in' }, 'type' | 'element'>

/** Returns undefined unless it is `= ANY`, and hashing can compare the operands. */
function hashedTypes(scope: PlanScope, expr: Expr & { kind: 'anyall' }): ListTypes | undefined {
  const collation = foldingOf(scope, [expr.left, expr.right])
  const type = typeOf(scope, expr.left.type, collation)
  const element = typeOf(scope, typeOf(scope, expr.right.type).element, collation)
  const operator = operatorByOid(expr.operator)
  if (!expr.any || operator?.name !== '=' || !type.hashable || (type !== element && !operator.canHash)) return undefined
  return { type, element }
}

/** Searches a list that comes again and again, a constant or a parameter, by a set. Returns undefined for one that is new. */
function setSearch({ type, element }: ListTypes): (array: SqlArray, value: Value) => boolean | null | undefined {
  const sets = new WeakMap<SqlArray, Set<unknown> | null>()
  return (array, value) => {
    let keys = sets.get(array)
    if (keys === undefined) return void sets.set(array, null)
    if (keys === null) {
      keys = new Set(array.items.map((item) => (item === null ? null : element.key(item))))
      sets.set(array, keys)
    }
    return keys.has(type.key(value)) || (keys.has(null) ? null : false)
  }
}
