/** Installs dependencies that are kept out of `npm ci`: benchmark peers, test runners, other Node versions. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Runs `npm install` in `directory` unless all of `names` are installed there. Throws with the command when it fails. */
export function ensureInstalled(directory: string, names: readonly string[], flags: readonly string[] = []): void {
  if (names.every((name) => existsSync(join(directory, 'node_modules', name, 'package.json')))) return
  const command = ['npm install --no-audit --no-fund --no-package-lock', ...flags].join(' ')
  process.stderr.write(`Installing the dependencies of ${join(directory, 'package.json')}\n`)
  const { status } = spawnSync(command, { cwd: directory, shell: true, stdio: ['ignore', 2, 2] })
  if (status !== 0) throw new Error(`could not install ${names.join(', ')}; run: cd ${directory} && ${command}`)
}

/** Names of the required and optional dependencies in a directory's package.json. */
export function dependenciesOf(directory: string): string[] {
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return Object.keys({ ...dependencies, ...optionalDependencies })
}
