/** Neither a plan nor a size that was cached while a table was small outlives the table's growth. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { simCluster } from '../../src/testing/index.ts'

test('a statement is planned again once its table has grown, without ANALYZE', async (t) => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  await using db = await cluster.connect(1).begin()
  await cluster.connect(1).script('create table job (id int primary key, state text) with (autovacuum_enabled = false)')
  const plans = t.mock.method(PlanBuilder.prototype, 'complete').mock
  const plansOfPolling = async (): Promise<number> => {
    plans.resetCalls()
    for (let i = 0; i < 40; i++) await db.query('select count(*) from job where state = $1', ['new'])
    return plans.callCount()
  }
  await plansOfPolling()
  for (const [last, expected] of [
    [30, 0],
    [2000, 1],
    [3000, 0],
  ]) {
    await cluster
      .connect(1)
      .query("insert into job select generate_series(1, $1::int), 'done' on conflict do nothing", [last])
    await cluster.advance('2s')
    assert.equal(await plansOfPolling(), expected, `${last} rows`)
  }
})

for (const nodes of [1, 3]) {
  test(`a statement right after a load is planned for the loaded rows (nodes: ${nodes})`, async () => {
    await using cluster = await simCluster({ nodes, seed: 1 })
    const db = cluster.connect(nodes)
    await db.query('create table item (id int primary key) with (autovacuum_enabled = false)')
    const estimates = []
    for (const last of [40, 400, 4000]) {
      await db.query('insert into item select generate_series(1, $1::int) except table item', [last])
      // A follower may apply the commit after it is acknowledged.
      await cluster.advance('50ms')
      const { rows } = await db.query('explain table item')
      estimates.push(Number(/rows=(\d+)/.exec(rows.map((row) => row['QUERY PLAN']).join('\n'))[1]))
    }
    assert.deepEqual(estimates, [40, 400, 4000])
  })
}

test('a plan measures an empty table once, and its reuse adds no measurement', async (t) => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  await cluster.connect(1).script('create table job (id int primary key, state text) with (autovacuum_enabled = false)')
  await using db = await cluster.connect(1).begin()
  const measurements = t.mock.method(LsmEngine.prototype, 'liveKeys').mock
  const poll = () => db.query('select count(*) from job a join job b using (state) where a.id > b.id')
  await poll()
  assert.equal(measurements.callCount(), 1)
  for (let i = 0; i < 100; i++) await poll()
  assert.equal(measurements.callCount(), 1)
})
