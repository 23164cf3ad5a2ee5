/** A few seeds of the operator scenarios. More: `npm run sim -- --workload quorum-loss`, `version-gate` or `live`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { runLiveSeed } from '../live/run.ts'
import { recover, runQuorumLossSeed } from './quorum-loss.ts'
import { outcomeOf, runScenario } from './scenario.ts'
import { runVersionGateSeed } from './version-gate.ts'

const runs = { 'quorum-loss': runQuorumLossSeed, 'version-gate': runVersionGateSeed, live: runLiveSeed }
for (const [name, run] of Object.entries(runs))
  test(`${name} (replay: npm run sim -- --workload ${name} --seed 1)`, async () => {
    assert.deepEqual((await run({ seed: '1' })).violations, [])
  })

test("the rows of a recovered cluster do not override a stream peer's later writes", async () => {
  const { violations } = await runScenario({ seed: '1', nodes: 1, broker: true, peerName: 'hub' }, async (scenario) => {
    const { cluster: hub } = scenario
    await hub.boot()
    await using shop = await simCluster({ nodes: 1, broker: true, peerName: 'shop', beside: hub })
    for (const peer of [hub, shop])
      await peer.connect(1).query('create table stock (sku text primary key, n int) with (replication = stream)')
    await hub.connect(1).query("insert into stock values ('gone', 1), ('tea', 1)")
    await hub.advance('10s')
    await hub.crash(1)
    await shop.connect(1).script("update stock set n = 2 where sku = 'tea'; delete from stock where sku = 'gone'")
    await recover(scenario, [1])
    await hub.restart(1)
    await hub.advance('30s')
    for (const peer of [hub, shop]) {
      await peer.connect(1).query('select lattice_stream_check()')
      assert.deepEqual((await peer.connect(1).query('table stock')).rows, [{ sku: 'tea', n: 2 }])
    }
  })
  assert.deepEqual(violations, [])
})

test('a recovered cluster stops the nodes that it has replaced, and they stay fenced when alone', async () => {
  const { violations } = await runScenario({ seed: '1' }, async (scenario) => {
    const { cluster, expect } = scenario
    await cluster.boot()
    await cluster.advance('7s')
    await cluster.crash(1)
    await recover(scenario, [1])
    await cluster.restart(1)
    await cluster.advance('20s')
    expect(String(cluster.alive) === '1', 'unfenced-running', `nodes ${cluster.alive} are up`)
    for (const node of cluster.alive) await cluster.crash(node)
    const outcome = await outcomeOf(cluster.restart(3))
    expect(/this node is fenced/.test(outcome), 'unfenced-restart', outcome)
  })
  assert.deepEqual(violations, [])
})
