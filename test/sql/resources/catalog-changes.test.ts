/** A cluster node keeps its catalog current by reading changes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { NodeHistory } from '../../../src/transaction/feed/node-history.ts'
import { gateway } from '../gateway/placement.ts'
import { reached } from './server.ts'

const tables = (count: number): string =>
  Array.from({ length: count }, (_, i) => `create table t${i} (id int primary key)`).join(';')

test('after DDL, and while idle, a node reads only the changes', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(gateway)
  await db.script(tables(30))
  await cluster.advance('20s')
  const pages = t.mock.method(NodeHistory.prototype, 'read').mock
  const buffering = t.mock.method(NodeHistory.prototype, 'use').mock
  const whole = await reached('catalogReadWhole', async () => {
    await cluster.advance('100s')
    await db.query('alter table t0 add n int')
    await cluster.advance('2s')
  })
  assert.equal(whole, 0)
  const changes = (await Promise.all(pages.calls.map(({ result }) => result!))).flatMap((page) => page.changes)
  assert.ok(changes.length >= 3 && changes.length < 30, `${changes.length} changes`)
  assert.equal(buffering.callCount(), 0)
})

for (const [outage, probe] of [
  ['10s', 'catalogChangesRead'],
  ['150s', 'catalogReadWhole'],
] as const)
  test(`a node catches up with the DDL that it has missed in ${outage}`, async () => {
    await using cluster = await simCluster({ nodes: 3, seed: 1 })
    const db = cluster.connect(1)
    await db.script(`${tables(3)}; insert into t2 values (1)`)
    cluster.partition([1, 2], [gateway])
    await db.script('drop table t0; alter table t1 rename to renamed; create table brief (n int)')
    await db.script('drop table brief; alter table t2 alter id type bigint')
    await cluster.advance(outage)
    const reads = await reached(probe, async () => {
      cluster.heal()
      await cluster.advance('10s')
    })
    assert.ok(reads > 0)
    const { rows } = await cluster.connect(gateway).query(`select string_agg(tablename, ' ' order by tablename) names,
      (select pg_typeof(id)::text from t2) as type from pg_tables where schemaname = 'public'`)
    assert.deepEqual(rows, [{ names: 'renamed t2', type: 'bigint' }])
  })
