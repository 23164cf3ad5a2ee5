/**
 * Compiles src/ for publication, and derives the published package.json from the checkout's.
 *
 * Not here: where the result goes (pack.ts, pack-in-place.ts).
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.ts'
import { sbomOf } from './sbom.ts'

export const root = fileURLToPath(new URL('..', import.meta.url))
const source = join(root, 'src')
const entries = {
  client: 'client/index',
  testing: 'testing/index',
  events: 'client/events/index',
  pg: 'client/pg',
  live: 'client/web/handler',
  offlineFiles: 'client/offline/file-storage',
}
const pageEntries = {
  events: 'client/events/browser',
  eventHooks: 'client/events/react',
  live: 'client/web/live-client',
  liveHooks: 'client/web/react',
  offline: 'client/offline/offline-client',
  offlineHooks: 'client/offline/react',
  offlineCollections: 'client/offline/collection',
}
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

/** Replaces `out` with the bundles, declarations, data files and the web console. */
export async function buildLibrary(out: string): Promise<void> {
  rmSync(out, { recursive: true, force: true })
  mkdirSync(out, { recursive: true })
  writeDeclarations(out)
  for (const entry of readdirSync(source, { recursive: true, withFileTypes: true })) {
    const name = relative(source, join(entry.parentPath, entry.name))
    if (!entry.isFile() || name.endsWith('.ts') || name.split(/[\\/]/).includes('golden')) continue
    cpSync(join(source, name), join(out, name))
  }
  const ofConsole = execFileSync(process.execPath, [join(root, 'tools/console-bundle.ts'), join(out, 'console')], {
    encoding: 'utf8',
  })
  const packages = await bundle(out, { node: Object.values(entries), browser: Object.values(pageEntries) })
  writeFileSync(join(out, 'sbom.cdx.json'), sbomOf(root, [...packages, ...JSON.parse(ofConsole)]))
}

/** Writes the declarations that the entry points refer to, for both module systems. */
function writeDeclarations(out: string): void {
  const all = join(out, 'declarations')
  const names = new Set([entries, pageEntries].flatMap(Object.values).map((name) => join(name)))
  compile(all, [...names])
  for (const name of names) {
    const file = join(all, `${name}.d.ts`)
    for (const folder of ['', 'cjs']) cpSync(file, join(out, folder, `${name}.d.ts`))
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/(?:from |import[ (])['"](\.[^'"]+)\.[jt]s['"]/g))
      names.add(join(name, '..', path))
  }
  rmSync(all, { recursive: true })
}

function compile(out: string, names: readonly string[]): void {
  mkdirSync(out)
  const config = join(out, 'tsconfig.json')
  const settings = {
    extends: join(root, 'tsconfig.json'),
    compilerOptions: {
      noEmit: false,
      outDir: out,
      rootDir: source,
      typeRoots: [join(root, 'node_modules/@types')],
      declaration: true,
      emitDeclarationOnly: true,
      noCheck: true,
      stripInternal: true,
      rewriteRelativeImportExtensions: true,
    },
    include: names.map((name) => join(source, `${name}.ts`)),
  }
  writeFileSync(config, JSON.stringify(settings))
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  execFileSync(process.execPath, [compiler, '-p', config], { stdio: 'inherit', cwd: root })
}

export function publishedManifest(): Manifest {
  const checkout: Manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const esm = (path: string) => ({ types: `./lib/${path}.d.ts`, default: `./lib/${path}.js` })
  const dual = (path: string) => ({ require: esm(`cjs/${path}`), default: esm(path) })
  const page = (path: string) => ({ ...esm(path), default: `./lib/browser/${path}.js` })
  return {
    ...Object.fromEntries(publishedFields.map((field) => [field, checkout[field]])),
    files: checkout.files,
    exports: {
      '.': dual(entries.client),
      './pg': dual(entries.pg),
      './testing': dual(entries.testing),
      './events': { browser: page(pageEntries.events), ...dual(entries.events) },
      './live': dual(entries.live),
      './offline/node': dual(entries.offlineFiles),
      // ES modules only: every supported Node can require them.
      './events/react': page(pageEntries.eventHooks),
      './live/client': page(pageEntries.live),
      './live/react': page(pageEntries.liveHooks),
      './offline': page(pageEntries.offline),
      './offline/react': page(pageEntries.offlineHooks),
      './offline/tanstack': page(pageEntries.offlineCollections),
      './package.json': './package.json',
    },
  }
}
