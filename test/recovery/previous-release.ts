/** Unpacks the source of an earlier release. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync, symlinkSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')

const paths = ['bin', 'src', 'package.json']

/** Links the release into the directory, and returns its launcher. Fails in a shallow clone: `git fetch --unshallow` gets the commit. */
export function checkOutPrevious(commit: string, directory: string): string {
  // Node's compile cache goes by path, so all tests share one copy.
  const shared = join(root, '.tmp', `release-${commit}`)
  if (!existsSync(shared)) unpack(commit, shared)
  for (const path of paths) symlinkSync(join(shared, path), join(directory, path))
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'bin/lattice')
}

function unpack(commit: string, target: string): void {
  mkdirSync(dirname(target), { recursive: true })
  using partial = mkdtempDisposableSync(`${target}-`)
  const archive = execFileSync('git', ['archive', '--prefix=tree/', commit, ...paths], {
    cwd: root,
    maxBuffer: 1 << 28,
  })
  execFileSync('tar', ['-x', '-C', partial.path], { input: archive })
  // A release rejects the fields that later parsers have added.
  const own = join(partial.path, 'tree/node_modules')
  mkdirSync(own)
  symlinkSync(join(root, 'node_modules/libpg-query-released'), join(own, 'libpg-query'))
  try {
    renameSync(join(partial.path, 'tree'), target)
  } catch (error) {
    // Another test may have been first.
    if (!existsSync(target)) throw error
  }
}
