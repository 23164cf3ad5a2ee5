/**
 * Bundles src/ and its JavaScript dependencies, so that a program loads a few files, and only those that it uses.
 *
 *   lib/, lib/chunks   ES modules. Entry points and the modules that threads load keep their paths
 *   lib/jobs           the code of CPU jobs once more, so that their threads start without the engine
 *   lib/cjs            CommonJS, for test runners that load nothing else. Its workers run the ES modules
 *   lib/browser        ES modules for pages
 *   lib/vendor         the packages that the code loads synchronously on first use
 */
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, posix, relative } from 'node:path'
import { type BuildOptions, build, type OutputChunk, type Plugin } from 'rolldown'
import { licences, packagesOf } from './licences.ts'

const root = join(import.meta.dirname, '..')
const source = join(root, 'src')
const { dependencies, peerDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/**
 * The libraries of src/ that the bundles include. They are devDependencies, because an install from git takes the checkout's
 * `dependencies`. Those have binaries or, in the case of jsts and multilingual-stemmer, are read as files.
 */
export const bundled: readonly string[] = [
  '@aws-sdk/credential-provider-node',
  '@clack/prompts',
  '@fastify/compress',
  '@fastify/cors',
  '@fastify/websocket',
  '@mongodb-js/saslprep',
  '@noble/hashes',
  '@peculiar/x509',
  'ajv',
  'ajv-draft-04',
  'ajv-formats',
  'bcryptjs',
  'commander',
  'croner',
  'fastify',
  'geographiclib-geodesic',
  'listr2',
  'pino',
  'prom-client',
  'reflect-metadata',
  's2js',
  's3mini',
  'snowball-stemmers',
  'string-width',
  'valibot',
  'ws',
]
/** The last two are optional accelerators of ws. */
const external = [...Object.keys(dependencies), ...Object.keys(peerDependencies), 'bufferutil', 'utf-8-validate']
/** The modules of src/ that are imported for their effect. Any other is left out unless one of its exports is used. */
const effectful = /node-version\.ts$/
/** Stands for the path from a chunk to lib/ until the chunk has its place. */
const libMark = '__LATTICE_LIB__'

const maxInlineJsonBytes = 8192

const packageOf = (specifier: string): string => /^(@[^/]+\/)?[^/]*/.exec(specifier)![0]
const isBundled = (specifier: string): boolean => bundled.includes(packageOf(specifier))
const nameOf = (file: string): string => relative(source, file).replaceAll('\\', '/').replace(/\.ts$/, '')
const inputOf = (names: readonly string[]) =>
  Object.fromEntries(names.map((name) => [name, join(source, `${name}.ts`)]))

/** The modules that threads load by URL: those that define a `CpuJob`, and those that a neighbour names. */
function threadModules(): string[] {
  return globSync('**/*.ts', { cwd: source })
    .sort()
    .flatMap((path) => {
      if (/\.\w+\.ts$/.test(path)) return []
      const [name, text] = [nameOf(join(source, path)), readFileSync(join(source, path), 'utf8')]
      const named = [...text.matchAll(/new URL\(\s*`\.\/([\w-]+)\$\{/g)].map(([, other]) =>
        posix.join(name, '..', other),
      )
      return text.includes('module: import.meta.url') ? [name, ...named] : named
    })
}

const vendorName = (specifier: string): string => `vendor/${specifier.replace('@', '').replaceAll('/', '-')}`

/** Gives each module the `import.meta.url` that it would have without bundling, and redirects its lazy requires. */
function locations(folder: '' | 'cjs', vendored: Set<string>): Plugin {
  const chunkUrl = folder === 'cjs' ? "require('node:url').pathToFileURL(__filename).href" : 'import.meta.url'
  return {
    name: 'locations',
    // Catalog data stays in files, which both builds read on first use.
    load: {
      filter: { id: /\.json$/ },
      handler(id) {
        if (!id.startsWith(source) || statSync(id).size < maxInlineJsonBytes) return
        const getters = Object.keys(JSON.parse(readFileSync(id, 'utf8'))).map(
          (key) => `get '${key}'() { return load()['${key}'] }`,
        )
        const code = `import { createRequire } from 'node:module'
          let data
          const load = () => (data ??= createRequire(import.meta.url)('${libMark}/${nameOf(id)}'))
          export default { ${getters} }`
        return { code, moduleType: 'js' }
      },
    },
    transform: {
      filter: { id: /\.(ts|json)$/, code: /import\.meta\.url|import\(\w/ },
      handler: (code, id) =>
        code
          // A constant hides a package's types from the compiler, and would hide its code from the bundler.
          .replace(/\bimport\((\w+)\)/g, (call, name) => {
            const literal = new RegExp(`^const ${name} = ('.*')$`, 'm').exec(code)
            return literal === null ? call : `import(${literal[1]})`
          })
          .replace(/(?<=createRequire\(import\.meta\.url\))\('([^']+)'\)/g, (call, name) => {
            if (!isBundled(name)) return call
            vendored.add(name)
            return `('${libMark}/${vendorName(name)}.cjs')`
          })
          .replace(/(createRequire\()?import\.meta\.url/g, (_, call) =>
            call ? call + chunkUrl : `new URL('${libMark}/${nameOf(id)}.js', ${chunkUrl}).href`,
          ),
    },
    renderChunk: (code, { fileName }) =>
      code.replaceAll(libMark, posix.relative(posix.join(folder, fileName, '..'), '.') || '.'),
  }
}

/**
 * V8 scans a quarter less. Top-level names stay, for stack traces. V8 keeps each file's text, and one character beyond Latin-1
 * doubles its size.
 */
const minify = {
  compress: false,
  mangle: { toplevel: false, keepNames: { class: true, function: false } },
  codegen: { removeWhitespace: true, asciiOnly: true },
}

/** Puts each top-level statement of minified code on a line, because Node prints the line of an uncaught error. */
const lineBreaks: Plugin = {
  name: 'lineBreaks',
  generateBundle(_, files) {
    for (const file of Object.values(files)) {
      if (file.type !== 'chunk') continue
      const { code } = file
      const starts = this.parse(code).body.flatMap((node) => {
        const value = node.type === 'VariableDeclaration' ? node.declarations[0].init : node
        return [node, ...(value?.type === 'ClassExpression' ? value.body.body : [])].map(({ start }) => start)
      })
      file.code = starts.map((start, i) => code.slice(start, starts[i + 1])).join('\n')
    }
  },
}

/** The ways to start that must not pay for each other's code. */
const starts = {
  client: 'client/index',
  events: 'client/events/index',
  cli: 'cli/main',
  shell: 'cli/shell/sql-command',
  store: 'client/open/shared-directory',
  engine: 'client/open/open-embedded',
}

/**
 * Automatic splitting leaves an embedded database a hundred small chunks. Returns a chunk name for each of their modules,
 * after the starts that load it. An import leads to a module with at least the same starts, so the chunks have no cycle.
 */
function startupGroups(chunks: readonly OutputChunk[]): Map<string, string> {
  const users = new Map<string, string[]>()
  for (const [start, file] of Object.entries(starts)) {
    const id = join(source, `${file}.ts`)
    const loaded = new Set(
      chunks.filter(({ facadeModuleId, moduleIds }) => facadeModuleId === id || moduleIds.includes(id)),
    )
    for (const { imports, moduleIds } of loaded) {
      for (const other of chunks) if (imports.includes(other.fileName)) loaded.add(other)
      for (const module of moduleIds) users.set(module, [...(users.get(module) ?? []), start])
    }
  }
  return new Map([...users].filter(([, names]) => names.includes('engine')).map(([id, names]) => [id, names.join('-')]))
}

/** In a cycle, a chunk's top-level code would run before the classes that it imports exist. */
function requireAcyclic(chunks: readonly OutputChunk[]): void {
  const imports = new Map(chunks.map((chunk) => [chunk.fileName, chunk.imports]))
  const visit = (name: string, path: readonly string[]): void => {
    if (path.includes(name)) throw new Error(`chunks import each other: ${[...path, name].join(' > ')}`)
    for (const other of imports.get(name) ?? []) visit(other, [...path, name])
    imports.delete(name)
  }
  for (const { fileName } of chunks) visit(fileName, [])
}

/** The entries are paths below src/, without an extension. Returns the directories of the included packages. */
export async function bundle(out: string, entries: Record<'node' | 'browser', readonly string[]>): Promise<string[]> {
  const [vendored, included] = [new Set<string>(), new Set<string>()]
  const write = async (folder: string, options: BuildOptions): Promise<OutputChunk[]> => {
    const { output } = await build({
      cwd: root,
      platform: 'node',
      external: (specifier) => external.includes(packageOf(specifier)),
      // An old Node must parse the entry points to reach the version check, so `using` is compiled away.
      transform: { target: 'es2025' },
      treeshake: { moduleSideEffects: (id) => (id.startsWith(source) ? effectful.test(id) : undefined) },
      preserveEntrySignatures: 'strict',
      experimental: { attachDebugInfo: 'none' },
      onLog(_, { code, message }) {
        if (code === 'UNRESOLVED_IMPORT') throw new Error(message)
      },
      ...options,
      output: { dir: join(out, folder), chunkFileNames: 'chunks/[name].js', comments: false, ...options.output },
    })
    const chunks = output.filter((file) => file.type === 'chunk')
    for (const { moduleIds } of chunks) for (const id of moduleIds) included.add(id)
    return chunks
  }
  // As a file of its own, the version check runs before any other code.
  const shared = ['io/node/node-version', ...entries.node]
  const { engine = [], jobs = [] } = Object.groupBy(threadModules(), (name) =>
    name.endsWith('-main') ? 'engine' : 'jobs',
  )
  const input = inputOf([...shared, 'cli/main', ...engine])
  const plugins = [locations('', vendored)]
  // An inlined constant would hide its module here, and the bundler may keep its import.
  const groups = startupGroups(await write('', { input, plugins, write: false, optimization: { inlineConst: false } }))
  const codeSplitting = { includeDependenciesRecursively: false, groups: [{ name: (id: string) => groups.get(id) }] }
  const chunks = await write('', {
    input,
    plugins: [...plugins, lineBreaks],
    preserveEntrySignatures: 'allow-extension',
    output: { codeSplitting, minify },
  })
  requireAcyclic(chunks)
  await write('', { input: inputOf(jobs), plugins, output: { chunkFileNames: 'jobs/[name].js' } })
  await write('cjs', {
    input: inputOf(shared),
    plugins: [locations('cjs', vendored), lineBreaks],
    output: { minify, format: 'cjs', strict: true, dynamicImportInCjs: false },
  })
  writeFileSync(join(out, 'cjs/package.json'), '{"type":"commonjs"}\n')
  await write('browser', { input: inputOf(entries.browser), platform: 'browser' })
  for (const specifier of vendored) {
    const [input, name] = [createRequire(import.meta.url).resolve(specifier), `${vendorName(specifier)}.cjs`]
    await write('', { input, output: { format: 'cjs', entryFileNames: name, codeSplitting: false } })
  }
  const packages = packagesOf(included)
  const missed = bundled.filter((name) => !packages.some((one) => one.endsWith(`node_modules/${name}`)))
  if (missed.length > 0) throw new Error(`the bundler did not see how src/ loads ${missed.join(', ')}`)
  writeFileSync(join(out, 'vendor/licences.md'), licences(included))
  return packages
}
