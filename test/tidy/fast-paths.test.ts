import assert from 'node:assert/strict'
import { test } from 'node:test'
import { counted, readLeases, timed } from '../../bench/fast-paths/evidence.ts'
import { readResults } from '../../bench/results.ts'
import { isolationSwitches } from '../../bench/traffic/neighbours.ts'
import { knobs } from '../../src/base/index.ts'
import { read } from './rules.ts'

const page = read('docs/contributing/fast-paths.md')
const switches = Object.entries(knobs).flatMap(([name, value]) => (typeof value === 'boolean' ? name : []))

/** Returns the switches of the rows that have a condition and a reason. */
function listed(text: string): string[] {
  const [section] = text.split(/^## /m)
  return [...section.matchAll(/^\| `(\S+)` \| [^|]+ \| [^|]+ \|$/gm)].map(([, name]) => name)
}

function mismatches(names: readonly string[]): string[] {
  const unknown = names.filter((name) => !(name in knobs) && name !== readLeases)
  return [...switches.filter((name) => !names.includes(name)), ...unknown]
}

test('the table of fast paths has every switch of the registry, and no unknown one', () => {
  assert.deepEqual(mismatches(listed(page)), [])
})

test('planted: a renamed row is reported as missing and as unknown', () => {
  assert.deepEqual(mismatches(listed(page.replace('| `semiJoins`', '| `halfJoins`'))), ['semiJoins', 'halfJoins'])
})

test('the benchmark measures every path of the table that exists for speed', () => {
  const byPath = [counted, ...timed.flatMap(([, byApplication]) => Object.values(byApplication))]
  const measured = byPath.flatMap(Object.keys).map((path) => path.split('=')[0])
  // bench/block-index.ts measures the learned index.
  assert.deepEqual(
    [...measured, ...isolationSwitches, 'learnedIndex', 'slowStatementReplan'].sort(),
    listed(page).sort(),
  )
})

/** Returns the paths whose published gain is under 10 %, and for which the page has no cliff. */
function unjustified(text: string): string[] {
  const cliffs = [...text.matchAll(/^\| `(\w+)` \|.* (\d+) \| (\d+) \|$/gm)].filter(
    ([, , on, off]) => Number(off) >= 2 * Number(on),
  )
  return ['fast-paths.json', 'fast-path-counts.json']
    .flatMap((file) => readResults().get(file)!.figures)
    .flatMap(({ row, ratio }) => (ratio! >= 1.1 ? [] : row.split('`')[1]))
    .filter((path) => !cliffs.some(([, name]) => name === path))
}

test('every published path gains 10 %, or prevents a cliff', () => {
  assert.deepEqual(unjustified(page), [])
})

test('planted: a path whose cliff is too low is reported', () => {
  assert.deepEqual(unjustified(page.replace('| 1 | 50 |', '| 30 | 50 |')), ['listTemplates'])
})
