/** Unpacks the source of an earlier release. */
import { execFileSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')

/** Returns its launcher. Fails in a shallow clone: `git fetch --unshallow` gets the commit. */
export function checkOutPrevious(commit: string, directory: string): string {
  const archive = execFileSync('git', ['archive', commit, 'bin', 'src', 'package.json'], {
    cwd: root,
    maxBuffer: 1 << 28,
  })
  execFileSync('tar', ['-x', '-C', directory], { input: archive })
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'bin/lattice')
}
