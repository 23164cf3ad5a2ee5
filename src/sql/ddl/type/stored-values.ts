/**
 * Values of a user's type within others: arrays, domains, ranges and rows, in tables and as constants of stored expressions.
 * When the type changes, they all must.
 *
 * Not here: the changes (stored-rows.ts, enum-labels.ts).
 */

import { definitionKinds, fieldsOfType } from '../../catalog/derived-parts.ts'
import type { Descriptor } from '../../catalog/descriptors.ts'
import { mapConstants, storedContext } from '../../catalog/stored-constants.ts'
import { mapTree } from '../../catalog/tree.ts'
import { SqlArray } from '../../types/container/array.ts'
import { SqlMultirange } from '../../types/container/multirange.ts'
import { type Bound, SqlRange } from '../../types/container/range.ts'
import { SqlRecord } from '../../types/container/record.ts'
import type { Value } from '../../types/type.ts'
import type { DdlContext } from '../context.ts'

/** The types that a user's type is made of. */
export function partsOf({ catalog }: Pick<DdlContext, 'catalog'>, oid: number): number[] {
  const type = catalog.type(oid)
  if (type?.relation !== undefined) return fieldsOfType(catalog, oid)?.map((c) => c.type) ?? []
  const inner = type?.element ?? type?.base ?? type?.subtype ?? type?.range
  return inner === undefined ? [] : [inner]
}

/** Whether values of a type are, or may have in them, those of the `held` one. */
export function holding(session: DdlContext, held: number): (type: number) => boolean {
  const known = new Map([[held, true]])
  const holds = (oid: number): boolean => {
    if (!known.has(oid)) {
      known.set(oid, false)
      known.set(oid, partsOf(session, oid).some(holds))
    }
    return known.get(oid)!
  }
  return holds
}

/** Lists the types for which `holding` is true. */
export function typesHolding(session: DdlContext, held: number): number[] {
  const holds = holding(session, held)
  const found = new Set([held])
  for (const type of found) {
    for (const { oid } of session.catalog.mentioning('type', type)) if (holds(oid)) found.add(oid)
    for (const { rowType } of session.catalog.mentioning('relation', type))
      if (rowType !== 0 && holds(rowType)) found.add(rowType)
  }
  return [...found]
}

export type Conversion = (type: number, value: Value) => Value

/** Changes the values of the `held` type within those of any type. */
export function converting(session: DdlContext, held: number, change: (value: Value) => Value): Conversion {
  const holds = holding(session, held)
  const convert: Conversion = (type, value) => {
    if (value === null || value === undefined || !holds(type)) return value
    if (type === held) return change(value)
    const parts = partsOf(session, type)
    const inner = (v: Value) => convert(parts[0], v)
    if (session.catalog.type(type)!.form === 'domain') return inner(value)
    if (value instanceof SqlArray)
      return new SqlArray(value.elementOid, value.dimensions, value.lowerBounds, value.items.map(inner))
    if (value instanceof SqlMultirange) return new SqlMultirange(value.ranges.map(inner) as SqlRange[])
    const bound = (b: Bound): Bound => ({ ...b, value: inner(b.value) })
    if (value instanceof SqlRange) return new SqlRange(value.empty, bound(value.lower), bound(value.upper))
    const { types, values, names } = value as SqlRecord
    return new SqlRecord(
      types,
      values.map((v, i) => convert(parts[i], v)),
      names,
    )
  }
  return convert
}

/** The same for a value as the catalog keeps it. */
export function convertedText(session: DdlContext, convert: Conversion, oid: number, text: string): string {
  const [type, plain] = [session.types.types.type(oid), storedContext(session.types)]
  return type.format(convert(oid, type.parse(text, -1, plain)), plain)
}

/**
 * Converts the constants, missing values and partition bounds that hold values of a type.
 * @param other maps the nodes of the descriptors that mention the type
 */
export function convertDefinitions(
  session: DdlContext,
  held: number,
  convert: Conversion,
  other = (node: object): object => node,
  save = (next: Descriptor): void => session.change(next.kind, next.oid, next),
): void {
  const { catalog } = session
  const holds = holding(session, held)
  const types = typesHolding(session, held)
  const users = new Set<Descriptor>(definitionKinds.flatMap((kind) => catalog.mentioning(kind, types)))
  for (const user of users) {
    if (user.kind === 'relation') for (const part of user.partitioning?.parts ?? []) users.add(catalog.relationOf(part))
    const next = mapTree(
      mapConstants(catalog, user, (type, text) => (holds(type) ? convertedText(session, convert, type, text) : text)),
      other,
    )
    if (next !== user) save(next)
  }
}
