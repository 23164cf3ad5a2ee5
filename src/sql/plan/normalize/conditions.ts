/**
 * The normal form of a condition: negations stand at the leaves, and nothing remains that constants and parameters decide.
 * These rules may treat NULL as false, so they apply only to a whole condition and to the operands of its ANDs and ORs.
 */
import { knobs, probe } from '../../../base/index.ts'
import { deriveAll, outputsOf } from '../../bind/collation.ts'
import { conjuncts, exprKey, mapChildren, queryUsesLevel, raise, sameExpr, usesLevel } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import { type OperatorRow, operatorByOid } from '../../functions/catalog-rows.ts'
import type { BoolExpr, Expr, RowCompare, SubLink } from '../../query.ts'
import { boolOid, recordOid } from '../../types/oids.ts'
import { typeOf } from '../expressions/compile.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { isOneExpression } from '../expressions/routine.ts'
import { acts } from '../expressions/volatility.ts'
import { containsSublink } from '../joins/rel.ts'
import { isJoinable } from '../joins/semi-join.ts'
import { decide } from '../parameter-values.ts'
import { type PlanScope, refersOut } from '../scope.ts'
import { dropDecidedBranches } from './branches.ts'
import { equatedSides } from './operands.ts'
import { type Rule, rewrite } from './rule.ts'
import { inlineCall } from './scalar-functions.ts'

export const conditionRules: readonly Rule<Expr>[] = [
  pushNot,
  inlineCall,
  dropTruthTest,
  allToAny,
  valuesToList,
  liftFixedKey,
  splitRowSubquery,
  notDistinctToEqual,
  liftOuterConditions,
  dropDecidedArms,
  factorOr,
  orToList,
  (scope, e) => (e.kind === 'and' || e.kind === 'or' ? undefined : dropDecidedBranches(scope, e)),
]

/** Returns the same object if it is normal already. */
export function normalCondition(scope: PlanScope, condition: Expr): Expr {
  for (let e = condition; ;) {
    if (e.kind === 'and' || e.kind === 'or')
      e = flattened(mapChildren(e, (arg) => normalCondition(scope, arg)) as BoolExpr)
    const next = rewrite(conditionRules, scope, e)
    if (next === undefined) return e
    e = next
  }
}

function flattened(e: BoolExpr): BoolExpr {
  if (!e.args.some(({ kind }) => kind === e.kind)) return e
  return { ...e, args: e.args.flatMap((arg) => (arg.kind === e.kind ? (arg as BoolExpr).args : arg)) }
}

const not = (arg: Expr): Expr => ({ kind: 'not', arg, type: boolOid, typmod: -1 })
const truth = (value: boolean): Expr => ({ kind: 'const', text: value ? 't' : 'f', type: boolOid, typmod: -1 })
const isTrue = (e: Expr): boolean => e.kind === 'const' && e.text === 't'
const isFalse = (e: Expr): boolean => e.kind === 'const' && e.text === 'f'

const opposites = { '=': '<>', '<>': '=', '<': '>=', '>=': '<', '>': '<=', '<=': '>' } as const

function negatorOf(operator: number | undefined): OperatorRow | undefined {
  return operatorByOid(operatorByOid(operator ?? 0)?.negator ?? 0)
}

function negatedOperators(
  test: RowCompare['test'],
  operators: readonly number[],
): Pick<RowCompare, 'test' | 'funcs' | 'operators'> | undefined {
  const rows = operators.map(negatorOf)
  if (!rows.every((row) => row !== undefined)) return undefined
  return { test: opposites[test], funcs: rows.map(({ code }) => code), operators: rows.map(({ oid }) => oid) }
}

/** `NOT (a < 1 OR b IS NULL)` becomes `a >= 1 AND b IS NOT NULL`, which indexes and statistics understand. */
function pushNot(_scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'not') return undefined
  const { arg } = e
  switch (arg.kind) {
    case 'not':
      return arg.arg
    case 'and':
    case 'or':
      return { ...arg, kind: arg.kind === 'and' ? 'or' : 'and', args: arg.args.map(not) }
    case 'isnull':
      return arg.row ? undefined : { ...arg, negated: !arg.negated }
    case 'booltest':
    case 'distinct':
      return { ...arg, negated: !arg.negated }
    case 'func':
    case 'anyall': {
      const negator = negatorOf(arg.operator)
      if (negator === undefined) return undefined
      const call = { func: negator.code, operator: negator.oid }
      return arg.kind === 'func' ? { ...arg, ...call } : { ...arg, ...call, any: !arg.any }
    }
    case 'rowcompare': {
      const negated = negatedOperators(arg.test, arg.operators)
      return negated && { ...arg, ...negated }
    }
    case 'sublink':
      return arg.link === 'all' ? notAll(arg) : undefined
    default:
      return undefined
  }
}

/** Returns the negation of `x <> ALL (query)`. */
function notAll(e: Expr & { kind: 'sublink' }): Expr | undefined {
  const negated = e.test === '<>' ? negatedOperators(e.test, e.operators!) : undefined
  return negated && { ...e, ...negated, link: 'any' }
}

/** `x <> ALL (query)` becomes `NOT (x IN (query))`, which is hashed. */
function allToAny(_scope: PlanScope, e: Expr): Expr | undefined {
  const any = e.kind === 'sublink' && e.link === 'all' ? notAll(e) : undefined
  return any && not(any)
}

/** `a IN (VALUES (1), (2))` and `a IN (SELECT 1)` become `a = ANY (ARRAY[…])`, whose values statistics and indexes can use. */
function valuesToList(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'sublink' || e.link !== 'any' || e.left!.length !== 1) return undefined
  const { query } = e
  const [[{ expr: output }], [entry]] = [query.targets, query.entries]
  const isValues = entry?.kind === 'values' && query.from.length === 1 && output.kind === 'var' && output.up === 0
  if (!isOneExpression(isValues ? { ...query, entries: [] } : query) || query.entries.length > 1) return undefined
  const items = isValues ? entry.rows.map((row) => row[output.column - 1]) : [output]
  return items[0].type === output.type ? anyOf(scope, e.left![0], e.operators![0], items) : undefined
}

/** `(a, b) IN (SELECT x, 1 …)` becomes `b = 1 AND a IN (SELECT x …)`. Without other keys, EXISTS remains. */
function liftFixedKey(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'sublink' || e.link !== 'any' || e.test !== '=') return undefined
  const { query, left, funcs, operators } = e as Required<SubLink>
  if (query.setOperation || query.distinct || query.groupingSets || query.hasSrf || query.windows.length > 0)
    return undefined
  const outputs = outputsOf(query)
  const at = outputs.findIndex(
    ({ expr }) => !usesLevel(expr, 0) && !refersOut(scope, (level) => usesLevel(expr, level)),
  )
  if (at < 0 || acts(scope, e)) return undefined
  const value = outputs[at].expr
  if (deriveAll(scope.builder.context, scope, [value]).strength !== 'default') return undefined
  const result = { type: boolOid, typmod: -1 }
  const rest = { ...query, targets: query.targets.filter((target) => target !== outputs[at]) }
  const others = <T>(list: readonly T[]): T[] => list.toSpliced(at, 1)
  return conjunction([
    { kind: 'func', func: funcs[at], operator: operators[at], args: [left[at], value], ...result },
    left.length === 1
      ? { kind: 'sublink', link: 'exists', query: rest, ...result }
      : { ...e, query: rest, left: others(left), funcs: others(funcs), operators: others(operators) },
  ])
}

/** `a = 1 OR a = $1` becomes `a = ANY (ARRAY[1, $1])`, which is one search of an index, in its order. */
function orToList(scope: PlanScope, e: Expr): Expr | undefined {
  const [first] = e.kind === 'or' && knobs.orRewrites ? e.args : []
  if (e.kind !== 'or' || first?.kind !== 'func' || equatedSides(scope, first).length === 0) return undefined
  const [left] = first.args
  const items = e.args.flatMap((arm) =>
    arm.kind === 'func' && arm.operator === first.operator && sameExpr(arm.args[0], left) ? arm.args[1] : [],
  )
  return items.length === e.args.length && !acts(scope, left) ? anyOf(scope, left, first.operator!, items) : undefined
}

/** Returns `left operator ANY (ARRAY[items])` if the items are fixed values of one type. */
function anyOf(scope: PlanScope, left: Expr, operator: number, items: readonly Expr[]): Expr | undefined {
  const { oid, array, category } = typeOf(scope, items[0].type)
  const func = operatorByOid(operator)?.code
  if (func === undefined || array === 0 || category === 'A' || category === 'P') return undefined
  if (!items.every((item) => item.type === oid && isFixed(scope, item))) return undefined
  if (deriveAll(scope.builder.context, scope, items).strength !== 'default') return undefined
  const right: Expr = { kind: 'array', element: oid, items, nested: false, type: array, typmod: -1 }
  return { kind: 'anyall', any: true, func, operator, left, right, type: boolOid, typmod: -1 }
}

/** `(a, b) > (SELECT x, y …)` compares with the fields of one scalar subquery, which an index can be searched by. */
function splitRowSubquery(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'sublink' || e.link !== 'row' || e.test === '<>' || queryUsesLevel(e.query, 1)) return undefined
  const { query, left, funcs, operators, test } = e as Required<SubLink>
  if (query.distinct || query.setOperation || query.hasSrf || acts(scope, e)) return undefined
  if (operators.some((operator) => operatorByOid(operator) === undefined)) return undefined
  const items = outputsOf(query).map(({ expr }) => expr)
  const targets = [{ expr: { kind: 'row' as const, items, type: recordOid, typmod: -1 }, name: 'row', junk: false }]
  const arg: Expr = { kind: 'sublink', link: 'scalar', query: { ...query, targets }, type: recordOid, typmod: -1 }
  const right = items.map(
    ({ type, typmod }, field): Expr => ({ kind: 'field', arg, field, name: `f${field + 1}`, type, typmod }),
  )
  const result = { type: boolOid, typmod: -1 }
  if (test !== '=') return { kind: 'rowcompare', test, funcs, operators, left, right, ...result }
  return conjunction(
    left.map((own, i) => ({ kind: 'func', func: funcs[i], operator: operators[i], args: [own, right[i]], ...result })),
  )
}

/** `c IS TRUE`, `c = true`, `coalesce(c, false)` and `CASE WHEN c THEN true END` become `c`. An index may hold such a test of a column. */
function dropTruthTest(_scope: PlanScope, e: Expr): Expr | undefined {
  const [tested, value] = truthTest(e) ?? []
  if (tested?.type !== boolOid || (tested.kind === 'var' && !isUnequal(e))) return undefined
  return value ? tested : not(tested)
}

const isUnequal = (e: Expr): boolean => e.kind === 'func' && operatorByOid(e.operator ?? 0)?.name === '<>'

/** Returns the operand, and the value that it must have. */
function truthTest(e: Expr): readonly [Expr, boolean] | undefined {
  if (e.kind === 'booltest') return e.negated || e.test === 'unknown' ? undefined : [e.arg, e.test === 'true']
  if (e.kind === 'coalesce') return e.args.length === 2 && isFalse(e.args[1]) ? [e.args[0], true] : undefined
  if (e.kind === 'case') {
    const [{ when, then }] = e.whens
    const isPlain = e.arg === undefined && e.whens.length === 1 && (e.otherwise === undefined || isFalse(e.otherwise))
    return isPlain && isTrue(then) ? [when, true] : undefined
  }
  if (e.kind !== 'func' || e.args.length !== 2 || e.args[0].type !== boolOid) return undefined
  const name = operatorByOid(e.operator ?? 0)?.name
  const side = e.args.findIndex((arg) => isTrue(arg) || isFalse(arg))
  return side < 0 || (name !== '=' && name !== '<>')
    ? undefined
    : [e.args[1 - side], isTrue(e.args[side]) === (name === '=')]
}

/** `a IS NOT DISTINCT FROM $1` becomes `a = $1` or `a IS NULL`, by the parameter's value. */
function notDistinctToEqual(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'distinct' || !e.negated || operatorByOid(e.operator) === undefined) return undefined
  const [arg, value] = isFixed(scope, e.left) ? [e.right, e.left] : [e.left, e.right]
  const isNull = isFixed(scope, arg) ? undefined : decide(scope, value, 'is null', (v) => v === null)
  if (isNull === undefined) return undefined
  if (isNull) return { kind: 'isnull', arg, negated: false, row: false, type: boolOid, typmod: -1 }
  return { kind: 'func', func: e.func, operator: e.operator, args: [e.left, e.right], type: boolOid, typmod: -1 }
}

/** `EXISTS (… WHERE b AND t.a = 1)` becomes `t.a = 1 AND EXISTS (… WHERE b)`, which an index of `t` may serve. */
function liftOuterConditions(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'sublink' || e.link !== 'exists' || !isJoinable(e.query)) return undefined
  const parts = conjuncts(e.query.where)
  const isOuter = (part: Expr): boolean => !usesLevel(part, 0) && usesLevel(part, 1) && !containsSublink(part)
  const lifted = parts.filter((part) => isOuter(part) && !scope.isVolatile(part))
  if (lifted.length === 0) return undefined
  const query = { ...e.query, where: conjunction(parts.filter((part) => !lifted.includes(part))) }
  return conjunction([...lifted.map((part) => raise(part, -1, 1)), { ...e, query }])
}

/** `$1 IS NULL OR a = $1` becomes true or `a = $1`. The plan then assumes the outcome. */
function dropDecidedArms(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'or' || isFixed(scope, e)) return undefined
  const args: Expr[] = []
  for (const arm of e.args) {
    const parts = conjuncts(arm)
    const outcomes = parts.map((part) => decide(scope, part))
    if (outcomes.includes(false)) continue
    const open = parts.filter((_, i) => outcomes[i] === undefined)
    if (open.length === 0) return truth(true)
    args.push(open.length === parts.length ? arm : conjunction(open)!)
  }
  if (args.length === e.args.length && args.every((arm, i) => arm === e.args[i])) return undefined
  return args.length > 1 ? { ...e, args } : (args[0] ?? truth(false))
}

/** `(a AND b) OR (a AND c)` becomes `a AND (b OR c)`, which exposes join keys and filters. */
function factorOr(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'or' || !knobs.orRewrites || e.args.length > knobs.maxFactoredOrArms) return undefined
  if (!e.args.some(({ kind }) => kind === 'and')) return undefined
  const arms = e.args.map((arm) => conjuncts(arm))
  const keys = arms.map((arm) => new Set(arm.map(exprKey)))
  const shared = arms[0].filter((part) => keys.every((arm) => arm.has(exprKey(part))) && !acts(scope, part))
  if (shared.length === 0) return undefined
  probe('orRewrites')
  const taken = new Set(shared.map(exprKey))
  const rests = arms.map((arm) => conjunction(arm.filter((part) => !taken.has(exprKey(part)))))
  // a OR (a AND b) is a.
  return conjunction(rests.every((rest) => rest !== undefined) ? [...shared, { ...e, args: rests }] : shared)
}
