/** Runs JSON_EXISTS, JSON_QUERY, JSON_VALUE and JSON_TABLE. `values` are those of the expression's arguments, without the defaults. */

import { DbError, reserve } from '../../../base/index.ts'
import type { Expr, JsonFallback, JsonLookup, JsonRows } from '../../query.ts'
import { formatJsonb, isContainer, type Jsonb, JsonNull, jsonNull, objectOf } from '../../types/json/jsonb.ts'
import type { JsonPath } from '../../types/json/jsonpath.ts'
import { int4Oid, jsonbOid, jsonOid } from '../../types/oids.ts'
import { plainContext, type TypeContext, type Value } from '../../types/type.ts'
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
  /** Takes a function that evaluates the expression, and returns the result. */
  readonly resolve: (evaluate: () => Value) => Value

  constructor(position: number, resolve: UseDefault['resolve']) {
    this.position = position
    this.resolve = resolve
  }
}

/** A cell whose domain calls a function that may wait. */
export class LaterCell {
  readonly read: () => Value

  constructor(read: () => Value) {
    this.read = read
  }
}

const constants: Readonly<Record<string, Jsonb>> = {
  'empty array': [],
  'empty object': objectOf([], []),
  true: true,
  false: false,
}

/** The syntax errors and unknown names in the text of a result, such as a jsonpath or a regclass. */
const inputErrors = new WeakSet<DbError>()

/** Bad data, or a value that the result's type rejects. */
function isHandled(error: unknown): error is DbError {
  return error instanceof DbError && (/^2[23]/.test(error.sqlstate) || inputErrors.has(error))
}

function cannotCoerce(event: string, fallback: string, { message }: DbError): DbError {
  return new DbError(
    'datatype_mismatch',
    `could not coerce ON ${event} expression (${fallback}) to the RETURNING type`,
    {
      detail: message,
    },
  )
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
      const kind = dateTimeKindOf(type)
      const json = jsonForm(type, kind === 'timestamptz' ? plainContext(this.#context) : this.#context).tree(value)
      return kind === undefined ? json : new DateTimeItem(kind, value, json as string)
    })
    return this.#variables[this.#passing.indexOf(name)]
  }

  #run(position: number, document: Jsonb): PathRun {
    return new PathRun(this.#values[position], document, this, this.#context, true, true)
  }

  #find(position: number, document: Jsonb): Item[] {
    const path: JsonPath = this.#values[position]
    const items = this.#run(position, document).collect(path.path, document, [])
    reserve(16 * items.length)
    return items
  }

  lookUp(lookup: JsonLookup, document: Jsonb | null): Value {
    try {
      if (document === null || this.#values[lookup.path] === null) return this.#converted(lookup, undefined)
      if (lookup.is === 'exists')
        return this.#converted(
          lookup,
          this.#run(lookup.path, document).exists(this.#values[lookup.path].path, document),
        )
      const items = this.#find(lookup.path, document)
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
    if (typeof fallback === 'number')
      return new UseDefault(fallback, (evaluate) => this.#default(lookup, fallback, event, evaluate))
    try {
      return this.#converted(lookup, constants[fallback])
    } catch (error) {
      throw isHandled(error) ? cannotCoerce(event, fallback.toUpperCase(), error) : error
    }
  }

  #default(lookup: JsonLookup, position: number, event: string, evaluate: () => Value): Value {
    const { kind, type } = this.#args[position]
    let isConverting = false
    try {
      const value = evaluate()
      if (type !== jsonbOid || lookup.type === jsonbOid) return value
      isConverting = true
      const isBare = lookup.omitsQuotes || lookup.is === 'value'
      return isBare && typeof value === 'string'
        ? this.#parsed(lookup, value)
        : this.#converted(lookup, value ?? undefined)
    } catch (error) {
      const isRejected = isHandled(error) && (isConverting || (kind === 'domain' && error.sqlstate.startsWith('23')))
      throw isRejected ? cannotCoerce(event, 'DEFAULT', error) : error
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
    try {
      return this.#context.types.type(type).parse(text, typmod, this.#context)
    } catch (error) {
      if (error instanceof DbError && /^(3F|42(?!501))/.test(error.sqlstate)) inputErrors.add(error)
      throw error
    }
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

  /**
   * Yields the cells of each row. A parent joins its nested rows by an outer join, and sibling clauses form a union.
   * @param later the fields whose cells are left to the caller, as `LaterCell`s
   */
  *rows(clause: JsonRows, document: Jsonb, raises: boolean, later: ReadonlySet<object>): Generator<Value[]> {
    let items: Item[] = []
    try {
      items = this.#find(clause.path, document)
    } catch (error) {
      if (raises || !isHandled(error)) throw error
    }
    const width = widthOf(clause)
    for (let i = 0; i < items.length; i++) {
      const item = asJsonb(items[i])
      const row = clause.fields.map((field) => {
        if (field.is === 'ordinality') return i + 1
        return later.has(field) ? new LaterCell(() => this.lookUp(field, item)) : this.lookUp(field, item)
      })
      let at = row.length
      while (row.length < width) row.push(null)
      let isJoined = false
      for (const inner of clause.nested) {
        for (const cells of this.rows(inner, item, raises, later)) {
          isJoined = true
          yield row.toSpliced(at, cells.length, ...cells)
        }
        at += widthOf(inner)
      }
      if (!isJoined) yield row
    }
  }
}
