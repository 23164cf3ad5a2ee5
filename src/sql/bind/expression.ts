/**
 * Expressions: syntax to bound trees. Each node resolves names, chooses operators and functions and converts types.
 *
 * Not here: calls with their clauses (function-call.ts), subscripts (subscript.ts), sub-queries' insides (select.ts).
 */

import type { A_Expr, Node, SubLink as RawSubLink, RowExpr, TypeCast } from '@pgsql/types'
import { DbError, knobs } from '../../base/index.ts'
import type { Expr, Query, RowCompare, SubLink } from '../query.ts'
import { isTrueArray } from '../types/container/array.ts'
import * as oid from '../types/oids.ts'
import { chooseOperator, operatorCall, settlePolymorphic } from './calls.ts'
import { baseType, coerce, coerceBoolean, commonType, tryCoerce, unify, untyped } from './coerce.ts'
import { declaredCollation } from './collation.ts'
import { bindColumnRef } from './column-ref.ts'
import { errorAt, notePlace, placeOf, typeOf } from './context.ts'
import { bounded, isBounded } from './effort.ts'
import { selectField } from './fields.ts'
import { bindFunctionCall, bindGrouping, refuseSets } from './function-call.ts'
import { jsonBinders } from './json-constructors.ts'
import { forEachChild as forEach, type QueryScope, repeated } from './scope.ts'
import { bindSubselect, wrapWithTypes } from './select.ts'
import { subscript } from './subscript.ts'
import { spread } from './target.ts'
import { formatType, nameParts, resolveTypeName } from './type-name.ts'
import { bindMergeAction } from './writes/returning.ts'

export const booleanType = { type: oid.boolOid, typmod: -1 } as const

export function bindExpr(scope: QueryScope, node: Node): Expr {
  if (!isBounded()) return bounded(scope.context, () => bindExpr(scope, node))
  const kind = Object.keys(node)[0]
  const bind = binders[kind] ?? jsonBinders[kind]
  if (bind === undefined) throw new DbError('feature_not_supported', `${kind} is not supported in expressions`)
  const expr = bind(scope, node[kind as never])
  if (expr.kind !== 'const') notePlace(expr, startOf(node))
  return expr
}

/** Of operators, so that long chains are not gone down again for each link. */
const starts = new WeakMap<object, number>()

/** Where an expression begins: its leftmost part. */
function startOf(node: any): number {
  const above: any[] = []
  let inner = node[Object.keys(node)[0]]
  let start = starts.get(inner)
  while (start === undefined) {
    const first = inner.lexpr ?? inner.testexpr ?? inner.arg
    // A place of 0 is left out, and some nodes have none.
    if (first === undefined) start = (inner.location ?? 0) as number
    else {
      above.push(inner)
      inner = first[Object.keys(first)[0]]
      start = starts.get(inner)
    }
  }
  for (const operator of above.reverse()) {
    start = Math.min(start, operator.location ?? Number.POSITIVE_INFINITY)
    if (operator.lexpr !== undefined) starts.set(operator, start)
  }
  return start
}

/** The operators of a chain from its first, when it is a long one: `a + b + c` is (a + b) + c. */
function chainOf(node: A_Expr): A_Expr[] {
  const chain: A_Expr[] = []
  for (let next: A_Expr | undefined = node; next?.kind === 'AEXPR_OP' && next.lexpr !== undefined;) {
    chain.push(next)
    next = (next.lexpr as { A_Expr?: A_Expr }).A_Expr
  }
  return chain.reverse()
}

function isLongChain(node: A_Expr): boolean {
  let depth = 0
  for (let next: A_Expr | undefined = node; next?.kind === 'AEXPR_OP' && depth < knobs.minOperatorChain; depth++)
    next = (next.lexpr as { A_Expr?: A_Expr } | undefined)?.A_Expr
  return depth === knobs.minOperatorChain
}

function bindChain(scope: QueryScope, node: A_Expr): Expr {
  const [innermost, ...operators] = chainOf(node)
  const first = bindOperator(scope, innermost)
  let last = first
  const steps = operators.map((o) => {
    const before: Expr = { kind: 'casevalue', type: last.type, typmod: last.typmod }
    last = operatorCall(scope.context, nameParts(o.name), before, bindExpr(scope, o.rexpr!), o.location ?? 0)
    return last
  })
  return { kind: 'chain', first, steps, type: last.type, typmod: last.typmod }
}

export function bindList(scope: QueryScope, nodes: readonly Node[] | undefined): Expr[] {
  return (nodes ?? []).map((n) => bindExpr(scope, n))
}

function rowItems(scope: QueryScope, { args }: RowExpr): Expr[] {
  return bindList(scope, spread(scope, args))
}

export function textConst(text: string | undefined, type: number, at?: number): Expr {
  return { kind: 'const', text, type, typmod: -1, at }
}

const binders: Record<string, (scope: QueryScope, node: any) => Expr> = {
  A_Const: bindConst,
  ColumnRef: bindColumnRef,
  ParamRef: (scope, node) => {
    const p = scope.context.parameters
    const number: number = node.number ?? 0
    if (!p.allowed || number < 1 || number > 65535) {
      throw errorAt(
        scope.context,
        node.location,
        new DbError('undefined_parameter', `there is no parameter $${number}`),
      )
    }
    return { kind: 'param', number, type: p.use(number), typmod: -1 }
  },
  A_Expr: bindOperator,
  BoolExpr: (scope, node) => {
    const what = node.boolop === 'AND_EXPR' ? 'AND' : node.boolop === 'OR_EXPR' ? 'OR' : 'NOT'
    const args = node.args.map((a: Node) => coerceBoolean(scope.context, bindExpr(scope, a), what, locationOf(a)))
    if (what === 'NOT') return { kind: 'not', arg: args[0], ...booleanType }
    return { kind: what === 'AND' ? 'and' : 'or', args, ...booleanType }
  },
  NullTest: (scope, node) => {
    const arg = bindExpr(scope, node.arg)
    const row =
      arg.kind === 'row' ||
      typeOf(scope.context, baseType(scope.context, arg.type)).kind === 'c' ||
      arg.type === oid.recordOid
    return {
      kind: 'isnull',
      arg: settleUnknown(scope, arg),
      negated: node.nulltesttype === 'IS_NOT_NULL',
      row,
      ...booleanType,
    }
  },
  BooleanTest: (scope, node) => {
    const name: string = node.booltesttype
    const arg = coerceBoolean(scope.context, bindExpr(scope, node.arg), name.replaceAll('_', ' '), locationOf(node.arg))
    const test = name.endsWith('TRUE') ? 'true' : name.endsWith('FALSE') ? 'false' : 'unknown'
    return { kind: 'booltest', arg, test, negated: name.startsWith('IS_NOT'), ...booleanType }
  },
  FuncCall: bindFunctionCall,
  CaseExpr: bindCase,
  CoalesceExpr: (scope, node) => {
    const { exprs, type, typmod } = unify(scope.context, bindList(scope, node.args), 'COALESCE', node.location)
    refuseSets(scope, exprs, 'COALESCE')
    return { kind: 'coalesce', args: exprs, type, typmod }
  },
  MinMaxExpr: (scope, node) => {
    const greatest = node.op === 'IS_GREATEST'
    const { exprs, type, typmod } = unify(
      scope.context,
      bindList(scope, node.args),
      greatest ? 'GREATEST' : 'LEAST',
      node.location,
    )
    if (!typeOf(scope.context, type).ordered)
      throw new DbError(
        'undefined_function',
        `could not identify a comparison function for type ${formatType(scope.context, type, -1)}`,
      )
    return { kind: 'minmax', greatest, args: exprs, type, typmod }
  },
  A_ArrayExpr: (scope, node) => bindArray(scope, node, undefined),
  RowExpr: (scope, node) => ({
    kind: 'row',
    items: rowItems(scope, node).map((e) => {
      const settled = settleUnknown(scope, e)
      if (e.kind === 'const') untyped.set(settled, e)
      return settled
    }),
    type: oid.recordOid,
    typmod: -1,
  }),
  SubLink: bindSubLink,
  TypeCast: bindCast,
  A_Indirection: bindIndirection,
  SQLValueFunction: bindSqlValue,
  CollateClause: (scope, node) => {
    const arg = settleUnknown(scope, bindExpr(scope, node.arg))
    try {
      const collation = declaredCollation(scope.context, arg.type, node.collname)
      return { kind: 'collate', arg, collation, type: arg.type, typmod: arg.typmod }
    } catch (error) {
      throw error instanceof DbError ? errorAt(scope.context, node.location, error) : error
    }
  },
  GroupingFunc: bindGrouping,
  MergeSupportFunc: bindMergeAction,
  // No node of the parser: what `t.*` or DEFAULT stands for in a list.
  Bound: (_scope, { expr }) => expr,
  SetToDefault: () => {
    throw new DbError('syntax_error', 'DEFAULT is not allowed in this context')
  },
  CurrentOfExpr: () => {
    throw new DbError('feature_not_supported', 'WHERE CURRENT OF is not supported')
  },
}

export function locationOf(node: Node | undefined): number | undefined {
  if (node === undefined) return undefined
  const inner = (node as any)[Object.keys(node)[0]]
  return inner?.location ?? 0
}

/** An untyped literal or parameter that nothing gave a type becomes text. */
export function settleUnknown(scope: QueryScope, expr: Expr): Expr {
  return expr.type === oid.unknownOid ? (tryCoerce(scope.context, expr, oid.textOid, -1, 'implicit') ?? expr) : expr
}

function bindConst(_scope: QueryScope, node: any): Expr {
  const at = node.location ?? 0
  if (node.isnull) return textConst(undefined, oid.unknownOid, at)
  if (node.ival !== undefined) return textConst(String(node.ival.ival ?? 0), oid.int4Oid, at)
  if (node.boolval !== undefined) return textConst(node.boolval.boolval ? 't' : 'f', oid.boolOid, at)
  if (node.sval !== undefined) return textConst(node.sval.sval ?? '', oid.unknownOid, at)
  if (node.fval !== undefined) {
    const written: string = node.fval.fval.replaceAll('_', '')
    const [, sign, digits] = /^(-?)(\d{1,40}|0[xob][\da-f]+)$/i.exec(written) ?? []
    if (digits === undefined) return textConst(written, oid.numericOid, at)
    // The lexer has judged the digits without their sign.
    const value = sign === '' ? BigInt(digits) : -BigInt(digits)
    const type =
      value === -2147483648n ? oid.int4Oid : BigInt.asIntN(64, value) === value ? oid.int8Oid : oid.numericOid
    return textConst(value.toString(), type, at)
  }
  const bits: string = node.bsval.bsval
  const text = bits.startsWith('x')
    ? [...bits.slice(1)].map((d) => Number.parseInt(d, 16).toString(2).padStart(4, '0')).join('')
    : bits.slice(1)
  return textConst(text, 1560, at)
}

function bindOperator(scope: QueryScope, node: A_Expr): Expr {
  const at = node.location ?? 0
  const name = nameParts(node.name)
  switch (node.kind) {
    case 'AEXPR_OP':
      // A domain's check holds 'casevalue' for the value.
      if (scope.clause !== 'check' && isLongChain(node)) return bindChain(scope, node)
      return bindPlainOperator(scope, node, name, at)
    case 'AEXPR_OP_ANY':
    case 'AEXPR_OP_ALL':
      return anyAll(
        scope,
        name,
        bindExpr(scope, node.lexpr!),
        bindExpr(scope, node.rexpr!),
        node.kind === 'AEXPR_OP_ANY',
        at,
      )
    case 'AEXPR_DISTINCT':
    case 'AEXPR_NOT_DISTINCT':
      return bindDistinct(scope, node, at)
    case 'AEXPR_NULLIF': {
      const call = operatorCall(scope.context, name, bindExpr(scope, node.lexpr!), bindExpr(scope, node.rexpr!), at)
      if (call.kind !== 'func' || call.operator === undefined || call.type !== oid.boolOid)
        throw new DbError('datatype_mismatch', 'NULLIF requires = operator to yield boolean')
      const [left, right] = call.args
      return {
        kind: 'nullif',
        func: call.func,
        operator: call.operator,
        left,
        right,
        type: left.type,
        typmod: left.typmod,
      }
    }
    case 'AEXPR_IN':
      return bindIn(scope, node, name[0] === '<>', at)
    case 'AEXPR_LIKE':
    case 'AEXPR_ILIKE':
    case 'AEXPR_SIMILAR':
      return operatorCall(scope.context, name, bindExpr(scope, node.lexpr!), bindExpr(scope, node.rexpr!), at)
    default:
      return bindBetween(scope, node, at)
  }
}

function bindPlainOperator(scope: QueryScope, node: A_Expr, name: string[], at: number): Expr {
  const rawRight = node.rexpr as any
  const rawLeft = node.lexpr as any
  if (rawLeft?.RowExpr && rawRight?.SubLink?.subLinkType === 'EXPR_SUBLINK') {
    const link: RawSubLink = {
      ...rawRight.SubLink,
      subLinkType: 'ROWCOMPARE_SUBLINK',
      testexpr: node.lexpr,
      operName: node.name,
    }
    return bindSubLink(scope, link)
  }
  // Entries of rows are matched pair by pair while untyped literals among them have no type yet.
  if (rawLeft?.RowExpr && rawRight?.RowExpr) {
    return compareRows(
      scope,
      name[name.length - 1],
      rowItems(scope, rawLeft.RowExpr),
      rowItems(scope, rawRight.RowExpr),
      at,
    )
  }
  const left = node.lexpr === undefined ? undefined : bindExpr(scope, node.lexpr)
  const right = bindExpr(scope, node.rexpr!)
  return operatorCall(scope.context, name, left, right, at)
}

function isNullConst(e: Expr): boolean {
  return e.kind === 'const' && e.text === undefined
}

function requireAsLong(scope: QueryScope, left: readonly Expr[], right: readonly Expr[], at?: number): void {
  if (left.length !== right.length)
    throw errorAt(scope.context, at, new DbError('syntax_error', 'unequal number of entries in row expressions'))
}

export function compareRows(
  scope: QueryScope,
  test: string,
  left: readonly Expr[],
  right: readonly Expr[],
  at?: number,
): Expr {
  requireAsLong(scope, left, right, at)
  if (left.length === 0)
    throw errorAt(scope.context, at, new DbError('feature_not_supported', 'cannot compare rows of zero length'))
  if (!['=', '<>', '<', '<=', '>', '>='].includes(test)) {
    throw errorAt(
      scope.context,
      at,
      new DbError('feature_not_supported', `could not determine interpretation of row comparison operator ${test}`),
    )
  }
  const calls = left.map((l, i) => operatorCall(scope.context, [test], l, right[i], at))
  for (const c of calls)
    if (c.type !== oid.boolOid)
      throw new DbError('datatype_mismatch', 'row comparison operator must yield type boolean')
  if (calls.length === 1) return calls[0]
  if (test === '=') return { kind: 'and', args: calls, ...booleanType }
  if (test === '<>') return { kind: 'or', args: calls, ...booleanType }
  requireRowOrder(scope, calls, test, at)
  return {
    kind: 'rowcompare',
    test: test as RowCompare['test'],
    funcs: calls.map((c: any) => c.func),
    operators: calls.map((c: any) => c.operator),
    left: calls.map((c: any) => c.args[0]),
    right: calls.map((c: any) => c.args[1]),
    ...booleanType,
  }
}

/** Rows are compared by B-tree operators, which users cannot define. */
function requireRowOrder({ context }: QueryScope, calls: readonly Expr[], test: string, at?: number): void {
  if (!calls.some((call) => call.kind === 'func' && call.operator! >= oid.firstUserOid)) return
  const message = `could not determine interpretation of row comparison operator ${test}`
  const hint = 'Row comparison operators must be associated with btree operator families.'
  throw errorAt(context, at, new DbError('feature_not_supported', message, { hint }))
}

function requireBoolean({ context }: QueryScope, call: Expr, message: string, at: number): void {
  if (call.type !== oid.boolOid) throw errorAt(context, at, new DbError('datatype_mismatch', message))
}

/** A row with its untyped literals left untyped, or any other expression. */
export function bindOpenRow(scope: QueryScope, node: Node): Expr {
  const row = (node as any).RowExpr
  return row
    ? {
        kind: 'row',
        items: spread(scope, row.args).map((a: Node) => bindOpenRow(scope, a)),
        type: oid.recordOid,
        typmod: -1,
      }
    : bindExpr(scope, node)
}

function bindDistinct(scope: QueryScope, node: A_Expr, at: number): Expr {
  const rows = (node.lexpr as any)?.RowExpr && (node.rexpr as any)?.RowExpr
  const left = rows ? bindOpenRow(scope, node.lexpr!) : bindExpr(scope, node.lexpr!)
  const right = rows ? bindOpenRow(scope, node.rexpr!) : bindExpr(scope, node.rexpr!)
  const negated = node.kind === 'AEXPR_NOT_DISTINCT'
  if (isNullConst(right))
    return { kind: 'isnull', arg: settleUnknown(scope, left), negated: !negated, row: false, ...booleanType }
  if (isNullConst(left))
    return { kind: 'isnull', arg: settleUnknown(scope, right), negated: !negated, row: false, ...booleanType }
  if (left.kind === 'row' && right.kind === 'row') {
    requireAsLong(scope, left.items, right.items, at)
    const parts = left.items.map((l, i) => distinctOf(scope, l, right.items[i], negated, at))
    return { kind: negated ? 'and' : 'or', args: parts, ...booleanType }
  }
  return distinctOf(scope, left, right, negated, at)
}

function distinctOf(scope: QueryScope, left: Expr, right: Expr, negated: boolean, at: number): Expr {
  const call = operatorCall(scope.context, ['='], left, right, at) as any
  requireBoolean(scope, call, 'IS DISTINCT FROM requires = operator to yield boolean', at)
  return {
    kind: 'distinct',
    func: call.func,
    operator: call.operator,
    left: call.args[0],
    right: call.args[1],
    negated,
    ...booleanType,
  }
}

function bindIn(scope: QueryScope, node: A_Expr, negated: boolean, at: number): Expr {
  const list = (node.rexpr as any).List.items as any[]
  const rows = (node.lexpr as any)?.RowExpr && list.every((n) => n.RowExpr)
  const left = rows ? bindOpenRow(scope, node.lexpr!) : bindExpr(scope, node.lexpr!)
  const items = list.map((n) => (rows ? bindOpenRow(scope, n) : bindExpr(scope, n)))
  const op = negated ? '<>' : '='
  // Items without variables become one array test; the others are compared one by one.
  const plain = items.filter((e) => e.kind !== 'row' && !containsVar(e))
  const others = items.filter((e) => e.kind === 'row' || containsVar(e))
  const parts: Expr[] = []
  if (left.kind !== 'row' && plain.length > 1) {
    const type = commonType(scope.context, [left.type, ...plain.map((e) => e.type)], undefined)
    const array = type === undefined ? 0 : typeOf(scope.context, type).array
    if (type !== undefined && array !== 0 && type !== oid.recordOid) {
      const converted = plain.map((e) => coerce(scope.context, e, type, -1, 'implicit', at))
      const list: Expr = { kind: 'array', element: type, items: converted, nested: false, type: array, typmod: -1 }
      const test = anyAll(scope, [op], left, list, !negated, at)
      parts.push(test.kind === 'anyall' ? { ...test, inList: true } : test)
    } else others.push(...plain)
  } else others.push(...plain)
  for (const item of others) {
    repeated(left)
    if (left.kind === 'row' && item.kind === 'row') parts.push(compareRows(scope, op, left.items, item.items, at))
    else parts.push(coerceBoolean(scope.context, operatorCall(scope.context, [op], left, item, at), 'IN', at))
  }
  if (parts.length === 1) return parts[0]
  return { kind: negated ? 'and' : 'or', args: parts, ...booleanType }
}

function containsVar(e: Expr): boolean {
  if (e.kind === 'var' || e.kind === 'sublink') return true
  let found = false
  const visit = (x: Expr): void => {
    if (x.kind === 'var' || x.kind === 'sublink') found = true
    else forEach(x, visit)
  }
  forEach(e, visit)
  return found
}

function bindBetween(scope: QueryScope, node: A_Expr, at: number): Expr {
  const written: Node[] = [node.lexpr!, ...(node.rexpr as any).List.items]
  const rows = written.every((n) => 'RowExpr' in n)
  const [value, low, high] = written.map((n) => (rows ? bindOpenRow : bindExpr)(scope, n))
  const op = (symbol: string, a: Expr, b: Expr) =>
    rows && a.kind === 'row' && b.kind === 'row'
      ? compareRows(scope, symbol, a.items.map(repeated), b.items.map(repeated), at)
      : operatorCall(scope.context, [symbol], repeated(a), repeated(b), at)
  const inside = (a: Expr, b: Expr): Expr => ({
    kind: 'and',
    args: [op('>=', value, a), op('<=', value, b)],
    ...booleanType,
  })
  const outside = (a: Expr, b: Expr): Expr => ({
    kind: 'or',
    args: [op('<', value, a), op('>', value, b)],
    ...booleanType,
  })
  switch (node.kind) {
    case 'AEXPR_BETWEEN':
      return inside(low, high)
    case 'AEXPR_NOT_BETWEEN':
      return outside(low, high)
    case 'AEXPR_BETWEEN_SYM':
      return { kind: 'or', args: [inside(low, high), inside(high, low)], ...booleanType }
    default:
      return { kind: 'and', args: [outside(low, high), outside(high, low)], ...booleanType }
  }
}

export function anyAll(scope: QueryScope, name: string[], left: Expr, right: Expr, any: boolean, at: number): Expr {
  const c = scope.context
  const array =
    right.type === oid.unknownOid
      ? coerce(c, right, operandArrayType(scope, name, left, at), -1, 'implicit', at)
      : right
  const element = typeOf(c, baseType(c, array.type)).element
  if (!isTrueArray(typeOf(c, baseType(c, array.type)))) {
    throw errorAt(c, at, new DbError('wrong_object_type', `op ANY/ALL (array) requires array on right side`))
  }
  const call = operatorCall(c, name, left, { kind: 'casevalue', type: element, typmod: -1 }, at) as any
  if (call.type !== oid.boolOid)
    throw errorAt(c, at, new DbError('wrong_object_type', 'op ANY/ALL (array) requires operator to yield boolean'))
  const wanted = call.args[1].type
  const converted =
    wanted === element ? array : coerce(c, array, typeOf(c, wanted).array || array.type, -1, 'implicit', at)
  return {
    kind: 'anyall',
    any,
    func: call.func,
    operator: call.operator,
    left: call.args[0],
    right: converted,
    ...booleanType,
  }
}

/** The type of the untyped array in `left op ANY (…)`: an array of the operator's right operand. */
function operandArrayType({ context: c }: QueryScope, name: string[], left: Expr, at: number): number {
  const { row, args } = chooseOperator(c, name, left.type, oid.unknownOid, at)
  const declared = settlePolymorphic(c, args, [left.type, oid.unknownOid], row.result)?.args[1] ?? args[1]
  // Composite and reg* types share their operators, but only their own input functions read their literals.
  const shared = (declared === oid.recordOid || declared === oid.oidOid) && args[0] === declared
  const element = shared ? baseType(c, left.type) : declared
  const { array } = typeOf(c, element)
  if (array !== 0) return array
  throw new DbError('undefined_object', `could not find array type for data type ${formatType(c, element, -1)}`)
}

function bindCase(scope: QueryScope, node: any): Expr {
  const c = scope.context
  let arg: Expr | undefined
  let value: Expr | undefined
  if (node.arg) {
    arg = settleUnknown(scope, bindExpr(scope, node.arg))
    value = { kind: 'casevalue', type: arg.type, typmod: arg.typmod }
  }
  const whens = node.args.map((w: any) => {
    const raw = bindExpr(scope, w.CaseWhen.expr)
    const when = value === undefined ? raw : operatorCall(c, ['='], value, raw, w.CaseWhen.location)
    return { when: coerceBoolean(c, when, 'CASE/WHEN', placeOf(when)), then: bindExpr(scope, w.CaseWhen.result) }
  })
  const otherwise = node.defresult ? bindExpr(scope, node.defresult) : undefined
  // ELSE leads when the common type is sought, as in PostgreSQL.
  const results = [otherwise ?? textConst(undefined, oid.unknownOid), ...whens.map((w: any) => w.then)]
  const { exprs, type, typmod } = unify(c, results, 'CASE', node.location)
  refuseSets(scope, [...(arg ? [arg] : []), ...whens.map((w: any) => w.when), ...exprs], 'CASE')
  return {
    kind: 'case',
    arg,
    whens: whens.map((w: any, i: number) => ({ when: w.when, then: exprs[i + 1] })),
    otherwise: otherwise === undefined ? undefined : exprs[0],
    type,
    typmod,
  }
}

function bindArray(scope: QueryScope, node: any, target: number | undefined): Expr {
  const c = scope.context
  const elements: Node[] = node.elements ?? []
  const elementTarget = target === undefined ? undefined : typeOf(c, target).element
  const items = elements.map((e) => {
    const inner = (e as any).A_ArrayExpr
    return inner ? bindArray(scope, inner, target) : bindExpr(scope, e)
  })
  const nested = elements.some((e) => (e as any).A_ArrayExpr) || items.some((i) => isArray(scope, i.type))
  if (items.length === 0 && target === undefined) {
    throw errorAt(
      c,
      node.location,
      new DbError('indeterminate_datatype', 'cannot determine type of empty array', {
        hint: 'Explicitly cast to the desired type, for example ARRAY[]::integer[].',
      }),
    )
  }
  if (target !== undefined) {
    const to = nested ? target : elementTarget!
    return {
      kind: 'array',
      element: elementTarget!,
      nested,
      type: target,
      typmod: -1,
      items: items.map((e) => coerce(c, e, to, -1, 'explicit', node.location)),
    }
  }
  const { exprs, type } = unify(c, items, 'ARRAY', node.location)
  if (nested) return { kind: 'array', element: typeOf(c, type).element, items: exprs, nested, type, typmod: -1 }
  const array = typeOf(c, type).array
  if (array === 0) {
    throw errorAt(
      c,
      node.location,
      new DbError('undefined_object', `could not find array type for data type ${formatType(c, type, -1)}`),
    )
  }
  return { kind: 'array', element: type, items: exprs, nested: false, type: array, typmod: -1 }
}

function isArray(scope: QueryScope, type: number): boolean {
  const t = typeOf(scope.context, type)
  return t.kind !== 'd' && isTrueArray(t)
}

function bindCast(scope: QueryScope, node: TypeCast): Expr {
  const c = scope.context
  const { type, typmod } = resolveTypeName(c, node.typeName!)
  const raw = node.arg as any
  if (raw.A_ArrayExpr) {
    const target = baseType(c, type)
    if (isArray(scope, target))
      return coerce(c, bindArray(scope, raw.A_ArrayExpr, target), type, typmod, 'explicit', node.location)
  }
  const arg = bindExpr(scope, node.arg!)
  if (type === oid.unknownOid) return arg
  return coerce(c, arg, type, typmod, 'explicit', node.location ?? locationOf(node.arg))
}

function bindIndirection(scope: QueryScope, node: any): Expr {
  let out = bindExpr(scope, node.arg)
  let subscripts: any[] = []
  const flush = () => {
    if (subscripts.length > 0) out = subscript(scope, out, subscripts, undefined)
    subscripts = []
  }
  for (const step of node.indirection as any[]) {
    if (step.A_Indices) subscripts.push(step.A_Indices)
    else if (step.String) {
      flush()
      out = selectField(scope, out, step.String.sval)
    } else throw new DbError('feature_not_supported', 'row expansion via "*" is not supported here')
  }
  flush()
  return out
}

function bindSqlValue(_scope: QueryScope, node: any): Expr {
  const name = String(node.op)
    .replace(/^SVFOP_/, '')
    .toLowerCase()
  const precision: number = node.typmod ?? -1
  const types: Record<string, number> = {
    current_date: oid.dateOid,
    current_time: oid.timetzOid,
    current_time_n: oid.timetzOid,
    current_timestamp: oid.timestamptzOid,
    current_timestamp_n: oid.timestamptzOid,
    localtime: oid.timeOid,
    localtime_n: oid.timeOid,
    localtimestamp: oid.timestampOid,
    localtimestamp_n: oid.timestampOid,
  }
  return { kind: 'sqlvalue', name: name.replace(/_n$/, ''), type: types[name] ?? oid.nameOid, typmod: precision }
}

function bindSubLink(scope: QueryScope, node: RawSubLink): Expr {
  const at = node.location ?? 0
  if (scope.clause === 'call')
    throw errorAt(scope.context, at, new DbError('feature_not_supported', 'cannot use subquery in CALL argument'))
  const query = bindSubselect(scope, node.subselect!)
  const visible = query.targets.filter((t) => !t.junk)
  const kind = node.subLinkType
  if (kind === 'EXISTS_SUBLINK') return { kind: 'sublink', link: 'exists', query, ...booleanType }
  if (kind === 'EXPR_SUBLINK' || kind === 'ARRAY_SUBLINK') {
    if (visible.length !== 1)
      throw errorAt(scope.context, at, new DbError('syntax_error', 'subquery must return only one column'))
    const { type, typmod } = visible[0].expr
    if (kind === 'EXPR_SUBLINK') return { kind: 'sublink', link: 'scalar', query, type, typmod }
    const array = isArray(scope, type) ? type : typeOf(scope.context, type).array
    return { kind: 'sublink', link: 'array', query, type: array, typmod: -1 }
  }
  const raw = node.testexpr as any
  const left = raw.RowExpr ? rowItems(scope, raw.RowExpr) : [bindExpr(scope, node.testexpr!)]
  if (left.length !== visible.length) {
    throw errorAt(
      scope.context,
      at,
      new DbError(
        'syntax_error',
        left.length < visible.length ? 'subquery has too many columns' : 'subquery has too few columns',
      ),
    )
  }
  const name = node.operName ? nameParts(node.operName) : ['=']
  const calls = left.map((l, i) => {
    const column: Expr = { kind: 'casevalue', type: visible[i].expr.type, typmod: visible[i].expr.typmod }
    return operatorCall(scope.context, name, l, column, at) as any
  })
  for (const call of calls) requireBoolean(scope, call, 'row comparison operator must yield type boolean', at)
  if (calls.length > 1) requireRowOrder(scope, calls, name.at(-1)!, at)
  // The sub-query's columns are converted to what the operators take.
  const converted = convertTargets(
    scope,
    query,
    calls.map((call) => call.args[1].type),
  )
  const link: SubLink['link'] = kind === 'ALL_SUBLINK' ? 'all' : 'any'
  return {
    kind: 'sublink',
    link: kind === 'ROWCOMPARE_SUBLINK' ? 'row' : link,
    query: converted,
    left: calls.map((call) => call.args[0]),
    funcs: calls.map((call) => call.func),
    operators: calls.map((call) => call.operator),
    test: name.at(-1) as RowCompare['test'],
    ...booleanType,
  }
}

function convertTargets(scope: QueryScope, query: Query, types: number[]): Query {
  const visible = query.targets.filter((t) => !t.junk)
  if (visible.every((t, i) => t.expr.type === types[i])) return query
  return wrapWithTypes(scope.context, query, types)
}
