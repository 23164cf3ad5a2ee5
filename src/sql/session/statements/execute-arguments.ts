/** Evaluates standalone expressions, such as the arguments of EXECUTE. */

import type { ExecuteStmt } from '@pgsql/types'
import { DbError, type Step } from '../../../base/index.ts'
import { coerce } from '../../bind/coerce.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { bindExpr } from '../../bind/expression.ts'
import { QueryScope } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { Execution, patiently } from '../../execute/execution.ts'
import type { Node } from '../../parse/parser.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { PlanScope } from '../../plan/scope.ts'
import type { Expr } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import type { PreparedStatements, StatementContext } from '../contexts.ts'
import type { PreparedStatement } from './prepared-statement.ts'

/** The value of a bound expression without columns. */
export function evaluate(session: StatementContext, expr: Expr): Generator<Step, Value, void> {
  const builder = session.planBuilder(session.bindContext('', new ParameterTypes([], false)))
  const compiled = compile(new PlanScope(builder, emptyQuery(), undefined), expr)
  const x = new Execution(builder.registers, [], session.transaction(), session)
  builder.running = x
  return patiently(x, compiled.eval)
}

/** The statement that EXECUTE names, and the values that it gives. */
export function* executed(
  session: StatementContext & PreparedStatements,
  node: ExecuteStmt,
  values: Value[] = [],
): Generator<Step, { statement: PreparedStatement; values: Value[] }, void> {
  const statement = preparedNamed(session, node)
  const context = session.bindContext('', new ParameterTypes([], false))
  const scope = new QueryScope(context, undefined)
  scope.clause = 'execute'
  for (const [i, { oid }] of statement.parameterTypes.entries())
    values.push(yield* evaluate(session, coerce(context, bindExpr(scope, node.params![i]), oid, -1, 'assignment')))
  return { statement, values }
}

export function preparedNamed(session: PreparedStatements, node: ExecuteStmt): PreparedStatement {
  const statement = session.statements.get(node.name!)
  if (statement === undefined)
    throw new DbError('invalid_sql_statement_name', `prepared statement "${node.name}" does not exist`)
  const params: Node[] = node.params ?? []
  if (params.length !== statement.parameterTypes.length) {
    throw new DbError('syntax_error', `wrong number of parameters for prepared statement "${node.name}"`, {
      detail: `Expected ${statement.parameterTypes.length} parameters but got ${params.length}.`,
    })
  }
  return session.statementCache.resolve(statement)
}
