/** How long clients wait when nodes die, in simulated time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sim } from './index.ts'

test(
  'writes resume within five seconds of the kill of their leaseholder',
  sim({ nodes: 3, seeds: 2 }, async (cluster) => {
    await cluster.connect(1).query('create table t (n int)')
    for (let kill = 0; kill < 3; kill++) {
      const leader = await cluster.leaderOf('t')
      const killed = cluster.now
      await cluster.kill(leader)
      await cluster.connect((leader % 3) + 1).query('insert into t values (1)')
      assert.ok(cluster.now - killed < 5000, `a gap of ${cluster.now - killed} ms`)
      await cluster.restart(leader)
      await cluster.settle()
    }
  }),
)

test(
  'a minority refuses writes and reads within ten seconds',
  sim({ nodes: 3, seeds: 2 }, async (cluster) => {
    const db = cluster.connect(3)
    await db.script('create table t (n int primary key); insert into t values (1)')
    await Promise.all([cluster.kill(1), cluster.kill(2)])
    for (const statement of ['insert into t values (2)', 'select * from t']) {
      const began = cluster.now
      await assert.rejects(db.query(statement), { sqlstate: /^08|^40003$/ })
      assert.ok(cluster.now - began < 10_000, `${statement}: ${cluster.now - began} ms`)
    }
  }),
)
