/** Collections: indexes, schemas, transactions and bad input, embedded and in a simulated cluster. */
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { formatValue } from '../../src/client/values.ts'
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

test('finds use a path index', async (t) => {
  await using db = await open(':memory:')
  const items = db.collection('items')
  await items.insertMany(Array.from({ length: 2000 }, (_, n) => ({ n })))
  await items.createIndex({ n: 1 })
  const query = t.mock.method(db, 'query')
  for (const n of [7, { $gt: 6, $lt: 8 }, { $in: [7] }]) {
    assert.equal(await items.countDocuments({ n }), 1)
    const [text, values] = query.mock.calls.at(-1)!.arguments
    const inlined = text.replace(/\$(\d)/g, (_, i) => `'${formatValue(values![i - 1], 0)}'`)
    assert.match(JSON.stringify((await db.query(`explain ${inlined}`)).rows), /items_n_1/)
  }
})

test('bad input', async () => {
  await using db = await open(':memory:')
  const odd = db.collection(`a"; drop table x; --`)
  await assert.rejects(odd.findOne({ a: { $near: 1 } }), /"\$near"/)
  await assert.rejects(odd.updateOne({}, { $bit: {} } as any), /"\$bit"/)
  await assert.rejects(odd.deleteMany({ a: undefined }), /"a" is undefined/)
  await assert.rejects(odd.insertOne({ a: Buffer.of(1) }), /not JSON/)
  await odd.updateOne({ _id: 1, "it's\\": 2 }, { $set: { '__proto__.x': 1 } }, { upsert: true })
  assert.deepEqual(Object.keys((await odd.findOne({ '__proto__.x': 1 }))!), ['_id', "it's\\", '__proto__'])
  await assert.rejects(odd.updateOne({}, { $set: { _id: 2 } }), /cannot change "_id"/)
})
