/** time_bucket, first, last, gap filling, and the typed client. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { startTestServer } from '../clients/server.ts'
import { lines, refuses } from './time-series-support.ts'

const db = await open(':memory:')
after(() => db.close())

test('time_bucket', async () => {
  const time = "timestamptz '2024-03-10 07:20Z'"
  for (const [args, expected] of [
    [`'15 minutes', ${time}`, '2024-03-10 07:15:00+00'],
    [`'1 week', ${time}`, '2024-03-04 00:00:00+00'],
    [`'3 months', ${time}`, '2024-01-01 00:00:00+00'],
    [`'1 year', ${time}, origin => '2000-04-01Z'`, '2023-04-01 00:00:00+00'],
    [`'1 hour', ${time}, timestamptz '2030-01-01 00:30Z'`, '2024-03-10 06:30:00+00'],
    [`'1 day', ${time}, interval '8 hours'`, '2024-03-09 08:00:00+00'],
    [`'1 day', ${time}, 'America/New_York'`, '2024-03-10 05:00:00+00'],
    ["'1 hour', timestamptz '2024-11-03 05:30Z', 'America/New_York'", '2024-11-03 05:00:00+00'],
    ["'1 hour', timestamptz '2024-11-03 06:30Z', 'America/New_York'", '2024-11-03 06:00:00+00'],
    ["'1 day', timestamp '1999-12-31 23:59:59.999999'", '1999-12-31 00:00:00'],
    ["'1 day', timestamp '9999-12-31 12:00'", '9999-12-31 00:00:00'],
    ["'1 day', timestamp 'infinity'", 'infinity'],
    ["'1 month', date '1969-07-20'", '1969-07-01'],
    ['10, -1', '-10'],
    ['10, 9223372036854775807', '9223372036854775800'],
    ["'1 day', null::timestamp", '-'],
  ])
    assert.deepEqual(await lines(db, `select time_bucket(${args})::text`), [expected], args)
  for (const args of ["'0', now()", "'-1 day', now()", "'-1 month', now()", "'1 month 1 day', now()", '0, 1'])
    await refuses(db, `select time_bucket(${args})`, '22023', /width/)
  await refuses(db, "select time_bucket('1 hour', current_date)", '22023', /whole days/)
  await refuses(db, "select time_bucket('1 day', now(), 'Nowhere')", '22023', /Nowhere/)
  await refuses(db, 'select time_bucket(10, -2147483647)', '22003')
})

test('time_bucket agrees with date_bin, in rows and in batches', async () => {
  await db.script(`create table times as select timestamptz '2000-01-03Z' + (i::int8 * i * i * 999983 - i % 2) * interval '1 microsecond' as ts
    from generate_series(-2500, 2500) i`)
  for (const rows of [0, 1e9])
    for (const width of ['1 microsecond', '999983 microseconds', '7 days'])
      await db.transaction(async (tx) => {
        await tx.query(`set local lattice.batch_rows = ${rows}`)
        const wrong = "select count(*) from times where time_bucket($1, ts) <> date_bin($1, ts, '2000-01-03Z')"
        assert.deepEqual(await lines(tx, wrong, [width]), ['0'])
        assert.deepEqual(await lines(tx, 'select count(*) from times where time_bucket($1, ts) <= ts', ['1 month']), [
          '5001',
        ])
      })
})

test('first and last', async () => {
  const rows = "(values ('a', 2), ('b', null), (null, 3), ('d', 1)) v (value, at)"
  assert.deepEqual(await lines(db, `select first(value, at), last(value, at) from ${rows}`), ['d|-'])
  assert.deepEqual(await lines(db, `select first(value, at) from ${rows} where false`), ['-'])
  assert.deepEqual(await lines(db, `select last(at, value) over (order by at) from ${rows}`), ['1', '1', '1', '1'])
  await refuses(db, "select first(1, '{}'::json)", '42883')
})

test('gap filling', async () => {
  await db.script(`create table sparse (ts timestamptz, name text, value int) with (time_column = 'ts');
    insert into sparse values ('2024-01-02Z', 'a', 10), ('2024-01-05Z', 'a', 40), ('2024-01-01Z', null, 1), ('2024-01-03Z', null, null)`)
  const day = "time_bucket_gapfill('1 day', ts)"
  const week = "ts >= '2024-01-01Z' and ts < '2024-01-07Z'"
  assert.deepEqual(
    await lines(
      db,
      `select ${day}, count(*), locf(max(value)), interpolate(avg(value)) from sparse where name = 'a' and ${week} group by 1`,
    ),
    [
      '2024-01-01|-|-|-',
      '2024-01-02|1|10|10',
      '2024-01-03|-|10|20',
      '2024-01-04|-|10|30',
      '2024-01-05|1|40|40',
      '2024-01-06|-|40|-',
    ],
  )
  const series = `select name, ${day} as day, locf(max(value)) as plain, locf(max(value), treat_null_as_missing => true) as past
    from sparse where ts between $1 and $2 group by 1, 2`
  const range = ['2024-01-01Z', '2024-01-04Z']
  assert.deepEqual(
    await lines(
      db,
      `select name, array_agg(plain order by day)::text a, array_agg(past order by day)::text b from (${series}) s group by 1 order by 1`,
      range,
    ),
    ['a|{NULL,10,10,10}|{NULL,10,10,10}', '-|{1,1,NULL,NULL}|{1,1,1,1}'],
  )
  assert.deepEqual(await lines(db, `select plain from (${series}) s where day = '2024-01-04Z' and name = 'a'`, range), [
    '10',
  ])
  assert.deepEqual(
    await lines(db, `select ${day} from sparse where ${week} group by 1 having count(*) is null order by 1 desc`),
    ['2024-01-06', '2024-01-04'],
  )
  assert.deepEqual(
    await lines(
      db,
      "select time_bucket_gapfill('1 day', ts, 'Europe/Berlin', '2024-03-30 12:00Z', '2024-04-01 12:00Z') from sparse where false group by 1",
    ),
    ['2024-03-29T23:00', '2024-03-30T23:00', '2024-03-31T22:00'],
  )
  assert.deepEqual(
    await lines(
      db,
      "select time_bucket_gapfill('1 month', ts, '2024-02-10Z', '2024-04-01Z'), count(*) from sparse group by 1",
    ),
    ['2024-01-01|4', '2024-02-01|-', '2024-03-01|-'],
  )
  await refuses(db, `select ${day} from sparse where ts > '2024-01-01Z' group by 1`, '22023', /start and finish/)
  await refuses(db, `select ${day} from sparse where ts between '2024-01-01Z' and 'infinity' group by 1`, '22023')
  await refuses(db, `select ${day} from sparse`, '0A000', /GROUP BY/)
  await refuses(db, 'select locf(max(value)) from sparse', '0A000', /locf/)
  await refuses(db, `select 1 from sparse where ${week} group by rollup (${day})`, '0A000')
  await refuses(
    db,
    `select 1 from sparse where ${week} group by time_bucket_gapfill(value * interval '1 day', ts)`,
    '0A000',
  )
  const endless = `select count(*) from (select time_bucket_gapfill('1 microsecond', ts) from sparse where ${week} group by 1) g`
  await assert.rejects(
    db.transaction((tx) => tx.script(`set local statement_timeout = 50; ${endless}`)),
    { sqlstate: '57014' },
  )
})

test("an application's own functions of these names keep their calls", async () => {
  await using own = await open(':memory:')
  await own.script(`create view built_in as select time_bucket('1 day', now()) as day, first(1, 2);
    create function time_bucket(interval, timestamptz) returns int language sql as 'select 7';
    create function first(anyelement, anyelement) returns int language sql as 'select 8'`)
  assert.deepEqual(await lines(own, "select time_bucket('1 day', now()), first(1, 2), pg_catalog.first(1, 2) as f"), [
    '7|8|1',
  ])
  assert.match(
    (await lines(own, "select pg_get_viewdef('built_in')"))[0],
    /pg_catalog\.time_bucket.*pg_catalog\.first/s,
  )
})

async function scenario(client: Client) {
  const at = (hour: number) => new Date(Date.UTC(2020, 0, 1, hour))
  const readings = client.timeSeries('read"ings', {
    columns: { 'sen"sor': 'text', celsius: 'float8' },
    key: ['sen"sor'],
  })
  const points = [30, 0, 3].map((hour) => ({ time: at(hour), 'sen"sor': "o'\t", celsius: hour }))
  assert.equal(await readings.insert(points), 3)
  await client.transaction((tx) =>
    tx.timeSeries('read"ings', { columns: { 'sen"sor': 'text' } }).insert([{ time: at(1), 'sen"sor': 'b' }]),
  )
  assert.deepEqual(await readings.range({ where: { 'sen"sor': ["o'\t"] }, reverse: true, limit: 1 }).toArray(), [
    points[0],
  ])
  assert.equal((await readings.range({ where: { celsius: null }, from: at(1), to: at(2) }).toArray()).length, 1)
  const filled = readings.aggregate({
    every: '1 hour',
    by: ['sen"sor'],
    select: { mean: ['avg', 'celsius'] },
    from: at(0),
    to: at(4),
    fill: 'interpolate',
  })
  const means: (number | null)[] = []
  for await (const { mean } of filled) means.push(mean)
  assert.deepEqual(means, [null, null, null, null, 0, 1, 2, 3])
  const select = { points: 'count', latest: ['last', 'celsius'] } as const
  const days = [
    { time: at(0), points: 3, latest: 3 },
    { time: at(24), points: 1, latest: 30 },
  ]
  assert.deepEqual(await readings.aggregate({ every: '1 day', timeZone: 'UTC', select }).toArray(), days)
  await readings.downsample('daily', { every: '1 day', select })
  await readings.dropChunks(at(29))
  assert.deepEqual(
    (await readings.chunks()).map(({ start, end }) => [start, end]),
    [[at(24), at(48)]],
  )
  assert.deepEqual(await client.sql`select * from daily order by time`, days)
  await assert.rejects(readings.insert([points[0]]), { sqlstate: '23505' })
  // @ts-expect-error: no such column
  await assert.rejects(readings.insert([{ time: at(40), kelvin: 1 }]), /no column "kelvin"/)
  // @ts-expect-error: not numeric
  await assert.rejects(readings.aggregate({ every: '1 day', select: { x: ['avg', 'sen"sor'] } }).toArray(), /numeric/)
  await assert.rejects(
    // @ts-expect-error: no such aggregate
    readings.aggregate({ every: '1 day', select: { x: ['median', 'celsius'] } }).toArray(),
    /"median"/,
  )
  // @ts-expect-error: no such type
  assert.throws(() => client.timeSeries('x', { columns: { a: 'int); drop table daily; --' } }), /type of "a"/)
  await assert.rejects(readings.aggregate({ every: '1 day', select, fill: 'locf' }).toArray(), /from and to/)
  await assert.rejects(readings.downsample('x', { every: "1 day', now()) --", select }), { sqlstate: '22007' })
}

test('the client, embedded', () => scenario(db))

test('the client, over the wire', async (t) => {
  const server = await startTestServer('series')
  t.after(() => server.close())
  await using client = await open(server.url)
  await scenario(client)
})

test('the client, in a simulated cluster', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await scenario(cluster.connect(1 + ((await cluster.leaderOf()) % 3)))
})

test('gap filling takes its range from dates and from timestamps of either kind', async () => {
  await using db = await open(':memory:')
  await db.script("set time zone 'Asia/Tokyo'; create table g (zoned timestamptz, local timestamp)")
  for (const column of ['zoned', 'local'])
    for (const type of ['date', 'timestamp', 'timestamptz']) {
      const bucket = `time_bucket_gapfill('1 day', ${column}${column === 'zoned' ? ", 'Asia/Tokyo'" : ''})`
      const range = `${column} >= ${type} '2026-01-01' and ${type} '2026-01-03' > ${column}`
      const { rows } = await db.query(`select ${bucket}::date from g where ${range} group by ${bucket}`, [], {
        arrays: true,
      })
      assert.deepEqual(rows.flat(), ['2026-01-01', '2026-01-02'], range)
    }
})

test('an int8 column keeps and sums all its digits, and create_hypertable names its replacement', async () => {
  await using db = await open(':memory:')
  const series = db.timeSeries('bytes', { columns: { sent: 'int8' } })
  const [time, large] = [new Date(0), 2n ** 60n + 1n]
  await series.insert([large, 2].map((sent) => ({ time, sent })))
  assert.deepEqual(await series.range({ where: { sent: large } }).toArray(), [{ time, sent: large }])
  const sums = series.aggregate({ every: '1 day', select: { total: ['sum', 'sent'], least: ['min', 'sent'] } })
  assert.deepEqual(await sums.toArray(), [{ time, total: large + 2n, least: 2 }])
  for (const args of ["'bytes', 'time'", "'bytes', 'time', if_not_exists => true", "'bytes', by_range('time')"])
    await assert.rejects(db.query(`select create_hypertable(${args})`), { hint: /time_column/ })
})
