/**
 * Time zones: how far a zone is from UTC at an instant, and which instant a local time means.
 *
 * A named zone keeps a table of its transitions (from Temporal, that is the IANA data of the runtime), built when it
 * is used much; beyond the table Temporal is asked. A local time that a jump forward skips is read with the offset before the
 * jump; one that a jump back repeats is read with the offset after it, as PostgreSQL does.
 *
 * Names are IANA names in any case, or what POSIX specifies ("<+02>-02", "EST5EDT4,M3.2.0,M11.1.0": posix-zone.ts).
 * Not here: abbreviations in input (abbreviations.ts), the setting (the session's).
 */

import { DbError, knobs } from '../../../base/index.ts'
import zoneFile from '../../catalog/data/pg_timezone_names.json' with { type: 'json' }
import { cachedParser } from '../../regexp/parse-cache.ts'
import { civilOf, type Micros, unixEpochDays, unixEpochSeconds } from './calendar.ts'
import { changesIn, type PosixZone, parsePosixZone } from './posix-zone.ts'

export interface Zone {
  readonly name: string
  /** Seconds east of UTC at an instant: seconds since 1970 UTC, need not be whole. */
  offsetAt(unixSeconds: number): number
  /** Seconds east of UTC that a local time has: seconds since 1970 as if local were UTC. */
  offsetOfLocal(localSeconds: number): number
  /** "CET", or the offset where the zone has no name for itself. */
  abbreviation(unixSeconds: number): string
  /** Whether daylight saving time is on. */
  isDst(unixSeconds: number): boolean
  /** Whether the offset has always been the same. */
  readonly isFixed: boolean
}

class FixedZone implements Zone {
  readonly name: string
  readonly isFixed = true
  readonly #offset: number
  readonly #label: string

  constructor(name: string, offset: number, label: string) {
    this.name = name
    this.#offset = offset
    this.#label = label
  }

  offsetAt(): number {
    return this.#offset
  }

  offsetOfLocal(): number {
    return this.#offset
  }

  abbreviation(): string {
    return this.#label
  }

  isDst(): boolean {
    return false
  }
}

/** A zone whose offset depends on the instant. */
abstract class ChangingZone {
  abstract offsetAt(unixSeconds: number): number

  offsetOfLocal(localSeconds: number): number {
    // Both candidates, from well before and well after: equal unless a transition is near.
    const before = this.offsetAt(localSeconds - 86400)
    const after = this.offsetAt(localSeconds + 86400)
    if (before === after) {
      const here = this.offsetAt(localSeconds - before)
      if (here === before) return before
      return this.offsetAt(localSeconds - here) === here ? here : before
    }
    const withBefore = this.offsetAt(localSeconds - before) === before
    const withAfter = this.offsetAt(localSeconds - after) === after
    if (withBefore && withAfter) return after
    if (withBefore) return before
    return withAfter ? after : before
  }
}

/** Its rules are the same in every year. */
class RuledZone extends ChangingZone implements Zone {
  readonly name: string
  readonly isFixed = false
  readonly #zone: PosixZone
  /** Changes around the year that was asked for last. */
  #year = Number.NaN
  #changes: { at: number; begins: boolean }[] = []

  constructor(name: string, zone: PosixZone) {
    super()
    this.name = name
    this.#zone = zone
  }

  isDst(unixSeconds: number): boolean {
    const { year } = civilOf(Math.floor(unixSeconds / 86400) - unixEpochDays)
    if (year !== this.#year) {
      this.#changes = [year - 1, year, year + 1].flatMap((y) => changesIn(this.#zone, y))
      this.#year = year
    }
    return this.#changes.findLast((c) => c.at <= unixSeconds)!.begins
  }

  offsetAt(unixSeconds: number): number {
    return this.#at(unixSeconds).offset
  }

  abbreviation(unixSeconds: number): string {
    return this.#at(unixSeconds).name
  }

  #at(unixSeconds: number): PosixZone['standard'] {
    return this.isDst(unixSeconds) ? this.#zone.daylight! : this.#zone.standard
  }
}

/** Rules of the last decades repeat, so a table to 2100 serves; later instants ask Temporal. */
const tableEnd = 4_102_444_800
const tableStart = -5_000_000_000

class NamedZone extends ChangingZone implements Zone {
  readonly name: string
  #starts: number[] | undefined
  #offsets: number[] = []
  #isFixed = false
  /** The index of the last offset that was found. The next instant usually has the same. */
  #last = 0
  #asked = 0
  /** As tools/zone-labels.ts writes them: the runtime has letters for American zones only. */
  #letters: string[] | undefined

  constructor(name: string) {
    super()
    this.name = name
  }

  get isFixed(): boolean {
    if (this.#starts === undefined) this.#load()
    return this.#isFixed
  }

  #load(): number[] {
    const starts: number[] = [Number.NEGATIVE_INFINITY]
    let at: Temporal.ZonedDateTime | null = zonedAt(tableStart, this.name)
    this.#offsets = [at.offsetNanoseconds / 1e9]
    for (;;) {
      at = at.getTimeZoneTransition('next')
      if (at === null || at.epochMilliseconds / 1000 > tableEnd) break
      starts.push(at.epochMilliseconds / 1000)
      this.#offsets.push(at.offsetNanoseconds / 1e9)
    }
    this.#starts = starts
    this.#isFixed = this.#offsets.every((offset) => offset === this.#offsets[0])
    return starts
  }

  offsetAt(unixSeconds: number): number {
    if (this.#starts === undefined && Math.abs(unixSeconds) < tableEnd && this.#asked++ < knobs.zoneLookupsBeforeTable)
      return zonedAt(unixSeconds, this.name).offsetNanoseconds / 1e9
    const starts = this.#starts ?? this.#load()
    if (unixSeconds > tableEnd && this.#offsets.length > 1) {
      if (unixSeconds > 8.6e12) return this.#offsets[this.#offsets.length - 1]
      return zonedAt(unixSeconds, this.name).offsetNanoseconds / 1e9
    }
    let low = 0
    let high = starts.length - 1
    const last = this.#last
    if (last < high && starts[last] <= unixSeconds && unixSeconds < starts[last + 1]) return this.#offsets[last]
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (starts[middle] <= unixSeconds) low = middle
      else high = middle - 1
    }
    return this.#offsets[(this.#last = low)]
  }

  abbreviation(unixSeconds: number): string {
    const offset = this.offsetAt(unixSeconds)
    this.#letters ??= zoneFile.rows.find((row) => row.startsWith(`${this.name}\t`))?.split(/\s/) ?? []
    const known = this.#letters.find(
      (entry) => entry.startsWith(`${offset}=`) && !(Number(entry.split('=')[2]) > unixSeconds),
    )
    return (known?.split('=')[1] ?? (offset % 300 === 0 ? '' : 'LMT')) || offsetLabel(offset)
  }

  /** The runtime does not say: it is when the clocks were behind some months ago, and will be again. */
  isDst(unixSeconds: number): boolean {
    const offset = this.offsetAt(unixSeconds)
    const isBehind = (days: number) => this.offsetAt(unixSeconds + days * 86400) < offset
    return [-100, -200, -300].some(isBehind) && [100, 200, 300].some(isBehind)
  }
}

/** The meaning of an abbreviation whose offset has changed. It follows a zone, but never that zone's summer time under another name. */
export class AbbreviatedZone extends ChangingZone implements Zone {
  readonly name: string
  readonly isFixed = false
  readonly #zone: Zone

  constructor(name: string, zone: string) {
    super()
    this.name = name
    this.#zone = zoneOf(zone)
  }

  offsetAt(unixSeconds: number): number {
    // The IANA database has dropped all of these abbreviations but MSK, which meant UTC+3 before and after each other label.
    const isOtherLabel = this.name === 'MSK' && this.#zone.abbreviation(unixSeconds) !== 'MSK'
    return isOtherLabel ? 3 * 3600 : this.#zone.offsetAt(unixSeconds)
  }

  abbreviation(): string {
    return this.name
  }

  isDst(): boolean {
    return false
  }
}

function zonedAt(unixSeconds: number, zone: string): Temporal.ZonedDateTime {
  return new Temporal.ZonedDateTime(BigInt(Math.floor(unixSeconds)) * 1_000_000_000n, zone)
}

/** All of the IANA database, older spellings included. */
export function zoneNames(): string[] {
  return zoneFile.rows.map((row) => row.split('\t')[0])
}

function offsetLabel(offset: number): string {
  const size = Math.abs(offset)
  const two = (n: number) => String(n).padStart(2, '0')
  const minutes = Math.floor(size / 60) % 60
  return `${offset < 0 ? '-' : '+'}${two(Math.floor(size / 3600))}${minutes === 0 ? '' : two(minutes)}`
}

/** The zone of a name, or undefined. */
export const findZone = cachedParser(openZone)

function openZone(name: string): Zone | undefined {
  const lower = name.toLowerCase()
  if (lower === 'utc' || lower === 'gmt' || lower === 'zulu' || lower === 'uct' || lower === 'etc/utc') {
    return new FixedZone(name, 0, lower === 'gmt' ? 'GMT' : 'UTC')
  }
  return ianaZone(name) ?? posixZone(name)
}

function ianaZone(name: string): Zone | undefined {
  if (!/^[A-Za-z]/.test(name)) return undefined
  try {
    const probe = new Temporal.ZonedDateTime(0n, name)
    return probe.timeZoneId === 'UTC' ? new FixedZone(name, 0, 'UTC') : new NamedZone(probe.timeZoneId)
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

/** PostgreSQL calls it by what it has read: the capitals. */
function posixZone(name: string): Zone | undefined {
  const zone = parsePosixZone(name)
  if (zone === undefined) return undefined
  const { standard, daylight } = zone
  const capitals = name.toUpperCase()
  return daylight === undefined
    ? new FixedZone(capitals, standard.offset, standard.name)
    : new RuledZone(capitals, zone)
}

/** Raises invalid_parameter_value for a name that is no zone. */
export function zoneOf(name: string): Zone {
  const zone = findZone(name)
  if (zone === undefined) throw new DbError('invalid_parameter_value', `time zone "${name}" not recognized`)
  return zone
}

/** Whole seconds since 1970 of a finite timestamp, rounded down. */
export function unixSecondsOf(micros: Micros): number {
  if (typeof micros === 'number') return Math.floor(micros / 1e6) + unixEpochSeconds
  const quotient = micros / 1_000_000n
  return Number(micros < 0n && quotient * 1_000_000n !== micros ? quotient - 1n : quotient) + unixEpochSeconds
}
