/**
 * The stored form of a numeric whose coefficient is exact as a double. All fields are 16-bit big-endian:
 *
 *   number of groups │ weight of the first │ sign │ scale │ groups of four decimal digits …
 */

/** Format: the header and four groups. */
export const maxShortNumericBytes = 16

const powersOfTen = Float64Array.from({ length: 16 }, (_, i) => 10 ** i)

function u16(bytes: Uint8Array, at: number): number {
  return (bytes[at] << 8) | bytes[at + 1]
}

/** Returns the coefficient of a stored value. It is NaN if the value has another scale, or may not be exact as a double. */
export function readCoefficient(bytes: Uint8Array, start: number, scale: number): number {
  const groups = u16(bytes, start)
  const sign = u16(bytes, start + 4)
  if (groups > 4 || (sign & ~0x4000) !== 0 || u16(bytes, start + 6) !== scale) return Number.NaN
  let digits = 0
  for (let i = 0; i < groups; i++) digits = digits * 10000 + u16(bytes, start + 8 + i * 2)
  const shift = (((u16(bytes, start + 2) << 16) >> 16) + 1 - groups) * 4 + scale
  if (shift >= powersOfTen.length || digits > Number.MAX_SAFE_INTEGER) return Number.NaN
  const magnitude = shift < 0 ? digits / powersOfTen[-shift] : digits * powersOfTen[shift]
  if (magnitude > Number.MAX_SAFE_INTEGER) return Number.NaN
  return sign === 0 ? magnitude : 0 - magnitude
}

/** As `readCoefficient`, but NaN unless `writeShortNumeric` restores exactly the bytes in [start, end). */
export function readShortNumeric(bytes: Uint8Array, start: number, end: number, scale: number): number {
  if (end - start < 8 || end - start !== 8 + 2 * u16(bytes, start)) return Number.NaN
  const coefficient = readCoefficient(bytes, start, scale)
  if (Math.floor(coefficient) !== coefficient || !isShortNumeric(coefficient, scale)) return Number.NaN
  if (end - start === 8) return (u16(bytes, start + 2) | u16(bytes, start + 4)) === 0 ? 0 : Number.NaN
  for (let at = start + 8; at < end; at += 2) if (u16(bytes, at) > 9999) return Number.NaN
  return u16(bytes, start + 8) === 0 || u16(bytes, end - 2) === 0 ? Number.NaN : coefficient
}

/** Whether an integer coefficient fits four groups. */
export function isShortNumeric(coefficient: number, scale: number): boolean {
  return Math.abs(coefficient) * powersOfTen[-scale & 3] < 1e15
}

/** Writes a value for which `isShortNumeric` holds, and returns its end. */
export function writeShortNumeric(to: DataView, start: number, coefficient: number, scale: number): number {
  const aligned = Math.abs(coefficient) * powersOfTen[-scale & 3]
  const high = aligned < 1e8 ? 0 : Math.floor(aligned / 1e8) | 0
  const low = (aligned - high * 1e8) | 0
  const third = (low / 10000) | 0
  const fourth = low - third * 10000
  let groups = third === 0 ? 1 : 2
  let end = start + 8
  if (high !== 0) {
    const first = (high / 10000) | 0
    const second = high - first * 10000
    groups = first === 0 ? 3 : 4
    if (first !== 0) to.setUint16((end += 2) - 2, first)
    if ((second | low) !== 0) to.setUint16((end += 2) - 2, second)
  }
  if ((high | third) !== 0 && low !== 0) to.setUint16((end += 2) - 2, third)
  if (fourth !== 0) to.setUint16((end += 2) - 2, fourth)
  const weight = aligned === 0 ? 0 : groups - ((scale + 3) >> 2) - 1
  to.setInt32(start, ((end - start - 8) << 15) | (weight & 0xffff))
  to.setInt32(start + 4, (coefficient < 0 ? 0x4000_0000 : 0) | scale)
  return end
}
