import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { sessionConformance } from '../client/session/session.conformance.ts'
import { simCluster } from './index.ts'

const cluster = await simCluster({ nodes: 3 })
after(() => cluster[Symbol.asyncDispose]())

sessionConformance('simulated', async () => cluster.connect(2))

test('clients of one node have separate settings and transaction blocks', async () => {
  const [first, second] = [cluster.connect(1), cluster.connect(1)]
  await first.script('create table note (id int primary key); create role reader')
  await first.query('set role reader')
  assert.deepEqual(await second.sql`select current_user as name`, [{ name: 'lattice' }])
  assert.deepEqual(await first.sql`select current_user as name`, [{ name: 'reader' }])
  for (const text of ['reset role', 'begin', 'insert into note values (1)']) await first.query(text)
  assert.deepEqual(await second.sql`select id from note`, [])
  await first.close()
  assert.deepEqual(await second.sql`insert into note values (1) returning id`, [{ id: 1 }])
})
