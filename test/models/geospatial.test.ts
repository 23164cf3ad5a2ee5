/** The geospatial model as users meet it: the client API, bad input, catalogs, clusters, backup, CDC and pg_dump. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { type Client, type GeoJsonGeometry, open } from '../../src/client/index.ts'
import { factsOf } from '../../src/sql/catalog/facts.ts'
import { functionByOid, isImplemented } from '../../src/sql/functions/registry.ts'
import { simCluster } from '../../src/testing/index.ts'
import { postgisRows } from '../../tools/postgis-rows.ts'
import { startNode } from '../cluster/node-process.ts'

function scratch(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-geo-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return directory
}

const first = async (db: Client, text: string, values?: unknown[]) =>
  Object.values((await db.query(text, values)).rows[0])[0]
const planOf = async (db: Client, text: string) =>
  (await db.query(`explain ${text}`)).rows.map((row) => row['QUERY PLAN']).join('\n')
const ring = (...xy: number[]) => [...xy, xy[0], xy[1]].flatMap((x, i, all) => (i % 2 ? [] : [[x, all[i + 1]]]))
const polygon = (...xy: number[]) => ({ type: 'Polygon', coordinates: [ring(...xy)] }) as unknown as GeoJsonGeometry

async function withPostgis(): Promise<Client> {
  const db = await open(':memory:')
  await db.query('create extension postgis')
  return db
}

async function scenario(db: Client) {
  const name = `places"; --`
  const places = db.geo<{ kind: string }>(name)
  await Promise.all([places.ready(), db.geo(name).ready()])
  const fiji = polygon(177, -19, -178, -19, -178, -16, 177, -16)
  await places.putMany([
    { id: 'east', geometry: [0, 0] },
    { id: 'east', geometry: [179.99, -17], properties: { kind: 'reef' } },
    { id: 'west', geometry: { type: 'Point', coordinates: [-179.98, -17] }, properties: { kind: `o'clock` } },
    { id: 'fiji', geometry: fiji, properties: { kind: 'zone' } },
  ])
  await places.put('pole', [0.1 + 0.2, 89.999], { kind: 'camp' })
  const ids = async (results: AsyncIterable<{ id: string }>) =>
    (await Readable.from(results).toArray()).map((f) => f.id)
  assert.deepEqual(await places.get('pole'), {
    type: 'Feature',
    id: 'pole',
    geometry: { type: 'Point', coordinates: [0.1 + 0.2, 89.999] },
    properties: { kind: 'camp' },
  })
  assert.deepEqual(await ids(places.near([180, -17], { limit: 3 })), ['fiji', 'east', 'west'])
  assert.deepEqual(await ids(places.near([180, -17], { radius: 5000, where: { kind: `o'clock` } })), ['west'])
  const [acrossThePole] = await places.near([-179.7, 89.999], { radius: 300 }).toArray()
  assert.equal(Math.round(acrossThePole.distance), 223)
  assert.deepEqual(await ids(places.intersecting([-179, -18])), ['fiji'])
  assert.deepEqual(await ids(places.within(polygon(0, 80, 120, 80, -120, 80))), ['pole'])
  assert.deepEqual((await ids(places.within(polygon(179, -18, -179, -18, 180, -15)))).sort(), ['east', 'west'])
  await assert.rejects(places.put('x', [48, 120]), /latitude 120/)
  await assert.rejects(places.put('x', polygon(0, 0, 1, 1, 1, 0, 0, 1)), /rings of a polygon cross/)
  await assert.rejects(places.near([0, 0], { maxDistance: 1 } as never).toArray(), /"maxDistance"/)
  await assert.rejects(places.near([0, 0], { radius: -1 }).toArray(), /zero or more/)
  const undone = db.transaction(async (tx) => {
    await tx.geo(name).delete('pole')
    throw new Error('undo')
  })
  await assert.rejects(undone, /undo/)
  assert.deepEqual([await places.delete('pole'), await places.delete('pole')], [true, false])
  assert.equal(await first(db, `select count(*)::int from pg_indexes where indexdef ~ 'gist'`), 1)
}

test('the client API, embedded', async () => {
  await using db = await open(':memory:')
  await scenario(db)
})

test('the client API, over the wire', async (t) => {
  const node = await startNode(scratch(t))
  try {
    await using db = await open(node.url)
    await scenario(db)
  } finally {
    await node.end()
  }
})

test('the client API, in a simulated cluster', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await scenario(cluster.connect(2))
})

test('the catalog files have the declared rows, and each function has code', () => {
  for (const [name, rows] of Object.entries(postgisRows)) {
    const stored = factsOf(name).map((fact) => Object.values(fact).map((cell) => cell ?? '\\N'))
    for (const row of rows) assert.ok(stored.map((cells) => cells.join('\t')).includes(row), row)
  }
  for (const row of postgisRows.pg_proc) assert.ok(isImplemented(functionByOid(Number.parseInt(row, 10))!), row)
})

test('the extension brings its objects, and takes them away', async () => {
  await using db = await open(':memory:')
  await assert.rejects(db.query('select st_makepoint(1, 2)'), { sqlstate: '42883', hint: /CREATE EXTENSION postgis/ })
  assert.equal(await first(db, `select collnamespace::int from pg_collation where collname = 'de-x-icu'`), 11)
  await assert.rejects(db.query('create table t (g geometry)'), { sqlstate: '42704' })
  await db.script(`create extension postgis; create table t (g geometry(point, 4326), h geography(Polygon), n int);
    create view v as select st_x(st_makepoint(n, 1)) from t`)
  const types = `select string_agg(format_type(atttypid, atttypmod), ' ' order by attnum) from pg_attribute
    where attrelid = 't'::regclass and attnum > 0`
  assert.equal(await first(db, types), 'geometry(Point,4326) geography(Polygon,4326) integer')
  await assert.rejects(db.query('drop extension postgis'), { sqlstate: '2BP01' })
  await db.query('drop extension postgis cascade')
  assert.equal(await first(db, `select count(*)::int from pg_proc where proname ~ '^st_'`), 0)
  assert.equal(await first(db, `select to_regclass('v')`), null)
})

test('bad input is rejected with its cause', async () => {
  await using db = await withPostgis()
  await db.script('create table t (g geometry(Point, 4326), n int); create index on t using gist (g)')
  const bowTie = `'POLYGON((0 0,2 2,2 0,0 2,0 0))'`
  for (const [sql, sqlstate, message] of [
    [`select 'POINT(1,2)'::geometry`, '22P02', /position 8: expected a number/],
    [`select 'POINT(1 2) x'::geometry`, '22P02', /the end of the text/],
    [`select 'CIRCULARSTRING(0 0,1 1,2 0)'::geometry`, '22P02', /one of POINT/],
    [`select 'LINESTRING(1 2 3, 4 5)'::geometry`, '22023', /different numbers of coordinates/],
    [`select 'POINT Z (1 2 3)'::geometry(Point)`, '22023', /Z dimension but column does not/],
    [`select 'POINT(1 1e999)'::geometry`, '22023', /Infinity/],
    [`select 'LINESTRING(1 2)'::geometry`, '22023', /2 points/],
    [`select 'POLYGON((0 0,1 0,1 1,0 1))'::geometry`, '22023', /not closed/],
    [`select '0102000000FFFFFFFF'::geometry`, '22P03', /ends after 9 bytes/],
    [`select st_geomfromgeojson('{"type":"Feature"}')`, '22P02', /not a geometry type/],
    [`select st_geomfromgeojson('{"type":"Point","coordinates":["1",2]}')`, '22P02', /two numbers/],
    [`select st_geomfromtext(repeat('GEOMETRYCOLLECTION(', 1e5::int))`, '54000', /nested/],
    [`select geometry(repeat('010700000001000000', 1e5::int))`, '54000', /nested/],
    [`select geometry(repeat('010400000001000000', 1e5::int))`, '22P03', /contains a collection/],
    [
      `select geometry(repeat('{"type":"GeometryCollection","geometries":[', 99) || repeat(']}', 99))`,
      '54000',
      /nested/,
    ],
    [`select geometry('LINESTRING(' || repeat('0 0,', 1e6::int) || '0 0)')`, '54000', /1000000 points/],
    [`select st_area(${bowTie})`, '22023', /Self-intersection/],
    [
      `select st_buffer(st_makeline(st_point(sin(i), sin(i * i))), 0.01) from generate_series(1, 9999) i`,
      '54000',
      /work limit/,
    ],
    [`select st_contains(${bowTie}, 'POINT(1.5 1)')`, '22023', /Self-intersection at \(1 1\)/],
    [`select st_intersection(${bowTie}, 'POINT(1.5 1)')`, '22023', /Self-intersection/],
    [`select st_intersects(${bowTie}::geography, 'POINT(1.5 1)')`, '22023', /Self-intersection/],
    [`select 'POINT(0 91)'::geography`, '22023', /latitude 91/],
    [`select 'LINESTRING(0 0,180 0)'::geography`, '22023', /antipodal/],
    [`select 'SRID=3857;POINT(0 0)'::geography`, '22023', /SRID 3857/],
    [`select st_distance('SRID=4326;POINT(0 0)', 'POINT(0 0)')`, '22023', /mixed SRID/],
    [`select from t where st_dwithin(g, 'SRID=3857;POINT(0 0)', 1)`, '22023', /mixed SRID/],
    [`select st_transform('SRID=4326;POINT(0 0)', 2154)`, '0A000', /4326 to 2154/],
    [`insert into t values ('SRID=3857;POINT(0 0)')`, '22023', /column SRID/],
    [`insert into t values ('LINESTRING(0 0,1 1)')`, '22023', /column type/],
    ['create table u (g geometry(Circle))', '22023', /type modifier/],
    ['create index on t using gist (g, g)', '0A000', /share one gist index/],
    [`select '(1,2'::point`, '22P02', /type point/],
  ] as const)
    await assert.rejects(db.query(sql), { sqlstate, message }, sql)
  assert.equal(await first(db, `select st_isvalidreason(${bowTie})`), 'Self-intersection[1 1]')
})

test('polygons may have a seam at a pole or at the antimeridian', async () => {
  await using db = await withPostgis()
  const coast = '-180 -60,-90 -60,0 -60,90 -60,180 -60'
  const halves = 'MULTIPOLYGON(((179 0,180 0,180 1,179 1,179 0)),((-180 0,-179 0,-179 1,-180 1,-180 0)))'
  for (const [outer, inner] of [
    [`POLYGON((${coast},180 -90,-180 -90,-180 -60))`, 'LINESTRING(170 -85,-170 -85)'],
    [`POLYGON((-180 -90,${coast},180 -90,-180 -90))`, 'POINT(10 -85)'],
    [halves, 'LINESTRING(179.5 0.5,-179.5 0.5)'],
  ]) {
    const covers = (shape: string) => first(db, 'select st_covers($1::geography, $2)', [outer, shape])
    assert.deepEqual([await covers(inner), await covers('POINT(10 85)')], [true, false], outer)
  }
})

test('a copied hash index takes the form that its table supports', async () => {
  await using db = await open(':memory:')
  await db.script(`create table a (id int primary key, v text); create index on a using hash (v);
    create table q (like a including indexes) with (replication = quorum); insert into q values (1, 'x')`)
  assert.match(await planOf(db, `select id from q where v = 'x'`), /q_v_idx/)
  assert.equal(await first(db, `select id from q where v = 'x'`), 1)
})

test('binary COPY carries EWKB, and checks it', async () => {
  await using db = await withPostgis()
  await db.script(`create table a (g geometry, p point, b box); create table b (like a);
    create table c (g geography, p point, b box);
    insert into a values ('SRID=4326;MULTIPOINT(1 2,3 400)', '(1,2)', '(0,0),(1,2)'), ('POINT EMPTY', null, null)`)
  const bytes = Buffer.concat(await Readable.from(db.copyOut('copy a to stdout (format binary)')).toArray())
  assert.ok(bytes.includes((await first(db, 'select st_asewkb(g) from a where p is not null')) as Buffer))
  await db.copyIn('copy b from stdin (format binary)', [bytes])
  assert.deepEqual(await db.sql`select b::text, g, p::text from b`, await db.sql`select b::text, g, p::text from a`)
  await assert.rejects(db.copyIn('copy c from stdin (format binary)', [bytes]), /latitude 400/)
})

test('exclusion constraints, partitions and type changes', async () => {
  await using db = await withPostgis()
  await db.script(`create table plots (b box, exclude using gist (b with &&)); insert into plots values ('0,0,1,1');
    create table parts (n int, g geometry, t text) partition by list (n);
    create index on parts using gist (g); create index on parts using hash (t);
    create table rest partition of parts default;
    insert into parts select i, st_point(i, 0), i from generate_series(1, 90) i;
    alter table parts alter g type geography using g::geography, alter t type int using t::int`)
  await assert.rejects(db.query(`insert into plots values ('0.5,0.5,2,2')`), { sqlstate: '23P01' })
  for (const where of [`st_dwithin(g, 'POINT(7.1 0)', 20000)`, 't = 7']) {
    assert.match(await planOf(db, `select n from parts where ${where}`), /Index Scan/)
    assert.deepEqual((await db.query(`select n from parts where ${where}`)).rows, [{ n: 7 }])
  }
})

const shops = `create table shops (id int primary key, at geography(Point), about text, kind int, url text);
  insert into shops select i, st_point(i % 100 / 100.0, i / 100 / 100.0), 'sells w' || i % 7, i % 11, 'u' || i % 5
    from generate_series(0, 5999) i;
  create index shops_at on shops using gist (at); create index on shops (kind); create index on shops using hash (url);
  create index shops_about on shops using gin (to_tsvector('simple', about))`
const center = `'POINT(0.5 0.3)'`
const hybrid = `select count(*)::int from shops
  where st_dwithin(at, ${center}, 20000) and to_tsvector('simple', about) @@ 'w3' and kind = 4`

test('the planner intersects indexes only where that is cheaper', async () => {
  await using db = await withPostgis()
  await db.script(
    `${shops}; alter table shops set (autovacuum_enabled = false);
    insert into shops select id + 6000 * n, at, about, kind from shops, generate_series(1, 5) n`,
  )
  const inputs = async (query: string) =>
    (await planOf(db, query)).match(/(?<=Index (Key Scan using|Intersection on) )\w+/g)
  assert.deepEqual(await inputs(hybrid.replace('kind = 4', 'true')), ['shops', 'shops_at', 'shops_about'])
  assert.deepEqual(await inputs(hybrid.replace("@@ 'w3'", 'notnull')), ['shops', 'shops_at', 'shops_kind_idx'])
  assert.equal(await first(db, hybrid), await first(db, hybrid.replace('from shops', 'from (table shops offset 0) s')))
  assert.doesNotMatch(await planOf(db, `${hybrid} and id = 3`), /Intersection/)
  await db.query('analyze')
  assert.doesNotMatch(
    await planOf(db, `select * from shops where kind > 0 and st_dwithin(at, ${center}, 9)`),
    /Intersection/,
  )
})

test('a cluster needs no request per row, enforces privileges and survives its leaseholder', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 2 })
  const db = cluster.connect(2)
  await db.script(`create extension postgis; create role app; ${shops}`)
  await cluster.splitAt('shops', 3000)
  await cluster.splitAt('shops_at')
  for (const [at] of (await cluster.partitionsOf()).entries()) await cluster.transferPartition(at, at % 2 ? 1 : 3)
  await db.query('set role app')
  await assert.rejects(db.query(hybrid), { sqlstate: '42501' })
  await db.script('reset role; grant select on shops to app; set role app')
  const queries: [string, number][] = [
    [`select id from shops where st_dwithin(at, ${center}, 30000)`, 16],
    [`select id from shops order by at <-> ${center} limit 300`, 24],
    [`select * from shops where url = 'u1'`, 8],
    [hybrid, 12],
    [`select count(*) from shops a join shops b on st_dwithin(a.at, b.at, 1500) where a.id between 3000 and 3299`, 16],
    [`select b.id from shops a, lateral (select id from shops order by at <-> a.at limit 3) b where a.id < 200`, 40],
  ]
  const results: unknown[] = []
  for (const [query, most] of queries) {
    const plan = await planOf(db, `analyze ${query}`)
    const requests = Number(/Remote Requests: (\d+)/.exec(plan)![1])
    assert.ok(requests > 0 && requests <= most && /Index Scan|Index Inter/.test(plan), plan)
    results.push((await db.query(query)).rowCount)
  }
  await cluster.crash(1)
  for (const [i, [query]] of queries.entries()) assert.equal((await db.query(query)).rowCount, results[i])
})

test('row security applies to index searches', async () => {
  await using db = await withPostgis()
  await db.script(`${shops}; create role app; grant select on shops to app; alter table shops enable row level security;
    create policy own on shops using (kind = 4); set role app`)
  assert.deepEqual(await db.query(`select kind from shops order by at <-> ${center} limit 2`).then((r) => r.rows), [
    { kind: 4 },
    { kind: 4 },
  ])
})

test('change data capture and backup carry geometries and their indexes', async (t) => {
  await using db = await open(scratch(t))
  await db.script(`create extension postgis; ${shops}`)
  await using changes = db.changes<{ at: string }>('shops')
  await changes.started
  await db.query(`update shops set at = 'POINT(9 9)' where id = 1`)
  const { value: change } = await changes[Symbol.asyncIterator]().next()
  assert.equal(await first(db, 'select st_astext($1::geography)', [change.new.at]), 'POINT(9 9)')
  const destination = scratch(t)
  await db.backup(destination)
  await db.query('select lattice_restore($1, $2)', [destination, { table: 'shops', as: 'back' }])
  for (const query of [
    `select id from back order by at <-> 'POINT(8 8)' limit 1`,
    `select min(id) from back where url = 'u1'`,
  ]) {
    assert.equal(await first(db, query), 1)
    assert.match(await planOf(db, query), /Index Scan/)
  }
})

test('a hash index takes values of any length', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const db = cluster.connect(1)
  await db.script(
    `create table t (v text); create index on t using hash (v); insert into t values (repeat('x', 100000))`,
  )
  assert.deepEqual((await db.query("select length(v) from t where v = repeat('x', 100000)")).rows, [{ length: 100000 }])
})

test('a GeoJSON feature may have a numeric id and null properties', async () => {
  await using db = await open(':memory:')
  const places = db.geo('places')
  await places.putMany([{ id: 1, properties: null, geometry: { type: 'Point', coordinates: [12.7, 47.1] } }])
  assert.deepEqual([(await places.get(1))?.id, await places.delete('1')], ['1', true])
})
