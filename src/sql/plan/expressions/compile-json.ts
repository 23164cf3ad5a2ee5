/** Compiles the SQL/JSON constructs. JSON_TABLE evaluates to an iterable of its rows. */

import type { Eval, Execution } from '../../execute/execution.ts'
import { atOneGo } from '../../execute/user-calls.ts'
import type { FunctionCode } from '../../functions/function.ts'
import { constructorCode } from '../../functions/json/json-constructors.ts'
import { JsonQuery, UseDefault } from '../../functions/json/json-queries.ts'
import { meter } from '../../functions/metering.ts'
import type { JsonExpr, JsonRows } from '../../query.ts'
import { SqlRecord } from '../../types/container/record.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { type Build, type Node, typeOf } from './compile.ts'

function fieldsOf({ fields, nested }: JsonRows): JsonRows['fields'] {
  return [...fields, ...nested.flatMap(fieldsOf)]
}

function codeFor(expr: JsonExpr, context: TypeContext): FunctionCode {
  const { operation, args } = expr
  if (!('passing' in operation)) return constructorCode(expr, operation, context)
  return (...values) => {
    const query = new JsonQuery(values, args, operation.passing, context)
    if (operation.is === 'lookup') return query.lookUp(operation.lookup, values[0])
    return values[0] === null ? [] : query.rows(operation.rows, values[0], operation.raises)
  }
}

export function compileJson(scope: PlanScope, expr: JsonExpr, sub: Build): Node {
  const { operation } = expr
  scope.builder.sessionReads++
  const evals = expr.args.map((arg) => sub(arg).eval)
  const fields =
    operation.is === 'table' ? fieldsOf(operation.rows) : operation.is === 'lookup' ? [operation.lookup] : []
  const defaults = new Set(fields.flatMap((field) => (field.is === 'ordinality' ? [] : [field.onEmpty, field.onError])))
  const eager = evals.map((value, i) => (defaults.has(i) ? undefined : value))
  // The code holds a session's settings and effort budget.
  const codes = new WeakMap<TypeContext, FunctionCode>()
  const run: Eval = (x) => {
    let code = codes.get(x.types)
    if (code === undefined)
      codes.set(x.types, (code = meter(x.types, codeFor(expr, x.types), Number.POSITIVE_INFINITY)))
    const result = code(...eager.map((value) => value?.(x)))
    return result instanceof UseDefault ? evals[result.position](x) : result
  }
  if (operation.is !== 'table') return { eval: run }
  const types = fields.map(({ type }) => typeOf(scope, type))
  function* records(x: Execution, rows: Iterable<Value[]>): Iterable<SqlRecord> {
    for (const row of rows)
      yield new SqlRecord(
        types,
        row.map((cell) => (cell instanceof UseDefault ? atOneGo(x, evals[cell.position]) : cell)),
      )
  }
  return { eval: (x) => records(x, run(x)) }
}
