/**
 * The `regclass` constants of checks and generation expressions that read `tableoid`. They are stored as OIDs, so that they
 * survive a rename and the empty search path of a restore. Other checks keep the written name, as in earlier releases.
 */

import type { Node, RangeVar } from '@pgsql/types'
import { attributesOf, tableOidColumn } from '../../bind/scope.ts'
import { nameParts } from '../../bind/type-name.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { schemaName } from '../../catalog/names.ts'
import type { Expr } from '../../query.ts'
import { splitName } from '../../session/reg-names.ts'
import type { DdlContext } from '../context.ts'
import { stripped, withObjectIds } from './columns.ts'

function readsTableOid(table: RelationDescriptor, expr: Expr | undefined): boolean {
  const direct = expr === undefined ? [] : attributesOf(expr)
  const generated = direct.flatMap((n) => table.columns[n - 1]?.generated ?? [])
  return [...direct, ...generated.flatMap(attributesOf)].includes(tableOidColumn)
}

/** Returns a check or generation expression as the descriptor stores it. */
export function storedRowExpression(session: DdlContext, table: RelationDescriptor, expr: Expr): Expr {
  const stored = stripped(session, expr)
  return readsTableOid(table, stored) ? withObjectIds(session, stored) : stored
}

/**
 * Replaces `'name'::regclass` by the OID if it names the table that is being created, which is not in the catalog yet.
 * @param written the table's name in CREATE TABLE
 */
export function withSelfReferences(
  session: DdlContext,
  table: RelationDescriptor,
  written: RangeVar,
  node: Node,
): Node {
  const schema = schemaName(session.names, table.schema)
  return JSON.parse(JSON.stringify(node), (key, value) => {
    const text = key === 'TypeCast' ? value.arg.A_Const?.sval?.sval : undefined
    if (text === undefined || nameParts(value.typeName.names).at(-1) !== 'regclass' || value.typeName.arrayBounds)
      return value
    const [name, qualifier] = splitName(text).reverse()
    const isSelf = name === table.name && (qualifier === schema || qualifier === written.schemaname)
    return isSelf ? { ...value, arg: { A_Const: { sval: { sval: String(table.oid) } } } } : value
  })
}
