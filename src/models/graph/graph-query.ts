/** `graph_query(graph, query, name => value, …)` in FROM: a table macro that expands to a subquery over the graph's tables. */
import type { FuncCall, Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import { typeOf } from '../../sql/bind/context.ts'
import { bindExpr } from '../../sql/bind/expression.ts'
import { lookUpRelation } from '../../sql/bind/from.ts'
import type { QueryScope } from '../../sql/bind/scope.ts'
import type { Expansion } from '../../sql/bind/table-macro.ts'
import { compileQuery } from './compile/clauses.ts'
import { ExpressionCompiler } from './compile/expressions.ts'
import { SqlBuilder } from './compile/sql-builder.ts'
import { type Scalar, scalar, scalarType } from './compile/values.ts'
import { splitQualifiedName } from './declare.ts'
import { readGraph } from './definition.ts'
import { parseGraphQuery } from './pattern/parser.ts'

function literalOf(node: Node | undefined): string {
  if (node !== undefined && 'A_Const' in node && node.A_Const.sval !== undefined) return node.A_Const.sval.sval ?? ''
  throw new DbError('invalid_parameter_value', 'graph_query() needs the graph and the query as string literals', {
    hint: `They determine its columns. Pass values by name: graph_query('g', $$ … $id … $$, id => $1).`,
  })
}

function parametersOf(scope: QueryScope, builder: SqlBuilder, args: readonly Node[]): Map<string, Scalar> {
  const parameters = new Map<string, Scalar>()
  for (const node of args) {
    const { name, arg } = 'NamedArgExpr' in node ? node.NamedArgExpr : {}
    if (name === undefined || arg === undefined || parameters.has(name))
      throw new DbError('syntax_error', 'each parameter of graph_query() must be passed once, as name => value')
    const { type } = bindExpr(scope, arg)
    const kind = scalarType(builder, type)
    const item = kind === 'list' ? scalarType(builder, typeOf(scope.context, type).element) : undefined
    parameters.set(name, scalar(builder.value(arg), kind, item))
  }
  return parameters
}

export function expandGraphQuery(scope: QueryScope, { args = [] }: FuncCall): Expansion {
  const { context } = scope
  const graph = readGraph(context.names.catalog, lookUpRelation(context, splitQualifiedName(literalOf(args[0]))))
  const query = parseGraphQuery(literalOf(args[1]))
  const builder = new SqlBuilder(context)
  const compiler = new ExpressionCompiler(builder, graph, parametersOf(scope, builder, args.slice(2)))
  const { sql, columns } = compileQuery(compiler, query)
  return { select: builder.parse(sql), columns }
}
