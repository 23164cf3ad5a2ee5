/**
 * The SQL in a routine: read once, planned when it is reached, and planned again when what it names, or the shape of a
 * record that it reads, has changed. Variables are parameters by name.
 *
 * Not here: variables (frame.ts), what PL/pgSQL does with the rows (interpreter.ts).
 */

import { DbError, END, getOrInsert, knobs, probe, requireMemory, type Step } from '../../base/index.ts'
import { outputsOf } from '../bind/call-statement.ts'
import { tryCoerce } from '../bind/coerce.ts'
import { calledProcedure, type RowField, rowFields } from '../bind/collation.ts'
import { type BindContext, ParameterTypes, type VariableConflict } from '../bind/context.ts'
import { bounded } from '../bind/effort.ts'
import { bindExpr } from '../bind/expression.ts'
import { QueryScope } from '../bind/scope.ts'
import { bodyStatement } from '../bind/stored-statement.ts'
import { assignPart, completed } from '../bind/writes/assign-part.ts'
import { defaultCollation } from '../catalog/collations.ts'
import type { FunctionDescriptor } from '../catalog/descriptors.ts'
import type { Execution } from '../execute/execution.ts'
import { noteCommand, requireFinalRun } from '../execute/speculation.ts'
import { quoteIdentifier } from '../functions/string/quote.ts'
import { withEscapes } from '../parse/backslashes.ts'
import { type Node, parse } from '../parse/parser.ts'
import { describe } from '../parse/statement-names.ts'
import { statementBytes } from '../parse/tree-size.ts'
import { continueHistory } from '../plan/cost/observed-rows.ts'
import { type Compiled, compile } from '../plan/expressions/compile.ts'
import { isOneExpression } from '../plan/expressions/routine.ts'
import { containsSublink } from '../plan/joins/rel.ts'
import { makePlan, type Plan } from '../plan/plan.ts'
import { PlanCache } from '../plan/plan-cache.ts'
import { PlanScope } from '../plan/scope.ts'
import type { Expr, ProcedureCall, Query } from '../query.ts'
import { assignable } from '../session/casts.ts'
import type { RoutineContext } from '../session/contexts.ts'
import type { Variables } from '../session/modules.ts'
import { withKeys } from '../session/portals/current-row.ts'
import { type Cursor, openCursor } from '../session/portals/cursor.ts'
import { lockedPlan } from '../session/portals/plan-locks.ts'
import { runPlan } from '../session/portals/run-plan.ts'
import { executed } from '../session/statements/execute-arguments.ts'
import type { PlanContext } from '../session/statements/plan-context.ts'
import { bindQueryNode, isPlanned, isQuery } from '../session/statements/statements.ts'
import type { Field } from '../session-api.ts'
import { shortText } from '../session-api.ts'
import { arrayOf } from '../types/container/array.ts'
import { RecordType, SqlRecord } from '../types/container/record.ts'
import { recordOid } from '../types/oids.ts'
import type { Type, Value } from '../types/type.ts'
import { type Level, within } from './context.ts'
import { type Frame, unassigned } from './frame.ts'
import { fieldsOf, resultTypes, sameShape, withCollations } from './record-shapes.ts'

export type Running<T = void> = Generator<Step, T, void>

/** What USING gives: $1, $2, … */
export type Using = readonly { readonly type: number; readonly value: Value }[]

/** What a statement has answered. */
export interface Answer {
  readonly text: string
  readonly rows: readonly (readonly Value[])[]
  readonly types: readonly Type[]
  readonly names: readonly string[]
  /** Rows that it has given, or changed. */
  readonly count: number
  readonly command: Plan['command'] | 'utility'
  readonly plan?: Plan
  /** Of CALL: the variables that its row is for, by position. */
  readonly targets?: readonly number[]
}

/** One statement of a routine's text, and its plan. */
interface Place {
  readonly text: string
  /** As it stands in the routine, when it is an expression: what `text` has after its SELECT ends it. */
  readonly expression: string | undefined
  readonly node: Node | undefined
  /** The statements after the first, which only EXECUTE has. */
  readonly further: readonly Node[]
  /** Of an assignment to a[1] and the like: that, as an expression. */
  readonly element: string | undefined
  /** What was bound when the routine was made. */
  readonly query?: Query
  scope: object | undefined
  wanted: number | undefined
  readonly plans: PlanCache
  /** Set if the place is an expression that can be evaluated without a statement. */
  simple: Simple | undefined
  types: readonly Type[]
  names: readonly string[]
  /** Set if an expression gives a row whose fields have collations. */
  rowFields?: readonly RowField[] | undefined
  settings: number
  /** Records whose fields the plan reads, by position, as they were. */
  records: readonly { readonly at: number; readonly row: SqlRecord }[]
}

/** An expression without subqueries, volatile calls or calls that may wait. It is evaluated on the frame's own values. */
export interface Simple extends Pick<Place, 'records'>, Pick<Plan, 'resets'> {
  readonly compiled: Compiled
  readonly type: Type
}

/** The statements of a routine by their texts. Expressions are apart, and by scope, since their texts recur. */
export class Places {
  readonly statements = new Map<string, Place>()
  readonly expressions = new Map<object, Map<string, Place>>()
  readonly cursors = new Map<string, Place>()
  /** Overrides plpgsql.variable_conflict. */
  readonly conflict: string | undefined
  routine: FunctionDescriptor | undefined
  /** Set if sessions take turns with the plans. */
  readonly borrower: PlanContext | undefined
  /** A cursor's plan may outlive the call. */
  hasOpenedCursor = false

  constructor(conflict: string | undefined, borrower?: PlanContext) {
    this.conflict = conflict
    this.borrower = borrower
  }
}

const noFields: readonly Field[] = []
const nothing: Answer = { text: '', rows: [], types: [], names: [], count: 0, command: 'utility' }

function read(text: string, expression?: string, element?: string): Place {
  let nodes: Node[]
  try {
    nodes = parse(text).map((s) => s.node)
  } catch (error) {
    throw within(error, text, expression)
  }
  return {
    text,
    expression,
    node: nodes[0],
    further: nodes.slice(1),
    element,
    scope: undefined,
    wanted: undefined,
    plans: new PlanCache(),
    simple: undefined,
    types: [],
    names: [],
    settings: 0,
    records: [],
  }
}

function placeIn(places: Map<string, Place>, text: string): Place {
  return getOrInsert(places, text, () => read(text))
}

/** How errors tell of the SQL that runs. */
function lineOf({ text, expression }: Place): string {
  if (expression === undefined) return `SQL statement "${text}"`
  const isExpression = text.length === expression.length + 'SELECT '.length
  return `${isExpression ? 'SQL expression' : 'PL/pgSQL assignment'} "${expression}"`
}

/** What PostgreSQL evaluates without a statement. */
function isSimple({ expression }: Place, { query }: Plan): boolean {
  return expression !== undefined && query.entries.length === 0 && !query.targets.some((t) => containsSublink(t.expr))
}

export class Queries {
  readonly #session: RoutineContext
  readonly #level: Level
  readonly #frame: Frame
  readonly #places: Places

  constructor(session: RoutineContext, frame: Frame, places: Places, level: Level) {
    this.#level = level
    this.#session = session
    this.#frame = frame
    this.#places = places
  }

  /**
   * An expression's row; its value is converted to the type where there is an assignment cast.
   * @param written what errors show of it: it ends with the expression
   * @param element what it is assigned to, when that has subscripts: the row has the whole that it is an element of
   */
  expression(text: string, wanted: number | undefined, written: string, element?: string): Running<Answer> {
    return this.#run(this.#placeOf(text, written, element), wanted, undefined)
  }

  #placeOf(text: string, written: string, element: string | undefined): Place {
    const { expressions } = this.#places
    const places = getOrInsert(expressions, this.#frame.scope, () => new Map())
    return getOrInsert(places, written, () => read(`SELECT ${text}`, written, element))
  }

  /** Plans an expression, if need be. See `expression`. */
  simple(text: string, wanted: number | undefined, written: string, element?: string): Simple | undefined {
    const place = this.#placeOf(text, written, element)
    this.#plan(place, wanted, undefined, undefined)
    return place.simple
  }

  /** Returns an expression that has run before, and is simple and still valid. */
  planned(wanted: number | undefined, written: string): Simple | undefined {
    const place = this.#places.expressions.get(this.#frame.scope)?.get(written)
    return place?.simple !== undefined && this.#isCurrent(place, wanted) ? place.simple : undefined
  }

  evaluate(simple: Simple): Value {
    const { procedures } = this.#session
    try {
      return procedures.evaluate(valueOfSimple, this.#frame.values, simple)
    } catch (error) {
      throw procedures.explain(error)
    }
  }

  /** @param most a query is not read beyond so many rows */
  statement(text: string, most?: number): Running<Answer> {
    return this.#run(placeIn(this.#places.statements, text), undefined, undefined, most)
  }

  /** A statement that was bound when the routine was made. */
  bound(query: Query): Running<Answer> {
    return this.#run({ ...read(''), query }, undefined, undefined)
  }

  /** EXECUTE: the text is made as the routine runs, and sees no variables. */
  *dynamic(text: string, using: Using): Running<Answer> {
    const place = this.#readDynamic(text)
    let answer = yield* this.#run(place, undefined, using)
    for (const node of place.further)
      answer = yield* this.#run({ ...place, node, plans: new PlanCache() }, undefined, using)
    return answer
  }

  #readDynamic(text: string): Place {
    if (text.length > shortText) requireMemory(this.#session.memory, statementBytes(text))
    return read(this.#session.settings.planning.hasEscapes ? withEscapes(text, () => {}) : text)
  }

  /** OPEN: rows are read as they are fetched. */
  *cursor(text: string, scroll: boolean | undefined, using?: Using): Running<Cursor> {
    this.#places.hasOpenedCursor = true
    const written = using === undefined ? placeIn(this.#places.cursors, text) : this.#readDynamic(text)
    if (written.further.length > 0)
      throw new DbError('invalid_cursor_definition', 'cannot open multi-query plan as cursor')
    return yield* this.#open(text, scroll, ...(yield* this.#asQuery(written, using)))
  }

  /** Returns the query behind EXECUTE, or one over the rows of SHOW or EXPLAIN, with its parameters. */
  *#asQuery(place: Place, using: Using | undefined): Running<[Place, Using | undefined]> {
    const { node } = place
    if (node === undefined) return [place, using]
    if ('ExecuteStmt' in node) {
      noteCommand(this.#session)
      const { statement, values } = yield* executed(this.#session, node.ExecuteStmt)
      const args = statement.parameterTypes.map(({ oid }, i) => ({ type: oid, value: values[i] }))
      return [{ ...read(''), text: statement.text, node: statement.node }, args]
    }
    if (!('ExplainStmt' in node || 'VariableShowStmt' in node)) return [place, using]
    const { rows, types, names } = yield* this.#run(place, undefined, using)
    const columns = types.map(({ oid, array }, i) => ({
      type: array,
      value: arrayOf(
        oid,
        rows.map((row) => row[i]),
      ),
    }))
    const targets = names.map((name, i) => `pg_catalog.unnest($${i + 1}) AS ${quoteIdentifier(name)}`)
    return [read(`SELECT ${targets}`), columns]
  }

  *#open(text: string, scroll: boolean | undefined, place: Place, using: Using | undefined): Running<Cursor> {
    const kind = place.node === undefined ? 'EmptyStmt' : Object.keys(place.node)[0]
    const values = using === undefined ? [...this.#frame.values] : using.map((u) => u.value)
    const refuse = () => new DbError('invalid_cursor_definition', `cannot open ${describe(kind)} query as cursor`)
    if (!isQuery(kind)) throw refuse()
    const make = () => {
      const plan = this.#plan(place, undefined, using, values, true)
      if (plan.fields === undefined) throw refuse()
      return plan
    }
    try {
      return yield* openCursor(this.#session, make, values, { scroll, held: false, text, looks: this.#level.looks })
    } catch (error) {
      throw within(error, text, undefined)
    }
  }

  context(text: string): BindContext {
    return this.#context(text, undefined, [])
  }

  #context(
    text: string,
    using: readonly { readonly type: number }[] | undefined,
    records: { at: number; row: SqlRecord }[],
  ): BindContext {
    return {
      ...(this.#places.borrower ?? this.#session).bindContext(text, this.#parameters(using, records)),
      transitions: this.#level.transitions,
    }
  }

  #parameters(
    using: readonly { readonly type: number }[] | undefined,
    records: { at: number; row: SqlRecord }[],
  ): ParameterTypes {
    if (using !== undefined) return new ParameterTypes(using.map((u) => u.type))
    const { names, types, values, collations, inputCollation } = this.#frame
    const fields = (number: number) => {
      const row = values[number - 1]
      if (!(row instanceof SqlRecord)) throw unassigned(names[number - 1])
      records.push({ at: number - 1, row })
      return fieldsOf(row)
    }
    const conflict = this.#places.conflict ?? this.#session.settings.get('plpgsql.variable_conflict')
    const parameters = new ParameterTypes(types, true, names, fields, conflict as VariableConflict)
    parameters.routine = this.#places.routine
    return parameters.withCollations((number) => collations[number - 1] ?? inputCollation)
  }

  #isCurrent(place: Place, wanted: number | undefined): boolean {
    const plan = place.plans.any
    return (
      plan !== undefined &&
      plan.catalog === this.#session.catalog &&
      plan.role === this.#session.role &&
      place.scope === this.#frame.scope &&
      place.wanted === wanted &&
      place.settings === this.#session.statementCache.scopes.settingsVersion &&
      (place.records.length === 0 || place.records.every(({ at, row }) => sameShape(row, this.#frame.values[at])))
    )
  }

  #plan(
    place: Place,
    wanted: number | undefined,
    using: readonly { readonly type: number }[] | undefined,
    values: readonly Value[] | undefined,
    forCursor = false,
  ): Plan {
    if (!this.#isCurrent(place, wanted)) place.plans.clear()
    const session = this.#session
    const known = place.plans.find(values, isKept, session)
    if (known !== undefined && !known.busy) return known
    const records: { at: number; row: SqlRecord }[] = []
    const context = this.#context(place.text, using, records)
    let query = place.query ? bodyStatement(context, place.query) : bindQueryNode(context, place.node!)
    if (wanted !== undefined && query.targets.length === 1) {
      const converted = tryCoerce(context, query.targets[0].expr, wanted, -1, 'assignment')
      if (converted !== undefined) query = { ...query, targets: [{ ...query.targets[0], expr: converted }] }
    }
    if (place.element !== undefined && query.targets.length > 0) {
      const [first, ...others] = query.targets
      query = { ...query, targets: [{ ...first, expr: withElement(context, place.element, first.expr) }, ...others] }
    }
    if (forCursor) query = withKeys(session.catalog, query)
    context.parameters.values = values
    continueHistory(query, place.plans)
    const { borrower } = this.#places
    const plan = makePlan(context, query, (borrower?.source ?? session).tables, (borrower ?? session).tableRows)
    plan.builder.borrower = borrower
    if (known === undefined && isKept(plan)) place.plans.add(plan)
    place.scope = this.#frame.scope
    place.wanted = wanted
    place.settings = session.statementCache.scopes.settingsVersion
    place.records = records
    place.types = resultTypes(plan)
    place.rowFields = place.expression === undefined ? undefined : collatedFields(plan)
    place.names = plan.fields?.map((f) => f.name) ?? []
    place.simple = place.expression === undefined || place.rowFields ? undefined : simpleOf(plan, records)
    return plan
  }

  /** Where a procedure's results go. */
  #variablesOf(f: FunctionDescriptor, { outputs }: ProcedureCall): number[] {
    return outputsOf(f).map((position, i) => {
      const variable = outputs[i]
      if (variable !== undefined) return variable - 1
      const { name } = f.args[position]
      this.#level.sql = undefined
      throw new DbError(
        'syntax_error',
        `procedure parameter ${name === '' ? position + 1 : `"${name}"`} is an output parameter but corresponding argument is not writable`,
      )
    })
  }

  /** What is not a query, and may answer with rows even so: SHOW, EXPLAIN, EXECUTE. */
  *#command(text: string, node: Node, variables: Variables): Running<Answer> {
    requireFinalRun(this.#session.block.tx)
    noteCommand(this.#session)
    const portal = this.#session.utilityPortal(node, text, false, text)
    const rows: Value[][] = []
    const sink = { row: (values: readonly Value[]) => rows.push([...values]) > 0, copyOut: () => true }
    const level = this.#level
    try {
      for (;;) {
        level.variables = variables
        const step = portal.run(sink, 0)
        if (step === END) break
        yield step
      }
    } finally {
      level.variables = undefined
    }
    const fields = portal.fields ?? []
    const count = Number(/\d+$/.exec(portal.tag)?.[0] ?? rows.length)
    return { ...nothing, text, rows, count, types: fields.map((f) => f.type), names: fields.map((f) => f.name) }
  }

  /** Runs one statement as one of the transaction's own. After an error the level still names it, for `Procedures.explain`. */
  *#run(place: Place, wanted: number | undefined, using: Using | undefined, most?: number): Running<Answer> {
    const session = this.#session
    const level = this.#level
    if (place.node === undefined && place.query === undefined) return nothing
    const values = using === undefined ? this.#frame.values.slice() : using.map((u) => u.value)
    if (!this.#begin(place, using !== undefined))
      return this.#end(
        yield* this.#command(place.text, place.node!, { parameters: this.#parameters(using, []), values }),
      )
    const plan = yield* lockedPlan(session, () => this.#plan(place, wanted, using, values), values)
    const routine = this.#admit(place, plan)
    const targets = routine && using === undefined ? this.#variablesOf(routine, plan.query.call!) : undefined
    const { text, types, names, rowFields: collated } = place
    const { command, fields = noFields, writes } = plan
    const { rows, count, affected } = yield* runPlan(
      session,
      plan,
      fields,
      values,
      level.looks,
      writes ? undefined : most,
    )
    if (routine !== undefined) {
      const result = yield* session.procedures.procedure(routine, rows[0] ?? [], using !== undefined)
      return this.#end({ ...nothing, text, ...result, rows: result.types.length === 0 ? [] : [result.values], targets })
    }
    const result = collated ? withRowCollations(rows, collated) : rows
    return this.#end({
      text,
      rows: result,
      types,
      names,
      count: command === 'select' ? count : affected,
      command,
      plan,
    })
  }

  #end(answer: Answer): Answer {
    this.#level.sql = this.#level.source = undefined
    return answer
  }

  /** Rejects the statements that a routine cannot run. Returns whether this one has a plan. */
  #begin(place: Place, isDynamic: boolean): boolean {
    const { node } = place
    this.#level.source = place
    if (node !== undefined && place.plans.any === undefined) requireRunnable(node, isDynamic)
    this.#level.sql = () => lineOf(place)
    return node === undefined || place.plans.any !== undefined || isPlanned(Object.keys(node)[0])
  }

  /** Returns the procedure that the plan calls, if any. Throws if the routine must not write. */
  #admit(place: Place, plan: Plan): FunctionDescriptor | undefined {
    if (!this.#level.looks && plan.query.modify !== undefined)
      throw new DbError(
        'feature_not_supported',
        `${plan.command.toUpperCase()} is not allowed in a non-volatile function`,
      )
    if (isSimple(place, plan)) this.#level.sql = undefined
    return plan.query.call && calledProcedure(plan.builder.context, plan.query)
  }
}

function requireRunnable(node: Node, isDynamic: boolean): void {
  // PL/pgSQL has statements of its own for the end of a transaction.
  if ('TransactionStmt' in node)
    throw new DbError(
      'feature_not_supported',
      isDynamic ? 'EXECUTE of transaction commands is not implemented' : 'unsupported transaction command in PL/pgSQL',
    )
  if (isDynamic && 'CreateTableAsStmt' in node && node.CreateTableAsStmt.is_select_into)
    throw new DbError('feature_not_supported', 'EXECUTE of SELECT ... INTO is not implemented', {
      hint: 'You might want to use EXECUTE ... INTO or EXECUTE CREATE TABLE ... AS instead.',
    })
}

function withRowCollations(rows: Answer['rows'], fields: readonly RowField[]): Answer['rows'] {
  return rows.map(([row, ...others]) => [row && withCollations(row, fields), ...others])
}

/** An array or a document with the value for one of its elements, as UPDATE would make it. */
function withElement(context: BindContext, element: string, value: Expr): Expr {
  const { val } = (parse(`SELECT ${element}`)[0].node as any).SelectStmt.targetList[0].ResTarget
  const scope = new QueryScope(context, undefined)
  const whole = bindExpr(scope, val.A_Indirection.arg)
  const part = assignable(context, value, bindExpr(scope, val).type, -1)
  return completed(scope, whole, assignPart(scope, whole, val.A_Indirection.indirection, part, { name: element }))
}

function collatedFields({ builder: { context }, query }: Plan): readonly RowField[] | undefined {
  const expr = query.targets[0]?.expr
  // A record variable carries its own.
  if (expr === undefined || (expr.kind === 'param' && expr.type === recordOid)) return undefined
  if (!(context.types.types.type(expr.type) instanceof RecordType)) return undefined
  const fields = rowFields(context, { query, parent: undefined }, expr)
  return fields?.some(({ collation }) => collation > defaultCollation) ? fields : undefined
}

function valueOfSimple(x: Execution, { compiled, resets }: Simple): Value {
  for (let i = 0; i < resets.length; i++) resets[i](x)
  return compiled.eval(x)
}

function isKept({ builder }: Plan): boolean {
  return builder.reuse !== 'never' && !builder.isDistributed && !builder.observed.isOutdated()
}

function simpleOf(plan: Plan, records: Place['records']): Simple | undefined {
  if (!knobs.simpleExpressions) return undefined
  const { builder, query, fields, resets } = plan
  if (!isOneExpression(query) || builder.unsteady > 0 || !isKept(plan)) return undefined
  const compiled = bounded(builder.context, () =>
    compile(new PlanScope(builder, query, undefined), query.targets[0].expr),
  )
  probe('simpleExpressions')
  return compiled.suspends || compiled.volatile ? undefined : { compiled, type: fields![0].type, records, resets }
}
