/**
 * User functions in SQL: each statement of the body is planned for its call site and for the settings that estimates read, and run with
 * the arguments as parameters, in registers of its own. A set-returning one gives all rows of its last statement.
 *
 * Not here: functions in PL/pgSQL, and those in SQL that run other commands than queries (plpgsql/procedures.ts).
 */

import {
  DbError,
  END,
  knobs,
  ROW,
  requireOrderingThread,
  type Step,
  unlessDbError,
  unreachable,
  WAIT,
  YIELD,
} from '../../../base/index.ts'
import { accessShare, rowExclusive } from '../../../transaction/index.ts'
import { functionRow, settlePolymorphic } from '../../bind/calls.ts'
import { baseType, canCoerce, coerce, isPolymorphic } from '../../bind/coerce.ts'
import { type BindContext, ParameterTypes } from '../../bind/context.ts'
import { bounded } from '../../bind/effort.ts'
import { bindModifyNode } from '../../bind/modify.ts'
import { bindSelectNode, convertOutputs } from '../../bind/select.ts'
import { bodyStatement } from '../../bind/stored-statement.ts'
import { formatType } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import { type FunctionDescriptor, inputsOf } from '../../catalog/descriptors.ts'
import { splitPath } from '../../catalog/names.ts'
import { Rights } from '../../catalog/privileges.ts'
import { Execution, type Operator, suspended } from '../../execute/execution.ts'
import { termsOf } from '../../execute/session.ts'
import { StatementDriver } from '../../execute/statement-driver.ts'
import { complete } from '../../execute/user-calls.ts'
import type { AggregateCode, FunctionCode } from '../../functions/function.ts'
import { requireNoEscapes } from '../../parse/backslashes.ts'
import { type Node, parse } from '../../parse/parser.ts'
import type { Aggregate, EntryColumn, Expr, Func, Query, SetReturning, Target, WindowCall } from '../../query.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { recordOid, unknownOid, voidOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import { withReplanning } from '../cost/replanner.ts'
import type { Planner } from '../heavy-reads.ts'
import { containsSublink } from '../joins/rel.ts'
import { locksFor } from '../partition-reach.ts'
import { isReadOnly, lockList, type Plan } from '../plan.ts'
import { planQuery } from '../plan-query.ts'
import { checkRights, requireExecute } from '../query-privileges.ts'
import { PlanBuilder, type PlanScope } from '../scope.ts'
import { withVirtualValues } from '../virtual-columns.ts'
import { callable } from './compile.ts'
import { mayHaveEffects } from './volatility.ts'

const maxDepth = 100

/** What a column of the last statement becomes. */
type OutputType = Pick<EntryColumn, 'type' | 'typmod'>

interface Statement {
  /** Part of the statement that calls, for PostgreSQL: its errors do not tell of the function. */
  readonly inlined: boolean
  readonly operator: Operator
  readonly outputs: readonly number[]
  /** Its one column is the whole row that the function returns. */
  readonly givesRow: boolean
  /** Changes rows: it is run to its end, however many of them are wanted. */
  readonly writes: { readonly command: Query['command']; readonly relation: number } | undefined
  readonly locks: Plan['locks']
  readonly prunable: Plan['prunable']
  /** Looks at tables, and so at what others before it have done. */
  readonly looks: boolean
  readonly types: readonly Type[]
  readonly names: readonly string[]
  readonly builder: PlanBuilder
}

const bodies = new WeakMap<FunctionDescriptor, readonly Node[]>()

function bodyOf(f: FunctionDescriptor): readonly Node[] {
  let body = bodies.get(f)
  if (body === undefined) {
    body = parse(f.body).map((s) => s.node)
    bodies.set(f, body)
  }
  return body
}

/** Whether the session's routines run the function: what it does is not all queries, which are planned here. */
export function isProcedural(f: FunctionDescriptor): boolean {
  if (f.language === 'plpgsql') return true
  return f.language === 'sql' && f.sqlBody === undefined && !bodyOf(f).every(isQueryNode)
}

function isQueryNode(node: Node): boolean {
  return (
    'SelectStmt' in node || 'InsertStmt' in node || 'UpdateStmt' in node || 'DeleteStmt' in node || 'MergeStmt' in node
  )
}

/** The statements of a function at one place where it is called. */
class Body {
  statements: readonly Statement[] = []
  readonly #builder: PlanBuilder
  readonly #f: FunctionDescriptor
  readonly #results: readonly OutputType[]
  /** What they were planned by. */
  #catalog: Catalog | undefined
  #locks: Plan['locks'] = []
  /** The plans for this catalog, `statements` among them. */
  #variants: (readonly Statement[])[] = []

  constructor({ builder }: PlanScope, f: FunctionDescriptor, results: readonly OutputType[]) {
    this.#builder = builder
    this.#f = f
    this.#results = results
  }

  /** Whether `prepare` has nothing to do. */
  isReady(x: Execution): boolean {
    return this.#catalog === x.session.catalog && (this.#locks.length === 0 || x.shared.has(this))
  }

  /** Plans the statements and locks their tables, which the caller's plan does not list. The arguments may spare table partitions. */
  *prepare(x: Execution, args: readonly Value[]): Generator<Step, void, void> {
    const { session, tx } = x
    let locks = this.#locks
    const earlier = session.block.tx?.lockedTables.length ?? 0
    for (let isLocked = this.isReady(x); !isLocked; isLocked = this.#catalog === session.catalog) {
      if (this.#catalog !== session.catalog) this.#variants = []
      const isFull = this.#variants.length >= knobs.maxPlansPerStatement
      this.statements = this.#variants.find(fitsSettings) ?? (isFull ? this.statements : this.#plan(session.catalog))
      locks = this.statements.flatMap((s) => locksFor(session, tx, s, args))
      session.block.tx?.unlockOutdated(earlier, locks)
      for (const { key, mode } of locks)
        while (tx.lockTable(key, mode) === WAIT) {
          session.blocker = tx.blocker
          yield WAIT
        }
      for (const { builder } of this.statements) session.procedures.calls.requirePresent(builder.policyReadsRows)
      if (locks.length === this.#locks.length) x.shared.set(this, true)
      else x.shared.delete(this)
    }
    for (const { key, mode } of locks) if (mode === rowExclusive) session.relyOn(Number(key))
  }

  #plan(catalog: Catalog): readonly Statement[] {
    const f = this.#f
    const context = bodyContext(this.#builder.context, catalog, f)
    const queries =
      f.sqlBody?.statements.map((query) => bodyStatement(context, query)) ??
      bodyOf(f).map((node) => bindStatement(context, node))
    const statements = queries.map((query, i) =>
      planStatement(this.#builder, f, context, query, i, i === queries.length - 1 ? this.#results : undefined),
    )
    this.#variants.push(statements)
    this.#locks = statements.flatMap((s) => s.locks)
    this.#catalog = catalog
    if (statements.some((s) => s.builder.reuse === 'never')) this.#builder.reuse = 'never'
    return statements
  }
}

function fitsSettings(statements: readonly Statement[]): boolean {
  return statements.every(({ builder }) => [...builder.assumptions.values()].every(({ holds }) => holds([])))
}

/** Binds the queries of a quoted SQL body. Other commands give undefined. */
export function bindQuotedBody(outer: BindContext, f: FunctionDescriptor): (Query | undefined)[] {
  const context = bodyContext(outer, outer.names.catalog, f)
  return bodyOf(f).map((node) =>
    /^(Select|Insert|Update|Delete|Merge)Stmt$/.test(Object.keys(node)[0]) ? bindStatement(context, node) : undefined,
  )
}

export function bodyContext(outer: BindContext, catalog: Catalog, f: FunctionDescriptor): BindContext {
  const inputs = inputsOf(f)
  const strings = f.settings?.find((s) => s.startsWith('standard_conforming_strings='))
  if (f.sqlBody === undefined && (strings ? /=(of|f|n|0)/i.test(strings) : outer.planning?.hasEscapes))
    requireNoEscapes(f.body)
  const { rights, searchPath } = outer.names
  const path = f.settings?.find((s) => s.startsWith('search_path='))
  return {
    ...outer,
    names: {
      ...outer.names,
      catalog,
      rights: f.securityDefiner ? new Rights(catalog, catalog.role(f.owner)!) : rights,
      searchPath: path === undefined ? searchPath : splitPath(path.slice('search_path='.length)),
    },
    text: f.body,
    transitions: undefined,
    replicated: undefined,
    parameters: new ParameterTypes(
      inputs.map((a) => a.type),
      true,
      inputs.map((a) => a.name),
    ).withCollations(() => f.inputCollation),
  }
}

function bindStatement(context: BindContext, node: Node): Query {
  return 'SelectStmt' in node
    ? bindSelectNode(context, undefined, node, true)
    : bindModifyNode(context, undefined, node)
}

function planStatement(
  outer: PlanBuilder,
  f: FunctionDescriptor,
  context: BindContext,
  bound: Query,
  at: number,
  results: readonly OutputType[] | undefined,
): Statement {
  let query = bound
  const isVoid = results?.length === 1 && results[0].type === voidOid
  // What columns a record has is its own affair, unless the query defines them.
  const isOpen = results?.length === 1 && results[0].type === recordOid
  const visible = query.modify === undefined ? query.targets.filter((t) => !t.junk) : (query.modify.returning ?? [])
  const givesRow =
    results !== undefined &&
    visible.length === 1 &&
    visible[0].expr.type === f.result &&
    context.types.types.type(baseType(context, f.result)).kind === 'c'
  if (results !== undefined && !isVoid && !isOpen && !givesRow) query = returning(context, f, query, results)
  try {
    if (!context.names.rights.superuser) bounded(context, () => checkRights(context.names.rights, query))
  } catch (error) {
    ;(error as DbError).where = `SQL function "${f.name}" statement ${at + 1}`
    throw error
  }
  const { locks, prunable, functionBodies } = bounded(context, () => lockList(query, context.names.catalog, context))
  const plan: Planner = (adjust) => {
    const builder = new PlanBuilder(context, (outer.borrower?.source ?? outer).tables, outer.rows)
    builder.borrower = outer.borrower
    builder.runsWhole = builder.isGeneric = true
    builder.functionBodies = functionBodies
    adjust?.(builder)
    return { builder, planned: planQuery(builder, query, undefined) }
  }
  const { builder, planned } = withReplanning(plan, isReadOnly(query, locks))()
  builder.complete(planned.operator, planned.outputs)
  const targets = query.modify === undefined ? query.targets.filter((t) => !t.junk) : (query.modify.returning ?? [])
  // A query may change rows in WITH.
  const written = locks.find((l) => l.mode === rowExclusive)
  const relation = query.modify?.relation ?? (written && Number(written.key))
  return {
    inlined:
      query.entries.length === 0 && query.modify === undefined && !query.targets.some((t) => containsSublink(t.expr)),
    operator: planned.operator,
    outputs: planned.outputs,
    givesRow,
    writes: relation === undefined ? undefined : { command: query.command, relation },
    locks,
    prunable,
    looks: locks.length > 0 || query.entries.length > 0 || query.targets.some((t) => containsSublink(t.expr)),
    builder,
    types: targets.map((t) => context.types.types.type(t.expr.type)),
    names: targets.map((t) => t.name),
  }
}

/** The last statement with its columns as the function returns them: as if they were assigned. */
function returning(context: BindContext, f: FunctionDescriptor, query: Query, results: readonly OutputType[]): Query {
  const given = query.modify === undefined ? query.targets.filter((t) => !t.junk) : (query.modify.returning ?? [])
  const wrong = given.findIndex(
    ({ expr }, i) => i < results.length && !canCoerce(context, expr.type, results[i].type, 'assignment'),
  )
  if (given.length !== results.length || wrong >= 0) {
    const words = (type: number) => formatType(context, type, -1)
    const declared = results.length === 1 && f.result !== recordOid ? words(f.result) : 'record'
    const detail =
      given.length !== results.length
        ? `Final statement returns too ${given.length < results.length ? 'few' : 'many'} columns.`
        : results.length === 1
          ? `Actual return type is ${words(given[0].expr.type)}.`
          : `Final statement returns ${words(given[wrong].expr.type)} instead of ${words(results[wrong].type)} at column ${wrong + 1}.`
    const message = `return type mismatch in function declared to return ${declared}`
    throw new DbError('invalid_function_definition', message, { detail })
  }
  const fits = ({ expr }: Target, i: number) =>
    expr.type === results[i].type && (results[i].typmod < 0 || expr.typmod === results[i].typmod)
  if (given.every(fits)) return query
  if (query.modify === undefined) return convertOutputs(context, query, results, 'assignment')
  const converted = given.map((t, i) => ({
    ...t,
    expr: coerce(context, t.expr, results[i].type, results[i].typmod, 'assignment'),
  }))
  return { ...query, modify: { ...query.modify, returning: converted } }
}

/** Types of the columns a body must deliver: the OUT columns, the row type's, or the one result. */
function resultTypes(context: BindContext, f: FunctionDescriptor): OutputType[] {
  const outs = f.args.filter((a) => a.mode === 'o' || a.mode === 'b' || a.mode === 't')
  if (outs.length > 0) return outs.map(({ type }) => ({ type, typmod: -1 }))
  const type = context.types.types.type(f.result)
  if (type.kind === 'c') {
    return liveColumns(context.names.catalog.relationOf(type.relation).columns)
  }
  return [{ type: f.result, typmod: -1 }]
}

function isRow(scope: PlanScope, f: FunctionDescriptor): boolean {
  if (f.result === recordOid) return !f.args.some((a) => a.mode === 'o' || a.mode === 'b')
  return scope.builder.context.types.types.type(f.result).kind === 'c'
}

/** Whether it sees what was done before it, while its caller goes on seeing what it saw. */
function isOwnStatement(f: FunctionDescriptor, s: Statement): boolean {
  return f.volatility === 'v' && s.looks
}

/** A statement whose first step gave no row yet. */
interface Begun {
  readonly inner: Execution
  readonly step: Step
}

function begin(x: Execution, f: FunctionDescriptor, s: Statement, args: readonly Value[]): Execution {
  if (x.depth >= maxDepth) throw new DbError('statement_too_complex', 'stack depth limit exceeded')
  if (isOwnStatement(f, s)) x.tx.startStatement()
  const inner = new Execution(s.builder.registers, args, x.tx, x.session, x.depth + 1)
  inner.readsAllRows = f.returnsSet || s.writes !== undefined
  inner.startSlice()
  s.builder.running = inner
  for (const reset of s.builder.resets) reset(inner)
  s.operator.open(inner)
  return inner
}

/**
 * Runs the body, and returns up to `limit` rows of its last statement.
 *
 * @param begun the only statement, when it has begun already.
 */
function* run(
  x: Execution,
  f: FunctionDescriptor,
  body: Body,
  args: readonly Value[],
  rowOf: (s: Statement, inner: Execution) => Value,
  limit: number,
  begun?: Begun,
): Generator<Step, Value[], void> {
  if (begun === undefined) {
    // Recursion may take as long as a scan.
    if (x.depth > 0) yield YIELD
    yield* body.prepare(x, args)
  }
  const { statements } = body
  const rows: Value[] = []
  for (let i = 0; i < statements.length; i++) {
    const s = statements[i]
    const driver = new BodyStatement(x, f, s, args, rows, begun)
    try {
      if (s.writes !== undefined)
        x.session.requireWritable(s.writes.command.toUpperCase(), x.session.catalog.relation(s.writes.relation))
      for (let step = begun?.step ?? driver.advance(); step !== END; step = driver.advance()) {
        if (step === ROW) {
          if (i === statements.length - 1 && rows.length < limit) rows.push(rowOf(s, driver.x))
          if (rows.length === limit && !s.writes) break
          continue
        }
        x.session.blocker = driver.x.blocker
        yield step
        driver.x.startSlice()
      }
    } catch (error) {
      if (s.inlined && statements.length === 1) throw error
      throw x.session.procedures.explain(error, `SQL function "${f.name}" statement ${i + 1}`)
    } finally {
      driver.close()
    }
  }
  return rows
}

/** One statement of a call. */
class BodyStatement extends StatementDriver {
  readonly #caller: Execution
  readonly #function: FunctionDescriptor
  readonly #statement: Statement
  readonly #rows: Value[]
  readonly #resumeCaller: () => void
  #isChecking = false

  /** @param rows the call's result, which a restart empties */
  constructor(x: Execution, f: FunctionDescriptor, s: Statement, args: readonly Value[], rows: Value[], begun?: Begun) {
    super()
    this.#caller = x
    this.#function = f
    this.#statement = s
    this.#rows = rows
    this.#resumeCaller = x.tx.suspendStatement()
    // If the caller cannot restart, as in COPY, a trigger or a streaming query, this statement restarts alone.
    if (isOwnStatement(f, s) && !x.tx.run.rerunnable && x.tx.isolation === 'read committed')
      this.restartPoint = x.session.procedures.calls.markEffects()
    this.x = begun?.inner ?? begin(x, f, s, args)
  }

  /** Steps the query, and then the checks of its writes. */
  advance(): Step {
    if (!this.#isChecking) {
      const step = this.step(this, true, this.restartPoint !== undefined || this.x.tx.run.rerunnable)
      if (step !== END || !this.#statement.writes) return step
      this.#isChecking = true
    }
    return this.check(true)
  }

  next(inner: Execution): Step {
    return next(this.#statement, inner)
  }

  protected closeExecution(): void {
    this.#statement.operator.close(this.x)
    this.x.release()
    if (isOwnStatement(this.#function, this.#statement)) this.#resumeCaller()
  }

  protected reopen(): void {
    this.#rows.length = 0
    this.#isChecking = false
    this.x = begin(this.#caller, this.#function, this.#statement, this.x.p)
  }
}

function next(s: Statement, inner: Execution): Step {
  const { session } = inner
  const { procedures, running } = session
  session.running = inner
  procedures.calls.enter(inner)
  try {
    return s.operator.next(inner)
  } catch (error) {
    if (error !== suspended) throw error
    return inner.suspendedStep
  } finally {
    session.running = running
    procedures.calls.leave()
  }
}

/** A function's own terms hold for as long as it runs, and not while it waits. */
function onTerms(f: FunctionDescriptor, code: FunctionCode): FunctionCode {
  const terms = termsOf(f)
  if (terms === undefined) return code
  return (...args: any[]) => (args[args.length - 1] as Execution).session.actingAs(terms, () => code(...args))
}

/**
 * What a function reads is not among what its caller's plan names: where rights count, or its body was bound before, the plan
 * lasts as long as the catalog.
 */
function noteRights({ builder }: PlanScope, f: FunctionDescriptor): void {
  const asks = f.securityDefiner || f.sqlBody !== undefined || !builder.context.names.rights.superuser
  if (asks && builder.reuse === 'always') builder.reuse = 'same-catalog'
}

/** The function as it is called: for anyelement and the like it has the types of the arguments. */
function asCalled(context: BindContext, f: FunctionDescriptor, argTypes: readonly number[]): FunctionDescriptor {
  const inputs = f.args.filter((a) => a.mode !== 'o' && a.mode !== 't')
  if (inputs.length !== argTypes.length || !inputs.some((a) => isPolymorphic(a.type))) return f
  const declared = f.args.map((a) => a.type)
  const actual = f.args.map((a) => argTypes[inputs.indexOf(a)] ?? unknownOid)
  const settled = settlePolymorphic(context, declared, actual, f.result)
  if (settled === undefined) return f
  return { ...f, args: f.args.map((a, i) => ({ ...a, type: settled.args[i] })), result: settled.result }
}

/** Returns the body of a SQL function that is `SELECT expression` and runs on its caller's terms. Throws insufficient_privilege. */
export function bodyExpression(scope: PlanScope, declared: FunctionDescriptor, call: Func): Expr | undefined {
  const { context } = scope.builder
  if (declared.language !== 'sql' || declared.returnsSet || termsOf(declared) !== undefined) return undefined
  requireExecute(context.names.rights, declared)
  scope.builder.calls.inlined++
  const f = asCalled(
    context,
    declared,
    call.args.map((arg) => arg.type),
  )
  if (f.result === voidOid || f.result === recordOid || isRow(scope, f) || inputsOf(f).length !== call.args.length)
    return undefined
  const query = onlyQuery(context, f)
  return query && isOneExpression(query) ? query.targets[0].expr : undefined
}

/** Returns the body of a set-returning SQL function that is one SELECT without effects, and runs on its caller's terms. */
export function tableFunctionBody(context: BindContext, { func, args }: SetReturning): Query | undefined {
  const { catalog, rights } = context.names
  const f = catalog.function(func)
  // A live query follows what a routine reads at run time.
  if (f?.language !== 'sql' || f.volatility === 'v' || f.strict || termsOf(f) || context.reads) return undefined
  const query =
    inputsOf(f).length === args.length
      ? onlyQuery(
          context,
          asCalled(
            context,
            f,
            args.map(({ type }) => type),
          ),
        )
      : undefined
  if (query === undefined || lockList(query, catalog).locks.some(({ mode }) => mode !== accessShare)) return undefined
  return unlessDbError(() => {
    checkRights(rights, query)
    return withVirtualValues(catalog, query)
  })
}

/** Returns a function's only statement, if that is a SELECT. Its errors are raised when the function is called. */
function onlyQuery(context: BindContext, f: FunctionDescriptor): Query | undefined {
  return unlessDbError(() => {
    if (isProcedural(f) || (f.sqlBody?.statements ?? bodyOf(f)).length !== 1) return undefined
    const own = bodyContext(context, context.names.catalog, f)
    const bound = f.sqlBody?.statements[0] ?? bindStatement({ ...own, dependencies: [] }, bodyOf(f)[0])
    return bound.command === 'select' ? returning(own, f, bound, resultTypes(context, f)) : undefined
  })
}

/** Whether a query is SELECT with one expression, no subquery and no other clause. */
export function isOneExpression(query: Query): boolean {
  const { entries, ctes, targets, groupBy, windows, orderBy } = query
  if (query.command !== 'select' || targets.length !== 1 || query.hasAggregates || query.hasSrf) return false
  if ([entries, ctes, groupBy, windows, orderBy].some((list) => list.length > 0)) return false
  const { where, having, limit, offset, groupingSets, call } = query
  return (
    [where, having, limit, offset, groupingSets, call].every((clause) => !clause) && !containsSublink(targets[0].expr)
  )
}

export function noteRoutine({ builder }: PlanScope, f: FunctionDescriptor): void {
  if (!builder.context.isMoved) requireOrderingThread()
  builder.calls.routines++
  if (mayHaveEffects(f.body)) builder.calls.effects++
}

/** The code of a user's scalar function. `x` is the calling execution, passed after the type context. */
export function compileRoutine(
  scope: PlanScope,
  f: FunctionDescriptor,
  argTypes: readonly number[],
  columns?: readonly OutputType[],
): FunctionCode {
  noteRoutine(scope, f)
  requireExecute(scope.builder.context.names.rights, f)
  noteRights(scope, f)
  return onTerms(f, scalarCode(scope, asCalled(scope.builder.context, f, argTypes), columns))
}

function scalarCode(scope: PlanScope, f: FunctionDescriptor, columns: readonly OutputType[] | undefined): FunctionCode {
  if (isProcedural(f)) return procedural(f)
  if (f.language !== 'sql')
    throw new DbError('feature_not_supported', `functions in language ${f.language} are not supported`)
  const types = columns ?? resultTypes(scope.builder.context, f)
  const body = new Body(scope, f, types)
  const composite = types.length > 1 || isRow(scope, f)
  const site = {}
  const resultOf = (s: Statement, inner: Execution): Value =>
    s.outputs.length === 0 || f.result === voidOid
      ? null
      : composite && !s.givesRow
        ? record(s, inner)
        : inner.r[s.outputs[0]]
  const whole = (x: Execution, args: readonly Value[], begun?: Begun): Value =>
    complete(x, site, () => firstValue(run(x, f, body, args, resultOf, 1, begun)))
  return (...all: any[]) => {
    const x = all[all.length - 1] as Execution
    const args = all.slice(0, -2)
    if (!body.isReady(x) || x.shared.has(site) || x.session.procedures.calls.overdue(x)) return whole(x, args)
    const { statements } = body
    const [s] = statements
    if (statements.length !== 1 || s.writes || isOwnStatement(f, s)) return whole(x, args)
    // One query, as most functions are: nothing is kept for it unless it waits.
    const inner = begin(x, f, s, args)
    let step: Step = WAIT
    try {
      step = next(s, inner)
      if (step === ROW) return resultOf(s, inner)
      if (step === END) return null
    } catch (error) {
      step = END
      if (s.inlined) throw error
      throw x.session.procedures.explain(error, `SQL function "${f.name}" statement 1`)
    } finally {
      if (step === ROW || step === END) s.operator.close(inner)
    }
    return whole(x, args, { inner, step })
  }
}

function* firstValue(rows: Generator<Step, Value[], void>): Generator<Step, Value, void> {
  return (yield* rows)[0] ?? null
}

function record(s: Statement, x: Execution): SqlRecord {
  return new SqlRecord(
    s.types,
    s.outputs.map((o) => x.r[o]),
    s.names,
  )
}

function procedural(f: FunctionDescriptor): FunctionCode {
  const site = {}
  return (...args: any[]) => {
    const x = args[args.length - 1] as Execution
    const computed = x.shared.has(site) ? undefined : x.session.procedures.compute(f, args)
    return computed !== undefined ? computed : complete(x, site, () => x.session.procedures.call(f, args.slice(0, -2)))
  }
}

/** The code of a user's set-returning function: an array of its rows. */
export function setRoutine(
  scope: PlanScope,
  f: FunctionDescriptor,
  argTypes: readonly number[],
  columns: readonly OutputType[] | undefined,
): FunctionCode {
  noteRoutine(scope, f)
  requireExecute(scope.builder.context.names.rights, f)
  noteRights(scope, f)
  return onTerms(f, setCode(scope, asCalled(scope.builder.context, f, argTypes), columns))
}

function setCode(scope: PlanScope, f: FunctionDescriptor, columns: readonly OutputType[] | undefined): FunctionCode {
  if (isProcedural(f)) return procedural(f)
  if (f.language !== 'sql')
    throw new DbError('feature_not_supported', `functions in language ${f.language} are not supported`)
  const givesRows = isRow(scope, f)
  const body = new Body(scope, f, columns ?? resultTypes(scope.builder.context, f))
  const site = {}
  const rowOf = (s: Statement, inner: Execution): Value => {
    const composite = s.outputs.length > 1 || columns !== undefined || givesRows
    return composite && !s.givesRow ? record(s, inner) : inner.r[s.outputs[0]]
  }
  return (...args: any[]) => {
    const x = args[args.length - 1] as Execution
    return complete(x, site, () => run(x, f, body, args.slice(0, -2), rowOf, Number.POSITIVE_INFINITY))
  }
}

/** CREATE AGGREGATE: a state function folded over the rows. */
export function userAggregate(scope: PlanScope, f: FunctionDescriptor, call: Aggregate | WindowCall): AggregateCode {
  const a = f.aggregate
  if (a === undefined) return unreachable(f as never, 'an aggregate has its parts')
  requireExecute(scope.builder.context.names.rights, f)
  const { types } = scope.builder.context
  const argTypes = call.args.map((e) => e.type)
  const declared = f.args.map((p) => p.type)
  const stateType = settlePolymorphic(scope.builder.context, declared, argTypes, a.state)!.result
  const part = (func: number, given: readonly number[], result: number) => {
    // The support functions have the collation of the aggregate's arguments.
    const isBuiltin = scope.builder.context.names.catalog.function(func) === undefined
    const takesArguments = given.every((type) => type === argTypes[0])
    const args = !isBuiltin ? call.args : takesArguments ? given.map(() => call.args[0]) : undefined
    const code = callable(scope, func, given, result, -1, args && { args })
    return (...args: Value[]) => code(...args, types, scope.builder.running)
  }
  const step = part(a.step, [stateType, ...argTypes], stateType)
  const final = a.final === 0 ? undefined : part(a.final, [stateType], call.type)
  const [strictStep, strictFinal] = [a.step, a.final].map(
    (part) => functionRow(scope.builder.context, part)?.strict ?? false,
  )
  const initial = a.initial === undefined ? null : types.types.type(stateType).parse(a.initial, -1, types)
  return {
    strict: strictStep,
    suspends: true,
    init: () => ({ value: initial, started: a.initial !== undefined }),
    step: (state, ...args) => {
      if (strictStep && !state.started) return { value: args[0], started: true }
      if (strictStep && state.value === null) return state
      return { value: step(state.value, ...args), started: true }
    },
    finish: (state) =>
      final === undefined || (strictFinal && state.value === null) ? state.value : final(state.value),
  }
}
