/**
 * Bundles the web console.
 *
 *   node tools/console-bundle.ts        prints its files as one JSON object, for a node that runs from a checkout
 *   node tools/console-bundle.ts OUT    writes that object and the bundled libraries' licences to a directory
 */
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'rolldown'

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

function licences(): string {
  const packageOf = (id: string) => /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(id.replaceAll('\\', '/'))
  const packages = new Map(script.moduleIds.map(packageOf).flatMap((match) => (match ? [[match[1], match[0]]] : [])))
  const sections = [...packages].sort().map(([name, directory]) => {
    const file = readdirSync(directory).find((entry) => /^licen[cs]e/i.test(entry))
    if (file === undefined) throw new Error(`${name} has no licence file`)
    return `# ${name}\n\n${readFileSync(join(directory, file), 'utf8').trim()}\n`
  })
  return sections.join('\n')
}

const out = process.argv[2]
if (out === undefined) process.stdout.write(assets)
else {
  mkdirSync(out, { recursive: true })
  writeFileSync(join(out, 'assets.json'), assets)
  writeFileSync(join(out, 'licences.md'), licences())
}
