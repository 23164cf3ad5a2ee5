/**
 * Runs groups of test files, two files at a time. What needs software that is not here is skipped by name. The whole
 * report is in .tmp/tests.log.
 *
 *   node test/run.ts            what fits eight minutes on two cores
 *   node test/run.ts unit       the groups that are named
 */
import { createWriteStream, globSync, mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { run } from 'node:test'
import { dot, spec } from 'node:test/reporters'

const root = resolve(import.meta.dirname, '..')

/** In the order in which they start: long files first, so that no core is idle at the end. */
const groups: Record<string, readonly string[]> = {
  tidy: ['test/tidy/*.test.ts'],
  suites: ['test/{torture,sim,golden,conformance,sql,clients,bad-input,formats,events}/**/*.test.ts'],
  unit: ['src/**/*.test.ts'],
  cluster: ['test/cluster/*.test.ts'],
  pack: ['test/pack/pack.test.ts'],
}

function filesOf(group: string): string[] {
  const patterns = groups[group]
  if (patterns === undefined) throw new Error(`no group '${group}': there are ${Object.keys(groups).join(', ')}`)
  return patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: root, exclude: ['**/node_modules/**'] })
    if (files.length === 0) throw new Error(`no test matches ${pattern}`)
    return files.sort()
  })
}

const asked = process.argv.length > 2 ? process.argv.slice(2) : ['tidy', 'suites', 'unit']
const files = asked.flatMap(filesOf)
console.log(`${asked.join(', ')}: ${files.length} files`)
mkdirSync(join(root, '.tmp'), { recursive: true })
process.env.NODE_NO_WARNINGS = '1'
// Most files load most of the sources: half a second less for each.
process.env.NODE_COMPILE_CACHE = join(root, '.tmp', 'compile-cache')

// What hangs fails by its name.
const events = run({ files, cwd: root, concurrency: 2, timeout: 300_000 })
events.compose(dot).pipe(process.stdout)
events.compose(spec).pipe(createWriteStream(join(root, '.tmp', 'tests.log')))
process.exitCode = 1
events.on('test:summary', ({ file, success, counts: { tests, passed, skipped } }) => {
  if (file !== undefined) return
  if (success) process.exitCode = 0
  process.once('exit', () => console.log(`${passed} passed, ${tests - passed - skipped} failed, ${skipped} skipped`))
})
