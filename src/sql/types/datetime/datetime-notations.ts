/**
 * The notations of date and time input, as a table: ISO 8601, run-together digits, month names, Julian days, ordinal
 * dates, special values, and zones by name, abbreviation or offset.
 *
 * A token is read by the first notation that matches its spelling and that the earlier tokens allow. The notations
 * fill a `Draft`, and `parseDateTime` validates the draft. They follow Appendix B of the PostgreSQL manual.
 *
 * Not here: tokens (datetime-input.ts), the order of year, month and day (date-layouts.ts), the instant that the
 * result means (datetime-types.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { TypeContext } from '../type.ts'
import { changingAbbreviation, type DateWord, dateWord } from './abbreviations.ts'
import { type Civil, civilOf, dayMicros, daysInMonth, daysOf, isLeap, julianEpoch } from './calendar.ts'
import { type DatePart, WrittenDate } from './date-layouts.ts'
import { type FieldKind, readOffset, readTime, refuse, splitDateTime } from './datetime-input.ts'
import { findZone, type Zone } from './time-zone.ts'

export type SpecialValue = 'now' | 'today' | 'tomorrow' | 'yesterday' | 'epoch' | 'infinity' | '-infinity' | 'allballs'

/** The meaning of one input text. */
export interface ParsedDateTime {
  readonly special: SpecialValue | undefined
  /** Days since 2000-01-01. Undefined for a time without a date and for a special date. */
  readonly day: number | undefined
  /** Microseconds since midnight, up to 24:00:00. */
  readonly time: number
  /** Seconds east of UTC, or a zone that was given by name. */
  readonly zone: number | Zone | undefined
}

type Clock = Pick<ReturnType<typeof readTime>, 'hour' | 'minute' | 'micros'>

/** The components read so far. */
interface Draft {
  readonly timeOnly: boolean
  readonly date: WrittenDate
  julianDay?: number
  special?: SpecialValue
  clock?: Clock
  zone?: number | Zone
  /** 0 for AM, 12 for PM. */
  meridian?: number
  bc?: boolean
  /** Set from a "J" until its day number. */
  afterJ?: boolean
  /** Set from a "T" until its time. */
  afterT?: boolean
}

interface Notation {
  readonly spelling?: RegExp
  readonly when?: (draft: Draft) => boolean | undefined
  readonly read: (draft: Draft, text: string) => void
}

const midnight: Clock = { hour: 0, minute: 0, micros: 0 }
const lastDay = 2145031948

/** Whether a Julian day or a special value stands for the whole date. */
const hasImpliedDate = (d: Draft): boolean => d.julianDay !== undefined || (d.special ?? 'allballs') !== 'allballs'
const hasDate = (d: Draft): boolean => d.date.isComplete || hasImpliedDate(d)
const lacksDate = (d: Draft): boolean => d.date.isEmpty && !hasImpliedDate(d)
const isBareTime = (d: Draft): boolean => d.timeOnly && lacksDate(d)
/** The year may come last, as in 'Jul 11 10:51 Europe/Rome 2001'. */
const hasMonthAndDay = (d: Draft): boolean =>
  hasDate(d) || (d.date.get('month') !== undefined && d.date.get('day') !== undefined)

const notations: Record<FieldKind, readonly Notation[]> = {
  number: [
    // J2451187, J2451187.5
    { when: (d) => d.afterJ, read: julianDay },
    // 040506, 0405, 040506.789
    { when: (d) => d.afterT || hasDate(d) || (isBareTime(d) && d.clock === undefined), read: compactTime },
    // 1999.008
    { spelling: /^\d+\./, read: ordinalDate },
    { spelling: /^\./, read: delimitedDate },
    // 19990108, 990108
    { spelling: /^\d{6}/, when: lacksDate, read: (d, text) => d.date.setCompact(text) },
    { spelling: /^\d{1,5}$/, read: addDatePart },
  ],
  date: [
    // J2451187-08
    { spelling: /^\d+-\d+$/, when: (d) => d.afterJ, read: withOffset(julianDay) },
    // America/New_York, UTC+3
    {
      spelling: /^\D/,
      when: (d) => hasMonthAndDay(d) || (isBareTime(d) && d.clock !== undefined),
      read: namedZone,
    },
    // 040506-08
    { spelling: /^\d+-/, when: (d) => hasDate(d) || (hasMonthAndDay(d) && d.afterT), read: withOffset(compactTime) },
    { spelling: /^\d{1,5}-/, when: hasMonthAndDay, read: withOffset(compactTime) },
    { spelling: /^\d{4}(?:\d\d)?-\d+$/, when: isBareTime, read: withOffset(compactTime) },
    // 1999-01-08, 1/8/1999, 08-Jan-99
    { when: (d) => !hasMonthAndDay(d), read: delimitedDate },
  ],
  // 04:05:06.789
  time: [{ when: (d) => d.clock === undefined, read: (d, text) => setClock(d, readTime(text)) }],
  // -08:00
  zone: [
    {
      when: (d) => !d.afterJ && (d.timeOnly || d.clock !== undefined || !lacksDate(d)),
      read: (d, text) => setZone(d, readOffset(text)),
    },
  ],
  string: [{ read: word }],
  special: [{ read: word }],
}

function expectSyntax(valid: boolean): asserts valid {
  if (!valid) refuse('format')
}

function microsOfClock({ hour, minute, micros }: Clock): number {
  return hour * 3600e6 + minute * 60e6 + micros
}

function setClock(draft: Draft, clock: Clock): void {
  if (microsOfClock(clock) > dayMicros) refuse('field')
  draft.clock = clock
  draft.afterT = false
}

function setZone(draft: Draft, zone: number | Zone): void {
  expectSyntax(draft.zone === undefined)
  draft.zone = zone
}

function addDatePart(draft: Draft, part: DatePart): void {
  expectSyntax(!hasImpliedDate(draft) && draft.date.add(part))
}

/** Extends a notation by a negative offset, which the tokenizer leaves attached to the digits. */
function withOffset(read: Notation['read']): Notation['read'] {
  return (draft, text) => {
    const at = text.indexOf('-')
    setZone(draft, readOffset(text.slice(at)))
    read(draft, text.slice(0, at))
  }
}

function namedZone(draft: Draft, text: string): void {
  expectSyntax(draft.zone === undefined)
  draft.zone = findZone(text)
  if (draft.zone === undefined) throw new DbError('invalid_parameter_value', `time zone "${text}" not recognized`)
}

function julianDay(draft: Draft, text: string): void {
  const [whole, fraction] = text.split('.')
  draft.julianDay = Number(whole)
  draft.afterJ = false
  if (fraction === undefined) return
  const micros = Math.round(Number(`0.${fraction}`) * dayMicros)
  setClock(draft, { hour: Math.floor(micros / 3600e6), minute: 0, micros: micros % 3600e6 })
}

function compactTime(draft: Draft, text: string): void {
  const match = /^(\d\d)(\d\d)(\d\d)?(\.\d*)?$/.exec(text)
  expectSyntax(match !== null && draft.clock === undefined)
  const [, hour, minute, second = '00', fraction = ''] = match
  setClock(draft, readTime(`${hour}:${minute}:${second}${fraction}`))
}

function ordinalDate(draft: Draft, text: string): void {
  for (const part of text.split('.')) addDatePart(draft, part)
  expectSyntax(draft.date.get('dayOfYear') !== undefined)
}

/** The position of a month name between delimiters does not matter, so it is added before the numbers. */
function delimitedDate(draft: Draft, text: string): void {
  expectSyntax(draft.clock === undefined)
  for (const name of text.match(/[a-z]+/g) ?? []) {
    const found = dateWord(name)
    if (found?.kind === 'ignored') continue
    expectSyntax(found?.kind === 'month' && draft.date.get('month') === undefined)
    addDatePart(draft, { month: found.value })
  }
  for (const digits of text.match(/\d+/g) ?? []) addDatePart(draft, digits)
  expectSyntax(draft.date.isComplete)
}

/** A special value that names a day and may be followed by a time. */
function specialDay(special: SpecialValue): (draft: Draft) => void {
  return (draft) => {
    expectSyntax(draft.special === undefined && lacksDate(draft))
    draft.special = special
  }
}

/** A special value that includes the time, and possibly the zone. */
function specialInstant(special: SpecialValue, zone?: number): (draft: Draft) => void {
  return (draft) => {
    specialDay(special)(draft)
    expectSyntax(draft.clock === undefined)
    draft.clock = midnight
    draft.zone = zone ?? draft.zone
  }
}

const keywords: Record<DateWord['kind'], ((draft: Draft, value: number) => void) | undefined> = {
  weekday: undefined,
  ignored: undefined,
  month: (d, month) => addDatePart(d, { month }),
  zone: setZone,
  dst: (d) => {
    expectSyntax(typeof d.zone === 'number')
    d.zone += 3600
  },
  meridian: (d, hours) => {
    d.meridian = hours
  },
  era: (d, sign) => {
    d.bc = sign < 0
  },
  julian: (d) => {
    d.afterJ = true
  },
  'iso-time': (d) => {
    expectSyntax(hasDate(d) || lacksDate(d))
    d.afterT = true
  },
  today: specialDay('today'),
  tomorrow: specialDay('tomorrow'),
  yesterday: specialDay('yesterday'),
  now: specialInstant('now'),
  epoch: specialInstant('epoch'),
  infinity: specialInstant('infinity'),
  '-infinity': specialInstant('-infinity'),
  allballs: specialInstant('allballs', 0),
}

function word(draft: Draft, text: string): void {
  const found = dateWord(text)
  if (found === undefined) setZone(draft, findZone(text) ?? refuse('format'))
  else if (found.kind === 'zone') setZone(draft, changingAbbreviation(text) ?? found.value)
  else keywords[found.kind]?.(draft, 'value' in found ? found.value : 0)
}

function timeOfDraft({ clock = midnight, meridian }: Draft): number {
  if (meridian === undefined) return microsOfClock(clock)
  if (clock.hour > 12) refuse('field')
  return microsOfClock({ ...clock, hour: (clock.hour % 12) + meridian })
}

/** Returns the astronomical year. Years of one or two digits fall in 1970 to 2069, unless they are BC. */
function yearOf(digits: string, bc: boolean | undefined): number {
  const year = Number(digits)
  if (digits.length <= 2 && !bc) return 1970 + ((year + 30) % 100)
  if (year === 0) refuse('field')
  return bc ? 1 - year : year
}

function civilOfDraft({ date, julianDay: julian, bc }: Draft): Civil {
  if (julian !== undefined) return julian - julianEpoch > lastDay ? refuse('field') : civilOf(julian - julianEpoch)
  expectSyntax(date.isComplete)
  const year = yearOf(date.get('year')!, bc)
  const ordinal = date.get('dayOfYear')
  if (ordinal !== undefined) {
    if (ordinal === '366' && !isLeap(year)) refuse('field')
    return { year, month: 1, day: Number(ordinal) }
  }
  const month = Number(date.get('month'))
  const day = Number(date.get('day'))
  if (month < 1 || month > 12 || day < 1 || day > 31) refuse('order')
  return day > daysInMonth(year, month) ? refuse('field') : { year, month, day }
}

/**
 * Parses a date, a time or both. Call it inside `reading`, which turns refusals into errors.
 *
 * @param timeOnly the time is required, the date is optional, and a leading number is a time
 */
export function parseDateTime(input: string, order: TypeContext['dateOrder'], timeOnly = false): ParsedDateTime {
  const draft: Draft = { timeOnly, date: new WrittenDate(order) }
  for (const { kind, text } of splitDateTime(input) ?? refuse('format')) {
    const notation = notations[kind].find((n) => (n.spelling?.test(text) ?? true) && (!n.when || n.when(draft)))
    expectSyntax(notation !== undefined)
    notation.read(draft, text)
  }
  expectSyntax(!draft.afterJ)
  const { special, zone } = draft
  const time = timeOfDraft(draft)
  if (special !== undefined && special !== 'allballs') return { special, day: undefined, time, zone }
  const civil = isBareTime(draft) ? undefined : civilOfDraft(draft)
  expectSyntax(!timeOnly || draft.clock !== undefined)
  return { special, day: civil && daysOf(civil.year, civil.month, civil.day), time, zone }
}
