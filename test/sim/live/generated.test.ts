/** A few generated histories. More: `npm run sim -- --workload live-generated --seeds 100`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../scale.ts'
import { runGeneratedLiveSeed } from './generated.ts'

for (let seed = 1; seed <= scaled(3, 60); seed++)
  test(`generated live queries (replay: npm run sim -- --workload live-generated --seed ${seed})`, async () => {
    assert.deepEqual((await runGeneratedLiveSeed({ seed: String(seed) })).violations, [])
  })
