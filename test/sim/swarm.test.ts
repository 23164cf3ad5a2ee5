/**
 * A few seeds of the swarm, for every change: other ones with another SEED. More: `npm run sim`.
 *
 *   replay: npm run sim -- --seed <n> --seconds 12      longer: SEED=<n> LONG_SECONDS=<s> node --test test/sim/swarm.test.ts
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../src/base/knobs/probes.ts'
import { SimRandom } from '../../src/testing/index.ts'
import { releaseTest, scaled } from '../scale.ts'
import { describe } from './history.ts'
import { draw, plainWishes } from './swarm/draw.ts'
import { parseOptions, replayCommand } from './swarm/options.ts'
import { type RunResult, runSeed } from './swarm/run.ts'

const seconds = 12
const first = Number(process.env.SEED ?? 1) * 1000
const longSeconds = Number(process.env.LONG_SECONDS ?? 0)
const fewest = scaled(1, 5)

async function run(seed: number): Promise<RunResult> {
  const result = await runSeed({ seed: String(seed), seconds, leastCommitted: 200, leastFaults: 4 })
  const replay = replayCommand(String(seed), { seconds, wishes: {} })
  assert.equal(result.violations.length, 0, `${replay}\n${result.summary}\n${describe(result.violations)}`)
  return result
}

test('simulated clusters keep their promises whatever goes wrong', async (t) => {
  const started = process.hrtime.bigint()
  const passed = () => Number(process.hrtime.bigint() - started) / 1e9
  for (let i = 0; i < fewest || passed() < longSeconds; i++) {
    const { summary } = await run(first + i)
    t.diagnostic(`seed ${first + i}: ${summary}`)
  }
})

releaseTest('one seed is one run', async () => {
  const one = await run(first + 1)
  const two = await run(first + 1)
  assert.equal(two.hash, one.hash, replayCommand(String(first + 1), { seconds, wishes: {} }))
})

test('the command that replays a seed draws what the seed has drawn', () => {
  for (let seed = 0; seed < 50; seed++) {
    const { wishes } = parseOptions(['--seed', String(seed)])
    assert.deepEqual(draw(new SimRandom(String(seed)), wishes), draw(new SimRandom(String(seed)), {}))
  }
})

test('narrowing a seed changes none of its other choices', () => {
  for (let seed = 0; seed < 20; seed++) {
    const plan = (...args: string[]) => draw(new SimRandom(seed), parseOptions(args).wishes)
    const free = plan()
    assert.deepEqual(plan('--nodes', '3'), { ...free, nodes: { ...free.nodes, count: 3, replicas: 3 } })
    assert.deepEqual(plan('--threads', '2'), { ...free, nodes: { ...free.nodes, threads: 2 } })
    assert.deepEqual(plan('--faults', 'cut', '--workload', 'bank'), { ...free, faults: ['cut'], workloads: ['bank'] })
    assert.deepEqual(plan('--knobs', ''), { ...free, knobs: {} })
  }
})

test('sessions on worker threads run repeatably, and get no error during maintenance', async () => {
  const workloads = ['payments', 'readers', 'cursors', 'fragments', 'long', 'swaps', 'bookings'] as const
  const wishes = { nodes: 3, threads: 2, healthy: true, initialSplits: 6, knobs: {}, workloads }
  const options = { seed: '1', seconds: 5, wishes, leastCommitted: 100, leastFaults: 0 }
  probeCounts.clear()
  const { violations, hash } = await runSeed(options)
  assert.deepEqual(violations, [])
  for (const name of ['relayedRequest', 'transactionLeftWorker', 'fragmentStarted', 'exclusionConflict'] as const)
    assert.ok(probeCounts.has(name), name)
  assert.equal((await runSeed(options)).hash, hash)
})

test('a storm of restarts does not push the hybrid clock ever further ahead', async () => {
  const { violations } = await runSeed({
    seed: '17',
    seconds: 30,
    hasty: true,
    leastCommitted: 0,
    leastFaults: 0,
    wishes: {
      ...plainWishes,
      nodes: 3,
      faults: ['split', 'storm'],
      workloads: ['large'],
      clients: 3,
      pauseMs: 300,
      bulkBytes: 10,
      delayMicros: [1_000, 20_000],
    },
  })
  assert.deepEqual(violations, [])
})
