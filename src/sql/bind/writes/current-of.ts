/** WHERE CURRENT OF: it stands alone, and says that the row's key is the one that the cursor gives. */
import type { Node } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Expr } from '../../query.ts'
import { boolOid, byteaOid, refcursorOid } from '../../types/oids.ts'
import type { BindContext } from '../context.ts'
import { rowKey } from '../scope.ts'

/** = of bytea, in pg_proc and pg_operator. */
const equals = { func: 1948, operator: 1955 }

/** Undefined when the condition is another one. The target is the query's first entry. */
export function currentOf(
  { parameters }: BindContext,
  relation: RelationDescriptor,
  where: Node | undefined,
): Expr | undefined {
  if (where === undefined || !('CurrentOfExpr' in where)) return undefined
  if (relation.relkind === 'v')
    throw new DbError('feature_not_supported', 'WHERE CURRENT OF on a view is not implemented')
  const cursor = where.CurrentOfExpr.cursor_name!
  const at = parameters.names.lastIndexOf(cursor)
  const parameter = at >= 0 && parameters.oids[at] === refcursorOid ? at + 1 : undefined
  const bytes = { type: byteaOid, typmod: -1 }
  const current: Expr = { kind: 'current', cursor, parameter, relation: relation.oid, ...bytes }
  const key: Expr = { kind: 'var', up: 0, entry: 0, column: rowKey, ...bytes }
  return { kind: 'func', ...equals, args: [key, current], type: boolOid, typmod: -1 }
}
