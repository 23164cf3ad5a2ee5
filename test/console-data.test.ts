/** The web console's pure logic: CSV export, the health sentence and the map's projection. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toCsv } from '../console/data/csv.ts'
import { health } from '../console/data/health.ts'
import { distance, project } from '../console/data/projection.ts'

test('no exported cell or header starts a formula', async () => {
  const cells = ['=1+1', '+a', '-a', '@a', ' =a', '\t=a', '-1+1', 'a;=b', 'a"b', '', null, '-5', '-1.5e-7']
  const expected = [
    "'=h",
    "'=1+1",
    "'+a",
    "'-a",
    "'@a",
    "' =a",
    `"'\t=a"`,
    "'-1+1",
    '"a;=b"',
    '"a""b"',
    '""',
    '',
    '-5',
    '-1.5e-7',
    '',
  ]
  assert.deepEqual(
    (
      await toCsv(
        ['=h'],
        cells.map((cell) => [cell]),
      ).text()
    ).split('\r\n'),
    expected,
  )
})

test('the health sentence names the worst fact that the role can know', () => {
  const fine = { nodes: 5, down: [], unavailable: 0, degraded: 0, firingAlerts: 0, seesAll: true }
  const sentence = (facts: object) => health({ ...fine, ...facts }).sentence
  assert.equal(sentence({}), 'All 5 nodes are up and all data is fully replicated.')
  assert.equal(sentence({ seesAll: false }), 'All 5 nodes are up.')
  assert.equal(sentence({ firingAlerts: 1 }), 'All 5 nodes are up, but 1 alert is firing.')
  assert.equal(
    sentence({ down: [2, 3], unavailable: 1, degraded: 4 }),
    'Nodes 2 and 3 are down, and 1 partition is unavailable.',
  )
})

test('the map keeps the distances of points that lie in a plane', () => {
  const points = [
    [0, 0, 0],
    [30, 30, 0],
    [0, 0, 10],
    [5, 5, 40],
  ]
  const flat = project(points)
  for (const a of points.keys())
    for (const b of points.keys())
      assert.ok(Math.abs(distance(flat[a], flat[b]) - distance(points[a], points[b])) < 1e-6)
})
