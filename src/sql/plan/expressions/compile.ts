/**
 * Bound expressions to closures over an execution's registers. A closure is made once per plan; constants are parsed
 * and folded here, functions looked up, so that running one is calls and loads only.
 *
 * `uses` collects the registers an expression reads, so that operators can tell what to keep.
 *
 * Not here: sub-queries (sublink.ts) and calls of user functions (routine.ts).
 */

import { DbError, knobs, WAIT } from '../../../base/index.ts'
import { functionRow, operatorCall, withBuiltinOperators } from '../../bind/calls.ts'
import { errorAt } from '../../bind/context.ts'
import { inputSuspends, literalContext } from '../../bind/domain-calls.ts'
import { spend } from '../../bind/effort.ts'
import { exprKey, raise, rowPresence, tableOidColumn } from '../../bind/scope.ts'
import { formatType } from '../../bind/type-name.ts'
import { liveColumns, liveNumbers } from '../../catalog/column-order.ts'
import { relationOfType } from '../../catalog/derived-parts.ts'
import { missingHint } from '../../catalog/extensions.ts'
import { hasPart, isObjectName } from '../../catalog/stored-constants.ts'
import type { Eval, Execution } from '../../execute/execution.ts'
import { Journal } from '../../execute/journal.ts'
import { readingExpressions } from '../../execute/lookahead.ts'
import type { Computation } from '../../execute/operators/basic.ts'
import { checkedInput } from '../../execute/user-calls.ts'
import type { Term } from '../../execute/vector/term.ts'
import type { CallSite, FunctionCode } from '../../functions/function.ts'
import { meterInput } from '../../functions/metering.ts'
import { castBetween, codeOf, mayWait, slowCode } from '../../functions/registry.ts'
import type { Const, CurrentRow, Distinct, EntryColumn, Expr, Func, NullIf, Var } from '../../query.ts'

import { CompositeType } from '../../types/container/record.ts'
import { isRelativeTime } from '../../types/datetime/datetime-types.ts'
import { firstUserOid, recordOid, textOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { readsPerRow, volatileCall } from '../cluster-planning.ts'
import { requireBuiltinExecute } from '../query-privileges.ts'
import { withRecordedCall } from '../reads/followed-sources.ts'
import type { PlanScope } from '../scope.ts'
import { virtualValue } from '../virtual-columns.ts'
import { callCaseRules, collatedCode, equalityType, foldingOf, orderedType, withInputCollation } from './collation.ts'
import { buildAnyAll } from './compile-any.ts'
import { anyCall, callNode, checkingDomains, compileChain, routineCall } from './compile-call.ts'
import {
  compileArray,
  compileField,
  compileRow,
  compileSubscript,
  recordAs,
  withVectorBounds,
} from './compile-composite.ts'
import { compileJson } from './compile-json.ts'
import { buildBoolean, buildCase, buildCoalesce, buildNot, buildNullTest } from './compile-logic.ts'
import { isFixed, isImmutable } from './constant-folding.ts'
import type { Source } from './generate.ts'
import { inlinedCall } from './inline.ts'
import { compileRoutine } from './routine.ts'
import { noteSettingChanges } from './setting-changes.ts'
import { hasSteadyParts, isSteady, oncePerExecution } from './steady.ts'
import { compileSublink } from './sublink.ts'
import { versionColumn, wholeKeyCtid } from './system-columns.ts'
import { userOperatorSublink, userOperatorTest } from './user-operator.ts'

export interface Compiled {
  readonly eval: Eval
  /** Registers it reads. */
  readonly uses: Set<number>
  /** The value, when it is known now. */
  readonly constant: { readonly value: Value } | undefined
  /** The register it is a plain copy of. */
  readonly register: number | undefined
  /** Contains a sub-plan, or something that other nodes are asked for: may suspend. */
  readonly suspends: boolean
  readonly volatile: boolean
  /** For a routine that takes the expression into its own generated code. */
  readonly node: Node
  /** The node, if batches may compute it. */
  readonly term: Term | undefined
  readonly laterTerm: Term | undefined
}

/** Remembers the order of the additions, so that each subexpression can tell its own. */
class RegisterLog extends Set<number> {
  readonly log: number[] = []

  override add(register: number): this {
    this.log.push(register)
    return super.add(register)
  }
}

/** Properties gathered while one expression is compiled. */
export class Collector {
  readonly uses = new RegisterLog()
  suspends = false
  volatile = false
  /** Counts its uncorrelated subqueries, which `suspends` and `volatile` leave out. */
  subqueries = 0
  /** Some subquery stands where only a closure can reach it. */
  hidesSubquery = false
  operations = 0
  /** The expression selects rows. PostgreSQL does not say how often it calls a stable function there. */
  isCondition = false
  journal: Journal | undefined

  /** For what has effects, or may give another value the next time. */
  once(node: Node): Node {
    if (node.constant !== undefined) return node
    this.journal ??= new Journal()
    return { ...node, eval: this.journal.part(node.eval), once: true, emit: undefined, steady: false }
  }
}

export function compile(scope: PlanScope, expr: Expr, isCondition = false): Compiled {
  const c = new Collector()
  c.isCondition = isCondition
  const node = build(scope, expr, c)
  const term =
    c.suspends || c.volatile || c.hidesSubquery || c.operations > knobs.maxVectorOperations ? undefined : node
  if (c.subqueries > 0) c.suspends = c.volatile = true
  scope.builder.noteUses(c.uses)
  const whole = c.suspends && c.journal !== undefined ? c.journal.whole(node.eval) : node.eval
  if (c.suspends && readsPerRow(scope, expr)) readingExpressions.add(whole)
  return {
    eval: whole,
    uses: c.uses,
    constant: node.constant,
    register: node.register,
    suspends: c.suspends,
    volatile: c.volatile,
    node,
    term: c.subqueries > 0 ? undefined : term,
    laterTerm: term,
  }
}

/**
 * For operators that take batches: an expression that may suspend or is volatile joins the computations below them, which
 * run row by row. With a filter, it runs only for the rows that pass.
 */
export function computeBelow(scope: PlanScope, expr: Expr, below: Computation[], filter?: Eval): Compiled {
  const c = compile(scope, expr)
  return c.suspends || c.volatile ? movedBelow(scope, c, expr.type, below, filter) : c
}

/** Adds a compiled expression to the computations below, and returns its register as an expression. */
export function movedBelow(scope: PlanScope, c: Compiled, type: number, below: Computation[], filter?: Eval): Compiled {
  const register = scope.builder.allocate(typeOf(scope, type))
  const value: Eval = filter === undefined ? c.eval : (x) => (filter(x) === true ? c.eval(x) : null)
  below.push({ eval: value, register, uses: c.uses, suspends: true })
  const uses = new Set<number>()
  const node = fromRegister(register, { uses })
  return { ...c, eval: node.eval, node, term: node, laterTerm: node, register, uses, suspends: false }
}

export interface Node extends Term {
  /** Always NULL, but something is computed for what it may raise. */
  readonly missing?: boolean
  /** A part of the journal: it needs an execution. */
  readonly once?: boolean
  /** Returns a JavaScript expression that does what `eval` does. */
  readonly emit?: ((out: Source) => string) | undefined
}

export type Build = (expr: Expr) => Node

export function literal(value: Value): Node {
  return { eval: () => value, constant: { value } }
}

export function fromRegister(register: number, c: { uses: Set<number> }): Node {
  c.uses.add(register)
  return { eval: (x) => x.r[register], register }
}

function build(scope: PlanScope, expr: Expr, c: Collector): Node {
  spend(20)
  if (scope.substitutions.size > 0 && expr.kind !== 'const' && expr.kind !== 'param') {
    const known = scope.substitutions.get(exprKey(expr))
    if (known !== undefined) return fromRegister(known, c)
  }
  const { builder } = scope
  const { sessionReads } = builder
  if (expr.kind === 'sqlvalue' || expr.kind === 'viatext') builder.sessionReads++
  const parts: Node[] = []
  const { log } = c.uses
  const firstRead = log.length
  const { subqueries } = c
  const built = buildKind(scope, expr, c, (e) => {
    const part = build(scope, e, c)
    parts.push(part)
    return part
  })
  const node = withVectorBounds(expr, built)
  if (node.shape === undefined && c.subqueries > subqueries) c.hidesSubquery = true
  if (node.constant !== undefined || node.once || parts.includes(node)) return node
  if (node.shape === undefined && node.register === undefined) node.reads ??= [...new Set(log.slice(firstRead))]
  if (parts.length > 0) c.operations++
  if (parts.some((p) => p.constant === undefined) || !isImmutable(scope, expr))
    return !c.suspends && c.subqueries === 0 && isSteady(scope, expr, parts)
      ? oncePerExecution(scope, node, builder.sessionReads > sessionReads)
      : node
  // All it is made of is known: so is the result, unless it raises, which is left to the time it runs.
  try {
    const value = node.eval({ types: scope.builder.context.types, r: [] as Value[] } as Execution)
    if (valueBytes(value) > knobs.maxCachedConstantBytes) scope.builder.reuse = 'never'
    return literal(value)
  } catch (error) {
    if (error instanceof DbError) return node
    throw error
  }
}

function buildKind(scope: PlanScope, expr: Expr, c: Collector, sub: Build): Node {
  switch (expr.kind) {
    case 'const':
      return buildConstant(scope, expr, sub)
    case 'param': {
      const i = expr.number - 1
      const argument = scope.inlined?.args[i]
      return argument ?? { eval: (x) => x.p[i], emit: () => `p[${i}]`, parameter: true, steady: true }
    }
    case 'var':
      return buildVar(scope, expr, c)
    case 'casevalue': {
      const register = scope.caseRegisters[scope.caseRegisters.length - 1]
      return fromRegister(register, c)
    }
    case 'func':
      return buildCall(scope, expr, sub, c)
    case 'and':
    case 'or':
      return buildBoolean(expr.kind, expr.args.map(sub))
    case 'not':
      return buildNot(sub(expr.arg))
    case 'isnull':
      return buildNullTest(expr, sub(expr.arg))
    case 'booltest': {
      const wanted = expr.test === 'true' ? true : expr.test === 'false' ? false : null
      return anyCall((value) => (value === wanted) !== expr.negated, [sub(expr.arg)])
    }
    case 'distinct':
      return withEquality(scope, expr, c, sub, (equal) => (a, b, x) => {
        const isEqual = a === null || b === null ? a === b : equal(a, b, x)
        return isEqual === null ? null : isEqual === expr.negated
      })
    case 'nullif':
      return withEquality(
        scope,
        expr,
        c,
        sub,
        (equal) => (a, b, x) => (a !== null && b !== null && equal(a, b, x) ? null : a),
      )
    case 'case':
      return buildCase(scope, expr, sub)
    case 'chain':
      return compileChain(scope, expr, sub)
    case 'json':
      return compileJson(scope, expr, c, sub)
    case 'coalesce':
      return buildCoalesce(expr.args.map(sub))
    case 'minmax': {
      const args = expr.args.map(sub)
      const type = orderedType(scope, expr)
      const sign = expr.greatest ? 1 : -1
      const better = (a: Value, b: Value): Value =>
        b !== null && (a === null || type.compare(b, a) * sign > 0) ? b : a
      return anyCall(args.length === 2 ? better : (...values) => values.slice(0, -1).reduce(better), args)
    }
    case 'array':
      return compileArray(scope, expr, sub)
    case 'row':
      return compileRow(scope, expr, sub)
    case 'rowcompare': {
      const test = rowComparison(scope, expr.test, expr.funcs, expr.left, expr.right)
      const l = expr.left.map((e) => sub(e).eval)
      const r = expr.right.map((e) => sub(e).eval)
      return {
        eval: (x) =>
          test(
            l.map((f) => f(x)),
            r.map((f) => f(x)),
            x,
          ),
      }
    }
    case 'subscript':
      return compileSubscript(scope, expr, sub)
    case 'field':
      return compileField(scope, expr, sub)
    case 'relabel':
      return buildRelabel(scope, expr, sub)
    case 'viatext':
      return buildViaText(scope, expr, c, sub)
    case 'arraycoerce':
      return buildArrayCoerce(scope, expr, c, sub)
    case 'domain':
      return buildDomain(scope, expr, c, sub)
    case 'anyall':
      return buildAnyAll(scope, expr, sub, c)
    case 'sublink': {
      const isUsers = (expr.operators?.[0] ?? 0) >= firstUserOid
      const node = isUsers ? undefined : compileSublink(scope, expr, sub, c.uses)
      if (node?.shape === undefined) c.suspends = c.volatile = true
      else c.subqueries++
      return node === undefined ? userOperatorSublink(scope, expr, sub, c) : c.once(node)
    }
    case 'sqlvalue':
      return buildSqlValue(scope, expr)
    case 'nextval': {
      const sequence = expr.sequence
      c.volatile = true
      c.suspends = true
      return c.once({ eval: volatileCall(scope, expr, 'nextval', (x) => x.session.sequences.next(x, sequence)) })
    }
    case 'current':
      c.suspends = true
      return { eval: (x) => currentRow(x, expr) }
    case 'collate':
      return sub(expr.arg)
    case 'agg': {
      // Of a query around this one: computed there, for its group.
      const known = scope.outer(expr.up).substitutions.get(exprKey(raise(expr, -expr.up)))
      if (known === undefined) throw new DbError('internal_error', 'an aggregate was not computed where it is needed')
      return fromRegister(known, c)
    }
    case 'window':
    case 'grouping':
    case 'srf':
      throw new DbError('internal_error', `${expr.kind} was not computed where it is needed`)
  }
}

export function typeOf(scope: PlanScope, oid: number, collation?: number): Type {
  return scope.builder.context.types.types.type(oid, collation)
}

const parsed = new WeakMap<Const, { value: Value; type: Type }>()

/** The value of a literal; a long one is parsed once per literal node. */
export function constantValue(scope: PlanScope, expr: Const): Value {
  if (expr.text === undefined) return null
  const type = typeOf(scope, expr.type)
  const keep = expr.text.length >= knobs.minCachedLiteralLength
  const known = keep ? parsed.get(expr) : undefined
  if (known !== undefined && known.type === type) return known.value
  let value: Value
  try {
    value = type.parse(expr.text, expr.typmod, literalContext(scope.builder.context, expr.type))
  } catch (error) {
    if (error instanceof DbError) throw errorAt(scope.builder.context, expr.at, error)
    throw error
  }
  if (isRelativeTime(type, expr.text)) scope.builder.reuse = 'never'
  else if (hasPart(scope.builder.context.types.types, type.oid, isObjectName)) sameCatalog(scope)
  else if (keep && type.category !== 'D' && type.category !== 'T') parsed.set(expr, { value, type })
  return value
}

export function sameCatalog({ builder }: PlanScope): void {
  if (builder.reuse === 'always') builder.reuse = 'same-catalog'
}

/** Returns the columns of an entry's whole row: a relation's as its row type has them, whatever FROM calls them. */
function rowColumns(scope: PlanScope, { entry, type }: Var): readonly EntryColumn[] {
  const { catalog } = scope.builder.context.names
  const e = scope.entry(entry)
  const own = e.kind === 'relation' ? catalog.relation(e.relation) : undefined
  // A table partition evaluates its parent's checks and trigger conditions.
  return ((own?.partitionOf && relationOfType(catalog, type)) ?? own ?? e).columns
}

function buildVar(scope: PlanScope, expr: Expr & { kind: 'var' }, c: Collector): Node {
  const owner = scope.outer(expr.up)
  if (owner.substitutions.size > 0 && expr.up > 0) {
    const known = owner.substitutions.get(exprKey({ ...expr, up: 0 }))
    if (known !== undefined) return fromRegister(known, c)
  }
  const source = owner.source(expr.entry)
  if (source.kind === 'inlined') {
    if (expr.column === 0) {
      const items = source.exprs
      const names = liveColumns(rowColumns(owner, expr)).map(({ name }) => name)
      return compileRow(source.scope, { kind: 'row', items, names, type: 2249, typmod: -1 }, (e) =>
        build(source.scope, e, c),
      )
    }
    return build(source.scope, source.exprs[expr.column - 1], c)
  }
  // A whole row is put together from its columns.
  if (expr.column === 0) {
    const entry = owner.entry(expr.entry)
    const columns = rowColumns(owner, expr)
    const live = liveNumbers(columns).flatMap((number) =>
      number > entry.columns.length ? [] : { col: columns[number - 1], number },
    )
    const items = live.map(
      ({ col, number }): Expr => ({
        kind: 'var',
        up: 0,
        entry: expr.entry,
        column: number,
        type: col.type,
        typmod: col.typmod,
      }),
    )
    const row = compileRow(
      owner,
      { kind: 'row', items, names: live.map(({ col }) => col.name), type: expr.type, typmod: -1 },
      (e) => build(owner, e, c),
    )
    const presence = owner.register(expr.entry, rowPresence)
    c.uses.add(presence)
    return { eval: (x) => (x.r[presence] === null ? null : row.eval(x)) }
  }
  const computed = virtualValue(
    scope.builder.context.names.catalog,
    owner.query,
    expr.up === 0 ? expr : { ...expr, up: 0 },
  )
  if (computed !== undefined) return build(owner, computed, c)
  const stored = fromRegister(owner.register(expr.entry, expr.column), c)
  return expr.column < 0 && expr.column > tableOidColumn ? versionColumn(owner, expr, stored, c) : stored
}

function currentRow(x: Execution, { cursor, parameter, relation }: CurrentRow): Value {
  const name = parameter === undefined ? cursor : x.p[parameter - 1]
  const key = x.session.currentRow(name ?? cursor, relation)
  if (key !== undefined) return key
  x.blocker = x.session
  return x.suspend(WAIT)
}

/** The code of a function for these argument types. Raises feature_not_supported when there is none. `more.args` give the collation. */
export function callable(
  scope: PlanScope,
  func: number,
  argTypes: readonly number[],
  resultType: number,
  typmod = -1,
  more?: Pick<CallSite, 'variadicArray' | 'columns'> & { readonly args?: readonly Expr[] },
): FunctionCode {
  const { context } = scope.builder
  const row = functionRow(context, func)
  if (row === undefined) throw new DbError('undefined_function', `function with OID ${func} does not exist`)
  if (row.volatility === 'v') scope.builder.unsteady++
  if (row.volatility !== 'i') scope.builder.sessionReads++
  const user = context.names.catalog.function(func)
  // A constructor of a range type is the system's code.
  if (user !== undefined && user.language !== 'internal')
    return compileRoutine(scope, withInputCollation(scope, user, more?.args ?? []), argTypes, more?.columns)
  requireBuiltinExecute(context.names.rights, row)
  const ordered = more?.args && row.name === 'array_sort' ? orderedType(scope, more.args[0]) : undefined
  const caseRules = more?.args && callCaseRules(scope, row.source, more.args)
  const code =
    (more?.args && collatedCode(scope, row.source, more.args)) ??
    codeOf(row, { argTypes, resultType, typmod, orderedType: ordered, caseRules, ...more }, context.types)
  if (code === undefined)
    throw new DbError('feature_not_supported', `function ${row.name} is not supported`, { hint: missingHint(row.name) })
  const slow = slowCode.get(row.source)
  if (slow !== undefined) scope.builder.slowDown(slow)
  return withRecordedCall(context, row, code)
}

/** @param make gets the test of equality. The last argument of its result is only passed on to that. */
function withEquality(
  scope: PlanScope,
  expr: Distinct | NullIf,
  c: Collector,
  sub: Build,
  make: (equal: FunctionCode) => FunctionCode,
): Node {
  const args = [expr.left, expr.right] as const
  const own = userOperatorTest(scope, expr, args, c)
  const code = make(own ?? callable(scope, expr.func, [expr.left.type, expr.right.type], 16, -1, { args }))
  const [left, right] = args.map(sub)
  return own === undefined ? anyCall(code, [left, right]) : { eval: (x) => code(left.eval(x), right.eval(x), x) }
}

export function buildCall(scope: PlanScope, expr: Func, sub: Build, c: Collector): Node {
  const { context } = scope.builder
  const row = functionRow(context, expr.func)
  if (row === undefined) throw new DbError('undefined_function', `function with OID ${expr.func} does not exist`)
  const args = expr.args.map(sub)
  const inlined = inlinedCall(scope, expr, args, (body, e) => build(body, e, c))
  if (inlined !== undefined) return inlined
  // VARIADIC array given to a function of VARIADIC "any": the binder says so by `variadic: false`.
  const site = { variadicArray: expr.variadic === false ? true : undefined, columns: expr.columns, args: expr.args }
  const plain = callable(
    scope,
    expr.func,
    // A NULL row does not carry its type.
    expr.args.map((a) => (row.source === 'hstore_from_record' && a.kind === 'relabel' ? a.arg.type : a.type)),
    expr.type,
    expr.typmod,
    site,
  )
  // int2 becomes an oid by way of int4.
  const code: FunctionCode =
    row.source === 'i2toi4' && oidLike.has(expr.type) ? (v: number) => v >>> 0 : (wholeKeyCtid(scope, expr) ?? plain)
  if (row.volatility === 'v') {
    c.volatile = true
    noteSettingChanges(scope, expr)
  }
  if (mayWait(row)) c.suspends = true
  const builtIn = context.names.catalog.function(expr.func) === undefined
  if (row.volatility !== 'i') sameCatalog(scope)
  const routine = builtIn ? checkingDomains(context, row, expr.type, expr.columns, code) : code
  const guarded = (node: Node): Node =>
    row.volatility === 'v' ? { ...node, eval: volatileCall(scope, expr, row.name, node.eval), emit: undefined } : node
  if (routine !== undefined) {
    c.suspends = true
    const call = routineCall(row, routine, args)
    const isSame = c.isCondition && row.volatility !== 'v' && hasSteadyParts(scope, args)
    return c.once(isSame ? oncePerExecution(scope, call, true) : guarded(call))
  }
  const fixed = expr.args.map((a) => isFixed(scope, a))
  const node = callNode(row, code, args, fixed)
  if (row.volatility === 'v') return c.once(guarded(node))
  const isUsual = code === plain && !(row.source.startsWith('text') && foldingOf(scope, expr.args) !== undefined)
  const name = isUsual ? row.source : undefined
  if (!node.missing) node.shape = { kind: 'call', name, code, args, strict: row.strict }
  return node
}

function buildRelabel(scope: PlanScope, expr: Expr & { kind: 'relabel' }, sub: Build): Node {
  const arg = sub(expr.arg)
  const to = typeOf(scope, expr.type)
  const from = typeOf(scope, expr.arg.type)
  if (from.oid === recordOid && to instanceof CompositeType) return mapped(arg, (v, x) => recordAs(to, v, x.types))
  const retag = retagger(to, from)
  if (expr.coerce === undefined || expr.typmod < 0) return retag === undefined ? arg : mapped(arg, retag)
  const { typmod } = expr
  const explicit = expr.coerce === 'explicit'
  return mapped(arg, (v) => to.coerce(retag === undefined ? v : retag(v), typmod, explicit))
}

/** oid and the types of names of objects, which are oids. */
const oidLike = new Set([26, 24, 2202, 2203, 2204, 2205, 2206, 3734, 3769, 4089, 4096, 4191])

/** Arrays carry their element type: a binary-compatible cast changes only that. */
function retagger(to: Type, from: Type): ((v: Value) => Value) | undefined {
  // The same 32 bits, without a sign and with one.
  if (from.oid === 23 && oidLike.has(to.oid)) return (v) => v >>> 0
  if (to.oid === 23 && oidLike.has(from.oid)) return (v) => v | 0
  // The row of a table that inherits from the other.
  if (to !== from && to instanceof CompositeType && from instanceof CompositeType) {
    const places = to.fields.map(({ name }) => from.fields.findIndex((f) => f.name === name))
    return (v) => to.row(places.map((i) => v.values[i]))
  }
  if (to === from || to.category !== 'A' || from.category !== 'A' || to.element === from.element) return undefined
  return (v) => Object.assign(Object.create(Object.getPrototypeOf(v)), v, { elementOid: to.element })
}

/** A strict unary step. */
export function mapped(arg: Node, map: (v: Value, x: Execution) => Value): Node {
  if (arg.constant?.value === null) return arg
  const a = arg.eval
  return {
    shape: { kind: 'map', map, arg },
    eval: (x) => {
      const v = a(x)
      return v === null ? null : map(v, x)
    },
    emit: (out) => {
      const v = out.temporary()
      return `((${v} = ${out.of(arg)}) === null ? null : ${out.value(map)}(${v}, x))`
    },
  }
}

/** A domain check that may wait cannot run while planning, so such a literal is read again at run time. */
function buildConstant(scope: PlanScope, expr: Const, sub: Build): Node {
  const value = constantValue(scope, expr)
  if (value === null || !inputSuspends(scope.builder.context, expr.type)) return literal(value)
  const { type, typmod } = expr
  return sub({ kind: 'viatext', arg: { ...expr, type: textOid }, type, typmod, form: 'implicit' })
}

function buildViaText(scope: PlanScope, expr: Expr & { kind: 'viatext' }, c: Collector, sub: Build): Node {
  const arg = sub(expr.arg)
  const from = typeOf(scope, expr.arg.type)
  const to = typeOf(scope, expr.type)
  const { typmod } = expr
  const toText = to.category === 'S' && typmod < 0 && to.oid !== 1042 && to.oid !== 18 && to.oid !== 19
  if (toText) return mapped(arg, (v, x) => from.format(v, x.types))
  const parse = meterInput(scope.builder.context.types, to)
  const read = (v: Value, x: Execution) => {
    const parsedValue = parse(from.format(v, x.types), x.types)
    return typmod < 0 ? parsedValue : to.coerce(parsedValue, typmod, expr.form === 'cast')
  }
  if (!inputSuspends(scope.builder.context, to.oid)) return mapped(arg, read)
  c.suspends = true
  return c.once(mapped(arg, (v, x) => checkedInput(x, read, () => read(v, x))))
}

function buildArrayCoerce(scope: PlanScope, expr: Expr & { kind: 'arraycoerce' }, c: Collector, sub: Build): Node {
  const arg = sub(expr.arg)
  const register = scope.builder.allocate()
  scope.caseRegisters.push(register)
  const each = build(scope, expr.each, c).eval
  scope.caseRegisters.pop()
  c.journal?.repeats()
  const element = typeOf(scope, expr.type).element
  return mapped(arg, (v, x) => {
    const items = v.items.map((item: Value) => {
      x.r[register] = item
      return each(x)
    })
    return Object.assign(Object.create(Object.getPrototypeOf(v)), v, { elementOid: element, items })
  })
}

function buildDomain(scope: PlanScope, expr: Expr & { kind: 'domain' }, c: Collector, sub: Build): Node {
  const arg = sub(expr.arg).eval
  const { catalog } = scope.builder.context.names
  const checks: { name: string; test: Eval }[] = []
  const domain = formatType(scope.builder.context, expr.type, -1)
  const { schema, name: dataType } = catalog.type(expr.type) ?? { schema: 0, name: domain }
  const fields = { schema: catalog.schema(schema)?.name, dataType }
  const register = scope.builder.allocate()
  let notNull = false
  for (let d = catalog.type(expr.type); d !== undefined && d.form === 'domain'; d = catalog.type(d.base!)) {
    if (d.notNull) notNull = true
    scope.caseRegisters.push(register)
    for (const check of d.checks ?? []) checks.push({ name: check.name, test: build(scope, check.check, c).eval })
    scope.caseRegisters.pop()
  }
  return {
    eval: (x) => {
      const v = arg(x)
      if (v === null && notNull) {
        throw new DbError('not_null_violation', `domain ${domain} does not allow null values`, fields)
      }
      x.r[register] = v
      for (const check of checks) {
        if (check.test(x) === false) {
          throw new DbError('check_violation', `value for domain ${domain} violates check constraint "${check.name}"`, {
            ...fields,
            constraint: check.name,
          })
        }
      }
      return v
    },
  }
}

export function rowComparison(
  scope: PlanScope,
  test: string,
  funcs: readonly number[],
  left: readonly Expr[],
  right: readonly Expr[],
): (l: readonly Value[], r: readonly Value[], x: Execution) => boolean | null {
  const codes = funcs.map((f, i) =>
    callable(scope, f, [left[i].type, right[i].type], 16, -1, { args: [left[i], right[i]] }),
  )
  if (test === '=' || test === '<>') {
    const decisive = test === '<>'
    return (l, r, x) => {
      let unknown = false
      for (let i = 0; i < codes.length; i++) {
        const v = l[i] === null || r[i] === null ? null : codes[i](l[i], r[i], x.types)
        if (v === decisive) return decisive
        if (v === null) unknown = true
      }
      return unknown ? null : !decisive
    }
  }
  // Row order: the first unequal pair decides; rows equal throughout satisfy <= and >=.
  const equal = left.map((e, i) => equalityBetween(scope, e, right[i]))
  const orEqual = test.endsWith('=')
  return (l, r, x) => {
    for (let i = 0; i < codes.length; i++) {
      if (l[i] === null || r[i] === null) return null
      if (!equal[i](l[i], r[i], x.types)) return codes[i](l[i], r[i], x.types)
    }
    return orEqual
  }
}

/** Of two types that one btree family holds: their values may count in other units, as those of dates and timestamps do. */
function equalityBetween(scope: PlanScope, first: Expr, second: Expr): FunctionCode {
  const [left, right] = [first.type, second.type]
  const type = equalityType(scope, first, second)
  if (left === right || type.fold !== undefined) return (a: Value, b: Value) => type.compare(a, b) === 0
  const [a, b] = [left, right].map((type): Expr => ({ kind: 'casevalue', type, typmod: -1 }))
  const { func } = operatorCall(withBuiltinOperators(scope.builder.context), ['='], a, b, undefined) as Func
  return callable(scope, func, [left, right], 16)
}

function buildSqlValue(scope: PlanScope, expr: Expr & { kind: 'sqlvalue' }): Node {
  sameCatalog(scope)
  const precision = expr.typmod
  const { reads } = scope.builder.context
  const type = typeOf(scope, expr.type)
  const timestamptz = typeOf(scope, 1184)
  const now = (x: Execution): Value => {
    if (reads !== undefined) reads(x.types).readsClock = true
    return x.types.transactionMicros
  }
  const cast = (to: number): ((v: Value, x: Execution) => Value) => {
    const code = castCode(scope, 1184, to)
    return (v, x) => (code === undefined ? v : code(v, x.types))
  }
  switch (expr.name) {
    case 'current_timestamp':
      return { eval: (x) => (precision >= 0 ? timestamptz.coerce(now(x), precision, true) : now(x)) }
    case 'current_date':
    case 'current_time':
    case 'localtime':
    case 'localtimestamp': {
      const convert = cast(expr.type)
      return {
        eval: (x) => {
          const v = convert(now(x), x)
          return precision >= 0 ? type.coerce(v, precision, true) : v
        },
      }
    }
    case 'current_schema':
      return { eval: (x) => x.session.currentSchema() ?? null }
    case 'current_catalog':
      return { eval: (x) => x.session.databaseName }
    case 'session_user':
      return { eval: (x) => x.session.sessionUser }
    default:
      return { eval: (x) => x.session.currentUser }
  }
}

function castCode(scope: PlanScope, from: number, to: number): FunctionCode | undefined {
  const row = castBetween(from, to)
  return row === undefined || row.method !== 'f' ? undefined : callable(scope, row.func, [from], to)
}
