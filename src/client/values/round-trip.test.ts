/** Each way into the database either returns a value unchanged or rejects it. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { jsonOf, readJson } from '../../encoding/json.ts'
import { open } from '../open/open.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const db = await open(':memory:')
after(() => db.close())
await db.query('create table cells (id serial, j jsonb)')
const invalid = { code: 'invalid_parameter_value' }
const one = async (text: string, ...values: unknown[]) => (await db.query(text, values, { arrays: true })).rows[0][0]

const routes: Record<string, (v: unknown) => Promise<unknown>> = {
  parameter: async (v) => (await one('select $1::jsonb', { v })).v,
  'array element': async (v) => (await one('select ($1::jsonb[])[1]', [{ v }])).v,
  async bulkInsert(v) {
    await db.bulkInsert('cells', [{ j: { v } }])
    return (await one('select j from cells order by id desc')).v
  },
  async document(v) {
    const { insertedId: _id } = await db.collection('c').insertOne({ v })
    return (await db.collection('c').findOne({ _id, v: { $eq: v } }))?.v
  },
  async update(v) {
    await db.collection('u').updateOne({ _id: 1 }, { $set: { v } }, { upsert: true })
    return (await db.collection('u').findOne())?.v
  },
  async 'key-value'(v) {
    await db.kv('k').put('k', v)
    return db.kv('k').get('k')
  },
  async geo(v) {
    await db.geo('g').put('g', [0, 0], { v })
    return (await db.geo('g').near([0, 0], { where: { v } }).toArray())[0].properties.v
  },
}

class Opaque {
  readonly #state = 1
  get state(): number {
    return this.#state
  }
}

for (const [name, route] of Object.entries(routes))
  test(`JSON values through ${name}`, async () => {
    for (const value of [2n ** 63n - 1n, -(10n ** 30n) - 1n, 2 ** 60, 6.02e23, 5e-324, ['12345678901234567890'], 0.1])
      assert.deepEqual(await route(value), value)
    const binary = [new ArrayBuffer(1), new Blob(['a']), Buffer.of(1), new DataView(new ArrayBuffer(1))]
    const opaque = [new Map([[1, 2]]), new Error('e'), Promise.resolve(), /a/, new Opaque()]
    for (const value of [new Date(Number.NaN), Number.NaN, [undefined], () => 1, ...binary, ...opaque])
      await assert.rejects(route([value]), invalid, String(value))
  })

test('any number and any integer is written as it was read', async () => {
  const numbers = fc.double({ noNaN: true, noDefaultInfinity: true })
  await fc.assert(fc.property(numbers, (n) => readJson(jsonOf(n)) === n))
  await fc.assert(fc.property(fc.bigInt(-(10n ** 20n), 10n ** 20n), (n) => jsonOf(readJson(`[${n}]`)) === `[${n}]`))
  assert.equal(readJson('1e400'), 10n ** 400n)
})

test('scalar parameters', async () => {
  assert.deepEqual(await one('select $1::bytea', Uint8Array.of(1, 2).buffer), Buffer.of(1, 2))
  assert.equal(await one('select $1::float8', -0), -0)
  assert.equal(await one('select $1::text', new URL('https://a.example/')), 'https://a.example/')
  for (const date of [new Date(8.64e15), new Date('-000043-03-15'), new Date('0000-01-01')])
    assert.deepEqual(await one('select $1::timestamptz', date), date)
  for (const value of [new Date(Number.NaN), 'a\ud800', ['\udc00'], new Blob([]), new Set([1]), Float32Array.of(1)])
    await assert.rejects(one('select $1::text', value), invalid)
})

test('a value that was read matches itself', async () => {
  const time = "timestamptz '2026-01-01 00:00:00.123456Z'"
  const read: Date = await one(`select ${time}`)
  assert.deepEqual(read, new Date('2026-01-01T00:00:00.123Z'))
  assert.equal(await one(`select ${time} = $1`, read), true)
  read.setUTCMilliseconds(5)
  assert.equal(await one("select $1 = timestamptz '2026-01-01 00:00:00.005Z'", read), true)
  const kv = db.kv('k')
  await kv.put('n', 100)
  const sum = await kv.increment('n', 1 / 3)
  assert.deepEqual([await kv.compareAndSet('n', sum + 1e-9, 0), await kv.compareAndSet('n', sum, 0)], [false, true])
  const sums = db.collection('sums')
  await sums.insertOne({ n: 100, exact: 2n ** 62n + 1n })
  await sums.updateOne({}, { $inc: { n: 1 / 3, exact: 2 } })
  assert.equal(await sums.countDocuments({ n: (await sums.findOne())!.n, exact: { $in: [2n ** 62n + 3n] } }), 1)
})

test('a graph and a change stream keep 64-bit ids apart', async () => {
  const ids = [1_800_000_000_000_000_000n, 1_800_000_000_000_000_124n]
  await db.script(`create table v (id int8 primary key, j jsonb); create table e (a int8, b int8, primary key (a, b));
    insert into v values (1), (${ids[0]}), (${ids[1]}); insert into e values (1, ${ids[1]})`)
  const graph = db.graph('graph')
  const [source, target] = ['a', 'b'].map((column) => ({ label: 'V', column }))
  await graph.define({ vertices: { V: { table: 'v' } }, edges: { E: { table: 'e', source, target } } })
  assert.equal((await graph.query('MATCH (v:V {id: $id}) RETURN v', { id: Number(ids[0]) })).length, 1)
  const [{ properties }] = await graph.traverse(['V', 1])
  await graph.removeVertex('V', properties.id)
  assert.deepEqual(await one('select array_agg(id order by id) from v'), [1, ids[0]])
  await using changes = db.changes('v')
  await changes.started
  await db.query('update v set j = $1 where id = 1', [ids])
  assert.deepEqual((await changes[Symbol.asyncIterator]().next()).value.new.j.map(String), ids.map(String))
})

test('bulkInsert drops no value', async () => {
  await db.query('create table notes (id int, note text)')
  await assert.rejects(db.bulkInsert('notes', [{ id: 1 }, { id: 2, note: 'x' }]), /row 2 has the column "note"/)
  await assert.rejects(db.bulkInsert('notes', [[1, 'x']], { columns: ['id'] }), /row 1 has 2 values/)
  await assert.rejects(db.bulkInsert('notes', [{ note: Buffer.of(1) }]), invalid)
  await assert.rejects(db.bulkInsert('notes', [new Map([['id', 1]]) as never], { columns: ['id'] }), invalid)
  assert.equal(await db.bulkInsert('notes', [{ id: 1, other: 2 }], { columns: ['id'] }), 1)
})

test('an unknown option is rejected', async () => {
  const naming = (name: string) => ({ sqlstate: '0A000', message: new RegExp(`option "${name}"`) })
  assert.throws(() => db.changes('cells', { where: { id: 1 } } as never), naming('where'))
  await assert.rejects(db.query('select', [], { timeout: 1 } as never), naming('timeout'))
  await assert.rejects(db.begin({ readonly: true } as never), naming('readonly'))
  const body = async () => assert.fail('the body ran')
  await assert.rejects(db.transaction(body, { isolationLevel: 'serializable' } as never), naming('isolationLevel'))
  await assert.rejects(open(':memory:', { keyfile: 'key' } as never), naming('keyfile'))
  await db.query('select', [], { timeout: undefined } as never)
})

test('geo.near is ordered by its own distances, also at its limit', async () => {
  const places = db.geo('places')
  await places.putMany([
    { id: 'east', geometry: [0.1, 0] },
    { id: 'north', geometry: [0, 0.1003] },
  ])
  const ids = async (options: object) => (await places.near([0, 0], options).toArray()).map(({ id }) => id)
  assert.deepEqual(
    [await ids({}), await ids({ limit: 1 }), await ids({ limit: 0 })],
    [['north', 'east'], ['north'], []],
  )
})

test('an offset as timeZone is east of Greenwich', async () => {
  const series = db.timeSeries('series', { columns: {} })
  await series.insert([{ time: '2026-03-10 20:00Z' }])
  const day = async (timeZone: string) =>
    (await series.aggregate({ every: '1 day', timeZone, select: { n: 'count' } }).toArray())[0].time.toISOString()
  for (const zone of ['Asia/Kolkata', '+05:30', '+0530', 'UTC+5:30'])
    assert.equal(await day(zone), '2026-03-10T18:30:00.000Z')
  assert.equal(await day('-08'), '2026-03-10T08:00:00.000Z')
})

test('each time bucket is one range of instants, whatever the clock does', async () => {
  const changes = [
    ['America/Chicago', '2026-11-01'],
    ['America/Chicago', '2026-03-08'],
    ['Atlantic/Azores', '2026-10-25'],
    ['America/Havana', '2026-03-08'],
    ['America/St_Johns', '2006-10-29'],
    ['Australia/Lord_Howe', '2026-04-04'],
    ['Pacific/Apia', '2011-12-30'],
  ]
  // With a step that divides every boundary, a row either begins its bucket or shares that of the row before.
  const check = `select count(*) filter (where b <> t and b <> before), count(distinct b) = count(distinct (b at time zone $1)::date)
    from (select t, b, lag(b) over (order by t) as before from (select t, time_bucket($3, t, $1) as b
      from generate_series($2::timestamptz - interval '3 hours', $2::timestamptz + interval '30 hours', '5 minutes') t) x) y`
  for (const [zone, day] of changes)
    for (const width of ['25 minutes', '1 hour', '90 minutes', '150 minutes', '1 day', '1 week', '1 month']) {
      const [[strays, isDaily]] = (await db.query<unknown[]>(check, [zone, `${day} 00:00Z`, width], { arrays: true }))
        .rows
      assert.deepEqual([strays, isDaily || /minutes|hour/.test(width)], [0, true], `${width} in ${zone}`)
    }
})
