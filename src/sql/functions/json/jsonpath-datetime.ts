/**
 * Dates inside SQL/JSON paths: what .datetime() makes of a string, and how such items compare.
 *
 * Items of different types compare as dates become timestamps; comparing with and without a zone needs the *_tz
 * functions.
 * Not here: paths (jsonpath.ts), templates (to-timestamp.ts reads them).
 */

import { DbError } from '../../../base/index.ts'
import { changingAbbreviation, zoneAbbreviation } from '../../types/datetime/abbreviations.ts'
import { daysOf, type Micros, midnight, unixEpochSeconds } from '../../types/datetime/calendar.ts'
import { formatTimestampTz } from '../../types/datetime/datetime-output.ts'
import { TimeTz } from '../../types/datetime/datetime-types.ts'
import { zoneOf } from '../../types/datetime/time-zone.ts'
import type { DateTimeConversion } from '../../types/json/jsonpath.ts'
import { builtinType } from '../../types/registry.ts'
import { plainContext, type TypeContext, type Value } from '../../types/type.ts'
import { toUtc } from '../datetime/datetime.ts'
import { parseByTemplate } from '../formatting/to-timestamp.ts'

export type DateTimeKind = 'date' | 'time' | 'timetz' | 'timestamp' | 'timestamptz'

const titles: Record<DateTimeKind, string> = {
  date: 'date',
  time: 'time without time zone',
  timetz: 'time with time zone',
  timestamp: 'timestamp without time zone',
  timestamptz: 'timestamp with time zone',
}
const oids: Record<DateTimeKind, number> = { date: 1082, time: 1083, timetz: 1266, timestamp: 1114, timestamptz: 1184 }

export class DateTimeItem {
  readonly kind: DateTimeKind
  readonly value: Value
  readonly text: string

  constructor(kind: DateTimeKind, value: Value, text: string) {
    this.kind = kind
    this.value = value
    this.text = text
  }

  sqlText(context: TypeContext): string {
    return builtinType(oids[this.kind]).format(this.value, context)
  }

  get typeName(): string {
    return titles[this.kind]
  }
}

export function dateTimeKindOf(type: number): DateTimeKind | undefined {
  return (Object.keys(oids) as DateTimeKind[]).find((kind) => oids[kind] === type)
}

/** The ISO forms that .datetime() tries without a template. */
const forms: readonly (readonly [DateTimeKind, RegExp])[] = [
  ['date', /^\d{1,4}-\d{1,2}-\d{1,2}$/],
  ['timetz', /^\d{1,2}:\d{1,2}:\d{1,2}(\.\d+)?\s*[+-]\d{1,2}(:\d{1,2})?$/],
  ['time', /^\d{1,2}:\d{1,2}:\d{1,2}(\.\d+)?$/],
  ['timestamptz', /^\d{1,4}-\d{1,2}-\d{1,2}[ T]\d{1,2}:\d{1,2}:\d{1,2}(\.\d+)?\s*[+-]\d{1,2}(:\d{1,2})?$/],
  ['timestamp', /^\d{1,4}-\d{1,2}-\d{1,2}[ T]\d{1,2}:\d{1,2}:\d{1,2}(\.\d+)?$/],
]

/** Replaces a zone abbreviation at the end of a text with its offset. */
function withOffset(text: string): string {
  const [, word] = /\d([a-z]{1,10})$/i.exec(text) ?? []
  if (word === undefined) return text
  const zone = changingAbbreviation(word)
  const [year, month, day, hour, minute] =
    /^(\d{1,4})-(\d\d?)-(\d\d?).(\d\d?):(\d\d?)/.exec(text)?.slice(1).map(Number) ?? []
  const seconds =
    zone === undefined || year === undefined
      ? zoneAbbreviation(word)
      : zone.offsetOfLocal(unixEpochSeconds + daysOf(year, month, day) * 86_400 + hour * 3600 + minute * 60)
  if (seconds === undefined) return text
  const size = Math.abs(seconds) / 60
  const offset = `${seconds < 0 ? '-' : '+'}${Math.floor(size / 60)}:${String(size % 60).padStart(2, '0')}`
  return text.slice(0, -word.length) + offset
}

/** @param isSqlJson accepts zone abbreviations and OF */
export function readDateTime(
  text: string,
  template: string | undefined,
  isSqlJson: boolean,
  context: TypeContext,
): DateTimeItem {
  if (template !== undefined) {
    const known = isSqlJson ? template.replace(/("[^"]*")|OF/gi, (_, quoted = 'TZ') => quoted) : template
    const { kind, value, offset } = parseByTemplate(text, known)
    return new DateTimeItem(kind, value, show(kind, value, offset, context))
  }
  const written = isSqlJson ? withOffset(text) : text
  const form = forms.find(([, pattern]) => pattern.test(written))
  if (form === undefined) {
    throw new DbError(
      'invalid_argument_for_sql_json_datetime_function',
      `datetime format is not recognized: "${text}"`,
      {
        hint: 'Use a datetime template argument to specify the input data format.',
      },
    )
  }
  const [kind] = form
  const offset = offsetIn(kind.endsWith('tz') ? written : '')
  const value = builtinType(oids[kind]).parse(written, -1, context)
  return new DateTimeItem(kind, value, show(kind, value, offset, context))
}

/** Returns the offset at the end of a text, in seconds east. */
function offsetIn(text: string): number {
  const zone = /([+-])(\d{1,2})(?::(\d{1,2}))?$/.exec(text)
  return zone === null ? 0 : (zone[1] === '-' ? -1 : 1) * (Number(zone[2]) * 3600 + Number(zone[3] ?? 0) * 60)
}

/** For each method: the type that it returns, then the others that it accepts. */
const convertible: Record<DateTimeConversion, readonly DateTimeKind[]> = {
  date: ['date', 'timestamp', 'timestamptz'],
  time: ['time', 'timetz', 'timestamp', 'timestamptz'],
  time_tz: ['timetz', 'time', 'timestamptz'],
  timestamp: ['timestamp', 'date', 'timestamptz'],
  timestamp_tz: ['timestamptz', 'date', 'timestamp'],
}

export function convertDateTime(
  item: unknown,
  method: DateTimeConversion,
  precision: number,
  zoned: boolean,
  context: TypeContext,
): DateTimeItem {
  const code = 'invalid_argument_for_sql_json_datetime_function'
  if (typeof item !== 'string')
    throw new DbError(code, `jsonpath item method .${method}() can only be applied to a string`)
  const unrecognized = (): DbError => new DbError(code, `${method} format is not recognized: "${item}"`)
  const written = withOffset(item)
  const from = forms.find(([, pattern]) => pattern.test(written))?.[0]
  const [to] = convertible[method]
  if (from === undefined || !convertible[method].includes(from) || /\s-/.test(written)) throw unrecognized()
  const [source, target] = [builtinType(oids[from]), builtinType(oids[to])]
  const parsed = unlessInvalid(() => source.parse(written, -1, context), unrecognized)
  if (!zoned && from.endsWith('tz') !== to.endsWith('tz')) throw needZone(from, to)
  const zone = zoneOf(context.timeZone)
  const local = from === 'timestamptz' ? formatTimestampTz(parsed, zone) : written.replace('T', ' ')
  const value = target.parse(local, Math.min(precision, 6), context)
  const offset = to === 'timestamptz' ? offsetIn(from === to ? written : formatTimestampTz(value, zone)) : 0
  return new DateTimeItem(to, value, show(to, value, offset, context))
}

/** ISO text; a timestamptz keeps the offset it was written with. */
function show(kind: DateTimeKind, value: Value, offset: number, context: TypeContext): string {
  if (kind !== 'timestamptz') {
    const text = builtinType(oids[kind]).format(value, plainContext(context))
    return kind === 'timestamp' ? text.replace(' ', 'T') : kind === 'timetz' ? minutes(text) : text
  }
  const size = Math.abs(offset)
  const zone = zoneOf(
    `<z>${offset < 0 ? '' : '-'}${Math.floor(size / 3600)}:${String(Math.floor(size / 60) % 60).padStart(2, '0')}`,
  )
  return minutes(formatTimestampTz(value, zone).replace(' ', 'T'))
}

/** JSON writes the minutes of an offset always. */
function minutes(text: string): string {
  return text.replace(/([+-]\d\d)$/, '$1:00')
}

function asInstant(item: DateTimeItem, context: TypeContext): Micros {
  const local = item.kind === 'date' ? midnight(item.value) : item.value
  return item.kind === 'timestamptz' ? local : toUtc(local, zoneOf(context.timeZone))
}

function needZone(from: DateTimeKind, to: DateTimeKind): DbError {
  const message = `cannot convert value from ${from} to ${to} without time zone usage`
  return new DbError('feature_not_supported', message, { hint: 'Use *_tz() function for time zone support.' })
}

/** The order of two items, null when they cannot be compared. */
export function compareDateTimes(
  a: DateTimeItem,
  b: DateTimeItem,
  zoned: boolean,
  context: TypeContext,
): number | null {
  if (a.kind === b.kind) return builtinType(oids[a.kind]).compare(a.value, b.value)
  const isTime = (item: DateTimeItem) => item.kind === 'time' || item.kind === 'timetz'
  if (isTime(a) !== isTime(b)) return null
  const mixed = a.kind.endsWith('tz') !== b.kind.endsWith('tz')
  if (mixed && !zoned) throw a.kind.endsWith('tz') ? needZone(b.kind, a.kind) : needZone(a.kind, b.kind)
  if (isTime(a)) {
    const east = zoneOf(context.timeZone).offsetAt(946_684_800)
    const lift = (item: DateTimeItem) => (item.kind === 'timetz' ? item.value : new TimeTz(item.value, 0 - east))
    return builtinType(oids.timetz).compare(lift(a), lift(b))
  }
  if (!mixed) {
    const local = (item: DateTimeItem): Micros => (item.kind === 'date' ? midnight(item.value) : item.value)
    const [x, y] = [local(a), local(b)]
    return x < y ? -1 : x > y ? 1 : 0
  }
  const [x, y] = [asInstant(a, context), asInstant(b, context)]
  return x < y ? -1 : x > y ? 1 : 0
}

/** Runs a conversion, and replaces its data exception with the path method's own. */
export function unlessInvalid(convert: () => Value, replacement: () => DbError): Value {
  try {
    return convert()
  } catch (error) {
    throw error instanceof DbError && error.sqlstate.startsWith('22') ? replacement() : error
  }
}
