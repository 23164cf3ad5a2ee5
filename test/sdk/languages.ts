/** How each SDK is linted, type-checked, packaged and run. */
import { execFile, spawnSync } from 'node:child_process'
import { delimiter, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { scaled } from '../scale.ts'

export const root = resolve(import.meta.dirname, '../..')
const out = join(root, '.tmp/sdk')

export interface Language {
  readonly name: string
  /** Commands that succeed if the toolchain is installed. */
  readonly probes: readonly (readonly string[])[]
  /** Commands that fetch and compile its dependencies ahead of the steps. */
  readonly downloads: readonly (readonly string[])[]
  /** Run in the SDK's folder. */
  readonly steps: readonly (readonly string[])[]
  command(program: 'transfer' | 'scenario', url: string): string[]
}

const python = join(out, 'python/bin/python')
const pythonPackage = [
  ['python3', '-m', 'venv', join(out, 'python')],
  // pip builds the wheel and installs it, so the programs run against the package.
  [python, '-m', 'pip', 'install', '--quiet', '--no-compile', '.[binary,dev]'],
]
const target = ['--target-dir', join(out, 'rust')]
const cargoBuild = ['cargo', 'build', '--examples', ...target]
const goBuild = ['go', 'build', '-buildvcs=false', '-o', `${out}/go/`, './...']
const jars = ['latticedb-0.4.0.jar', 'dependency/*'].map((path) => join(root, 'sdk/java/target', path)).join(delimiter)
const source = (language: string, program: string, file: string) =>
  join(root, 'sdk', language, program === 'scenario' ? 'scenario' : 'examples', file)

/** The TypeScript SDK is the main package: `npm run check` and `npm run test:pack` cover it. */
export const typescript: Language = {
  name: 'typescript',
  probes: [],
  downloads: [],
  steps: [],
  command: (program, url) => [process.execPath, source('typescript', program, `${program}.ts`), url],
}

export const languages: readonly Language[] = [
  {
    name: 'rust',
    probes: [
      ['cargo', 'clippy', '--version'],
      ['cargo', 'fmt', '--version'],
    ],
    downloads: [cargoBuild],
    steps: [
      ['cargo', 'fmt', '--check'],
      cargoBuild,
      ['cargo', 'test', '--lib', ...target],
      ['cargo', 'clippy', '--all-targets', ...target, '--', '-D', 'warnings'],
      // This compiles the dependencies again.
      ...scaled([], [['cargo', 'package', '--allow-dirty', ...target]]),
    ],
    command: (program, url) => [join(out, 'rust/debug/examples', program), url],
  },
  {
    name: 'go',
    probes: [['go', 'version']],
    downloads: [['go', 'mod', 'download'], goBuild],
    steps: [['sh', '-c', '! gofmt -l . | grep .'], goBuild, ['go', 'vet', './...'], ['go', 'test', '.']],
    command: (program, url) => [join(out, 'go', program), url],
  },
  {
    name: 'python',
    probes: [['python3', '-c', 'import ensurepip, sys; assert sys.version_info >= (3, 15)']],
    downloads: pythonPackage,
    steps: [
      ...pythonPackage,
      [python, '-m', 'ruff', 'check'],
      [python, '-m', 'ruff', 'format', '--check'],
      [python, '-m', 'mypy'],
    ],
    command: (program, url) => [python, source('python', program, `${program}.py`), url],
  },
  {
    name: 'java',
    probes: [
      ['mvn', '--version'],
      ['javac', '--release', '25', '--version'],
    ],
    downloads: [['mvn', '--quiet', '--batch-mode', 'dependency:resolve', 'dependency:resolve-plugins']],
    steps: [
      ['mvn', '--quiet', '--batch-mode', 'checkstyle:check', 'package', 'dependency:copy-dependencies'],
      [
        'javac',
        '-encoding',
        'UTF-8',
        '-cp',
        jars,
        '-d',
        join(out, 'java'),
        'examples/Transfer.java',
        'scenario/Scenario.java',
      ],
    ],
    command: (program, url) => [
      ...['java', '-XX:TieredStopAtLevel=1', '-cp', jars + delimiter + join(out, 'java')],
      program === 'scenario' ? 'scenario.Scenario' : 'examples.Transfer',
      url.replace('postgres://lattice@', 'jdbc:postgresql://'),
    ],
  },
  typescript,
]

export function isInstalled({ probes }: Language): boolean {
  return probes.every(([command, ...args]) => spawnSync(command, args).status === 0)
}

/** Returns the standard output. A failure's message has both outputs. */
export async function run([command, ...args]: readonly string[], cwd = root, env = process.env): Promise<string> {
  const { stdout } = await promisify(execFile)(command, args, { cwd, env, timeout: 600_000 }).catch((error) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })
  return stdout
}

export async function download({ name, downloads }: Language): Promise<void> {
  for (const command of downloads) await run(command, join(root, 'sdk', name))
}

export async function build({ name, steps }: Language): Promise<void> {
  for (const step of steps) await run(step, join(root, 'sdk', name))
}
