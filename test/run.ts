/**
 * Runs groups of test files (runner/groups.ts) and prints a line for each finished file. Tests that need absent software
 * are skipped by name. Every result and the tests' output are in .tmp/tests.log, and durations are added to .tmp/durations.tsv.
 *
 *   node test/run.ts            the default groups
 *   node test/run.ts unit       the named groups, or files, which share one process
 *   node test/run.ts changed    the tests nearest to the uncommitted changes, or to those since the commit $BASE
 *   node test/run.ts threads    the suites to repeat with THREADS=2
 *   node test/run.ts --resume FOLDER …    notes the files that pass there, and skips them until they change
 *
 * Two batches run at once, and a third while they leave a core idle. $LANES sets a fixed number.
 * After $START_WITHIN seconds no further batch starts, and the files left out fail the run.
 */
import { appendFileSync, createWriteStream, mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { builtPackage } from './runner/built-package.ts'
import { Checkpoint } from './runner/checkpoint.ts'
import {
  batchesOf,
  defaultGroups,
  filesOf,
  fillsMachine,
  longestFirst,
  onThreads,
  startsServers,
  testSources,
} from './runner/groups.ts'
import { testsForChanges } from './runner/nearest.ts'
import { allowedSkips, Report } from './runner/report.ts'
import { runBatches } from './runner/runner.ts'
import { scaled } from './scale.ts'

const root = resolve(import.meta.dirname, '..')
const { values, positionals } = parseArgs({ allowPositionals: true, options: { resume: { type: 'string' } } })
const asked = positionals.length > 0 ? positionals : defaultGroups
const checkpoint =
  values.resume === undefined ? undefined : new Checkpoint<number>(values.resume, (file) => testSources(String(file)))
const isFile = (word: string): boolean => word.endsWith('.test.ts')
const batches = [
  ...asked
    .filter((word) => !isFile(word))
    .flatMap((group) =>
      group === 'changed'
        ? batchesOf(testsForChanges(root))
        : group === 'threads'
          ? [0, 1].flatMap((lane) => batchesOf(onThreads.filter((_, i) => i % 2 === lane)))
          : batchesOf(filesOf(root, group), group),
    ),
  ...batchesOf(asked.filter(isFile)),
]
  .map((batch) => batch.filter((file) => checkpoint?.get(file) === undefined))
  .filter((batch) => batch.length > 0)
const count = batches.flat().length
console.log(`${asked.join(', ')}: ${count} files`)
mkdirSync(join(root, '.tmp'), { recursive: true })

// A few spawned processes do not repay the build.
if (batches.flat().filter(startsServers).length >= 8) process.env.LATTICE_TEST_BUILD = builtPackage(root)
// The warm-up takes over a third of a short-lived node's CPU time. A release run and the installed package keep it.
process.env.LATTICE_TEST_KNOBS ??= scaled('warmUpMs=1', '')

// Against PostgreSQL itself, the tests of our own features skip themselves.
const report = new Report(count, console.log, process.env.PGURL === undefined ? allowedSkips() : undefined, checkpoint)
const log = createWriteStream(join(root, '.tmp', 'tests.log'))
const startWithin = Number(process.env.START_WITHIN ?? Infinity)
const options = {
  cwd: root,
  report,
  log: (text: string) => log.write(text),
  lanes: Number(process.env.LANES ?? 2),
  spareLanes: process.env.LANES === undefined ? 1 : 0,
  isLate: () => performance.now() > startWithin * 1000,
}
for (const [name, phase] of Map.groupBy(batches, ([file]) => (fillsMachine(file) ? 'alone' : startsServers(file))))
  await runBatches(longestFirst(phase), name === 'alone' ? { ...options, lanes: 1, spareLanes: 0 } : options)
const durations = [...report.durations].map(([file, seconds]) => `${seconds.toFixed(1)}\t${file}\n`)
appendFileSync(join(root, '.tmp', 'durations.tsv'), durations.join(''))
process.exitCode = report.end() ? 0 : 1
