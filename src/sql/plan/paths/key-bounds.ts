/**
 * What conditions say of one column of a key, in terms that an index or a partition can be searched by:
 *
 *   id > 5        id = ANY (…)        done IS NULL        NOT done        (day, id) < (…)        name LIKE 'ab%'
 *
 * Not here: which index serves (access-path.ts), values of another type than the key's (key-values.ts).
 */

import { functionRow } from '../../bind/calls.ts'
import { baseType } from '../../bind/coerce.ts'
import { spend } from '../../bind/effort.ts'
import { conjuncts, mapVars } from '../../bind/scope.ts'
import { isIcu, isNondeterministic } from '../../catalog/collations.ts'
import type { Eval } from '../../execute/execution.ts'
import { familiesOf, operatorByOid } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import { arrayOf, type SqlArray } from '../../types/container/array.ts'
import { boolOid, firstUserOid, textOid, varcharOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { foldingOf, icuCollationOf, orderOf, ownCollationOf, usesCollation } from '../expressions/collation.ts'
import { type Compiled, compile, typeOf } from '../expressions/compile.ts'
import { constantOf } from '../expressions/constant-folding.ts'
import { exprText } from '../expressions/expr-text.ts'
import { type Condition, getRel, type Rel, relsOf } from '../joins/rel.ts'
import { normalCondition } from '../normalize/conditions.ts'
import { decide, sameWithValues } from '../parameter-values.ts'
import type { PlanScope } from '../scope.ts'
import { type Convert, integerKey, isInteger, nearestKey } from './key-values.ts'
import {
  likeOperator,
  likeRange,
  prefixRange,
  regexFunction,
  regexRange,
  startsWithFunction,
  type TextRange,
} from './like-prefix.ts'

/** A column of the table by its number, or with 0 an expression over its columns. */
export interface KeyColumn {
  readonly column: number
  readonly expr?: Expr | undefined
  /** Defaults to that of the table's column. */
  readonly collation?: number | undefined
  /** The ICU collation that orders the key, if the caller can search in that order. */
  readonly icuOrder?: number | undefined
  /** Set on an index column that is not in code point order. */
  readonly pivots?: string | undefined
}

/** Strategies of btree. */
export const [less, atMost, equal, atLeast, greater] = [1, 2, 3, 4, 5]

export interface Bound {
  readonly strategy: number
  /** Read in the condition's scope. */
  readonly value: Expr
  readonly condition: Condition
  /** The condition says no more than the bound: it need not be tested again. */
  readonly exact: boolean
  /** The value is an array, one of whose items is meant. */
  readonly list?: boolean
  readonly convert?: Convert
  /** The key, where EXPLAIN shows the bound and not the condition. */
  readonly shown?: Expr
}

export function boundsOf(rel: Rel, condition: Condition, key: KeyColumn): Bound[] {
  const bounds = candidateBounds(rel, condition, key)
  if (bounds.length === 0) return bounds
  const folding = keyFolding(rel, key)
  if (folding !== conditionFolding(condition)) return []
  return bounds.filter((b) => b.strategy === equal || (folding === undefined && inKeyOrder(condition, key)))
}

/** Returns the key's collation if it is nondeterministic. Such a key serves only that collation's equality. */
function keyFolding({ scope, entry }: Rel, key: KeyColumn): number | undefined {
  const collation = key.collation ?? scope.entry(entry).columns[key.column - 1]?.collation ?? 0
  return isNondeterministic(scope.builder.context.names.catalog, collation) ? collation : undefined
}

/** Returns the collation of a comparison if it is nondeterministic. */
export function conditionFolding({ expr: e, scope }: Condition): number | undefined {
  if (e.kind === 'rowcompare') return foldingOf(scope, [e.left[0], e.right[0]])
  if (e.kind === 'anyall') return foldingOf(scope, [e.left, e.right])
  return e.kind === 'func' ? foldingOf(scope, e.args) : undefined
}

/** Whether the condition compares in the order in which the key is stored. */
function inKeyOrder({ expr: e, scope }: Condition, key: KeyColumn): boolean {
  const sides =
    e.kind === 'rowcompare'
      ? [e.left[0], e.right[0]]
      : e.kind === 'func' && usesCollation(scope, e.func)
        ? e.args
        : e.kind === 'anyall' && usesCollation(scope, e.func)
          ? [e.left, e.right]
          : undefined
  if (sides === undefined || orderOf(scope, sides) === undefined)
    return key.icuOrder === undefined && key.pivots === undefined
  return e.kind !== 'anyall' && key.icuOrder !== undefined && key.icuOrder === icuCollationOf(scope, sides)
}

function candidateBounds(rel: Rel, condition: Condition, key: KeyColumn): Bound[] {
  spend(1)
  const { expr: e, scope } = condition
  if (condition.volatile) return []
  const isKey = (side: Expr) => matchesKey(rel, scope, side, key)
  const by = (operator: number, value: Expr, list = false) =>
    relsOf(scope, value).has(rel) ? [] : compared(condition, keyType(rel, key), operator, value, list)
  const either = (operator: number, left: Expr, right: Expr) =>
    isKey(left) ? by(operator, right) : isKey(right) ? by(operatorByOid(operator)?.commutator ?? 0, left) : []
  const is = (side: Expr, truth: boolean): Bound[] => {
    const value: Expr = { kind: 'const', text: truth ? 't' : 'f', type: boolOid, typmod: -1 }
    return isKey(side) ? [{ strategy: equal, value, condition, exact: true }] : []
  }
  if (key.expr?.type === boolOid && isKey(e)) return is(e, true)
  switch (e.kind) {
    case 'func': {
      const rangeOf = e.operator === likeOperator ? likeRange : prefixFunctions.get(e.func)
      if (rangeOf === undefined)
        return e.operator === undefined || e.args.length !== 2 ? [] : either(e.operator, e.args[0], e.args[1])
      if (!isKey(e.args[0]) || !textLike.has(keyType(rel, key))) return []
      return prefixBounds(condition, e, rangeOf)
    }
    case 'anyall':
      return e.any && isKey(e.left) ? by(e.operator, e.right, true) : []
    case 'rowcompare':
      // Where the first are equal the others decide.
      return either(e.operators[0], e.left[0], e.right[0]).map((b) => ({
        ...b,
        strategy: b.strategy < equal ? atMost : atLeast,
        exact: false,
        shown: b.value === e.right[0] ? e.left[0] : e.right[0],
      }))
    case 'var':
      return is(e, true)
    case 'not':
      return is(e.arg, false)
    case 'booltest':
      return e.negated || e.test === 'unknown' ? [] : is(e.arg, e.test === 'true')
    default:
      return []
  }
}

/** @param type the key's, which stands to the left of the operator */
function compared(condition: Condition, type: number, operator: number, value: Expr, list: boolean): Bound[] {
  const family = familiesOf(operator).find((f) => f.method === 403)
  if (family === undefined || !sameKeys(type, family.left)) return []
  const { strategy, left, right } = family
  const bound: Bound = { strategy, value, condition, exact: true, list }
  const bytes = (oid: number) => typeOf(condition.scope, oid).length
  if (sameKeys(left, right) || (isInteger(left) && bytes(left) > bytes(right)))
    return [list && strategy !== equal ? loosestOf(bound, type) : bound]
  if (isInteger(left) && strategy === equal) return [{ ...bound, convert: integerKey(left) }]
  if (list) return []
  const ends = strategy === equal ? [atLeast, atMost] : [strategy < equal ? atMost : atLeast]
  return ends.flatMap((end) => {
    const convert = nearestKey(left, right, end === atMost)
    return convert === undefined ? [] : [{ ...bound, strategy: end, exact: false, convert }]
  })
}

/** `< ANY (list)` is bounded by the greatest item, and `> ANY (list)` by the least. */
function loosestOf(bound: Bound, oid: number): Bound {
  const type = typeOf(bound.condition.scope, oid)
  const sign = bound.strategy < equal ? 1 : -1
  const convert: Convert = ({ items }: SqlArray) =>
    items.reduce(
      (best, item) => (best === null || (item !== null && sign * type.compare(item, best) > 0) ? item : best),
      null,
    )
  return { ...bound, list: false, exact: false, convert }
}

const prefixFunctions = new Map([
  [startsWithFunction, prefixRange],
  [regexFunction, regexRange],
])

/** LIKE 'abc%' of a text or varchar: the texts that begin so. */
function prefixBounds(condition: Condition, call: Func, rangeOf: (pattern: string) => TextRange | undefined): Bound[] {
  const [shown, pattern] = call.args
  const known = constantOf(condition.scope, pattern)
  if (known === undefined) {
    if (
      !decide(
        condition.scope,
        pattern,
        `has a prefix for ${call.func}`,
        (text) => rangeOf(text ?? '')?.to !== undefined,
      )
    )
      return []
    const bound = { value: pattern, condition, exact: false }
    return [
      { ...bound, strategy: atLeast, convert: (text) => rangeOf(text)!.from },
      { ...bound, strategy: less, convert: (text) => rangeOf(text)!.to },
    ]
  }
  const range = rangeOf(known ?? '')
  if (range === undefined) return []
  const bound = (strategy: number, text: string): Bound => {
    const value: Expr = { kind: 'const', text, type: textOid, typmod: -1 }
    return { strategy, value, condition, exact: false, shown }
  }
  return [bound(atLeast, range.from), ...(range.to === undefined ? [] : [bound(less, range.to)])]
}

/** The bound's value in the key's type. */
export function compileBound({ condition, value, convert, list }: Bound): Compiled {
  const compiled = compile(condition.scope, value)
  if (convert === undefined) return compiled
  const converted: Eval = (x) => {
    const v = compiled.eval(x)
    const one = (item: Value) => (item === null ? null : convert(item, x.types))
    return list && v !== null ? arrayOf(v.elementOid, v.items.map(one)) : one(v)
  }
  return { ...compiled, eval: converted }
}

export function boundText({ condition: { scope, expr }, shown, strategy, value }: Bound): string {
  if (shown === undefined) return exprText(scope, expr)
  return `(${exprText(scope, shown)} ${['<', '<=', '=', '>=', '>'][strategy - 1]} ${exprText(scope, value)})`
}

export function isNullTest(rel: Rel, { expr, scope }: Condition, key: KeyColumn, negated: boolean): boolean {
  return expr.kind === 'isnull' && expr.negated === negated && !expr.row && matchesKey(rel, scope, expr.arg, key)
}

function keyType({ scope, entry }: Rel, { column, expr }: KeyColumn): number {
  return baseType(scope.builder.context, column > 0 ? scope.entry(entry).columns[column - 1].type : expr!.type)
}

const textLike = new Set([textOid, varcharOid])
/** anyarray, anyenum, anyrange, anymultirange. */
const generic = new Set([2277, 3500, 3831, 4537])

/** Whether the two types' keys are encoded alike: the same type, or text and varchar, or generic families. */
function sameKeys(a: number, b: number): boolean {
  return a === b || (textLike.has(a) && textLike.has(b)) || generic.has(b) || (a >= firstUserOid && b >= firstUserOid)
}

/** Without the casts that change nothing of it. */
export function bare(expr: Expr): Expr {
  let e = expr
  while (e.kind === 'relabel' && e.coerce === undefined && (e.form === 'implicit' || e.type === textOid)) e = e.arg
  return e
}

/** Whether an expression, read in a scope, is this relation's column. */
export function isColumn(rel: Rel, scope: PlanScope, expr: Expr, column: number): boolean {
  const e = bare(expr)
  if (e.kind === 'collate') return isColumn(rel, scope, e.arg, column)
  if (e.kind !== 'var' || column <= 0) return false
  const owner = scope.outer(e.up)
  const source = owner.sources[e.entry]
  if (source?.kind === 'inlined') return e.column > 0 && isColumn(rel, source.scope, source.exprs[e.column - 1], column)
  return e.column === column && getRel(owner, e.entry) === rel
}

export function matchesKey(rel: Rel, scope: PlanScope, expr: Expr, key: KeyColumn): boolean {
  if (key.column > 0) return isColumn(rel, scope, expr, key.column)
  return expr.type === key.expr?.type && sameWithValues(scope, asStored(rel, scope, expr), key.expr)
}

/** A cast that changes nothing of a value may change its order: citext as text. */
export function sortsAs(rel: Rel, scope: PlanScope, expr: Expr, key: KeyColumn): boolean {
  return (
    matchesKey(rel, scope, expr, key) &&
    keyFolding(rel, key) === undefined &&
    sameKeys(keyType(rel, key), baseType(scope.builder.context, expr.type)) &&
    (key.pivots === undefined
      ? orderOf(scope, [expr]) === undefined
      : key.icuOrder !== undefined && key.icuOrder === icuCollationOf(scope, [expr]))
  )
}

/** The expression as the table's own are kept: over entry 0, through any opened sub-queries. Other columns are of no entry. */
export function asStored(rel: Rel, scope: PlanScope, expr: Expr): Expr {
  return mapVars(expr, (v) => {
    spend(5)
    const owner = scope.outer(v.up)
    const source = owner.sources[v.entry]
    if (source?.kind === 'inlined' && v.column > 0) return asStored(rel, source.scope, source.exprs[v.column - 1])
    return { ...v, up: 0, entry: getRel(owner, v.entry) === rel ? 0 : -1 }
  })
}

/** A partial index serves when each part of its predicate is one of the conditions, or follows from one. */
export function implied(rel: Rel, predicate: Expr, conditions: readonly Condition[]): boolean {
  const known = conditions.map((c) => asStored(rel, c.scope, c.expr))
  const follows = (p: Expr): boolean =>
    known.some((e) => sameWithValues(rel.scope, e, p)) ||
    (p.kind === 'or' && p.args.some(follows)) ||
    conditions.some((c) => followsFromBound(rel, p, c))
  return conjuncts(normalCondition(rel.scope, predicate)).every(follows)
}

/** `state = 'new'` says `state IS NOT NULL`, `state <> 'done'` and `state IN ('new', 'due')`. */
function followsFromBound(rel: Rel, p: Expr, c: Condition): boolean {
  const [first] = p.kind === 'func' ? p.args : p.kind === 'anyall' ? [p.left] : 'arg' in p ? [p.arg] : [p]
  const column = first && bare(first)
  if (column?.kind !== 'var' || column.column <= 0) return false
  // A child table's own column is not among its parent's.
  if (column.column > rel.scope.entry(rel.entry).columns.length) return false
  if (p.kind === 'isnull')
    return p.negated && !p.row && strictOperands(c.scope, c.expr).some((e) => isColumn(rel, c.scope, e, column.column))
  // Only where equal values are the same: 1.0 and 1.00 can be told apart.
  const type = keyType(rel, column)
  if (!(textLike.has(type) || isInteger(type) || /[BE]/.test(typeOf(c.scope, type).category))) return false
  // A value in the column's place would not compare by the column's collation.
  if (isIcu(rel.scope.entry(rel.entry).columns[column.column - 1].collation ?? 0)) return false
  return boundsOf(rel, c, column).some(({ strategy, value, list, convert }) => {
    if (strategy !== equal || convert !== undefined) return false
    const items = !list ? [value] : value.kind === 'array' && !value.nested ? value.items : undefined
    return items?.every(
      (item) =>
        (icuCollationOf(c.scope, [item]) ?? ownCollationOf(c.scope, [item])) === undefined &&
        decide(
          c.scope,
          mapVars(p, (v) => (v.column === column.column ? item : v)),
        ) === true,
    )
  })
}

/** What a condition cannot be true without: none of these is NULL. */
export function strictOperands(scope: PlanScope, e: Expr): readonly Expr[] {
  if (e.kind === 'func') return functionRow(scope.builder.context, e.func)?.strict ? e.args : []
  if (e.kind === 'anyall') return e.any && functionRow(scope.builder.context, e.func)?.strict ? [e.left] : []
  return e.kind === 'isnull' && e.negated ? [e.arg] : e.kind === 'var' ? [e] : []
}
