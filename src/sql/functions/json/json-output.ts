/**
 * Any SQL value as JSON: to_json, to_jsonb, row_to_json, array_to_json, and the building functions.
 *
 * Booleans and numbers stay themselves (NaN and infinities become strings), dates and times are written in ISO 8601,
 * arrays and rows become arrays and objects, json is put in as it is, everything else is its text.
 * Not here: aggregates (aggregates-json.ts).
 */

import { DbError } from '../../../base/index.ts'
import { lastParsed } from '../../regexp/parse-cache.ts'
import { isTrueArray, type SqlArray } from '../../types/container/array.ts'
import { CompositeType, type SqlRecord } from '../../types/container/record.ts'
import { formatDate, formatTimestampTz } from '../../types/datetime/datetime-output.ts'
import { zoneOf } from '../../types/datetime/time-zone.ts'
import { parseJson } from '../../types/json/json-parser.ts'
import { formatJsonb, type Jsonb, JsonObject, jsonNull, objectOf, quoteJson } from '../../types/json/jsonb.ts'
import { keyOrder } from '../../types/member-keys.ts'
import { formatFloat4, formatFloat8 } from '../../types/number/floats.ts'
import { fromInteger, isFiniteNumeric, type Numeric, parseNumeric } from '../../types/number/numeric.ts'
import { geometryOid, hstoreOid } from '../../types/oids.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import { DomainType } from '../../types/user-types.ts'
import type { FunctionCode, FunctionMaker } from '../function.ts'
import { geometryJson } from '../spatial/postgis.ts'
import { hstoreJson, hstoreJsonb } from './hstore-json.ts'

/** How values of one type become JSON, both ways. */
export interface JsonForm {
  /** Arrays, rows and json cannot be keys. */
  readonly scalar: boolean
  /** Rows and arrays: json_agg puts each on a line of its own. */
  readonly structured: boolean
  text(value: Value): string
  tree(value: Value): Jsonb
}

const boolOid = 16
const jsonOid = 114
const jsonbOid = 3802

function ofString(show: (value: Value) => string): JsonForm {
  return { scalar: true, structured: false, text: (value) => quoteJson(show(value)), tree: (value) => show(value) }
}

function ofNumber(toNumeric: (value: Value) => Numeric, show: (value: Value) => string): JsonForm {
  return {
    scalar: true,
    structured: false,
    text(value) {
      const text = show(value)
      // NaN and the infinities end in a letter.
      return text.charCodeAt(text.length - 1) > 0x39 ? quoteJson(text) : text
    },
    tree(value) {
      const numeric = toNumeric(value)
      return isFiniteNumeric(numeric) ? numeric : show(value)
    },
  }
}

/** Returns a function that makes the form of each type once. */
function formsOf(context: TypeContext): (oid: number) => JsonForm {
  const forms = new Map<number, JsonForm>()
  return (oid) => {
    let form = forms.get(oid)
    if (form === undefined) forms.set(oid, (form = jsonForm(oid, context)))
    return form
  }
}

/** The form of a type; array and row forms hold those of their members. */
export function jsonForm(oid: number, context: TypeContext): JsonForm {
  let type = context.types.type(oid)
  while (type instanceof DomainType) type = type.baseType
  switch (type.oid) {
    case boolOid:
      return { scalar: true, structured: false, text: (value) => (value ? 'true' : 'false'), tree: (value) => value }
    case 20:
    case 21:
    case 23:
      return ofNumber((value) => fromInteger(value), String)
    case 700:
      return ofNumber(
        (value) => parseNumeric(formatFloat4(value))!,
        (value) => formatFloat4(value, context.extraFloatDigits),
      )
    case 701:
      return ofNumber(
        (value) => parseNumeric(formatFloat8(value))!,
        (value) => formatFloat8(value, context.extraFloatDigits),
      )
    case 1700:
      return ofNumber((value) => value, String)
    case 1082:
      return ofString(formatDate)
    case 1114:
      return ofString((value) => formatTimestampTz(value, undefined, true))
    case 1184:
      return ofString((value) => formatTimestampTz(value, zoneOf(context.timeZone), true))
    case jsonOid:
      return { scalar: false, structured: false, text: (value) => value, tree: parseJson }
    case jsonbOid:
      return { scalar: false, structured: false, text: formatJsonb, tree: (value) => value }
    case geometryOid:
      return { scalar: false, structured: false, text: geometryJson, tree: (value) => parseJson(geometryJson(value)) }
    case hstoreOid:
      return {
        scalar: false,
        structured: false,
        text: (value) => hstoreJson(value, false),
        tree: (value) => hstoreJsonb(value, false),
      }
    default:
      return compoundForm(type, context)
  }
}

function compoundForm(type: Type, context: TypeContext): JsonForm {
  if (isTrueArray(type)) return arrayForm(context)
  if (type.kind === 'c' || type.name === 'record') return rowForm(type, context)
  return ofString((value) => type.format(value, context))
}

function arrayForm(context: TypeContext): JsonForm {
  const formOf = formsOf(context)
  return {
    scalar: false,
    structured: true,
    text: (value: SqlArray) => arrayText(value, formOf(value.elementOid), ','),
    tree: (value: SqlArray) => arrayTree(value, formOf(value.elementOid)),
  }
}

/** Folds an array's items into one value, from the innermost dimension outwards. */
function foldArray<T>(array: SqlArray, leaf: (item: Value) => T, join: (parts: T[], depth: number) => T): T {
  if (array.dimensions.length <= 1) return join(array.items.map(leaf), 0)
  let at = 0
  const level = (depth: number): T => {
    const parts: T[] = []
    for (let i = 0; i < (array.dimensions[depth] ?? 0); i++)
      parts.push(depth < array.dimensions.length - 1 ? level(depth + 1) : leaf(array.items[at++]))
    return join(parts, depth)
  }
  return level(0)
}

function arrayText(array: SqlArray, element: JsonForm, separator: string): string {
  const leaf = (item: Value): string => (item === null ? 'null' : element.text(item))
  return foldArray(array, leaf, (parts, depth) => `[${parts.join(depth === 0 ? separator : ',')}]`)
}

function arrayTree(array: SqlArray, element: JsonForm): Jsonb {
  const leaf = (item: Value): Jsonb => (item === null ? jsonNull : element.tree(item))
  return foldArray(array, leaf, (parts) => parts)
}

const numberedNames = (length: number): string[] => Array.from({ length }, (_, i) => `f${i + 1}`)
const anonymousNames = Array.from({ length: 16 }, (_, length) => numberedNames(length))

/** Column names: the value's own, those of the composite type, or f1, f2, … */
export function columnsOf(row: SqlRecord, type: Type): readonly string[] {
  if (row.names !== undefined) return row.names
  if (type instanceof CompositeType) return type.row(row.values).names!
  return anonymousNames[row.values.length] ?? numberedNames(row.values.length)
}

function fieldFormsOf(context: TypeContext): (types: readonly Type[]) => JsonForm[] {
  const formOf = formsOf(context)
  return lastParsed((types: readonly Type[]) => types.map(({ oid }) => formOf(oid)))
}

function rowForm(type: Type, context: TypeContext): JsonForm {
  const layoutOf = lastParsed((names: readonly string[]) => {
    const order = keyOrder(names, 'last')
    return { order, keys: order.map((i) => names[i]) }
  })
  const fieldForms = fieldFormsOf(context)
  return {
    scalar: false,
    structured: true,
    text: (row: SqlRecord) => rowText(row, columnsOf(row, type), fieldForms(row.types), ','),
    tree(row: SqlRecord) {
      const forms = fieldForms(row.types)
      const { order, keys } = layoutOf(columnsOf(row, type))
      return new JsonObject(
        keys,
        order.map((i) => treeOf(row.values[i], forms[i])),
      )
    },
  }
}

/** The rows of a query share their names. */
const quotedNames = new WeakMap<readonly string[], string[]>()

function rowText(row: SqlRecord, names: readonly string[], forms: readonly JsonForm[], separator: string): string {
  let keys = quotedNames.get(names)
  if (keys === undefined) quotedNames.set(names, (keys = names.map((name) => `${quoteJson(name)}:`)))
  // Joining gives a flat string. An aggregate would keep every piece of a concatenation.
  const parts = row.values.map((item, i) => keys[i] + textOf(item, forms[i]))
  return `{${parts.join(separator)}}`
}

/** A key's text, the JSON form without quotes; raises for what is no scalar. */
export function keyText(value: Value, form: JsonForm): string {
  if (!form.scalar) {
    throw new DbError('invalid_parameter_value', 'key value must be scalar, not array, composite, or json')
  }
  const tree = form.tree(value)
  return typeof tree === 'string' ? tree : form.text(value)
}

/** Takes as many values as there are forms. */
type Builder = (values: readonly Value[], forms: readonly JsonForm[]) => Value

/** Passes the arguments of a VARIADIC "any" call, or the items of an array given with VARIADIC. */
function building(build: Builder): FunctionMaker {
  return (site, context) => {
    if (site.variadicArray === true)
      return (array: SqlArray | null) => {
        if (array === null) return null
        const form = jsonForm(array.elementOid, context)
        return build(
          array.items,
          array.items.map(() => form),
        )
      }
    const forms = site.argTypes.map((oid) => jsonForm(oid, context))
    return (...args) => build(args, forms)
  }
}

function checkEven(count: number, name: string): void {
  if (count % 2 === 0) return
  throw new DbError('invalid_parameter_value', 'argument list must have even number of elements', {
    hint: `The arguments of ${name} must consist of alternating keys and values.`,
  })
}

const textOf = (value: Value, form: JsonForm): string => (value === null ? 'null' : form.text(value))
const treeOf = (value: Value, form: JsonForm): Jsonb => (value === null ? jsonNull : form.tree(value))

const buildObject = building((values, forms) => {
  checkEven(forms.length, 'json_build_object()')
  const parts: string[] = []
  for (let i = 0; i < forms.length; i += 2) {
    if (values[i] === null) {
      throw new DbError('invalid_parameter_value', `argument ${i + 1} cannot be null`, {
        hint: 'Object keys should be text.',
      })
    }
    parts.push(`${quoteJson(keyText(values[i], forms[i]))} : ${textOf(values[i + 1], forms[i + 1])}`)
  }
  return `{${parts.join(', ')}}`
})

const buildObjectTree = building((values, forms) => {
  checkEven(forms.length, 'jsonb_build_object()')
  const keys: string[] = []
  const members: Jsonb[] = []
  for (let i = 0; i < forms.length; i += 2) {
    if (values[i] === null) throw new DbError('invalid_parameter_value', `argument ${i + 1}: key must not be null`)
    keys.push(keyText(values[i], forms[i]))
    members.push(treeOf(values[i + 1], forms[i + 1]))
  }
  return objectOf(keys, members)
})

const buildArray = building((values, forms) => `[${forms.map((form, i) => textOf(values[i], form)).join(', ')}]`)
const buildArrayTree = building((values, forms) => forms.map((form, i) => treeOf(values[i], form)))

export const jsonOutputMakers: Record<string, FunctionMaker> = {
  to_json: (site, context) => jsonForm(site.argTypes[0], context).text,
  to_jsonb: (site, context) => jsonForm(site.argTypes[0], context).tree,
  array_to_json: (site, context) => jsonForm(site.argTypes[0], context).text,
  array_to_json_pretty: (_site, context) => (array: SqlArray, pretty: boolean) =>
    arrayText(array, jsonForm(array.elementOid, context), pretty ? ',\n ' : ','),
  row_to_json: (site, context) => jsonForm(site.argTypes[0], context).text,
  row_to_json_pretty: (site, context) => {
    const type = context.types.type(site.argTypes[0])
    const fieldForms = fieldFormsOf(context)
    return (row: SqlRecord, pretty: boolean) =>
      rowText(row, columnsOf(row, type), fieldForms(row.types), pretty ? ',\n ' : ',')
  },
  json_build_object: buildObject,
  json_build_array: buildArray,
  jsonb_build_object: buildObjectTree,
  jsonb_build_array: buildArrayTree,
}

/** json_object(text[]) and (text[], text[]): pairs of keys and values. */
function pairsOf(first: SqlArray, second: SqlArray | undefined): [key: string, value: string | null][] {
  if (second === undefined) {
    const depth = first.dimensions.length
    if (depth > 2) throw new DbError('array_subscript_error', 'wrong number of array subscripts')
    if (depth === 1 && first.items.length % 2 !== 0) {
      throw new DbError('array_subscript_error', 'array must have even number of elements')
    }
    if (depth === 2 && first.dimensions[1] !== 2) {
      throw new DbError('array_subscript_error', 'array must have two columns')
    }
    const pairs: [string, string | null][] = []
    for (let i = 0; i < first.items.length; i += 2) pairs.push([checkKey(first.items[i]), first.items[i + 1]])
    return pairs
  }
  if (first.dimensions.length > 1 || first.dimensions.length !== second.dimensions.length) {
    throw new DbError('array_subscript_error', 'wrong number of array subscripts')
  }
  if (first.items.length !== second.items.length) {
    throw new DbError('array_subscript_error', 'mismatched array dimensions')
  }
  return first.items.map((key, i) => [checkKey(key), second.items[i]])
}

export function checkKey(key: string | null): string {
  if (key === null) throw nullObjectKey()
  return key
}

export function nullObjectKey(): DbError {
  return new DbError('null_value_not_allowed', 'null value not allowed for object key')
}

export function duplicateKey(key?: string): DbError {
  return new DbError(
    'duplicate_json_object_key_value',
    `duplicate JSON object key value${key === undefined ? '' : `: ${quoteJson(key)}`}`,
  )
}

/** For WITH UNIQUE KEYS. PostgreSQL names the key only when it builds text. */
export function claimKey(seen: Set<string>, key: string, binary: boolean): void {
  if (seen.has(key)) throw duplicateKey(binary ? undefined : key)
  seen.add(key)
}

function objectText(first: SqlArray, second?: SqlArray): string {
  const parts = pairsOf(first, second).map(
    ([key, value]) => `${quoteJson(key)} : ${value === null ? 'null' : quoteJson(value)}`,
  )
  return `{${parts.join(', ')}}`
}

function objectTree(first: SqlArray, second?: SqlArray): Jsonb {
  const pairs = pairsOf(first, second)
  return objectOf(
    pairs.map(([key]) => key),
    pairs.map(([, value]) => value ?? jsonNull),
  )
}

export const jsonOutputCode: Record<string, FunctionCode> = {
  json_build_object_noargs: () => '{}',
  json_build_array_noargs: () => '[]',
  jsonb_build_object_noargs: () => objectOf([], []),
  jsonb_build_array_noargs: () => [],
  json_object: (pairs: SqlArray) => objectText(pairs),
  json_object_two_arg: objectText,
  jsonb_object: (pairs: SqlArray) => objectTree(pairs),
  jsonb_object_two_arg: objectTree,
}
