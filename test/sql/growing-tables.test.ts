/** A plan that was cached while its table was small does not outlive the table's growth. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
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
