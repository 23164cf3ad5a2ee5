/** Which types functions may take and return, and whether a call's arguments settle a polymorphic result. */
import { DbError } from '../../../base/index.ts'
import { isPolymorphic } from '../../bind/coerce.ts'
import { formatType } from '../../bind/type-name.ts'
import type { FunctionDescriptor } from '../../catalog/descriptors.ts'
import * as oid from '../../types/oids.ts'
import { contextOf, type DdlContext } from '../context.ts'

/** Pseudo types in groups: one of the second list among the arguments says what each of the first is. */
const settledBy: readonly (readonly [results: readonly number[], by: readonly number[]])[] = [
  [
    [oid.anyrangeOid, oid.anymultirangeOid],
    [oid.anyrangeOid, oid.anymultirangeOid],
  ],
  [
    [oid.anycompatiblerangeOid, oid.anycompatiblemultirangeOid],
    [oid.anycompatiblerangeOid, oid.anycompatiblemultirangeOid],
  ],
  [
    [oid.anyelementOid, oid.anyarrayOid, oid.anynonarrayOid, oid.anyenumOid],
    [oid.anyelementOid, oid.anyarrayOid, oid.anynonarrayOid, oid.anyenumOid, oid.anyrangeOid, oid.anymultirangeOid],
  ],
  [
    [oid.anycompatibleOid, oid.anycompatiblearrayOid, oid.anycompatiblenonarrayOid],
    [
      oid.anycompatibleOid,
      oid.anycompatiblearrayOid,
      oid.anycompatiblenonarrayOid,
      oid.anycompatiblerangeOid,
      oid.anycompatiblemultirangeOid,
    ],
  ],
]

/** Raises invalid_function_definition for a result that calls leave open; `what`: result or transition. */
export function requireSettled(session: DdlContext, result: number, inputs: readonly number[], what = 'result'): void {
  const by = settledBy.find(([results]) => results.includes(result))?.[1]
  if (by === undefined || inputs.some((t) => by.includes(t))) return
  const name = (type: number) => formatType(contextOf(session), type, -1)
  const list = by.map(name)
  const names = list.length === 2 ? list.join(' or ') : `${list.slice(0, -1).join(', ')}, or ${list.at(-1)}`
  throw new DbError('invalid_function_definition', `cannot determine ${what} data type`, {
    detail: `A result of type ${name(result)} requires at least one input of type ${names}.`,
  })
}

/** Raises what the language does of pseudo types that its functions cannot handle. */
export function requireUsableTypes(
  session: DdlContext,
  language: string,
  args: FunctionDescriptor['args'],
  result: number,
): void {
  const isSql = language === 'sql'
  const refused = (type: number, others: readonly number[]) =>
    session.types.types.type(type).kind === 'p' &&
    (type === oid.anyOid || !isPolymorphic(type)) &&
    !others.includes(type)
  const name = (type: number) => formatType(contextOf(session), type, -1)
  const inputs = args.filter((a) => a.mode !== 'o' && a.mode !== 't').map((a) => a.type)
  const input = inputs.find((t) => refused(t, isSql ? [] : [oid.recordOid]))
  const returned = [oid.recordOid, oid.voidOid, ...(isSql ? [] : [oid.triggerOid, oid.eventTriggerOid])]
  if (refused(result, returned))
    throw isSql
      ? new DbError('invalid_function_definition', `SQL functions cannot return type ${name(result)}`)
      : new DbError('feature_not_supported', `PL/pgSQL functions cannot return type ${name(result)}`)
  if (input !== undefined)
    throw isSql
      ? new DbError('invalid_function_definition', `SQL functions cannot have arguments of type ${name(input)}`)
      : new DbError('feature_not_supported', `PL/pgSQL functions cannot accept type ${name(input)}`)
}
