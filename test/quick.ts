/**
 * `npm run check:quick`: the static checks. Each runs only if one of its inputs has changed since it last passed.
 * Arguments select checks by name. Deleting .tmp/quick runs everything again.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'

interface Check {
  readonly name: string
  readonly inputs: RegExp
  command(changed: readonly string[]): string[]
}

const types = (name: string, project: string, inputs: RegExp): Check => ({
  name,
  inputs,
  // One thread takes half the CPU of several, which each check the shared types again.
  command: () => [
    'tsc',
    '-p',
    project,
    '--singleThreaded',
    '-i',
    '--tsBuildInfoFile',
    `.tmp/quick/${name}.tsbuildinfo`,
  ],
})

const tests = (name: string, files: string, inputs: RegExp): Check => ({
  name,
  inputs,
  command: () => [process.execPath, 'test/run.ts', files],
})

const checks: readonly Check[] = [
  {
    name: 'lint',
    inputs: /\.(tsx?|[cm]?js|json|css|html)$/,
    command: (changed) => [
      ...['biome', 'check', '--error-on-warnings', '--no-errors-on-unmatched'],
      ...(changed.length > 500 || changed.includes('biome.json') ? ['.'] : changed),
    ],
  },
  types('types', 'tsconfig.source.json', /(?<!\.test)\.ts$|^(tsconfig|package)/),
  types('example-types', 'examples/tsconfig.json', /^(examples|src\/client|src\/events)\//),
  types('console-types', 'console/tsconfig.json', /^(console|src\/wire\/http\/console)\//),
  tests('structure', 'tidy', /./),
  tests('plants', 'test/sim/negative/plants.test.ts', /^(src|test\/sim\/negative)\//),
  tests('reference', 'test/sql/reference/reference.test.ts', /^(src|docs\/reference|test\/sql\/reference)\//),
]

const asked = process.argv.slice(2)
const names = checks.map(({ name }) => name)
if (asked.some((name) => !names.includes(name))) throw new Error(`choose from ${names.join(', ')}`)
process.chdir(resolve(import.meta.dirname, '..'))
mkdirSync('.tmp/quick', { recursive: true })
const files = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
  encoding: 'utf8',
})
  .split('\0')
  .filter((file) => existsSync(file))

for (const { name, inputs, command } of checks) {
  if (asked.length > 0 && !asked.includes(name)) continue
  const record = `.tmp/quick/${name}.json`
  const passed: Record<string, number> = existsSync(record) ? JSON.parse(readFileSync(record, 'utf8')) : {}
  const current = files.filter((file) => inputs.test(file)).map((file) => [file, statSync(file).mtimeMs] as const)
  const changed = current.filter(([file, modified]) => passed[file] !== modified).map(([file]) => file)
  if (changed.length === 0 && current.length === Object.keys(passed).length) continue
  const started = performance.now()
  const [program, ...args] = command(changed)
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: 'utf8',
    env: { GOGC: '400', ...process.env },
  })
  console.log(`${status === 0 ? 'ok  ' : 'FAIL'} ${((performance.now() - started) / 1000).toFixed(1)} s  ${name}`)
  if (status === 0) writeFileSync(record, JSON.stringify(Object.fromEntries(current)))
  else {
    console.log(error?.message ?? stdout + stderr)
    process.exitCode = 1
  }
}
