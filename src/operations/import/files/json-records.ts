/**
 * Splits JSON text into records without holding the file: the elements of an array, the values of JSON Lines, or the
 * features of a GeoJSON FeatureCollection. Numbers keep their digits, and MongoDB's Extended JSON becomes plain JSON.
 */
import { lineBreaksIn } from '../../../io/text-decoder.ts'
import { badFile, type DataFile, excerpt, maxRecordLength } from './data-file.ts'

/** The result of `JSON.rawJSON`, which `JSON.stringify` writes as it is. */
export interface JsonNumber {
  readonly rawJSON: string
}
export type JsonObject = { [name: string]: JsonValue }
export type JsonValue = null | boolean | string | JsonNumber | JsonValue[] | JsonObject

export interface JsonRecord {
  readonly line: number
  readonly value: JsonObject
}

const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): JsonNumber
  isRawJSON(value: unknown): value is JsonNumber
}
export const isNumber = isRawJSON

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJSON(value)
}

/** Converts the wrappers that have a plain equivalent. The others, such as $regularExpression, stay objects. */
function fromExtended(object: JsonObject): JsonValue {
  const [name, ...others] = Object.keys(object)
  if (name?.[0] !== '$' || others.length > 0) return object
  const value = object[name]
  if (name === '$date' && isNumber(value))
    return Temporal.Instant.fromEpochMilliseconds(Number(value.rawJSON)).toString({ fractionalSecondDigits: 3 })
  if (name === '$binary' && isObject(value) && Number(value.subType) === 4) {
    const hex = Buffer.from(String(value.base64), 'base64').toString('hex')
    return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  }
  if (typeof value !== 'string') return object
  if (name === '$date') return Temporal.Instant.from(value).toString({ fractionalSecondDigits: 3 })
  if (name === '$oid' || name === '$uuid') return value
  return /^\$number(Int|Long|Double|Decimal)$/.test(name) && /^-?\d/.test(value) ? rawJSON(value) : object
}

/** Converts to the form in which a BSON collection stores these types (models/documents/typed-values.ts). */
function toTyped(object: JsonObject): JsonValue {
  const [name, ...others] = Object.keys(object)
  const value = object[name]
  if (others.length > 0 || name === '$oid') return object
  if (name === '$date') {
    const milliseconds = isObject(value) ? value.$numberLong : value
    return {
      $date:
        typeof milliseconds === 'string'
          ? rawJSON(String(Temporal.Instant.from(milliseconds).epochMilliseconds))
          : milliseconds,
    }
  }
  if (name === '$binary' && isObject(value) && Number(value.subType) === 0) return { $binary: value.base64 }
  const plain = fromExtended(object)
  return (name === '$numberLong' || name === '$numberDecimal') && isNumber(plain) ? { [name]: plain } : plain
}

const structure = /["{}[\]]/g
const stringEnd = /["\\]/g
const between = /[\s,\x1e]*/y
const syntaxHint = 'The file must be an array of objects, one object on each line, or a GeoJSON FeatureCollection.'

export class JsonSplitter {
  readonly #file: DataFile
  readonly #convert: (object: JsonObject) => JsonValue
  #text = ''
  /** The line on which `#text` starts. */
  #line = 1
  /** The scan of the record at the start of `#text`: its position, its depth, and whether it is in a string. */
  #at = 0
  #depth = 0
  #inString = false
  #container: 'none' | 'array' | 'features' = 'none'
  /** The text before a FeatureCollection's features, until the members after them have been read. */
  #envelope: string | undefined
  /** The `crs` member of the FeatureCollection. */
  crs: JsonValue | undefined

  constructor(file: DataFile, bson = false) {
    this.#file = file
    this.#convert = bson ? toTyped : fromExtended
  }

  /** Returns the records that are complete. */
  feed(chunk: string, last: boolean): JsonRecord[] {
    this.#text += chunk
    const records: JsonRecord[] = []
    while ((this.#depth > 0 || this.#findRecord()) && this.#scan()) {
      if (this.#depth > 0) continue
      const line = this.#line
      const value = this.#parse(this.#take(this.#at), line)
      const isCollection = value.type === 'FeatureCollection' && Array.isArray(value.features)
      if (isCollection) this.crs = value.crs
      for (const item of isCollection ? (value.features as JsonValue[]) : [value]) {
        if (!isObject(item)) throw badFile(this.#file, line, 'a feature is not an object', syntaxHint)
        records.push({ line, value: item })
      }
    }
    if (this.#text.length > maxRecordLength)
      throw badFile(this.#file, this.#line, `a value is longer than ${maxRecordLength} characters`, syntaxHint)
    if (last && (this.#depth > 0 || this.#container !== 'none'))
      throw badFile(this.#file, this.#line, 'the file ends inside a JSON value', 'Check that the export completed.')
    return records
  }

  #take(length: number): string {
    const taken = this.#text.slice(0, length)
    this.#text = this.#text.slice(length)
    this.#line += lineBreaksIn(taken)
    this.#at = 0
    return taken
  }

  /** Skips separators and the brackets of an outer array. Returns false if it needs more text. */
  #findRecord(): boolean {
    for (;;) {
      between.lastIndex = 0
      between.test(this.#text)
      if (between.lastIndex === this.#text.length) return false
      this.#take(between.lastIndex)
      const next = this.#text[0]
      if (next === '{') return true
      if (next !== (this.#container === 'none' ? '[' : ']'))
        throw badFile(
          this.#file,
          this.#line,
          `expected an object, found ${excerpt(this.#text.split(/[\r\n]/, 1)[0])}`,
          syntaxHint,
        )
      this.#container = next === '[' ? 'array' : 'none'
      if (this.#envelope === undefined) this.#take(1)
      else {
        // The collection without its features is scanned as one more record.
        this.#text = this.#envelope.replace(/[\r\n]/g, ' ') + this.#text
        this.#at = this.#envelope.length
        this.#depth = 2
        this.#envelope = undefined
        return true
      }
    }
  }

  /** Advances to the end of the record, or into a collection's features. Returns false if it needs more text. */
  #scan(): boolean {
    for (;;) {
      const pattern = this.#inString ? stringEnd : structure
      pattern.lastIndex = this.#at
      const found = pattern.exec(this.#text)?.[0]
      this.#at = found === undefined ? Math.max(this.#at, this.#text.length) : pattern.lastIndex
      if (found === undefined) return false
      if (found === '\\') this.#at++
      else if (found === '"') this.#inString = !this.#inString
      else if (found === '}' || found === ']') {
        if (--this.#depth === 0) return true
      } else if (++this.#depth === 2 && found === '[' && this.#container === 'none' && this.#startsFeatures()) {
        this.#envelope = this.#take(this.#at)
        this.crs = this.#parse(`${this.#envelope}]}`, 1).crs
        this.#container = 'features'
        this.#depth = 0
        if (!this.#findRecord()) return false
      }
    }
  }

  #startsFeatures(): boolean {
    const before = this.#text.slice(0, this.#at)
    return /"features"\s*:\s*\[$/.test(before.slice(-100)) && /"type"\s*:\s*"FeatureCollection"/.test(before)
  }

  #parse(text: string, line: number): JsonObject {
    let value: unknown
    try {
      value = JSON.parse(text, (_name, part: unknown, context?: { source: string }) =>
        typeof part === 'number' ? rawJSON(context!.source) : isObject(part) ? this.#convert(part) : part,
      )
    } catch (error) {
      const [cause, position = '0'] = (error as Error).message.split(/ in JSON at position (\d+)/)
      const at = line + lineBreaksIn(text.slice(0, Number(position)))
      const hint = 'JSON has double quotes, and no comments, trailing commas, NaN or calls such as ObjectId(…).'
      throw badFile(this.#file, at, `invalid JSON: ${cause.replace(/\s+/g, ' ').toWellFormed()}`, hint)
    }
    if (isObject(value)) return value
    throw badFile(this.#file, line, `expected an object, found ${excerpt(text)}`, syntaxHint)
  }
}
