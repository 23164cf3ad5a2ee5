/** Replaces the calls of SQL functions in a condition by their bodies, so that indexes, estimates and vectors apply to those. */
import { knobs, unlessDbError } from '../../../base/index.ts'
import { columnNumber, mapChildren, repeated, sameExpr, someChild } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Expr, Func } from '../../query.ts'
import { boolOid, firstUserOid } from '../../types/oids.ts'
import { sameCatalog } from '../expressions/compile.ts'
import { inlinable } from '../expressions/inline.ts'
import { containsSublink } from '../joins/rel.ts'
import { strictOperands } from '../paths/key-bounds.ts'
import type { PlanScope } from '../scope.ts'

const isUserCall = (e: Expr): e is Func => e.kind === 'func' && e.func >= firstUserOid
const someCall = (e: Expr, test: (call: Func) => boolean): boolean =>
  (isUserCall(e) && test(e)) || someChild(e, (child) => someCall(child, test))

/**
 * `is_due(at, $1)` becomes `at <= $1`, and `normal(email) = $1` becomes `lower(email) = $1`.
 * The arguments of a strict function are tested for NULL first.
 */
export function inlineCall(scope: PlanScope, e: Expr): Expr | undefined {
  if (e.kind !== 'func' || !someCall(e, () => true)) return undefined
  for (const call of requiredParts(scope, e).filter(isUserCall)) {
    const inlined = unlessDbError(() => (isReplaceable(scope, call) ? inlinable(scope, call, []) : undefined))
    if (inlined === undefined) continue
    const substituted = (node: Expr): Expr =>
      node.kind === 'param' ? repeated(call.args[node.number - 1]) : asColumn(scope, mapChildren(node, substituted))
    const body = substituted(inlined.expr)
    if (scope.isVolatile(body)) continue
    sameCatalog(scope)
    const replace = (node: Expr): Expr =>
      node === call ? body : node.kind === 'func' ? mapChildren(node, replace) : node
    const replaced = replace(e)
    const required = requiredParts(scope, replaced)
    const nullable = inlined.f.strict ? call.args.filter((arg) => !required.some((part) => sameExpr(part, arg))) : []
    const isPresent = (arg: Expr): Expr => ({
      kind: 'isnull',
      arg,
      negated: true,
      row: false,
      type: boolOid,
      typmod: -1,
    })
    return conjunction([...nullable.map(isPresent), replaced])
  }
  return undefined
}

/** An index or a partition key on the function serves only the call. */
function isReplaceable(scope: PlanScope, call: Func): boolean {
  const isKey = (key: Expr): boolean => someCall(key, ({ func }) => func === call.func)
  return (
    !call.args.some((arg) => containsSublink(arg) || scope.isVolatile(arg)) &&
    !scope.builder.context.names.catalog.relationsWhere(hasCallInKey).some((one) => keysOf(one).some(isKey)) &&
    !isTooDeep(scope, call, 0)
  )
}

function keysOf({ index, partitioning }: RelationDescriptor): readonly Expr[] {
  return index?.columns.flatMap(({ expr }) => expr ?? []) ?? partitioning?.exprs ?? []
}

const hasCallInKey = (relation: RelationDescriptor): boolean => keysOf(relation).some((e) => someCall(e, () => true))

/** Also true of a recursion, which the rule would expand without end. */
function isTooDeep(scope: PlanScope, call: Func, depth: number): boolean {
  if (depth >= knobs.maxInlineDepth) return true
  const body = inlinable(scope, call, [])?.expr
  return body !== undefined && someCall(repeated(body), (inner) => isTooDeep(scope, inner, depth + 1))
}

/** Returns the expression and the operands of its strict calls, outermost first. It is NULL if one of them is. */
function requiredParts(scope: PlanScope, e: Expr): Expr[] {
  return e.kind === 'func' ? [e, ...strictOperands(scope, e).flatMap((arg) => requiredParts(scope, arg))] : [e]
}

/** Turns a field of a table's whole row into the column. */
function asColumn(scope: PlanScope, e: Expr): Expr {
  if (e.kind !== 'field' || e.arg.kind !== 'var' || e.arg.column !== 0) return e
  const entry = scope.outer(e.arg.up).entry(e.arg.entry)
  const column = entry.kind === 'relation' && !entry.columnAliases ? columnNumber(entry, e.name) : 0
  return column > 0 ? { ...e.arg, column, type: e.type, typmod: e.typmod } : e
}
