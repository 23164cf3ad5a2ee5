/** The operators and functions of `point` and `box`, by prosrc. Comparisons have PostgreSQL's tolerance. */
import { DbError } from '../../../base/index.ts'
import type { Box } from '../../types/spatial/geometry.ts'
import { boxOf, pointAt } from '../../types/spatial/point-box.ts'
import type { FunctionCode } from '../function.ts'

export const tolerance = 1e-6

const equal = (a: number, b: number): boolean => a === b || Math.abs(a - b) <= tolerance
const less = (a: number, b: number): boolean => a + tolerance < b
const atMost = (a: number, b: number): boolean => a <= b + tolerance

/** Returns the least distance between two boxes. */
export function gapBetween(a: Box, b: Box): number {
  const dx = Math.max(0, a.minX - b.maxX, b.minX - a.maxX)
  const dy = Math.max(0, a.minY - b.maxY, b.minY - a.maxY)
  return hypotenuse(dx, dy)
}

/** Math.hypot is slow, and only needed where the squares overflow. */
export function hypotenuse(dx: number, dy: number): number {
  const squared = dx * dx + dy * dy
  return squared < Infinity ? Math.sqrt(squared) : Math.hypot(dx, dy)
}

export function overlaps(a: Box, b: Box): boolean {
  return a.minX <= b.maxX && b.minX <= a.maxX && a.minY <= b.maxY && b.minY <= a.maxY
}

export function encloses(a: Box, b: Box): boolean {
  return a.minX <= b.minX && b.maxX <= a.maxX && a.minY <= b.minY && b.maxY <= a.maxY
}

export function expanded({ minX, minY, maxX, maxY }: Box, by: number): Box {
  return { minX: minX - by, minY: minY - by, maxX: maxX + by, maxY: maxY + by }
}

const width = (box: Box): number => box.maxX - box.minX
const height = (box: Box): number => box.maxY - box.minY
const area = (box: Box): number => width(box) * height(box)
const center = (box: Box): Box => pointAt((box.minX + box.maxX) / 2, (box.minY + box.maxY) / 2)
const distance = (a: Box, b: Box): number => hypotenuse(a.minX - b.minX, a.minY - b.minY)

const same = (a: Box, b: Box): boolean =>
  equal(a.minX, b.minX) && equal(a.minY, b.minY) && equal(a.maxX, b.maxX) && equal(a.maxY, b.maxY)
const touches = (a: Box, b: Box): boolean =>
  atMost(a.minX, b.maxX) && atMost(b.minX, a.maxX) && atMost(a.minY, b.maxY) && atMost(b.minY, a.maxY)
const contains = (a: Box, b: Box): boolean =>
  atMost(a.minX, b.minX) && atMost(b.maxX, a.maxX) && atMost(a.minY, b.minY) && atMost(b.maxY, a.maxY)
const bound = (a: Box, b: Box): Box =>
  boxOf(Math.min(a.minX, b.minX), Math.min(a.minY, b.minY), Math.max(a.maxX, b.maxX), Math.max(a.maxY, b.maxY))

type Arithmetic = (x: number, y: number, u: number, v: number) => Box

/** Points are complex numbers: multiplication scales and rotates. */
const arithmetic: Readonly<Record<string, Arithmetic>> = {
  add: (x, y, u, v) => pointAt(x + u, y + v),
  sub: (x, y, u, v) => pointAt(x - u, y - v),
  mul: (x, y, u, v) => pointAt(x * u - y * v, x * v + y * u),
  div: (x, y, u, v) => {
    const norm = u * u + v * v
    if (norm === 0) throw new DbError('division_by_zero', 'division by zero')
    return pointAt((x * u + y * v) / norm, (y * u - x * v) / norm)
  },
}

/** The operators that both types have. */
const shared: Record<string, FunctionCode> = {
  left: (a: Box, b: Box) => less(a.maxX, b.minX),
  right: (a: Box, b: Box) => less(b.maxX, a.minX),
  below: (a: Box, b: Box) => less(a.maxY, b.minY),
  above: (a: Box, b: Box) => less(b.maxY, a.minY),
}
for (const [name, apply] of Object.entries(arithmetic))
  shared[name] = (a: Box, { minX, minY }: Box) => {
    const low = apply(a.minX, a.minY, minX, minY)
    const high = apply(a.maxX, a.maxY, minX, minY)
    return boxOf(low.minX, low.minY, high.minX, high.minY)
  }

export const pointBoxCode: Record<string, FunctionCode> = {
  ...Object.fromEntries(
    Object.entries(shared).flatMap(([name, code]) => ['point', 'box'].map((type) => [`${type}_${name}`, code])),
  ),
  construct_point: pointAt,
  point_box: (point: Box) => point,
  points_box: (a: Box, b: Box) => boxOf(a.minX, a.minY, b.minX, b.minY),
  point_distance: distance,
  point_eq: same,
  point_ne: (a: Box, b: Box) => !same(a, b),
  point_horiz: (a: Box, b: Box) => equal(a.minY, b.minY),
  point_vert: (a: Box, b: Box) => equal(a.minX, b.minX),
  on_pb: (point: Box, box: Box) => encloses(box, point),
  dist_pb: gapBetween,
  dist_bp: gapBetween,
  box_contain_pt: encloses,
  box_same: same,
  box_overlap: touches,
  box_contain: contains,
  box_contained: (a: Box, b: Box) => contains(b, a),
  box_overleft: (a: Box, b: Box) => atMost(a.maxX, b.maxX),
  box_overright: (a: Box, b: Box) => atMost(b.minX, a.minX),
  box_overbelow: (a: Box, b: Box) => atMost(a.maxY, b.maxY),
  box_overabove: (a: Box, b: Box) => atMost(b.minY, a.minY),
  box_below_eq: (a: Box, b: Box) => atMost(a.maxY, b.minY),
  box_above_eq: (a: Box, b: Box) => atMost(b.maxY, a.minY),
  box_eq: (a: Box, b: Box) => equal(area(a), area(b)),
  box_lt: (a: Box, b: Box) => less(area(a), area(b)),
  box_gt: (a: Box, b: Box) => less(area(b), area(a)),
  box_le: (a: Box, b: Box) => atMost(area(a), area(b)),
  box_ge: (a: Box, b: Box) => atMost(area(b), area(a)),
  box_distance: (a: Box, b: Box) => distance(center(a), center(b)),
  box_intersect: (a: Box, b: Box) =>
    touches(a, b)
      ? boxOf(Math.max(a.minX, b.minX), Math.max(a.minY, b.minY), Math.min(a.maxX, b.maxX), Math.min(a.maxY, b.maxY))
      : null,
  boxes_bound_box: bound,
  box_center: center,
  box_area: area,
  box_width: width,
  box_height: height,
}
