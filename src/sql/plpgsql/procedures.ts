/**
 * How a session calls PL/pgSQL: DO blocks, functions and triggers. routine-cache.ts keeps their plans, a trigger's for
 * each table apart, since NEW and OLD are the table's rows.
 *
 * What a call runs are statements within the one that calls: that goes on as if nothing had happened since.
 */

import { DbError, requireOrderingThread, YIELD } from '../../base/index.ts'
import { outputsOf } from '../bind/call-statement.ts'
import { formatType } from '../bind/type-name.ts'
import type { FunctionDescriptor } from '../catalog/descriptors.ts'
import type { NamedTransition } from '../execute/constraints/transition-tables.ts'
import type { TriggerCall } from '../execute/constraints/triggers.ts'
import { Execution, type RunningPlan } from '../execute/execution.ts'
import { type Call, type Terms, termsOf } from '../execute/session.ts'
import { UserCalls } from '../execute/user-calls.ts'
import { requireNoEscapes } from '../parse/backslashes.ts'
import { parse } from '../parse/parser.ts'
import { parseBlock } from '../parse/plpgsql/parser.ts'
import { requireExecute } from '../plan/query-privileges.ts'
import type { CommandContext, RoutineContext } from '../session/contexts.ts'
import type { ProcedureResult, Variables } from '../session/modules.ts'
import { columnNames } from '../session/portals/call-portal.ts'
import { requirePresent } from '../session/portals/plan-locks.ts'
import { Effects } from '../session/transaction/statement-undo.ts'
import { SqlArray } from '../types/container/array.ts'
import { type CompositeType, SqlRecord } from '../types/container/record.ts'
import {
  boolOid,
  int4Oid,
  nameOid,
  oidOid,
  recordOid,
  textArrayOid,
  textOid,
  triggerOid,
  voidOid,
} from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import { Code } from './code.ts'
import { Compiler } from './compiler.ts'
import { Level } from './context.ts'
import { Frame } from './frame.ts'
import { Interpreter, outputs } from './interpreter.ts'
import { type Answer, Places, Queries, type Running } from './queries.ts'
import { RoutineCache } from './routine-cache.ts'

/** Calls within calls, at most: each takes room on the stack. */
const maxDepth = 100

/** What a trigger function is told, besides NEW and OLD, and FOUND. */
const triggerVariables: readonly (readonly [name: string, type: number])[] = [
  ['found', boolOid],
  ['tg_name', nameOid],
  ['tg_when', textOid],
  ['tg_level', textOid],
  ['tg_op', textOid],
  ['tg_relid', oidOid],
  ['tg_relname', nameOid],
  ['tg_table_name', nameOid],
  ['tg_table_schema', nameOid],
  ['tg_nargs', int4Oid],
  ['tg_argv', textArrayOid],
]
export const triggerNames = ['new', 'old', ...triggerVariables.map(([name]) => name)]
export const triggerTypes = triggerVariables.map(([, type]) => type)
const triggerScope = {}
const noValues: readonly Value[] = []

function resultOf(f: FunctionDescriptor, values: readonly Value[], frame: Frame): ProcedureResult {
  const outs = outputsOf(f).map((at) => f.args[at])
  return { values, types: outs.map((o) => frame.typeOf(o.type)), names: columnNames(f) }
}

export class Procedures {
  readonly #session: RoutineContext
  readonly #routines: RoutineCache
  #depth = 0
  #evaluation: Execution | undefined
  readonly #held = new Set<Call>()
  /** The innermost routine that is under way. */
  #running: Level | undefined
  readonly #explained = new WeakSet<DbError>()
  /** How many triggers are running, one for another. */
  triggerDepth = 0
  readonly calls = new UserCalls(
    (filter) => requirePresent(this.#session, filter),
    () => new Effects(this.#session),
  )

  constructor(session: CommandContext) {
    this.#session = session
    this.#routines = new RoutineCache(session)
  }

  /** Where the session is in routines, a line for each step; '' outside of them. */
  get context(): string {
    return this.#running?.lines.join('\n') ?? ''
  }

  get transitions(): readonly NamedTransition[] | undefined {
    return this.#running?.transitions
  }

  /** What a command that holds a query may name in it. */
  get variables(): Variables | undefined {
    return this.#running?.variables
  }

  get callers(): { plans: RunningPlan[]; tables: number[] } {
    const levels: Level[] = []
    for (let level = this.#running; level !== undefined; level = level.outer) levels.push(level)
    return {
      plans: levels.flatMap(({ caller, loops = [] }) => (caller ? [caller, ...loops] : loops)),
      tables: levels.flatMap(({ table }) => table ?? []),
    }
  }

  get running(): boolean {
    return this.#running !== undefined
  }

  /** Adds to an error where in routines it was raised, once; `within` is a line before theirs. */
  explain(error: unknown, within?: string): unknown {
    if (!(error instanceof DbError) || this.#explained.has(error)) return error
    this.#explained.add(error)
    error.where = [error.where, within, this.context].filter(Boolean).join('\n') || undefined
    return error
  }

  /** Keeps a call that stands still until its expression is evaluated again; false lets go of it. */
  hold(call: Call, held: boolean): void {
    if (held) this.#held.add(call)
    else this.#held.delete(call)
  }

  /** Ends the calls that nobody comes back for: their statement has failed, or begins anew. */
  abandon(): void {
    this.dropSuspended()
    this.#running = undefined
  }

  dropSuspended(): void {
    const running = this.#running
    for (const call of this.#held) call.return(null)
    this.#held.clear()
    this.#running = running
  }

  /** DO. It may end the transaction when that is its own. */
  *block(source: string): Running {
    if (this.#session.settings.planning.hasEscapes) requireNoEscapes(source)
    const code = new Code(parseBlock(source, { kind: 'void', set: false }))
    const frame = new Frame(this.#session, code, ['found'], [boolOid], [false])
    const level = new Level(() => 'inline_code_block', !this.#alone)
    yield* this.#within(level, new Interpreter(this.#session, code, frame, 0, undefined, level).run())
  }

  /** Whether the transaction is that of a statement that the client has sent alone, and no routine runs in it. */
  get #alone(): boolean {
    return !this.#session.block.outlastsCommand
  }

  /**
   * CALL: the values of the arguments that give something back.
   *
   * @param dynamic by EXECUTE, whose transaction is not the procedure's to end
   */
  procedure(f: FunctionDescriptor, args: readonly Value[], dynamic: boolean): Running<ProcedureResult> {
    requireOrderingThread()
    requireExecute(this.#session.rights, f)
    const outer = this.#running
    const mayEnd = outer === undefined ? this.#alone : !outer.atomic && !dynamic
    const terms = termsOf(f)
    const atomic = !mayEnd || terms !== undefined
    if (f.language === 'sql') {
      const level = new Level(() => f.name, true)
      return this.#within(level, this.#script(f, args, level), terms)
    }
    const level = this.#levelOf(f, atomic)
    return this.#within(level, this.#procedure(f, args, level), terms)
  }

  *#procedure(f: FunctionDescriptor, args: readonly Value[], level: Level): Running<ProcedureResult> {
    const routine = this.#routines.enter(f, 0)
    try {
      const frame = this.#frameOf(f, args, routine.code!)
      yield* this.#inside(new Interpreter(this.#session, routine.code!, frame, f.args.length, f, level).run())
      const values = outputsOf(f).map((at) => frame.values[at])
      return resultOf(f, values, frame)
    } finally {
      this.#routines.leave(routine)
    }
  }

  /** A procedure in SQL: the last statement's row is the result. */
  *#script(f: FunctionDescriptor, args: readonly Value[], level: Level): Running<ProcedureResult> {
    const frame = this.#argumentsOf(f, args)
    const last = yield* this.#statements(f, frame, level)
    const wanted = outputsOf(f)
    if (wanted.length === 0) return resultOf(f, [], frame)
    if (last?.types.length !== wanted.length)
      throw new DbError('invalid_function_definition', `return type mismatch in procedure ${f.name}`, {
        detail: `Final statement must give ${wanted.length} columns.`,
      })
    const values = wanted.map((at, i) =>
      frame.converted(last.rows[0]?.[i] ?? null, last.types[i], frame.typeOf(f.args[at].type), -1),
    )
    return resultOf(f, values, frame)
  }

  /** A function in SQL whose statements are not all queries. */
  *#commands(f: FunctionDescriptor, args: readonly Value[], level: Level): Running<Value> {
    const frame = this.#argumentsOf(f, args)
    const last = yield* this.#statements(f, frame, level)
    if (last === undefined || f.result === voidOid) return f.returnsSet ? [] : null
    const result = frame.typeOf(f.result)
    const isRow = result.kind === 'c' || f.result === recordOid
    const resultFor = (row: readonly Value[]) =>
      isRow ? new SqlRecord(last.types, row, last.names) : frame.converted(row[0], last.types[0], result, -1)
    if (f.returnsSet) return last.rows.map(resultFor)
    return last.rows.length === 0 ? null : resultFor(last.rows[0])
  }

  #argumentsOf(f: FunctionDescriptor, args: readonly Value[]): Frame {
    const inputs = f.args.filter((a) => a.mode !== 'o')
    const [names, types] = [inputs.map((a) => a.name), inputs.map((a) => a.type)]
    return new Frame(this.#session, f, names, types, [...args], f.inputCollation)
  }

  /** Runs the statements of a body in SQL one after the other; what the last one has answered. */
  *#statements(f: FunctionDescriptor, frame: Frame, level: Level): Running<Answer | undefined> {
    const queries = new Queries(this.#session, frame, new Places('use_column'), level)
    let last: Answer | undefined
    level.step = 0
    if (f.sqlBody === undefined && this.#session.settings.planning.hasEscapes) requireNoEscapes(f.body)
    const statements = parse(f.body)
    for (const { node } of statements)
      if ('TransactionStmt' in node)
        throw new DbError(
          'feature_not_supported',
          `${node.TransactionStmt.kind!.slice('TRANS_STMT_'.length)} is not allowed in an SQL function`,
        )
    const running =
      f.sqlBody?.statements.map((query) => () => queries.bound(query)) ??
      statements.map((s) => () => queries.statement(f.body.slice(s.start, s.start + s.length)))
    for (const run of running) {
      level.step++
      last = yield* this.#inside(run())
    }
    return last
  }

  /**
   * Runs what is done in a routine; errors that come out of it say so.
   *
   * @param own its SET clauses, also where the caller sees to its terms
   */
  *#within<T>(level: Level, body: Running<T>, terms?: Terms, own = terms?.settings): Running<T> {
    const running = own === undefined ? body : this.#keeping(own, body)
    const outer = this.#running
    const step = () => running.next()
    level.outer = outer
    // Undefined while it is suspended, when other code runs.
    let traces: boolean | undefined
    try {
      for (;;) {
        this.#running = level
        traces = DbError.tracesConditions
        DbError.tracesConditions = false
        const next = terms === undefined ? step() : this.#session.actingAs(terms, step)
        if (next.done) return next.value
        this.#running = outer
        DbError.tracesConditions = traces
        traces = undefined
        yield next.value
      }
    } catch (error) {
      throw this.explain(level.locate(error))
    } finally {
      if (traces !== undefined) DbError.tracesConditions = traces
      running.return(undefined as T)
      this.#running = outer
    }
  }

  /** SET clauses are laid anew after each wait: what the routine has made of those settings is set again then. */
  *#keeping<T>(own: readonly string[], running: Running<T>): Running<T> {
    try {
      for (;;) {
        const next = running.next()
        if (next.done) return next.value
        const restore = this.remember(own)
        yield next.value
        restore()
      }
    } finally {
      running.return(undefined as T)
    }
  }

  /** What makes the parameters of a routine's SET clauses again what they are now. */
  remember(own: readonly string[]): () => void {
    const { settings } = this.#session
    const kept = own.map((s) => s.split('=')[0]).map((name) => [name, settings.get(name)])
    return () => {
      for (const [name, value] of kept) if (settings.get(name) !== value) settings.set(name, value, true)
    }
  }

  #levelOf(f: FunctionDescriptor, atomic = true): Level {
    const signature = () => this.#session.types.names.display('regprocedure', f.oid)
    return new Level(signature, atomic, f.volatility === 'v')
  }

  /** A routine's first variables are its arguments, in their order; FOUND is the next. */
  #frameOf(f: FunctionDescriptor, args: readonly Value[], code: Code): Frame {
    const names = f.args.map((a) => a.name)
    const types = f.args.map((a) => a.type)
    let given = 0
    const values = f.args.map((a) => (a.mode === 'o' || a.mode === 't' ? null : (args[given++] ?? null)))
    return new Frame(
      this.#session,
      code,
      [...names, 'found'],
      [...types, boolOid],
      [...values, false],
      f.inputCollation,
    )
  }

  evaluate<A>(code: (x: Execution, argument: A) => Value, variables: readonly Value[], argument: A): Value {
    // For now(), after a COMMIT in the routine. The execution outlives the transaction, so it does not get it.
    this.#session.transaction()
    const x = (this.#evaluation ??= new Execution(0, noValues, undefined as never, this.#session))
    x.p = variables
    try {
      return code(x, argument)
    } finally {
      x.p = noValues
    }
  }

  /** See `ExecutionSession`. `args` may have further items. */
  compute(f: FunctionDescriptor, args: readonly Value[]): Value | undefined {
    // The first calls borrow the code, and raise the body's errors.
    const code = this.#routines.own(f)
    if (code === undefined) return undefined
    const session = this.#session
    const { whole } = code
    const count = f.args.length
    if (whole.warm(session))
      whole.install(new Compiler(session, code, this.#frameOf(f, args, code), count, f, this.#levelOf(f)).routine())
    if (!whole.isReady) return undefined
    const variables = args.slice(0, count + 1)
    variables[count] = false
    return whole.run(session, variables)
  }

  /** Calls a function: its result, or for a set-returning one all its rows. */
  call(f: FunctionDescriptor, args: readonly Value[]): Running<Value> {
    if (f.result === triggerOid) {
      const error = new DbError('feature_not_supported', 'trigger functions can only be called as triggers')
      throw this.explain(error, `compilation of PL/pgSQL function "${f.name}" near line 1`)
    }
    const isSql = f.language === 'sql'
    const level = isSql ? new Level(() => f.name, true) : this.#levelOf(f)
    level.caller = this.#session.running?.plan
    return this.#within(
      level,
      isSql ? this.#commands(f, args, level) : this.#call(f, args, level),
      undefined,
      f.settings,
    )
  }

  *#call(f: FunctionDescriptor, args: readonly Value[], level: Level): Running<Value> {
    const routine = this.#routines.enter(f, 0)
    let frame: Frame
    let interpreter: Interpreter
    let hasReturned: boolean
    try {
      frame = this.#frameOf(f, args, routine.code!)
      interpreter = new Interpreter(this.#session, routine.code!, frame, f.args.length, f, level)
      hasReturned = yield* this.#inside(interpreter.run())
    } finally {
      this.#routines.leave(routine)
    }
    interpreter.memory?.release()
    if (f.returnsSet) return interpreter.rows
    if (f.args.some((a) => a.mode === 'o' || a.mode === 'b')) return outputs(f, frame)
    if (f.result === voidOid) return ''
    if (!hasReturned)
      throw new DbError('function_executed_no_return_statement', 'control reached end of function without RETURN')
    level.doing = "while casting return value to function's return type"
    const { value, type } = interpreter.result ?? { value: null, type: frame.typeOf(textOid) }
    if (type.oid === f.result) return value
    return yield* this.#session.casts.checking(() => frame.converted(value, type, frame.typeOf(f.result), -1))
  }

  /** Calls a trigger function: the row that it returns, with the table's columns, or null. */
  trigger(f: FunctionDescriptor, call: TriggerCall): Running<SqlRecord | null> {
    requireOrderingThread()
    const level = this.#levelOf(f)
    level.transitions = call.transitions
    level.table = call.table.oid
    return this.#within(level, this.#trigger(f, call, level), termsOf(f))
  }

  *#trigger(f: FunctionDescriptor, call: TriggerCall, level: Level): Running<SqlRecord | null> {
    const { trigger, table, rowType } = call
    const values: Value[] = [
      call.new,
      call.old,
      false,
      trigger.name,
      { before: 'BEFORE', after: 'AFTER', instead: 'INSTEAD OF' }[trigger.timing],
      trigger.perRow ? 'ROW' : 'STATEMENT',
      call.event.toUpperCase(),
      table.oid,
      table.name,
      table.name,
      this.#session.catalog.schema(table.schema)?.name ?? null,
      trigger.args.length,
      trigger.args.length === 0 ? null : new SqlArray(textOid, [trigger.args.length], [0], trigger.args),
    ]
    const types = [table.rowType, table.rowType, ...triggerTypes]
    const frame = new Frame(this.#session, triggerScope, triggerNames, types, values)
    // What a name means may depend on the trigger.
    const routine = this.#routines.enter(f, table.oid, call.transitions === undefined ? table.oid : trigger.oid)
    const interpreter = new Interpreter(this.#session, routine.code!, frame, 2, f, level)
    this.triggerDepth++
    try {
      if (!(yield* this.#inside(interpreter.run())))
        throw new DbError(
          'function_executed_no_return_statement',
          'control reached end of trigger procedure without RETURN',
        )
    } finally {
      this.triggerDepth--
      this.#routines.leave(routine)
    }
    level.doing = 'during function exit'
    return trigger.perRow ? this.#returnedRow(interpreter.result, rowType) : null
  }

  #returnedRow(result: Interpreter['result'], { fields }: CompositeType): SqlRecord | null {
    if (result === undefined || result.value === null) return null
    const { value } = result
    if (!(value instanceof SqlRecord))
      throw new DbError('datatype_mismatch', 'cannot return non-composite value from function returning composite type')
    const { types } = value
    const wrong = types.findIndex((t, i) => i < fields.length && t.oid !== fields[i].type.oid)
    if (wrong < 0 && types.length === fields.length) return value
    const [from, to] = [types[wrong], fields[wrong]?.type].map((t) => t && formatType(this.#session, t.oid, -1))
    throw new DbError(
      'datatype_mismatch',
      'returned row structure does not match the structure of the triggering table',
      {
        detail:
          wrong < 0
            ? `Number of returned columns (${types.length}) does not match expected column count (${fields.length}).`
            : `Returned type ${from} does not match expected type ${to} in column ${wrong + 1}.`,
      },
    )
  }

  /** A level deeper: the statement that calls goes on afterwards as if nothing had happened. */
  *#inside<T>(running: Running<T>): Running<T> {
    if (this.#depth >= maxDepth)
      throw new DbError('statement_too_complex', 'stack depth limit exceeded', {
        hint: `Function and trigger calls nest at most ${maxDepth} levels deep.`,
      })
    const resume = this.#session.transaction().suspendStatement()
    this.#depth++
    try {
      // Recursion may take as long as a loop.
      if (this.#depth > 1 && this.#session.sliceSpent) yield YIELD
      return yield* running
    } catch (error) {
      // The routine's own search_path still applies to the names in the context.
      const level = this.#running
      throw level?.source === undefined ? error : this.explain(level.locate(error))
    } finally {
      this.#depth--
      resume()
    }
  }
}
