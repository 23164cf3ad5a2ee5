/**
 * Writes dates and times in ISO style: 2024-02-29 12:34:56.789+02, years before 1 with " BC" at the end.
 *
 * Not here: to_char (functions), reading (datetime-input.ts).
 */

import type { ByteWriter } from '../../../encoding/index.ts'
import { writeInteger } from '../base-type.ts'
import { scratch, takeText } from '../scratch.ts'
import { type Civil, civilOf, dayOf, isInfinite, type Micros, microsOf, timeOf } from './calendar.ts'
import { unixSecondsOf, type Zone } from './time-zone.ts'

const civil: Civil = { year: 0, month: 0, day: 0 }

function infinity(value: Micros): string {
  return value > 0 ? 'infinity' : '-infinity'
}

export function formatDate(days: number): string {
  const out = scratch()
  writeDate(days, out)
  return takeText(out)
}

/** hh:mm:ss[.f] of microseconds since midnight. */
export function formatTime(micros: number): string {
  const out = scratch()
  writeTime(micros, out)
  return takeText(out)
}

/** +hh[:mm[:ss]] of seconds east of UTC. */
export function formatOffset(seconds: number): string {
  const out = scratch()
  writeOffset(seconds, false, out)
  return takeText(out)
}

export function formatTimestamp(value: Micros): string {
  return formatTimestampTz(value, undefined)
}

export function formatTimestampTz(value: Micros, zone: Zone | undefined, isJson = false): string {
  const out = scratch()
  writeTimestamp(value, zone, out, isJson)
  return takeText(out)
}

/** The local time that a zone shows at an instant: as a timestamp, and the offset in seconds. */
export function localTime(value: Micros, zone: Zone): { local: Micros; offset: number } {
  const offset = zone.offsetAt(zone.isFixed ? 0 : unixSecondsOf(value))
  // With one object literal, V8 can inline the call without allocating.
  return { local: offset === 0 ? value : shifted(value, offset), offset }
}

function shifted(value: Micros, seconds: number): Micros {
  const day = dayOf(value)
  return microsOf(day, timeOf(value, day) + seconds * 1e6)
}

function writeTwo(b: Uint8Array, at: number, value: number): number {
  const tens = (value / 10) | 0
  b[at] = 0x30 + tens
  b[at + 1] = 0x30 + value - tens * 10
  return at + 2
}

/** YYYY-MM-DD of a finite day. Returns whether " BC" must follow. */
function writeDay(days: number, out: ByteWriter): boolean {
  civilOf(days, civil)
  const year = civil.year > 0 ? civil.year : 1 - civil.year
  const centuries = (year / 100) | 0
  if (centuries > 99) writeInteger((centuries / 100) | 0, out)
  out.reserve(10)
  const b = out.buffer
  let end = writeTwo(b, writeTwo(b, out.length, centuries % 100), year - centuries * 100)
  b[end++] = 0x2d
  end = writeTwo(b, end, civil.month)
  b[end++] = 0x2d
  out.length = writeTwo(b, end, civil.day)
  return civil.year <= 0
}

/** hh:mm:ss[.f] into a buffer; returns the end. */
function writeClock(b: Uint8Array, at: number, micros: number): number {
  const seconds = Math.floor(micros / 1e6)
  let fraction = micros - seconds * 1e6
  const minutes = (seconds / 60) | 0
  const hours = (minutes / 60) | 0
  let end = writeTwo(b, at, hours)
  b[end++] = 0x3a
  end = writeTwo(b, end, minutes - hours * 60)
  b[end++] = 0x3a
  end = writeTwo(b, end, seconds - minutes * 60)
  if (fraction === 0) return end
  b[end++] = 0x2e
  for (let unit = 100_000; fraction > 0; unit /= 10) {
    const digit = (fraction / unit) | 0
    b[end++] = 0x30 + digit
    fraction -= digit * unit
  }
  return end
}

export function writeDate(days: number, out: ByteWriter): void {
  if (!Number.isFinite(days)) out.utf8(infinity(days))
  else if (writeDay(days, out)) out.utf8(' BC')
}

export function writeTime(micros: number, out: ByteWriter): void {
  out.reserve(16)
  out.length = writeClock(out.buffer, out.length, micros)
}

/** @param isJson whether a T separates date and time, and the offset always has minutes */
export function writeTimestamp(value: Micros, zone: Zone | undefined, out: ByteWriter, isJson = false): void {
  if (isInfinite(value)) return void out.utf8(infinity(value))
  const offset = zone === undefined ? 0 : zone.offsetAt(unixSecondsOf(value))
  const local = offset === 0 ? value : shifted(value, offset)
  const day = dayOf(local)
  const isBc = writeDay(day, out)
  out.u8(isJson ? 0x54 : 0x20)
  writeTime(timeOf(local, day), out)
  if (zone !== undefined) writeOffset(offset, isJson, out)
  if (isBc) out.utf8(' BC')
}

function writeOffset(seconds: number, alwaysMinutes: boolean, out: ByteWriter): void {
  const size = Math.abs(seconds) | 0
  const hours = (size / 3600) | 0
  out.reserve(10)
  const b = out.buffer
  let end = out.length
  b[end++] = seconds < 0 ? 0x2d : 0x2b
  // POSIX zones allow offsets of up to 167 hours.
  if (hours > 99) b[end++] = 0x30 + ((hours / 100) | 0)
  end = writeTwo(b, end, hours % 100)
  if (alwaysMinutes || size % 3600 !== 0) {
    b[end++] = 0x3a
    end = writeTwo(b, end, ((size / 60) | 0) % 60)
  }
  if (size % 60 !== 0) {
    b[end++] = 0x3a
    end = writeTwo(b, end, size % 60)
  }
  out.length = end
}
