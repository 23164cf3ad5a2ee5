import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sim } from './index.ts'

test(
  'nodes without seeds find each other after a power cut on all of them',
  sim({ nodes: 3, seeds: 5 }, async (cluster) => {
    await cluster.connect(1).query('create table t as select 7 as n')
    await cluster.advance('3s')
    for (const node of cluster.nodes) await cluster.crash(node)
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    assert.deepEqual((await cluster.connect(2).query('select n from t')).rows, [{ n: 7 }])
  }),
)
