/** TABLESAMPLE: how many of a table's rows are looked at, and by which seed. */
import { DbError } from '../../base/index.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import { requireCapability } from '../catalog/table-traits.ts'
import type { Entry, Expr, Sample } from '../query.ts'
import { float4Oid, float8Oid } from '../types/oids.ts'
import { coerce } from './coerce.ts'
import { errorAt } from './context.ts'
import { bindExpr } from './expression.ts'
import type { QueryScope } from './scope.ts'
import { nameParts } from './type-name.ts'

export function sampled(scope: QueryScope, node: any, entry: Entry): Entry {
  const fail = (error: DbError) => errorAt(scope.context, node.location, error)
  const relation = entry.kind === 'relation' ? scope.context.names.catalog.relation(entry.relation) : undefined
  if (relation !== undefined) requireCapability(relation, 'sampling', 'TABLESAMPLE')
  if (entry.kind === 'relation' && systemRelation(entry.relation) !== undefined)
    throw fail(new DbError('feature_not_supported', `TABLESAMPLE of "${entry.alias}" is not supported`))
  if (entry.kind !== 'relation' || !/[rm]/.test(relation?.relkind ?? ''))
    throw fail(
      new DbError('feature_not_supported', 'TABLESAMPLE clause can only be applied to tables and materialized views'),
    )
  const method = nameParts(node.method).at(-1)!
  if (method !== 'bernoulli' && method !== 'system')
    throw fail(new DbError('undefined_object', `tablesample method ${method} does not exist`))
  const args: any[] = node.args ?? []
  if (args.length !== 1)
    throw fail(
      new DbError(
        'invalid_tablesample_argument',
        `tablesample method ${method} requires 1 argument, not ${args.length}`,
      ),
    )
  const number = (n: any, type: number): Expr => coerce(scope.context, bindExpr(scope, n), type, -1, 'assignment')
  const sample: Sample = {
    method,
    percent: number(args[0], float4Oid),
    seed: node.repeatable && number(node.repeatable, float8Oid),
  }
  return { ...entry, sample }
}
