/** Constructors, accessors and coordinate transformations that need no library. */
import { DbError } from '../../../base/index.ts'
import {
  type Box,
  extraCount,
  fromCoordinates,
  fromParts,
  type Geometry,
  Kind,
  kindNames,
  multiOffset,
  requireSameSrid,
  wgs84,
  withinLimits,
} from '../../types/spatial/geometry.ts'
import { radiansPerDegree } from './spherical.ts'

export function rectangle({ minX, minY, maxX, maxY }: Box, srid: number): Geometry {
  const ring = fromCoordinates(Kind.lineString, [minX, minY, minX, maxY, maxX, maxY, maxX, minY, minX, minY])
  return fromParts(Kind.polygon, [ring], srid)
}

export function envelope(geometry: Geometry): Geometry {
  if (geometry.isEmpty) return geometry
  const { box, srid } = geometry
  if (box.minX !== box.maxX && box.minY !== box.maxY) return rectangle(box, srid)
  if (box.minX === box.maxX && box.minY === box.maxY) return fromCoordinates(Kind.point, [box.minX, box.minY], srid)
  return fromCoordinates(Kind.lineString, [box.minX, box.minY, box.maxX, box.maxY], srid)
}

function sharedSrid(geometries: readonly Geometry[]): number {
  const { srid } = geometries[0]
  for (const other of geometries) requireSameSrid(srid, other.srid)
  return srid
}

/** Returns a multi-geometry if all members have one simple type, and a collection otherwise. */
export function collect(members: readonly Geometry[]): Geometry {
  const [{ kind }] = members
  const isMulti = kind <= Kind.polygon && members.every((member) => member.kind === kind)
  return withinLimits(fromParts(isMulti ? kind + multiOffset : Kind.collection, members, sharedSrid(members)))
}

/** Joins points and line strings. A line string that starts at the previous end does not repeat it. */
export function makeLine(members: readonly Geometry[]): Geometry {
  const xy: number[] = []
  const zm: number[] = []
  const dimensions = members.reduce((all, member) => all | member.dimensions, 0)
  const other = members.find(({ kind }) => kind !== Kind.point && kind !== Kind.lineString && kind !== Kind.multiPoint)
  if (other !== undefined)
    throw new DbError(
      'invalid_parameter_value',
      `ST_MakeLine takes points and line strings, not a ${kindNames[other.kind]}`,
    )
  for (const member of members)
    for (const part of member.primitives()) {
      const repeats = part.kind === Kind.lineString && part.xy[0] === xy.at(-2) && part.xy[1] === xy.at(-1)
      for (let i = repeats ? 2 : 0; i < part.xy.length; i++) xy.push(part.xy[i])
      for (let i = repeats ? extraCount(dimensions) : 0; i < part.zm.length; i++) zm.push(part.zm[i])
    }
  // A group of one row is common, and a line string needs two points.
  const padded = (all: number[]): number[] => (xy.length === 2 ? [...all, ...all] : all)
  return withinLimits(fromCoordinates(Kind.lineString, padded(xy), sharedSrid(members), dimensions, padded(zm)))
}

export function toMulti(geometry: Geometry): Geometry {
  if (geometry.kind > Kind.polygon) return geometry
  return geometry.isEmpty
    ? fromParts(geometry.kind + multiOffset, [], geometry.srid, geometry.dimensions)
    : collect([geometry])
}

/** Returns the coordinates of a point, which are none if it is empty. */
export function positionOf({ kind, xy }: Geometry, caller: string): readonly number[] {
  if (kind === Kind.point) return xy
  throw new DbError('invalid_parameter_value', `${caller} needs a Point, not a ${kindNames[kind]}`)
}

/** Counts from 1, or backwards from -1. */
export function pointN(line: Geometry, n: number): Geometry | null {
  const { kind, xy, srid } = line
  const at = n < 0 ? xy.length + 2 * n : 2 * (n - 1)
  if (kind !== Kind.lineString || at < 0 || at >= xy.length) return null
  return line.vertex(at / 2, srid)
}

export function membersOf(geometry: Geometry): readonly Geometry[] {
  return geometry.isEmpty ? [] : geometry.kind > Kind.polygon ? geometry.parts : [geometry]
}

export function dimensionOf({ kind, parts }: Geometry): number {
  if (kind !== Kind.collection) return (kind - 1) % multiOffset
  return parts.reduce((most, part) => Math.max(most, dimensionOf(part)), 0)
}

const webMercator = 3857
const equatorRadius = 6_378_137

export function transform(geometry: Geometry, srid: number): Geometry {
  if (geometry.srid === srid && srid !== 0) return geometry
  if (geometry.srid === wgs84 && srid === webMercator)
    return geometry.mapped(srid, (x, y) => {
      if (Math.abs(y) >= 90) throw new DbError('invalid_parameter_value', `latitude ${y} is outside Web Mercator`)
      return [equatorRadius * x * radiansPerDegree, equatorRadius * Math.asinh(Math.tan(y * radiansPerDegree))]
    })
  if (geometry.srid === webMercator && srid === wgs84)
    return geometry.mapped(srid, (x, y) => [
      x / equatorRadius / radiansPerDegree,
      Math.atan(Math.sinh(y / equatorRadius)) / radiansPerDegree,
    ])
  throw new DbError('feature_not_supported', `ST_Transform cannot convert SRID ${geometry.srid} to ${srid}`, {
    hint: 'It converts between 4326 and 3857. Label a geometry that has no SRID with ST_SetSRID.',
  })
}
