/**
 * Checks that each planted bug is detected, and prints the checker that detected it.
 *
 *   npm run sim:negative                     all; exits with 1 when one is not found within its budget
 *   npm run sim:negative -- stale-lease …    some
 *   npm run sim:negative -- --list
 *   npm run sim:negative -- --only tests     the directed tests; `simulations` selects the searches of seeds
 *   npm run sim:negative -- --changed        those whose source or test file differs from the commit $BASE, by default HEAD
 *   npm run sim:negative -- --workers 1
 *   npm run sim:negative -- --resume FOLDER  notes the plants that are found there, and skips those noted
 *   npm run sim:negative -- --no-control     does not run the directed tests without the bug; for a caller that runs all tests
 *   npm run sim:negative -- --record NAMES   notes how their tests fail; without names, of all that have no expected failure
 *   npm run sim:negative -- --record --list  lists those
 *
 * A seed finds a bug when one of the bug's guards reports a violation and the control run, the same seed without the bug,
 * reports none. A control run that fails is a bug of its own: it is printed, and the run exits with 1.
 */
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Checkpoint } from '../../runner/checkpoint.ts'
import { changedFiles } from '../../runner/nearest.ts'
import { describe } from '../history.ts'
import { expectationOf, isExpected, readExpectations, recordExpectation } from './expected-failures.ts'
import { guarded, type Plant } from './plant.ts'
import type { Finding, Outcome } from './planted-process.ts'
import { plants } from './plants/index.ts'
import { Subject } from './subject.ts'

/** Seconds of CPU. The slowest plant must fit on a machine several times slower than a developer's. */
const defaultBudget = 480
/** Whole control runs by their inputs, which many plants share. */
const controls = new Map<string, Promise<Outcome>>()

interface Verdict {
  readonly found: boolean
  /** Of the bug, and of the runs without it. */
  readonly seconds: readonly [number, number]
  readonly what: string
  /** Seeds that failed without the bug. */
  readonly unsound: readonly string[]
}

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    list: { type: 'boolean' },
    record: { type: 'boolean' },
    only: { type: 'string' },
    resume: { type: 'string' },
    workers: { type: 'string' },
    'no-control': { type: 'boolean' },
    changed: { type: 'boolean' },
  },
})
const unknown = names.filter((word) => !plants.some(({ name }) => name === word))
if (unknown.length > 0) throw new Error(`there is no plant ${unknown.join(', ')}`)
if (options.record && options['no-control']) throw new Error('--record needs the control runs')
const checkpoint = options.resume === undefined ? undefined : new Checkpoint<Verdict>(options.resume)
const expectations = readExpectations()
const named = plants.filter(({ name, test }) =>
  names.length > 0 ? names.includes(name) : !options.record || (test !== undefined && !expectations.has(name)),
)
if (options.list) for (const { name, breaks } of named) console.log(`${name}: ${breaks}`)
else {
  if (![undefined, 'tests', 'simulations'].includes(options.only)) throw new Error('--only takes tests or simulations')
  const chosen = named.filter(({ test }) => options.only !== (test === undefined ? 'tests' : 'simulations'))
  process.exitCode = await runAll(options.changed ? ofChangedFiles(chosen) : chosen)
}

function ofChangedFiles(all: readonly Plant[]): Plant[] {
  const changed = new Set(changedFiles(resolve(import.meta.dirname, '../../..')))
  return all.filter(({ edits, test = '' }) => changed.has(test) || edits.some(({ file }) => changed.has(`src/${file}`)))
}

function wholeNumber(option: 'workers', fallback: number): number {
  const text = options[option]
  if (text !== undefined && !/^[1-9]\d*$/.test(text)) throw new Error(`--${option} takes a positive whole number`)
  return text === undefined ? fallback : Number(text)
}

async function runAll(wanted: readonly Plant[]): Promise<number> {
  const started = process.hrtime.bigint()
  const elapsed = (): number => Number(process.hrtime.bigint() - started) / 1e9
  const left = [...wanted]
  const missed: string[] = []
  const unsound: string[] = []
  let done = 0
  let cpu = 0
  const work = async () => {
    const sound = new Subject('')
    while (left.length > 0) {
      const next = left.shift()!
      const verdict = checkpoint?.get(next.name) ?? (await hunt(next, sound))
      checkpoint?.record(next.name, verdict.found && verdict.unsound.length === 0, verdict)
      const [sick, well] = verdict.seconds
      const times = `${sick.toFixed(1)} s, ${well.toFixed(1)} s without it`
      console.log(`[${++done}/${wanted.length}] ${next.name}: ${verdict.what} (${times})`)
      for (const line of verdict.unsound) console.log(`  without the bug: ${line}`)
      cpu += sick + well
      if (!verdict.found) missed.push(next.name)
      unsound.push(...verdict.unsound)
    }
    sound.end()
  }
  await Promise.all(Array.from({ length: wholeNumber('workers', availableParallelism()) }, work))
  const figures = `${elapsed().toFixed(0)} s, ${cpu.toFixed(0)} s of CPU`
  console.log(`\n${done - missed.length} of ${done} planted bugs found in ${figures}`)
  if (missed.length > 0) console.log(`not found: ${missed.join(', ')}`)
  if (unsound.length > 0) console.log(`${unsound.length} runs without a bug failed`)
  return missed.length + unsound.length > 0 ? 1 : 0
}

/** Runs seeds with the bug until its guards find it. */
async function hunt(plant: Plant, sound: Subject): Promise<Verdict> {
  const planted = new Subject(plant.name)
  const before = sound.cpuSeconds
  const unsound: string[] = []
  const seen = new Set<string>()
  const verdict = (found: boolean, what: string): Verdict => {
    return { found, what, unsound, seconds: [planted.cpuSeconds, sound.cpuSeconds - before] }
  }
  try {
    for (const seed of seedsOf(plant)) {
      if (planted.cpuSeconds >= (plant.budget ?? defaultBudget)) break
      const { violations: sick, stoppedAtMs } = await planted.run({ wishing: plant.name, seed })
      const hit = sick.find((violation) => guarded(plant, violation) && failsAsExpected(plant, violation))
      for (const { kind, failure } of sick) seen.add(failure?.slice(0, 200) ?? kind)
      if (hit === undefined) continue
      const skipsControl = options['no-control'] && plant.test !== undefined
      const usual = skipsControl ? [] : (await control(plant, seed, stoppedAtMs, sound)).violations
      if (usual.length === 0 && options.record && hit.failure)
        recordExpectation(plant.name, expectationOf(hit.failure)!)
      if (usual.length === 0)
        return verdict(
          true,
          `found by ${hit.kind}, ${plant.test ? 'scale' : 'seed'} ${seed}: ${hit.message.split('\n')[0].slice(0, 110)}`,
        )
      unsound.push(`seed ${seed} of ${plant.name}: ${describe(usual, 1).slice(0, 300)}`)
    }
    return verdict(false, `NOT FOUND; seeds have shown ${[...seen].join(', ') || 'nothing'}`)
  } catch (error) {
    return verdict(false, `NOT FOUND: ${error instanceof Error ? error.message : String(error)}`)
  } finally {
    planted.end()
  }
}

function failsAsExpected({ name }: Plant, { failure }: Finding): boolean {
  if (failure === undefined) return true
  return options.record ? expectationOf(failure) !== undefined : isExpected(failure, expectations.get(name))
}

/** Runs the seed without the bug, somewhat beyond the time at which the bug was found. */
function control(plant: Plant, seed: string, foundAtMs: number | undefined, sound: Subject): Promise<Outcome> {
  const { wishes, quorum, feed, simulation, test, seconds } = plant
  const inputs = JSON.stringify([seed, test ?? [wishes, quorum, feed, simulation, seconds]])
  const untilMs = foundAtMs && foundAtMs + 2000
  const outcome = controls.get(inputs) ?? sound.run({ wishing: plant.name, seed, untilMs })
  if (untilMs === undefined) controls.set(inputs, outcome)
  return outcome
}

function* seedsOf({ test }: Plant): Iterable<string> {
  // A test has its scales for seeds. Few bugs need the larger one.
  if (test !== undefined) return yield* ['ci', 'release']
  for (let seed = 1; ; seed++) yield String(seed)
}
