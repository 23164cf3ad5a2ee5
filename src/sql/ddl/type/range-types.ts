/**
 * CREATE TYPE … AS RANGE: the type, that of several such ranges, and the functions that make values of both.
 *
 *   create type span as range (subtype = float8)   ─►   span(a, b)   span(a, b, '[]')
 *                                                       spanmulti…() (span) (variadic span[])
 *
 * Not here: what ranges can do (types/container/range.ts, functions/ranges.ts).
 */

import { DbError } from '../../../base/index.ts'
import { declaredCollation } from '../../bind/collation.ts'
import { formatType, nameParts, resolveTypeName } from '../../bind/type-name.ts'
import { isIcu } from '../../catalog/collations.ts'
import type { FunctionDescriptor } from '../../catalog/descriptors.ts'
import { typeIn } from '../../catalog/names.ts'
import { textOid } from '../../types/oids.ts'
import { initialAcl } from '../access/grants.ts'
import { type Command, contextOf, type DdlContext } from '../context.ts'
import { addType, placeOf, requireFreeType } from './types.ts'

/** What orders values, counts them or measures between them: ranges take a type as it is. */
const unsupported = new Set(['subtype_opclass', 'canonical'])
const known = new Set(['subtype', 'collation', 'subtype_diff', 'multirange_type_name', ...unsupported])

export function* createRange(session: DdlContext, node: any): Command {
  const { schema, name } = placeOf(session, nameParts(node.typeName))
  requireFreeType(session, schema, name)
  const options = new Map<string, any>(node.params.map(({ DefElem: e }: any) => [e.defname, e.arg]))
  for (const option of options.keys()) {
    if (!known.has(option)) throw new DbError('syntax_error', `type attribute "${option}" not recognized`)
    if (unsupported.has(option))
      throw new DbError('feature_not_supported', `range types with ${option} are not supported`)
  }
  const subtypeName = options.get('subtype')?.TypeName
  if (subtypeName === undefined) throw new DbError('syntax_error', 'type attribute "subtype" is required')
  const context = contextOf(session, session.latestStatement.text)
  const { type: subtype } = resolveTypeName(context, subtypeName)
  const bounds = session.types.types.type(subtype)
  if (bounds.kind === 'p')
    throw new DbError('datatype_mismatch', `range subtype cannot be ${formatType(context, subtype, -1)}`)
  if (!bounds.ordered)
    throw new DbError(
      'undefined_object',
      `data type ${formatType(context, subtype, -1)} has no default operator class for access method "btree"`,
      {
        hint: 'You must specify an operator class for the range type or define a default operator class for the subtype.',
      },
    )
  if (isIcu(declaredCollation(context, subtype, options.get('collation')?.TypeName?.names)))
    throw new DbError('feature_not_supported', 'range types with an ICU collation are not supported', {
      hint: 'Use collation = "C".',
    })
  const several = severalOf(session, schema, name, options.get('multirange_type_name'))
  const multirange = session.newOid()
  const type = { kind: 'type', owner: session.role, schema } as const
  const range = addType(session, (oid, array) => ({ ...type, form: 'range', oid, name, array, subtype, multirange }))
  const own = addType(
    session,
    (_, array) => ({ ...type, ...several, form: 'multirange', oid: multirange, array, range: range.oid }),
    multirange,
  )
  const make = (of: typeof range, body: string, args: readonly number[], variadic = false) => {
    const oid = session.newOid()
    const made: FunctionDescriptor = {
      kind: 'function',
      oid,
      name: of.name,
      owner: session.role,
      acl: initialAcl(session, of.schema, 'function'),
      schema: of.schema,
      prokind: 'f',
      language: 'internal',
      args: args.map((argument) => ({ name: '', type: argument, mode: variadic ? 'v' : 'i' })),
      result: of.oid,
      returnsSet: false,
      strict: of === own,
      volatility: 'i',
      body,
      securityDefiner: false,
      parallel: 'safe',
    }
    session.change('function', oid, made)
  }
  make(range, 'range_constructor2', [subtype, subtype])
  make(range, 'range_constructor3', [subtype, subtype, textOid])
  make(own, 'multirange_constructor0', [])
  make(own, 'multirange_constructor1', [range.oid])
  make(own, 'multirange_constructor2', [range.array], true)
  return { tag: 'CREATE TYPE' }
}

/** Where the multirange type goes, and by what name. */
function severalOf(session: DdlContext, schema: number, range: string, given: any): { schema: number; name: string } {
  if (given !== undefined) {
    const place = placeOf(session, nameParts(given.TypeName.names))
    requireFreeType(session, place.schema, place.name)
    return place
  }
  const name = range.includes('range') ? range.replace('range', 'multirange') : `${range}_multirange`
  if (typeIn(session.catalog, schema, name) !== undefined)
    throw new DbError('duplicate_object', `type "${name}" already exists`, {
      detail: `Failed while creating a multirange type for type "${range}".`,
      hint: 'You can manually specify a multirange type name using the "multirange_type_name" attribute.',
    })
  return { schema, name }
}
