/** Lays out network coordinates on a plane. */

type Vector = readonly number[]

const dot = (a: Vector, b: Vector): number => a.reduce((sum, value, i) => sum + value * (b[i] ?? 0), 0)

export const distance = (a: Vector, b: Vector): number => Math.hypot(...a.map((value, i) => value - (b[i] ?? 0)))

/** The direction of the greatest variance, by power iteration. */
function principalAxis(points: readonly Vector[]): Vector {
  let axis: Vector = points[0].map((_, i) => 1 / (i + 1))
  for (let round = 0; round < 50; round++) {
    const weights = points.map((point) => dot(point, axis))
    const next = axis.map((_, i) => points.reduce((sum, point, k) => sum + (point[i] ?? 0) * weights[k], 0))
    const length = Math.hypot(...next) || 1
    axis = next.map((value) => value / length)
  }
  return axis
}

/** Principal component analysis: keeps the two directions that preserve the distances best. */
export function project(points: readonly Vector[]): [x: number, y: number][] {
  const mean = points[0].map((_, i) => points.reduce((sum, point) => sum + (point[i] ?? 0), 0) / points.length)
  const centred = points.map((point) => mean.map((value, i) => (point[i] ?? 0) - value))
  const first = principalAxis(centred)
  const rest = centred.map((point) => point.map((value, i) => value - dot(point, first) * first[i]))
  const second = principalAxis(rest)
  return centred.map((point, i) => [dot(point, first), dot(rest[i], second)])
}

/** Pushes points apart in place until they no longer overlap. */
export function separate(points: [number, number][], gap: number): void {
  for (let round = 0; round < 60; round++) {
    for (const [i, a] of points.entries()) {
      for (const b of points.slice(i + 1)) {
        const length = Math.hypot(b[0] - a[0], b[1] - a[1])
        if (length >= gap) continue
        const angle = length < 0.01 ? i * 2.4 : Math.atan2(b[1] - a[1], b[0] - a[0])
        const [dx, dy] = [Math.cos(angle), Math.sin(angle)].map((share) => (share * (gap - length)) / 2)
        a[0] -= dx
        a[1] -= dy
        b[0] += dx
        b[1] += dy
      }
    }
  }
}
