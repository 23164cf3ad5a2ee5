import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('each file gets a line with its time, and failures show their cause', (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lattice-progress-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const files = {
    'good.cjs': `require('node:test')('passes', () => {})`,
    'bad.cjs': `require('node:test')('fails', () => { throw new Error('planted failure') })`,
    'crash.cjs': `throw new Error('planted crash')`,
  }
  const main = `import { run } from 'node:test'
    import { progress } from '${new URL('./progress.ts', import.meta.url)}'
    const files = ${JSON.stringify(Object.keys(files))}
    run({ files }).compose(progress(process.cwd(), files)).pipe(process.stdout)`
  for (const [name, text] of Object.entries({ ...files, 'main.mjs': main })) writeFileSync(join(cwd, name), text)
  const { stdout } = spawnSync(process.execPath, ['main.mjs'], { cwd, env: {}, encoding: 'utf8' })
  assert.match(stdout, /^\[1\/3\] ok +\d+\.\d s {2}good\.cjs$/m)
  assert.match(stdout, /^\[2\/3\] FAIL +\d+\.\d s {2}bad\.cjs$/m)
  assert.match(stdout, /^\[3\/3\] FAIL +\d+\.\d s {2}crash\.cjs$/m)
  assert.match(stdout, /FAIL bad\.cjs: fails\nError: planted failure[\s\S]*planted crash/)
  assert.match(stdout, /1 passed, 2 failed, 0 skipped\n$/)
})

test('a skip fails the run unless it is listed', (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lattice-progress-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const main = `import { run } from 'node:test'
    import { allowedSkips, progress } from '${new URL('./progress.ts', import.meta.url)}'
    run({ files: ['one.cjs'] }).compose(progress(process.cwd(), ['one.cjs'], allowedSkips())).pipe(process.stdout)`
  writeFileSync(join(cwd, 'main.mjs'), main)
  const statusOf = (skip: string | true) => {
    writeFileSync(join(cwd, 'one.cjs'), `require('node:test')('skips', { skip: ${JSON.stringify(skip)} }, () => {})`)
    return spawnSync(process.execPath, ['main.mjs'], { cwd, env: {} }).status
  }
  assert.deepEqual([statusOf('chromium is not installed'), statusOf('too slow'), statusOf(true)], [0, 1, 1])
})
