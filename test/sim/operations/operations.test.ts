/** A few seeds of the operator scenarios. More: `npm run sim -- --workload quorum-loss`, `version-gate` or `live`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { runLiveSeed } from '../live/run.ts'
import { recover, runQuorumLossSeed } from './quorum-loss.ts'
import { runScenario } from './scenario.ts'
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
