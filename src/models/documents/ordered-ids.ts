/** Identifiers that sort by their time of creation. */
import type { Random } from '../../io/index.ts'

const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0')
const randomHex = (random: Random, bytes: number): string => Buffer.from(random.bytes(bytes)).toString('hex')

/** An ObjectId: 32 bits of seconds, as in MongoDB, then 20 bits of microseconds and 44 random bits. */
export function objectIdAt(micros: number, random: Random): string {
  return hex(Math.floor(micros / 1e6), 8) + hex(micros % 1e6, 5) + randomHex(random, 6).slice(1)
}

/** A UUID of version 7 whose 12 bits after the milliseconds count their fraction (RFC 9562, section 6.2, method 3). */
export function uuidAt(micros: number, random: Random): string {
  const time = `${hex(Math.floor(micros / 1000), 12)}7${hex(Math.floor((micros % 1000) * 4.096), 3)}`
  const digits = time + hex(8 + random.below(4), 1) + randomHex(random, 8).slice(1)
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
