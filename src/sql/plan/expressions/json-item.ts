/** Compiles `document -> key -> n` as one step, which decodes one item of a stored array and not all of them. */
import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { exprKey } from '../../bind/scope.ts'
import type { FunctionCode, FunctionRow } from '../../functions/function.ts'
import type { Func } from '../../query.ts'
import { StoredObject } from '../../types/json/stored-jsonb.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { PlanScope } from '../scope.ts'
import { type Build, callable, type Node } from './compile.ts'
import { callNode } from './compile-call.ts'
import { isFixed } from './constant-folding.ts'

/** Returns undefined for any other call. */
export function jsonItem(scope: PlanScope, row: FunctionRow, call: Func, sub: Build): Node | undefined {
  if (!knobs.jsonItemAccess) return undefined
  if (call.func >= firstUserOid || !/^jsonb_array_element(_text)?$/.test(row.source)) return undefined
  const [field, index] = call.args
  if (field.kind !== 'func' || field.func >= firstUserOid || scope.substitutions.has(exprKey(field))) return undefined
  if (functionRow(scope.builder.context, field.func)!.source !== 'jsonb_object_field') return undefined
  const [fieldOf, itemOf] = [field, call].map(({ func, args, type }) =>
    callable(
      scope,
      func,
      args.map((arg) => arg.type),
      type,
    ),
  )
  const code: FunctionCode = (document, key, n, types) => {
    const item = document instanceof StoredObject ? document.itemOf(key, n) : undefined
    if (item !== undefined) return itemOf(item, 0, types)
    const array = fieldOf(document, key, types)
    return array === null ? null : itemOf(array, n, types)
  }
  const args = [...field.args, index]
  probe('jsonItemAccess')
  return callNode(
    row,
    code,
    args.map(sub),
    args.map((arg) => isFixed(scope, arg)),
  )
}
