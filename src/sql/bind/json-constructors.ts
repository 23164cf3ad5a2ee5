/** The SQL/JSON constructors and IS JSON. json-queries.ts has the query functions. */

import type {
  JsonArrayAgg,
  JsonArrayConstructor,
  JsonArrayQueryConstructor,
  JsonFormat,
  JsonIsPredicate,
  JsonKeyValue,
  JsonObjectAgg,
  JsonObjectConstructor,
  JsonOutput,
  JsonParseExpr,
  JsonScalarExpr,
  JsonSerializeExpr,
  JsonValueExpr,
  Node,
  SelectStmt,
} from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { Expr, JsonExpr, JsonOperation } from '../query.ts'
import { boolOid, byteaOid, jsonbOid, jsonOid, textOid } from '../types/oids.ts'
import { baseType } from './coerce.ts'
import { errorAt, typeOf } from './context.ts'
import { bindExpr, settleUnknown } from './expression.ts'
import { bindFunctionCall } from './function-call.ts'
import { bindJsonLookup } from './json-queries.ts'
import type { QueryScope } from './scope.ts'
import { formatType, resolveTypeName } from './type-name.ts'

type Typed = Pick<Expr, 'type' | 'typmod'>

export const jsonBinders: Readonly<Record<string, (scope: QueryScope, node: never) => Expr>> = {
  JsonArrayAgg: bindAggregate,
  JsonArrayConstructor: (scope, node) => bindConstructor(scope, node, 'array'),
  JsonArrayQueryConstructor: bindArrayQuery,
  JsonFuncExpr: (scope, node) => bindJsonLookup(scope, node),
  JsonIsPredicate: bindPredicate,
  JsonObjectAgg: bindAggregate,
  JsonObjectConstructor: (scope, node) => bindConstructor(scope, node, 'object'),
  JsonParseExpr: bindParse,
  JsonScalarExpr: (scope, { expr }: JsonScalarExpr) => jsonExpr({ is: 'scalar' }, [settled(scope, expr!)], jsonOid),
  JsonSerializeExpr: bindSerialize,
}

export function jsonExpr(operation: JsonOperation, args: readonly Expr[], type: number, typmod = -1): JsonExpr {
  return { kind: 'json', operation, args, type, typmod }
}

const isJson = (type: number): boolean => type === jsonOid || type === jsonbOid
const isString = ({ context }: QueryScope, type: number): boolean => typeOf(context, type).category === 'S'
const holdsJson = (scope: QueryScope, type: number): boolean =>
  isJson(type) || type === byteaOid || isString(scope, type)
const settled = (scope: QueryScope, node: Node): Expr => settleUnknown(scope, bindExpr(scope, node))

function cannotCast({ context }: QueryScope, from: number, to: number): DbError {
  return new DbError(
    'cannot_coerce',
    `cannot cast type ${formatType(context, from, -1)} to ${formatType(context, to, -1)}`,
  )
}

function requireUtf8({ encoding }: JsonFormat): void {
  if (encoding === 'JS_ENC_UTF16' || encoding === 'JS_ENC_UTF32')
    throw new DbError('feature_not_supported', 'unsupported JSON encoding', {
      hint: 'Only UTF8 JSON encoding is supported.',
    })
}

/** Binds an argument with its FORMAT clause. @param target json or jsonb, if the argument must be a document */
export function bindJsonInput(
  scope: QueryScope,
  { raw_expr, format }: JsonValueExpr,
  target?: number,
  isCast = target !== undefined,
): Expr {
  const arg = settled(scope, raw_expr!)
  const type = baseType(scope.context, arg.type)
  const formatted = format!.format_type === 'JS_FORMAT_JSON'
  if (format!.encoding !== 'JS_ENC_DEFAULT' && type !== byteaOid)
    throw new DbError('datatype_mismatch', 'JSON ENCODING clause is only allowed for bytea input type')
  requireUtf8(format!)
  if (target === undefined ? !formatted || isJson(type) : arg.type === target) return arg
  if (holdsJson(scope, type) && (type !== byteaOid || formatted || target === jsonOid))
    return jsonExpr({ is: 'input', formatted }, [arg], target ?? jsonOid)
  if (isCast) throw cannotCast(scope, arg.type, target!)
  throw new DbError(
    'datatype_mismatch',
    `cannot use non-string types with ${formatted ? 'explicit' : 'implicit'} FORMAT JSON clause`,
  )
}

/** Resolves RETURNING. @param anyFormat allows FORMAT JSON with a type that holds no JSON text */
export function jsonOutput(scope: QueryScope, output: JsonOutput | undefined, usual: number, anyFormat = false): Typed {
  if (output === undefined) return { type: usual, typmod: -1 }
  const { type, typmod } = resolveTypeName(scope.context, output.typeName!)
  const format = output.returning!.format!
  if (output.typeName!.setof || typeOf(scope.context, type).kind === 'p')
    throw new DbError(
      'feature_not_supported',
      `returning ${output.typeName!.setof ? 'SETOF ' : 'pseudo-'}types is not supported in SQL/JSON functions`,
    )
  if (format.format_type === 'JS_FORMAT_JSON' && !anyFormat && !holdsJson(scope, type))
    throw new DbError('feature_not_supported', 'cannot use JSON format with non-string output types')
  if (format.encoding !== 'JS_ENC_DEFAULT' && type !== byteaOid)
    throw new DbError('feature_not_supported', 'cannot set JSON encoding for non-bytea output types')
  requireUtf8(format)
  return { type, typmod }
}

function constructedType(scope: QueryScope, output: JsonOutput | undefined, args: readonly Expr[]): Typed {
  const typed = jsonOutput(scope, output, args.some(({ type }) => type === jsonbOid) ? jsonbOid : jsonOid, true)
  if (holdsJson(scope, baseType(scope.context, typed.type))) return typed
  throw cannotCast(scope, jsonOid, typed.type)
}

function bindMember(scope: QueryScope, member: JsonKeyValue | JsonValueExpr): Expr[] {
  return 'key' in member
    ? [settled(scope, member.key!), bindJsonInput(scope, member.value!)]
    : [bindJsonInput(scope, member as JsonValueExpr)]
}

function bindConstructor(
  scope: QueryScope,
  node: JsonObjectConstructor & JsonArrayConstructor,
  is: 'object' | 'array',
): Expr {
  const args = (node.exprs ?? []).flatMap((member) => bindMember(scope, Object.values(member)[0]))
  const { type, typmod } = constructedType(scope, node.output, args)
  return jsonExpr(
    { is, absentOnNull: node.absent_on_null === true, unique: node.unique === true, binary: type === jsonbOid },
    args,
    type,
    typmod,
  )
}

const names = (...parts: string[]): Node[] => parts.map((sval) => ({ String: { sval } }))

function bindAggregate(scope: QueryScope, node: JsonObjectAgg & JsonArrayAgg): Expr {
  const { output, agg_filter, agg_order, over, location } = node.constructor!
  const args = bindMember(scope, node.arg!)
  const { type, typmod } = constructedType(scope, output, args)
  const [isObject, binary, unique, absentOnNull] = [
    args.length === 2,
    type === jsonbOid,
    node.unique === true,
    node.absent_on_null === true,
  ]
  if (isObject && !binary) args[0] = jsonExpr({ is: 'key' }, [args[0]], args[0].type)
  const name = [binary ? 'jsonb' : 'json', isObject && 'object', 'agg', unique && 'unique', absentOnNull && 'strict']
    .filter(Boolean)
    .join('_')
  const call = bindFunctionCall(scope, {
    funcname: names('pg_catalog', name),
    args: args.map((expr) => ({ Bound: { expr } }) as never),
    agg_filter,
    agg_order,
    over,
    location,
  })
  return jsonExpr({ is: isObject ? 'objectagg' : 'arrayagg', absentOnNull, unique, binary }, [call], type, typmod)
}

/** JSON_ARRAY(query) is (SELECT JSON_ARRAYAGG(a) FROM (query) q (a)). */
function bindArrayQuery(scope: QueryScope, { query, output, format, location }: JsonArrayQueryConstructor): Expr {
  const arg = { raw_expr: { ColumnRef: { fields: names('q', 'a') } }, format }
  const select: SelectStmt = {
    targetList: [
      { ResTarget: { val: { JsonArrayAgg: { constructor: { output, location }, arg, absent_on_null: true } } } },
    ],
    fromClause: [{ RangeSubselect: { subquery: query, alias: { aliasname: 'q', colnames: names('a') } } }],
    limitOption: 'LIMIT_OPTION_DEFAULT',
    op: 'SETOP_NONE',
  }
  const link = bindExpr(scope, {
    SubLink: { subLinkType: 'EXPR_SUBLINK', subselect: { SelectStmt: select }, location },
  })
  if (link.kind === 'sublink' && link.query.entries[0].columns.length === 1) return link
  throw errorAt(scope.context, location, new DbError('syntax_error', 'subquery must return only one column'))
}

function bindParse(scope: QueryScope, { expr, unique_keys: unique = false }: JsonParseExpr): Expr {
  const arg = bindJsonInput(scope, expr!, jsonOid)
  const written = arg.kind === 'json' && arg.operation.is === 'input' ? arg.args[0] : arg
  if (unique && isJson(written.type))
    throw new DbError('datatype_mismatch', 'cannot use non-string types with WITH UNIQUE KEYS clause')
  return jsonExpr({ is: 'parse', unique }, [arg], jsonOid)
}

function bindSerialize(scope: QueryScope, { expr, output }: JsonSerializeExpr): Expr {
  const { type, typmod } = jsonOutput(scope, output, textOid, true)
  if (type === byteaOid || isString(scope, type))
    return jsonExpr({ is: 'serialize' }, [bindJsonInput(scope, expr!, jsonOid, false)], type, typmod)
  throw new DbError(
    'datatype_mismatch',
    `cannot use type ${formatType(scope.context, type, -1)} in RETURNING clause of JSON_SERIALIZE()`,
    { hint: 'Try returning a string type or bytea.' },
  )
}

const shapes = {
  JS_TYPE_ANY: 'any',
  JS_TYPE_OBJECT: 'object',
  JS_TYPE_ARRAY: 'array',
  JS_TYPE_SCALAR: 'scalar',
} as const

function bindPredicate(scope: QueryScope, { expr, item_type, unique_keys: unique = false }: JsonIsPredicate): Expr {
  const arg = settled(scope, expr!)
  if (holdsJson(scope, baseType(scope.context, arg.type)))
    return jsonExpr({ is: 'predicate', shape: shapes[item_type!], unique }, [arg], boolOid)
  throw new DbError(
    'datatype_mismatch',
    `cannot use type ${formatType(scope.context, arg.type, -1)} in IS JSON predicate`,
  )
}
