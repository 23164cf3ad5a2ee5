/**
 * A process with a bug planted in it, or (plant '') with none: runs the seeds it is told under a plant's wishes.
 *
 *   node test/sim/negative/planted-process.ts <plant or ''>        parent ── { wishing, seed } ──►
 *                                                                         ◄─ { violations, cpuSeconds } ──
 *
 * Not here: which seeds, and judging (main.ts).
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run as runTests } from 'node:test'
import type { Violation } from '../history.ts'
import { plant } from './plant.ts'
import { plants } from './plants/index.ts'

interface Order {
  /** The plant whose wishes are drawn by. */
  readonly wishing: string
  readonly seed: string
}

const bug = plants.find(({ name }) => name === process.argv[2])
if (bug !== undefined) plant(bug)
const scripts = join(import.meta.dirname, '../../../src/replication/raft/golden')

/** Of this process up to now: other than the clock, it says the same on a machine that is busy with something else. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Imports the engine late: the bug must be in place first, and a test file loads its own copy. */
async function run({ wishing, seed }: Order): Promise<readonly Violation[]> {
  const { wishes, seconds = 30, script, quorum, feed, simulation, test } = plants.find(({ name }) => name === wishing)!
  if (test !== undefined) return failedTests(test)
  if (script !== undefined) return playAll(script)
  if (simulation !== undefined) {
    const { simulations } = await import('../simulations.ts')
    return (await simulations[simulation]({ seed, seconds })).violations
  }
  if (feed) {
    const { runFeedSeed } = await import('../feed/run.ts')
    return (await runFeedSeed(seed, seconds)).violations
  }
  if (quorum !== undefined) {
    const { runQuorumSeed } = await import('../quorum/run.ts')
    return (await runQuorumSeed({ seed, seconds, plan: quorum })).violations
  }
  const { runSeed } = await import('../swarm/run.ts')
  return (await runSeed({ seed, seconds, wishes, hasty: true, leastCommitted: 0, leastFaults: 0 })).violations
}

/** Runs the tests that guard the bug. The control run covers the guards of all the file's plants at once. */
async function failedTests(file: string): Promise<readonly Violation[]> {
  process.env.PLANT = bug?.name ?? ''
  const events = runTests({
    files: [join(import.meta.dirname, '../../..', file)],
    execArgv: ['--import', import.meta.resolve('./planted-import.ts')],
    testNamePatterns: (bug ? [bug] : plants.filter(({ test }) => test === file)).map(({ guards }) => guards),
  })
  const failed: Violation[] = []
  for await (const { type, data } of events)
    if (type === 'test:fail') failed.push({ kind: 'test', message: data.name, operations: [] })
  return failed
}

async function playAll(script: string): Promise<readonly Violation[]> {
  const { play } = await import('../../../src/replication/raft/script.harness.ts')
  try {
    play(readFileSync(join(scripts, `${script}.golden`), 'utf8'))
    return []
  } catch (error) {
    return [{ kind: `script ${script}`, message: String(error), operations: [] }]
  }
}

let counted = 0
process.on('message', (order: Order) => {
  run(order).then(
    (violations) => {
      const now = cpuSeconds()
      process.send!({ violations, cpuSeconds: now - counted })
      counted = now
    },
    (error) => {
      console.error(error)
      process.exit(1)
    },
  )
})
