/**
 * A process with a bug planted in it, or (plant '') with none: runs the seeds it is told under a plant's wishes.
 *
 *   node test/sim/negative/planted-process.ts <plant or ''>        parent ── Order ──►  ◄── Outcome ──
 */
import { join } from 'node:path'
import { run as runTests } from 'node:test'
import type { Violation } from '../history.ts'
import { describeFailure, notRun } from './expected-failures.ts'
import { plant } from './plant.ts'
import { plants } from './plants/index.ts'

export interface Order {
  /** The plant whose wishes are drawn by. */
  readonly wishing: string
  /** For a directed test, its TEST_SCALE. */
  readonly seed: string
  /** The simulated time at which a run of the swarm ends. */
  readonly untilMs?: number
}

export interface Finding extends Violation {
  /** Of a test: the result of `describeFailure`. */
  readonly failure?: string
}

export interface Outcome {
  readonly violations: readonly Finding[]
  /** Set if a violation ended a run of the swarm while faults were still injected. */
  readonly stoppedAtMs?: number
}

const bug = plants.find(({ name }) => name === process.argv[2])
if (bug !== undefined) plant(bug)

/** Of this process up to now: other than the clock, it says the same on a machine that is busy with something else. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Imports the engine late: the bug must be in place first, and a test file loads its own copy. */
async function run({ wishing, seed, untilMs }: Order): Promise<Outcome> {
  const { wishes, seconds = 30, quorum, feed, simulation, test } = plants.find(({ name }) => name === wishing)!
  if (test !== undefined) return { violations: await failedTests(test, seed) }
  if (simulation !== undefined) {
    const { simulations } = await import('../simulations.ts')
    return { violations: (await simulations[simulation]({ seed, seconds, wishes: { knobs: {} } })).violations }
  }
  if (feed) {
    const { runFeedSeed } = await import('../feed/run.ts')
    return { violations: (await runFeedSeed(seed, seconds)).violations }
  }
  if (quorum !== undefined) {
    const { runQuorumSeed } = await import('../quorum/run.ts')
    return { violations: (await runQuorumSeed({ seed, seconds, plan: quorum })).violations }
  }
  const { runSeed } = await import('../swarm/run.ts')
  const { plainWishes } = await import('../swarm/draw.ts')
  const options = {
    seed,
    seconds,
    wishes: { ...plainWishes, ...wishes },
    untilMs,
    hasty: true,
    leastCommitted: 0,
    leastFaults: 0,
  }
  const { violations, simulatedMs, events } = await runSeed(options)
  const isHealed = events.some((event) => event.includes('stage-a quorum'))
  return { violations, stoppedAtMs: isHealed ? undefined : simulatedMs }
}

/** Runs the tests that guard the bug. The control run covers the guards of all the file's plants at once. */
async function failedTests(file: string, scale: string): Promise<readonly Finding[]> {
  process.env.PLANT = bug?.name ?? ''
  process.env.TEST_SCALE = scale
  const events = runTests({
    files: [join(import.meta.dirname, '../../..', file)],
    execArgv: ['./planted-import.ts', './fail-fast.ts'].flatMap((name) => ['--import', import.meta.resolve(name)]),
    testNamePatterns: (bug ? [bug] : plants.filter(({ test }) => test === file)).map(({ guards }) => guards),
  })
  const failed: Finding[] = []
  for await (const { type, data } of events)
    if (type === 'test:fail') {
      const { error } = data.details
      const isInherited = (error as { failureType?: string }).failureType === 'subtestsFailed'
      const failure = (isInherited && failed.at(-1)?.failure) || describeFailure(error.cause ?? error)
      if (!failure.includes(notRun)) failed.push({ kind: 'test', message: data.name, operations: [], failure })
    }
  return failed
}

let counted = 0
process.on('message', (order: Order) => {
  const began = performance.now()
  run(order).then(
    (outcome) => {
      const now = cpuSeconds()
      // A directed test runs in a child process, whose CPU time is not known here.
      const isDirected = plants.some(({ name, test }) => name === order.wishing && test !== undefined)
      process.send!({ ...outcome, cpuSeconds: isDirected ? (performance.now() - began) / 1000 : now - counted })
      counted = now
    },
    (error) => {
      console.error(error)
      process.exit(1)
    },
  )
})
