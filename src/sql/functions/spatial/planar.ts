/** Predicates, distances and overlays in the plane, computed by JSTS. */

import { DbError } from '../../../base/index.ts'
import {
  emptyGeometry,
  fromCoordinates,
  Geometry,
  invalidGeometry,
  Kind,
  kindNames,
  multiOffset,
  none,
  requireSameSrid,
  withinLimits,
} from '../../types/spatial/geometry.ts'
import type { Coordinate, Locator, Relation, Shape, ShapeFactory } from './jsts-types.ts'
import { jsts, timeLimited } from './libraries.ts'
import { isPlainlySimple, pathLength, ringArea } from './paths.ts'
import { encloses, gapBetween, hypotenuse, overlaps } from './point-box.ts'
import { circleAround, unionOfPoints } from './points.ts'

let factory: ShapeFactory | undefined
/** A query's constant geometry is converted, validated and indexed once. */
const converted = new WeakMap<Geometry, Shape>()
const validated = new WeakSet<Geometry>()
const locators = new WeakMap<Geometry, Locator>()

function coordinatesOf({ xy }: Geometry): Coordinate[] {
  const { Coordinate } = jsts().geom
  const coordinates: Coordinate[] = []
  for (let i = 0; i < xy.length; i += 2) coordinates.push(new Coordinate(xy[i], xy[i + 1]))
  return coordinates
}

function convert(geometry: Geometry): Shape {
  const { kind, parts } = geometry
  factory ??= new (jsts().geom.GeometryFactory)()
  if (geometry.isEmpty) return factory[`create${kindNames[kind]}`]()
  if (kind === Kind.point) return factory.createPoint(coordinatesOf(geometry)[0])
  if (kind === Kind.lineString) return factory.createLineString(coordinatesOf(geometry))
  if (kind !== Kind.polygon) return factory[`create${kindNames[kind]}`](geometry.primitives().map(convert))
  const [shell, ...holes] = parts.map((ring) => factory!.createLinearRing(coordinatesOf(ring)))
  return factory.createPolygon(shell, holes)
}

function toJsts(geometry: Geometry): Shape {
  if (geometry.kind === Kind.point) return convert(geometry)
  if (!converted.has(geometry)) converted.set(geometry, convert(geometry))
  return converted.get(geometry)!
}

function fromJsts(shape: Shape, srid: number): Geometry {
  const kind = kindNames.indexOf(shape.getGeometryType().replace('LinearRing', 'LineString'))
  if (shape.isEmpty()) return emptyGeometry(kind, srid)
  if (kind < Kind.polygon) {
    const xy: number[] = []
    for (const { x, y } of shape.getCoordinates()) xy.push(x, y)
    return fromCoordinates(kind, xy, srid)
  }
  const parts =
    kind === Kind.polygon
      ? Array.from({ length: shape.getNumInteriorRing() + 1 }, (_, i) =>
          i === 0 ? shape.getExteriorRing() : shape.getInteriorRingN(i - 1),
        )
      : Array.from({ length: shape.getNumGeometries() }, (_, i) => shape.getGeometryN(i))
  const members = parts.map((part) => fromJsts(part, srid))
  return new Geometry(kind, srid, none, members)
}

/** Runs JSTS on the operands, and reports its failures as SQL errors. */
function compute<T>(operands: readonly Geometry[], run: (...shapes: Shape[]) => T, pairs?: number): T {
  jsts()
  const points = operands.reduce((count, operand) => count + operand.pointCount, 0)
  try {
    return timeLimited(pairs ?? points ** 2, () => run(...operands.map(toJsts)))
  } catch (error) {
    if (error instanceof DbError) throw error
    throw new DbError('data_exception', `geometry operation failed: ${(error as Error).message}`, {
      hint: 'Check the operands with ST_IsValid, and the size of their coordinates.',
    })
  }
}

/** Returns the result of a JSTS operation, in the SRID of the first operand. */
export function construct(operands: readonly Geometry[], run: (...shapes: Shape[]) => Shape): Geometry {
  return withinLimits(fromJsts(compute(operands, run), operands[0].srid))
}

/** Returns the violated OGC rule and its place, or undefined for a valid geometry. */
export function invalidityOf(geometry: Geometry): { reason: string; x: number; y: number } | undefined {
  if (geometry.kind === Kind.point || validated.has(geometry)) return undefined
  if (geometry.kind === Kind.polygon && geometry.parts.length === 1 && isPlainlySimple(geometry.parts[0].xy))
    return undefined
  const error = compute([geometry], (shape) => new (jsts().operation.valid.IsValidOp)(shape).getValidationError())
  if (error !== null) return { reason: error.getMessage(), x: error.getCoordinate().x, y: error.getCoordinate().y }
  validated.add(geometry)
  return undefined
}

/** Topological operations have no defined result for an invalid polygon. */
export function requireValid(geometry: Geometry): void {
  const problem = geometry.primitives().some(({ kind }) => kind === Kind.polygon) ? invalidityOf(geometry) : undefined
  if (problem === undefined) return
  throw invalidGeometry(
    `${problem.reason} at (${problem.x} ${problem.y})`,
    'Find such polygons with ST_IsValid, and repair them with ST_MakeValid.',
  )
}

/** JSTS relates and overlays only homogeneous geometries. */
function requireHomogeneous(a: Geometry, b: Geometry): void {
  if (a.kind !== Kind.collection && b.kind !== Kind.collection) return
  throw new DbError('feature_not_supported', 'this operation does not support a GeometryCollection', {
    hint: 'Apply it to the members, which ST_GeometryN returns.',
  })
}

const isPolygonal = ({ kind }: Geometry): boolean => kind === Kind.polygon || kind === Kind.multiPolygon

/** JSTS's `Location`. */
const interior = 0
const exterior = 2

function locate(polygons: Geometry, { xy }: Geometry): number {
  const { algorithm, geom } = jsts()
  if (!locators.has(polygons)) {
    requireValid(polygons)
    locators.set(polygons, new algorithm.locate.IndexedPointInAreaLocator(toJsts(polygons)))
  }
  return locators.get(polygons)!.locate(new geom.Coordinate(xy[0], xy[1]))
}

/** Tests a DE-9IM relation. Bounding boxes and point-in-polygon tests decide most rows. */
export function relates(relation: Relation, a: Geometry, b: Geometry): boolean {
  requireSameSrid(a.srid, b.srid)
  if (!overlaps(a.box, b.box)) return relation === 'equalsTopo' && a.isEmpty && b.isEmpty
  if (a.kind === Kind.point && b.kind === Kind.point)
    return relation !== 'touches' && relation !== 'crosses' && relation !== 'overlaps'
  if (relation === 'intersects' && a.kind === Kind.point && b.kind !== Kind.point) return relates(relation, b, a)
  const encloser = relation === 'contains' || relation === 'covers'
  if (encloser && !encloses(a.box, b.box)) return false
  if ((encloser || relation === 'intersects') && b.kind === Kind.point && isPolygonal(a))
    return relation === 'contains' ? locate(a, b) === interior : locate(a, b) !== exterior
  if (relation === 'intersects' && a.kind === Kind.collection) {
    jsts()
    // Each pair of parts may be small, so the limit covers them all.
    return timeLimited(a.pointCount * b.pointCount, () =>
      a.parts.some((part) => relates(relation, part.withSrid(b.srid), b)),
    )
  }
  if (relation === 'intersects' && b.kind === Kind.collection) return relates(relation, b, a)
  requireHomogeneous(a, b)
  requireValid(a)
  requireValid(b)
  return compute([a, b], (left, right) => left[relation](right))
}

/** Returns null if either geometry is empty. */
export function planarDistance(a: Geometry, b: Geometry): number | null {
  requireSameSrid(a.srid, b.srid)
  if (a.isEmpty || b.isEmpty) return null
  if (a.kind === Kind.point && b.kind === Kind.point) return hypotenuse(a.xy[0] - b.xy[0], a.xy[1] - b.xy[1])
  return compute([a, b], (left, right) => left.distance(right), a.pointCount * b.pointCount)
}

export function checkedRadius(radius: number): number {
  if (radius >= 0) return radius
  throw new DbError('invalid_parameter_value', `the distance must be zero or more, not ${radius}`)
}

export function planarWithin(a: Geometry, b: Geometry, radius: number): boolean {
  checkedRadius(radius)
  requireSameSrid(a.srid, b.srid)
  if ((a.kind !== Kind.point || b.kind !== Kind.point) && gapBetween(a.box, b.box) > radius) return false
  const distance = planarDistance(a, b)
  return distance !== null && distance <= radius
}

const memberKind = ({ kind }: Geometry): number => (kind > Kind.polygon ? kind - multiOffset : kind)

export function overlay(operation: 'intersection' | 'difference' | 'union', a: Geometry, b: Geometry): Geometry {
  requireSameSrid(a.srid, b.srid)
  if (b.isEmpty) return operation === 'intersection' ? b : a
  if (a.isEmpty) return operation === 'union' ? b : a
  requireHomogeneous(a, b)
  requireValid(a)
  requireValid(b)
  if (operation === 'union') {
    if (a.kind === Kind.point && b.kind === Kind.point) return unionOfPoints([a, b], a.srid)
  } else if (a.kind === Kind.point) {
    const isKept = relates('intersects', a, b) === (operation === 'intersection')
    return isKept ? a.flat() : emptyGeometry(Kind.point, a.srid)
  } else if (operation === 'intersection') {
    if (b.kind === Kind.point) return overlay(operation, b, a)
    if (!overlaps(a.box, b.box)) return emptyGeometry(Math.min(memberKind(a), memberKind(b)), a.srid)
  }
  return construct([a, b], (left, right) => left[operation](right))
}

const maxQuadrantSegments = 100

/** @param segments the number of segments in a quarter circle */
export function planarBuffer(geometry: Geometry, radius: number, segments = 8): Geometry {
  if (!Number.isFinite(radius) || segments < 1 || segments > maxQuadrantSegments)
    throw new DbError(
      'invalid_parameter_value',
      `ST_Buffer needs a finite radius and 1 to ${maxQuadrantSegments} segments per quarter circle`,
    )
  const circle = geometry.kind === Kind.point ? circleAround(geometry, radius, segments) : undefined
  return circle ?? construct([geometry], (shape) => shape.buffer(radius, segments))
}

export function planarArea(geometry: Geometry): number {
  let area = 0
  for (const polygon of geometry.primitives()) {
    if (polygon.kind !== Kind.polygon) continue
    requireValid(polygon)
    area += polygon.parts.reduce((sum, { xy }, i) => (i === 0 ? ringArea(xy) : sum - ringArea(xy)), 0)
  }
  return area
}

/** Returns the length of the line strings, or of the polygons' rings. */
export function planarLength(geometry: Geometry, kind: number): number {
  let length = 0
  for (const part of geometry.primitives())
    if (part.kind === kind) length += part.paths().reduce((sum, { xy }) => sum + pathLength(xy), 0)
  return length
}
