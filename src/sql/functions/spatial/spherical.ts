/**
 * Geography: edges are great-circle arcs, and lengths are metres. s2js finds the closest points on the sphere, and
 * GeographicLib measures between them on the WGS 84 spheroid. A ring bounds the smaller of its two sides.
 */

import type * as S2 from 's2js'
import { DbError } from '../../../base/index.ts'
import { type Box, fromCoordinates, Geometry, invalidGeometry, Kind, wgs84 } from '../../types/spatial/geometry.ts'
import { geodesic, s2, timeLimited } from './libraries.ts'
import { checkedRadius, construct, invalidityOf, planarBuffer, relates } from './planar.ts'
import { expanded } from './point-box.ts'

export const radiansPerDegree = Math.PI / 180
/** The mean radius of the WGS 84 spheroid. */
export const earthRadius = 6_371_008.771_415_06
/** A distance on the spheroid is within this share of the distance on the sphere. */
export const spheroidDeviation = 0.006
/** Geometries closer than this many metres intersect. */
export const contactDistance = 1e-5

/** Returns the great-circle distance for haversine(Δlatitude) + cos·cos·haversine(Δlongitude). Differences are in degrees. */
export function haversineDistance(longitudes: number, latitudes: number, cosines: number): number {
  const across = Math.sin((longitudes * radiansPerDegree) / 2)
  const along = Math.sin((latitudes * radiansPerDegree) / 2)
  return 2 * earthRadius * Math.asin(Math.min(1, Math.sqrt(along * along + cosines * across * across)))
}

type Position = readonly number[]

function pointDistance(a: Position, b: Position, spheroid: boolean): number {
  if (spheroid) return geodesic().WGS84.Inverse(a[1], a[0], b[1], b[0], geodesic().DISTANCE).s12!
  const cosines = Math.cos(a[1] * radiansPerDegree) * Math.cos(b[1] * radiansPerDegree)
  return haversineDistance(a[0] - b[0], a[1] - b[1], cosines)
}

/** A geography as s2js objects. */
interface Shape {
  /** Points, line strings and rings. */
  readonly paths: readonly S2.s2.Polyline[]
  /** Each polygon's rings, the shell first. */
  readonly polygons: readonly (readonly S2.s2.Loop[])[]
  box?: Box
}

const shapes = new WeakMap<Geometry, Shape>()

/**
 * Gives the poles and the antimeridian one spelling, and removes repeated vertices. A ring also loses stretches that it
 * retraces, such as the seam down to the pole that maps give Antarctica.
 */
function canonical(geography: Geometry, isRing = false): Geometry {
  const { kind, xy, parts } = geography
  let kept: Position[] = []
  const same = (a: Position | undefined, b: Position | undefined): boolean => a?.[0] === b?.[0] && a?.[1] === b?.[1]
  for (let i = 0; i < xy.length; i += 2) {
    const position = [Math.abs(xy[i + 1]) === 90 ? 0 : xy[i] === -180 ? 180 : xy[i], xy[i + 1]]
    if (isRing && same(kept.at(-2), position)) kept.pop()
    else if (!same(kept.at(-1), position)) kept.push(position)
  }
  let seam = 0
  while (isRing && kept.length - 2 * seam > 4 && same(kept[seam + 1], kept.at(-2 - seam))) seam++
  kept = kept.slice(seam, kept.length - seam)
  const members = parts.map((part) => canonical(part, kind === Kind.polygon))
  return new Geometry(kind, wgs84, kept.flat(), members)
}

function verticesOf({ xy }: Geometry): S2.s2.Point[] {
  const { Point, LatLng } = s2()
  const vertices: S2.s2.Point[] = []
  for (let i = 0; i < xy.length; i += 2) vertices.push(Point.fromLatLng(LatLng.fromDegrees(xy[i + 1], xy[i])))
  return vertices
}

function loopOf(ring: Geometry): S2.s2.Loop {
  const { Loop } = s2()
  const vertices = verticesOf(ring).slice(1)
  if (vertices.length < 3) return Loop.emptyLoop()
  const loop = new Loop(vertices)
  return loop.isNormalized() ? loop : new Loop(vertices.toReversed())
}

function shapeOf(geography: Geometry): Shape {
  let shape = shapes.get(geography)
  if (shape === undefined) {
    const cleaned = canonical(geography)
    const polygons = cleaned.primitives().filter(({ kind }) => kind === Kind.polygon)
    shape = {
      paths: cleaned.paths().map((path) => new (s2().Polyline)(verticesOf(path))),
      polygons: polygons.map(({ parts }) => parts.map(loopOf)),
    }
    shapes.set(geography, shape)
  }
  return shape
}

function positionOf(point: S2.s2.Point): [number, number] {
  const { lng, lat } = s2().LatLng.fromPoint(point)
  return [lng / radiansPerDegree, lat / radiansPerDegree]
}

/** Whether a path of `b` starts inside a polygon of `a`. */
function startsInside(a: Shape, b: Shape): boolean {
  return b.paths.some(({ points: [start] }) =>
    a.polygons.some((rings) => rings.every((ring, i) => ring.bruteForceContainsPoint(start) === (i === 0))),
  )
}

/** Arcs that do not cross are closest at an end of one of them. */
function shapeDistance(a: Shape, b: Shape, spheroid: boolean): number {
  if (startsInside(a, b) || startsInside(b, a)) return 0
  let least = Infinity
  let closest: S2.s2.Point[] = []
  const approach = (from: S2.s2.Polyline, to: S2.s2.Polyline): void => {
    for (const vertex of from.points) {
      const [nearest] = to.project(vertex)
      const angle = vertex.distance(nearest)
      if (angle >= least) continue
      least = angle
      closest = [vertex, nearest]
    }
  }
  for (const left of a.paths)
    for (const right of b.paths) {
      if (left.points.length > 1 && right.points.length > 1 && left.intersects(right)) return 0
      approach(left, right)
      approach(right, left)
    }
  return pointDistance(positionOf(closest[0]), positionOf(closest[1]), spheroid)
}

/** Returns null if either geography is empty. */
export function sphericalDistance(a: Geometry, b: Geometry, spheroid: boolean): number | null {
  if (a.isEmpty || b.isEmpty) return null
  if (a.kind === Kind.point && b.kind === Kind.point) return pointDistance(a.xy, b.xy, spheroid)
  s2()
  geodesic()
  return timeLimited(a.pointCount * b.pointCount, () => shapeDistance(shapeOf(a), shapeOf(b), spheroid))
}

/** Measures on the spheroid only where the cheaper distance on the sphere is too close to the radius. */
export function sphericalWithin(a: Geometry, b: Geometry, radius: number, spheroid = true): boolean {
  checkedRadius(radius)
  const rough = sphericalDistance(a, b, false)
  if (rough === null) return false
  if (!spheroid || Math.abs(rough - radius) > rough * spheroidDeviation) return rough <= radius
  return sphericalDistance(a, b, true)! <= radius
}

/** Whether the bounds, widened by `margin` degrees, overlap. */
export function sphericalBoxesOverlap(a: Geometry, b: Geometry, margin = 0): boolean {
  const left = expanded(sphericalBox(a), margin)
  const { minX, minY, maxX, maxY } = sphericalBox(b)
  if (left.minY > maxY || minY > left.maxY) return false
  // All longitudes meet at a pole.
  if (Math.min(left.maxY, maxY) >= 90 - margin || Math.max(left.minY, minY) <= margin - 90) return true
  for (let turn = -360; turn <= 360; turn += 360) if (left.minX <= maxX + turn && minX + turn <= left.maxX) return true
  return false
}

export function sphericalIntersects(a: Geometry, b: Geometry): boolean {
  if (!sphericalBoxesOverlap(a, b, 1e-6)) return false
  requireValidGeography(a)
  requireValidGeography(b)
  return sphericalWithin(a, b, contactDistance, false)
}

/** Returns bounds in longitude and latitude. Across the antimeridian, `maxX` exceeds 180. */
export function sphericalBox(geography: Geometry): Box {
  if (geography.kind === Kind.point || geography.isEmpty) return geography.box
  const shape = shapeOf(geography)
  shape.box ??= boxOf(shape)
  return shape.box
}

function boxOf({ paths, polygons }: Shape): Box {
  const bounds = [...paths, ...polygons.map(([shell]) => shell)].map((part) => part.rectBound())
  const { lng, lat } = bounds.reduce((all, bound) => all.union(bound))
  return {
    minX: lng.lo / radiansPerDegree,
    maxX: lng.hi / radiansPerDegree + (lng.lo > lng.hi ? 360 : 0),
    minY: lat.lo / radiansPerDegree,
    maxY: lat.hi / radiansPerDegree,
  }
}

/** Returns the direction of the middle of the vertices' three-dimensional bounding box. */
function centerOf(geography: Geometry): [number, number] {
  const vertices = shapeOf(geography).paths.flatMap(({ points }) => points)
  const [x, y, z] = (['x', 'y', 'z'] as const).map((axis) => {
    const values = vertices.map((vertex) => vertex[axis])
    return values.reduce((a, b) => Math.min(a, b)) + values.reduce((a, b) => Math.max(a, b))
  })
  return positionOf(s2().Point.fromCoords(x, y, z))
}

/** The gnomonic projection draws great circles as straight lines. Returns undefined beyond the centre's hemisphere. */
function gnomonic(geography: Geometry, [longitude, latitude]: Position): Geometry | undefined {
  const sinCos = (degrees: number): number[] => [Math.sin, Math.cos].map((f) => f(degrees * radiansPerDegree))
  const [sinCenter, cosCenter] = sinCos(latitude)
  let fits = true
  const projected = canonical(geography).mapped(0, (x, y) => {
    const [sinX, cosX] = sinCos(x - longitude)
    const [sinY, cosY] = sinCos(y)
    const depth = sinCenter * sinY + cosCenter * cosY * cosX
    fits &&= depth > 1e-9
    return fits ? [(cosY * sinX) / depth, (cosCenter * sinY - sinCenter * cosY * cosX) / depth] : [0, 0]
  })
  return fits ? projected : undefined
}

const validated = new WeakSet<Geometry>()

/** Returns the OGC rule that a polygon violates, if any. Polygons that exceed a hemisphere are not checked. */
export function geographyInvalidity(geography: Geometry): string | undefined {
  if (geography.kind === Kind.point || validated.has(geography)) return undefined
  for (const polygon of geography.primitives().filter(({ kind }) => kind === Kind.polygon)) {
    if (canonical(polygon).parts.some(({ pointCount }) => pointCount < 4)) return 'Too few distinct points in a ring'
    const projected = gnomonic(polygon, centerOf(polygon))
    const problem = projected && invalidityOf(projected)
    if (problem !== undefined) return problem.reason
  }
  validated.add(geography)
  return undefined
}

function requireValidGeography(geography: Geometry): void {
  const reason = geographyInvalidity(geography)
  if (reason !== undefined) throw invalidGeometry(reason, 'Find such polygons with ST_IsValid.')
}

function tooLarge(name: string): DbError {
  return new DbError('feature_not_supported', `${name} needs a geography that fits in a hemisphere`, {
    hint: 'Split it into smaller parts.',
  })
}

export function sphericalCovers(a: Geometry, b: Geometry): boolean {
  if (!sphericalIntersects(a, b)) return false
  const parts = b.primitives()
  if (parts.every(({ kind }) => kind === Kind.point)) return parts.every((point) => sphericalIntersects(a, point))
  const center = centerOf(a)
  const [outer, inner] = [gnomonic(a, center), gnomonic(b, center)]
  if (outer === undefined) throw tooLarge('ST_Covers')
  // The halves of a polygon that was split at the antimeridian share an edge.
  const merged = (flat: Geometry): Geometry =>
    flat.kind > Kind.polygon ? construct([flat], (all) => all.union()) : flat
  return inner !== undefined && relates('covers', merged(outer), merged(inner))
}

/** Buffers in the azimuthal equidistant projection around the geography's centre. */
export function sphericalBuffer(geography: Geometry, radius: number, segments?: number): Geometry {
  if (geography.isEmpty) return planarBuffer(geography, radius, segments)
  const { WGS84 } = geodesic()
  const [longitude, latitude] = centerOf(geography)
  const flat = geography.mapped(wgs84, (x, y) => {
    const { s12, azi1 } = WGS84.Inverse(latitude, longitude, y, x)
    return [s12! * Math.sin(azi1! * radiansPerDegree), s12! * Math.cos(azi1! * radiansPerDegree)]
  })
  return planarBuffer(flat, radius, segments).mapped(wgs84, (east, north) => {
    const distance = Math.hypot(east, north)
    if (distance > (earthRadius * Math.PI) / 2) throw tooLarge('ST_Buffer')
    const { lon2, lat2 } = WGS84.Direct(latitude, longitude, Math.atan2(east, north) / radiansPerDegree, distance)
    return [lon2!, lat2!]
  })
}

function measured({ xy }: Geometry, isLine: boolean, spheroid: boolean): { perimeter: number; area?: number } {
  const { WGS84, Geodesic } = geodesic()
  const path = (spheroid ? WGS84 : new Geodesic(earthRadius, 0)).Polygon(isLine)
  for (let i = 0; i < xy.length; i += 2) path.AddPoint(xy[i + 1], xy[i])
  return path.Compute(false, true)
}

export function sphericalArea(geography: Geometry, spheroid = true): number {
  requireValidGeography(geography)
  let area = 0
  for (const { parts } of geography.primitives())
    for (const [i, ring] of parts.entries())
      area += (i === 0 ? 1 : -1) * Math.abs(measured(ring, false, spheroid).area!)
  return area
}

/** Returns the length of the line strings, or of the polygons' rings. */
export function sphericalLength(geography: Geometry, kind: number, spheroid = true): number {
  const paths = geography.primitives().flatMap((part) => (part.kind === kind ? part.paths() : []))
  return paths.reduce((sum, path) => sum + measured(path, true, spheroid).perimeter, 0)
}

/** Returns radians clockwise from north. */
export function sphericalAzimuth(from: Position, to: Position): number {
  return geodesic().WGS84.Inverse(from[1], from[0], to[1], to[0]).azi1! * radiansPerDegree
}

export function sphericalProject([longitude, latitude]: Position, distance: number, azimuth: number): Geometry {
  const { lon2, lat2 } = geodesic().WGS84.Direct(latitude, longitude, azimuth / radiansPerDegree, distance)
  return fromCoordinates(Kind.point, [lon2!, lat2!], wgs84)
}
