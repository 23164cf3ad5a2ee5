/** The README's two install routes. The tests of a process share one build and one installation of the tarball. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { scaled } from '../scale.ts'
import { freshClone, install, Project, pinned, root, runtime, tools } from './installed.ts'

export const scratch = mkdtempSync(join(tmpdir(), 'lattice-pack-'))
process.once('exit', () => rmSync(scratch, { recursive: true }))

export const old = runtime('node-20')
const readme = ['README.md', 'docs/tour/examples.md'].map((page) => readFileSync(join(root, page), 'utf8')).join('')
export const snippets = [...readme.matchAll(/^```(\w*)\n([\s\S]*?)^```/gm)].map(([, language, text]) => ({
  language,
  text,
}))

/** Runs the README's command for a route in a new project. */
export function installFrom(route: 'git' | 'tarball', checkout: Project): Promise<Project> {
  const [git, tarball] = snippets[0].text.replaceAll('/path/to/latticedb', checkout.directory).split('\n')
  const command = { git, tarball }[route].replace('npm install', 'npm install react@19.3.1')
  return install(mkdtempSync(join(scratch, route)), command)
}

export const clone = await freshClone(join(scratch, 'clone'))
// In a release run, npm pack installs the compilers itself.
if (scaled(true, false)) {
  symlinkSync(join(root, 'node_modules'), join(clone.directory, 'node_modules'))
  appendFileSync(join(clone.directory, '.git/info/exclude'), '/node_modules\n')
}
await clone.run('npm pack', old.skip ? pinned : old)
export const fromTarball = await installFrom('tarball', clone)

/** An empty directory that resolves the project's packages. */
export const below = (project: Project): Project => new Project(mkdtempSync(join(project.directory, 'run-')))

/** The same installation without optional peers, which no entry point but `latticedb/pg` may need. */
export const withoutPeers = new Project(join(scratch, 'without-peers'))
await withoutPeers.run(`cp -al ${fromTarball.directory}/. .`)

for (const name of ['drizzle-orm', 'kysely', 'pg', 'zod'])
  symlinkSync(join(root, 'node_modules', name), join(fromTarball.directory, 'node_modules', name))
symlinkSync(join(tools, 'vitest'), join(fromTarball.directory, 'node_modules/vitest'))
