/** The two spaces that a spatial index covers: the plane, and longitude and latitude on the sphere. */
import type { IndexColumn } from '../../catalog/descriptors.ts'
import { operatorClassByOid } from '../../functions/registry.ts'
import { expanded, gapBetween, tolerance } from '../../functions/spatial/point-box.ts'
import {
  contactDistance,
  earthRadius,
  haversineDistance,
  radiansPerDegree,
  sphericalBox,
  spheroidDeviation,
} from '../../functions/spatial/spherical.ts'
import { boxOid, geographyOid, geometryOid, pointOid } from '../../types/oids.ts'
import { type Box, type Geometry, Kind } from '../../types/spatial/geometry.ts'
import type { Value } from '../../types/type.ts'

export interface Space {
  /** Grid cells per unit. It is part of the stored format, as is `boundsOf`. */
  readonly scale: number
  /** Contains the lower left corner of every entry. */
  readonly world: Box
  /** The radius of a nearest-neighbour search's first round, and a radius that covers everything. */
  readonly radii: readonly [first: number, last: number]
  /** Returns undefined for an empty value, or one with NaN. */
  boundsOf(value: Value): Box | undefined
  /** Returns boxes that together overlap the bounds of every value within `radius` of `box`. */
  around(box: Box, radius: number): Box[]
  /** Returns a lower bound of the distance between values within the two boxes. */
  leastDistance(a: Box, b: Box): number
}

export const everywhere: Box = { minX: -Infinity, minY: -Infinity, maxX: Infinity, maxY: Infinity }

/** Allows for the rounding errors of the exact distance. */
const understated = (distance: number): number => Math.max(0, distance * (1 - 1e-7) - tolerance)

const plane: Space = {
  scale: 2 ** 20,
  world: everywhere,
  radii: [1 / 64, 2 ** 33],
  boundsOf: (geometry: Geometry) => (geometry.isEmpty ? undefined : geometry.box),
  around: (box, radius) => [radius === Infinity ? everywhere : expanded(box, radius * (1 + 1e-7) + 2 * tolerance)],
  leastDistance: (a, b) => understated(gapBetween(a, b)) || 0,
}

const builtin: Space = { ...plane, boundsOf: (box: Box) => (Object.values(box).some(Number.isNaN) ? undefined : box) }

/**
 * Deleting a row recomputes its entry, possibly with another runtime's trigonometry. Rounding outward, after a margin that
 * takes round coordinates off the rounding boundary, hides differences in the last digits.
 */
function coarse({ minX, minY, maxX, maxY }: Box): Box {
  const up = (degrees: number): number => Math.ceil((degrees + Math.PI * 1e-8) * 2 ** 16) / 2 ** 16
  return { minX: -up(-minX), minY: -up(-minY), maxX: up(maxX), maxY: up(maxY) }
}

const leastCosine = ({ minY, maxY }: Box): number => Math.cos(Math.min(90, Math.max(-minY, maxY)) * radiansPerDegree)

const sphere: Space = {
  scale: 2 ** 41,
  world: { minX: -181, minY: -91, maxX: 181, maxY: 91 },
  radii: [1000, Math.PI * earthRadius],
  boundsOf(geography: Geometry) {
    if (geography.isEmpty) return undefined
    return geography.kind === Kind.point ? geography.box : coarse(sphericalBox(geography))
  },
  around(box, radius) {
    const angle = (radius * (1 + spheroidDeviation) + 2 * contactDistance) / earthRadius
    const minY = box.minY - angle / radiansPerDegree
    const maxY = box.maxY + angle / radiansPerDegree
    if (minY <= -90 || maxY >= 90) return [{ ...everywhere, minY, maxY }]
    const reach = Math.asin(Math.min(1, Math.sin(angle) / leastCosine(box))) / radiansPerDegree
    return [0, 360, -360].map((turn) => ({ minX: box.minX - reach + turn, minY, maxX: box.maxX + reach + turn, maxY }))
  },
  leastDistance(a, b) {
    const direct = Math.max(a.minX - b.maxX, b.minX - a.maxX)
    const wrapped = 360 - Math.max(a.maxX, b.maxX) + Math.min(a.minX, b.minX)
    const longitudes = Math.max(0, Math.min(direct, wrapped))
    const latitudes = Math.max(0, a.minY - b.maxY, b.minY - a.maxY)
    return understated(haversineDistance(longitudes, latitudes, leastCosine(a) * leastCosine(b)))
  },
}

const spaces = new Map<number, Space>([
  [pointOid, builtin],
  [boxOid, builtin],
  [geometryOid, plane],
  [geographyOid, sphere],
])

/** Returns undefined unless the column's operator class is spatial. */
export function spaceOf({ opclass }: IndexColumn): Space | undefined {
  return spaces.get(operatorClassByOid(opclass)?.input ?? 0)
}
