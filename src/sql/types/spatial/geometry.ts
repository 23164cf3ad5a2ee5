/** The value of `geometry` and `geography`: an OGC Simple Feature with its SRID. Z and M are stored, and computations ignore them. Values are immutable. */
import { DbError } from '../../../base/index.ts'

/** The type codes of WKB. */
export const Kind = {
  point: 1,
  lineString: 2,
  polygon: 3,
  multiPoint: 4,
  multiLineString: 5,
  multiPolygon: 6,
  collection: 7,
} as const

/** By type code. */
export const kindNames: readonly string[] = [
  'Geometry',
  'Point',
  'LineString',
  'Polygon',
  'MultiPoint',
  'MultiLineString',
  'MultiPolygon',
  'GeometryCollection',
]

/** The type code of a multi-geometry is that of its members plus this. */
export const multiOffset = 3
export const wgs84 = 4326
export const maxSrid = 999_999
export const maxPoints = 1_000_000
export const maxDepth = 32

/** An axis-aligned rectangle: a bounding box, and the value of the type `box`. */
export interface Box {
  readonly minX: number
  readonly minY: number
  readonly maxX: number
  readonly maxY: number
}

export const none: readonly never[] = []

/** The bits of `Geometry.dimensions`, as in a typmod. */
export const hasZ = 2
export const hasM = 1
export const dimensionSuffixes = ['', 'M', 'Z', 'ZM'] as const
/** The number of coordinates that a vertex has beyond x and y. */
export const extraCount = (dimensions: number): number => (dimensions >> 1) + (dimensions & hasM)

export class Geometry {
  readonly kind: number
  /** 0 is unknown. Only the outermost geometry's SRID counts. */
  readonly srid: number
  /** x, y, x, y, … of a point or a line string. */
  readonly xy: readonly number[]
  /** The rings of a polygon as line strings, the shell first, or the members of a collection. */
  readonly parts: readonly Geometry[]
  readonly dimensions: number
  /** For each vertex of `xy`: z, then m, as far as `dimensions` has them. */
  readonly zm: readonly number[]
  #box: Box | undefined

  /** Does not validate: see `fromCoordinates` and `fromParts`. */
  constructor(
    kind: number,
    srid: number,
    xy: readonly number[],
    parts: readonly Geometry[],
    dimensions = 0,
    zm: readonly number[] = none,
  ) {
    this.dimensions = dimensions
    this.zm = zm
    this.kind = kind
    this.srid = srid
    this.xy = xy
    this.parts = parts
  }

  get isEmpty(): boolean {
    return this.xy.length === 0 && this.parts.every((part) => part.isEmpty)
  }

  get pointCount(): number {
    return this.parts.reduce((count, part) => count + part.pointCount, this.xy.length / 2)
  }

  /** An empty geometry has an inverted box, which overlaps nothing. */
  get box(): Box {
    if (this.#box !== undefined) return this.#box
    const box = { minX: Infinity, minY: Infinity, maxX: -Infinity, maxY: -Infinity }
    this.#widen(box)
    this.#box = box
    return box
  }

  #widen(box: { -readonly [K in keyof Box]: number }): void {
    const { xy, parts } = this
    for (let i = 0; i < xy.length; i += 2) {
      box.minX = Math.min(box.minX, xy[i])
      box.minY = Math.min(box.minY, xy[i + 1])
      box.maxX = Math.max(box.maxX, xy[i])
      box.maxY = Math.max(box.maxY, xy[i + 1])
    }
    for (let i = 0; i < parts.length; i++) parts[i].#widen(box)
  }

  /** Returns the non-empty points, line strings and polygons at any depth. */
  primitives(found: Geometry[] = []): Geometry[] {
    if (this.kind > Kind.polygon) for (const part of this.parts) part.primitives(found)
    else if (!this.isEmpty) found.push(this)
    return found
  }

  /** Returns the points, line strings and rings at any depth. */
  paths(found: Geometry[] = []): Geometry[] {
    if (this.xy.length > 0) found.push(this)
    else for (const part of this.parts) part.paths(found)
    return found
  }

  withSrid(srid: number): Geometry {
    return srid === this.srid ? this : new Geometry(this.kind, srid, this.xy, this.parts, this.dimensions, this.zm)
  }

  /** Returns a vertex of a point or a line string. */
  vertex(index: number, srid: number): Geometry {
    const count = extraCount(this.dimensions)
    const zm = this.zm.slice(count * index, count * (index + 1))
    return new Geometry(Kind.point, srid, this.xy.slice(2 * index, 2 * index + 2), none, this.dimensions, zm)
  }

  /** Returns a copy without Z and M. */
  flat(): Geometry {
    return this.dimensions === 0
      ? this
      : new Geometry(
          this.kind,
          this.srid,
          this.xy,
          this.parts.map((part) => part.flat()),
        )
  }

  /** Returns a copy with each vertex moved. */
  mapped(srid: number, move: (x: number, y: number) => readonly [number, number]): Geometry {
    const xy: number[] = []
    for (let i = 0; i < this.xy.length; i += 2) xy.push(...move(this.xy[i], this.xy[i + 1]))
    requireFinite(xy)
    const parts = this.parts.map((part) => part.mapped(srid, move))
    return new Geometry(this.kind, srid, xy, parts, this.dimensions, this.zm)
  }
}

export function invalidGeometry(cause: string, hint?: string): DbError {
  return new DbError('invalid_parameter_value', `invalid geometry: ${cause}`, { hint })
}

export function mixedDimensions(): DbError {
  return invalidGeometry('its points have different numbers of coordinates', 'Give all of them Z, or use ST_Force2D.')
}

export function checkedSrid(srid: number): number {
  if (srid <= maxSrid) return Math.max(0, srid)
  throw new DbError('invalid_parameter_value', `SRID ${srid} is out of range`, { hint: `Use 0 to ${maxSrid}.` })
}

export function requireSameSrid(a: number, b: number): void {
  if (a === b) return
  throw new DbError('invalid_parameter_value', `operation on mixed SRID geometries: ${a} and ${b}`, {
    hint: 'Label a geometry with ST_SetSRID, or convert it with ST_Transform.',
  })
}

function requireFinite(xy: readonly number[]): void {
  for (let i = 0; i < xy.length; i++) if (!Number.isFinite(xy[i])) throw invalidGeometry(`a coordinate is ${xy[i]}`)
}

/** Returns a validated point or line string. */
export function fromCoordinates(
  kind: number,
  xy: readonly number[],
  srid = 0,
  dimensions = 0,
  zm: readonly number[] = none,
): Geometry {
  requireFinite(xy)
  if (2 * zm.length !== xy.length * extraCount(dimensions)) throw mixedDimensions()
  if (kind === Kind.point && xy.length > 2) throw invalidGeometry('a point has more than one position')
  if (kind === Kind.lineString && xy.length === 2) throw invalidGeometry('a line string needs at least 2 points')
  return new Geometry(kind, srid, xy, none, dimensions, zm)
}

/** Returns a validated polygon or collection. Self-intersections are left to the functions that they would mislead. */
export function fromParts(kind: number, parts: readonly Geometry[], srid = 0, declared = 0): Geometry {
  const dimensions = parts.reduce((all, part) => all | part.dimensions, declared)
  if (parts.some((part) => part.dimensions !== dimensions && !part.isEmpty)) throw mixedDimensions()
  const member = kind === Kind.polygon ? Kind.lineString : kind - multiOffset
  for (const { kind: found, xy } of kind === Kind.collection ? none : parts) {
    if (found !== member) throw invalidGeometry(`a ${kindNames[kind]} cannot contain a ${kindNames[found]}`)
    if (kind !== Kind.polygon) continue
    if (xy.length < 8) throw invalidGeometry('a ring needs at least 4 points', 'The last point repeats the first.')
    if (xy[0] !== xy.at(-2) || xy[1] !== xy.at(-1))
      throw invalidGeometry('a ring is not closed', 'Repeat the first point at the end.')
  }
  return new Geometry(
    kind,
    srid,
    none,
    parts.map((part) => asEmpty(part, dimensions)),
    dimensions,
  )
}

/** An empty part takes the dimensions of the whole. */
function asEmpty(part: Geometry, dimensions: number): Geometry {
  return part.dimensions === dimensions
    ? part
    : new Geometry(
        part.kind,
        part.srid,
        none,
        part.parts.map((inner) => asEmpty(inner, dimensions)),
        dimensions,
      )
}

export function emptyGeometry(kind: number, srid = 0): Geometry {
  return new Geometry(kind, srid, none, none)
}

/** Bounds the size and the nesting of one geometry. */
export class GeometryBudget {
  #points = 0
  #parts = 0

  addPoints(count: number): void {
    this.#points += count
    if (this.#points > maxPoints) throw exceeded(`more than ${maxPoints} points`)
  }

  addPart(depth: number): void {
    if (depth > maxDepth) throw exceeded(`collections nested more than ${maxDepth} deep`)
    // The outermost geometry is not a part.
    if (this.#parts++ > maxPoints) throw exceeded(`more than ${maxPoints} parts`)
  }
}

/** Checks a computed geometry against the limits of the readers, which must accept it again. */
export function withinLimits(geometry: Geometry, budget = new GeometryBudget(), depth = 0): Geometry {
  budget.addPart(depth)
  budget.addPoints(geometry.xy.length / 2)
  for (const part of geometry.parts) withinLimits(part, budget, depth + Number(geometry.kind === Kind.collection))
  return geometry
}

function exceeded(what: string): DbError {
  return new DbError('program_limit_exceeded', `geometry has ${what}`, { hint: 'Simplify it, or split it into rows.' })
}
