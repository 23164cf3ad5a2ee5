import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseWkt } from '../../types/spatial/wkt.ts'
import { collect } from './editors.ts'
import { construct, overlay, planarBuffer, relates } from './planar.ts'
import { unionOfPoints } from './points.ts'

const points = ['POINT(1 2)', 'POINT(1 1)', 'POINT(0 2)', 'POINT Z(1 2 3)', 'POINT(-7.5 1e9)'].map((text) =>
  parseWkt(text),
)
const shapes = [
  ...points,
  ...[
    'MULTIPOINT(1 1,9 9)',
    'LINESTRING(0 0,2 2)',
    'MULTILINESTRING((20 20,21 22))',
    'POLYGON((0 0,4 0,4 4,0 4,0 0),(0.5 0.5,1.5 0.5,1.5 1.5,0.5 1.5,0.5 0.5))',
    'MULTIPOLYGON(((30 30,34 30,34 34,30 30)))',
  ].map((text) => parseWkt(text)),
]

test('overlays of points and of distant geometries are those of JSTS', () => {
  for (const a of shapes)
    for (const b of shapes)
      for (const operation of ['intersection', 'difference', 'union'] as const)
        assert.deepEqual(
          overlay(operation, a, b),
          construct([a, b], (left, right) => left[operation](right)),
        )
  const flat = points.map((point) => point.flat())
  assert.deepEqual(
    unionOfPoints(flat, 0),
    construct([collect(flat)], (shape) => shape.union()),
  )
})

test('buffers of points are those of JSTS', () => {
  for (const point of points)
    for (const radius of [-1, 0, 1e-12, 1e-5, 1.5, 1e6])
      for (const segments of [1, 3, 8, 100])
        assert.deepEqual(
          planarBuffer(point, radius, segments),
          construct([point], (shape) => shape.buffer(radius, segments)),
        )
})

test('a point relates only to an equal one, and never touches, crosses or overlaps it', () => {
  const relations = ['intersects', 'contains', 'covers', 'equalsTopo', 'touches', 'crosses', 'overlaps'] as const
  const holding = (other: number): string[] => relations.filter((one) => relates(one, points[0], points[other]))
  assert.deepEqual(holding(3), relations.slice(0, 4))
  assert.deepEqual(holding(1), [])
})
