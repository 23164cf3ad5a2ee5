/**
 * Turns the checkout into the published package for npm to archive: builds lib/, then replaces package.json.
 *
 *   node tools/pack-in-place.ts BACKUP    BACKUP receives the checkout's package.json
 *
 * Not here: when this runs, and undoing it (npm-lifecycle.js).
 */
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildLibrary, publishedManifest, root } from './library.ts'

const path = join(root, 'package.json')
await buildLibrary(join(root, 'lib'))
const manifest = publishedManifest()
cpSync(path, process.argv[2])
writeFileSync(path, `${JSON.stringify(manifest, undefined, 2)}\n`)
