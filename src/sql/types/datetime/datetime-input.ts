/**
 * The tokenizer for date, time and interval input, the readers of clock times and offsets, and the input errors.
 *
 * Not here: the meaning of the tokens (datetime-notations.ts, interval-input.ts), to_date (functions).
 */
import { DbError } from '../../../base/index.ts'
import { isCoreWord } from './abbreviations.ts'
import { roundEven } from './calendar.ts'

export type FieldKind = 'number' | 'date' | 'time' | 'zone' | 'string' | 'special'
export interface InputField {
  readonly kind: FieldKind
  readonly text: string
}

/** The lexical grammar. The first rule that matches applies; one without a kind is skipped. */
const lexicon: readonly (readonly [RegExp, FieldKind | undefined])[] = [
  [/\d+:[\d:.]*/y, 'time'],
  [/\d+(?:-\d+-[\d-]*|\/\d+\/[\d/]*|\.\d+\.[\d.]*|[-/]\d+)/y, 'date'],
  [/\d+\.\d+/y, 'number'],
  [/\d+(?:-[a-z\d-]*|\/[a-z\d/]*|\.[a-z\d.]*)/y, 'date'],
  [/\d+|\.\d*/y, 'number'],
  [/\s+|[!-*,/:-@[-`{-~]/y, undefined],
  [/[a-z\u0080-\uffff]+/y, 'string'],
  [/[+-]\s*\d[\d:.-]*/y, 'zone'],
  [/[+-]\s*(?=[a-z\u0080-\uffff])(?!\s)[a-z]*/y, 'special'],
]

/** The rest of a date or a zone name that begins with a word: jan-08-99, europe/rome, utc+3. */
const wordTail = /[-/.+\d][a-z\d+\-/_.:]*/y
/** Units end before a digit, as in 1h30m. */
const unitLetters = /^[ymdhs]$/

function matchAt(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at
  return pattern.exec(text)?.[0]
}

/** Returns the tail that belongs to a word, or ''. Keywords and units take none that begins with a digit or a plus. */
function tailOf(head: string, text: string, at: number): string {
  const tail = matchAt(wordTail, text, at) ?? ''
  return /^[+\d]/.test(tail) && (isCoreWord(head) || unitLetters.test(head)) ? '' : tail
}

/** Splits input into fields. Returns undefined if a character fits no rule. */
export function splitDateTime(input: string): InputField[] | undefined {
  const fields: InputField[] = []
  const lower = input.toLowerCase()
  scanning: for (let at = 0; at < lower.length;) {
    for (const [pattern, kind] of lexicon) {
      const text = matchAt(pattern, lower, at)
      if (text === undefined) continue
      const tail = kind === 'string' ? tailOf(text, lower, at + text.length) : ''
      at += text.length + tail.length
      if (tail !== '') fields.push({ kind: 'date', text: text + tail })
      else if (kind === 'zone' || kind === 'special') fields.push({ kind, text: text[0] + text.slice(1).trimStart() })
      else if (kind !== undefined) fields.push({ kind, text })
      continue scanning
    }
    return undefined
  }
  return fields
}

/** Why a field was refused; `fail` turns it into the error of PostgreSQL. */
export type Refusal = 'format' | 'field' | 'order' | 'displacement' | 'interval'

class Refused extends Error {
  readonly reason: Refusal
  constructor(reason: Refusal) {
    super(reason)
    this.reason = reason
  }
}

/** Gives up on the input being read. */
export function refuse(reason: Refusal): never {
  throw new Refused(reason)
}

/** The error that PostgreSQL reports for input `text` of a type. */
function inputError(reason: Refusal, text: string, typeName: string): DbError {
  switch (reason) {
    case 'field':
      return new DbError('datetime_field_overflow', `date/time field value out of range: "${text}"`)
    case 'order':
      return new DbError('datetime_field_overflow', `date/time field value out of range: "${text}"`, {
        hint: 'Perhaps you need a different "datestyle" setting.',
      })
    case 'interval':
      return new DbError('interval_field_overflow', `interval field value out of range: "${text}"`)
    case 'displacement':
      return new DbError('invalid_time_zone_displacement_value', `time zone displacement out of range: "${text}"`)
    default:
      return new DbError('invalid_datetime_format', `invalid input syntax for type ${typeName}: "${text}"`)
  }
}

/** Runs a reader, turning refusals into errors. */
export function reading<T>(text: string, typeName: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof Refused) {
      const reason = typeName === 'interval' && error.reason === 'field' ? 'interval' : error.reason
      throw inputError(reason, text, typeName)
    }
    throw error
  }
}

/** Microseconds of ".123456" (rounded to the nearest). */
function fractionMicros(text: string): number {
  if (text === '.') return 0
  return roundEven(Number(`0${text}`) * 1e6)
}

/** Reads [h]h:mm[:ss[.f]]; `loose` for intervals, where mm:ss.f is minutes and hours have no bound. */
export function readTime(text: string): { hour: number; minute: number; micros: number; short: boolean } {
  const match = /^(\d+):(\d*)(?::(\d+)?(\.\d*)?|(\.\d*))?$/.exec(text)
  if (match === null) return refuse('format')
  const [, first, second, third, fraction, shortFraction] = match
  if (shortFraction !== undefined) {
    // mm:ss.f
    checkSexagesimal(Number(first), Number(second))
    return {
      hour: 0,
      minute: Number(first),
      micros: Number(second) * 1e6 + fractionMicros(shortFraction),
      short: false,
    }
  }
  const seconds = Number(third ?? 0)
  checkSexagesimal(Number(second), seconds)
  const micros = seconds * 1e6 + (fraction === undefined ? 0 : fractionMicros(fraction))
  return { hour: Number(first), minute: Number(second), micros, short: third === undefined }
}

function checkSexagesimal(minute: number, second: number): void {
  if (minute > 59 || second > 60) refuse('field')
}

/** Seconds east of UTC of "+hh[:mm[:ss]]" or "+hhmm". */
export function readOffset(text: string): number {
  const match = /^([+-])(\d+)(?::(\d+)(?::(\d+))?)?$/.exec(text)
  if (match === null) return refuse('format')
  let hour = Number(match[2])
  let minute = Number(match[3] ?? 0)
  const second = Number(match[4] ?? 0)
  if (match[3] === undefined && match[2].length > 2) {
    minute = hour % 100
    hour = Math.floor(hour / 100)
  }
  if (hour > 15 || minute > 59 || second > 59) refuse('displacement')
  const total = hour * 3600 + minute * 60 + second
  return match[1] === '-' ? 0 - total : total
}
