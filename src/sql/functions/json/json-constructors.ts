/** Runs the SQL/JSON constructors and IS JSON. */

import { DbError } from '../../../base/index.ts'
import type { JsonExpr, JsonOperation } from '../../query.ts'
import { checkJson } from '../../types/json/json-parser.ts'
import { formatJsonb, type Jsonb, jsonNull, kindOf, objectOf, quoteJson } from '../../types/json/jsonb.ts'
import { byteaOid, jsonbOid, jsonOid } from '../../types/oids.ts'
import { decodeText } from '../../types/string/client-text.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import { DomainType } from '../../types/user-types.ts'
import type { FunctionCode } from '../function.ts'
import { checkKey, claimKey, duplicateKey, type JsonForm, jsonForm, keyText, nullObjectKey } from './json-output.ts'
import { type JsonNode, readJsonText } from './json-text.ts'
import { isSuppressed } from './jsonpath.ts'

export function withoutDomains(type: Type): Type {
  return type instanceof DomainType ? withoutDomains(type.baseType) : type
}

function textOf(value: Value, type: number): string {
  return type === byteaOid ? decodeText(value, 0, value.length) : type === jsonbOid ? formatJsonb(value) : value
}

function hasUniqueKeys({ keys, items }: JsonNode): boolean {
  return new Set(keys).size === keys.length && items.every(hasUniqueKeys)
}

function satisfies(value: Value, type: number, { shape, unique }: JsonOperation & { is: 'predicate' }): boolean {
  const fits = (kind: string): boolean =>
    shape === 'any' || shape === (kind === 'object' || kind === 'array' ? kind : 'scalar')
  if (type === jsonbOid) return fits(kindOf(value))
  const text = textOf(value, type)
  const first = text[text.search(/\S/)]
  try {
    checkJson(text)
    return (
      fits(first === '{' ? 'object' : first === '[' ? 'array' : 'scalar') &&
      (!unique || hasUniqueKeys(readJsonText(text)))
    )
  } catch (error) {
    if (isSuppressed(error)) return false
    throw error
  }
}

/** Returns the code that builds json, or jsonb if the operation is `binary`. */
function builder(
  { is, absentOnNull, unique, binary }: Extract<JsonOperation, { binary: boolean }>,
  forms: readonly JsonForm[],
): FunctionCode {
  const width = is === 'object' ? 2 : 1
  return (...values: Value[]) => {
    const seen = unique ? new Set<string>() : undefined
    const keys: string[] = []
    const items: Jsonb[] = []
    for (let i = width - 1; i < forms.length; i += width) {
      const isAbsent = absentOnNull && values[i] === null
      if (is === 'object' && (!isAbsent || unique || binary)) {
        if (values[i - 1] === null)
          throw binary ? new DbError('invalid_parameter_value', `argument ${i}: key must not be null`) : nullObjectKey()
        const key = keyText(values[i - 1], forms[i - 1])
        if (seen !== undefined) claimKey(seen, key, binary)
        if (!isAbsent) keys.push(key)
      }
      if (isAbsent) continue
      if (values[i] === null) items.push(binary ? jsonNull : 'null')
      else items.push(binary ? forms[i].tree(values[i]) : forms[i].text(values[i]))
    }
    if (is === 'array') return binary ? items : `[${items.join(', ')}]`
    return binary ? objectOf(keys, items) : `{${keys.map((key, i) => `${quoteJson(key)} : ${items[i]}`).join(', ')}}`
  }
}

export function constructorCode(
  { args, type, typmod }: JsonExpr,
  operation: Exclude<JsonOperation, { passing: unknown }>,
  context: TypeContext,
): FunctionCode {
  const result = context.types.type(type)
  const from = args.length === 0 ? 0 : withoutDomains(context.types.type(args[0].type)).oid
  const strict =
    (code: FunctionCode): FunctionCode =>
    (value) =>
      value === null ? null : code(value)
  const returned: FunctionCode =
    type === jsonOid || type === jsonbOid
      ? (json) => json
      : type === byteaOid
        ? (text) => Buffer.from(text)
        : (text) => result.parse(text, typmod, context)
  switch (operation.is) {
    case 'input':
      return strict((value) => (from === type ? value : result.parse(textOf(value, from), -1, context)))
    case 'key':
      return checkKey
    case 'parse':
      return strict((text) => {
        if (operation.unique && !hasUniqueKeys(readJsonText(text))) throw duplicateKey()
        return text
      })
    case 'scalar':
      return strict(jsonForm(from, context).text)
    case 'predicate':
      return strict((value) => satisfies(value, from, operation))
    case 'object':
    case 'array': {
      const build = builder(
        operation,
        args.map((arg) => jsonForm(arg.type, context)),
      )
      return (...values) => returned(build(...values))
    }
    default:
      return strict(returned)
  }
}
