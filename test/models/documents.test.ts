/** Collections: indexes, schemas, transactions and bad input, embedded and in a simulated cluster. */
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { StatementCache } from '../../src/sql/session/statements/statements.ts'
import { simCluster } from '../../src/testing/index.ts'

const collect = (items: AsyncIterable<unknown>) => Readable.from(items).toArray()

async function scenario(db: Client) {
  const people = db.collection('people')
  await people.insertMany([
    { _id: 1, name: 'Ada', tags: ['x'], bio: 'engines and more engines' },
    { _id: 2, name: 'Bob', tags: 'x', bio: 'an engine for boats' },
  ])
  for (let i = 0; i < 2; i++) await people.createIndex({ name: 1 }, { unique: true })
  await assert.rejects(people.insertOne({ name: 'Ada' }), { sqlstate: '23505' })
  await assert.rejects(people.insertOne({ name: ['Ada'] }), /unique index cannot hold/)
  await people.dropIndex(await people.createIndex({ bio: 1 }))
  await people.createIndex({ bio: 'text' })
  const search = async ($search: string) => (await collect(people.find({ $text: { $search } }))).map((p) => p._id)
  assert.deepEqual(
    [await search('engine'), await search('engine -boat'), await search('"for boats"')],
    [[1, 2], [1], [2]],
  )
  await assert.rejects(
    db.collection('people', { schema: { properties: { tags: { type: 'array' } } } }).ready(),
    /\/tags/,
  )
  await db.collection('people', { schema: { properties: { age: { type: 'number' } } } }).ready()
  await assert.rejects(db.query(`insert into people values ('{"_id": 3, "age": "old"}')`), /\/age: must be number/)
  assert.equal((await db.sql`select from lattice_jobs where kind = 'validate constraint'`).length, 2)
  await Promise.all([1, 2, 3].map(() => people.updateOne({ name: 'Cy' }, { $inc: { n: 1 } }, { upsert: true })))
  assert.deepEqual(await people.findOne({ name: 'Cy' }, { projection: { n: 1, _id: 0 } }), { n: 3 })
  const undone = db.transaction(async (tx) => {
    assert.deepEqual(await tx.collection('people').deleteOne({ tags: 'x' }), { deletedCount: 1 })
    await tx.kv('notes').put('a', 1)
    throw new Error('undo')
  })
  await assert.rejects(undone, /undo/)
  assert.deepEqual([await people.countDocuments({ tags: 'x' }), await db.kv('notes').get('a')], [2, undefined])
  await people.replaceOne({ _id: 2 }, { name: 'Bo' })
  assert.deepEqual(await people.findOne({ name: /^bo$/i }), { _id: 2, name: 'Bo' })
}

test('embedded', async () => {
  await using db = await open(':memory:')
  await scenario(db)
})

test('in a simulated cluster', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await scenario(cluster.connect(2))
})

test('indexes serve filters, $or and sorts with a limit', async (t) => {
  await using db = await open(':memory:')
  const items = db.collection('items')
  await items.insertMany(Array.from({ length: 3000 }, (_, n) => ({ _id: `k${n}`, n, m: -n, odd: n % 2 })))
  for (const path of ['n', 'm']) await items.createIndex({ [path]: 1 })
  const query = t.mock.method(db, 'query')
  const rowsRead = (plan: any): number =>
    (plan.Plans ?? []).reduce(
      (most: number, input: any) => Math.max(most, rowsRead(input)),
      plan['Actual Rows'] + (plan['Rows Removed by Filter'] ?? 0),
    )
  const cases: [any, object, number[]][] = [
    [{ n: 7 }, {}, [7]],
    [{ n: { $gt: 6, $lt: 8 } }, {}, [7]],
    [{ n: { $in: [7] } }, {}, [7]],
    [{ $or: [{ n: 7 }, { odd: 1, m: -9 }, { _id: 'k11' }] }, { sort: { n: 1 } }, [7, 9, 11]],
    [{}, { sort: { n: -1 }, limit: 2, skip: 1 }, [2998, 2997]],
    [{ n: { $gt: 1000 }, odd: 1 }, { sort: { n: 1, _id: 1 }, limit: 2 }, [1001, 1003]],
    [{ _id: { $gt: 'k2' } }, { sort: { _id: 1 }, limit: 2 }, [20, 200]],
  ]
  for (const [filter, options, expected] of [...cases, ...cases]) {
    assert.deepEqual(
      (await items.find(filter, options).toArray()).map(({ n }) => n),
      expected,
    )
    const [text, values] = query.mock.calls.at(-1)!.arguments
    const [{ Plan }] = (await db.query(`explain (analyze, format json) ${text}`, values)).rows[0]['QUERY PLAN']
    assert.ok(
      rowsRead(Plan) < 100,
      (await db.query(`explain analyze ${text}`, values, { arrays: true })).rows.join('\n'),
    )
    if (filter === cases.at(-1)![0]) await db.query('analyze')
  }
})

test('createIndex lets writers through, and concurrent callers share one build', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const [one, two, three] = [1, 2, 3].map((node) => cluster.connect(node).collection("it's"))
  await one.insertOne({ n: 0 })
  const tx = await cluster.connect(1).begin()
  await tx.collection("it's").insertOne({ n: 1 })
  const builds = Promise.all([one, two].map((c) => c.createIndex({ "a'\\b": 1, n: 1 }, { unique: true })))
  // The build now waits for the open transaction.
  await cluster.advance('2s')
  await three.insertOne({ n: 2 })
  await tx.commit()
  const [name] = await builds
  await assert.rejects(three.insertOne({ n: 1 }), { sqlstate: '23505' })
  await assert.rejects(three.createIndex({ n: 1 }, { name }), /exists with other keys/)
  await assert.rejects(three.createIndex({ missing: 1 }, { unique: true }), { sqlstate: '23505' })
  await cluster.connect(2).transaction((own) => own.collection("it's").createIndex({ missing: 1 }))
})

test('bad input', async () => {
  await using db = await open(':memory:')
  const odd = db.collection(`a"; drop table x; --`)
  await assert.rejects(odd.findOne({ a: { $near: 1 } }), /"\$near"/)
  await assert.rejects(odd.updateOne({}, { $bit: {} } as any), /"\$bit"/)
  await assert.rejects(odd.deleteMany({ a: undefined }), /"a" is undefined/)
  await assert.rejects(odd.insertMany([{}], { ordered: false } as any), /"ordered"/)
  await assert.rejects(odd.findOne({}, { sort: 'a' as any }), /sort must be an object/)
  const deep = Array.from({ length: 50_000 }).reduce<object>((a) => ({ a }), {})
  await assert.rejects(odd.insertOne(deep), { sqlstate: '54000' })
  await assert.rejects(odd.insertOne({ a: Buffer.of(1) }), /not JSON/)
  await odd.updateOne({ _id: 1, "it's\\": 2 }, { $set: { '__proto__.x': 1 } }, { upsert: true })
  assert.deepEqual(Object.keys((await odd.findOne({ '__proto__.x': 1 }))!), ['_id', "it's\\", '__proto__'])
  await assert.rejects(odd.updateOne({}, { $set: { _id: 2 } }), /cannot change "_id"/)
})

test('an indexed find keeps its plan on a large collection', async (t) => {
  await using db = await open(':memory:')
  const items = db.collection('items')
  await items.insertMany(Array.from({ length: 30_000 }, (_, n) => ({ n })))
  await items.createIndex({ n: 1 })
  const planOf = t.mock.method(StatementCache.prototype, 'planOf')
  assert.equal((await items.findOne({ n: 7 }))?.n, 7)
  assert.deepEqual(planOf.mock.calls.filter(({ arguments: [, values] }) => values !== undefined).length, 0)
})
