/**
 * ST_MakeValid by the linework method, which loses no vertex. The rings are noded into a planar graph. A face is inside if the
 * least number of edges between it and the outside is odd. Edges and points that bound no area stay as lines and points.
 */
import { fromParts, type Geometry, Kind } from '../../types/spatial/geometry.ts'
import { collect, membersOf, toMulti } from './editors.ts'
import { jsts } from './libraries.ts'
import { construct, invalidityOf } from './planar.ts'

const isCollapsed = ({ xy }: Geometry): boolean => xy.every((n, i) => n === xy[i % 2])

/** Also splits lines where they cross. */
const unionOf = (members: readonly Geometry[]): Geometry => construct([collect(members)], (shape) => shape.union())

/** Names each segment, whatever its direction. */
function segmentsOf(shape: Geometry): string[] {
  return shape
    .paths()
    .flatMap(({ xy }) =>
      Array.from({ length: xy.length / 2 - 1 }, (_, i) =>
        [xy.slice(2 * i, 2 * i + 2), xy.slice(2 * i + 2, 2 * i + 4)].sort().join(),
      ),
    )
}

function facesOf(edges: Geometry): readonly Geometry[] {
  return construct([edges], (shape) => {
    const polygonizer = new (jsts().operation.polygonize.Polygonizer)()
    polygonizer.add(shape)
    return shape.getFactory().createGeometryCollection(polygonizer.getPolygons().toArray())
  }).parts
}

function verticesOf(shape: Geometry): string[] {
  return shape
    .paths()
    .flatMap(({ xy }) => Array.from({ length: xy.length / 2 }, (_, i) => xy.slice(2 * i, 2 * i + 2).join()))
}

function areasAndLines(edges: Geometry): (readonly Geometry[])[] {
  const sides = new Map<string, Geometry[]>()
  for (const face of facesOf(edges))
    for (const segment of segmentsOf(face)) sides.set(segment, [...(sides.get(segment) ?? []), face])
  // A breadth-first search from the outside.
  const isInside = new Map<Geometry, boolean>()
  for (const faces of sides.values()) if (faces.length === 1) isInside.set(faces[0], true)
  for (const [face, inside] of isInside)
    for (const next of segmentsOf(face).flatMap((segment) => sides.get(segment)!))
      if (!isInside.has(next)) isInside.set(next, !inside)
  const inner = [...isInside.keys()].filter((face) => isInside.get(face))
  const boundsArea = (edge: Geometry): boolean =>
    sides.get(segmentsOf(edge)[0])?.filter((face) => isInside.get(face)).length === 1
  return [inner.length === 0 ? [] : membersOf(unionOf(inner)), membersOf(edges).filter((edge) => !boundsArea(edge))]
}

export function makeValid(geometry: Geometry): Geometry {
  const { kind, srid } = geometry
  if (invalidityOf(geometry) === undefined) return geometry
  if (kind === Kind.collection) return fromParts(kind, geometry.flat().parts.map(makeValid), srid)
  const paths = geometry
    .flat()
    .paths()
    .map((path) => path.withSrid(srid))
  const lines = paths.filter((path) => !isCollapsed(path))
  let points = paths.filter(isCollapsed).map((path) => path.vertex(0, srid))
  const isPolygonal = kind === Kind.polygon || kind === Kind.multiPolygon
  const edges = isPolygonal && lines.length > 0 ? unionOf(lines) : undefined
  if (isPolygonal && points.length > 1) points = [...membersOf(unionOf(points))]
  const vertices = new Set(edges && verticesOf(edges))
  points = points.filter(({ xy }) => !vertices.has(xy.join()))
  const joined = (members: readonly Geometry[]): Geometry[] => (members.length > 1 ? [collect(members)] : [...members])
  const [result] = joined(
    [...(edges ? areasAndLines(edges) : [lines.flatMap((line) => membersOf(unionOf([line])))]), points].flatMap(joined),
  )
  return kind > Kind.polygon ? toMulti(result) : result
}
