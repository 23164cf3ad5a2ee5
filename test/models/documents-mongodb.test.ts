/** Random document operations against MongoDB, with and without indexes. SEED and STEPS choose the run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { driver, findProgram, startPeer } from './peers.ts'
import { seed, seededRandom } from './random.ts'

const steps = Number(process.env.STEPS ?? 450)
let { below, pick } = seededRandom()
const list = (make: () => any, most = 4) => Array.from({ length: below(most) }, make)
const scalar = () => pick<any>(0, 1, 2, 2.5, -1, 'x', 'xy', 'Y', true, false, null)
// Objects have one field, because jsonb does not keep the order of fields.
const value = (depth = 2): any =>
  depth === 0
    ? scalar()
    : pick(
        scalar,
        scalar,
        () => list(() => value(depth - 1)),
        () => ({ p: value(depth - 1) }),
      )()
const path = () => pick('a', 'b', 'c', 'a.p', 'b.p', 'b.0')
const condition = (): any =>
  pick<() => any>(
    () => ({ [pick('$eq', '$ne')]: value(1) }),
    () => ({ [pick('$gt', '$gte')]: scalar(), ...(below(2) ? { [pick('$lt', '$lte')]: scalar() } : {}) }),
    () => ({ [pick('$in', '$nin', '$all')]: list(scalar, pick(4, 4, 30)) }),
    () => ({ $exists: below(2) === 0 }),
    () => ({ $size: below(3) }),
    () => ({ $type: pick('number', 'string', 'array', 'object', 'bool') }),
    () => ({ $regex: pick('^x', 'y$'), $options: pick('', 'i') }),
    () => ({ $not: { $lt: scalar() } }),
    () => ({ $elemMatch: pick<any>({ $gte: scalar() }, { p: scalar() }) }),
  )()
const filter = (): any =>
  below(5) === 0
    ? { [pick('$and', '$or', '$nor')]: [filter(), filter()] }
    : { [path()]: below(3) ? condition() : value(1) }
function update(): any {
  const [operator, operand] = pick<[string, any]>(
    [pick('$set', '$min', '$max', '$push', '$addToSet', '$unset'), value(1)],
    [pick('$inc', '$mul'), 1 + below(2)],
    ['$push', { $each: list(scalar), $position: below(4) - 2, $slice: pick(-2, 3) }],
    ['$pop', pick(1, -1)],
    ['$pull', pick<any>(scalar(), { $gt: 0 }, { p: scalar() })],
    ['$pullAll', list(scalar)],
    ['$rename', 'd'],
  )
  return { [operator]: { [path()]: operand } }
}

async function compare(theirs: any, ours: any): Promise<void> {
  ;({ below, pick } = seededRandom())
  const all = (c: any) => c.find({}, { sort: { _id: 1 } }).toArray()
  for (let step = 0; step < steps; step++) {
    const both = async (input: unknown, run: (c: any) => Promise<unknown>) => {
      const [expected, actual] = await Promise.all([theirs, ours].map((c) => run(c).catch(() => 'error')))
      const text = JSON.stringify({ input, expected, actual })
      assert.deepEqual(actual, expected, `SEED=${seed}, step ${step}: ${text}`)
    }
    if (step % 30 === 0) {
      const documents = Array.from({ length: 8 }, (_, _id) => ({
        _id,
        a: value(),
        b: value(),
        [pick('c', 'd')]: value(),
      }))
      await both(documents, async (c) => [
        (await c.deleteMany({})).deletedCount,
        (await c.insertMany(documents)).insertedCount,
      ])
    }
    const [where, change, _id] = [filter(), update(), below(9)]
    const projection = pick<any>({}, { [path()]: 1 }, { [path()]: 0 })
    // Updates of b.0 can give b a second field, and MongoDB would sort by the fields' order.
    const options = {
      sort: { [pick('a', 'c', 'a.p')]: pick(1, -1), _id: 1 },
      projection,
      limit: pick(0, 1, 3),
      skip: pick(0, 0, 1),
    }
    await both([where, options, await all(theirs)], (c) => c.find(where, options).toArray())
    await both([change, await theirs.findOne({ _id })], async (c) => {
      const { matchedCount, modifiedCount, upsertedId } = await c.updateOne({ _id }, change, { upsert: true })
      // MongoDB counts a $push as a modification even if $slice undoes it.
      return [matchedCount, change.$push ? 0 : modifiedCount, upsertedId, await c.findOne({ _id })]
    })
    if (below(10) === 0) await both(where, async (c) => (await c.updateMany(where, { $inc: { n: 1 } })).modifiedCount)
    if (below(30) === 0) await both(where, async (c) => [(await c.deleteMany(where)).deletedCount, await all(c)])
  }
}

test('random operations agree with MongoDB', {
  skip: !findProgram('mongod') && 'mongodb is not installed',
}, async () => {
  await using peer = await startPeer('mongod')
  await using mongo = new (driver('mongodb').MongoClient)(`mongodb://127.0.0.1:${peer.port}`)
  await using db = await open(':memory:')
  const theirs = (name: string) => mongo.db('test').collection(name)
  await compare(theirs('plain'), db.collection('plain'))
  const indexed = db.collection('indexed')
  for (const key of ['a', 'b', 'a.p', 'b.0']) await indexed.createIndex({ [key]: 1 })
  await db.query('set enable_seqscan = off')
  await compare(theirs('indexed'), indexed)
  const planted = db.collection('planted')
  planted.find = (_, options) => db.collection('planted').find({}, options)
  await assert.rejects(compare(theirs('planted'), planted), /SEED=/)
})
