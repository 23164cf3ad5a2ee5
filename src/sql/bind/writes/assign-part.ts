/**
 * Assignment to a part of a column, as in SET a[2] = …, SET p.x = … or SET p.list[3].y = …: the column's new value is its
 * old one with the part replaced.
 *
 * Not here: which column (modify.ts).
 */
import type { Node } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import type { Column } from '../../catalog/descriptors.ts'
import type { Expr } from '../../query.ts'
import { tryCoerce } from '../coerce.ts'
import { errorAt, typeOf } from '../context.ts'
import { compositeColumns, selectField } from '../fields.ts'
import type { QueryScope } from '../scope.ts'
import { subscript } from '../subscript.ts'
import { formatType } from '../type-name.ts'

/** @param steps the subscripts and field names behind the column. Raises datatype_mismatch. */
export function assignPart(
  scope: QueryScope,
  whole: Expr,
  steps: readonly Node[],
  value: Expr,
  column: Pick<Column, 'name'>,
): Expr {
  const [step] = steps as any[]
  if (step.String !== undefined) return assignField(scope, whole, step.String.sval, steps.slice(1), value, column)
  const indexes: any[] = []
  for (const { A_Indices } of steps as any[]) {
    if (A_Indices === undefined) break
    indexes.push(A_Indices)
  }
  const rest = steps.slice(indexes.length)
  const old = subscript(scope, whole, indexes, undefined)
  if (rest.length > 0)
    return subscript(scope, whole, indexes, completed(scope, old, assignPart(scope, old, rest, value, column)))
  const fitting = `subscripted assignment to "${column.name}" requires type`
  return subscript(scope, whole, indexes, converted(scope, value, old.type, old.typmod, fitting))
}

/** A value once all its parts are assigned: a domain's is tested then. */
export function completed({ context }: QueryScope, { type }: Pick<Column, 'type'>, value: Expr): Expr {
  if (typeOf(context, type).kind !== 'd') return value
  return { kind: 'domain', arg: value, type, typmod: -1, form: 'implicit' }
}

/** Only whole columns have defaults. */
export function noDefault({ context }: QueryScope, node: Node): DbError {
  const { indirection, location } = (node as any).ResTarget
  const part = indirection[0].String ? 'a subfield' : 'an array element'
  return errorAt(context, location, new DbError('feature_not_supported', `cannot set ${part} to DEFAULT`))
}

/** A value as the part of a column wants it, if it can be that. */
export function partOf(scope: QueryScope, steps: readonly Node[], value: Expr, column: Column): Expr {
  let part: Expr = { kind: 'const', text: undefined, type: column.type, typmod: column.typmod }
  let indexes: any[] = []
  for (const { String: field, A_Indices } of [...(steps as any[]), {}]) {
    if (A_Indices !== undefined) indexes.push(A_Indices)
    else {
      if (indexes.length > 0) part = subscript(scope, part, indexes, undefined)
      indexes = []
      if (field !== undefined) part = selectField(scope, part, field.sval)
    }
  }
  return tryCoerce(scope.context, value, part.type, -1, 'assignment') ?? value
}

function assignField(
  scope: QueryScope,
  whole: Expr,
  name: string,
  rest: readonly Node[],
  value: Expr,
  column: Pick<Column, 'name'>,
): Expr {
  const fields = compositeColumns(scope, whole)
  if (fields === undefined)
    throw new DbError(
      'datatype_mismatch',
      `cannot assign to field "${name}" of column "${column.name}" because its type ${formatType(scope.context, whole.type, -1)} is not a composite type`,
    )
  const at = fields.findIndex((f) => f.name === name)
  if (at < 0)
    throw new DbError(
      'undefined_column',
      `cannot assign to field "${name}" of column "${column.name}" because there is no such column in data type ${formatType(scope.context, whole.type, -1)}`,
    )
  const field = fields[at]
  const assign =
    rest.length > 0
      ? completed(scope, field, assignPart(scope, selectField(scope, whole, name), rest, value, column))
      : converted(scope, value, field.type, field.typmod, `subfield "${name}" is of type`)
  if (scope.context.isStored)
    return { kind: 'field', arg: whole, field: at, name, assign, type: whole.type, typmod: -1 }
  return withField(scope, whole, at, assign)
}

/** Returns a row with one field replaced. */
export function withField(scope: QueryScope, whole: Expr, at: number, value: Expr): Expr {
  const fields = compositeColumns(scope, whole)!
  const items = fields.map((f, i) => (i === at ? value : selectField(scope, whole, f.name)))
  return { kind: 'row', items, names: fields.map((f) => f.name), type: whole.type, typmod: -1 }
}

/** @param message how the error begins, up to the type that is wanted */
function converted({ context }: QueryScope, value: Expr, type: number, typmod: number, message: string): Expr {
  const out = tryCoerce(context, value, type, typmod, 'assignment')
  if (out !== undefined) return out
  throw new DbError(
    'datatype_mismatch',
    `${message} ${formatType(context, type, -1)} but expression is of type ${formatType(context, value.type, -1)}`,
    { hint: 'You will need to rewrite or cast the expression.' },
  )
}
