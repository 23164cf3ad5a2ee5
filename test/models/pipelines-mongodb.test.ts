/** Random pipelines, find-and-modify calls and bulk writes on BSON values, against MongoDB. SEED and STEPS choose the run. */

import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { inspect, isDeepStrictEqual } from 'node:util'
import { type Client, open } from '../../src/client/index.ts'
import { scaled } from '../scale.ts'
import { driver, findProgram, startPeer } from './peers.ts'
import { seed, seededRandom } from './random.ts'

const steps = Number(process.env.STEPS ?? scaled(30, 100))
let { below, pick } = seededRandom()
let bson: any
const list = (make: () => any, most = 4) => Array.from({ length: below(most) }, make)
const oneOf = (...makers: (() => any)[]) => pick(...makers)()

const number = () => pick<any>(0, 1, 2, 3, -1, 2.5, 0.25, 2n, 7n, new bson.Decimal128('2'), new bson.Decimal128('1.50'))
const date = () => new Date(pick(0, -86_400_000, 1_772_359_200_123, 1_790_000_000_000))
const scalar = (): any =>
  oneOf(
    number,
    number,
    date,
    () => pick<any>('x', 'xy', 'Y', true, false, null),
    () => new bson.ObjectId(pick('1', 'a').repeat(24)),
    () => Buffer.from(pick([9], [1, 2], [])),
  )
// Objects have one field, because jsonb does not keep the order of fields.
const value = (depth = 2): any =>
  depth === 0
    ? scalar()
    : oneOf(
        scalar,
        scalar,
        () => list(() => value(depth - 1)),
        () => ({ p: value(depth - 1) }),
      )
const ids = () => [0, 1, 2n, 3, 'x', new Date(0), new bson.ObjectId('a'.repeat(24)), new bson.ObjectId('1'.repeat(24))]
const documents = () =>
  ids().map((_id) => ({ _id, a: value(), n: number(), at: date(), s: pick('x', 'Y'), [pick('b', 'l')]: list(scalar) }))
const path = () => pick('a', 'a', 'b', 'l', 'n', 'at', 'a.p', '_id')
const condition = (): any =>
  oneOf(
    () => ({ [pick('$eq', '$ne', '$gt', '$gte', '$lt', '$lte')]: scalar() }),
    () => ({ [pick('$in', '$nin')]: list(scalar, pick(4, 30)) }),
    () => ({ $type: pick('number', 'date', 'objectId', 'binData', 'decimal', 'object') }),
    () => ({ $exists: true }),
  )
const filter = (): any => (below(4) === 0 ? {} : { [path()]: condition() })
const sort = () => ({ [path()]: pick(1, -1), ...{ _id: pick(1, -1) } })

const numeric = (depth: number): any =>
  depth === 0
    ? oneOf(number, () => pick('$n', '$n', '$missing'))
    : oneOf(
        () => ({ [pick('$add', '$subtract', '$multiply')]: [numeric(depth - 1), numeric(depth - 1)] }),
        () => ({ [pick('$divide', '$mod')]: [numeric(depth - 1), pick(2, 4, 0.5)] }),
        () => ({ [pick('$abs', '$floor', '$ceil', '$round')]: numeric(depth - 1) }),
        () => ({ [pick('$sum', '$avg')]: pick<any>('$l', '$b', ['$n', '$a']) }),
        () => ({ $size: { $ifNull: ['$l', []] } }),
        () => ({ [pick('$year', '$month', '$dayOfMonth', '$dayOfWeek', '$hour')]: '$at' }),
      )
const expression = (depth = 2): any =>
  depth === 0
    ? oneOf(
        () => `$${path()}`,
        () => `$${path()}`,
        () => ({ $literal: scalar() }),
      )
    : oneOf(
        () => expression(0),
        () => numeric(depth),
        () => ({
          [pick('$eq', '$ne', '$gt', '$lte', '$and', '$or', '$ifNull')]: [expression(depth - 1), expression(0)],
        }),
        () => ({ $cond: [expression(depth - 1), expression(0), pick('$$REMOVE', '$s')] }),
        () => ({ [pick('$min', '$max', '$not')]: [expression(0)] }),
        () => ({ $concat: [{ [pick('$toLower', '$toUpper')]: '$s' }, pick('-', '$missing')] }),
        () => ({ $dateToString: { date: { $add: ['$at', 1500] }, format: '%Y-%m-%d %H:%M:%S.%L%%' } }),
        () => ({ $subtract: ['$at', pick<any>(date(), 5)] }),
        () => pick<any>({ $arrayElemAt: ['$l', below(4) - 2] }, { $first: '$l' }, { $in: [number(), ['$n', 1]] }),
        () => ({ $concatArrays: ['$l', [expression(0)]] }),
      )
const lookup = () => ({
  $lookup: { from: pick('other', 'other', 'absent'), localField: path(), foreignField: path(), as: 'found' },
})
const stage = (): any[] =>
  oneOf(
    () => [{ $match: filter() }],
    () => [{ $match: { $expr: expression() } }],
    () => [{ $set: { [pick('x', 'a', 'l.q')]: expression() } }],
    () => [{ $project: { [pick('x', 'l.q')]: expression(), [pick('a', 'a.p')]: 1, n: 1 } }],
    () => [pick<any>({ $project: { [pick('a.p', 'b')]: below(2) } }, { $unset: ['a.p', 'b'] })],
    () => [{ $sort: sort() }, ...pick([], [{ $skip: below(3) }]), { $limit: 1 + below(6) }],
  )
const accumulator = () =>
  oneOf(
    () => ({ [pick('$sum', '$avg', '$min', '$max', '$first', '$last', '$push')]: expression(1) }),
    () => pick<any>({ $count: {} }, { $sum: 1 }),
  )
const unwind = () => ({
  $unwind: pick<any>(`$${path()}`, {
    path: `$${path()}`,
    includeArrayIndex: 'i',
    preserveNullAndEmptyArrays: below(2) === 0,
  }),
})
/** Every ending gives the result a total order. */
const ending = (): any[] =>
  oneOf(
    () => [{ $sort: sort() }],
    () => [{ $sort: sort() }, unwind()],
    () => [{ $sort: sort() }, lookup(), { $set: { found: { $setUnion: '$found._id' } } }],
    () => [unwind(), { $count: 'rows' }],
    () => [{ $group: { _id: null, set: { $addToSet: expression(0) } } }, { $set: { set: { $setUnion: '$set' } } }],
    () => [
      { $sort: sort() },
      ...pick([], [unwind()]),
      { $group: { _id: pick(expression(1), { k: expression(0) }), u: accumulator(), v: accumulator() } },
      { $sort: { _id: 1 } },
      { $sort: { u: 1 } },
      { $group: { _id: { $literal: 0 }, groups: { $addToSet: ['$_id', '$u', '$v'] } } },
      { $set: { groups: { $setUnion: '$groups' } } },
    ],
  )
/** MongoDB skips some expressions that would fail, so the fields that expressions compute with keep their types. */
const update = () =>
  oneOf(
    () => ({
      [pick('$set', '$min', '$max', '$push', '$addToSet', '$pull')]: { [pick('a', 'a', 'b', 'a.p')]: scalar() },
    }),
    () => ({ [pick('$min', '$max')]: { at: date() } }),
    () => ({ [pick('$inc', '$mul')]: { [pick('n', 'a')]: pick<any>(1, 2n, 0.5, new bson.Decimal128('0.5')) } }),
  )
const byId = () => ({ _id: pick<any>(...ids(), 2, 8, 9) })
const operation = () =>
  oneOf(
    () => ({ insertOne: { document: { ...byId(), a: value() } } }),
    () => ({ insertOne: { document: { _id: 10 + below(9) } } }),
    () => ({ updateOne: { filter: byId(), update: update(), upsert: below(2) === 0 } }),
    () => ({ updateMany: { filter: filter(), update: { $inc: { m: 1 } } } }),
    () => ({ replaceOne: { filter: byId(), replacement: { a: 'new', r: below(1e6) }, upsert: true } }),
    () => pick<any>({ deleteOne: { filter: byId() } }, { deleteMany: { filter: { n: number() } } }),
  )

/** Equal numbers of different types stand for each other in a group or a set, so only their values are compared. */
function plain(value: any): unknown {
  if (typeof value === 'number' || typeof value === 'bigint' || value?._bsontype === 'Decimal128')
    return Number(Number(value.toString()).toPrecision(13)) + 0
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  if (value._bsontype === 'ObjectId') return `ObjectId ${value}`
  if (value instanceof Uint8Array) return `bytes ${value.join()}`
  if (Array.isArray(value)) return value.map(plain)
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)]))
}

async function compare(theirs: any, ours: Client | any, count = steps): Promise<void> {
  ;({ below, pick } = seededRandom())
  let [step, errors] = [0, 0]
  const both = async (input: unknown, run: (c: any) => Promise<unknown>, name = 'main') => {
    const sides = [theirs.collection(name), ours.collection(name, { bson: true })]
    const outcomes = await Promise.allSettled(sides.map(run))
    const [expected, actual] = outcomes.map((one) => (one.status === 'fulfilled' ? plain(one.value) : 'error'))
    if (expected === 'error') errors++
    const reasons = outcomes.flatMap((one) => (one.status === 'rejected' ? one.reason.message : []))
    const text = JSON.stringify({ input: plain(input), reasons, expected, actual })
    assert.ok(isDeepStrictEqual(actual, expected), `SEED=${seed}, step ${step}: ${text}`)
  }
  const all = (c: any) => c.find().sort('_id').toArray()
  for (; step < count; step++) {
    for (const name of step % 5 === 0 ? ['main', 'other'] : []) {
      const fresh = documents()
      await both(fresh, (c) => c.deleteMany({}).then(() => c.insertMany(fresh).then(() => all(c))), name)
    }
    const stored = await all(theirs.collection('main'))
    const pipeline = [...list(stage).flat(), ...ending()]
    await both([pipeline, stored], (c) => c.aggregate(pipeline).toArray())
    const [where, order, limit, field] = [filter(), sort(), below(4), path()]
    await both([where, order, limit, stored], (c) =>
      c.find(where).sort(order).skip(1).limit(limit).project({ n: 0 }).toArray(),
    )
    await both([field, where, stored], (c) => c.distinct(field, where))
    const options = { sort: order, projection: pick({}, { a: 1, n: 1 }) }
    const modifying = { ...options, returnDocument: pick('before', 'after') }
    const [method, ...args] = pick<any[]>(
      ['findOneAndUpdate', where, update(), modifying],
      ['findOneAndUpdate', byId(), update(), { ...modifying, upsert: true }],
      ['findOneAndReplace', byId(), { a: value() }, { ...modifying, upsert: below(2) === 0 }],
      ['findOneAndDelete', where, options],
    )
    await both([method, args, stored], async (c) => [await c[method](...args), await all(c)])
    if (step % 5 !== 4) continue
    // MongoDB's driver regroups unordered operations by their kind.
    const isOrdered = below(2) === 0
    const operations = [operation(), ...list(operation, 8)].filter(
      (one, _, [first]) => isOrdered || Object.keys(first)[0] in one,
    )
    await both([operations, isOrdered], async (c) => {
      const outcome = await c.bulkWrite(operations, { ordered: isOrdered }).catch((error: unknown) => error)
      const { insertedCount, matchedCount, deletedCount, upsertedIds } = outcome.writeErrors ? outcome.result : outcome
      const failed = outcome.writeErrors?.map(({ index }: any) => index)
      return [insertedCount, matchedCount, deletedCount, upsertedIds, failed, await all(c)]
    })
  }
  assert.ok(errors < count / 2, `${errors} calls failed on both sides`)
}

describe('beside MongoDB', { skip: !findProgram('mongod') && 'mongodb is not installed' }, () => {
  let peer: Awaited<ReturnType<typeof startPeer>>
  let mongo: any
  before(async () => {
    peer = await startPeer('mongod')
    bson = driver('mongodb')
    mongo = new bson.MongoClient(`mongodb://127.0.0.1:${peer.port}`, { useBigInt64: true, promoteBuffers: true })
  })
  after(async () => {
    await mongo.close()
    await peer[Symbol.asyncDispose]()
  })

  test('random pipelines and modifications agree', async () => {
    await using db = await open(':memory:')
    await compare(mongo.db('plain'), db)
  })

  test('they agree with full, sparse and partial indexes', async () => {
    await using db = await open(':memory:')
    const [main, other] = ['main', 'other'].map((name) => db.collection(name, { bson: true }))
    for (const key of ['a', 'n', 'at', 'l']) await other.createIndex({ [key]: 1 })
    for (const key of ['a', 'at', 'a.p']) await main.createIndex({ [key]: 1 })
    await main.createIndex({ l: 1 }, { sparse: true })
    await main.createIndex({ n: 1 }, { partialFilterExpression: { n: { $gt: 1 } } })
    await db.query('set enable_seqscan = off')
    await compare(mongo.db('indexed'), db)
  })

  test('built objects compare in the written order of their fields', async () => {
    await using db = await open(':memory:')
    const days = ['2025-12-30', '2026-01-05', '2026-02-01', '2024-06-15', '2026-01-31']
    const key = { year: { $year: '$at' }, month: { $month: '$at' }, day: { $dayOfMonth: '$at' } }
    const bound = { year: 2026, month: 1, day: 10 }
    const [group, byId] = [{ $group: { _id: key } }, { $sort: { _id: 1 } }]
    const pipelines = [
      [group, byId],
      [group, { $project: { _id: 0, when: '$_id' } }, { $sort: { when: -1 } }, { $limit: 3 }],
      [{ $group: { _id: { region: '$region', on: key } } }, byId],
      [{ $group: { _id: { region: '$region', on: key } } }, { $sort: { '_id.on': 1 } }],
      [{ $set: { 'k.year': key.year, 'k.day': key.day } }, { $sort: { k: 1 } }],
      [{ $group: { _id: null, first: { $min: key }, last: { $max: key } } }],
      [{ $group: { _id: null, all: { $push: key } } }, { $unwind: '$all' }, { $sort: { all: 1 } }],
      [{ $group: { _id: null, all: { $push: key } } }, { $project: { last: { $max: '$all' } } }],
      [{ $group: { _id: '$region', all: { $push: key } } }, { $sort: { all: -1 } }, { $unset: 'all' }],
      [group, { $match: { _id: { $gte: bound, $ne: null } } }, byId],
      [group, { $match: { $or: [{ _id: { $not: { $lt: bound } } }, { '_id.year': 2024 }] } }, byId],
      [{ $match: { $expr: { $lt: [key, bound] } } }, byId],
      [{ $set: { k: { $cond: ['$region', key, null] } } }, { $sort: { k: 1, _id: 1 } }],
    ]
    const sides = [mongo.db('order').collection('t'), db.collection('t', { bson: true })]
    for (const c of sides)
      await c.insertMany(
        days.map((day, _id) => ({ _id, at: new Date(day), ...(_id > 0 && { region: `r${_id % 2}` }) })),
      )
    for (const pipeline of pipelines) {
      const [expected, actual] = await Promise.all(sides.map((c) => c.aggregate(pipeline).toArray()))
      assert.deepEqual(actual, expected, JSON.stringify(pipeline))
    }
  })

  test('a pipeline that loses a stage is caught', async () => {
    await using db = await open(':memory:')
    const collection = (name: string) => {
      const real = db.collection(name, { bson: true })
      const aggregate = (pipeline: any[]) => real.aggregate(pipeline.filter((one) => !('$limit' in one)))
      return Object.assign(db.collection(name, { bson: true }), { aggregate })
    }
    await assert.rejects(compare(mongo.db('planted'), { collection }, 100), /SEED=/)
  })

  test('compound indexes give the same documents in the same order', async () => {
    ;({ below, pick } = seededRandom())
    await using db = await open(':memory:')
    const [theirs, ours] = [mongo.db('compound').collection('c'), db.collection('c', { bson: true })]
    const all = Array.from({ length: 200 }, (_, _id) => ({
      _id,
      t: pick<any>(1, 1n, 'x', [1, 'x']),
      u: pick<any>(1, 2, [2]),
      a: value(1),
    }))
    for (const c of [theirs, ours]) await c.insertMany(all)
    for (const keys of [
      { t: 1, a: -1 },
      { t: 1, u: 1, a: 1 },
      { u: 1, _id: 1 },
    ])
      await ours.createIndex(keys)
    for (let i = 0; i < 3 * steps; i++) {
      const tests = list(
        () => ({ [pick('a', 'a', '_id')]: pick(condition(), condition(), pick(/^x/, /^xy?/, /^y/i)) }),
        3,
      )
      const filter = { $and: [pick<any>({ t: 1 }, { t: 'x', u: 2 }, { u: 2 }), ...tests] }
      const options = { sort: { _id: 1, ...pick({}, { _id: -1 }) }, limit: pick(0, 3, 16) }
      if (below(3) > 0) options.sort = { a: pick(1, -1), ...options.sort }
      const [expected, actual] = await Promise.all(
        [theirs, ours].map((c) => c.find(filter, { ...options, projection: { _id: 1 } }).toArray()),
      )
      assert.deepEqual(actual, expected, `SEED=${seed} ${inspect([filter, options], { depth: 9 })}`)
    }
  })

  test('positional updates, $map and $facet give the same documents', async () => {
    await using db = await open(':memory:')
    const sides = [mongo.db('positions').collection('c'), db.collection('c', { bson: true })]
    const items = [
      { k: 1, n: 5, l: [1, 2] },
      { k: 2, n: 6, l: [2, 3] },
      { k: 2, n: 7, l: [] },
    ]
    const same = async (what: unknown, run: (c: any) => Promise<unknown>) => {
      const [expected, actual] = await Promise.all(
        sides.map(async (c) => {
          await c.deleteMany({})
          await c.insertMany([
            { _id: 1, items, v: [3, 8, 8] },
            { _id: 2, items: [], s: 'x' },
          ])
          return run(c).catch((error) => (error.sqlstate === 'XX000' ? error : 'rejected'))
        }),
      )
      assert.deepEqual(actual, expected, JSON.stringify(what))
    }
    for (const [filter, update, arrayFilters] of [
      [{ v: 8 }, { $set: { 'v.$': 0 } }],
      [{ v: { $gt: 3 } }, { $unset: { 'v.$': 1 } }],
      [
        { _id: 1, 'items.k': 2 },
        { $inc: { 'items.$.k': 1, 'items.$.n': 1 }, $push: { 'items.$.l': 9 } },
      ],
      [{ items: { $elemMatch: { k: 2, n: 7 } } }, { $set: { 'items.$.a.b': 1 } }],
      [{ 'items.l': 3 }, { $mul: { 'items.$.l.$[]': 2 } }],
      [{ _id: 1 }, { $set: { 'v.$': 0 } }],
      [{ v: { $ne: 1 }, _id: 1 }, { $set: { 'v.$': 0 } }],
      [{ _id: 1 }, { $pull: { 'items.$[].l': 2 } }],
      [{ _id: 2 }, { $set: { 'items.$[].n': 2 } }],
      [{ _id: 2 }, { $set: { 'v.$[]': 2 } }],
      [{ _id: 1 }, { $inc: { 'items.$[i].l.$[j]': 10 } }, [{ 'i.k': 2 }, { $or: [{ j: 1 }, { j: { $gt: 2 } }] }]],
      [{ _id: 1 }, { $set: { 'v.$[a]': 1, 'v.$[b]': 2 } }, [{ a: 3 }, { b: 8 }]],
      [{ _id: 1 }, { $set: { 'v.$[a]': 1, 'v.$[]': 2 } }, [{ a: 3 }]],
      [{ _id: 1 }, { $set: { 'v.$[a]': 1 } }],
      [{ _id: 1 }, { $set: { s: 1 } }, [{ a: 3 }]],
      [{ _id: 3, v: [1, 2] }, { $inc: { 'v.$[]': 1 } }],
      [{ _id: 3, v: 1 }, { $inc: { 'v.$': 1 } }],
    ])
      await same(update, (c) =>
        c.findOneAndUpdate(filter, update, {
          ...(arrayFilters && { arrayFilters }),
          upsert: true,
          returnDocument: 'after',
        }),
      )
    const sums = { $map: { input: '$$i.l', in: { $add: ['$$this', '$$i.n', '$_id'] } } }
    const pages = {
      $facet: {
        page: [{ $skip: 1 }, { $limit: 2 }],
        total: [{ $count: 'n' }],
        none: [{ $match: { s: 0 } }],
        groups: [{ $group: { _id: '$items.k', n: { $first: '$items.n' } } }, { $sort: { _id: 1 } }],
      },
    }
    for (const stages of [
      [{ $project: { r: { $map: { input: '$items', as: 'i', in: { k: '$$i.k', sums } } } } }],
      [{ $set: { r: { $map: { input: '$v', in: '$$this.absent' } } } }],
      [{ $set: { r: { $map: { input: '$s', in: 1 } } } }],
      [{ $set: { r: sums } }],
      [{ $unwind: '$items' }, { $sort: { 'items.n': -1 } }, pages],
      [{ $match: { _id: 9 } }, pages],
      [pages, { $unwind: '$total' }, { $facet: { again: [{ $project: { total: 1 } }] } }],
      [{ $facet: { nested: [pages] } }],
    ])
      await same(stages, (c) => c.aggregate([{ $sort: { _id: 1 } }, ...stages]).toArray())
  })

  test('$currentDate, duplicate keys and drop act alike', async () => {
    await using db = await open(':memory:')
    const run = async (c: any): Promise<unknown[]> => {
      await c.createIndex({ n: 1 }, { unique: true })
      await c.updateOne({ _id: 1, n: 1 }, { $currentDate: { at: true, 'in.at': { $type: 'date' } } }, { upsert: true })
      const { at, in: inner } = await c.findOne({})
      const insert = (doc: object) =>
        c.insertOne(doc).then(
          () => 0,
          (error) => error.mongoCode ?? error.code,
        )
      const seen = [
        at instanceof Date,
        inner.at instanceof Date,
        await insert({ _id: 1 }),
        await insert({ _id: 2, n: 1 }),
      ]
      await c.drop()
      return [...seen, await c.countDocuments(), await insert({ _id: 1, n: 1 }), await insert({ _id: 2, n: 1 })]
    }
    assert.deepEqual(await run(db.collection('c', { bson: true })), await run(mongo.db('dates').collection('c')))
  })

  test('$text finds the same documents', async () => {
    await using db = await open(':memory:')
    const texts = [
      'Café in Málaga',
      'ann@example.com',
      'see docs/readme.md',
      'pre-market 3.14',
      'snake_case',
      'NAÏVE running',
    ]
    const searches = [
      'cafe',
      'MALAGÁ',
      'example',
      'ann',
      'readme',
      'market',
      'pre-fix',
      '14',
      'snake',
      'snake_case',
      'naive runs',
    ]
    const found = []
    for (const c of [mongo.db('text').collection('t'), db.collection('t')]) {
      await c.createIndex({ t: 'text' })
      await c.insertMany(texts.map((t, _id) => ({ _id, t })))
      const search = async ($search: string) => [$search, await c.distinct('_id', { $text: { $search } })]
      found.push(await Promise.all([...searches, 'cafe market -malaga', '"café in"', 'cafe or ann', '?'].map(search)))
    }
    assert.deepEqual(found[1], found[0])
  })
})
