/** The part of the JSTS bundle that is used. The package declares no types for the bundle. */

export interface Coordinate {
  readonly x: number
  readonly y: number
}

export type Relation = 'intersects' | 'contains' | 'covers' | 'touches' | 'crosses' | 'overlaps' | 'equalsTopo'

export interface Shape extends Record<Relation, (other: Shape) => boolean> {
  getGeometryType(): string
  getFactory(): ShapeFactory
  isEmpty(): boolean
  getCoordinates(): Coordinate[]
  getExteriorRing(): Shape
  getNumInteriorRing(): number
  getInteriorRingN(i: number): Shape
  getNumGeometries(): number
  getGeometryN(i: number): Shape
  distance(other: Shape): number
  getCentroid(): Shape
  convexHull(): Shape
  buffer(radius: number, quadrantSegments: number): Shape
  intersection(other: Shape): Shape
  difference(other: Shape): Shape
  /** Without an operand, merges the shape's own members. */
  union(other?: Shape): Shape
}

/** `createPoint`, `createPolygon` and so on. Without arguments they return an empty shape. */
export type ShapeFactory = Record<
  `create${string}`,
  (content?: Coordinate | Coordinate[] | Shape | Shape[], holes?: Shape[]) => Shape
>

export interface Locator {
  locate(point: Coordinate): number
}

interface Validator {
  getValidationError(): { getMessage(): string; getCoordinate(): Coordinate } | null
}

export interface Jsts {
  readonly geom: { Coordinate: new (x: number, y: number) => Coordinate; GeometryFactory: new () => ShapeFactory }
  readonly algorithm: { locate: { IndexedPointInAreaLocator: new (polygons: Shape) => Locator } }
  readonly simplify: { TopologyPreservingSimplifier: { simplify(shape: Shape, tolerance: number): Shape } }
  readonly operation: {
    polygonize: { Polygonizer: new () => { add(lines: Shape): void; getPolygons(): { toArray(): Shape[] } } }
    valid: { IsValidOp: new (shape: Shape) => Validator }
    distance: { DistanceOp: { nearestPoints(a: Shape, b: Shape): Coordinate[] } }
  }
}
