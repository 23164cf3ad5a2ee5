/**
 * Builds the published package: JavaScript and declarations in lib/, the same as CommonJS in lib/cjs, the launchers,
 * the licences and a package.json that points at them.
 *
 *   node tools/pack.ts [OUT]    writes it to a directory of its own, by default dist/
 *
 * Not here: `npm pack` and installs from git (npm-lifecycle.js), which build it in place.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { buildLibrary, publishedManifest, root } from './library.ts'

const out = resolve(process.argv[2] ?? join(root, 'dist'))
rmSync(out, { recursive: true, force: true })
mkdirSync(out, { recursive: true })
await buildLibrary(join(out, 'lib'))
const manifest = publishedManifest()
for (const file of manifest.files) if (file !== 'lib') cpSync(join(root, file), join(out, file), { recursive: true })
writeFileSync(join(out, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`)
process.stdout.write(`${out}: ${readdirSync(out, { recursive: true }).length} files\n`)
