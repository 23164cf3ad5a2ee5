/** Parallel commits that were acknowledged before a power cut are recovered from their staged prepares, or from a shared log. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimCluster } from '../../src/testing/sim-cluster.ts'
import { type Files, fixtureNames, loadFixture, restoreDisks } from './archive.ts'

for (const [name, kind] of ['staged', 'installed', 'shared-log'].flatMap((kind) =>
  fixtureNames(kind).map((name) => [name, kind]),
))
  test(`${name}: ${kind} commits`, async () => {
    const onWorld = restoreDisks(loadFixture<Record<string, Files>>(name, kind))
    await using cluster = new SimCluster({ nodes: 3, seed: 2, onWorld })
    await Promise.all([1, 2, 3].map((node) => cluster.restart(node)))
    const { rows } = await cluster
      .connect(1)
      .query(`select string_agg(k || '=' || v, ' ' order by k) from t where v > 0`)
    assert.deepEqual(rows, [{ string_agg: '1=1 2=2 11=1 12=2' }])
  })
