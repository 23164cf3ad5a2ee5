import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { batchesOf, defaultGroups, filesOf, groupNames, startsServers } from './groups.ts'

const root = join(import.meta.dirname, '../..')

/** Runs the files as one batch, or each as its own with a spare lane, in a process that is not a test itself. */
function runFiles(files: Record<string, string>, late = false, spareLanes = 0) {
  const cwd = mkdtempSync(join(tmpdir(), 'lattice-runner-'))
  const names = Object.keys(files)
  const main = `import { allowedSkips, Report } from '${import.meta.resolve('./report.ts')}'
    import { runBatches } from '${import.meta.resolve('./runner.ts')}'
    const report = new Report(${names.length}, console.log, allowedSkips())
    await runBatches(${JSON.stringify(spareLanes === 0 ? [names] : names.map((name) => [name]))},
      { spareLanes: ${spareLanes}, idleCores: () => 1, cwd: process.cwd(), report, log() {}, lanes: 1, isLate: () => ${late} })
    process.exitCode = report.end() ? 0 : 1`
  writeFileSync(join(cwd, 'main.mjs'), main)
  for (const name of names) writeFileSync(join(cwd, name), `import { after, test } from 'node:test'\n${files[name]}`)
  const result = spawnSync(process.execPath, ['main.mjs'], { cwd, env: {}, encoding: 'utf8' })
  rmSync(cwd, { recursive: true })
  return result
}

test('each file gets a line with its time, and failures show their cause', () => {
  const { stdout, status } = runFiles({
    'good.mjs': `test('passes', () => {})`,
    'bad.mjs': `test('fails', () => { throw new Error('planted failure') })`,
    'crash.mjs': `throw new Error('planted crash')`,
    'stray.mjs': `test('rejects', async () => { Promise.reject(new Error('planted stray')); await new Promise(setImmediate) })`,
    'hook.mjs': `after(() => { throw new Error('planted hook') }); test('passes', () => {})`,
    'last.mjs': `test('passes', () => {})`,
  })
  const lines = [...stdout.matchAll(/^\[\d\/6\] (\w+) +\d+\.\d s {2}(\w+)\.mjs$/gm)].map(([, a, b]) => `${b} ${a}`)
  assert.deepEqual(lines, ['good ok', 'bad FAIL', 'crash FAIL', 'stray FAIL', 'hook FAIL', 'last ok'])
  assert.match(stdout, /FAIL bad\.mjs: fails\nError: planted failure.*planted crash.*planted stray.*planted hook/s)
  // Node 26.15 also fails the test that left the stray rejection. Intel macOS has only 26.10.
  assert.match(stdout, /(3 passed, 5|4 passed, 4) failed, 0 skipped\n$/)
  assert.equal(status, 1)
})

test('a file that ends its process fails, and the rest of its batch still runs', () => {
  const { stdout, status } = runFiles({
    'exit.mjs': `test('exits', () => process.exit(0))`,
    'good.mjs': `test('passes', () => {})`,
  })
  assert.match(stdout, /FAIL +\S+ s {2}exit\.mjs\n.*ok +\S+ s {2}good\.mjs/)
  assert.equal(status, 1)
})

test('the hooks of a file apply to its own tests, also after a top-level await', () => {
  const { stdout, status } = runFiles({
    'first.mjs': `await new Promise(setImmediate); after(() => { globalThis.closed = true })
      test('open', () => { if (globalThis.closed) throw new Error('too early') })`,
    'second.mjs': `test('closed', () => { if (!globalThis.closed) throw new Error('too late') })`,
  })
  assert.match(stdout, /2 passed, 0 failed/)
  assert.equal(status, 0)
})

test('a skip fails the run unless it is listed', () => {
  const statusOf = (skip: string | true) =>
    runFiles({ 'one.mjs': `test('skips', { skip: ${JSON.stringify(skip)} }, () => {})` }).status
  assert.deepEqual([statusOf('chromium is not installed'), statusOf('too slow'), statusOf(true)], [0, 1, 1])
})

test('files that are left out for lack of time are named, and fail the run', () => {
  const { stdout, status } = runFiles({ 'one.mjs': `test('passes', () => {})` }, true)
  assert.match(stdout, /lack of time: one\.mjs\n0 passed/)
  assert.equal(status, 1)
})

test('a batch that leaves a core idle lets the next one start', () => {
  const prelude = `import fs from 'node:fs'; import { until } from '${import.meta.resolve('../wait.ts')}'`
  const files = {
    'waits.mjs': `${prelude}; test('waits', () => until('the other batch', 60_000, () => fs.existsSync('started')))`,
    'next.mjs': `${prelude}; test('starts', () => fs.writeFileSync('started', ''))`,
  }
  assert.match(runFiles(files, false, 1).stdout, /2 passed, 0 failed/)
})

test('every test file is in one batch of one group', () => {
  const batched = groupNames.flatMap((group) => batchesOf(filesOf(root, group), group).flat())
  const all = globSync('{src,test}/**/*.test.ts', { cwd: root, exclude: ['**/node_modules/**'] })
  assert.deepEqual(batched.sort(), all.sort())
})

test('no batch mixes simulations with tests of real servers', () => {
  assert.deepEqual(['test/recovery/bank.test.ts', 'test/recovery/simulation.test.ts'].map(startsServers), [true, false])
  for (const group of groupNames)
    for (const batch of batchesOf(filesOf(root, group), group)) assert.equal(new Set(batch.map(startsServers)).size, 1)
})

test('CI runs every group, whatever the date', () => {
  const script = readFileSync(join(root, '.ci/run'), 'utf8')
  const named = [...script.matchAll(/test\/run\.ts ([a-z ]+)/g)].flatMap(([, groups]) => groups.trim().split(' '))
  assert.deepEqual([...defaultGroups, ...named].sort(), [...groupNames, 'threads'].sort())
  assert.match(script, /^step default npm test$/m)
  assert.doesNotMatch(script, /\bdate\b|RANDOM/)
})
