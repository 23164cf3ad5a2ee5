/** The change feed under faults. SEED=n replays a seed, and SEEDS=n runs more of them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describe } from '../history.ts'
import { runFeedSeed } from './run.ts'

const first = Number(process.env.SEED ?? 1)

for (let seed = first; seed < first + Number(process.env.SEEDS ?? 1); seed++) {
  test(`replaying the feed gives the table at every resolved timestamp (SEED=${seed})`, async () => {
    const { violations, changes } = await runFeedSeed(String(seed), 12)
    assert.equal(describe(violations), '')
    assert.ok(changes > 50, `only ${changes} changes`)
  })
}
