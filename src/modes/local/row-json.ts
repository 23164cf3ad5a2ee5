/**
 * Rows of a table as the JSON objects that its events hold (docs/formats/local-tables.md).
 *
 * A column is its `to_json` form. Where that would read back as another value, a second member holds the exact one.
 * Events come from anywhere, also from sites that have migrated further, so reading a value that does not fit its column fails.
 */
import { DbError, unlessDbError } from '../../base/index.ts'
import { sourcesOf, stateCells } from '../../events/local-tables/rows-view.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { type JsonForm, jsonForm } from '../../sql/functions/json/json-output.ts'
import { valueFromJson } from '../../sql/functions/json/json-record.ts'
import { type JsonNode, memberOf, readJsonText, sourceOf } from '../../sql/functions/json/json-text.ts'
import type { SqlArray } from '../../sql/types/container/array.ts'
import { checkJsonDepth, parseJson } from '../../sql/types/json/json-parser.ts'
import { quoteJson } from '../../sql/types/json/jsonb.ts'
import { hstoreOid, int2Oid, int4Oid, int8Oid } from '../../sql/types/oids.ts'
import { portableContext, type Type, type TypeContext, type Value } from '../../sql/types/type.ts'
import { fromExactJson, toExactJson, withoutDomains } from './exact-json.ts'
import { isMerging } from './local-table.ts'
import { memberName } from './member-names.ts'
import { StoredAnswer } from './stored-answer.ts'

interface Member {
  readonly column: Column
  readonly type: Type
  readonly form: JsonForm
  readonly name: string
  readonly quoted: string
  readonly exactName: string
  /** `name` and `exactName`, as a stored answer has them. */
  readonly stored: Uint8Array
  readonly storedExact: Uint8Array
  /** Its JSON numbers survive JSON.parse if they are safe integers, or in any case. */
  readonly numbers: 'integers' | 'all' | undefined
  /** Of an integer type: a JSON integer of less than this magnitude is its value. Otherwise 0. */
  readonly integerLimit: number
  readonly missing: Value
}

interface Source {
  readonly text: string
  readonly node: JsonNode
}

const decoder = new TextDecoder()
const integerLimits = new Map([
  [int2Oid, 2 ** 15],
  [int4Oid, 2 ** 31],
  [int8Oid, 2 ** 53],
])

/** An event's JSON text, or an object from a view. A merged row has its cells, which hold the text of its values. */
export type RowText =
  Uint8Array | StoredAnswer | { readonly row: Readonly<Record<string, unknown>>; readonly cells?: string }

export interface FoundRow {
  readonly key: string
  readonly row: RowText
}

export class RowJson {
  readonly #members: (Member | undefined)[]
  readonly #context: TypeContext
  readonly #key: Column | undefined
  readonly #keyType: Type | undefined
  readonly #numbers: readonly number[]
  readonly #table: RelationDescriptor
  /** A column can be in several registers, also at other sites, and an older one must not show through. */
  readonly #writesNulls: boolean

  /** @param without the key, which is not a member */
  constructor(table: RelationDescriptor, types: TypeContext, without: Column | undefined) {
    this.#context = portableContext(types)
    this.#key = without
    this.#keyType = without && types.types.type(without.type)
    this.#numbers = table.columns.map(({ number }) => number)
    this.#writesNulls = isMerging(table)
    this.#table = table
    this.#members = table.columns.map((column) => {
      if (column.dropped || column === without) return undefined
      const type = types.types.type(column.type)
      const missing = column.missing === undefined ? null : type.parse(column.missing, -1, this.#context)
      const name = memberName(table, column.name)
      const numbers = /^int[248]$/.test(type.name) ? 'integers' : /^float[48]$/.test(type.name) ? 'all' : undefined
      const form = jsonForm(column.type, this.#context)
      const exactName = `$exact:${name}`
      return {
        column,
        type,
        form,
        name,
        stored: StoredAnswer.nameOf(name),
        storedExact: StoredAnswer.nameOf(exactName),
        quoted: quoteJson(name),
        exactName,
        numbers,
        integerLimit: integerLimits.get(column.type) ?? 0,
        missing,
      }
    })
  }

  /** Whether no migration of the columns or their types lies between the two. */
  hasColumnsOf(other: RowJson): boolean {
    const mine = this.#members
    const theirs = other.#members
    for (let i = 0; i < mine.length; i++)
      if (mine[i]?.column !== theirs[i]?.column || mine[i]?.type !== theirs[i]?.type) return false
    return mine.length === theirs.length
  }

  /** @param values by attribute number − 1 */
  encode(values: readonly Value[]): Uint8Array {
    return this.#encode(values, this.#members)
  }

  encodeColumns(columns: readonly Column[], values: readonly Value[]): Uint8Array {
    return this.#encode(
      values,
      columns.map((c) => this.#members[c.number - 1]),
    )
  }

  #encode(values: readonly Value[], members: readonly (Member | undefined)[]): Uint8Array {
    const parts: string[] = []
    for (const m of members) {
      if (m === undefined) continue
      const value = values[m.column.number - 1] ?? null
      if (value === null) {
        if (m.missing !== null || this.#writesNulls) parts.push(`${m.quoted}:null`)
        continue
      }
      const text = m.form.text(value)
      parts.push(`${m.quoted}:${text}`)
      if (m.form.scalar || (m.type.name === 'jsonb' && text !== 'null') || this.#readsBack(text, value, m.type))
        continue
      parts.push(`${quoteJson(m.exactName)}:${JSON.stringify(toExactJson(value, m.type, this.#context))}`)
    }
    const bytes = Buffer.from(`{${parts.join(',')}}`)
    checkJsonDepth(bytes, 1, bytes.length)
    return bytes
  }

  /** Returns the JSON texts of a set's elements. Throws feature_not_supported for one that has none. */
  elements(column: Column, { elementOid, items }: SqlArray): string[] {
    const type = this.#context.types.type(elementOid)
    const form = jsonForm(elementOid, this.#context)
    return items.map((item) => {
      if (form.scalar) return form.text(item)
      const texts = [form.text(item), quoteJson(type.format(item, this.#context))]
      const text = texts.find((one) => this.#readsBack(one, item, type))
      if (text !== undefined) return text
      throw new DbError('feature_not_supported', `this value cannot be an element of the set "${column.name}"`, {
        hint: 'A set cannot hold a JSON null, or json with outer spaces. Use a column that merges as lww.',
      })
    })
  }

  #readsBack(text: string, value: Value, type: Type): boolean {
    const read = unlessDbError(() => this.#fromJson(text, type, -1), null)
    return read !== null && type.format(read, this.#context) === type.format(value, this.#context)
  }

  #fromJson(text: string, type: Type, typmod: number): Value {
    if (withoutDomains(type).oid === hstoreOid && text.startsWith('{'))
      return type.parse(hstoreText(JSON.parse(text)), -1, this.#context)
    const written = type.name === 'jsonb' ? undefined : { text, node: readJsonText(text) }
    return valueFromJson(parseJson(text), type, typmod, this.#context, written)
  }

  /** Returns a row with its key and the given columns. The others are NULL. */
  values(found: FoundRow, columns = this.#numbers): Value[] {
    const values: Value[] = this.#numbers.map(() => null)
    this.decode(found, columns, values)
    values[this.#key!.number - 1] = this.keyValue(found.key)
    return values
  }

  /** Returns the default that a column was added with. */
  missingValue(column: number): Value {
    return this.#members[column - 1]!.missing
  }

  /** Parses a row's key. As for any stored value, its domain is not checked again. */
  keyValue(key: string): Value {
    try {
      return this.#keyType!.parse(key, -1, this.#context)
    } catch (error) {
      throw this.#unreadable(error, key, this.#key!)
    }
  }

  /** Sets the values of some columns, by attribute number − 1. Throws data_exception for one that does not fit. */
  decode(found: FoundRow, columns: readonly number[], into: Value[]): void {
    const { row } = found
    const object = row instanceof Uint8Array ? parsed(row) : row instanceof StoredAnswer ? row : row.row
    let sources: readonly Source[] | undefined
    for (const number of columns) {
      const m = this.#members[number - 1]
      if (m === undefined) continue
      const value = object instanceof StoredAnswer ? object.member(m.stored) : own(object, m.name)
      try {
        const plain = this.#plain(value, object, m)
        into[number - 1] = plain === undefined ? this.#read((sources ??= textsOf(row).map(toSource)), m) : plain
      } catch (error) {
        throw this.#unreadable(error, found.key, m.column)
      }
    }
  }

  /** As `decode`, but returns false if a value does not fit, or has to be read from the row's cells. */
  decodePlain(row: StoredAnswer, columns: readonly number[], into: Value[]): boolean {
    try {
      for (const number of columns) {
        const m = this.#members[number - 1]
        if (m !== undefined && (into[number - 1] = this.#plain(row.member(m.stored), row, m)) === undefined)
          return false
      }
      return true
    } catch (error) {
      if (error instanceof DbError) return false
      throw error
    }
  }

  /** Returns the value of a parsed member, or undefined if that takes its JSON text. */
  #plain(value: unknown, object: StoredAnswer | Readonly<Record<string, unknown>>, m: Member): Value | undefined {
    // An integer has no −0.
    if (Number.isInteger(value) && Math.abs(value as number) < m.integerLimit) return (value as number) + 0
    if (value === undefined) return m.missing
    if (value === null) {
      const exact = object instanceof StoredAnswer ? object.member(m.storedExact) : own(object, m.exactName)
      return exact === undefined ? null : undefined
    }
    const text = plainText(value, m)
    return text === undefined ? undefined : m.type.parse(text, m.column.typmod, this.#context)
  }

  #unreadable(error: unknown, key: string, column: Column): unknown {
    if (!(error instanceof DbError)) return error
    const table = this.#table
    const remedy = isMerging(table) ? 'correct the row at the site that wrote it' : 'erase the event'
    return new DbError(
      'data_exception',
      `column "${column.name}" of "${table.name}" has a value that does not fit it`,
      {
        // Policies may hide the row from the reader.
        detail: table.rowSecurity ? undefined : `Row ${key}: ${error.message}.`,
        hint: `If another site has migrated the table, run that migration here. Otherwise ${remedy}.`,
        table: table.name,
        column: column.name,
      },
    )
  }

  /** Reads the named objects of a bridge's event, of which the last takes precedence. Throws for an invalid value. */
  decodeChange(event: string, objects: readonly string[], columns: readonly number[]): Value[] {
    const root = readJsonText(event)
    const sources = objects.map((name) => ({ text: event, node: memberOf(root, name)! }))
    const values: Value[] = []
    for (const number of columns) values[number - 1] = this.#read(sources, this.#members[number - 1]!)
    return values
  }

  #read(sources: readonly Source[], { name, exactName, type, column }: Member): Value {
    const source = sources.findLast(({ node }) => memberOf(node, name) !== undefined)
    if (source === undefined) return null
    const exact = memberOf(source.node, exactName)
    const text = sourceOf(source.text, exact ?? memberOf(source.node, name)!)
    return exact === undefined
      ? this.#fromJson(text, type, column.typmod)
      : fromExactJson(JSON.parse(text), type, column.typmod, this.#context)
  }
}

const own = (object: Readonly<Record<string, unknown>>, name: string): unknown =>
  Object.hasOwn(object, name) ? object[name] : undefined

const toSource = (text: string): Source => ({ text, node: readJsonText(text) })

function textsOf(row: RowText): string[] {
  if (row instanceof Uint8Array) return [decoder.decode(row)]
  if (row instanceof StoredAnswer) return sourcesOf(stateCells(row))
  return row.cells === undefined ? [JSON.stringify(row.row)] : sourcesOf(stateCells({ cells: row.cells }))
}

/** Returns the type's input text, unless JSON.parse may have changed the value. */
function plainText(value: unknown, { form, numbers }: Member): string | undefined {
  if (!form.scalar) return undefined
  if (typeof value === 'string') return value
  // A view stores −0 as 0.
  const isExact = numbers === 'all' ? typeof value === 'number' && value !== 0 : numbers && Number.isSafeInteger(value)
  return isExact || typeof value === 'boolean' ? String(value) : undefined
}

function hstoreText(object: Readonly<Record<string, unknown>>): string {
  const quoted = (value: unknown): string =>
    value === null
      ? 'NULL'
      : `"${(typeof value === 'string' ? value : JSON.stringify(value)).replace(/["\\]/g, '\\$&')}"`
  return Object.entries(object)
    .map((pair) => pair.map(quoted).join('=>'))
    .join()
}

export function parsed(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(decoder.decode(bytes))
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
  } catch {
    return {}
  }
}
