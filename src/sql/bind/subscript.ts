/**
 * Elements and slices: a[2], a[1:3], document['key'] and pairs['key'], read or assigned to.
 *
 * Not here: fields of rows (fields.ts), what is assigned where (assign-part.ts).
 */
import type { Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { Expr } from '../query.ts'
import { requireDimensions, VectorType } from '../types/container/array.ts'
import * as oid from '../types/oids.ts'
import { baseType, coerce, tryCoerce } from './coerce.ts'
import { errorAt, placeOf, typeOf } from './context.ts'
import { bindExpr, locationOf } from './expression.ts'
import type { QueryScope } from './scope.ts'
import { formatType } from './type-name.ts'

export function subscript(scope: QueryScope, arg: Expr, steps: readonly any[], assign: Expr | undefined): Expr {
  const c = scope.context
  const container = baseType(c, arg.type)
  const t = typeOf(c, container)
  if (container === oid.jsonbOid) {
    const slice = steps.find((s) => s.is_slice)
    if (slice !== undefined) {
      const error = new DbError('datatype_mismatch', 'jsonb subscript does not support slices')
      throw errorAt(c, locationOf(slice.lidx ?? slice.uidx), error)
    }
    const keys = steps.map((s) => settleSubscript(scope, bindExpr(scope, s.uidx)))
    return {
      kind: 'subscript',
      arg,
      slice: false,
      upper: keys,
      lower: keys.map(() => undefined),
      assign,
      type: oid.jsonbOid,
      typmod: -1,
    }
  }
  if (container === oid.hstoreOid) return hstoreSubscript(scope, arg, steps, assign)
  if (t.element === 0)
    throw errorAt(
      c,
      placeOf(arg),
      new DbError(
        'datatype_mismatch',
        `cannot subscript type ${formatType(c, arg.type, -1)} because it does not support subscripting`,
      ),
    )
  if ((container === oid.pointOid || container === oid.boxOid) && (assign || steps.length > 1 || steps[0].is_slice))
    throw new DbError('feature_not_supported', `a ${t.name} takes one subscript, for reading`, {
      hint: 'To change it, assign a whole value: point(1, p[1]).',
    })
  requireDimensions(steps.length)
  const slice = steps.some((s) => s.is_slice)
  const index = (n: Node | undefined) =>
    n === undefined ? undefined : coerce(c, bindExpr(scope, n), oid.int4Oid, -1, 'assignment')
  const sliceType = t instanceof VectorType ? typeOf(c, t.element).array : container
  // a[2] beside a slice means a[1:2].
  const one: Expr = { kind: 'const', text: '1', type: oid.int4Oid, typmod: -1 }
  const lower = steps.map((s) => (slice && !s.is_slice ? one : index(s.lidx)))
  const upper = steps.map((s) => (s.is_slice || s.uidx !== undefined ? index(s.uidx) : undefined))
  return {
    kind: 'subscript',
    arg,
    slice,
    upper,
    lower,
    assign,
    type: assign !== undefined ? arg.type : slice ? sliceType : t.element,
    typmod: c.names.catalog.type(arg.type)?.typmod ?? arg.typmod,
  }
}

/** h['key'] is a text. */
function hstoreSubscript(scope: QueryScope, arg: Expr, steps: readonly any[], assign: Expr | undefined): Expr {
  const c = scope.context
  if (steps.length !== 1 || steps[0].is_slice)
    throw errorAt(c, placeOf(arg), new DbError('feature_not_supported', 'hstore allows only one subscript'))
  const key = tryCoerce(c, bindExpr(scope, steps[0].uidx), oid.textOid, -1, 'assignment')
  if (key === undefined)
    throw errorAt(
      c,
      locationOf(steps[0].uidx),
      new DbError('datatype_mismatch', 'hstore subscript must have type text'),
    )
  const type = assign === undefined ? oid.textOid : oid.hstoreOid
  return { kind: 'subscript', arg, slice: false, upper: [key], lower: [undefined], assign, type, typmod: -1 }
}

function settleSubscript(scope: QueryScope, e: Expr): Expr {
  if (e.type === oid.int4Oid) return e
  return (
    tryCoerce(scope.context, e, e.type === oid.unknownOid ? oid.textOid : oid.int4Oid, -1, 'implicit') ??
    coerce(scope.context, e, oid.textOid, -1, 'implicit')
  )
}
