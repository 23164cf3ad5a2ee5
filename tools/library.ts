/**
 * Compiles src/ for publication, and derives the published package.json from the checkout's.
 *
 * Not here: where the result goes (pack.ts, pack-in-place.ts).
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { writeCommonJs } from './commonjs.ts'

export const root = fileURLToPath(new URL('..', import.meta.url))
const source = join(root, 'src')
const entries = { client: 'client/index', testing: 'testing/index', events: 'client/events/index', pg: 'client/pg' }
const testKinds = ['test', 'conformance', 'fixture', 'harness']
/** The other fields serve development. `workspaces` would bring the pinned runtime along. */
const publishedFields = [
  'name',
  'version',
  'description',
  'license',
  'type',
  'engines',
  'bin',
  'files',
  'dependencies',
  'peerDependencies',
  'peerDependenciesMeta',
]

export interface Manifest {
  readonly files: readonly string[]
  readonly [field: string]: unknown
}

/** Replaces `out` with ES modules, declarations, data files, the web console and the CommonJS build. */
export function buildLibrary(out: string): void {
  rmSync(out, { recursive: true, force: true })
  mkdirSync(out, { recursive: true })
  compile(out)
  for (const entry of readdirSync(source, { recursive: true, withFileTypes: true })) {
    const name = relative(source, join(entry.parentPath, entry.name))
    if (!entry.isFile() || name.endsWith('.ts') || name.split(/[\\/]/).includes('golden')) continue
    cpSync(join(source, name), join(out, name))
  }
  execFileSync(process.execPath, [join(root, 'tools/console-bundle.ts'), join(out, 'console')], { stdio: 'inherit' })
  const modules = Object.values(entries).map((path) => `${path}.ts`)
  writeCommonJs(root, source, out, modules)
}

function compile(out: string): void {
  const config = join(out, 'tsconfig.json')
  const settings = {
    extends: join(root, 'tsconfig.json'),
    compilerOptions: {
      noEmit: false,
      outDir: out,
      rootDir: source,
      typeRoots: [join(root, 'node_modules/@types')],
      declaration: true,
      stripInternal: true,
      rewriteRelativeImportExtensions: true,
    },
    include: [join(source, '**/*.ts')],
    exclude: testKinds.map((kind) => join(source, `**/*.${kind}.ts`)),
  }
  writeFileSync(config, JSON.stringify(settings))
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  execFileSync(process.execPath, [compiler, '-p', config], { stdio: 'inherit', cwd: root })
  rmSync(config)
}

export function publishedManifest(): Manifest {
  const checkout: Manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const esm = (path: string) => ({ types: `./lib/${path}.d.ts`, default: `./lib/${path}.js` })
  const dual = (path: string) => ({ require: esm(`cjs/${path}`), default: esm(path) })
  return {
    ...Object.fromEntries(publishedFields.map((field) => [field, checkout[field]])),
    files: checkout.files,
    exports: {
      '.': dual(entries.client),
      './pg': dual(entries.pg),
      './testing': dual(entries.testing),
      './events': { browser: esm('client/events/browser'), ...dual(entries.events) },
      // ES module only: every supported Node can require it.
      './events/react': esm('client/events/react'),
      './package.json': './package.json',
    },
  }
}
