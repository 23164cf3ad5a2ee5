/**
 * Reads the fields of a date and time out of a text by a template; what they add up to is to-timestamp.ts's business.
 *
 * Numbers take as many digits as the pattern has, or all there are when no digit follows in the template.
 * Not here: templates (datetime-template.ts), the text between fields (template-gaps.ts).
 */

import { DbError } from '../../../base/index.ts'
import { changingAbbreviation, monthNames, weekdayNames, zoneAbbreviation } from '../../types/datetime/abbreviations.ts'
import type { Zone } from '../../types/datetime/time-zone.ts'
import { type DatePattern, type PatternNode, romanMonths, type TemplateNode } from './datetime-template.ts'
import { matchGap, segmentsOf, skipBlanks } from './template-gaps.ts'

export function invalidFormat(message: string, detail?: string, hint?: string): DbError {
  return new DbError('invalid_datetime_format', message, { detail, hint })
}

export function outOfRange(text: string): DbError {
  return new DbError('datetime_field_overflow', `date/time field value out of range: "${text}"`)
}

/** Digits that a numeric pattern has. */
const widths: Partial<Record<DatePattern, number>> = {
  HH24: 2,
  HH12: 2,
  HH: 2,
  MI: 2,
  SS: 2,
  SSSS: 5,
  MS: 3,
  US: 6,
  YYYY: 4,
  YYY: 3,
  YY: 2,
  Y: 1,
  IYYY: 4,
  IYY: 3,
  IY: 2,
  I: 1,
  MM: 2,
  DDD: 3,
  IDDD: 3,
  DD: 2,
  D: 1,
  ID: 1,
  WW: 2,
  W: 1,
  IW: 2,
  CC: 2,
  J: 7,
  Q: 1,
  TZH: 2,
  TZM: 2,
}
const digitPatterns = new Set<string>([...Object.keys(widths), 'FF', 'Y,YYY'])

export type FieldName =
  | 'hour'
  | 'minute'
  | 'second'
  | 'daySeconds'
  | 'year'
  | 'month'
  | 'day'
  | 'dayOfYear'
  | 'isoDay'
  | 'weekday'
  | 'week'
  | 'monthWeek'
  | 'isoWeek'
  | 'century'
  | 'julian'
  | 'zoneHour'
  | 'zoneMinute'
  | 'micros'

const calendarFields: Partial<Record<DatePattern, FieldName>> = {
  MM: 'month',
  DDD: 'dayOfYear',
  IDDD: 'isoDay',
  DD: 'day',
  D: 'weekday',
  ID: 'weekday',
  W: 'monthWeek',
  WW: 'week',
  IW: 'isoWeek',
  CC: 'century',
  J: 'julian',
}

export class TemplateReader {
  readonly #text: string
  readonly #nodes: readonly TemplateNode[]
  #at = 0
  /** Whether the gap before the current field ended in a minus that the template has no literal for. */
  #spareMinus = false
  readonly fields: Partial<Record<FieldName, number>> = {}
  yearDigits = 4
  iso = false
  gregorian = false
  afternoon: boolean | undefined
  bc = false
  twelveHours = false
  offset: number | undefined
  /** Set if the offset depends on the date. */
  zone: Zone | undefined
  zoneSign = 1

  constructor(text: string, nodes: readonly TemplateNode[]) {
    this.#text = text
    this.#nodes = nodes
  }

  read(): this {
    const text = this.#text
    let exact = false
    for (const { gap, pattern, index } of segmentsOf(this.#nodes)) {
      let count = 0
      if (exact) for (const literal of gap) this.#at += literal.text.length
      else if (index > 0) ({ end: this.#at, count } = matchGap(gap, text, this.#at))
      if (pattern === undefined || this.#at >= text.length) break
      if (pattern.pattern === 'FX') {
        exact = true
        continue
      }
      const gapEnd = this.#at
      if (!exact) this.#at = skipBlanks(text, gapEnd)
      this.#spareMinus = this.#at === gapEnd && count > gap.length && text[gapEnd - 1] === '-'
      this.#field(pattern, index)
      if (pattern.ordinal !== '') this.#at += 2
    }
    return this
  }

  /** Reads as the SQL standard does: each literal must match, and the text and the template must end together. */
  readStandard(): this {
    for (const node of this.#nodes)
      if (node.kind === 'literal' && !node.quoted && !/^[-./,':; ]+$/.test(node.text))
        throw invalidFormat(`invalid datetime format separator: "${node.text}"`)
    for (const [index, node] of this.#nodes.entries()) {
      if (this.rest === '') throw invalidFormat('input string is too short for datetime format')
      if (node.kind === 'literal') {
        if (!this.rest.startsWith(node.text))
          throw invalidFormat(`unmatched format ${node.quoted ? 'character' : 'separator'} "${node.text}"`)
        this.#at += node.text.length
      } else if (node.pattern !== 'FX') {
        this.#field(node, index)
        if (node.ordinal !== '') this.#at += 2
      }
    }
    if (this.rest.trim() !== '') throw invalidFormat('trailing characters remain in input string after datetime format')
    return this
  }

  /** Whether text is left that no pattern read. */
  get rest(): string {
    return this.#text.slice(this.#at)
  }

  #field(node: PatternNode, index: number): void {
    switch (node.pattern) {
      case 'HH':
      case 'HH12':
        this.twelveHours = true
        return this.#set('hour', this.#number(node, index), node)
      case 'HH24':
        return this.#set('hour', this.#number(node, index), node)
      case 'MI':
        return this.#set('minute', this.#number(node, index), node)
      case 'SS':
        return this.#set('second', this.#number(node, index), node)
      case 'SSSS':
        return this.#set('daySeconds', this.#number(node, index), node)
      case 'MS':
      case 'US':
      case 'FF':
        return this.#fraction(node, index)
      case 'AM':
      case 'A.M.':
        this.afternoon = this.#word(node.pattern === 'AM' ? ['AM', 'PM'] : ['A.M.', 'P.M.'], node) === 1
        this.twelveHours = true
        return
      case 'BC':
      case 'B.C.':
        this.bc = this.#word(node.pattern === 'BC' ? ['AD', 'BC'] : ['A.D.', 'B.C.'], node) === 1
        return
      case 'MONTH':
      case 'MON':
        this.gregorian = true
        return this.#set('month', this.#name(monthNames, node) + 1, node)
      case 'RM':
        this.gregorian = true
        return this.#set('month', this.#roman(node) + 1, node)
      case 'DAY':
      case 'DY':
        return this.#set('weekday', this.#name(weekdayNames, node), node)
      case 'TZ':
        return this.#zone(node)
      case 'TZH':
        return this.#zoneHour(node, index)
      case 'OF':
        throw new DbError('feature_not_supported', 'formatting field "OF" is only supported in to_char')
      default:
        this.#calendar(node, index)
    }
  }

  #calendar(node: PatternNode, index: number): void {
    const { pattern } = node
    if (pattern === 'TZM') return this.#set('zoneMinute', this.#number(node, index), node)
    if (pattern === 'Q') {
      this.#number(node, index)
      return
    }
    if (pattern === 'Y,YYY') return this.#commaYear(node)
    if (pattern === 'I' || pattern.endsWith('Y')) return this.#year(node, index)
    const value = this.#number(node, index)
    if (pattern === 'IDDD' || pattern === 'ID' || pattern === 'IW') this.iso = true
    else if (pattern === 'MM' || pattern === 'DD' || pattern === 'DDD' || pattern === 'WW' || pattern === 'D')
      this.gregorian = true
    if (pattern === 'D') return this.#set('weekday', value - 1, node)
    if (pattern === 'ID') return this.#set('weekday', value % 7, node)
    this.#set(calendarFields[pattern]!, value, node)
  }

  #year(node: PatternNode, index: number): void {
    const start = this.#at
    let year = this.#number(node, index)
    const digits = this.#at - start
    const width = widths[node.pattern]!
    if (width < 4 && digits < 4) year = fullYear(year)
    if (node.pattern.startsWith('I')) this.iso = true
    else this.gregorian = true
    this.yearDigits = width
    this.#set('year', year, node)
  }

  #commaYear(node: PatternNode): void {
    const match = /^(\d+),(\d{3})/.exec(this.rest)
    if (match === null) throw invalidFormat('invalid input string for "Y,YYY"')
    this.#at += match[0].length
    this.gregorian = true
    this.#set('year', Number(match[1]) * 1000 + Number(match[2]), node)
  }

  #set(name: FieldName, value: number, node: PatternNode): void {
    const before = this.fields[name]
    if (before !== undefined && before !== value) {
      const detail = 'This value contradicts a previous setting for the same field type.'
      throw invalidFormat(`conflicting values for "${node.written}" field in formatting string`, detail)
    }
    this.fields[name] = value
  }

  /** Whether the node after `index` does not begin with digits, so that a number may be as long as it is. */
  #open(index: number): boolean {
    const next = this.#nodes[index + 1]
    if (next === undefined) return true
    if (next.kind === 'literal') return !(next.text >= '0' && next.text <= '9')
    return next.pattern === 'TZH' || !digitPatterns.has(next.pattern)
  }

  #number(node: PatternNode, index: number): number {
    const width = widths[node.pattern]!
    const start = this.#at
    const open = node.fill || this.#open(index) || node.ordinal !== ''
    const text = this.#text
    const limit = open ? text.length : Math.min(start + width, text.length)
    const signAt = skipBlanks(text, start)
    const first = text[signAt] === '-' || text[signAt] === '+' ? signAt + 1 : signAt
    let end = first
    let size = 0
    for (; end < limit && text.charCodeAt(end) >= 0x30 && text.charCodeAt(end) <= 0x39; end++)
      size = size * 10 + (text.charCodeAt(end) - 0x30)
    if (end === first) {
      const piece = this.rest.slice(0, width)
      const detail = piece.length < width && !open ? undefined : 'Value must be an integer.'
      if (piece.length < width && !open) {
        throw invalidFormat(
          `source string too short for "${node.written}" formatting field`,
          `Field requires ${width} characters, but only ${piece.length} remain.`,
          'If your source string is not fixed-width, try using the "FM" modifier.',
        )
      }
      throw invalidFormat(`invalid value "${piece}" for "${node.written}"`, detail)
    }
    const length = end - start
    if (!open && length < width && limit - start >= width) {
      throw invalidFormat(
        `invalid value "${text.slice(start, limit)}" for "${node.written}"`,
        `Field requires ${width} characters, but only ${length} could be parsed.`,
        'If your source string is not fixed-width, try using the "FM" modifier.',
      )
    }
    this.#at = start + length
    const value = text[signAt] === '-' ? -size : size
    if (Math.abs(value) > 0x7fffffff) {
      throw new DbError('datetime_field_overflow', `value for "${node.written}" in source string is out of range`, {
        detail: 'Value must be in the range -2147483648 to 2147483647.',
      })
    }
    return value
  }

  #fraction(node: PatternNode, index: number): void {
    const width = node.pattern === 'FF' ? node.digits : widths[node.pattern]!
    // FF4 reads up to six digits, and rounds them.
    const match = /^\d+/.exec(this.rest.slice(0, node.pattern === 'FF' ? 6 : width))
    if (match === null)
      throw invalidFormat(
        `invalid value "${this.rest.slice(0, width)}" for "${node.written}"`,
        'Value must be an integer.',
      )
    this.#at += match[0].length
    // Further digits must not be taken for the next field.
    if (this.#open(index) && /^\d/.test(this.rest)) throw outOfRange(this.#text)
    const unit = 10 ** (6 - width)
    const before = this.fields.micros ?? 0
    this.fields.micros = before + Math.round(Number(match[0].padEnd(6, '0')) / unit) * unit
  }

  #word(words: readonly string[], node: PatternNode): number {
    const text = this.rest.toUpperCase()
    const found = words.findIndex((word) => text.startsWith(word))
    if (found < 0) this.#notAllowed(node)
    this.#at += words[found].length
    return found
  }

  #notAllowed(node: PatternNode): never {
    const word = /^[^\s]*/.exec(this.rest)![0]
    throw invalidFormat(
      `invalid value "${word}" for "${node.written}"`,
      'The given value did not match any of the allowed values for this field.',
    )
  }

  #name(names: readonly string[], node: PatternNode): number {
    const short = node.pattern === 'MON' || node.pattern === 'DY'
    const found = names.findIndex((full) => {
      const wanted = short ? full.slice(0, 3) : full
      return this.rest.slice(0, wanted.length).toLowerCase() === wanted.toLowerCase()
    })
    if (found < 0) this.#notAllowed(node)
    this.#at += short ? 3 : names[found].length
    return found
  }

  #roman(node: PatternNode): number {
    const word = /^[IVX]+/i.exec(this.rest)?.[0].toUpperCase()
    const found = word === undefined ? -1 : romanMonths.indexOf(word)
    if (found < 0) this.#notAllowed(node)
    this.#at += word!.length
    return found
  }

  #zone(node: PatternNode): void {
    const sign = /^[+-]\d/.test(this.rest)
    if (sign) {
      const match = /^([+-])(\d{1,2})(?::?(\d{2}))?/.exec(this.rest)!
      this.#at += match[0].length
      this.offset = (match[1] === '-' ? -1 : 1) * (Number(match[2]) * 3600 + Number(match[3] ?? 0) * 60)
      return
    }
    const word = /^[A-Za-z]+/.exec(this.rest)?.[0]
    const seconds = word === undefined ? undefined : zoneAbbreviation(word)
    if (seconds === undefined) {
      throw invalidFormat(
        `invalid value "${this.rest}" for "${node.written}"`,
        'Time zone abbreviation is not recognized.',
      )
    }
    this.#at += word!.length
    this.offset = seconds
    this.zone = changingAbbreviation(word!)
  }

  #zoneHour(node: PatternNode, index: number): void {
    const c = this.#text[this.#at]
    if (c === '+' || c === '-' || c === ' ') {
      this.zoneSign = c === '-' ? -1 : 1
      this.#at++
    } else if (this.#spareMinus) {
      this.zoneSign = -1
    }
    this.#set('zoneHour', this.#number(node, index), node)
  }
}

/** Two and three digits mean a year near 2020. */
function fullYear(year: number): number {
  if (year < 70) return year + 2000
  if (year < 100) return year + 1900
  if (year < 520) return year + 2000
  return year < 1000 ? year + 1000 : year
}
