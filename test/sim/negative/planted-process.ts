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
// Not before the bug is in place.
const { runSeed } = await import('../swarm/run.ts')
const { runQuorumSeed } = await import('../quorum/run.ts')
const { runFeedSeed } = await import('../feed/run.ts')
const { simulations } = await import('../simulations.ts')
const { play } = await import('../../../src/replication/raft/script.harness.ts')
const scripts = join(import.meta.dirname, '../../../src/replication/raft/golden')

/** Of this process up to now: other than the clock, it says the same on a machine that is busy with something else. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

async function run({ wishing, seed }: Order): Promise<readonly Violation[]> {
  const chosen = plants.find(({ name }) => name === wishing)!
  const { wishes, seconds = 30, script, quorum, feed, simulation, test, guards } = chosen
  if (test !== undefined) return failedTests(test, guards)
  if (script !== undefined) return playAll(script)
  if (simulation !== undefined) return (await simulations[simulation]({ seed, seconds })).violations
  if (feed) return (await runFeedSeed(seed, seconds)).violations
  if (quorum !== undefined) return (await runQuorumSeed({ seed, seconds, plan: quorum })).violations
  return (await runSeed({ seed, seconds, wishes, hasty: true, leastCommitted: 0, leastFaults: 0 })).violations
}

async function failedTests(file: string, names: RegExp): Promise<readonly Violation[]> {
  process.env.PLANT = bug?.name ?? ''
  const events = runTests({
    files: [join(import.meta.dirname, '../../..', file)],
    execArgv: ['--import', import.meta.resolve('./planted-import.ts')],
    testNamePatterns: names,
  })
  const failed: Violation[] = []
  for await (const { type, data } of events)
    if (type === 'test:fail') failed.push({ kind: 'test', message: data.name, operations: [] })
  return failed
}

function playAll(script: string): readonly Violation[] {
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
