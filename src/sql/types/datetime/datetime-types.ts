/**
 * date, time, timetz, timestamp, timestamptz and interval as types.
 *
 * Binary forms are PostgreSQL's: date 4 bytes of days, times and timestamps 8 bytes of microseconds, timetz adds 4 bytes
 * of seconds west of UTC, interval is microseconds (8), days (4), months (4); infinity is the end of the integer range.
 * Not here: the notations of input (datetime-notations.ts), arithmetic (functions/date*.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, expectLength, readI32, readI64, type TypeFacts, writeI64 } from '../base-type.ts'
import { keyInt32, keyInt64, keyMicros } from '../key-encoding.ts'
import type { Type, TypeContext } from '../type.ts'
import {
  addMicros,
  checkTimestamp,
  dayMicros,
  dayOf,
  daysInMonth,
  daysOf,
  isDate,
  isInfinite,
  isTimestamp,
  type Micros,
  microsOf,
  timeOf,
  timestampRange,
} from './calendar.ts'
import { reading, refuse } from './datetime-input.ts'
import { type ParsedDateTime, parseDateTime } from './datetime-notations.ts'
import { formatOffset, formatTime, localTime, writeTime } from './datetime-output.ts'
import { compareIntervals, Interval, intervalSpan } from './interval.ts'
import { fieldBits, parseInterval } from './interval-input.ts'
import { formatInterval } from './interval-output.ts'
import { AbbreviatedZone, unixSecondsOf, zoneOf } from './time-zone.ts'

/** Rounds microseconds to `precision` decimals of a second, halves away from zero; infinities pass. */
export function roundMicros(value: Micros, precision: number): Micros {
  if (precision >= 6 || precision < 0 || isInfinite(value)) return value
  const unit = 10 ** (6 - precision)
  if (typeof value === 'number') {
    const rest = Math.abs(value % unit)
    const down = Math.abs(value) - rest
    const size = rest * 2 >= unit ? down + unit : down
    return value < 0 ? 0 - size : size
  }
  const big = BigInt(unit)
  const half = value < 0n ? -big / 2n : big / 2n
  const rounded = ((value + half) / big) * big
  return addMicros(0, Number.isSafeInteger(Number(rounded)) ? Number(rounded) : rounded)
}

/** Seconds east of UTC for a local time, by what the text said or the session's zone. */
function offsetFor(parsed: ParsedDateTime, local: Micros, context: TypeContext): number {
  if (typeof parsed.zone === 'number') return parsed.zone
  return (parsed.zone ?? zoneOf(context.timeZone)).offsetOfLocal(unixSecondsOf(local))
}

/** Whether a time lacks the date that its zone needs to determine an offset. */
function needsDate({ zone, day }: ParsedDateTime): boolean {
  return typeof zone === 'object' && !zone.isFixed && !(zone instanceof AbbreviatedZone) && day === undefined
}

/** Today's day number and time in the session's zone, at the start of the transaction. */
function localNow(context: TypeContext): { day: number; time: number } {
  const { local } = localTime(nowOf(context), zoneOf(context.timeZone))
  const day = dayOf(local)
  return { day, time: timeOf(local, day) }
}

/** The local day and time that a text means, special words resolved; time of day may be 24:00. */
function resolveLocal(parsed: ParsedDateTime, context: TypeContext): { day: number; time: number } {
  switch (parsed.special) {
    case undefined:
      return { day: parsed.day!, time: parsed.time }
    case 'now':
      return localNow(context)
    case 'today':
      return { day: localNow(context).day, time: parsed.time }
    case 'tomorrow':
      return { day: localNow(context).day + 1, time: parsed.time }
    case 'yesterday':
      return { day: localNow(context).day - 1, time: parsed.time }
    case 'epoch':
      return { day: -10957, time: 0 }
    default:
      return refuse('format')
  }
}

export class DateType extends BaseType {
  constructor(facts: TypeFacts) {
    super(facts, 'date')
  }

  parse(text: string, _typmod: number, context: TypeContext): number {
    const quick = text.length === 10 ? quickDate(text) : Number.NaN
    if (!Number.isNaN(quick)) return quick
    return reading(text, 'date', () => {
      const parsed = parseDateTime(text, context.dateOrder)
      if (parsed.special === 'infinity') return Number.POSITIVE_INFINITY
      if (parsed.special === '-infinity') return Number.NEGATIVE_INFINITY
      const { day } = resolveLocal(parsed, context)
      if (!isDate(day)) throw new DbError('datetime_field_overflow', `date out of range: "${text}"`)
      return day
    })
  }

  format(value: number, context: TypeContext): string {
    return context.dates.date(value)
  }

  override writeText(value: number, out: ByteWriter, context: TypeContext): void {
    context.dates.writeDate(value, out)
  }

  encode(value: number, out: ByteWriter): void {
    out.u32(dayInteger(value))
  }

  decode(bytes: Uint8Array, start: number, end: number): number {
    expectLength(start, end, 4)
    const value = readI32(bytes, start)
    if (value === 0x7fffffff) return Number.POSITIVE_INFINITY
    if (value === -0x80000000) return Number.NEGATIVE_INFINITY
    if (!isDate(value)) throw new DbError('datetime_field_overflow', 'date out of range')
    return value
  }

  override compare(a: number, b: number): number {
    return a < b ? -1 : a > b ? 1 : 0
  }

  override encodeKey(value: number, out: ByteWriter): void {
    keyInt32(dayInteger(value), out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 4
  }
}

function dayInteger(value: number): number {
  return Number.isFinite(value) ? value : value > 0 ? 0x7fffffff : -0x80000000
}

/** Reads a leading YYYY-MM-DD with a plain year, or returns NaN. */
function quickDate(text: string): number {
  if (text.charCodeAt(4) !== 0x2d || text.charCodeAt(7) !== 0x2d) return Number.NaN
  const year = digits(text, 0, 4)
  const month = digits(text, 5, 7)
  const day = digits(text, 8, 10)
  if (!(year >= 1 && month >= 1 && month <= 12 && day >= 1)) return Number.NaN
  if (day > 28 && day > daysInMonth(year, month)) return Number.NaN
  return daysOf(year, month, day)
}

/** YYYY-MM-DD hh:mm:ss[.ffffff] of years whose microseconds are safe, or NaN. */
function quickTimestamp(text: string, length = text.length): number {
  if (length < 19 || length > 26 || text.charCodeAt(13) !== 0x3a || text.charCodeAt(16) !== 0x3a) return Number.NaN
  const between = text.charCodeAt(10)
  if (between !== 0x20 && between !== 0x54) return Number.NaN
  const day = quickDate(text)
  const hour = digits(text, 11, 13)
  const minute = digits(text, 14, 16)
  const second = digits(text, 17, 19)
  if (!(hour <= 23 && minute <= 59 && second <= 59 && day > -104000 && day < 104000)) return Number.NaN
  let micros = 0
  if (length > 19) {
    if (text.charCodeAt(19) !== 0x2e) return Number.NaN
    micros = digits(text, 20, length)
    for (let i = length; i < 26; i++) micros *= 10
  }
  return day * dayMicros + (hour * 3600 + minute * 60 + second) * 1e6 + micros
}

/** The same followed by Z, ±hh or ±hh:mm, as drivers send it, or NaN. */
function quickInstant(text: string): number {
  const { length } = text
  if (length < 20) return Number.NaN
  if (text[length - 1] === 'Z') return quickTimestamp(text, length - 1)
  const hasMinutes = text[length - 3] === ':'
  const at = length - (hasMinutes ? 6 : 3)
  const hours = digits(text, at + 1, at + 3)
  const minutes = hasMinutes ? digits(text, at + 4, length) : 0
  if ((text[at] !== '+' && text[at] !== '-') || !(hours <= 15 && minutes <= 59)) return Number.NaN
  return quickTimestamp(text, at) - (hours * 60 + minutes) * (text[at] === '-' ? -60e6 : 60e6)
}

function digits(text: string, start: number, end: number): number {
  let value = 0
  for (let i = start; i < end; i++) {
    const digit = text.charCodeAt(i) - 0x30
    if (digit < 0 || digit > 9) return Number.NaN
    value = value * 10 + digit
  }
  return value
}

/** timestamp and timestamptz: the latter reads and writes through the session's zone. */
export class TimestampType extends BaseType {
  readonly #zoned: boolean

  constructor(facts: TypeFacts, zoned: boolean) {
    super(facts, 'timestamp')
    this.#zoned = zoned
  }

  parse(text: string, typmod: number, context: TypeContext): Micros {
    const quick = quickTimestamp(text)
    if (!Number.isNaN(quick)) {
      const own = this.#zoned ? quick - zoneOf(context.timeZone).offsetOfLocal(unixSecondsOf(quick)) * 1e6 : quick
      return typmod < 0 ? own : roundMicros(own, typmod)
    }
    const instant = this.#zoned ? quickInstant(text) : Number.NaN
    if (!Number.isNaN(instant)) return typmod < 0 ? instant : roundMicros(instant, typmod)
    const title = this.#zoned ? 'timestamp with time zone' : 'timestamp'
    const value = reading(text, title, (): Micros => {
      const parsed = parseDateTime(text, context.dateOrder)
      if (parsed.special === 'infinity') return Number.POSITIVE_INFINITY
      if (parsed.special === '-infinity') return Number.NEGATIVE_INFINITY
      if (parsed.special === 'now' && this.#zoned) return nowOf(context)
      const { day, time } = resolveLocal(parsed, context)
      if (!isDate(day)) refuse('field')
      const local = microsOf(day, time)
      if (!this.#zoned) return local
      if (parsed.special === 'epoch') return local
      return addMicros(local, -offsetFor(parsed, local, context) * 1e6)
    })
    if (!isInfinite(value) && !isTimestamp(value)) {
      throw new DbError('datetime_field_overflow', `timestamp out of range: "${text}"`)
    }
    return typmod < 0 ? value : checkTimestamp(roundMicros(value, typmod))
  }

  format(value: Micros, context: TypeContext): string {
    return context.dates.timestamp(value, this.#zoned ? zoneOf(context.timeZone) : undefined)
  }

  override writeText(value: Micros, out: ByteWriter, context: TypeContext): void {
    context.dates.writeTimestamp(value, this.#zoned ? zoneOf(context.timeZone) : undefined, out)
  }

  encode(value: Micros, out: ByteWriter): void {
    writeMicros(value, out)
  }

  decode(bytes: Uint8Array, start: number, end: number): Micros {
    expectLength(start, end, 8)
    const value = readMicros(bytes, start)
    if (!isInfinite(value) && !isTimestamp(value)) throw timestampRange()
    return value
  }

  override coerce(value: Micros, typmod: number): Micros {
    return typmod < 0 ? value : checkTimestamp(roundMicros(value, typmod))
  }

  override compare(a: Micros, b: Micros): number {
    return a < b ? -1 : a > b ? 1 : 0
  }

  override encodeKey(value: Micros, out: ByteWriter): void {
    keyMicros(value, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 8
  }
}

/** 8 bytes; infinities are the ends of the range. */
function writeMicros(value: Micros, out: ByteWriter): void {
  if (value === Number.POSITIVE_INFINITY) out.bigint64(0x7fffffffffffffffn)
  else if (value === Number.NEGATIVE_INFINITY) out.bigint64(-0x8000000000000000n)
  else writeI64(value, out)
}

function readMicros(bytes: Uint8Array, start: number): Micros {
  const value = readI64(bytes, start)
  if (typeof value === 'number') return value
  if (value === 0x7fffffffffffffffn) return Number.POSITIVE_INFINITY
  if (value === -0x8000000000000000n) return Number.NEGATIVE_INFINITY
  return value
}

export class TimeType extends BaseType {
  constructor(facts: TypeFacts) {
    super(facts, 'i64')
  }

  parse(text: string, typmod: number, context: TypeContext): number {
    const value = reading(text, 'time', () => {
      const parsed = parseDateTime(text, context.dateOrder, true)
      if (parsed.special === undefined || parsed.special === 'allballs') {
        if (needsDate(parsed)) refuse('format')
        return parsed.time
      }
      return parsed.special === 'now' ? localNow(context).time : refuse('format')
    })
    return typmod < 0 ? value : (roundMicros(value, typmod) as number)
  }

  format(value: number): string {
    return formatTime(value)
  }

  override writeText(value: number, out: ByteWriter): void {
    writeTime(value, out)
  }

  encode(value: number, out: ByteWriter): void {
    out.i64(value)
  }

  decode(bytes: Uint8Array, start: number, end: number): number {
    expectLength(start, end, 8)
    const value = readI64(bytes, start)
    if (value < 0 || value > dayMicros) throw new DbError('datetime_field_overflow', 'time out of range')
    return value as number
  }

  override coerce(value: number, typmod: number): number {
    return typmod < 0 ? value : (roundMicros(value, typmod) as number)
  }

  override compare(a: number, b: number): number {
    return a - b
  }

  override encodeKey(value: number, out: ByteWriter): void {
    keyInt64(value, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 8
  }
}

/** A time of day in a zone: microseconds since local midnight, and seconds WEST of UTC. */
export class TimeTz {
  readonly micros: number
  readonly zone: number

  constructor(micros: number, zone: number) {
    this.micros = micros
    this.zone = zone
  }
}

export class TimeTzType extends BaseType {
  parse(text: string, typmod: number, context: TypeContext): TimeTz {
    const value = reading(text, 'time with time zone', () => {
      const parsed = parseDateTime(text, context.dateOrder, true)
      if (parsed.special === 'now') {
        const { offset } = localTime(nowOf(context), zoneOf(context.timeZone))
        return new TimeTz(localNow(context).time, 0 - offset)
      }
      if (parsed.special !== undefined && parsed.special !== 'allballs') refuse('format')
      if (needsDate(parsed)) refuse('format')
      const day = parsed.day ?? localNow(context).day
      return new TimeTz(parsed.time, 0 - offsetFor(parsed, microsOf(day, parsed.time), context))
    })
    return this.coerce(value, typmod)
  }

  format(value: TimeTz): string {
    return formatTime(value.micros) + formatOffset(0 - value.zone)
  }

  encode(value: TimeTz, out: ByteWriter): void {
    out.i64(value.micros)
    out.u32(value.zone)
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): TimeTz {
    expectLength(start, end, 12)
    const micros = readI64(bytes, start)
    const zone = readI32(bytes, start + 8)
    if (client && (micros < 0 || micros > dayMicros)) throw new DbError('datetime_field_overflow', 'time out of range')
    if (client && Math.abs(zone) >= 16 * 3600)
      throw new DbError('invalid_time_zone_displacement_value', 'time zone displacement out of range')
    return new TimeTz(micros as number, zone)
  }

  override coerce(value: TimeTz, typmod: number): TimeTz {
    return typmod < 0 ? value : new TimeTz(roundMicros(value.micros, typmod) as number, value.zone)
  }

  override compare(a: TimeTz, b: TimeTz): number {
    return a.micros + a.zone * 1e6 - (b.micros + b.zone * 1e6) || a.zone - b.zone
  }

  override key(value: TimeTz): string {
    return `${value.micros}/${value.zone}`
  }

  override encodeKey(value: TimeTz, out: ByteWriter): void {
    keyInt64(value.micros + value.zone * 1e6, out)
    keyInt32(value.zone, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 12
  }
}

export class IntervalType extends BaseType {
  parse(text: string, typmod: number, context: TypeContext): Interval {
    return this.coerce(parseInterval(text, typmod < 0 ? 0x7fff : (typmod >> 16) & 0x7fff, context), typmod)
  }

  format(value: Interval, context: TypeContext): string {
    return formatInterval(value, context.intervalStyle)
  }

  encode(value: Interval, out: ByteWriter): void {
    writeI64(value.micros, out)
    out.u32(value.days)
    out.u32(value.months)
  }

  decode(bytes: Uint8Array, start: number, end: number): Interval {
    expectLength(start, end, 16)
    return new Interval(readI32(bytes, start + 12), readI32(bytes, start + 8), readI64(bytes, start))
  }

  /** Drops fields below the modifier's last one, then rounds seconds to its precision. */
  override coerce(value: Interval, typmod: number): Interval {
    if (typmod < 0) return value
    const range = (typmod >> 16) & 0x7fff
    const precision = typmod & 0xffff
    const { year, month, day, hour, minute, second } = fieldBits
    let { months, days, micros } = value
    if (range !== 0x7fff && (range & second) === 0) {
      if ((range & minute) !== 0) micros = truncateMicros(micros, 60_000_000)
      else if ((range & hour) !== 0) micros = truncateMicros(micros, 3_600_000_000)
      else micros = 0
      if ((range & (day | hour | minute)) === 0) days = 0
      if ((range & (month | day | hour | minute)) === 0 && range === year) months = Math.trunc(months / 12) * 12
    }
    return new Interval(months, days, precision < 6 ? roundMicros(micros, precision) : micros)
  }

  override compare(a: Interval, b: Interval): number {
    return compareIntervals(a, b)
  }

  override key(value: Interval): number | bigint {
    return intervalSpan(value)
  }

  override encodeKey(value: Interval, out: ByteWriter): void {
    // The span needs up to 73 bits: whole days (sign flipped), then the rest of the day.
    const span = intervalSpan(value)
    const day = dayOf(span)
    keyInt64(day, out)
    keyInt64(timeOf(span, day), out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 16
  }
}

function truncateMicros(value: Micros, unit: number): Micros {
  if (typeof value === 'number') return value - (value % unit) + 0
  const big = BigInt(unit)
  return addMicros(0, (value / big) * big)
}

/** Whether the input may mean another value another time: as a date, or within an array, a range or a row. */
export function isRelativeTime({ category }: Type, text: string): boolean {
  return 'DARC'.includes(category) && /\b(now|today|tomorrow|yesterday)\b/i.test(text)
}

/** Parameters are read before their transaction begins. */
export function nowOf(context: TypeContext): number {
  context.noteClockRead?.()
  return context.transactionMicros || context.clockMicros()
}
