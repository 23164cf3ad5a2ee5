/** Document insert and indexed find, against MongoDB with journaled writes. */
import assert from 'node:assert/strict'
import { driver, findProgram, startPeer } from '../../test/models/peers.ts'
import { withNode } from '../remote-load.ts'
import type { Options, Report } from '../report.ts'

export async function run(options: Options, report: Report): Promise<void> {
  if (!findProgram('mongod')) return report.skip('documents', 'mongodb is not installed')
  await using peer = await startPeer('mongod')
  await using mongo = new (driver('mongodb').MongoClient)(`mongodb://127.0.0.1:${peer.port}/?journal=true`)
  await withNode(options, report, 'MongoDB', async (db, compare) => {
    const [ours, theirs] = [db.collection('people'), mongo.db('bench').collection('people')]
    for (const people of [ours, theirs]) await people.createIndex({ email: 1 })
    const insert = (people: typeof ours) => (i: number) =>
      people.insertOne({ email: `${i}@example.com`, age: i % 90, tags: ['a', 'b'], address: { city: 'Oslo' } })
    const find = (people: typeof ours) => async (i: number) =>
      assert.equal((await people.findOne({ email: `${i}@example.com` }))?.age, i % 90)
    await compare('document insert', insert(ours), insert(theirs))
    await compare('document indexed find', find(ours), find(theirs))
  })
}
