/**
 * Time zones as POSIX specifies them in TZ: "EST5EDT4,M3.2.0,M11.1.0" is a name and how far west of Greenwich it is, the same
 * of daylight saving time, and when that begins and ends in each year. PostgreSQL takes names of any length, also none, reads
 * them in capitals, and has the rules of the United States where none are given.
 *
 * Not here: zones by name, and what is done with them (time-zone.ts).
 */
import { daysInMonth, daysOf, isLeap, unixEpochDays, weekday } from './calendar.ts'

interface PosixTime {
  readonly name: string
  /** Seconds east of UTC. */
  readonly offset: number
}

export interface PosixZone {
  readonly standard: PosixTime
  readonly daylight: (PosixTime & { readonly start: Rule; readonly end: Rule }) | undefined
}

/** A moment of each year: a day by how it is counted, and seconds after its midnight. */
interface Rule {
  readonly by: 'weekday' | 'day without February 29' | 'day'
  readonly month: number
  readonly week: number
  readonly day: number
  readonly time: number
}

const daySeconds = 86_400
const usualRules = ',M3.2.0,M11.1.0'

const name = '(?:<([^>]*)>|([^\\d,+-]*))'
const time = '([+-]?\\d+(?::\\d+){0,2})'
const rule = `(?:M(\\d+)\\.(\\d+)\\.(\\d+)|(J?)(\\d+))(?:/${time})?`
const zonePattern = new RegExp(`^${name}${time}(.*)$`, 's')
const daylightPattern = new RegExp(`^${name}${time}?(?:,${rule},${rule})$`, 's')

/** Undefined where the text is none. */
export function parsePosixZone(text: string): PosixZone | undefined {
  const found = zonePattern.exec(text.toUpperCase())
  const west = secondsOf(found?.[3])
  if (found === null || west === undefined) return undefined
  const standard = { name: found[1] ?? found[2], offset: 0 - west }
  const rest = found[4]
  if (rest === '') return { standard, daylight: undefined }
  const changes = daylightPattern.exec(rest.includes(',') ? rest : rest + usualRules)
  if (changes === null) return undefined
  const label = changes[1] ?? changes[2]
  const daylightWest = changes[3] === undefined ? west - 3600 : secondsOf(changes[3])
  const start = ruleOf(changes.slice(4, 10))
  const end = ruleOf(changes.slice(10, 16))
  if (label === '' || daylightWest === undefined || start === undefined || end === undefined) return undefined
  return { standard, daylight: { name: label, offset: 0 - daylightWest, start, end } }
}

/** [+-]hh[:mm[:ss]], up to a week. */
function secondsOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const [hours, minutes = 0, seconds = 0] = text.replace(/^[+-]/, '').split(':').map(Number)
  if (hours >= 7 * 24 || minutes > 59 || seconds > 60) return undefined
  const size = hours * 3600 + minutes * 60 + seconds
  return text.startsWith('-') ? 0 - size : size
}

function ruleOf([m, w, d, julian, count, at]: readonly (string | undefined)[]): Rule | undefined {
  const seconds = secondsOf(at ?? '2')
  if (seconds === undefined) return undefined
  const [month, week] = [Number(m ?? 1), Number(w ?? 1)]
  const day = Number(d ?? count)
  const by = m !== undefined ? 'weekday' : julian === 'J' ? 'day without February 29' : 'day'
  const [least, most] = { weekday: [0, 6], 'day without February 29': [1, 365], day: [0, 365] }[by]
  if (month < 1 || month > 12 || week < 1 || week > 5 || day < least || day > most) return undefined
  return { by, month, week, day, time: seconds }
}

/** Local seconds since 1970 of a rule's moment in a year. */
function momentOf({ by, month, week, day, time: seconds }: Rule, year: number): number {
  let at = daysOf(year, 1, 1)
  if (by === 'day') at += day
  else if (by === 'day without February 29') at += day - (isLeap(year) && day >= 60 ? 0 : 1)
  else {
    const first = daysOf(year, month, 1)
    let inMonth = (day - weekday(first) + 7) % 7
    for (let i = 1; i < week && inMonth + 7 < daysInMonth(year, month); i++) inMonth += 7
    at = first + inMonth
  }
  return (at + unixEpochDays) * daySeconds + seconds
}

/** When a year's changes are, in seconds since 1970 UTC, in order, and whether daylight saving time begins. */
export function changesIn({ standard, daylight }: PosixZone, year: number): { at: number; begins: boolean }[] {
  if (daylight === undefined) return []
  const start = { at: momentOf(daylight.start, year) - standard.offset, begins: true }
  const end = { at: momentOf(daylight.end, year) - daylight.offset, begins: false }
  return end.at < start.at ? [end, start] : [start, end]
}
