/** Coordinates as WKT and GeoJSON write them. */
import type { Geometry } from './geometry.ts'

/** Rounds the shortest decimal form to `digits` places, half to even. Very small and large values get an exponent. */
export function formatCoordinate(value: number, digits: number): string {
  if (value === 0 || !Number.isFinite(value)) return String(value)
  const size = Math.abs(value)
  const shortest = String(value)
  const point = shortest.indexOf('.')
  if (size >= 1e-6 && size < 1e15 && (point < 0 || shortest.length - point - 1 <= digits)) return shortest
  const [mantissa, exponent] = size.toExponential().split('e')
  const plain = size > 1e-8 && size < 1e15
  const rounded = shifted(mantissa.replace('.', ''), plain ? Number(exponent) : 0, Math.max(0, digits))
  if (rounded === '0') return rounded
  return `${value < 0 ? '-' : ''}${rounded}${plain ? '' : `e${exponent}`}`
}

/** Lays out `d.ddd` × 10^exponent with at most `places` decimal places. */
function shifted(significand: string, exponent: number, places: number): string {
  let decimals = significand.length - 1 - exponent
  if (decimals <= 0) return significand + '0'.repeat(-decimals)
  let kept = significand
  if (decimals > places) {
    const unit = 10n ** BigInt(decimals - places)
    const whole = BigInt(significand) / unit
    const twice = 2n * (BigInt(significand) % unit)
    kept = String(twice > unit || (twice === unit && whole % 2n === 1n) ? whole + 1n : whole)
    decimals = places
  }
  kept = kept.padStart(decimals + 1, '0')
  const point = kept.length - decimals
  return `${kept.slice(0, point)}.${kept.slice(point)}`.replace(/\.?0*$/, '')
}

/** @param shown how many coordinates beyond x and y to write at most */
export function formatPositions(
  { xy, zm }: Pick<Geometry, 'xy' | 'zm'>,
  digits: number,
  separator: string,
  shown = 2,
): string[] {
  const count = (2 * zm.length) / xy.length
  const positions: string[] = []
  for (let i = 0; i < xy.length; i += 2) {
    let position = formatCoordinate(xy[i], digits) + separator + formatCoordinate(xy[i + 1], digits)
    for (let k = 0; k < Math.min(count, shown); k++)
      position += separator + formatCoordinate(zm[(i / 2) * count + k], digits)
    positions.push(position)
  }

  return positions
}
