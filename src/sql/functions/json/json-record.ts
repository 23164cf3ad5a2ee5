/**
 * Records out of JSON objects: json(b)_populate_record(set), json(b)_to_record(set).
 *
 * A member becomes a column by its type: rows from objects, arrays from arrays, json as it is, everything else through
 * the input function of the type, from the member's text.
 * Not here: the other way (json-output.ts).
 */
import { DbError } from '../../../base/index.ts'
import { asVector, SqlArray, VectorType } from '../../types/container/array.ts'
import { type CompositeField, CompositeType, requireShape, SqlRecord } from '../../types/container/record.ts'
import { parseJson } from '../../types/json/json-parser.ts'
import { formatJsonb, type Jsonb, JsonNull, JsonObject } from '../../types/json/jsonb.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import { DomainType } from '../../types/user-types.ts'
import type { CallSite, FunctionMaker } from '../function.ts'
import { jsonbText, notScalar } from './json.ts'
import { type JsonNode, memberOf, readJsonText, sourceOf, textOf } from './json-text.ts'

/** Where a json value was written: columns of json and text get what stands there. */
interface Written {
  readonly text: string
  readonly node: JsonNode
}

function partOf(written: Written | undefined, part: (node: JsonNode) => JsonNode | undefined): Written | undefined {
  const node = written && part(written.node)
  return node && { text: written!.text, node }
}

/** A JSON value as a value of a type; undefined and null are NULL. A row keeps of `before` what the object lacks. */
export function valueFromJson(
  json: Jsonb | undefined,
  type: Type,
  typmod: number,
  context: TypeContext,
  written?: Written,
  before?: Value,
): Value {
  if (type instanceof DomainType) {
    // Of a domain over another one the constraints of both are its own.
    let base = type
    while (base.baseType instanceof DomainType) base = base.baseType
    const given = valueFromJson(json, base.baseType, base.typmod, context, written, before)
    const value = given === null ? null : type.coerce(given, type.typmod, false)
    context.checkDomain?.(type.oid, value)
    return value
  }
  if (json === undefined || json instanceof JsonNull) return null
  if (type.name === 'jsonb') return json
  if (type.name === 'json') return written === undefined ? formatJsonb(json) : sourceOf(written.text, written.node)
  if (type instanceof CompositeType) {
    if (typeof json === 'string') return type.parse(json, -1, context)
    if (!(json instanceof JsonObject)) throw notScalar('cannot call populate_composite on a scalar')
    return rowFromJson({ json, written }, type.fields, before, context)
  }
  if (type instanceof VectorType) return asVector(arrayFromJson(json, type, typmod, context, written))
  if (type.category === 'A') return arrayFromJson(json, type, typmod, context, written)
  const text = written === undefined ? jsonbText(json) : textOf(written.text, written.node)
  return type.parse(text!, typmod, context)
}

function arrayFromJson(
  json: Jsonb,
  type: Type,
  typmod: number,
  context: TypeContext,
  written: Written | undefined,
): Value {
  if (typeof json === 'string') return type.parse(json, typmod, context)
  if (!Array.isArray(json)) {
    throw new DbError('invalid_text_representation', 'expected JSON array')
  }
  const element = context.types.type(type.element)
  const depth = depthOf(json, element)
  const dimensions: number[] = []
  const items: Value[] = []
  const walk = (list: Jsonb, level: number, place: Written | undefined) => {
    if (!Array.isArray(list)) throw new DbError('invalid_text_representation', 'expected JSON array')
    if (dimensions[level] === undefined) dimensions[level] = list.length
    if (dimensions[level] !== list.length) {
      throw new DbError('invalid_text_representation', 'malformed JSON array', {
        detail: 'Multidimensional arrays must have sub-arrays with matching dimensions.',
      })
    }
    list.forEach((item, i) => {
      const own = partOf(place, (node) => node.items[i])
      if (level < depth - 1) walk(item, level + 1, own)
      else items.push(valueFromJson(item, element, typmod, context, own))
    })
  }
  walk(json, 0, written)
  if (items.length === 0) return new SqlArray(element.oid, [], [], [])
  return new SqlArray(
    element.oid,
    dimensions,
    dimensions.map(() => 1),
    items,
  )
}

/** Nested arrays are dimensions, unless the elements are json themselves. */
function depthOf(json: Jsonb, element: Type): number {
  if (element.name === 'json' || element.name === 'jsonb') return 1
  let depth = 0
  for (let at: Jsonb | undefined = json; Array.isArray(at); at = at[0]) depth++
  return depth
}

interface Source<J extends Jsonb = Jsonb> {
  readonly json: J
  readonly written: Written | undefined
}

/** Columns that the object lacks are taken from `base`, else NULL. */
function rowFromJson(
  { json: object, written }: Source<JsonObject>,
  fields: readonly CompositeField[],
  base: SqlRecord | null | undefined,
  context: TypeContext,
): SqlRecord {
  const values = fields.map((field, i) => {
    const at = object.indexOf(field.name)
    if (at < 0 && base !== null && base !== undefined) return base.values[i]
    if (at < 0) return valueFromJson(undefined, field.type, field.typmod, context)
    const own = partOf(written, (node) => memberOf(node, field.name))
    return valueFromJson(object.values[at], field.type, field.typmod, context, own, base?.values[i])
  })
  return new SqlRecord(
    fields.map((field) => field.type),
    values,
    fields.map((field) => field.name),
  )
}

function noRowType(name: string): DbError {
  return new DbError('feature_not_supported', `could not determine row type for result of ${name}`, {
    hint: 'Provide a non-null record argument, or call the function in the FROM clause using a column definition list.',
  })
}

type ColumnsOf = (base: SqlRecord | null | undefined) => readonly CompositeField[]

/** The columns wanted: of the composite argument type, of the row given, or of the column definition list. */
function columnsFor(site: CallSite, context: TypeContext, name: string): ColumnsOf {
  if (site.columns !== undefined) {
    const declared = declaredColumns(site, context, name)
    const types = declared.map((field) => field.type)
    return (base) => {
      if (base !== null && base !== undefined) requireShape(base, types, context)
      return declared
    }
  }
  let type = context.types.type(site.argTypes[0])
  while (type instanceof DomainType) type = type.baseType
  return (base) => {
    if (type instanceof CompositeType) return type.fields
    if (type.name !== 'record') throw new DbError('datatype_mismatch', `first argument of ${name} must be a row type`)
    if (base === null || base === undefined) throw noRowType(name)
    return base.types.map((column, i) => ({ name: base.names?.[i] ?? `f${i + 1}`, type: column, typmod: -1 }))
  }
}

/** The column definition list, which the functions without a row argument need. */
function declaredColumns(site: CallSite, context: TypeContext, name: string): readonly CompositeField[] {
  if (site.columns === undefined) throw noRowType(name)
  return site.columns.map((column) => ({ ...column, type: context.types.type(column.type) }))
}

function objectFrom({ json, written }: Source, name: string): Source<JsonObject> {
  if (json instanceof JsonObject) return { json, written }
  throw notScalar(`cannot call ${name} on ${Array.isArray(json) ? 'an array' : 'a scalar'}`)
}

function listFrom({ json, written }: Source, name: string): Source<JsonObject>[] {
  if (!Array.isArray(json))
    throw notScalar(`cannot call ${name} on ${json instanceof JsonObject ? 'an object' : 'a non-array'}`)
  return json.map((item, i) => {
    if (item instanceof JsonObject) return { json: item, written: partOf(written, (node) => node.items[i]) }
    throw notScalar(`argument of ${name} must be an array of objects`)
  })
}

type Parse = (value: any) => Source

/** Returns the code that fills a row. The function's type may be a domain over a row type. */
function populating(
  name: string,
  code: (json: Value, base: SqlRecord | null, fill: (object: Source<JsonObject>) => SqlRecord) => Value,
): FunctionMaker {
  return (site, context) => {
    const columnsOf = columnsFor(site, context, name)
    const { kind, oid } = context.types.type(site.argTypes[0])
    return (base: SqlRecord | null, json: Value) => {
      const fields = columnsOf(base)
      return code(json, base, (object) => {
        const row = rowFromJson(object, fields, base, context)
        if (kind === 'd') context.checkDomain?.(oid, row)
        return row
      })
    }
  }
}

function populate(name: string, parse: Parse): FunctionMaker {
  return populating(name, (json, base, fill) => (json === null ? base : fill(objectFrom(parse(json), name))))
}

function populateSet(name: string, parse: Parse): FunctionMaker {
  return populating(name, (json, _base, fill) => (json === null ? [] : listFrom(parse(json), name).map(fill)))
}

function toRecord(name: string, parse: Parse): FunctionMaker {
  return (site, context) => (json: Value) => {
    const fields = declaredColumns(site, context, name)
    return rowFromJson(objectFrom(parse(json), name), fields, undefined, context)
  }
}

function toRecordSet(name: string, parse: Parse): FunctionMaker {
  return (site, context) => (json: Value) => {
    const fields = declaredColumns(site, context, name)
    if (json === null) return []
    return listFrom(parse(json), name).map((item) => rowFromJson(item, fields, undefined, context))
  }
}

const fromText: Parse = (text) => ({ json: parseJson(text), written: { text, node: readJsonText(text) } })
const fromBinary: Parse = (json) => ({ json, written: undefined })

export const jsonRecordMakers: Record<string, FunctionMaker> = {
  json_populate_record: populate('json_populate_record', fromText),
  jsonb_populate_record: populate('jsonb_populate_record', fromBinary),
  json_to_record: toRecord('json_to_record', fromText),
  jsonb_to_record: toRecord('jsonb_to_record', fromBinary),
}

export const jsonRecordSetMakers: Record<string, FunctionMaker> = {
  json_populate_recordset: populateSet('json_populate_recordset', fromText),
  jsonb_populate_recordset: populateSet('jsonb_populate_recordset', fromBinary),
  json_to_recordset: toRecordSet('json_to_recordset', fromText),
  jsonb_to_recordset: toRecordSet('jsonb_to_recordset', fromBinary),
}
