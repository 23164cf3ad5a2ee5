/**
 * BSON's types in jsonb. A value that JSON lacks is an object with one key, as in MongoDB's Extended JSON:
 *
 *   {"$date": 1772359200000}   {"$oid": "65f0…"}   {"$binary": "AQID"}   {"$numberLong": 5}   {"$numberDecimal": 1.50}
 *
 * Dates and numbers keep a JSON number inside, so that jsonb's order and SQL's casts apply to it.
 */
import { dateOfMillis } from '../../io/node/date.ts'
import { type Jsonb, type JsonKind, JsonObject, kindOf } from '../../sql/types/json/jsonb.ts'
import { Numeric } from '../../sql/types/number/numeric.ts'

export type Tag = '$date' | '$oid' | '$binary' | '$numberLong' | '$numberDecimal'
/** Values compare only within a kind. All numbers are of one. */
export type ValueKind = JsonKind | 'date' | 'objectId' | 'binData'

const kinds = {
  $date: 'date',
  $oid: 'objectId',
  $binary: 'binData',
  $numberLong: 'number',
  $numberDecimal: 'number',
} as const

export function tagOf(value: Jsonb | undefined): Tag | undefined {
  if (!(value instanceof JsonObject) || value.keys.length !== 1 || value.keys[0][0] !== '$') return undefined
  const [tag] = value.keys
  const payload = value.get(tag)
  if (tag === '$oid' || tag === '$binary') return typeof payload === 'string' ? tag : undefined
  return Object.hasOwn(kinds, tag) && payload instanceof Numeric ? (tag as Tag) : undefined
}

export const tagged = (tag: Tag, payload: Jsonb): Jsonb => new JsonObject([tag], [payload])

/** The value inside a tag, or the value itself. */
export function payloadOf(value: Jsonb): Jsonb {
  const tag = tagOf(value)
  return tag === undefined ? value : (value as JsonObject).get(tag)!
}

export function valueKind(value: Jsonb): ValueKind {
  const tag = tagOf(value)
  return tag === undefined ? kindOf(value) : kinds[tag]
}

export function isDocument(value: Jsonb | undefined): value is JsonObject {
  return value instanceof JsonObject && tagOf(value) === undefined
}

/** Whether a path can continue into the value. */
export const isNested = (value: Jsonb): boolean => Array.isArray(value) || isDocument(value)

/** Returns undefined unless the value is a number of some type. */
export function numberOf(value: Jsonb | undefined): Numeric | undefined {
  return value !== undefined && valueKind(value) === 'number' ? (payloadOf(value) as Numeric) : undefined
}

/** The text of `Date.toISOString`, which collections without BSON values store. */
export const isoDate = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/

/** Gives a time of mongoexport, which omits trailing zeros, its three digits of milliseconds. */
export const withMillis = (text: string): string =>
  text.replace(/(?:\.(\d{1,3}))?Z$/, (_, millis = '') => `.${millis.padEnd(3, '0')}Z`)

/**
 * Returns a date of mongoexport, `{"$date": text}` or `{"$date": {"$numberLong": text}}`, as the text of `Date.toISOString`,
 * and other values as they are. Only collections without BSON values store those forms.
 */
export function withPlainDate(value: Jsonb): Jsonb {
  const payload = value instanceof JsonObject && value.keys.length === 1 ? value.get('$date') : undefined
  if (typeof payload === 'string') return isoDate.test(withMillis(payload)) ? withMillis(payload) : value
  const millis = payload instanceof JsonObject && payload.keys.length === 1 ? payload.get('$numberLong') : undefined
  if (typeof millis !== 'string' || !/^-?\d+$/.test(millis)) return value
  return dateOfMillis(Number(millis)).toJSON() ?? value
}

export const isPlainDate = (value: Jsonb | undefined): boolean => typeof value === 'string' && isoDate.test(value)

/** Whether the text is a date outside the years 0 to 9999. It begins with a sign, so it does not sort as text. */
export const isFarDate = (text: string): boolean => text.length === 27 && isoDate.test(text)

/** Returns a text that sorts among the other dates as the far date does. */
export function sortableText(text: string): string {
  if (!isFarDate(text)) return text
  return text[0] === '+' ? `9999.${text}` : `0000,${1_999_999 - Number(text.slice(1, 7))}${text.slice(7)}`
}
