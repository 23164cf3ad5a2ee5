/** Random geometries through every function, against PostGIS. SEED and STEPS choose the run. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { scaled } from '../scale.ts'
import { hasPostgis, startPostgis } from './postgis-peer.ts'
import { seededRandom } from './random.ts'
import { Shapes, seed } from './random-shapes.ts'

const steps = Number(process.env.STEPS ?? scaled(50, 150))
const each = (names: string, args: string) => names.split(' ').map((name) => `${name}(${args})`)
/** Libraries may start a ring elsewhere, so constructed geometries are compared by their measures. */
const measures = (shape: string) =>
  `concat_ws(' ', st_area(${shape}), st_length(${shape}), st_xmin(${shape}), st_ymax(${shape}), st_srid(${shape}))`

const ofAny = [
  'a::text',
  ...each('st_astext st_asewkt st_asbinary st_asewkb st_asgeojson st_srid geometrytype st_geometrytype', 'a'),
  ...each('st_npoints st_numgeometries st_isempty st_isvalid st_isvalidreason st_dimension st_area', 'a'),
  ...each('st_length st_perimeter st_xmin st_xmax st_ymin st_ymax st_envelope st_endpoint st_exteriorring', 'a'),
  ...each('st_astext st_asgeojson', 'a, n'),
  ...each('st_geometryn st_pointn', 'a, n - 1'),
  ...each('st_distance st_intersects st_disjoint st_collect', 'a, b'),
  ...['&&', '~', '@', '=', '<->'].map((operator) => `a ${operator} b`),
  'st_dwithin(a, b, r)',
  'st_expand(a, r)',
  '(select st_extent(g)::text from unnest(array[a, b, null]) g)',
  '(select st_astext(st_extent(g)) from unnest(array[a]) g)',
  'st_expand(a::box2d::text::box2d, r)::text',
  "(select string_agg(path::text || st_asewkt(geom), ' ') from st_dump(st_setsrid(st_collect(a, b), 3857)))",
  'array(select st_astext((st_dump(a)).geom))::text',
  'st_makevalid(a)',
  'st_astext(st_multi(a))',
  'st_astext(st_centroid(a))',
  'st_geomfromewkb(st_asewkb(a))',
  'st_geomfromwkb(st_asbinary(a), 3857)',
  'st_asewkt(st_geomfromgeojson(st_asgeojson(st_setsrid(a, 3857))))',
  'st_astext(st_transform(st_setsrid(a, 4326), 3857), 4)',
  'st_astext(st_transform(st_setsrid(a, 3857), 4326), 9)',
  measures('st_convexhull(a)'),
]
const ofHomogeneous = [
  ...each('st_contains st_within st_covers st_coveredby st_touches st_crosses st_overlaps st_equals', 'a, b'),
  ...each('st_intersection st_difference st_union', 'a, b').map(measures),
  measures('st_union(array[a, b, st_centroid(a)])'),
  measures('st_simplifypreservetopology(a, r / 10)'),
  'st_astext(st_startpoint(a))',
  'st_distance(st_closestpoint(a, b), b)',
  'to_json(st_setsrid(a, 4326))::text',
]
const ofPoints = [
  ...each('st_x st_y', 'a'),
  ...each('st_azimuth st_makeline st_distancesphere', 'a, b'),
  'a::point::text',
  'st_makeenvelope(st_x(a), st_y(a), st_x(b), st_y(b), 4326)',
  'st_point(st_x(a), r, 4326)',
  'st_makepolygon(st_makeline(array[a, b, st_makepoint(r, n), a]))',
]
const ofGeographies = [
  'a::text',
  ...each('st_astext st_asgeojson st_length st_perimeter', 'a'),
  'st_length(a, false)',
  'st_distance(a, b)',
  'st_distance(a, b, false)',
  'st_dwithin(a, b, r * 1e5)',
  'st_intersects(a, b)',
]
const ofGlobePoints = [
  'a <-> b',
  'st_distance(a, b)',
  'st_azimuth(a, b)',
  'st_dwithin(a, b, r * 1e5, false)',
  'st_astext(st_project(a, r * 1e5, n))',
]
const ofBoxes = [
  ...'&& @> <@ ~= << >> &< &> <<| |>> &<| |&> <^ >^ = < <= > >= <-> #'.split(' ').map((op) => `(a ${op} b)::text`),
  ...'<< >> <<| |>> ~= <> ?- ?| <-> + - *'.split(' ').map((op) => `(a[0] ${op} b[1])::text`),
  ...'@> <-> + - *'.split(' ').map((op) => `(a ${op} b[0])::text`),
  ...each('area width height center point', 'a').map((call) => `${call}::text`),
  ...['(a / point(1, n))::text', 'bound_box(a, b)::text', 'box(a[0], b[1])::text', '(a[1])[n - 1]', 'a[0] <@ b'],
]

const number = /-?\d+\.?\d*(?:e[+-]?\d+)?/g

/** Texts are equal but for the last digits of their numbers. */
function agree(ours: unknown, theirs: unknown, tolerance: number): boolean {
  const [left, right] = [JSON.stringify(ours), JSON.stringify(theirs)]
  if (left === right || /^"0[01][0-9A-F]+"$/.test(left) || tolerance === 0) return left === right
  const expected = right.match(number)?.map(Number) ?? []
  const close = (text: string, i: number) =>
    Math.abs(Number(text) - expected[i]) <= tolerance * Math.max(1e-2, Math.abs(expected[i]))
  return left.replace(number, '#') === right.replace(number, '#') && left.match(number)!.every(close)
}

test('functions agree with PostGIS', { skip: !hasPostgis && 'postgis' }, async (t) => {
  using peer = await startPostgis()
  await using theirs = await open(peer.url)
  await using ours = await open(':memory:')
  for (const db of [ours, theirs]) await db.query('create extension postgis')
  const random = new Shapes()

  async function differences(type: string, pair: () => string[], expressions: string[], tolerance = 1e-9) {
    const pairs = Array.from({ length: steps }, pair)
    const values = [0, 1].map((side) => pairs.map((one) => one[side]))
    const from = `from (select i, a::${type}, b::${type}, i::int % 5 as n, (i % 7) / 2.25::float8 as r
      from unnest($1::text[], $2::text[]) with ordinality as u (a, b, i)) as input order by i`
    const found: string[] = []
    for (const expression of expressions) {
      // "ours|theirs" plants a difference.
      const [own, other = own] = expression.split(' | ')
      const run = async (db: Client, text: string) => (await db.query(`select ${text} as v ${from}`, values)).rows
      const [left, right] = await Promise.all([run(ours, own), run(theirs, other)]).catch((error) => {
        throw new Error(`${expression}: ${error.message}`, { cause: error })
      })
      const exact = /^st_as\w+\(a(, n)?\)$/.test(own)
      const at = left.findIndex((row, i) => !agree(row.v, right[i].v, exact ? 0 : tolerance))
      if (at >= 0) found.push(`${own} of ${pairs[at].join(' and ')}: ${JSON.stringify([left[at].v, right[at].v])}`)
    }
    return found
  }
  const agrees = (name: string, ...args: Parameters<typeof differences>) =>
    t.test(name, async () => assert.deepEqual(await differences(...args), [], `replay with SEED=${seed}`))
  const twice = (make: () => string) => () => [make(), make()]
  const planar = (kinds: number) => twice(() => random.planar(random.between(-2, 2), random.between(-2, 2), 2, kinds))
  const spherical =
    (kinds: number, near = () => random.landmark()) =>
    () => {
      const place = near()
      return twice(() => random.spherical(place, 2, random.pick(0.1, 2), kinds))()
    }
  const box = () => `(${random.below(4)},${random.below(4) / 2}),(${random.below(4)},${random.below(4) / 2})`
  const grid = twice(() => random.onGrid())

  await agrees('any geometry', 'geometry', planar(9), ofAny)
  await agrees('relations and overlays', 'geometry', planar(7), ofHomogeneous)
  await agrees('shared edges and vertices', 'geometry', grid, ofHomogeneous)
  await agrees('points', 'geometry', planar(1), ofPoints)
  await agrees('buffers', 'geometry', planar(7), ['st_area(st_buffer(a, r))', 'st_area(st_buffer(a, r, n + 4))'], 0.01)
  await agrees('point and box', 'box', twice(box), ofBoxes)
  await agrees('geography', 'geography', spherical(7), ofGeographies, 1e-7)
  await agrees('points on the globe', 'geography', spherical(1), ofGlobePoints, 1e-7)
  await agrees('areas on the globe', 'geography', spherical(7), ['st_area(a)'], 1e-7)
  const corner = 'st_startpoint(b::geometry)::geography'
  await agrees('containment on the globe', 'geography', spherical(4), [`st_covers(a, ${corner})`])
  const paris = spherical(3, () => [2.35, 48.85])
  await agrees('buffers on the globe', 'geography', paris, ['st_area(st_buffer(a, 1000 + r * 1000))'], 0.01)

  await t.test('planted bugs are caught', async () => {
    const sphereForSpheroid = await differences(
      'geography',
      spherical(1),
      ['st_distance(a, b, false) | st_distance(a, b)'],
      1e-7,
    )
    const boundaryInside = await differences('geometry', grid, ['st_covers(a, b) | st_contains(a, b)'])
    assert.deepEqual([sphereForSpheroid.length, boundaryInside.length], [1, 1])
  })
})

test('ST_MakeValid repairs random rings as PostGIS does', { skip: !hasPostgis && 'postgis' }, async () => {
  using server = await startPostgis()
  await using theirs = await open(server.url)
  await using ours = await open(':memory:')
  for (const db of [ours, theirs]) await db.query('create extension postgis')
  const { below, pick } = seededRandom()
  const some = (make: () => string) => `(${Array.from({ length: 1 + below(2) }, make)})`
  const ring = () => {
    const size = pick(1, 2, 3, 3, 1000, 1000)
    const points = Array.from({ length: 3 + below(3) }, () => `${below(size)} ${below(size)}`)
    return `(${points},${points[0]})`
  }
  const sql = `select geometrytype(g), st_srid(g), st_isvalid(g), round(st_area(g)::numeric, 4)::float8 as area,
    round(st_length(g)::numeric, 4)::float8 as length, (select count(*) from st_dump(g) where st_dimension(geom) <> 1) from st_makevalid($1::text::geometry) g`
  for (let i = 0; i < 4 * steps; i++) {
    const shape = pick(
      `POLYGON${some(ring)}`,
      `MULTIPOLYGON${some(() => some(ring))}`,
      `GEOMETRYCOLLECTION(MULTILINESTRING${some(ring)},POLYGON${some(ring)})`,
    )
    const [actual, expected] = await Promise.all([ours, theirs].map((db) => db.query(sql, [`SRID=3857;${shape}`])))
    assert.deepEqual(actual.rows, expected.rows, `SEED=${seed} ${shape}`)
  }
})

test('ST_MakeValid keeps a collapsed ring as a point, unless it is a vertex of the result', async () => {
  await using db = await open(':memory:')
  await db.query('create extension postgis')
  const sql = 'select st_astext(geom) from st_dump(st_makevalid($1::text::geometry)) where st_dimension(geom) = 0'
  const pointsOf = async (at: string) =>
    (await db.query(sql, [`POLYGON((0 0,4 4,4 0,0 4,0 0),(${Array(4).fill(at)}))`])).rows
  assert.deepEqual(await pointsOf('4 3'), [{ st_astext: 'POINT(4 3)' }])
  for (const vertex of ['4 4', '2 2']) assert.deepEqual(await pointsOf(vertex), [])
})
