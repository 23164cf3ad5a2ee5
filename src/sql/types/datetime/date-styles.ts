/**
 * How dates and timestamps are written, by SET DateStyle. Each style is an object that the session's context holds, so that
 * ISO, which nearly everybody has, is not asked about again for each value.
 *
 *                     date         timestamptz
 *   ISO               1999-02-03   1999-02-03 04:05:06+01
 *   SQL, MDY          02/03/1999   02/03/1999 04:05:06 CET
 *   German            03.02.1999   03.02.1999 04:05:06 CET
 *   Postgres, DMY     03-02-1999   Wed 03 Feb 04:05:06 1999 CET
 *
 * Not here: reading, where only the order counts (datetime-input.ts); the setting (session/settings/settings.ts).
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import { type Civil, civilOf, dayOf, type Micros, timeOf } from './calendar.ts'
import {
  formatDate,
  formatTime,
  formatTimestamp,
  formatTimestampTz,
  localTime,
  writeDate,
  writeTimestamp,
} from './datetime-output.ts'
import { unixSecondsOf, type Zone } from './time-zone.ts'

export interface DateStyle {
  date(days: number): string
  /** @param zone undefined: of a timestamp without one */
  timestamp(value: Micros, zone: Zone | undefined): string
  writeDate(days: number, out: ByteWriter): void
  writeTimestamp(value: Micros, zone: Zone | undefined, out: ByteWriter): void
}

export const isoStyle: DateStyle = {
  date: formatDate,
  timestamp: (value, zone) => (zone === undefined ? formatTimestamp(value) : formatTimestampTz(value, zone)),
  writeDate,
  writeTimestamp,
}

const weekdays = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat']
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

const two = (n: number) => String(n).padStart(2, '0')
const yearOf = ({ year }: Civil) => String(year > 0 ? year : 1 - year).padStart(4, '0')

/** 1 January 2000, day 0, was a Saturday. */
const weekdayOf = (days: number) => weekdays[(((days + 6) % 7) + 7) % 7]

class OtherStyle implements DateStyle {
  readonly #separator: string
  readonly #dayFirst: boolean
  /** Timestamps begin with the weekday and end with the year. */
  readonly #wordy: boolean

  constructor(separator: string, dayFirst: boolean, wordy: boolean) {
    this.#separator = separator
    this.#dayFirst = dayFirst
    this.#wordy = wordy
  }

  #day(civil: Civil): string {
    const parts = this.#dayFirst ? [civil.day, civil.month] : [civil.month, civil.day]
    return [...parts.map(two), yearOf(civil)].join(this.#separator)
  }

  date(days: number): string {
    if (!Number.isFinite(days)) return formatDate(days)
    const civil = civilOf(days, { year: 0, month: 0, day: 0 })
    return `${this.#day(civil)}${civil.year > 0 ? '' : ' BC'}`
  }

  timestamp(value: Micros, zone: Zone | undefined): string {
    if (value === Number.POSITIVE_INFINITY || value === Number.NEGATIVE_INFINITY) return formatTimestamp(value)
    const local = zone === undefined ? value : localTime(value, zone).local
    const day = dayOf(local)
    const time = formatTime(timeOf(local, day))
    const civil = civilOf(day, { year: 0, month: 0, day: 0 })
    const month = months[civil.month - 1]
    const text = this.#wordy
      ? `${weekdayOf(day)} ${this.#dayFirst ? `${two(civil.day)} ${month}` : `${month} ${two(civil.day)}`} ${time} ${yearOf(civil)}`
      : `${this.#day(civil)} ${time}`
    const named = zone === undefined ? text : `${text} ${zone.abbreviation(unixSecondsOf(value))}`
    return civil.year > 0 ? named : `${named} BC`
  }

  writeDate(days: number, out: ByteWriter): void {
    out.utf8(this.date(days))
  }

  writeTimestamp(value: Micros, zone: Zone | undefined, out: ByteWriter): void {
    out.utf8(this.timestamp(value, zone))
  }
}

/** @param setting as SHOW DateStyle has it: "SQL, DMY" */
export function dateStyleOf(setting: string): DateStyle {
  const [style, order] = setting.split(', ')
  switch (style) {
    case 'SQL':
      return new OtherStyle('/', order === 'DMY', false)
    case 'German':
      return new OtherStyle('.', true, false)
    case 'Postgres':
      return new OtherStyle('-', order === 'DMY', true)
    default:
      return isoStyle
  }
}
