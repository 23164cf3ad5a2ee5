/** Spatial indexes, hash indexes and index intersection against a table without indexes. SEED and STEPS choose the run. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { TermWriter } from '../../src/sql/execute/modify/index-writer.ts'
import { RangeKeyScan } from '../../src/sql/execute/scan/key-scan.ts'
import { defaultOperatorClass } from '../../src/sql/functions/registry.ts'
import { spaceOf } from '../../src/sql/indexes/spatial/spaces.ts'
import { geographyOid, geometryOid } from '../../src/sql/types/oids.ts'
import { simCluster } from '../../src/testing/index.ts'
import { sampled, scaled } from '../scale.ts'
import { Shapes, seed } from './random-shapes.ts'

const steps = Number(process.env.STEPS ?? scaled(4, 12))

interface Subject {
  readonly rows: number
  /** The columns after `id`, and their values as text. */
  readonly columns: Record<string, string>
  readonly indexes: string[]
  row(random: Shapes): (string | null)[]
  /** What follows WHERE, a pattern that its plan must match, and its parameters. */
  queries(random: Shapes): [string, RegExp, ...unknown[]][]
}

const window = /Index Cond: .*\bv\b/
const nearest = /Order By/
const orNull = (random: Shapes, value: string) => (random.below(40) === 0 ? null : value)

function planarShape(random: Shapes, kinds: number): string {
  const [center, spread] = random.pick([0, 1], [0, 1], [100, 1e-3], [-3e6, 1e4], [5e9, 1e9])
  const [x, y] = [center + random.between(-spread, spread), random.between(-spread, spread)]
  return random.below(8) === 0 ? random.onGrid() : random.planar(x, y, spread * random.pick(0.01, 0.1, 2), kinds)
}

const globeShape = (random: Shapes, kinds: number) =>
  random.below(20) === 0
    ? random.pick('POINT(0 90)', 'POINT(77 90)', 'POINT(180 10)', 'POINT(-180 10)', 'POINT EMPTY')
    : random.spherical(random.landmark(), 2, random.pick(0.001, 0.1, 1, 20), kinds)

const coordinate = (random: Shapes) => random.pick(random.below(9), random.between(-9, 9), random.below(3) + 5e-7)
const point = (random: Shapes) =>
  `(${random.below(60) === 0 ? random.pick('NaN', 'Infinity', '-1e300') : coordinate(random)},${coordinate(random)})`
const box = (random: Shapes) => `(${[1, 2, 3, 4].map(() => coordinate(random))})`
const word = (random: Shapes) => random.pick('red', 'green', 'blue', 'amber', `rare${random.below(30)}`)
/** Generic plans underestimate the common values. */
const skewed = (random: Shapes) => random.below(random.pick(3, 3, 250))
const longText = (random: Shapes) => 'x'.repeat(random.pick(1, 1, 1, 1, 20_000)) + random.below(40)

const subjects: Record<string, Subject> = {
  geometry: {
    rows: 1200,
    columns: { v: 'geometry' },
    indexes: ['gist (v)'],
    row: (random) => [orNull(random, planarShape(random, random.pick(1, 7)))],
    queries: (random) => [
      ...['v && $1', 'v ~ $1', 'v @ $1', 'st_intersects(v, $1)', 'st_contains($1, v)', 'st_touches(v, $1)'].map(
        (where): [string, RegExp, string] => [where, window, planarShape(random, 4)],
      ),
      ['st_dwithin(v, $1, $2)', window, planarShape(random, 2), random.pick(0, 1e-4, 0.3, 5000)],
      ['true order by v <-> $1 limit $2', nearest, planarShape(random, 3), random.pick(1, 10, 200)],
      ['id % 50 = 0 order by v <-> $1 limit $2', nearest, random.pick(planarShape(random, 1), null, 'POINT EMPTY'), 99],
    ],
  },
  geography: {
    rows: 700,
    columns: { v: 'geography' },
    indexes: ['gist (v)'],
    row: (random) => [orNull(random, globeShape(random, random.pick(1, 7)))],
    queries: (random) => [
      ['v && $1', window, globeShape(random, 4)],
      ['st_intersects(v, $1)', window, globeShape(random, 3)],
      ['st_dwithin(v, $1, $2)', window, globeShape(random, 1), random.pick(0, 1e4, 2e5, 9e6)],
      ['true order by v <-> $1 limit $2', nearest, globeShape(random, 2), random.pick(1, 10, 200)],
      ['st_dwithin(v, $1, 1e5) order by v <-> $1 limit 30', /Index Cond/, globeShape(random, 1)],
    ],
  },
  'dense points': {
    rows: 5000,
    columns: { v: 'geography(Point)' },
    indexes: ['gist (v)'],
    row: (random) => [random.pick('POINT(180 10)', ...[1e-4, 1, 1].map((s) => random.spherical([180, 10], s, 0, 1)))],
    queries: (random) => [
      ['st_dwithin(v, $1, $2)', window, random.spherical([180, 10], 0.5, 0, 1), random.pick(1e3, 6e4)],
      ['true order by v <-> $1 limit 25', nearest, random.spherical(random.landmark(), 0.5, 0, 1)],
    ],
  },
  'point and box': {
    rows: 900,
    columns: { v: 'point', b: 'box' },
    indexes: ['gist (v)', 'spgist (b)'],
    row: (random) => [orNull(random, point(random)), orNull(random, box(random))],
    queries: (random) => [
      ['v <@ $1::box', window, box(random)],
      ['v ~= $1', window, `(${random.below(3)},${random.below(3)})`],
      ...['&&', '@>', '<@'].map((op): [string, RegExp, string] => [`b ${op} $1::box`, /Index Cond/, box(random)]),
      ['b @> $1::point', /Index Cond/, point(random)],
      ['true order by v <-> $1::point limit $2', nearest, point(random), random.pick(5, 2000)],
      ['true order by b <-> $1::point limit 20', nearest, `(${coordinate(random)},${random.between(-30, 30)})`],
    ],
  },
  hash: {
    rows: 400,
    columns: { v: 'text', n: 'numeric', c: 'char(4)', i: 'int8' },
    indexes: ['hash (v)', 'hash (n)', 'hash (c)', 'hash (i)', 'hash (upper(v)) where i > 4'],
    row: (random) => [
      orNull(random, longText(random)),
      `${random.below(50)}${random.pick('', '.0', '.00', '.5')}`,
      word(random).slice(0, 3),
      String(random.below(60)),
    ],
    queries: (random) => [
      ['v = $1', window, orNull(random, longText(random))],
      ['v = any ($1)', window, [longText(random), null, longText(random)]],
      ['upper(v) = upper($1) and i > 4', window, longText(random)],
      ['n = $1', /Index Cond/, `${random.below(50)}.000`],
      ['c = $1', /Index Cond/, 'red  '],
      ['i = $1::int2', /Index Cond/, random.below(60)],
    ],
  },
  intersection: {
    rows: 12_000,
    columns: { v: 'geometry(Point)', body: 'text', a: 'int', h: 'int', tags: 'int[]' },
    indexes: [
      'gist (v)',
      `gin (to_tsvector('simple', body))`,
      'gin (body gin_trgm_ops)',
      'btree (a)',
      'hash (h)',
      'gin (tags)',
    ],
    row: (random) => [
      random.planar(0, 0, 1, 1),
      `${word(random)} ${word(random)}`,
      String(skewed(random)),
      String(skewed(random)),
      `{${random.below(9)},${random.below(9)}}`,
    ],
    queries: (random) => {
      const text = `to_tsvector('simple', body) @@ to_tsquery('simple', $1)`
      const words = () => random.pick(word(random), `${word(random)} | ${word(random)}`, 'rare1:*', 'absent')
      const both = /Index Intersection[\s\S]*Index Key Scan[\s\S]*Index Key Scan/
      return [
        ['a = $1 and h = $2', both, skewed(random), skewed(random)],
        [`${text} and a = $2`, both, words(), skewed(random)],
        [`${text} and tags && $2`, both, words(), [random.below(9), random.below(9)]],
        [`body like $1 and h = $2`, both, random.pick('%are1%', '%e%'), skewed(random)],
        [`${text} and st_dwithin(v, $2, 0.3)`, /Index/, words(), random.planar(0, 0, 1, 1)],
      ]
    },
  },
}

async function planOf(db: Client, query: string, values: unknown[]): Promise<string> {
  await db.query(`prepare planned as ${query}`)
  const { rows } = await db.query(`explain execute planned (${values.map(() => 'null')})`)
  await db.query('deallocate planned')
  return rows.map((row) => row['QUERY PLAN']).join('\n')
}

/** Applies the same random writes to both tables, and compares them. Distances are compared, because ties have no order. */
async function compare(db: Client, subject: Subject, rounds = steps, arrange = async () => {}) {
  const random = new Shapes()
  const columns = Object.entries(subject.columns)
  const onBoth = async (text: string, values?: unknown[]) => {
    for (const table of ['indexed', 'plain']) await db.query(text.replace('TABLE', table), values)
  }
  const write = (ids: number[]) => {
    const rows = ids.map(() => subject.row(random))
    return onBoth(
      `insert into TABLE select id, ${columns.map(([name, type]) => `${name}::${type}`)}
       from unnest($1::int[], ${columns.map((_, i) => `$${i + 2}::text[]`)}) as u (id, ${columns.map(([name]) => name)})
       on conflict (id) do update set ${columns.map(([name]) => `${name} = excluded.${name}`)}`,
      [ids, ...columns.map((_, i) => rows.map((row) => row[i]))],
    )
  }
  await db.script(`create extension postgis; create extension pg_trgm;
    create role app; grant create on schema public to app; set role app; set enable_seqscan = off`)
  await onBoth(`create table TABLE (id int primary key, ${columns.map((column) => column.join(' '))})`)
  await write(Array.from({ length: subject.rows }, (_, id) => id))
  for (const index of subject.indexes)
    await db.query(
      `create index ${subject.rows < 1000 && seed % 2 === 1 ? 'concurrently' : ''} on indexed using ${index}`,
    )
  await db.query('analyze indexed')
  await arrange()
  let found = 0
  for (let round = 0; round < rounds; round++) {
    await db.query('begin')
    await write([...new Set(Array.from({ length: 40 }, () => random.below(subject.rows * 1.1)))])
    await onBoth('delete from TABLE where id % 97 = $1', [random.below(97)])
    await onBoth('update TABLE set id = -id - 1 - $2 where id % 89 = $1 and id >= 0', [random.below(89), round * 1e5])
    if (round % 2 === 0) await db.query('commit')
    for (const [where, plan, ...values] of subject.queries(random)) {
      const distance = /order by (.*) limit/.exec(where)?.[1]
      const select = (table: string) =>
        `select ${distance ?? 'id'} as r from ${table} where ${where}${distance ? '' : ' order by id + 0'}`
      const context = `${where} with ${JSON.stringify(values).slice(0, 400)}; replay with SEED=${seed}`
      if (round === 0) assert.match(await planOf(db, select('indexed'), values), plan, context)
      const { rows } = await db.query(select('plain'), values)
      assert.deepEqual((await db.query(select('indexed'), values)).rows, rows, `index differs from scan: ${context}`)
      found += rows.length
    }
    if (round % 2 === 1) await db.query(random.pick('commit', 'rollback'))
  }
  assert.ok(found > 3 * rounds)
}

async function embedded(subject: Subject) {
  await using db = await open(':memory:')
  await compare(db, subject)
}

for (const [name, subject] of Object.entries(subjects)) test(name, () => embedded(subject))

for (const name of sampled(['geography', 'dense points', 'hash', 'intersection'], 2))
  test(`${name}, split and through a non-leaseholder`, async () => {
    await using cluster = await simCluster({ nodes: 3, seed })
    await compare(cluster.connect(2), subjects[name], 3, async () => {
      await cluster.splitAt('indexed', 200)
      await cluster.splitAt('indexed_v_idx')
      for (const [at] of (await cluster.partitionsOf()).entries()) await cluster.transferPartition(at, at % 2 ? 1 : 3)
    })
  })

const space = (type: number) => spaceOf({ opclass: defaultOperatorClass(783, type)!.oid } as never)!
const { around } = space(geographyOid)
const { leastDistance } = space(geometryOid)
const { next } = RangeKeyScan.prototype
const planted: [string, string, object, string, unknown][] = [
  ['a window stops at the antimeridian', 'dense points', space(geographyOid), 'around', (b, r) => [around(b, r)[0]]],
  ['a distance bound is too high', 'geometry', space(geometryOid), 'leastDistance', (a, b) => 2 * leastDistance(a, b)],
  ['an update leaves its hash entry', 'hash', TermWriter.prototype, 'update', function* () {}],
  [
    'an intersected index skips keys',
    'intersection',
    RangeKeyScan.prototype,
    'next',
    function (this: RangeKeyScan, x) {
      next.call(this, x)
      return next.call(this, x)
    },
  ],
] satisfies [string, string, object, string, (...args: any[]) => unknown][]

for (const [bug, subject, owner, method, replacement] of sampled(planted, 4, 2))
  test(`planted: ${bug}`, async (t) => {
    t.mock.method(owner as any, method, replacement as any)
    await assert.rejects(embedded(subjects[subject]), /index differs from scan/)
  })
