/** Runs JSON_EXISTS, JSON_QUERY, JSON_VALUE and JSON_TABLE. `values` are those of the expression's arguments, without the defaults. */

import { DbError, reserve } from '../../../base/index.ts'
import type { Expr, JsonFallback, JsonLookup, JsonRows } from '../../query.ts'
import { formatJsonb, isContainer, type Jsonb, JsonNull, jsonNull, objectOf } from '../../types/json/jsonb.ts'
import type { JsonPath } from '../../types/json/jsonpath.ts'
import { int4Oid, jsonbOid, jsonOid } from '../../types/oids.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { withoutDomains } from './json-constructors.ts'
import { jsonForm } from './json-output.ts'
import { valueFromJson } from './json-record.ts'
import { type Item, PathRun, type PathVariables } from './jsonpath.ts'
import { DateTimeItem, dateTimeKindOf } from './jsonpath-datetime.ts'
import { asJsonb } from './jsonpath-functions.ts'

/** Stands for a DEFAULT expression, which the caller evaluates only when it is needed. */
export class UseDefault {
  readonly position: number

  constructor(position: number) {
    this.position = position
  }
}

const constants: Readonly<Record<string, Jsonb>> = {
  'empty array': [],
  'empty object': objectOf([], []),
  true: true,
  false: false,
}

/** Bad data, or a value that the result's domain rejects. */
function isHandled(error: unknown): boolean {
  return error instanceof DbError && /^2[23]/.test(error.sqlstate)
}

function subjectOf({ is, name }: JsonLookup): string {
  return `JSON path expression ${name === undefined ? `in JSON_${is.toUpperCase()}` : `for column "${name}"`}`
}

function widthOf({ fields, nested }: JsonRows): number {
  return nested.reduce((width, inner) => width + widthOf(inner), fields.length)
}

export class JsonQuery implements PathVariables {
  readonly #values: readonly Value[]
  readonly #args: readonly Expr[]
  readonly #passing: readonly string[]
  readonly #context: TypeContext
  #variables: Item[] | undefined

  constructor(values: readonly Value[], args: readonly Expr[], passing: readonly string[], context: TypeContext) {
    this.#values = values
    this.#args = args
    this.#passing = passing
    this.#context = context
  }

  get(name: string): Item | undefined {
    this.#variables ??= this.#passing.map((_, i) => {
      const [value, { type }] = [this.#values[i + 1], this.#args[i + 1]]
      if (value === null) return jsonNull
      const [json, kind] = [jsonForm(type, this.#context).tree(value), dateTimeKindOf(type)]
      return kind === undefined ? json : new DateTimeItem(kind, value, json as string)
    })
    return this.#variables[this.#passing.indexOf(name)]
  }

  /** @param onlyFirst stops a lax path at its first item */
  #find(position: number, document: Jsonb, onlyFirst = false): Item[] {
    const path: JsonPath = this.#values[position]
    const items: Item[] = []
    for (const item of new PathRun(path, document, this, this.#context, true).items(path.path, document)) {
      reserve(16)
      items.push(item)
      if (onlyFirst && !path.strict) break
    }
    return items
  }

  lookUp(lookup: JsonLookup, document: Jsonb | null): Value {
    try {
      if (document === null || this.#values[lookup.path] === null) return this.#converted(lookup, undefined)
      const items = this.#find(lookup.path, document, lookup.is === 'exists')
      if (lookup.is === 'exists') return this.#converted(lookup, items.length > 0)
      if (items.length > 0) return lookup.is === 'value' ? this.#scalar(lookup, items) : this.#document(lookup, items)
    } catch (error) {
      if (lookup.onError === 'error' || !isHandled(error)) throw error
      return this.#fallback(lookup, lookup.onError, 'ERROR')
    }
    if (lookup.onEmpty !== 'error') return this.#fallback(lookup, lookup.onEmpty, 'EMPTY')
    throw new DbError(
      'no_sql_json_item',
      `no SQL/JSON item found for specified path${lookup.name === undefined ? '' : ` of column "${lookup.name}"`}`,
    )
  }

  #fallback(lookup: JsonLookup, fallback: JsonFallback, event: string): Value {
    if (typeof fallback === 'number') return new UseDefault(fallback)
    try {
      return this.#converted(lookup, constants[fallback])
    } catch (error) {
      if (!isHandled(error)) throw error
      throw new DbError(
        'datatype_mismatch',
        `could not coerce ON ${event} expression (${fallback.toUpperCase()}) to the RETURNING type`,
        { detail: (error as DbError).message },
      )
    }
  }

  #scalar(lookup: JsonLookup, items: readonly Item[]): Value {
    const [item] = items
    const json = asJsonb(item)
    if (items.length > 1 || isContainer(json))
      throw new DbError(
        items.length > 1 ? 'more_than_one_sql_json_item' : 'sql_json_scalar_required',
        `${subjectOf(lookup)} must return single scalar item`,
      )
    if (json instanceof JsonNull) return this.#converted(lookup, undefined)
    if (lookup.type === jsonOid || lookup.type === jsonbOid) return this.#converted(lookup, json)
    if (item instanceof DateTimeItem) return this.#parsed(lookup, item.sqlText(this.#context))
    return this.#parsed(
      lookup,
      typeof json === 'string' ? json : typeof json === 'boolean' ? String(json)[0] : formatJsonb(json),
    )
  }

  #document(lookup: JsonLookup, items: readonly Item[]): Value {
    if (lookup.wrapper === 'unconditional' || (lookup.wrapper === 'conditional' && items.length > 1)) {
      for (const item of items) reserve(valueBytes(asJsonb(item)))
      return this.#converted(lookup, items.map(asJsonb))
    }
    if (items.length > 1)
      throw new DbError(
        'more_than_one_sql_json_item',
        `${subjectOf(lookup)} must return single item when no wrapper is requested`,
        { hint: 'Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.' },
      )
    const json = asJsonb(items[0])
    return lookup.omitsQuotes
      ? this.#parsed(lookup, typeof json === 'string' ? json : formatJsonb(json))
      : this.#converted(lookup, json)
  }

  #parsed({ type, typmod }: JsonLookup, text: string): Value {
    return this.#context.types.type(type).parse(text, typmod, this.#context)
  }

  /** Converts to the result's type, with a string's quotes. Undefined is NULL, which a domain may reject. */
  #converted(lookup: JsonLookup, json: Jsonb | undefined): Value {
    if (lookup.type === jsonbOid) return json ?? null
    const type = this.#context.types.type(lookup.type)
    if (json !== undefined && !'AC'.includes(type.category))
      return this.#parsed(
        lookup,
        lookup.is === 'exists' && withoutDomains(type).oid === int4Oid ? String(Number(json)) : formatJsonb(json),
      )
    // A string or null is no array or row, like any other scalar.
    return valueFromJson(json === undefined || isContainer(json) ? json : false, type, lookup.typmod, this.#context)
  }

  /** Yields the cells of each row. A parent joins its nested rows by an outer join, and sibling clauses form a union. */
  *rows(clause: JsonRows, document: Jsonb, raises: boolean): Generator<Value[]> {
    let items: Item[] = []
    try {
      items = this.#find(clause.path, document)
    } catch (error) {
      if (raises || !isHandled(error)) throw error
    }
    const width = widthOf(clause)
    for (let i = 0; i < items.length; i++) {
      const item = asJsonb(items[i])
      const row = clause.fields.map((field) => (field.is === 'ordinality' ? i + 1 : this.lookUp(field, item)))
      let at = row.length
      while (row.length < width) row.push(null)
      let isJoined = false
      for (const inner of clause.nested) {
        for (const cells of this.rows(inner, item, raises)) {
          isJoined = true
          yield row.toSpliced(at, cells.length, ...cells)
        }
        at += widthOf(inner)
      }
      if (!isJoined) yield row
    }
  }
}
