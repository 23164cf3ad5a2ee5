/** Compiles the SQL/JSON constructs. JSON_TABLE evaluates to an iterable of its rows. */

import { inputSuspends } from '../../bind/domain-calls.ts'
import type { Eval, Execution } from '../../execute/execution.ts'
import { caughtInput, checkedInput } from '../../execute/user-calls.ts'
import type { FunctionCode } from '../../functions/function.ts'
import { constructorCode } from '../../functions/json/json-constructors.ts'
import { JsonQuery, LaterCell, UseDefault } from '../../functions/json/json-queries.ts'
import { meter } from '../../functions/metering.ts'
import type { JsonExpr, JsonRows } from '../../query.ts'
import { SqlRecord } from '../../types/container/record.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { type Build, type Collector, compile, type Node, typeOf } from './compile.ts'

function fieldsOf({ fields, nested }: JsonRows): JsonRows['fields'] {
  return [...fields, ...nested.flatMap(fieldsOf)]
}

function codeFor(expr: JsonExpr, later: ReadonlySet<object>, context: TypeContext): FunctionCode {
  const { operation, args } = expr
  if (!('passing' in operation)) return constructorCode(expr, operation, context)
  return (...values) => {
    const query = new JsonQuery(values, args, operation.passing, context)
    if (operation.is === 'lookup') return query.lookUp(operation.lookup, values[0])
    return values[0] === null ? [] : query.rows(operation.rows, values[0], operation.raises, later)
  }
}

export function compileJson(scope: PlanScope, expr: JsonExpr, c: Collector, sub: Build): Node {
  const { operation } = expr
  const { context } = scope.builder
  scope.builder.sessionReads++
  const fields =
    operation.is === 'table' ? fieldsOf(operation.rows) : operation.is === 'lookup' ? [operation.lookup] : []
  const defaults = new Set(fields.flatMap((field) => (field.is === 'ordinality' ? [] : [field.onEmpty, field.onError])))
  const evals = expr.args.map((arg, i) => {
    if (operation.is !== 'table' || !defaults.has(i)) return sub(arg).eval
    // A column's default runs outside the call, so it needs its own journal.
    const own = compile(scope, arg)
    for (const register of own.uses) c.uses.add(register)
    return own.eval
  })
  const eager = evals.map((value, i) => (defaults.has(i) ? undefined : value))
  const later = new Set<object>(fields.filter(({ type }) => inputSuspends(context, type)))
  // The code holds a session's settings and effort budget.
  const codes = new WeakMap<TypeContext, FunctionCode>()
  const codeOf = ({ types }: Execution): FunctionCode => {
    let code = codes.get(types)
    if (code === undefined)
      codes.set(types, (code = meter(types, codeFor(expr, later, types), Number.POSITIVE_INFINITY)))
    return code
  }
  let call: Eval = (x) => codeOf(x)(...eager.map((value) => value?.(x)))
  if (operation.is === 'table') {
    const types = fields.map(({ type }) => typeOf(scope, type))
    return { eval: (x) => new TableRows(x, call(x), types, evals) }
  }
  if (inputSuspends(context, expr.type)) {
    const read = operation.is === 'lookup' ? caughtInput : checkedInput
    c.suspends = true
    call = c.once({
      eval: (x) => {
        const values = eager.map((value) => value?.(x))
        return read(x, codes, () => codeOf(x)(...values))
      },
    }).eval
  }
  return {
    eval: (x) => {
      const result = call(x)
      return result instanceof UseDefault ? result.resolve(() => evals[result.position](x)) : result
    },
  }
}

/** The rows of JSON_TABLE. `next` may be suspended in a default or a domain's check, and continues with that cell. */
class TableRows implements IterableIterator<SqlRecord> {
  readonly #x: Execution
  readonly #rows: Iterator<Value[]>
  readonly #types: readonly Type[]
  readonly #defaults: readonly Eval[]
  #cells: Value[] | undefined

  constructor(x: Execution, rows: Iterable<Value[]>, types: readonly Type[], defaults: readonly Eval[]) {
    this.#x = x
    this.#rows = rows[Symbol.iterator]()
    this.#types = types
    this.#defaults = defaults
  }

  [Symbol.iterator](): this {
    return this
  }

  next(): IteratorResult<SqlRecord> {
    const x = this.#x
    const cells: Value[] | undefined = (this.#cells ??= this.#rows.next().value)
    if (cells === undefined) return { done: true, value: undefined }
    for (let i = 0; i < cells.length; i++) {
      if (cells[i] instanceof LaterCell) cells[i] = caughtInput(x, this, meter(x.types, cells[i].read, 0))
      const cell = cells[i]
      if (cell instanceof UseDefault) cells[i] = cell.resolve(() => this.#defaults[cell.position](x))
    }
    this.#cells = undefined
    return { value: new SqlRecord(this.#types, cells) }
  }
}
