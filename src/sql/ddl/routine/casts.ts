/** CREATE and DROP CAST. A cast has no owner: it belongs to the owners of its two types. */

import type { CreateCastStmt, DropStmt, Node, TypeName } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { userFunctionRow } from '../../bind/calls.ts'
import { acceptsPolymorphic, baseType, isPolymorphic } from '../../bind/coerce.ts'
import { type BindContext, typeOf } from '../../bind/context.ts'
import { formatType, resolveTypeName } from '../../bind/type-name.ts'
import type { CastDescriptor } from '../../catalog/descriptors.ts'
import { userCast } from '../../catalog/operators.ts'
import type { FunctionRow } from '../../functions/function.ts'
import { castBetween } from '../../functions/registry.ts'
import { boolOid, int4Oid, jsonOid, textOid, varcharOid } from '../../types/oids.ts'
import { requireTypeUsage } from '../access/privileges.ts'
import { type Command, type CommandTable, contextOf, type DdlContext } from '../context.ts'
import { catalogObject } from '../dependency/dependency-graph.ts'
import { dropObjects } from '../dependency/drop-objects.ts'
import { skippingMissing } from './operators.ts'
import { builtinNamed, routineOf } from './routines.ts'

export const castCommands: CommandTable = {
  CreateCastStmt: { transactional: 'inside', writes: true, run: create },
  'DropStmt OBJECT_CAST': { transactional: 'inside', writes: true, run: drop },
}

type Types = readonly [source: number, target: number]

const invalid = (message: string): DbError => new DbError('invalid_object_definition', message)
const namesOf = (session: DdlContext, types: Types): string[] =>
  types.map((type) => `type ${formatType(contextOf(session), type, -1)}`)

function typesOf(session: DdlContext, source: TypeName, target: TypeName): Types {
  return [resolveTypeName(contextOf(session), source).type, resolveTypeName(contextOf(session), target).type]
}

function requireEitherOwner(session: DdlContext, types: Types): void {
  const { rights, catalog } = session
  if (rights.superuser || types.flatMap((type) => catalog.type(type) ?? []).some(({ owner }) => rights.owns(owner)))
    return
  throw new DbError('insufficient_privilege', `must be owner of ${namesOf(session, types).join(' or ')}`)
}

function isBinaryCoercible(context: BindContext, from: number, to: number): boolean {
  if (isPolymorphic(to)) return acceptsPolymorphic(context, from, to)
  const base = baseType(context, from)
  const cast = castBetween(base, to)
  return from === to || base === to || (cast?.method === 'b' && cast.context === 'i')
}

function checkFunction(
  context: BindContext,
  [source, target]: Types,
  { args, result, kind, returnsSet }: FunctionRow,
): void {
  if (args.length < 1 || args.length > 3) throw invalid('cast function must take one to three arguments')
  if (!isBinaryCoercible(context, source, args[0]))
    throw invalid('argument of cast function must match or be binary-coercible from source data type')
  if ((args[1] ?? int4Oid) !== int4Oid) throw invalid('second argument of cast function must be type integer')
  if ((args[2] ?? boolOid) !== boolOid) throw invalid('third argument of cast function must be type boolean')
  if (!isBinaryCoercible(context, result, target))
    throw invalid('return data type of cast function must match or be binary-coercible to target data type')
  if (kind !== 'f') throw invalid('cast function must be a normal function')
  if (returnsSet) throw invalid('cast function must not return a set')
  // PostgreSQL applies these casts by itself: to type modifiers, and in to_json().
  if (source === target && args.length > 1)
    throw new DbError('feature_not_supported', 'length coercion casts are not supported')
  if (
    target === jsonOid &&
    context.names.catalog.type(source) !== undefined &&
    'erm'.includes(typeOf(context, source).kind)
  )
    throw new DbError('feature_not_supported', 'a cast function from an enum or a range to json is not supported', {
      hint: 'Call the function where you build the JSON value.',
    })
}

/** Values have no common binary form here, so such a cast goes through text. */
function checkWithoutFunction(session: DdlContext, types: Types): void {
  if (!session.rights.superuser)
    throw new DbError('insufficient_privilege', 'must be superuser to create a cast WITHOUT FUNCTION')
  const [from, to] = types.map((type) => session.types.types.type(type))
  if (from.length !== to.length) throw invalid('source and target data types are not physically compatible')
  if (!types.every((type) => [textOid, varcharOid, jsonOid].includes(type)))
    throw new DbError(
      'feature_not_supported',
      'a cast WITHOUT FUNCTION is supported only between text, varchar and json',
      { hint: 'Use WITH INOUT or WITH FUNCTION.' },
    )
}

function* create(session: DdlContext, node: CreateCastStmt): Command {
  const context = contextOf(session)
  const types = typesOf(session, node.sourcetype!, node.targettype!)
  const [sourceType, targetType] = types
  const sides = ['source', 'target']
  const kinds = types.map((type) => typeOf(context, type).kind)
  const pseudo = kinds.indexOf('p')
  if (pseudo >= 0)
    throw new DbError('wrong_object_type', `${sides[pseudo]} data ${namesOf(session, types)[pseudo]} is a pseudo-type`)
  requireEitherOwner(session, types)
  for (const type of types) requireTypeUsage(session, type)
  if (kinds.includes('d'))
    session.notice(`cast will be ignored because the ${sides[kinds.indexOf('d')]} data type is a domain`, 'WARNING')
  const row =
    node.func &&
    (builtinNamed(session, node.func) ?? userFunctionRow(context, routineOf(session, node.func, 'OBJECT_FUNCTION').oid))
  if (row !== undefined) checkFunction(context, types, row)
  else if (!node.inout) checkWithoutFunction(session, types)
  if (sourceType === targetType) throw invalid('source data type and target data type are the same')
  if ((castBetween(...types) ?? userCast(session.catalog, ...types)) !== undefined)
    throw new DbError('duplicate_object', `cast from ${namesOf(session, types).join(' to ')} already exists`)
  const oid = session.newOid()
  session.change('cast', oid, {
    kind: 'cast',
    oid,
    sourceType,
    targetType,
    func: row?.oid ?? 0,
    context: node.context === 'COERCION_IMPLICIT' ? 'i' : node.context === 'COERCION_ASSIGNMENT' ? 'a' : 'e',
    method: row !== undefined ? 'f' : node.inout ? 'i' : 'b',
  })
  return { tag: 'CREATE CAST' }
}

/** Returns the cast that a command names, if the session may change it. */
export function ownCast(session: DdlContext, object: Node): CastDescriptor {
  const [source, target] = (object as { List: { items: { TypeName: TypeName }[] } }).List.items
  const types = typesOf(session, source.TypeName, target.TypeName)
  const name = `cast from ${namesOf(session, types).join(' to ')}`
  const cast = userCast(session.catalog, ...types)
  if ((cast ?? castBetween(...types)) === undefined) throw new DbError('undefined_object', `${name} does not exist`)
  requireEitherOwner(session, types)
  if (cast === undefined) throw new DbError('feature_not_supported', `changing the built-in ${name} is not supported`)
  return cast
}

function* drop(session: DdlContext, node: DropStmt): Command {
  const casts = skippingMissing(session, node, (object) => ownCast(session, object))
  yield* dropObjects(
    session,
    casts.map((cast) => catalogObject(cast)),
    node.behavior === 'DROP_CASCADE',
  )
  return { tag: 'DROP CAST' }
}
