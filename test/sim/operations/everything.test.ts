import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/knobs/probes.ts'
import { runEverythingSeed } from './everything.ts'

test('all features under operator faults (replay: npm run sim -- --workload everything --seed 1)', async () => {
  probeCounts.clear()
  assert.deepEqual((await runEverythingSeed({ seed: '1' })).violations, [])
  assert.ok(probeCounts.has('parallelCommit'))
})
