/** Timestamps as RFC 3339 text with microseconds. */
import { DbError, type Timestamp } from '../base/index.ts'
import { dateOfMillis } from '../io/node/date.ts'

const pattern = /^(\d{4})-(\d\d)-(\d\d)[T ](\d\d):([0-5]\d):([0-5]\d)(?:\.(\d{1,6}))? ?(?:Z|([+-])(\d\d):?(\d\d)?)$/i

export function formatTime(at: Timestamp): string {
  const millis = dateOfMillis(Math.floor(at / 1000)).toISOString()
  return `${millis.slice(0, -1)}${String(at % 1000).padStart(3, '0')}Z`
}

/** Also accepts PostgreSQL's ISO output. A time without an offset is rejected as ambiguous. */
export function parseTime(text: string): Timestamp {
  const parts = pattern.exec(text.trim())
  if (parts !== null) {
    const [year, month, day, hour, minute, second] = parts.slice(1, 7).map(Number)
    const date = dateOfMillis(0)
    date.setUTCFullYear(year, month - 1, day)
    const offset = (parts[8] === '-' ? -1 : 1) * (Number(parts[9] ?? 0) * 60 + Number(parts[10] ?? 0))
    const seconds = date.getTime() / 1000 + (hour * 60 + minute - offset) * 60 + second
    const at = seconds * 1e6 + Number((parts[7] ?? '').padEnd(6, '0'))
    if (date.getUTCMonth() === month - 1 && hour < 24 && at > 0 && Number.isSafeInteger(at)) return at
  }
  throw new DbError('invalid_datetime_format', `invalid timestamp "${text}"`, {
    hint: 'Write a time with its offset, such as 2026-03-01T14:30:00Z or 2026-03-01 15:30:00.25+01.',
  })
}
