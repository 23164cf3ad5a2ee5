/**
 * Runs PL/pgSQL. Each SQL statement in a block is a statement of the transaction; a block with handlers is a savepoint.
 *
 * The interpreter is a generator that yields WAIT and YIELD to whoever runs the statement that it is part of.
 *
 * Not here: SQL and its plans (queries.ts), variables (frame.ts), who calls (procedures.ts), RAISE (raise.ts).
 */

import { DbError, requireOrderingThread, YIELD } from '../../base/index.ts'
import { outputsOf } from '../bind/call-statement.ts'
import { collationNamed } from '../catalog/collations.ts'
import type { FunctionDescriptor } from '../catalog/descriptors.ts'
import { Account } from '../execute/execution.ts'
import { settled } from '../execute/settled.ts'
import type { Target } from '../parse/plpgsql/clauses.ts'
import type { BoundCursor } from '../parse/plpgsql/cursor-clauses.ts'
import type { Block, Placed, Source, Statement } from '../parse/plpgsql/parser.ts'
import type { RoutineContext } from '../session/contexts.ts'
import { columnNames } from '../session/portals/call-portal.ts'
import type { Cursor } from '../session/portals/cursor.ts'
import { undoInSlices } from '../session/transaction/savepoints.ts'
import { SqlArray } from '../types/container/array.ts'
import { CompositeType, SqlRecord } from '../types/container/record.ts'
import { boolOid, firstUserOid, int4Oid, recordOid, textOid, voidOid } from '../types/oids.ts'
import type { Type, Value } from '../types/type.ts'
import { valueBytes } from '../types/value-bytes.ts'
import type { Code, DeclaredType } from './code.ts'
import { Compiler, type CountedLoop } from './compiler.ts'
import type { Level } from './context.ts'
import { Cursors } from './cursors.ts'
import type { Frame } from './frame.ts'
import { type Answer, Queries, type Running, type Using } from './queries.ts'
import { errorItem, handles, raise, unhandled } from './raise.ts'
import { resultTypes } from './record-shapes.ts'
import type { Counter } from './region.ts'

class Exit {
  readonly again: boolean
  readonly label: string | undefined
  constructor(again: boolean, label: string | undefined) {
    this.again = again
    this.label = label
  }
}

interface Typed {
  readonly value: Value
  readonly type: Type
}

type Columns = Pick<Answer, 'types' | 'names'>

const cursorColumns = new WeakMap<Cursor, Columns>()

function columnsOf(cursor: Cursor): Columns {
  const { plan, fields = [] } = cursor
  const columns = cursorColumns.get(cursor) ?? {
    types: resultTypes(plan, fields.length),
    names: fields.map((f) => f.name),
  }
  cursorColumns.set(cursor, columns)
  return columns
}

const returned = Symbol('returned')

/** How a statement ends, unless the next one follows. */
type Jump = Exit | typeof returned | undefined

// biome-ignore lint/suspicious/noConfusingVoidType: most statements return nothing
type Ending = Jump | void

/** The classes of errors that depend only on the data. A handler must not hide a worker thread's own. */
const sameOnEveryThread = /^(2[0-3F]|P0)/

export class Interpreter {
  readonly #session: RoutineContext
  readonly #code: Code
  readonly #frame: Frame
  readonly #queries: Queries
  readonly #cursors: Cursors
  readonly #function: FunctionDescriptor | undefined
  readonly #found: number
  readonly #level: Level
  /** Rows of RETURN NEXT and RETURN QUERY. */
  readonly rows: Value[] = []
  /** What RETURN has given, in the form of its own type. */
  result: Typed | undefined
  #error: DbError | undefined
  #rowCount = 0
  #pending: Jump

  /** @param found the position of the variable FOUND. */
  constructor(
    session: RoutineContext,
    code: Code,
    frame: Frame,
    found: number,
    f: FunctionDescriptor | undefined,
    level: Level,
  ) {
    this.#session = session
    this.#code = code
    this.#frame = frame
    this.#queries = new Queries(session, frame, code.places, level)
    this.#cursors = new Cursors(session, frame)
    this.#level = level
    this.#function = f
    this.#found = found
  }

  /** Runs the routine; true when it came to a RETURN. */
  *run(): Running<boolean> {
    const jump = yield* this.#all([this.#code.block])
    if (jump instanceof Exit)
      throw new DbError('syntax_error', 'EXIT cannot be used outside a loop, unless it has a label')
    return jump === returned
  }

  *#block(s: Block): Running<Jump> {
    const frame = this.#frame
    const before = frame.names.length
    const { scope } = frame
    const level = this.#level
    for (const v of s.variables) {
      level.variable = v
      if (v.alias !== undefined) {
        frame.alias(v.name, frame.at(v.alias))
        frame.scope = v
        continue
      }
      const { type, typmod, collation } = this.#type(v)
      const first = v.value === undefined ? undefined : yield* this.#typed(v.value, type)
      const at = frame.declare(
        v.name,
        type,
        typmod,
        null,
        v.collation ? collationNamed(this.#session.catalog, v.collation) : collation,
      )
      frame.scope = v
      if (first !== undefined) yield* this.#set(at, first.value, first.type)
      else if (frame.typeOf(type).kind === 'd') yield* this.#set(at, null, frame.typeOf(textOid))
      if (v.notNull) frame.limit(at, 'not null')
      if (v.constant) frame.limit(at, 'constant')
      if (s.label !== undefined) frame.alias(`${s.label}.${v.name}`, at)
    }
    level.variable = undefined
    try {
      const jump = yield* s.handlers.length === 0 ? this.#all(s.body) : this.#handled(s)
      return jump instanceof Exit && !jump.again && jump.label !== undefined && jump.label === s.label
        ? undefined
        : jump
    } finally {
      frame.cut(before, scope)
    }
  }

  *#handled(s: Block): Running<Jump> {
    const session = this.#session
    const depth = session.block.savepoints.length
    const name = ` block ${depth}`
    session.block.savepoint(name)
    const { length } = this.#frame.names
    const { scope } = this.#frame
    const { at } = this.#level
    // What was set before a wait is rolled back to the caller's value, not to the routine's.
    const restore = this.#function?.settings && session.procedures.remember(this.#function.settings)
    let caught: DbError
    try {
      return yield* this.#all(s.body)
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      if (!sameOnEveryThread.test(error.sqlstate)) requireOrderingThread()
      caught = error
      // DDL may cure the error, and the rollback releases the locks from which a live query learns its tables.
      if (session.reads !== undefined) session.reads.readsCatalog = true
      session.procedures.explain(this.#level.locate(error))
      this.#level.resume(at)
      yield* undoInSlices(session, name)
      session.block.rollbackTo(name)
      restore?.()
    } finally {
      session.block.savepoints.length = depth
    }
    const handler = s.handlers.find((h) => h.conditions.some((c) => handles(c, caught)))
    if (handler === undefined) throw caught
    this.#frame.cut(length, scope)
    const outer = this.#error
    this.#error = caught
    this.#frame.declare('sqlstate', textOid, -1, caught.sqlstate)
    this.#frame.declare('sqlerrm', textOid, -1, caught.message)
    this.#frame.scope = handler
    try {
      return yield* this.#all(handler.body)
    } finally {
      this.#error = outer
    }
  }

  *#all(body: readonly Placed[]): Running<Jump> {
    const level = this.#level
    const { at } = level
    let jump: Jump
    for (let i = 0; i < body.length && jump === undefined; i++) {
      level.at = body[i]
      jump = (yield* this.#run(body[i].statement)) ?? undefined
    }
    level.at = at
    return jump
  }

  /** Not a generator itself: each one between a statement and its block costs an allocation, and a step of unwinding. */
  #run(s: Statement): Running<Ending> {
    switch (s.kind) {
      case 'null':
        return settled(undefined)
      case 'sql':
        return this.#sql(s)
      case 'assign':
        return this.#assign(s)
      case 'if':
        return this.#if(s)
      case 'case':
        return this.#case(s)
      case 'while':
      case 'for':
      case 'query':
      case 'fetched':
      case 'foreach':
        return this.#loop(s)
      case 'return':
        return this.#return(s)
      case 'rows':
        return this.#returnQuery(s.source)
      case 'block':
        return this.#block(s)
      case 'fetch':
        return this.#fetch(s)
      case 'raise':
        return this.#raise(s)
      default:
        return this.#runOther(s)
    }
  }

  *#runOther(s: Statement): Running<Ending> {
    switch (s.kind) {
      case 'execute':
        return yield* this.#done({ ...s, perform: true }, yield* this.#dynamic(s.expr, s.using), true)
      case 'call': {
        const { targets, rows, types } = yield* this.#queries.statement(s.text)
        for (const [i, at] of targets!.entries()) yield* this.#set(at, rows[0][i], types[i])
        return
      }
      case 'open':
      case 'openbound':
        yield* this.#open(s)
        return
      case 'close':
        return this.#cursors.close(s.cursor)
      case 'end':
        // The end of a transaction closes the scans of the loops.
        this.#level.loops = undefined
        return yield* this.#session.endWithin(this.#level.atomic, s)
      case 'assert': {
        if (/^(of|[fn0])/i.test(this.#session.settings.find('plpgsql.check_asserts') ?? 'on')) return
        if ((yield* this.#value(s.test, boolOid)) === true) return
        const message = s.message === undefined ? null : yield* this.#value(s.message, textOid)
        throw new DbError('assert_failure', message ?? 'assertion failed')
      }
      case 'exit':
        return s.when === undefined || (yield* this.#value(s.when, boolOid)) === true
          ? new Exit(s.again, s.label)
          : undefined
      case 'diagnostics':
        for (const { target, item } of s.items) {
          const [value, type] = this.#diagnostic(item, s.stacked)
          yield* this.#store(target, value, this.#frame.typeOf(type))
        }
    }
  }

  // ---- SQL

  *#sql(s: Statement & { kind: 'sql' }): Running {
    yield* this.#done(s, yield* this.#queries.statement(s.text, s.into && (s.strict ? 2 : 1)))
  }

  *#dynamic(expr: string, using: readonly string[]): Running<Answer> {
    const { text, values } = yield* this.#dynamicText(expr, using)
    return yield* this.#queries.dynamic(text, values)
  }

  /** The text that EXECUTE has made, and what is given for $1, $2, … */
  *#dynamicText(expr: string, using: readonly string[]): Running<{ text: string; values: Using }> {
    const text = yield* this.#value(expr, textOid)
    if (text === null) throw new DbError('null_value_not_allowed', 'query string argument of EXECUTE is null')
    const values: { type: number; value: Value }[] = []
    for (const e of using) {
      const { type, value } = yield* this.#typed(e, undefined)
      values.push({ type: type.oid, value })
    }
    return { text, values }
  }

  *#open(s: Statement & { kind: 'open' | 'openbound' }): Running<Cursor> {
    const queries = this.#queries
    if (s.kind === 'openbound')
      return yield* this.#cursors.open(s.cursor.name, () => this.#withArguments(s.cursor, s.given))
    const { scroll, source } = s
    if (source.kind === 'sql') return yield* this.#cursors.open(s.cursor, () => queries.cursor(source.text, scroll))
    const { text, values } = yield* this.#dynamicText(source.expr, source.using)
    return yield* this.#cursors.open(s.cursor, () => queries.cursor(text, scroll, values))
  }

  /** Opens a declared cursor: its arguments are variables of its query. */
  *#withArguments({ name, args, query, scroll }: BoundCursor, given: readonly string[]): Running<Cursor> {
    const frame = this.#frame
    const before = frame.names.length
    const { scope } = frame
    const values: Value[] = []
    for (const [i, arg] of args.entries()) values.push(yield* this.#value(given[i], this.#type(arg).type))
    // Its query knows nothing of what was declared after it.
    const names = [...frame.names]
    frame.names.fill('', frame.at(name) + 1)
    frame.scope = given
    try {
      for (const [i, arg] of args.entries()) {
        const { type, typmod } = this.#type(arg)
        frame.set(frame.declare(arg.name, type, typmod, null), values[i], frame.typeOf(type))
      }
      return yield* this.#queries.cursor(query, scroll)
    } finally {
      frame.cut(before, scope)
      frame.names.splice(0, before, ...names)
    }
  }

  *#fetch(s: Statement & { kind: 'fetch' }): Running {
    const { direction, count: expr, howMany } = s.move
    const wanted = expr === undefined ? howMany : yield* this.#value(expr, int4Oid)
    if (wanted === null) throw new DbError('null_value_not_allowed', 'relative or absolute cursor position is null')
    const { cursor, row, count } = yield* this.#cursors.read(s.cursor, direction, wanted)
    if (s.into !== undefined) yield* this.#spread(s.into, row, columnsOf(cursor))
    this.#rowCount = count
    this.#frame.values[this.#found] = count > 0
  }

  /** Counts what a statement has done, and gives its row to the variables. */
  #done(
    s: { into: readonly Target[] | undefined; strict: boolean; perform: boolean },
    answer: Answer,
    dynamic = false,
  ): Running {
    const { rows, count, command, names } = answer
    this.#rowCount = count
    if (!dynamic && command !== 'utility') this.#frame.values[this.#found] = count > 0
    if (s.into === undefined) {
      if (!s.perform && names.length > 0)
        throw new DbError('syntax_error', 'query has no destination for result data', {
          hint:
            command === 'select' ? 'If you want to discard the results of a SELECT, use PERFORM instead.' : undefined,
        })
      return settled(undefined)
    }
    if (names.length === 0 && command !== 'select')
      throw new DbError('syntax_error', 'INTO used with a command that cannot return data')
    if (s.strict && rows.length === 0) throw new DbError('no_data_found', 'query returned no rows')
    if (rows.length > 1 && (s.strict || (command !== 'select' && !dynamic)))
      throw new DbError('too_many_rows', 'query returned more than one row', {
        hint: 'Make sure the query returns a single row, or use LIMIT 1.',
      })
    return this.#spread(s.into, rows[0], answer)
  }

  /** Gives a row's columns to variables, or all of them to one that holds rows. */
  *#spread(to: readonly Target[], row: readonly Value[] | undefined, { types, names }: Columns): Running {
    const frame = this.#frame
    const targets = to.map((target) => frame.labelled(target, this.#function?.name))
    const [first] = targets
    if (targets.length === 1 && first.path.length === 0) {
      const at = frame.at(first.name)
      const type = frame.typeOf(frame.types[at])
      if (type.oid === recordOid || frame.baseOf(type) instanceof CompositeType) {
        const values = row ?? names.map(() => null)
        return yield* this.#set(at, new SqlRecord(types, values, names), frame.typeOf(recordOid))
      }
    }
    for (const [i, target] of targets.entries())
      yield* this.#store(target, row?.[i] ?? null, types[i] ?? frame.typeOf(textOid))
  }

  /** Assigns what may be of another type. A value that a domain refuses leaves the variable as it was. */
  *#set(at: number, value: Value, from: Type): Running {
    const frame = this.#frame
    if (frame.types[at] < firstUserOid) return frame.set(at, value, from)
    const to = frame.typeOf(frame.types[at])
    frame.set(at, yield* this.#session.casts.checking(() => frame.converted(value, from, to, -1)), to)
  }

  /** An expression's value with its type, which is the wanted one where there is an assignment cast to it. */
  #typed(expr: string, wanted: number | undefined, text = expr, element?: string): Running<Typed> {
    const type = wanted === recordOid ? undefined : wanted
    const simple = this.#queries.planned(type, text)
    if (simple !== undefined) return settled({ value: this.#queries.evaluate(simple), type: simple.type })
    return this.#onlyValue(this.#queries.expression(expr, type, text, element))
  }

  *#onlyValue(query: Running<Answer>): Running<Typed> {
    const { rows, types } = yield* query
    if (rows.length > 1) throw new DbError('cardinality_violation', 'query returned more than one row')
    if (types.length !== 1) throw new DbError('syntax_error', `query returned ${types.length} columns`)
    return { value: rows.length === 0 ? null : rows[0][0], type: types[0] }
  }

  *#value(expr: string, wanted: number): Running<Value> {
    const { value, type } = yield* this.#typed(expr, wanted)
    return type.oid === wanted
      ? value
      : yield* this.#session.casts.checking(() => this.#frame.converted(value, type, this.#frame.typeOf(wanted), -1))
  }

  *#assign({ target: to, element, expr, text }: Statement & { kind: 'assign' }): Running {
    const frame = this.#frame
    const target = frame.labelled(to, this.#function?.name)
    if (target.path.length === 0) {
      const at = frame.at(target.name)
      const { value, type } = yield* this.#typed(
        expr,
        element === undefined ? frame.types[at] : undefined,
        text,
        element,
      )
      return type.oid === frame.types[at] ? frame.set(at, value, type) : yield* this.#set(at, value, type)
    }
    const { value, type } = yield* this.#typed(expr, undefined, text, element)
    this.#level.sql = () => `PL/pgSQL assignment "${text}"`
    yield* this.#store(target, value, type)
    this.#level.sql = undefined
  }

  *#store(to: Target, value: Value, type: Type): Running {
    const frame = this.#frame
    const target = frame.labelled(to, this.#function?.name)
    const at = frame.at(target.name)
    if (target.path.length === 0) return yield* this.#set(at, value, type)
    const of = frame.typeOf(frame.types[at])
    frame.set(
      at,
      yield* this.#session.casts.checking(() => frame.withField(frame.values[at], of, target, value, type)),
      of,
    )
  }

  // ---- control

  *#if({ branches }: Statement & { kind: 'if' }): Running<Jump> {
    for (let i = 0; i < branches.length; i++) {
      const { test, body } = branches[i]
      if (test === undefined || (yield* this.#value(test, boolOid)) === true) return yield* this.#all(body)
    }
    return undefined
  }

  *#case(s: Statement & { kind: 'case' }): Running<Jump> {
    const frame = this.#frame
    const before = frame.names.length
    const { scope } = frame
    let name: string | undefined
    if (s.value !== undefined) {
      const { value, type } = yield* this.#typed(s.value, undefined)
      // Plans are kept by their texts, and a record's field may be of another type next time.
      name = `__case_${type.oid}__`
      frame.declare(name, type.oid, -1, value)
      frame.scope = s
    }
    let body = s.otherwise
    for (const b of s.branches) {
      if ((yield* this.#value(name === undefined ? b.test : `${name} IN (${b.test})`, boolOid)) !== true) continue
      body = b.body
      break
    }
    frame.cut(before, scope)
    if (body === undefined)
      throw new DbError('case_not_found', 'case not found', { hint: 'CASE statement is missing ELSE part.' })
    return yield* this.#all(body)
  }

  /** Runs a loop's body once. Returns false if the loop ends; `#pending` then has the jump that goes beyond it. */
  *#once(s: { label: string | undefined; body: readonly Placed[] }): Running<boolean> {
    // Raises a cancel: an endless loop can be stopped.
    if (this.#session.sliceSpent) yield YIELD
    const jump = yield* this.#all(s.body)
    if (jump instanceof Exit && (jump.label === undefined || jump.label === s.label)) return jump.again
    this.#pending = jump
    return jump === undefined
  }

  *#loop(s: Statement & { kind: 'while' | 'for' | 'query' | 'fetched' | 'foreach' }): Running<Jump> {
    const frame = this.#frame
    const before = frame.names.length
    const { scope } = frame
    try {
      if (s.kind === 'while') yield* this.#iterate(s, { next: 0, last: 0, step: 1 })
      else frame.values[this.#found] = yield* this.#each(s)
    } finally {
      frame.cut(before, scope)
    }
    const jump = this.#pending
    this.#pending = undefined
    return jump
  }

  #each(s: Statement & { kind: 'for' | 'query' | 'fetched' | 'foreach' }): Running<boolean> {
    switch (s.kind) {
      case 'for':
        return this.#count(s)
      case 'query':
        return this.#eachRow(s)
      case 'fetched':
        return this.#eachFetched(s)
      case 'foreach':
        return this.#eachItem(s)
    }
  }

  *#count(s: Statement & { kind: 'for' }): Running<boolean> {
    const frame = this.#frame
    const from = yield* this.#value(s.from, int4Oid)
    const to = yield* this.#value(s.to, int4Oid)
    const step = s.step === undefined ? 1 : yield* this.#value(s.step, int4Oid)
    for (const [value, what] of [
      [from, 'lower bound'],
      [to, 'upper bound'],
      [step, 'BY value'],
    ])
      if (value === null) throw new DbError('null_value_not_allowed', `${what} of FOR loop cannot be null`)
    if (step <= 0) throw new DbError('invalid_parameter_value', 'BY value of FOR loop must be greater than zero')
    const at = frame.declare(s.name, int4Oid, -1, from)
    if (s.label !== undefined) frame.alias(`${s.label}.${s.name}`, at)
    frame.scope = s
    yield* this.#iterate(s, { next: from, last: to, step: s.reverse ? -step : step }, at)
    return s.reverse ? from >= to : from <= to
  }

  /** Pays for `rows`. The caller releases it. */
  memory: Account | undefined

  #returnRow(row: Value): void {
    this.rows.push(row)
    this.memory ??= Account.unlimited(this.#session)
    this.memory.grow(16 + valueBytes(row))
  }

  /** Runs iterations in generated code once the loop is hot, but for those that it hands back. @param at the loop's variable */
  *#iterate(s: CountedLoop, counter: Counter, at = -1): Running {
    const session = this.#session
    const frame = this.#frame
    const region = this.#code.regionOf(s)
    for (;;) {
      if (region.warm(session))
        region.install(new Compiler(session, this.#code, frame, this.#found, this.#function, this.#level).loop(s, at))
      if (region.isReady) {
        const ended = region.run(session, frame.values, counter)
        frame.cut(frame.names.length, frame.scope)
        if (ended === true) return
        if (ended === false) {
          if (session.sliceSpent) yield YIELD
          continue
        }
      }
      if (s.kind !== 'while') {
        const { next, last, step, items } = counter
        if (step < 0 ? next < last : next > last) return
        frame.set(at, items === undefined ? next : items[next], frame.typeOf(frame.types[at]))
      } else if (s.test !== undefined && (yield* this.#value(s.test, boolOid)) !== true) return
      if (!(yield* this.#once(s))) return
      counter.next += counter.step
    }
  }

  *#eachRow(s: Statement & { kind: 'query' }): Running<boolean> {
    const answer =
      s.source.kind === 'sql'
        ? yield* this.#queries.statement(s.source.text)
        : yield* this.#dynamic(s.source.expr, s.source.using)
    const { loops = [] } = this.#level
    if (answer.plan?.writes === false) this.#level.loops = [...loops, answer.plan]
    try {
      return yield* this.#eachOf(s, answer)
    } finally {
      this.#level.loops = loops
    }
  }

  *#eachOf(s: Statement & { kind: 'query' }, answer: Answer): Running<boolean> {
    if (answer.rows.length === 0) yield* this.#spread(s.targets, undefined, answer)
    const { rows, types, names } = answer
    const at = this.#onlyVariable(s.targets)
    const type = this.#frame.types[at]
    if (
      rows.length > 0 &&
      (type === recordOid || (types.length === 1 && type === types[0].oid && types[0].kind === 'b'))
    ) {
      const items = rows.map((row) => (type === recordOid ? new SqlRecord(types, row, names) : row[0]))
      // The body is planned for the record's shape.
      this.#frame.set(at, items[0], this.#frame.typeOf(type))
      yield* this.#iterate(s, { next: 0, last: items.length - 1, step: 1, items }, at)
      return true
    }
    for (const row of rows) {
      yield* this.#spread(s.targets, row, answer)
      if (!(yield* this.#once(s))) break
    }
    return answer.rows.length > 0
  }

  /** Returns the position of a loop's target if that is one whole variable, or -1. */
  #onlyVariable(targets: readonly Target[]): number {
    const { name, path } = this.#frame.labelled(targets[0], this.#function?.name)
    return targets.length === 1 && path.length === 0 ? this.#frame.at(name) : -1
  }

  *#eachFetched(s: Statement & { kind: 'fetched' }): Running<boolean> {
    const frame = this.#frame
    const cursor = yield* this.#open({ ...s, kind: 'openbound' })
    cursor.pinned = true
    const at = frame.declare(s.name, recordOid, -1, null)
    frame.scope = s
    const { name } = s.cursor
    let ran = false
    for (;;) {
      const { row } = yield* this.#cursors.read(name, 'FETCH_FORWARD', 1)
      if (row === undefined) break
      const { types, names } = columnsOf(cursor)
      frame.values[at] = new SqlRecord(types, row, names)
      ran = true
      // After an error the cursor goes with what is rolled back.
      if (!(yield* this.#once(s))) break
    }
    this.#cursors.close(name)
    return ran
  }

  *#eachItem(s: Statement & { kind: 'foreach' }): Running<boolean> {
    const { value, type } = yield* this.#typed(s.array, undefined)
    if (value === null) throw new DbError('null_value_not_allowed', 'FOREACH expression must not be null')
    if (!(value instanceof SqlArray))
      throw new DbError('datatype_mismatch', `FOREACH expression must yield an array, not type ${type.name}`)
    if (s.slice > value.dimensions.length)
      throw new DbError(
        'array_subscript_error',
        `slice dimension (${s.slice}) is out of the valid range 0..${value.dimensions.length}`,
      )
    const element = this.#frame.typeOf(type.element)
    const { items } = value
    const at = s.slice === 0 && items.length > 0 && element.kind === 'b' ? this.#onlyVariable(s.targets) : -1
    if (this.#frame.types[at] === element.oid) {
      yield* this.#iterate(s, { next: 0, last: items.length - 1, step: 1, items }, at)
      return true
    }
    const inner = value.dimensions.slice(value.dimensions.length - s.slice)
    const size = inner.reduce((n, d) => n * d, 1)
    for (let i = 0; i < value.items.length; i += size) {
      const item = value.items[i]
      if (s.slice === 0 && s.targets.length > 1 && (item === null || item instanceof SqlRecord))
        yield* this.#spread(s.targets, item?.values, { types: item?.types ?? [], names: [] })
      else if (s.slice === 0) yield* this.#store(s.targets[0], item, element)
      else {
        const bounds = value.lowerBounds.slice(value.dimensions.length - s.slice)
        const part = new SqlArray(value.elementOid, inner, bounds, value.items.slice(i, i + size))
        yield* this.#store(s.targets[0], part, type)
      }
      if (!(yield* this.#once(s))) break
    }
    return value.items.length > 0
  }

  *#return(s: Statement & { kind: 'return' }): Running<Jump> {
    const f = this.#function
    if (f === undefined) return returned
    if (s.next) {
      if (!f.returnsSet) throw new DbError('datatype_mismatch', 'cannot use RETURN NEXT in a non-SETOF function')
      this.#returnRow(s.expr === undefined ? outputs(f, this.#frame) : yield* this.#value(s.expr, f.result))
      return undefined
    }
    if (s.expr !== undefined && f.result !== voidOid) {
      const at = this.#frame.names.lastIndexOf(s.expr.toLowerCase())
      const type = at < 0 ? undefined : this.#frame.typeOf(this.#frame.types[at])
      this.result = type === undefined ? yield* this.#typed(s.expr, f.result) : { value: this.#frame.values[at], type }
    }
    return returned
  }

  *#returnQuery(source: Source): Running {
    if (this.#function?.returnsSet !== true)
      throw new DbError('datatype_mismatch', 'cannot use RETURN QUERY in a non-SETOF function')
    const answer =
      source.kind === 'sql'
        ? yield* this.#queries.statement(source.text)
        : yield* this.#dynamic(source.expr, source.using)
    const { rows, types, text } = answer
    const { types: wanted, names, composite } = rowShape(this.#function, this.#frame, answer)
    this.#level.sql = () => `SQL statement "${text}"`
    if (types.length !== wanted.length)
      throw new DbError('datatype_mismatch', 'structure of query does not match function result type', {
        detail: `Number of returned columns (${types.length}) does not match expected column count (${wanted.length}).`,
      })
    const differs = types.map((t, i) => t.oid !== wanted[i].oid)
    const fits = !differs.includes(true)
    for (const row of rows) {
      const values = fits
        ? row
        : yield* this.#session.casts.checking(() =>
            row.map((v, i) => (differs[i] ? this.#frame.converted(v, types[i], wanted[i], -1) : v)),
          )
      this.#returnRow(composite ? new SqlRecord(wanted, values, names) : values[0])
    }
    this.#level.sql = undefined
    this.#rowCount = rows.length
    this.#frame.values[this.#found] = rows.length > 0
  }

  *#raise(s: Statement & { kind: 'raise' }): Running {
    if (s.format === undefined && s.condition === undefined && s.options.length === 0) {
      if (this.#error !== undefined) throw this.#error
      throw unhandled('RAISE without parameters')
    }
    const texts: string[] = []
    for (const a of s.args) {
      const { type, value } = yield* this.#typed(a, undefined)
      texts.push(value === null ? '<NULL>' : type.format(value, this.#session.types))
    }
    const options = new Map<string, string>()
    for (const [name, expr] of s.options) {
      const value = yield* this.#value(expr, textOid)
      if (value === null) throw new DbError('null_value_not_allowed', 'RAISE statement option cannot be null')
      options.set(name, value)
    }
    const error = raise(s, texts, options)
    if (s.level === 'EXCEPTION') {
      // Whoever raises it means the client to have it.
      if (error.code === 'serialization_failure') this.#session.repetition.forbid()
      throw error
    }
    const where = this.#session.procedures.context
    // The other lines of the context quote statements, whose texts may be computed.
    const origin = `${s.format} ${where.match(/^PL\/pgSQL function .*/gm)}`
    this.#session.notice(error.message, s.level, { detail: error.detail, hint: error.hint, where }, origin)
  }

  #diagnostic(item: string, stacked: boolean): [value: Value, type: number] {
    const error = this.#error
    if (stacked && error === undefined) throw unhandled('GET STACKED DIAGNOSTICS')
    if (item === 'row_count') return [this.#rowCount, int4Oid]
    return [item === 'pg_context' ? this.#session.procedures.context : errorItem(item, error), textOid]
  }

  #type(declared: { readonly type: string }): DeclaredType {
    return this.#code.typeOf(declared, this.#session.catalog, this.#queries, this.#frame, this.#function)
  }
}

/** The OUT parameters as the row that they make, or the only one. Arguments are the frame's first variables. */
export function outputs(f: FunctionDescriptor, frame: Frame): Value {
  const places = outputsOf(f)
  const values = places.map((at) => frame.values[at])
  if (places.length === 1) return values[0]
  return new SqlRecord(
    places.map((at) => frame.typeOf(f.args[at].type)),
    values,
    columnNames(f),
  )
}

/** The columns of a set-returning function's rows; those of the query where it only says that they are records. */
function rowShape(f: FunctionDescriptor, frame: Frame, query: Columns): Columns & { composite: boolean } {
  const outs = outputsOf(f)
  if (outs.length > 1)
    return { types: outs.map((at) => frame.typeOf(f.args[at].type)), names: columnNames(f), composite: true }
  if (f.result === recordOid) return { ...query, composite: true }
  const type = frame.typeOf(f.result)
  if (!(type instanceof CompositeType)) return { types: [type], names: [], composite: false }
  return { types: type.fields.map((t) => t.type), names: type.fields.map((t) => t.name), composite: true }
}
