/** Unions and buffers of points, which need no topology graph. Vertices and their order are those that JSTS gives. */
import { Geometry, Kind, none, withinLimits } from '../../types/spatial/geometry.ts'

/** Takes points that are not empty. */
export function unionOfPoints(points: readonly Geometry[], srid: number): Geometry {
  const order = (a: Geometry, b: Geometry): number => a.xy[0] - b.xy[0] || a.xy[1] - b.xy[1]
  const distinct = points
    .toSorted(order)
    .filter((point, i, all) => i === 0 || order(all[i - 1], point) !== 0)
    .map((point) => point.flat().withSrid(srid))
  return distinct.length === 1 ? distinct[0] : withinLimits(new Geometry(Kind.multiPoint, srid, none, distinct))
}

/** Returns undefined unless the radius is positive, and rounding can neither merge vertices nor overflow. */
export function circleAround({ xy: [x, y], srid }: Geometry, radius: number, segments: number): Geometry | undefined {
  if (!(radius > 1e-9 * (Math.abs(x) + Math.abs(y)) + 1e-100 && radius < 1e100)) return undefined
  const step = (2 * Math.PI) / (4 * segments)
  const xy: number[] = []
  for (let i = 0; i < 4 * segments; i++) xy.push(x + radius * Math.cos(-i * step), y + radius * Math.sin(-i * step))
  xy.push(xy[0], xy[1])
  return new Geometry(Kind.polygon, srid, none, [new Geometry(Kind.lineString, srid, xy, none)])
}
