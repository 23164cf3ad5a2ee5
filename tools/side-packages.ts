/** Installs dependencies that are kept out of `npm ci`: benchmark peers, test runners, other runtimes. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** npm sometimes hangs while it unpacks a large package. */
const attemptMs = 420_000
const attempts = 3

/** Runs `npm install` in `directory` unless all of `names` are installed there. Throws with the command when it fails. */
export function ensureInstalled(directory: string, names: readonly string[], flags: readonly string[] = []): void {
  const modules = join(directory, 'node_modules')
  if (names.every((name) => existsSync(join(modules, name, 'package.json')))) return
  const command = ['npm install --no-audit --no-fund --no-package-lock', ...flags].join(' ')
  for (let attempt = 1; attempt <= attempts; attempt++) {
    process.stderr.write(`Installing the dependencies of ${join(directory, 'package.json')}\n`)
    // Without `exec`, the timeout would end only the shell.
    const { status, signal } = spawnSync(process.platform === 'win32' ? command : `exec ${command}`, {
      cwd: directory,
      shell: true,
      stdio: ['ignore', 2, 2],
      timeout: attemptMs,
      killSignal: 'SIGKILL',
    })
    if (status === 0) return
    if (signal === null) break
    process.stderr.write(`npm did not finish within ${attemptMs / 1000} s\n`)
    rmSync(modules, { recursive: true, force: true })
  }
  throw new Error(`could not install ${names.join(', ')}; run: cd ${directory} && ${command}`)
}

/** Names of the required and optional dependencies in a directory's package.json. */
export function dependenciesOf(directory: string): string[] {
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return Object.keys({ ...dependencies, ...optionalDependencies })
}
