/** The `regclass` constants by which a new table's expressions name the table itself. */

import type { Node, RangeVar } from '@pgsql/types'
import { nameParts } from '../../bind/type-name.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { schemaName } from '../../catalog/names.ts'
import { splitName } from '../../session/reg-names.ts'
import type { DdlContext } from '../context.ts'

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
