/**
 * The code of the postgis extension. tools/postgis-rows.ts declares the signatures. A function's prosrc is
 * `geometry_NAME` or `geography_NAME`, by the table below that holds it.
 */

import { compareBytes, DbError } from '../../../base/index.ts'
import { arrayOf, type SqlArray } from '../../types/container/array.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { parseJson } from '../../types/json/json-parser.ts'
import { formatJsonb, type Jsonb } from '../../types/json/jsonb.ts'
import { geometryOid, int4Oid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { formatCoordinate } from '../../types/spatial/coordinate-text.ts'
import { formatGeoJson, parseGeoJson } from '../../types/spatial/geojson.ts'
import {
  type Box,
  checkedSrid,
  dimensionSuffixes,
  extraCount,
  fromCoordinates,
  fromParts,
  type Geometry,
  hasM,
  hasZ,
  Kind,
  kindNames,
  requireSameSrid,
  wgs84,
} from '../../types/spatial/geometry.ts'
import { kindOfTypmod, parseGeometry, sridOfTypmod, toGeography } from '../../types/spatial/geometry-type.ts'
import { pointAt } from '../../types/spatial/point-box.ts'
import { readWkb, wkbOf } from '../../types/spatial/wkb.ts'
import { formatWkt, parseWkt } from '../../types/spatial/wkt.ts'
import { formatHex } from '../../types/string/bytea.ts'
import type { Value } from '../../types/type.ts'
import type { AggregateCode, FunctionCode, FunctionMaker } from '../function.ts'
import * as edit from './editors.ts'
import { jsts } from './libraries.ts'
import { makeValid } from './make-valid.ts'
import * as plane from './planar.ts'
import { encloses, expanded, overlaps } from './point-box.ts'
import { unionOfPoints } from './points.ts'
import * as sphere from './spherical.ts'

type G = Geometry

const wktDigits = 15
const geoJsonDigits = 9

const labelled = (g: G, srid: number | undefined): G => (srid === undefined ? g : g.withSrid(checkedSrid(srid)))
const compare = (a: G, b: G): number => Math.sign(compareBytes(wkbOf(a), wkbOf(b)))
export const geometryJson = (g: G): string => formatGeoJson(g, wktDigits, g.srid)

/** The box operators accept an operand without an SRID, as in `geom && ST_MakeEnvelope(0, 0, 1, 1)`. */
function boxTest(test: (a: Box, b: Box) => boolean): FunctionCode {
  return (a: G, b: G) => {
    if (a.srid !== 0 && b.srid !== 0) requireSameSrid(a.srid, b.srid)
    return !a.isEmpty && !b.isEmpty && test(a.box, b.box)
  }
}

function ofArray(combine: (members: G[]) => G): FunctionCode {
  return ({ items }: SqlArray) => {
    const members = items.filter((item) => item !== null)
    return members.length === 0 ? null : combine(members)
  }
}

/** ST_Collect of two geometries skips a NULL. */
const collectPair = (a: G | null, b: G | null): G | null => (a && b ? edit.collect([a, b]) : (a ?? b))

function unionAll(members: G[]): G {
  const all = edit.collect(members)
  if (all.kind === Kind.multiPoint && !all.isEmpty) return unionOfPoints(all.primitives(), all.srid)
  for (const member of members) plane.requireValid(member)
  return all.isEmpty ? members[0] : plane.construct([all], (shape) => shape.union())
}

/** Returns the clockwise angle from north in [0, 2π), or null if the points coincide. */
function azimuth(a: G, b: G, angle: (from: readonly number[], to: readonly number[]) => number): number | null {
  requireSameSrid(a.srid, b.srid)
  const [from, to] = [a, b].map((g) => edit.positionOf(g, 'ST_Azimuth'))
  if (a.isEmpty || b.isEmpty || (from[0] === to[0] && from[1] === to[1])) return null
  return (angle(from, to) + 2 * Math.PI) % (2 * Math.PI)
}

function closestPoint(a: G, b: G): G | null {
  requireSameSrid(a.srid, b.srid)
  if (a.isEmpty || b.isEmpty) return null
  if (a.kind === Kind.point) return a.flat()
  return plane.construct([a, b], (left, right) =>
    left.getFactory().createPoint(jsts().operation.distance.DistanceOp.nearestPoints(left, right)[0]),
  )
}

function simplify(g: G, tolerance: number): G {
  plane.checkedRadius(tolerance)
  return g.isEmpty
    ? g
    : plane.construct([g], (shape) => jsts().simplify.TopologyPreservingSimplifier.simplify(shape, tolerance))
}

function validityReason(g: G): string {
  const problem = plane.invalidityOf(g)
  if (problem === undefined) return 'Valid Geometry'
  return `${problem.reason}[${formatCoordinate(problem.x, wktDigits)} ${formatCoordinate(problem.y, wktDigits)}]`
}

/** PostGIS orders shapes along a space-filling curve, and the stored order here is that of their bytes. */
function unordered(): never {
  throw new DbError('feature_not_supported', '<, <=, > and >= are not supported for geometry and geography', {
    hint: 'Compare coordinates, or the results of ST_AsEWKB.',
  })
}

/** Serves both types. */
const shared: Record<string, FunctionCode> = {
  astext: (g: G, digits = wktDigits) => formatWkt(g, digits, false),
  asewkt: (g: G, digits = wktDigits) => formatWkt(g, digits, true),
  asbinary: (g: G) => wkbOf(g, 0, true),
  asewkb: (g: G) => wkbOf(g),
  asgeojson: (g: G, digits = geoJsonDigits) => formatGeoJson(g, digits, g.srid === wgs84 ? 0 : g.srid),
  srid: (g: G) => g.srid,
  geometrytype: (g: G) => kindNames[g.kind].toUpperCase() + (g.dimensions === hasM ? 'M' : ''),
  eq: (a: G, b: G) => compare(a, b) === 0,
  ne: (a: G, b: G) => compare(a, b) !== 0,
  lt: unordered,
  le: unordered,
  gt: unordered,
  ge: unordered,
}

const haveSameBox = boxTest((a, b) => encloses(a, b) && encloses(b, a))

function nonEmpty(g: G, name: string): G {
  if (g.isEmpty) throw new DbError('invalid_parameter_value', `${name} of a geography needs a point that is not empty`)
  return g
}

const geometry: Record<string, FunctionCode> = {
  ...shared,
  version: () => '3.3 LatticeDB subset',
  makepoint: (x: number, y: number, srid = 0) => fromCoordinates(Kind.point, [x, y], checkedSrid(srid)),
  makeenvelope: (minX: number, minY: number, maxX: number, maxY: number, srid = 0) =>
    edit.rectangle({ minX, minY, maxX, maxY }, checkedSrid(srid)),
  makeline(a: G, b: G) {
    if (a.kind !== Kind.multiPoint && b.kind !== Kind.multiPoint) return edit.makeLine([a, b])
    throw new DbError('invalid_parameter_value', 'ST_MakeLine takes a MultiPoint only in an array')
  },
  makeline_array: ofArray(edit.makeLine),
  makepointz: (x: number, y: number, z: number) => fromCoordinates(Kind.point, [x, y], 0, hasZ, [z]),
  typmoddims: (typmod: number) => (typmod < 0 ? null : 2 + extraCount(typmod & 3)),
  typmodsrid: sridOfTypmod,
  typmodtype: (typmod: number) =>
    (kindNames[kindOfTypmod(typmod)] ?? kindNames[0]) + dimensionSuffixes[Math.max(0, typmod) & 3],
  libversion: () => '3.3.0',
  z: (g: G) => (edit.positionOf(g, 'ST_Z').length > 0 && g.dimensions & hasZ ? g.zm[0] : null),
  m: (g: G) => (edit.positionOf(g, 'ST_M').length > 0 && g.dimensions & hasM ? g.zm.at(-1) : null),
  ndims: (g: G) => 2 + extraCount(g.dimensions),
  force2d: (g: G) => g.flat(),
  makepolygon: (shell: G) => fromParts(Kind.polygon, [shell], shell.srid),
  collect: collectPair,
  collect_array: ofArray(edit.collect),
  multi: edit.toMulti,
  parse: parseGeometry,
  fromtext: (text: string, srid?: number) => labelled(parseWkt(text), srid),
  fromwkb: (bytes: Uint8Array, srid?: number) => labelled(readWkb(bytes), srid),
  fromgeojson: parseGeoJson,
  fromjsonb: (value: Jsonb) => parseGeoJson(formatJsonb(value)),
  frompoint: ({ minX, minY }: Box) => fromCoordinates(Kind.point, [minX, minY]),
  fromgeography: (g: G) => g,
  tohex: (g: G) => formatHex(wkbOf(g)).toUpperCase(),
  tojson: geometryJson,
  tojsonb: (g: G) => parseJson(geometryJson(g)),
  topoint: (g: G) => (edit.positionOf(g, 'a cast to point').length === 0 ? null : pointAt(g.xy[0], g.xy[1])),

  x: (g: G) => edit.positionOf(g, 'ST_X')[0] ?? null,
  y: (g: G) => edit.positionOf(g, 'ST_Y')[1] ?? null,
  xmin: (g: G) => (g.isEmpty ? null : g.box.minX),
  ymin: (g: G) => (g.isEmpty ? null : g.box.minY),
  xmax: (g: G) => (g.isEmpty ? null : g.box.maxX),
  ymax: (g: G) => (g.isEmpty ? null : g.box.maxY),
  setsrid: labelled,
  transform: edit.transform,
  typename: (g: G) => `ST_${kindNames[g.kind]}`,
  dimension: edit.dimensionOf,
  npoints: (g: G) => g.pointCount,
  numgeometries: (g: G) => edit.membersOf(g).length,
  geometryn: (g: G, n: number) => edit.membersOf(g)[n - 1]?.withSrid(g.srid) ?? null,
  pointn: edit.pointN,
  startpoint: (g: G) => (g.isEmpty ? null : g.paths()[0].vertex(0, g.srid)),
  endpoint: (g: G) => edit.pointN(g, -1),
  exteriorring: (g: G) =>
    g.kind === Kind.polygon
      ? fromCoordinates(Kind.lineString, g.parts[0]?.xy ?? [], g.srid, g.dimensions, g.parts[0]?.zm)
      : null,
  isempty: (g: G) => g.isEmpty,
  isvalid: (g: G) => plane.invalidityOf(g) === undefined,
  isvalidreason: validityReason,

  distance: plane.planarDistance,
  distancesphere: (a: G, b: G) => {
    requireSameSrid(a.srid, b.srid)
    return sphere.sphericalDistance(toGeography(a), toGeography(b), false)
  },
  area: plane.planarArea,
  length: (g: G) => plane.planarLength(g, Kind.lineString),
  perimeter: (g: G) => plane.planarLength(g, Kind.polygon),
  azimuth: (a: G, b: G) => azimuth(a, b, (from, to) => Math.atan2(to[0] - from[0], to[1] - from[1])),

  box_overlaps: boxTest(overlaps),
  box_contains: boxTest(encloses),
  box_within: boxTest((a, b) => encloses(b, a)),
  box_same: (a: G, b: G) => (a.isEmpty && b.isEmpty) || haveSameBox(a, b),
  dwithin: plane.planarWithin,
  intersects: (a: G, b: G) => plane.relates('intersects', a, b),
  disjoint: (a: G, b: G) => !plane.relates('intersects', a, b),
  contains: (a: G, b: G) => plane.relates('contains', a, b),
  within: (a: G, b: G) => plane.relates('contains', b, a),
  covers: (a: G, b: G) => plane.relates('covers', a, b),
  coveredby: (a: G, b: G) => plane.relates('covers', b, a),
  touches: (a: G, b: G) => plane.relates('touches', a, b),
  crosses: (a: G, b: G) => plane.relates('crosses', a, b),
  overlaps: (a: G, b: G) => plane.relates('overlaps', a, b),
  equals: (a: G, b: G) => plane.relates('equalsTopo', a, b),

  buffer: plane.planarBuffer,
  centroid: (g: G) => plane.construct([g], (shape) => shape.getCentroid()),
  convexhull: (g: G) => (g.isEmpty ? g : plane.construct([g], (shape) => shape.convexHull())),
  envelope: edit.envelope,
  box2d: (g: G) => (g.isEmpty ? null : g.box),
  frombox: (box: Box) => edit.envelope(edit.rectangle(box, 0)),
  expandbox: (box: Box, by: number) => expanded(box, by),
  makevalid: makeValid,
  expand: (g: G, by: number) => (g.isEmpty ? g : edit.rectangle(expanded(g.box, by), g.srid)),
  intersection: (a: G, b: G) => plane.overlay('intersection', a, b),
  difference: (a: G, b: G) => plane.overlay('difference', a, b),
  union: (a: G, b: G) => plane.overlay('union', a, b),
  union_array: ofArray(unionAll),
  closestpoint: closestPoint,
  simplifypreservetopology: simplify,
}

const geography: Record<string, FunctionCode> = {
  ...shared,
  fromgeometry: toGeography,
  fromtext: (text: string) => toGeography(parseWkt(text)),
  fromwkb: (bytes: Uint8Array) => toGeography(readWkb(bytes)),
  isvalid: (g: G) => sphere.geographyInvalidity(g) === undefined,
  distance: (a: G, b: G, spheroid = true) => sphere.sphericalDistance(a, b, spheroid),
  distancesphere: (a: G, b: G) => sphere.sphericalDistance(a, b, false),
  area: sphere.sphericalArea,
  length: (g: G, spheroid?: boolean) => sphere.sphericalLength(g, Kind.lineString, spheroid),
  perimeter: (g: G, spheroid?: boolean) => sphere.sphericalLength(g, Kind.polygon, spheroid),
  azimuth: (a: G, b: G) => azimuth(nonEmpty(a, 'ST_Azimuth'), nonEmpty(b, 'ST_Azimuth'), sphere.sphericalAzimuth),
  project: (g: G, distance: number, angle: number) =>
    sphere.sphericalProject(edit.positionOf(nonEmpty(g, 'ST_Project'), 'ST_Project'), distance, angle),
  box_overlaps: sphere.sphericalBoxesOverlap,
  dwithin: sphere.sphericalWithin,
  intersects: sphere.sphericalIntersects,
  covers: sphere.sphericalCovers,
  coveredby: (a: G, b: G) => sphere.sphericalCovers(b, a),
  buffer: sphere.sphericalBuffer,
}

/**
 * Passes the SQL arguments alone, so that omitted ones take their defaults. A call site keeps its last result: the
 * parameters in `ST_Buffer(ST_GeomFromText($1), $2)` are the same for every row.
 */
function makerOf(code: FunctionCode): FunctionMaker {
  return ({ argTypes }, { types }) => {
    const { length } = argTypes
    // An array variable may change in place.
    const keeps = argTypes.every((type) => types.type(type).category !== 'A')
    const last: Value[] = Array.from({ length: 5 })
    let result: Value
    const changed = (i: number, value: Value): boolean => {
      if (i >= length || Object.is(value, last[i])) return false
      last[i] = value
      return true
    }
    return (a, b, c, d, e) => {
      const changes = +changed(0, a) + +changed(1, b) + +changed(2, c) + +changed(3, d) + +changed(4, e)
      if (keeps && changes === 0 && result !== undefined) return result
      // A call that throws leaves no result.
      result = undefined
      result = code(last[0], last[1], last[2], last[3], last[4])
      return result
    }
  }
}

export const postgisMakers: Record<string, FunctionMaker> = Object.fromEntries(
  Object.entries({ geometry, geography }).flatMap(([type, table]) =>
    Object.entries(table).map(([name, code]) => [`${type}_${name}`, makerOf(code)]),
  ),
)

function collecting(combine: (members: G[]) => G): AggregateCode<G[]> {
  return {
    strict: true,
    collects: true,
    init: () => [],
    step(members, member: G) {
      members.push(member)
      return members
    },
    finish: (members) => (members.length === 0 ? null : combine([...members])),
  }
}

const extent: AggregateCode<Box | null> = {
  strict: true,
  init: () => null,
  step(all, { box, isEmpty }: G) {
    if (isEmpty) return all
    const { minX, minY, maxX, maxY } = all ?? box
    return {
      minX: Math.min(minX, box.minX),
      minY: Math.min(minY, box.minY),
      maxX: Math.max(maxX, box.maxX),
      maxY: Math.max(maxY, box.maxY),
    }
  },
  finish: (all) => all,
}

/** ST_Dump: each point, line string and polygon, with its positions in the collections around it. */
export function dumpGeometry(whole: G): SqlRecord[] {
  const types = [builtinType(1007), builtinType(geometryOid)]
  const rowsOf = (g: G, path: number[]): SqlRecord[] =>
    g.kind > Kind.polygon
      ? g.parts.flatMap((part, i) => rowsOf(part, [...path, i + 1]))
      : [new SqlRecord(types, [arrayOf(int4Oid, path), g.withSrid(whole.srid)], ['path', 'geom'])]
  return whole.isEmpty ? [] : rowsOf(whole, [])
}

export const postgisAggregates: Record<string, AggregateCode> = {
  st_extent: extent,
  st_collect: collecting(edit.collect),
  st_makeline: collecting(edit.makeLine),
  st_union: collecting(unionAll),
}
