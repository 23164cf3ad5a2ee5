/** A build of the checkout for the processes that tests spawn. They start in less than half the CPU time of the source. */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, globSync, renameSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the package's directory. It is rebuilt only after a change. */
export function builtPackage(root: string): string {
  const inputs = globSync(['{src,console,tools}/**', 'package*.json'], { cwd: root, exclude: ['**/*.test.ts'] })
  const state = inputs.sort().map((file) => `${file} ${statSync(join(root, file)).mtimeMs}`)
  const out = join(root, '.tmp', `built-${hash('sha1', state.join())}`)
  if (existsSync(out)) return out
  for (const old of globSync(join(root, '.tmp', 'built-*'))) rmSync(old, { recursive: true })
  execFileSync(process.execPath, [join(root, 'tools/pack.ts'), `${out}.partial`])
  renameSync(`${out}.partial`, out)
  return out
}
