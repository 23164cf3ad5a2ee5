/** `npm run bench`: runs the chosen benchmarks one after another, prints their figures, and publishes complete results. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { ensureInstalled } from '../tools/side-packages.ts'
import { buildCommit } from './build.ts'
import { catalog, maxDefaultSeconds, pageSuites } from './catalog.ts'
import { type Figure, figuresOf, medianOf, ownSystems, type Sample, type SystemName, worstFirst } from './figures.ts'
import { checkout, foreignFiles, git, missedTarget, origin, publish, writeResults } from './results.ts'
import { select, UsageError } from './selection.ts'
import type { Plan } from './suite.ts'
import { type Outcome, supervise } from './supervisor.ts'
import { hasTable, isSummary, terminalTable, updatePages } from './tables.ts'

const help = `Usage: npm run bench -- [flags] [-- flags of a named option's program]

Without flags, it runs the default suites and writes docs/benchmarks.md.

  --only NAMES[/CASES]  Suites and named options, separated by commas. * matches any text. CASES is a case's
                        name, a part of it, or a regular expression. The flag may be repeated.
  --against COMMIT      Compares this checkout with a build of that commit, instead of the peers.
  --million             Adds breadth at 1,000,000 rows, or with --only replaces breadth by it.
  --systems NAMES       Measures only these of ${ownSystems.join(', ')}.
  --rounds N            The number of rounds. The default is 3, and 1 for three nodes in a whole run of breadth.
  --seconds N           The length of each timed turn.
  --cache MIB           The servers' block cache, or PostgreSQL's shared buffers.
  --smoke               Tiny sizes and one round, which only show that the suites work. Fixed schemas keep their size.
  --list                Lists the benchmarks, or with --only their cases.
  --help

  npm run bench -- --only tpch,functions
  npm run bench -- --only 'breadth/^agg' --systems standalone --against HEAD~1

Every run prints its figures and leaves them all in .tmp/bench. Only whole benchmarks with their usual settings
and a table in the manual are published in bench/results. A single suite of docs/benchmarks.md is published only beside
results of the same commit and machine. The exit status is 1 if a case failed or a deadline passed.`

const flags = {
  only: { type: 'string', multiple: true },
  against: { type: 'string' },
  million: { type: 'boolean' },
  systems: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  cache: { type: 'string' },
  smoke: { type: 'boolean' },
  list: { type: 'boolean' },
  help: { type: 'boolean' },
} as const

/** The terminal gets the summary and the worst cases of a longer table. */
const maxPrinted = 200
const worstPrinted = 30

type Settings = Omit<Plan, 'suite' | 'cases' | 'deadline' | 'caseSeconds'>

function positive(flag: string, text: string | undefined): number | undefined {
  if (text !== undefined && !(Number(text) > 0)) throw new UsageError(`--${flag} takes a positive number`)
  return text === undefined ? undefined : Number(text)
}

function systemsOf(text: string | undefined): SystemName[] | undefined {
  const names = text?.split(',') as SystemName[] | undefined
  if (names?.some((name) => !ownSystems.includes(name)))
    throw new UsageError(`--systems takes ${ownSystems.join(', ')}`)
  return names
}

function commitOf(revision: string): string {
  try {
    return git('rev-parse', '--verify', '--short=8', '--end-of-options', `${revision}^{commit}`)
  } catch {
    throw new UsageError(`--against: there is no commit '${revision}'`)
  }
}

function failureOf({ status }: Outcome<unknown>, seconds: number): Figure[] {
  if (status === 0 || status === missedTarget) return []
  const failure = status === 'deadline' ? `timed out after ${seconds.toFixed()} s` : `its process ended with ${status}`
  return [{ row: 'the whole benchmark', failure }]
}

async function runSuite(plan: Omit<Plan, 'deadline'>, seconds: number): Promise<Figure[]> {
  const outcome = await supervise<Sample>((scratch) => {
    const file = join(scratch, 'plan.json')
    writeFileSync(file, JSON.stringify({ ...plan, deadline: Date.now() + 1000 * seconds }))
    return [join(import.meta.dirname, 'suite-process.ts'), file]
  }, seconds)
  return [...failureOf(outcome, seconds), ...figuresOf(outcome.entries, plan.against?.commit)]
}

/** The flags of the command line come first, so they override the catalog's. */
async function runProgram(name: string, args: readonly string[], runs: number, seconds: number): Promise<Figure[]> {
  const [program, ...usual] = catalog[name].program!.split(' ')
  const all: Figure[][] = []
  for (let run = 0; run < runs; run++) {
    const outcome = await supervise<Figure>(() => [join(import.meta.dirname, program), ...args, ...usual], seconds)
    all.push(outcome.entries)
    const failure = failureOf(outcome, seconds)
    if (failure.length > 0) return [...failure, ...medianOf(all)]
    if (outcome.status === missedTarget) process.exitCode ||= missedTarget
  }
  return medianOf(all)
}

/** Returns the failure, if the benchmark's tools cannot be installed. */
async function install(name: string, isSmoke: boolean): Promise<Figure[]> {
  try {
    ensureInstalled(import.meta.dirname, catalog[name].packages ?? [])
    ;(await catalog[name].suite?.())?.install?.(isSmoke)
    return []
  } catch (error) {
    return [{ row: 'installation', failure: (error as Error).message.split('\n')[0] }]
  }
}

async function list(chosen: ReadonlyMap<string, readonly string[] | undefined>, withCases: boolean): Promise<void> {
  if (withCases) {
    for (const [name, cases] of chosen) {
      const all = cases ?? (await (await catalog[name].suite?.())?.cases())
      console.log(all?.map((one) => `${name}/${one}`).join('\n') ?? name)
    }
    return
  }
  for (const isDefault of [true, undefined]) {
    console.log(isDefault ? 'Default suites, with their approximate minutes on two cores:' : '\nNamed options:')
    for (const [name, entry] of Object.entries(catalog))
      if (entry.isDefault === isDefault)
        console.log(`  ${name.padEnd(18)}${(entry.seconds / 60).toFixed(1).padStart(6)}  ${entry.about}`)
  }
}

function print(figures: readonly Figure[], isWhole: boolean): void {
  const summary = figures.filter(isSummary)
  const worst = worstFirst(figures.filter((figure) => !isSummary(figure))).slice(0, worstPrinted)
  console.log(terminalTable(isWhole && figures.length > maxPrinted ? [...summary, ...worst] : figures))
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({ options: flags, allowPositionals: true })
  if (values.help) return console.log(help)
  const only = (values.only ?? []).map((value) =>
    values.million ? value.replace(/(?<=^(?:[^/]*,)?)breadth(?=[,/]|$)/, 'breadth-million') : value,
  )
  const chosen = await select(only)
  if (values.million && !chosen.has('breadth-million')) chosen.set('breadth-million', undefined)
  if (values.list) return list(chosen, only.length > 0)
  const names = [...chosen.keys()]
  const program = names.find((name) => catalog[name].program !== undefined)
  if (positionals.length > 0 && (names.length > 1 || program === undefined))
    throw new UsageError(`unexpected argument '${positionals[0]}'. Select benchmarks with --only`)
  const suiteFlag = (['against', 'smoke', 'systems', 'seconds', 'cache'] as const).find((flag) => flag in values)
  if (program !== undefined && suiteFlag !== undefined)
    throw new UsageError(`--${suiteFlag} does not apply to ${program}, which is a program with flags of its own`)
  const [rounds, systems] = [positive('rounds', values.rounds), systemsOf(values.systems)]
  const seconds = positive('seconds', values.seconds)
  const commit = values.against === undefined ? undefined : commitOf(values.against)
  const isSmoke = values.smoke === true
  const against = commit === undefined ? undefined : { commit, build: buildCommit(commit) }
  const settings: Settings = {
    rounds: rounds ?? (isSmoke ? 1 : 3),
    hasOwnRounds: rounds !== undefined,
    seconds,
    cacheMiB: positive('cache', values.cache),
    systems,
    isSmoke,
    against,
  }
  const isUsual = suiteFlag === undefined && rounds === undefined && positionals.length === 0
  const isFull = isUsual && only.length === 0
  const run = origin()
  const fitsPage = isFull || (!run.commit.endsWith('-dirty') && foreignFiles(run).length === 0)
  console.log(`Commit ${run.commit}, on ${run.machine}`)

  const notInstalled = new Map<string, Figure[]>()
  for (const name of names) notInstalled.set(name, await install(name, isSmoke))
  const began = performance.now()
  /** In the full run, a suite may use the time that the later ones are not expected to need. */
  const limitOf = (name: string): number => {
    const usual = catalog[name].seconds
    if (!isFull || !catalog[name].isDefault)
      return 300 + 4 * usual * Math.max(1, settings.rounds / 3) * (1 + 10 * (seconds ?? 0))
    const later = names.slice(names.indexOf(name) + 1).filter((other) => catalog[other].isDefault)
    const reserved = later.reduce((sum, other) => sum + catalog[other].seconds, 0)
    return Math.min(30 + 2 * usual, maxDefaultSeconds - (performance.now() - began) / 1000 - reserved)
  }
  const failed: string[] = []
  for (const [name, cases] of chosen) {
    const { about, suite, runs = 3, seconds: usual } = catalog[name]
    console.log(`\n${name}: ${about}`)
    const started = performance.now()
    let figures = notInstalled.get(name)!
    if (figures.length === 0)
      figures = await (suite === undefined
        ? runProgram(name, positionals, rounds ?? runs, limitOf(name))
        : runSuite(
            { ...settings, suite: name, cases, caseSeconds: Math.max(90 + 2 * (seconds ?? 0), usual / 4) },
            limitOf(name),
          ))
    const results = { ...run, seconds: Math.round((performance.now() - started) / 1000), figures }
    mkdirSync(join(checkout, '.tmp/bench'), { recursive: true })
    writeResults(join(checkout, '.tmp/bench', `${name}.json`), results)
    print(figures, cases === undefined)
    const hasFailed = figures.some(({ failure }) => failure !== undefined)
    if (hasFailed) failed.push(name)
    const isComplete = isUsual && cases === undefined
    // A named option that fails, or lacks its peer, keeps its earlier table.
    const isPublished = isComplete && (pageSuites.includes(name) ? fitsPage : !hasFailed && hasTable(name))
    if (isPublished) {
      publish(name, results)
      updatePages()
    }
    const reason = isComplete && !fitsPage ? ': the page shows another commit or machine, or src has changes' : ''
    console.log(
      `${results.seconds} s. ${isPublished ? `Published bench/results/${name}.json` : `Not published${reason}`}`,
    )
  }
  console.log(
    `\n${((performance.now() - began) / 60_000).toFixed(1)} minutes. Failures: ${failed.join(', ') || 'none'}`,
  )
  if (failed.length > 0) process.exitCode = 1
}

// The exit handlers stop the running benchmark.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
try {
  await main()
} catch (error) {
  const isUsage = error instanceof UsageError || /^ERR_PARSE_ARGS/.test((error as NodeJS.ErrnoException).code ?? '')
  if (!isUsage) throw error
  console.error(`${(error as Error).message}\nSee npm run bench -- --help`)
  process.exitCode = 2
}
