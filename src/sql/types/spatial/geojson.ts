/** GeoJSON geometry objects (RFC 7946), with the `crs` member of the 2008 specification. */
import { DbError } from '../../../base/index.ts'
import { formatPositions } from './coordinate-text.ts'
import {
  checkedSrid,
  fromCoordinates,
  fromParts,
  type Geometry,
  GeometryBudget,
  hasZ,
  Kind,
  kindNames,
  maxPoints,
  multiOffset,
  wgs84,
} from './geometry.ts'

/** Bounds the work of JSON.parse, which runs before the points are counted. */
const maxLength = 64 * maxPoints

function malformed(cause: string, hint?: string): DbError {
  return new DbError('invalid_text_representation', `invalid GeoJSON: ${cause}`, { hint })
}

function listOf(value: unknown, what: string): unknown[] {
  if (Array.isArray(value)) return value
  throw malformed(`${what} must be an array`)
}

function positionOf(value: unknown, budget: GeometryBudget): number[] {
  const position = listOf(value, 'a position')
  if (position.length < 2 || !position.every((n) => typeof n === 'number'))
    throw malformed('a position must have two numbers', 'Write it as [longitude, latitude].')
  if (position.length > 3) throw malformed('a position has more than three numbers')
  budget.addPoints(1)
  return position
}

function shapeOf(kind: number, value: unknown, budget: GeometryBudget, depth: number): Geometry {
  budget.addPart(depth)
  const items = listOf(value, `the coordinates of a ${kindNames[kind]}`)
  if (kind < Kind.polygon) {
    const positions = (kind === Kind.point && items.length > 0 ? [items] : items).map((item) =>
      positionOf(item, budget),
    )
    const z = positions.flatMap((position) => position.slice(2))
    return fromCoordinates(
      kind,
      positions.flatMap((position) => position.slice(0, 2)),
      0,
      z.length > 0 ? hasZ : 0,
      z,
    )
  }
  const member = kind === Kind.polygon ? Kind.lineString : kind - multiOffset
  const parts = items.map((item) => shapeOf(member, item, budget, depth))
  return fromParts(kind, parts)
}

function geometryOf(value: unknown, budget: GeometryBudget, depth: number): Geometry {
  const { type, coordinates, geometries } = (value ?? {}) as Record<string, unknown>
  if (typeof type !== 'string') throw malformed('a geometry must be an object with a "type"')
  const kind = kindNames.findIndex((name) => name.toLowerCase() === type.toLowerCase())
  if (kind < Kind.point)
    throw malformed(
      `"${type.slice(0, 40).toWellFormed()}" is not a geometry type`,
      `Use one of ${kindNames.slice(1).join(', ')}. For a Feature, pass its "geometry".`,
    )
  if (kind !== Kind.collection) return shapeOf(kind, coordinates, budget, depth)
  budget.addPart(depth)
  const members = listOf(geometries, '"geometries"').map((member) => geometryOf(member, budget, depth + 1))
  return fromParts(kind, members)
}

function sridOf({ crs }: { crs?: { properties?: { name?: unknown } } | null }): number {
  if (crs === undefined || crs === null) return wgs84
  const name = crs.properties?.name
  const match = typeof name === 'string' ? /(?:EPSG:(?:[\d.]{0,8}:)?(\d{1,9})|CRS84)$/.exec(name) : null
  if (match === null) throw malformed('"crs" does not name an EPSG code', 'Use a name such as "EPSG:3857".')
  return checkedSrid(Number(match[1] ?? wgs84))
}

export function parseGeoJson(text: string): Geometry {
  if (text.length > maxLength)
    throw new DbError('program_limit_exceeded', `GeoJSON text is longer than ${maxLength} characters`, {
      hint: 'Simplify the geometry, or split it into rows.',
    })
  let value: object
  try {
    // trim() also removes a byte order mark.
    value = JSON.parse(text.trim())
  } catch (error) {
    throw malformed((error as Error).message.toWellFormed())
  }
  return geometryOf(value, new GeometryBudget(), 0).withSrid(sridOf(value))
}

/** An SRID of 0 leaves out `crs`. */
export function formatGeoJson(geometry: Geometry, digits: number, srid: number): string {
  const coordinates = (shape: Geometry): string => {
    const { kind, parts } = shape
    if (kind >= Kind.polygon) return `[${parts.map(coordinates).join(',')}]`
    const positions = formatPositions(shape, digits, ',', shape.dimensions & hasZ ? 1 : 0)
    return `[${kind === Kind.point ? positions.join() : positions.map((position) => `[${position}]`).join(',')}]`
  }
  const crs = srid === 0 ? '' : `"crs":{"type":"name","properties":{"name":"EPSG:${srid}"}},`
  const content =
    geometry.kind === Kind.collection
      ? `"geometries":[${geometry.parts.map((part) => formatGeoJson(part, digits, 0)).join(',')}]`
      : `"coordinates":${coordinates(geometry)}`
  return `{"type":"${kindNames[geometry.kind]}",${crs}${content}}`
}
