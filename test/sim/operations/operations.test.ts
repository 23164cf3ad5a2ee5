/** A few seeds of the operator scenarios. More: `npm run sim -- --workload quorum-loss`, or `version-gate`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runQuorumLossSeed } from './quorum-loss.ts'
import { runVersionGateSeed } from './version-gate.ts'

for (const [name, run] of Object.entries({ 'quorum-loss': runQuorumLossSeed, 'version-gate': runVersionGateSeed }))
  test(`${name} (replay: npm run sim -- --workload ${name} --seed 1)`, async () => {
    assert.deepEqual((await run({ seed: '1' })).violations, [])
  })
