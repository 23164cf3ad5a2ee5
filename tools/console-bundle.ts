/**
 * Bundles the web console.
 *
 *   node tools/console-bundle.ts        prints its files as one JSON object, for a node that runs from a checkout
 *   node tools/console-bundle.ts OUT    writes that object and the bundled libraries' licences to a directory, and prints their paths
 */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'rolldown'
import { licences, packagesOf } from './licences.ts'

const root = join(import.meta.dirname, '..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')

const {
  output: [script],
} = await build({
  input: join(root, 'console/main.tsx'),
  platform: 'browser',
  transform: { define: { 'process.env.NODE_ENV': '"production"' }, jsx: 'react-jsx' },
  output: { format: 'esm', minify: true },
  write: false,
})
const styles = ['node_modules/uplot/dist/uPlot.min.css', ...globSync('console/styles/*.css', { cwd: root }).sort()]
const assets = JSON.stringify({
  'index.html': read('console/index.html'),
  'icon.svg': read('console/icon.svg'),
  'app.css': styles.map(read).join('\n'),
  'app.js': script.code,
})

const out = process.argv[2]
if (out === undefined) process.stdout.write(assets)
else {
  mkdirSync(out, { recursive: true })
  writeFileSync(join(out, 'assets.json'), assets)
  writeFileSync(join(out, 'licences.md'), licences(script.moduleIds))
  process.stdout.write(JSON.stringify(packagesOf(script.moduleIds)))
}
