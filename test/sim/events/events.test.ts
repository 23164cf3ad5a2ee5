import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { probeCounts, probesByLayer } from '../../../src/base/index.ts'
import { sampled, scaled } from '../../scale.ts'
import { plants } from './plants.ts'
import { runEvents } from './run.ts'

/** Runs over plain memory, and where their seeds begin; the long suites ask for more. */
const runs = Number(process.env.EVENT_RUNS ?? scaled(40, 300))
const first = Number(process.env.SEED ?? 0)

const replay = (seed: string) => `npm run sim -- --workload events --seed ${seed}`

test('runs over plain memory: losses, repetitions, backdating, restarts, wiped and restored stores', async () => {
  let events = 0
  probeCounts.clear()
  for (let i = first; i < first + runs; i++) {
    const seed = `memory-${i}`
    const { violations, ...result } = await runEvents({ seed, on: 'memory', steps: 10, views: i % 20 === 0 })
    assert.deepEqual(violations, [], `${replay(seed)}\n${violations.join('\n')}\n${result.steps.join('\n')}`)
    events += result.events
  }
  assert.ok(events > 10 * runs, `${events}`)
  for (const name of probesByLayer.sync) if (name.startsWith('sync')) assert.ok(probeCounts.has(name), name)
})

test('on simulated disks, crashes included; the same seed does the same', async () => {
  for (let i = 0; i < scaled(1, 6); i++) {
    const seed = `${i}`
    const first = await runEvents({ seed, on: 'disk', steps: 25 })
    assert.deepEqual(first.violations, [], replay(seed))
    if (i > 1) continue
    const second = await runEvents({ seed, on: 'disk', steps: 25 })
    assert.equal(second.hash, first.hash, `seed ${seed}`)
  }
})

for (const [name, { plant, found, on = 'memory' }] of sampled(Object.entries(plants), 6)) {
  test(`a store that ${name} is found`, async () => {
    for (let i = 0; i < 300; i++) {
      const { violations } = await runEvents({ seed: `planted-${i}`, on, views: false, plant })
      if (violations.length === 0) continue
      assert.match(violations[0], found)
      return
    }
    assert.fail('no seed found it')
  })
}
