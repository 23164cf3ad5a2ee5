/** Measures of one line string or ring in the plane. They take x, y, x, y, … and need no library objects. */

export function pathLength(xy: readonly number[]): number {
  let length = 0
  for (let i = 2; i < xy.length; i += 2) length += Math.sqrt((xy[i] - xy[i - 2]) ** 2 + (xy[i + 1] - xy[i - 1]) ** 2)
  return length
}

/** The shoelace formula. Measuring x from the first vertex keeps the products small. */
export function ringArea(xy: readonly number[]): number {
  let sum = 0
  for (let i = 2; i + 2 < xy.length; i += 2) sum += (xy[i] - xy[0]) * (xy[i - 1] - xy[i + 3])
  return Math.abs(sum / 2)
}

/** Estimate: up to so many vertices, comparing all pairs of edges costs less than the library's topology graph. */
const maxPairedVertices = 32

/** Returns the side of the line from `a` to `b` on which `c` lies, or 0 if rounding could decide it. */
function side(xy: readonly number[], a: number, b: number, c: number): number {
  const left = (xy[b] - xy[a]) * (xy[c + 1] - xy[a + 1])
  const right = (xy[b + 1] - xy[a + 1]) * (xy[c] - xy[a])
  return Math.abs(left - right) > 1e-14 * (Math.abs(left) + Math.abs(right)) + 1e-300 ? Math.sign(left - right) : 0
}

/** Whether the edge from `b` lies wholly on one side of the line through the edge from `a`. */
const isBeside = (xy: readonly number[], a: number, b: number): boolean =>
  side(xy, a, a + 2, b) * side(xy, a, a + 2, b + 2) > 0

/** Whether a closed ring certainly neither crosses nor touches itself. False also for a long ring, and in case of doubt. */
export function isPlainlySimple(xy: readonly number[]): boolean {
  const last = xy.length - 2
  if (last < 6 || last > 2 * maxPairedVertices) return false
  for (let a = 0; a < last; a += 2) {
    if (side(xy, a, a + 2, (a + 4) % last) === 0) return false
    for (let b = a + 4; b < (a === 0 ? last - 2 : last); b += 2)
      if (!isBeside(xy, a, b) && !isBeside(xy, b, a)) return false
  }
  return true
}
