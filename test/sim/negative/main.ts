/**
 * Plants bugs one after another and sees whether the swarm finds them, and by which of its checkers.
 *
 *   npm run sim:negative                     all; ends with 1 when one is not found within its budget
 *   npm run sim:negative -- stale-lease …    some
 *   npm run sim:negative -- --list
 *   npm run sim:negative -- --rotation 20260101 --seconds 150     a share that moves on with each rotation number
 *
 * After `--seconds`, no further plant is started. Those already started still run to their verdict, so a slower machine
 * checks fewer plants and reaches the same verdicts.
 *
 * A bug counts as found by a seed when a checker that guards what it breaks says so, and the same seed without the bug
 * shows nothing at all. A seed that fails without a bug is a bug of its own: it is printed, and the run ends with 1.
 *
 *   seed ─► with the bug: what its guards say ─► without it: nothing        found
 *                       └ anything else, nothing: the next seed
 *
 * Not here: the bugs (plants/).
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { describe } from '../history.ts'
import { guarded, type Plant } from './plant.ts'
import { plants } from './plants/index.ts'
import { Subject } from './subject.ts'

/** Seconds of CPU. The slowest plant must fit on a machine several times slower than a developer's. */
const defaultBudget = 480
/** Consecutive rotations begin this many plants apart. */
const stride = 7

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
  options: { list: { type: 'boolean' }, rotation: { type: 'string' }, seconds: { type: 'string' } },
})
const unknown = names.filter((word) => !plants.some(({ name }) => name === word))
if (unknown.length > 0) throw new Error(`there is no plant ${unknown.join(', ')}`)
if (options.list) for (const { name, breaks } of plants) console.log(`${name}: ${breaks}`)
else {
  const named = names.length === 0 ? plants : plants.filter(({ name }) => names.includes(name))
  const first = (wholeNumber('rotation', 0) * stride) % named.length
  process.exitCode = await runAll([...named.slice(first), ...named.slice(0, first)], wholeNumber('seconds', Infinity))
}

function wholeNumber(option: 'rotation' | 'seconds', fallback: number): number {
  const text = options[option]
  if (text !== undefined && !/^[1-9]\d*$/.test(text)) throw new Error(`--${option} takes a positive whole number`)
  return text === undefined ? fallback : Number(text)
}

async function runAll(wanted: readonly Plant[], limitSeconds: number): Promise<number> {
  const started = process.hrtime.bigint()
  const elapsed = (): number => Number(process.hrtime.bigint() - started) / 1e9
  const left = [...wanted]
  const missed: string[] = []
  const unsound: string[] = []
  let done = 0
  let cpu = 0
  const work = async () => {
    const sound = new Subject('')
    while (left.length > 0 && elapsed() < limitSeconds) {
      const next = left.shift()!
      const verdict = await hunt(next, sound)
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
  await Promise.all(Array.from({ length: availableParallelism() }, work))
  const figures = `${elapsed().toFixed(0)} s, ${cpu.toFixed(0)} s of CPU`
  console.log(`\n${done - missed.length} of ${done} planted bugs found in ${figures}`)
  if (left.length > 0) console.log(`${left.length} are left to other rotations`)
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
      const sick = await planted.run(plant.name, seed)
      const hit = sick.find((violation) => guarded(plant, violation))
      for (const { kind } of sick) seen.add(kind)
      if (hit === undefined) continue
      const usual = await sound.run(plant.name, seed)
      if (usual.length === 0)
        return verdict(true, `found by ${hit.kind}, seed ${seed}: ${hit.message.split('\n')[0].slice(0, 110)}`)
      unsound.push(`seed ${seed} of ${plant.name}: ${describe(usual, 1).slice(0, 300)}`)
    }
    return verdict(false, `NOT FOUND; seeds have shown ${[...seen].join(', ') || 'nothing'}`)
  } catch (error) {
    return verdict(false, `NOT FOUND: ${error instanceof Error ? error.message : String(error)}`)
  } finally {
    planted.end()
  }
}

function* seedsOf({ script, test }: Plant): Iterable<number> {
  // Scripts and test files are the same for every seed.
  if (script !== undefined || test !== undefined) return yield 1
  for (let seed = 1; ; seed++) yield seed
}
