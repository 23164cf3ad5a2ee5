/**
 * Reads intervals: "1 year 2 mons -3 days 04:05:06", "1-2 3 4:05:06" (SQL standard), "P1Y2M3DT4H5M6S" (ISO 8601), units
 * with fractions, "ago". A modifier (INTERVAL '1' DAY) says what a bare number counts and which fields are kept.
 *
 * The text becomes a list of terms, each a quantity with a unit or a clock time, and the terms are summed by a table of
 * unit sizes. Source: the PostgreSQL manual, 8.5.4, and recorded results.
 * Not here: dates and times (datetime-input.ts).
 */

import type { TypeContext } from '../type.ts'
import { addMicros, canonicalMicros, type Micros, roundEven } from './calendar.ts'
import { type InputField, reading, readTime, refuse, splitDateTime } from './datetime-input.ts'
import { type Interval, intervalOf } from './interval.ts'

export type IntervalUnit =
  | 'microsecond'
  | 'millisecond'
  | 'second'
  | 'minute'
  | 'hour'
  | 'day'
  | 'week'
  | 'month'
  | 'quarter'
  | 'year'
  | 'decade'
  | 'century'
  | 'millennium'

const unitWords: Record<IntervalUnit, string> = {
  microsecond: 'microsecon us usec usecs useconds usecond',
  millisecond: 'millisecon ms msec msecs mseconds msecond',
  second: 's sec second seconds secs',
  minute: 'm min mins minute minutes',
  hour: 'h hour hours hr hrs',
  day: 'd day days',
  week: 'w week weeks',
  month: 'mon mons month months',
  quarter: 'qtr quarter',
  year: 'y year years yr yrs',
  decade: 'dec decade decades decs',
  century: 'c cent centuries century',
  millennium: 'mil millennia millennium mils',
}
const units = new Map<string, IntervalUnit>()
for (const [unit, words] of Object.entries(unitWords)) {
  for (const word of words.split(' ')) units.set(word, unit as IntervalUnit)
}

/** The unit that a word names; words are told apart by their first ten letters. */
export function intervalUnit(word: string): IntervalUnit | undefined {
  return units.get(word) ?? units.get(word.slice(0, 10))
}

/** Bits of the fields in a modifier, as PostgreSQL numbers them. */
export const fieldBits = { month: 1 << 1, year: 1 << 2, day: 1 << 3, hour: 1 << 10, minute: 1 << 11, second: 1 << 12 }

/** The unit of a last number without one. */
function defaultUnit(range: number): IntervalUnit {
  const { year, month, day, hour, minute } = fieldBits
  if (range === year) return 'year'
  if (range === month || range === (year | month)) return 'month'
  if (range === day) return 'day'
  if (range === hour || range === (day | hour)) return 'hour'
  if (range === minute || range === (hour | minute) || range === (day | hour | minute)) return 'minute'
  return 'second'
}

/** Each unit as a multiple of one of an interval's three fields. "quarter" is a unit of extract, but not of input. */
const sizes: Partial<Record<IntervalUnit, readonly [field: 'months' | 'days' | 'micros', size: number]>> = {
  microsecond: ['micros', 1],
  millisecond: ['micros', 1e3],
  second: ['micros', 1e6],
  minute: ['micros', 60e6],
  hour: ['micros', 3600e6],
  day: ['days', 1],
  week: ['days', 7],
  month: ['months', 1],
  year: ['months', 12],
  decade: ['months', 120],
  century: ['months', 1200],
  millennium: ['months', 12_000],
}

function int32(value: number): number {
  return (value | 0) === value ? value : refuse('interval')
}

class IntervalSum {
  months = 0
  days = 0
  micros: Micros = 0

  /** A fraction spills into the next smaller field, at 30 days to the month. Fractions of years round to months. */
  add(unit: IntervalUnit, whole: number, fraction: number): void {
    const [field, size] = sizes[unit] ?? refuse('format')
    if (field === 'micros') {
      this.#addMicros(whole, size)
      this.#addMicros(roundEven(fraction * size), 1)
      return
    }
    this[field] = int32(this[field] + whole * size)
    if (field === 'months' && size > 1) {
      this.months = int32(this.months + roundEven(fraction * (size / 12) * 12))
      return
    }
    const days = fraction * (field === 'months' ? 30 : size)
    this.days = int32(this.days + Math.trunc(days))
    this.#addMicros(roundEven((days - Math.trunc(days)) * 86_400e6), 1)
  }

  #addMicros(count: number, size: number): void {
    const amount = count * size
    if (Math.abs(amount) >= 2 ** 63) refuse('interval')
    const exact = Number.isSafeInteger(amount) ? amount : canonicalMicros(BigInt(count) * BigInt(size))
    const sum = addMicros(this.micros, exact)
    if (typeof sum === 'bigint' && BigInt.asIntN(64, sum) !== sum) refuse('interval')
    this.micros = sum
  }
}

/** A number or a clock time, with the words between it and the next one. */
interface Term {
  readonly text: string
  readonly isClock: boolean
  readonly words: string[]
}

/** The first term has no text. It holds the words before the first number. */
function termsOf(fields: readonly InputField[]): Term[] {
  const terms: Term[] = [{ text: '', isClock: false, words: [] }]
  for (const { kind, text } of fields)
    if (kind === 'string' || kind === 'special') terms.at(-1)!.words.push(text)
    else terms.push({ text, isClock: text.includes(':') && kind !== 'date', words: [] })
  return terms
}

const isFiller = (word: string): boolean => word === 'ago' || word === 'at' || word === 'on'

/** Returns the unit that a term's words name, if any. It must come first, except after a clock time or "1-2", which ignore it. */
function writtenUnit({ text, words, isClock }: Term): IntervalUnit | undefined {
  const at = words.findLastIndex((word) => !isFiller(word))
  if (at < 0) return undefined
  const ignoresUnit = isClock || /.-\d/.test(text)
  if (words.slice(0, at).some((word) => !ignoresUnit || word !== 'ago')) refuse('format')
  return intervalUnit(words[at]) ?? refuse('format')
}

function clockMicros(text: string, range: number): Micros {
  const { hour, minute, micros, short } = readTime(text)
  const minutesFirst = short && range === (fieldBits.minute | fieldBits.second)
  const total = minutesFirst ? hour * 60e6 + minute * 1e6 : hour * 3600e6 + minute * 60e6 + micros
  if (Number.isSafeInteger(total)) return total
  if (minutesFirst || !Number.isSafeInteger(hour)) refuse('field')
  const exact = BigInt(hour) * 3_600_000_000n + BigInt(minute * 60e6 + micros)
  return exact < 2n ** 63n ? exact : refuse('field')
}

interface Quantity {
  readonly unit: IntervalUnit
  readonly whole: number
  readonly fraction: number
}

/** Reads a number, or years and months as "1-2". */
function quantityOf(term: Term, implied: IntervalUnit, allNegative: boolean): Quantity {
  const unit = writtenUnit(term)
  const [, minus, digits, months, decimals = ''] =
    /^(?:(-)|\+)?(\d*)(?:-(\d+)|\.(\d*))?$/.exec(term.text) ?? refuse('format')
  if (unit === undefined && months === undefined && term.words.includes('ago')) refuse('format')
  if (digits.length > 18) refuse('interval')
  const signed = (size: number): number => (minus !== undefined || allNegative ? 0 - size : size)
  if (months === undefined)
    return { unit: unit ?? implied, whole: signed(Number(digits)), fraction: signed(Number(`0.${decimals}`)) }
  if (Number(months) >= 12) refuse('field')
  return { unit: 'month', whole: signed(Number(digits) * 12 + Number(months)), fraction: 0 }
}

/** No unit may appear twice. Seconds with a fraction, and clock times, stand for several. */
const secondUnits: readonly IntervalUnit[] = ['second', 'millisecond', 'microsecond']
const clockUnits: readonly IntervalUnit[] = ['hour', 'minute', ...secondUnits]

/** Sums the terms from the last to the first, because a number without a unit takes it from the term after it. */
function sumOf(fields: readonly InputField[], range: number, sqlStandard: boolean): Interval {
  const [opening, ...terms] = termsOf(fields)
  // In the SQL standard's style, a leading minus applies to every term unless another has a sign.
  const allNegative = sqlStandard && fields.every(({ text }, i) => (i === 0 ? text[0] === '-' : !/^[+-]/.test(text)))
  const sum = new IntervalSum()
  const used = new Set<IntervalUnit>()
  const use = (units: readonly IntervalUnit[]): void => {
    if (units.some((unit) => used.has(unit))) refuse('format')
    for (const unit of units) used.add(unit)
  }
  let implied = defaultUnit(range)
  for (const term of terms.toReversed()) {
    if (term.isClock) {
      writtenUnit(term)
      const micros = clockMicros(term.text.replace(/^[+-]/, ''), range)
      use(clockUnits)
      // As in PostgreSQL, this discards the fractions of days in later terms.
      sum.micros = allNegative || term.text[0] === '-' ? scaled(micros, -1) : micros
      implied = 'day'
    } else {
      const { unit, whole, fraction } = quantityOf(term, implied, allNegative)
      use(unit === 'second' && fraction !== 0 ? secondUnits : [unit])
      sum.add(unit, whole, fraction)
      implied = unit === 'hour' ? 'day' : unit
    }
  }
  if (terms.length === 0 || !opening.words.every(isFiller)) refuse('format')
  const sign = fields.some(({ text }) => text === 'ago') ? -1 : 1
  return intervalOf(sign * sum.months, sign * sum.days, sign < 0 ? scaled(sum.micros, -1) : sum.micros)
}

function scaled(micros: Micros, factor: number): Micros {
  return typeof micros === 'number' ? micros * factor + 0 : canonicalMicros(micros * BigInt(factor))
}

const isoUnits: Record<string, IntervalUnit> = { Y: 'year', M: 'month', W: 'week', D: 'day' }
const isoTimeUnits: Record<string, IntervalUnit> = { H: 'hour', M: 'minute', S: 'second' }

/** Years with what follows them, a time with what follows its hours: P0001-02-03T04:05:06, P0001, PT04:05. */
const isoAlternative = /^P(?:(-?\d+)(?:-(-?\d+)(?:-(-?\d+))?)?)?(?:T(-?\d+)(?::(-?\d+)(?::(-?\d+(?:\.\d*)?))?)?)?$/
/** The same without separators: P00010203T040506. */
const isoBasic = /^P(\d{4})(\d\d)(\d\d)(?:T(\d\d)(\d\d)(\d\d))?$/

/** P1Y2M3DT4H5M6S and the alternative forms; undefined when it is in none of them. */
function readIso(text: string): Interval | undefined {
  if (text.length < 2 || text[0] !== 'P') return undefined
  const sum = new IntervalSum()
  const alternative = isoBasic.exec(text) ?? isoAlternative.exec(text)
  if (alternative !== null) {
    const [, year, month, day, hour, minute, second] = alternative.map((part) => Number(part ?? 0))
    sum.add('year', year, 0)
    sum.add('month', month, 0)
    sum.add('day', day, 0)
    sum.add('hour', hour, 0)
    sum.add('minute', minute, 0)
    sum.add('second', Math.trunc(second), second - Math.trunc(second))
    return intervalOf(sum.months, sum.days, sum.micros)
  }
  let inTime = false
  let at = 1
  const part = /([+-]?)(\d*)(\.\d*)?([A-Z])/y
  while (at < text.length) {
    if (text[at] === 'T') {
      inTime = true
      at++
      continue
    }
    part.lastIndex = at
    const match = part.exec(text)
    if (match === null || (match[2] === '' && match[3] === undefined)) return undefined
    const unit = (inTime ? isoTimeUnits : isoUnits)[match[4]]
    if (unit === undefined) return undefined
    const sign = match[1] === '-' ? -1 : 1
    const fraction = match[3] === undefined || match[3] === '.' ? 0 : Number(`0${match[3]}`)
    sum.add(unit, sign * Number(match[2]), sign * fraction)
    at = part.lastIndex
  }
  return intervalOf(sum.months, sum.days, sum.micros)
}

/** `range` is the modifier's field bits (0x7fff: all). */
export function parseInterval(text: string, range: number, context: TypeContext): Interval {
  return reading(text, 'interval', () => {
    const fields = splitDateTime(text)
    const iso = /^\s*P/.test(text) ? readIso(text.trim()) : undefined
    if (iso !== undefined) return iso
    if (fields === undefined || fields.length === 0) return refuse('format')
    return sumOf(fields, range, context.intervalStyle === 'sql_standard')
  })
}
