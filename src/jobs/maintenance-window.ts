/** Maintenance windows: the times at which heavy background jobs may run. */
import { Cron } from 'croner'
import { DbError } from '../base/index.ts'
import { dateOfMillis } from '../io/node/date.ts'

/** Returns whether the window is open at a wall clock time. */
export type MaintenanceWindow = (micros: number) => boolean

const timeRange = /^([01]?\d|2[0-3]):([0-5]\d)\s*-\s*([01]?\d|2[0-3]|24(?=:00)):([0-5]\d)$/

/**
 * Parses periods separated by semicolons: daily ranges such as `22:00-06:00`, or cron patterns that match each open minute.
 * An empty text is always open. Throws invalid_parameter_value.
 */
export function parseMaintenanceWindow(text: string, timeZone: string): MaintenanceWindow {
  const periods = text.split(';').flatMap((part) => (part.trim() === '' ? [] : [parsePeriod(part.trim(), timeZone)]))
  checkTimeZone(timeZone)
  return (micros) => periods.length === 0 || periods.some((isOpen) => isOpen(micros))
}

function checkTimeZone(timeZone: string): void {
  try {
    if (timeZone !== 'UTC') new Intl.DateTimeFormat('en', { timeZone })
  } catch {
    throw new DbError('invalid_parameter_value', `invalid maintenance time zone "${timeZone}"`, {
      hint: 'Use an IANA name, such as Europe/Berlin.',
    })
  }
}

function parsePeriod(text: string, timeZone: string): MaintenanceWindow {
  checkTimeZone(timeZone)
  const range = timeRange.exec(text)?.slice(1).map(Number)
  if (range === undefined) return parsePattern(text, timeZone)
  const [from, to] = [range[0] * 60 + range[1], range[2] * 60 + range[3]]
  if (from === to) throw invalidPeriod(text, 'The range is empty.')
  const clock = new Intl.DateTimeFormat('en-GB', { timeZone, hour: 'numeric', minute: 'numeric', hourCycle: 'h23' })
  return (micros) => {
    const [hour, minute] = clock.format(micros / 1000).split(':')
    const now = Number(hour) * 60 + Number(minute)
    return from < to ? now >= from && now < to : now >= from || now < to
  }
}

function parsePattern(text: string, timezone: string): MaintenanceWindow {
  if (text.split(/\s+/).length !== 5 || text.includes(':')) throw invalidPeriod(text, 'A cron pattern has five fields.')
  let cron: Cron
  try {
    cron = new Cron(text, { timezone })
  } catch (error) {
    throw invalidPeriod(text, (error as Error).message)
  }
  if (cron.nextRun(dateOfMillis(0)) === null) throw invalidPeriod(text, 'The pattern never matches.')
  return (micros) => cron.match(dateOfMillis(Math.floor(micros / 60e6) * 60_000))
}

function invalidPeriod(text: string, detail: string): DbError {
  return new DbError('invalid_parameter_value', `invalid maintenance window "${text}"`, {
    detail,
    hint: "Use a range such as '22:00-06:00', or a cron pattern of the open minutes such as '* 1-4 * * sat,sun'.",
  })
}
