/** The expressions of a table's indexes, such as `lower(email)`, for which ANALYZE keeps statistics as for columns. */
import { unlessDbError } from '../../base/index.ts'
import { ParameterTypes } from '../bind/context.ts'
import { exprKey, mapVars } from '../bind/scope.ts'
import { emptyQuery } from '../bind/select.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import type { Execution } from '../execute/execution.ts'
import { compile } from '../plan/expressions/compile.ts'
import { isFixed } from '../plan/expressions/constant-folding.ts'
import { PlanScope } from '../plan/scope.ts'
import type { Planning } from '../session/contexts.ts'
import type { Type, Value } from '../types/type.ts'

/** A value that is computed from a row. */
export interface RowValue {
  readonly type: Type
  readonly columns: readonly number[]
  /** @param values one for each of `columns` */
  of(values: readonly Value[]): Value
}

/** By `exprKey`. It leaves out partial indexes and calls of users' functions. An error counts as NULL. */
export function indexExpressions(session: Planning, { indexes }: RelationDescriptor): Map<string, RowValue> {
  const { catalog, types } = session
  const found = new Map<string, RowValue>()
  const keys = indexes.flatMap((oid) => {
    const { columns, predicate } = catalog.relationOf(oid).index!
    return predicate === undefined ? columns.flatMap(({ expr }) => expr ?? []) : []
  })
  for (const expr of keys) {
    const columns: number[] = []
    const overParameters = mapVars(expr, ({ column, type, typmod }) => ({
      kind: 'param',
      number: columns.push(column),
      type,
      typmod,
    }))
    const builder = session.planBuilder(session.bindContext('', new ParameterTypes([])))
    const scope = new PlanScope(builder, emptyQuery(), undefined)
    if (!isFixed(scope, overParameters) || columns.some((column) => column <= 0)) continue
    const compute = unlessDbError(() => compile(scope, overParameters).eval)
    const of = (p: readonly Value[]): Value =>
      unlessDbError(() => compute!({ types, p, r: [] as Value[] } as Execution), null)
    if (compute !== undefined) found.set(exprKey(expr), { type: types.types.type(expr.type), columns, of })
  }
  return found
}
