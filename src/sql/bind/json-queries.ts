/** JSON_EXISTS, JSON_QUERY, JSON_VALUE and JSON_TABLE. */

import type { JsonBehavior, JsonFuncExpr, JsonTable, JsonTableColumn, Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type {
  EntryColumn,
  Expr,
  FromFunction,
  JsonExpr,
  JsonFallback,
  JsonLookup,
  JsonRows,
  Relabel,
} from '../query.ts'
import { isTrueArray } from '../types/container/array.ts'
import { quoteJson } from '../types/json/jsonb.ts'
import { isMutablePath } from '../types/json/jsonpath-mutability.ts'
import {
  boolOid,
  int4Oid,
  jsonbOid,
  jsonOid,
  jsonpathOid,
  recordOid,
  textOid,
  timestamptzOid,
  timetzOid,
} from '../types/oids.ts'
import type { TypeLookup } from '../types/type.ts'
import { baseType, tryCoerce } from './coerce.ts'
import { type BindContext, typeOf } from './context.ts'
import { bindExpr, textConst } from './expression.ts'
import { contains } from './function-call.ts'
import { bindJsonInput, jsonExpr, jsonOutput } from './json-constructors.ts'
import { type QueryScope, usesLevel } from './scope.ts'
import { formatType } from './type-name.ts'

type Typed = Pick<Expr, 'type' | 'typmod'>

const kinds = { JSON_EXISTS_OP: 'exists', JSON_QUERY_OP: 'query', JSON_VALUE_OP: 'value' } as const
const usualTypes = { exists: boolOid, query: jsonbOid, value: textOid }
const fallbacks = {
  exists: 'ERROR, TRUE, FALSE, or UNKNOWN',
  query: 'ERROR, NULL, EMPTY ARRAY, EMPTY OBJECT, or DEFAULT expression',
  value: 'ERROR, NULL, or DEFAULT expression',
}
const columnKinds = { exists: 'EXISTS', query: 'formatted', value: 'scalar' }

function isCallOrConstant(e: Expr): boolean {
  if (['relabel', 'viatext', 'arraycoerce', 'domain', 'collate'].includes(e.kind))
    return isCallOrConstant((e as Relabel).arg)
  return e.kind === 'const' || e.kind === 'func' || e.kind === 'srf' || e.kind === 'chain'
}

/** Collects the subexpressions of one construct. */
class Arguments {
  readonly exprs: Expr[]
  readonly passing: string[] = []
  readonly #scope: QueryScope

  constructor(scope: QueryScope, { context_item, passing = [] }: JsonFuncExpr | JsonTable) {
    this.#scope = scope
    this.exprs = [bindJsonInput(scope, context_item!, jsonbOid)]
    for (const { name, val } of passing.flatMap((node) => ('JsonArgument' in node ? node.JsonArgument : []))) {
      this.passing.push(name!)
      this.exprs.push(bindJsonInput(scope, val!))
    }
  }

  path(node: Node): number {
    const { context } = this.#scope
    const written = bindExpr(this.#scope, node)
    const path = tryCoerce(context, written, jsonpathOid, -1, 'explicit')
    if (path === undefined)
      throw new DbError(
        'datatype_mismatch',
        `JSON path expression must be of type jsonpath, not of type ${formatType(context, written.type, -1)}`,
      )
    if (path.kind !== 'const' || path.text === undefined) return this.exprs.push(path) - 1
    // In its canonical form and never a parameter, so that it matches an index that a dump has restored.
    const type = typeOf(context, jsonpathOid)
    return (
      this.exprs.push(textConst(type.format(type.parse(path.text, -1, context.types), context.types), jsonpathOid)) - 1
    )
  }

  lookup(
    is: JsonLookup['is'],
    node: JsonFuncExpr | JsonTableColumn,
    path: Node,
    typed: Typed,
    name?: string,
  ): JsonLookup {
    const wrapper =
      node.wrapper === 'JSW_CONDITIONAL'
        ? 'conditional'
        : node.wrapper === 'JSW_UNCONDITIONAL'
          ? 'unconditional'
          : undefined
    const omitsQuotes = node.quotes === 'JS_QUOTES_OMIT'
    if (omitsQuotes && wrapper !== undefined)
      throw new DbError('syntax_error', 'SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used')
    const fallback = (behavior: JsonBehavior | undefined, clause: string): JsonFallback => {
      if (behavior === undefined) return is === 'exists' ? 'false' : 'null'
      const word = behavior.btype!.slice('JSON_BEHAVIOR_'.length).replace('_', ' ')
      if (fallbacks[is].includes(word))
        return behavior.expr === undefined ? (word.toLowerCase() as JsonFallback) : this.#default(behavior.expr, typed)
      const place = name === undefined ? `JSON_${is.toUpperCase()}()` : `${columnKinds[is]} columns`
      throw new DbError(
        'syntax_error',
        `invalid ${clause} behavior${name === undefined ? '' : ` for column "${name}"`}`,
        { detail: `Only ${fallbacks[is]} is allowed in ${clause} for ${place}.` },
      )
    }
    return {
      is,
      name,
      ...typed,
      path: this.path(path),
      wrapper,
      omitsQuotes,
      onEmpty: fallback(node.on_empty, 'ON EMPTY'),
      onError: fallback(node.on_error, 'ON ERROR'),
    }
  }

  #default(node: Node, { type, typmod }: Typed): number {
    const { context } = this.#scope
    const written = bindExpr(this.#scope, node)
    if (!isCallOrConstant(written))
      throw new DbError(
        'datatype_mismatch',
        'can only specify a constant, non-aggregate function, or operator expression for DEFAULT',
      )
    if (usesLevel(written, 0))
      throw new DbError('datatype_mismatch', 'DEFAULT expression must not contain column references')
    if (contains(written, 'srf')) throw new DbError('datatype_mismatch', 'DEFAULT expression must not return a set')
    const { category, kind } = typeOf(context, type)
    // A document is converted at run time, like an item of the path.
    if (written.type === jsonbOid && kind !== 'd') return this.exprs.push(written) - 1
    const value =
      tryCoerce(context, written, type, typmod, 'assignment') ??
      (category === 'V' ? undefined : tryCoerce(context, written, type, typmod, 'explicit'))
    if (value !== undefined) return this.exprs.push(value) - 1
    throw new DbError(
      'cannot_coerce',
      `cannot cast behavior expression of type ${formatType(context, written.type, -1)} to ${formatType(context, type, -1)}`,
      { hint: `You will need to explicitly cast the expression to type ${formatType(context, type, -1)}.` },
    )
  }
}

export function bindJsonLookup(scope: QueryScope, node: JsonFuncExpr): Expr {
  const is = kinds[node.op as keyof typeof kinds]
  if (is === 'value' && node.output?.returning?.format?.format_type === 'JS_FORMAT_JSON')
    throw new DbError('syntax_error', 'cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()')
  const args = new Arguments(scope, node)
  const lookup = args.lookup(is, node, node.pathspec!, jsonOutput(scope, node.output, usualTypes[is]))
  return jsonExpr({ is: 'lookup', passing: args.passing, lookup }, args.exprs, lookup.type, lookup.typmod)
}

/** Whether a column of the type takes a whole document even without FORMAT JSON. */
function takesDocument(types: TypeLookup, oid: number): boolean {
  const { kind, base, category } = types.type(oid)
  return kind === 'd' ? takesDocument(types, base) : oid === jsonOid || oid === jsonbOid || 'AC'.includes(category)
}

function bindColumn(scope: QueryScope, args: Arguments, node: JsonTableColumn): JsonRows['fields'][number] {
  const { coltype, typeName, format, name = '' } = node
  if (coltype === 'JTC_FOR_ORDINALITY') return { is: 'ordinality', name, type: int4Oid, typmod: -1 }
  const typed = jsonOutput(scope, { typeName, returning: { format } }, textOid)
  const isFormatted =
    coltype === 'JTC_FORMATTED' ||
    node.wrapper !== 'JSW_UNSPEC' ||
    node.quotes !== 'JS_QUOTES_UNSPEC' ||
    takesDocument(scope.context.types.types, typed.type)
  const path = node.pathspec?.string ?? { A_Const: { sval: { sval: `$.${quoteJson(name)}` } } }
  return args.lookup(coltype === 'JTC_EXISTS' ? 'exists' : isFormatted ? 'query' : 'value', node, path, typed, name)
}

export function bindJsonTable(scope: QueryScope, node: JsonTable): FromFunction {
  const raises = node.on_error?.btype === 'JSON_BEHAVIOR_ERROR'
  if (node.on_error !== undefined && !raises && node.on_error.btype !== 'JSON_BEHAVIOR_EMPTY_ARRAY')
    throw new DbError('syntax_error', 'invalid ON ERROR behavior', {
      detail: 'Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.',
    })
  const args = new Arguments(scope, node)
  const columns: EntryColumn[] = []
  const names = new Set<string>()
  const claim = (name: string): string => {
    if (names.has(name)) throw new DbError('duplicate_alias', `duplicate JSON_TABLE column or path name: ${name}`)
    names.add(name)
    return name
  }
  let unnamed = 0
  const bindRows = ({ pathspec, columns: nodes }: JsonTable | JsonTableColumn): JsonRows => {
    const name = claim(pathspec!.name ?? `json_table_path_${unnamed++}`)
    const all = nodes!.flatMap((one) => ('JsonTableColumn' in one ? one.JsonTableColumn : []))
    const fields = all
      .filter(({ coltype }) => coltype !== 'JTC_NESTED')
      .map((column) => bindColumn(scope, args, column))
    if (fields.filter(({ is }) => is === 'ordinality').length > 1)
      throw new DbError('syntax_error', 'only one FOR ORDINALITY column is allowed')
    for (const field of fields) columns.push({ name: claim(field.name!), type: field.type, typmod: field.typmod })
    return {
      name,
      path: args.path(pathspec!.string!),
      fields,
      nested: all.filter(({ coltype }) => coltype === 'JTC_NESTED').map(bindRows),
    }
  }
  const call = jsonExpr({ is: 'table', passing: args.passing, rows: bindRows(node), raises }, args.exprs, recordOid)
  if (contains(call, 'srf'))
    throw new DbError('feature_not_supported', 'set-returning functions must appear at top level of FROM')
  return { call, columns, composite: true }
}

/** Whether the result may depend on the session's settings, which an index or generated column forbids. */
export function isMutableJson(context: BindContext, { operation, args }: JsonExpr): boolean {
  const isTemporal = (oid: number): boolean => {
    const type = typeOf(context, baseType(context, oid))
    return isTrueArray(type) ? isTemporal(type.element) : 'DTCP'.includes(type.category)
  }
  if (operation.is !== 'lookup') return args.some(({ type }) => isTemporal(type))
  const path = args[operation.lookup.path]
  if (path.kind !== 'const') return true
  if (path.text === undefined) return false
  return isMutablePath(typeOf(context, jsonpathOid).parse(path.text, -1, context.types), (name) => {
    const type = baseType(context, args[1 + operation.passing.indexOf(name)].type)
    if (type === timestamptzOid || type === timetzOid) return 'zoned'
    return typeOf(context, type).category === 'D' ? 'local' : undefined
  })
}
