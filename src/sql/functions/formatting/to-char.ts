/**
 * to_char of timestamps and intervals.
 *
 * Not here: templates (datetime-template.ts), numbers (to-char-number.ts).
 */
import { DbError } from '../../../base/index.ts'
import { monthNames, weekdayNames } from '../../types/datetime/abbreviations.ts'
import {
  civilOf,
  dayOf,
  daysOf,
  isInfinite,
  isoWeek,
  isoWeekStart,
  julianEpoch,
  type Micros,
  timeOf,
  weekday,
} from '../../types/datetime/calendar.ts'
import { localTime } from '../../types/datetime/datetime-output.ts'
import type { Interval } from '../../types/datetime/interval.ts'
import { unixSecondsOf, zoneOf } from '../../types/datetime/time-zone.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'
import { dateTemplate, type LetterCase, ordinalSuffix, type PatternNode, romanMonths } from './datetime-template.ts'

/** What patterns show. `day` is undefined for intervals. */
interface Fields {
  readonly year: number
  readonly month: number
  readonly monthDay: number
  readonly hour: number
  readonly minute: number
  readonly second: number
  readonly micros: number
  readonly day: number | undefined
  readonly offset: number | undefined
  /** Returns the zone's abbreviation, which is slow to find. */
  readonly zone: (() => string) | undefined
}

function timestampFields(local: Micros, offset: number | undefined, zone?: () => string): Fields {
  const day = dayOf(local)
  const time = timeOf(local, day)
  const civil = civilOf(day)
  return {
    year: civil.year,
    month: civil.month,
    monthDay: civil.day,
    hour: Math.floor(time / 3600e6),
    minute: Math.floor(time / 60e6) % 60,
    second: Math.floor(time / 1e6) % 60,
    micros: time - Math.floor(time / 1e6) * 1e6,
    day,
    offset,
    zone,
  }
}

function intervalFields(value: Interval): Fields {
  const micros = Number(value.micros)
  return {
    year: Math.trunc(value.months / 12),
    month: value.months % 12,
    monthDay: value.days,
    hour: Math.trunc(micros / 3600e6),
    minute: Math.trunc(micros / 60e6) % 60,
    second: Math.trunc(micros / 1e6) % 60,
    micros: micros % 1e6,
    day: undefined,
    offset: undefined,
    zone: undefined,
  }
}

/** Zero-padded to `width`; a minus sign adds a place. */
function padded(value: number, width: number, node: PatternNode): string {
  return (value < 0 ? '-' : '') + inWidth(Math.abs(value), node.fill ? 0 : width)
}

const twoDigits = Array.from({ length: 100 }, (_, n) => String(n).padStart(2, '0'))

/** Zero-padded to `width`, a minus sign included. */
function inWidth(value: number, width: number): string {
  if (width === 2 && value >= 0 && value < 100) return twoDigits[value]
  return value < 0 ? `-${inWidth(-value, width - 1)}` : String(value).padStart(width, '0')
}

function inCase(text: string, letters: LetterCase): string {
  return letters === 'upper' ? text.toUpperCase() : letters === 'lower' ? text.toLowerCase() : text
}

function name(text: string, node: PatternNode, width: number): string {
  const shown = inCase(text, node.letters)
  return node.fill ? shown : shown.padEnd(width)
}

function notForIntervals(): DbError {
  return new DbError('invalid_datetime_format', 'invalid format specification for an interval value', {
    hint: 'Intervals are not tied to specific calendar dates.',
  })
}

function dayNeeded(fields: Fields): number {
  if (fields.day === undefined) throw notForIntervals()
  return fields.day
}

/** A year as it is called: no year 0, BC counted up. */
function calledYear(fields: Fields): number {
  if (fields.day === undefined) return fields.year
  return fields.year > 0 ? fields.year : 1 - fields.year
}

/** The day number of a timestamp, or of an interval's fields read as a date. */
function dayNumber(f: Fields): number {
  return f.day ?? daysOf(f.year, f.month, f.monthDay)
}

function dayOfYear(f: Fields): number {
  return f.day === undefined ? f.year * 360 + f.month * 30 + f.monthDay : f.day - daysOf(f.year, 1, 1) + 1
}

/** An interval's days can reach any year, but its ISO year stays within one of its own. */
function isoYear(f: Fields): number {
  return Math.max(f.year - 1, Math.min(f.year + 1, isoWeek(dayNumber(f)).year))
}

/** Days since the ISO year began. */
function isoDays(f: Fields): number {
  return dayNumber(f) - isoWeekStart(isoYear(f), 1)
}

/** The ISO year, cut to `digits` digits if those are fewer than four. A negative interval has a place for the sign. */
function isoYearText(f: Fields, digits: number, node: PatternNode): string {
  const year = calledYear({ ...f, year: isoYear(f) })
  const width = node.fill || digits === 1 ? 0 : digits + (f.day === undefined && f.year < 0 ? 1 : 0)
  return inWidth(digits < 4 ? year % 10 ** digits : year, width)
}

function timePattern(node: PatternNode, f: Fields): string | undefined {
  switch (node.pattern) {
    case 'HH':
    case 'HH12':
      return padded(f.hour % 12 === 0 ? 12 : f.hour % 12, 2, node)
    case 'HH24':
      return padded(f.hour, 2, node)
    case 'MI':
      return padded(f.minute, 2, node)
    case 'SS':
      return padded(f.second, 2, node)
    case 'MS':
      return inWidth(Math.trunc(f.micros / 1000), 3)
    case 'US':
      return inWidth(f.micros, 6)
    case 'FF':
      return String(Math.trunc(Math.abs(f.micros) / 10 ** (6 - node.digits))).padStart(node.digits, '0')
    case 'SSSS':
      return String(f.hour * 3600 + f.minute * 60 + f.second)
    case 'AM':
      return inCase(f.hour % 24 >= 12 ? 'PM' : 'AM', node.letters)
    case 'A.M.':
      return inCase(f.hour % 24 >= 12 ? 'P.M.' : 'A.M.', node.letters)
    case 'TZ':
      if (f.day === undefined) throw notForIntervals()
      return inCase(f.zone?.() ?? '', node.letters)
    case 'TZH':
    case 'TZM':
    case 'OF':
      return zonePattern(node, f)
    default:
      return undefined
  }
}

function zonePattern(node: PatternNode, f: Fields): string {
  if (f.day === undefined) throw notForIntervals()
  const offset = f.offset ?? 0
  const size = Math.abs(offset)
  const sign = offset < 0 ? '-' : '+'
  const hours = String(Math.floor(size / 3600)).padStart(2, '0')
  const minutes = String(Math.floor(size / 60) % 60).padStart(2, '0')
  if (node.pattern === 'TZH') return sign + hours
  if (node.pattern === 'TZM') return minutes
  const shown = node.fill ? String(Math.floor(size / 3600)) : hours
  return sign + shown + (minutes === '00' ? '' : `:${minutes}`)
}

function yearPattern(node: PatternNode, f: Fields): string | undefined {
  switch (node.pattern) {
    case 'BC':
    case 'B.C.': {
      dayNeeded(f)
      const dotted = node.pattern === 'B.C.'
      return inCase(f.year <= 0 ? (dotted ? 'B.C.' : 'BC') : dotted ? 'A.D.' : 'AD', node.letters)
    }
    case 'Y,YYY': {
      const year = calledYear(f)
      return `${Math.trunc(year / 1000) + 0},${inWidth(year % 1000, 3)}`
    }
    case 'YYYY':
      return padded(calledYear(f), 4, node)
    case 'YYY':
      return padded(calledYear(f) % 1000, 3, node)
    case 'YY':
      return padded(calledYear(f) % 100, 2, node)
    case 'Y':
      return String(calledYear(f) % 10)
    case 'IYYY':
    case 'IYY':
    case 'IY':
    case 'I':
      return isoYearText(f, node.pattern.length, node)
    case 'CC': {
      if (f.day === undefined) return padded(Math.trunc(f.year / 100), 2, node)
      const century = f.year > 0 ? Math.floor((f.year - 1) / 100) + 1 : Math.trunc(f.year / 100) - 1
      return century >= -99 && century <= 99 ? padded(century, 2, node) : String(century)
    }
    default:
      return undefined
  }
}

function datePattern(node: PatternNode, f: Fields): string | undefined {
  switch (node.pattern) {
    case 'MONTH':
      dayNeeded(f)
      return name(monthNames[f.month - 1], node, 9)
    case 'MON':
      dayNeeded(f)
      return inCase(monthNames[f.month - 1].slice(0, 3), node.letters)
    case 'MM':
      return padded(f.month, 2, node)
    case 'RM': {
      if (f.month === 0 && f.year === 0) return ''
      const numeral =
        f.month === 0 ? (f.year >= 0 ? 'XII' : 'I') : romanMonths[f.month > 0 ? f.month - 1 : 12 + f.month]
      return name(numeral, node, 4)
    }
    case 'DAY':
      return name(weekdayNames[weekday(dayNeeded(f))], node, 9)
    case 'DY':
      return inCase(weekdayNames[weekday(dayNeeded(f))].slice(0, 3), node.letters)
    case 'DDD':
      return inWidth(dayOfYear(f), node.fill ? 0 : 3)
    case 'IDDD':
      return inWidth(isoDays(f) + 1, node.fill ? 0 : 3)
    case 'DD':
      return inWidth(f.monthDay, node.fill ? 0 : 2)
    case 'D':
      return String(weekday(dayNeeded(f)) + 1)
    case 'ID':
      return String(weekday(dayNeeded(f)) || 7)
    case 'W':
      return String(Math.trunc((f.monthDay - 1) / 7) + 1)
    case 'WW':
      return inWidth(Math.trunc((dayOfYear(f) - 1) / 7) + 1, node.fill ? 0 : 2)
    case 'IW':
      return inWidth(Math.trunc(isoDays(f) / 7) + 1, node.fill ? 0 : 2)
    case 'Q':
      return f.month === 0 ? '' : String(Math.trunc((f.month - 1) / 3) + 1)
    case 'J':
      return String(dayNumber(f) + julianEpoch)
    default:
      return undefined
  }
}

const withoutOrdinal = new Set([
  'AM',
  'A.M.',
  'BC',
  'B.C.',
  'MONTH',
  'MON',
  'DAY',
  'DY',
  'TZ',
  'TZH',
  'TZM',
  'OF',
  'RM',
  'FX',
])

function write(template: string, fields: Fields): string {
  let out = ''
  for (const node of dateTemplate(template)) {
    if (node.kind === 'literal') {
      out += node.text
      continue
    }
    const text = timePattern(node, fields) ?? yearPattern(node, fields) ?? datePattern(node, fields) ?? ''
    out += text
    if (node.ordinal !== '' && !withoutOrdinal.has(node.pattern)) out += ordinalSuffix(text, node.ordinal)
  }
  return out
}

export const toCharCode: Record<string, FunctionCode> = {
  timestamp_to_char(value: Micros, template: string) {
    if (template === '' || isInfinite(value)) return null
    return write(template, timestampFields(value, undefined))
  },
  timestamptz_to_char(value: Micros, template: string, context: TypeContext) {
    if (template === '' || isInfinite(value)) return null
    const zone = zoneOf(context.timeZone)
    const { local, offset } = localTime(value, zone)
    return write(
      template,
      timestampFields(local, offset, () => zone.abbreviation(unixSecondsOf(value))),
    )
  },
  interval_to_char: (value: Interval, template: string) =>
    template === '' ? null : write(template, intervalFields(value)),
}
