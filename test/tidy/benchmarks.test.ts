import assert from 'node:assert/strict'
import { cpSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { chartOf } from '../../bench/chart.ts'
import {
  chartPath,
  generatedBlock,
  medianOf,
  pagePaths,
  publish,
  readResults,
  withTables,
} from '../../bench/results.ts'

const root = join(import.meta.dirname, '../..')
const pages = pagePaths.map((path) => readFileSync(join(root, path), 'utf8'))
const page = pages.join('')
const results = readResults()

test('the tables of the benchmarks are exactly those of the result files', () => {
  assert.ok(page === withTables(page, results), 'run node bench/results.ts')
  assert.deepEqual([...page.matchAll(generatedBlock)].map(([, file]) => file).sort(), [...results.keys()].sort())
  assert.doesNotMatch(pages[0].replace(generatedBlock, ''), /^\|/m)
})

test('the chart shows the result files', () => {
  assert.ok(readFileSync(join(root, chartPath), 'utf8') === chartOf(results), 'run node bench/results.ts')
  assert.doesNotMatch(chartOf(results), /not measured/)
})

test('the benchmarks have at most 1,500 words of prose', () => {
  const words = pages[0].replace(generatedBlock, '').match(/\S*\w\S*/g)!.length
  assert.ok(words <= 1500, `${words} words: move causes to docs/decisions/performance.md`)
})

test('an edited figure is detected', () => {
  const edited = page.replace(/\*\*0\./, '**1.')
  assert.notEqual(edited, withTables(edited, results))
})

test('every result names a script, a commit and a machine', () => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  for (const [file, { command, commit, machine, figures }] of results) {
    assert.ok(`bench:${command.split(' ')[0]}` in scripts && figures.length > 0, file)
    assert.match(`${commit} ${machine}`, /^[0-9a-f]{8,}(-dirty)? \d+ cores/, file)
  }
})

test('a run replaces its results and its table', () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'lattice-results-'))
  for (const path of [...pagePaths, 'bench/results'])
    cpSync(join(root, path), join(copy.path, path), { recursive: true })
  const figures = [
    { row: 'Reads', ours: 1234.4, rounds: [1300, 1234.4, 990], unit: '/s', peerName: 'Peer', peer: 2469, ratio: 0.5 },
  ]
  const run = { commit: '0123abcd', machine: '4 cores', figures }
  publish('pg.json', run, copy.path)
  assert.deepEqual(readResults(copy.path).get('pg.json'), { command: 'pg', ...run })
  const table =
    '--- |\n| Reads | 1,234/s | 990–1,300 in 3 rounds | Peer: 2,469/s | **0.50** |\n\nCommit 0123abcd, on 4 cores.'
  assert.ok(readFileSync(join(copy.path, pagePaths[0]), 'utf8').includes(table))
})

test('repeated runs publish the median one, with its own peer and the spread of all', () => {
  const runs = [30, 10, 20].map((ours) => [{ row: 'reads', ours, peer: 100 - ours }])
  assert.deepEqual(medianOf(runs), [{ row: 'reads', ours: 20, peer: 80, rounds: [30, 10, 20] }])
})
