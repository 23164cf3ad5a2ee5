/** Installs and runs outside programs. They stay out of the repository, in .tmp/apps. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const cache = join(import.meta.dirname, '../../.tmp/apps')

export interface RunOptions {
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
}

export function has(...command: string[]): boolean {
  return spawnSync(command[0], command.slice(1), { stdio: 'ignore' }).status === 0
}

export interface Running extends Disposable {
  readonly child: ChildProcess
  /** Standard output and error so far. */
  output(): string
  readonly status: Promise<number | null>
}

export function start(command: readonly string[], { cwd, env }: RunOptions = {}): Running {
  const child = spawn(command[0], command.slice(1), {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  const status = new Promise<number | null>((resolve, reject) => child.on('close', resolve).on('error', reject))
  return { child, status, output: () => output, [Symbol.dispose]: () => void child.kill('SIGKILL') }
}

/** Returns the output. Throws with it unless the program succeeds. */
export async function run(command: readonly string[], options?: RunOptions): Promise<string> {
  const running = start(command, options)
  if ((await running.status) === 0) return running.output()
  throw new Error(
    `${command.join(' ')} failed:\n${running
      .output()
      .replace(/^\tfrom .*\n/gm, '')
      .slice(-4000)}`,
  )
}

/** Returns the directory, which `install` fills once. */
export async function installed(name: string, install: (directory: string) => Promise<unknown>): Promise<string> {
  const directory = join(cache, name)
  if (existsSync(`${directory}.done`)) return directory
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  await install(directory)
  writeFileSync(`${directory}.done`, '')
  return directory
}

export function fromConda(directory: string, ...packages: string[]): Promise<string> {
  return run(['micromamba', 'create', '-q', '-y', '-p', join(directory, 'env'), '-c', 'conda-forge', ...packages])
}

export const djangoVersion = '6.1.4'

/** Returns the bin directory of a Python 3.15 with Django and pgcli. */
export async function python(): Promise<string> {
  const directory = await installed('python', async (into) => {
    await fromConda(into, 'python=3.15', 'pip')
    await run([join(into, 'env/bin/pip'), 'install', '-q', `django==${djangoVersion}`, 'psycopg[binary]', 'pgcli'])
  })
  return join(directory, 'env/bin')
}
