/** Both install routes as the README gives them, outside the checkout. */

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { version } from '../../src/base/index.ts'
import { bundled } from '../../tools/bundle.ts'
import { browserClientBytes, installedBytes } from '../../tools/package-size.ts'
import { dependenciesOf } from '../../tools/side-packages.ts'
import { withoutChromium } from '../browser/chromium.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { releaseTest, sampled, scaled } from '../scale.ts'
import { startDemo } from './demo.ts'
import { Project, pinned, root, tools } from './installed.ts'
import { nextProject, runExample } from './next-example.ts'
import { platforms, smokeTest } from './platforms.ts'
import * as programs from './programs.ts'
import { below, clone, fromTarball, installFrom, old, scratch, snippets, withoutPeers } from './routes.ts'

const needsPsql = { skip: spawnSync('psql', ['--version']).error && 'psql, pgbench: not installed' }
// An install from git builds the package again, so CI takes that route only with a miniature package.
const fromGit = scaled(false, true) ? await installFrom('git', clone) : withoutPeers

function filesOf(project: Project): string[] {
  const files = readdirSync(project.package, { recursive: true, encoding: 'utf8' })
  return files.filter((file) => !file.startsWith('node_modules')).sort()
}

/** A project below one that also has Drizzle and node-postgres, with the to-do program. */
function withTodos(): Project {
  const here = below(fromTarball)
  here.write('package.json', '{"type":"module"}')
  cpSync(join(import.meta.dirname, 'todos.ts'), join(here.directory, 'todos.ts'))
  return here
}

describe('the installed package', { concurrency: 2 }, () => {
  releaseTest('both routes install the same files', () => {
    assert.deepEqual(filesOf(fromGit), filesOf(fromTarball))
  })

  test('an install from git runs the build', async () => {
    const miniature = new Project(join(scratch, 'miniature'))
    const { name, type, scripts, files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
    const devDependencies = { typescript: 'file:tools' }
    miniature.write('package.json', JSON.stringify({ name, version, type, scripts, files, devDependencies }))
    cpSync(join(root, 'tools/npm-lifecycle.js'), join(miniature.directory, 'tools/npm-lifecycle.js'))
    miniature.write('tools/package.json', JSON.stringify({ version, type }))
    miniature.write('tools/pack-in-place.ts', "import { cpSync } from 'node:fs'; cpSync('package.json', 'lib/built')")
    await miniature.commit()
    assert.deepEqual(filesOf(await installFrom('git', miniature)), ['lib', 'lib/built', 'package.json'])
  })

  test('it has no sources, tests or pinned runtime', () => {
    const unwanted = /(?<!\.d)\.ts$|\.(test|conformance|fixture|harness)\.|golden/
    assert.deepEqual(
      filesOf(fromGit).filter((file) => unwanted.test(file)),
      [],
    )
    for (const project of [fromGit, fromTarball]) {
      const lock = readFileSync(join(project.directory, 'package-lock.json'), 'utf8')
      assert.doesNotMatch(lock, /latticedb-runtime|node-linux|hasInstallScript/)
    }
    assert.equal(JSON.parse(readFileSync(join(fromGit.package, 'package.json'), 'utf8')).version, version)
  })

  test('it has NOTICE and every licence that NOTICE names', () => {
    const notice = readFileSync(join(fromTarball.package, 'NOTICE'), 'utf8')
    const named = [...notice.matchAll(/Licence: (\S+)/g)].map(([, path]) => `lib/${path}`)
    const shipped = filesOf(fromTarball).filter((file) => /licen[cs]e/i.test(file))
    assert.deepEqual(shipped, ['LICENSE', ...named].sort())
    const texts = readFileSync(join(fromTarball.package, 'lib/vendor/licences.md'), 'utf8')
    for (const name of bundled) assert.ok(texts.includes(`# ${name} `), name)
    for (const credit of ['PostgreSQL', 'pgvector', 'Chinook', 'Clarke']) assert.ok(notice.includes(credit), credit)
  })

  test('its SBOM has the versions of the bundled libraries, which neither route installs', () => {
    const { components } = JSON.parse(readFileSync(join(fromTarball.package, 'lib/sbom.cdx.json'), 'utf8'))
    const { devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
    const listed = components.map((one: { purl: string }) => decodeURIComponent(one.purl))
    for (const name of [...bundled, 'react-dom', 'uplot']) {
      assert.ok(listed.includes(`pkg:npm/${name}@${devDependencies[name]}`), name)
      assert.ok(![root, fromTarball.package].flatMap(dependenciesOf).includes(name), name)
    }
  })

  test('npm pack leaves the checkout as it was, importing its own sources', async () => {
    assert.equal(await clone.run('git status --porcelain'), '')
    assert.equal(existsSync(join(clone.directory, 'lib')), false)
    assert.match(await clone.run(`node -p "require.resolve('latticedb')"`), /src\/client\/index\.ts/)
    assert.equal(await clone.run('bin/lattice --version', old), `${version}\n`)
  })

  test('the README and its further examples run in order, with only the ports changed', async () => {
    const here = below(fromGit)
    const [, start, ...rest] = snippets
    await using demo = await startDemo(here, start.text.trim(), pinned)
    const status = await (await fetch(`${/http:\/\/[\d.:]+/.exec(demo.greeting)![0]}/status`)).json()
    const { members } = status as { members: { node: number; httpPort: number }[] }
    const { httpPort } = members.find(({ node }) => node === 2)!
    let printed = ''
    for (const snippet of rest) {
      // The checkout's own commands are what runs this test.
      if (snippet.text.startsWith('npm ci')) continue
      const text = snippet.text.replaceAll(':7433', `:${demo.ports[1]}`).replaceAll(':7481', `:${httpPort}`)
      assert.doesNotMatch(text, /:74\d\d\b/, 'only node 2 is addressed')
      here.write('snippet.mjs', text)
      const sql = `npx lattice sql postgres://127.0.0.1:${demo.ports[1]} -f snippet.mjs`
      const commands: Record<string, string> = { sh: `set -e\n${text}`, js: 'node snippet.mjs', sql }
      const output = await here.run(commands[snippet.language])
      for (const [, promised] of text.matchAll(/^console\.log.* \/\/ (.*)$/gm)) assert.equal(output, `${promised}\n`)
      printed += output
    }
    assert.match(printed, /AC\/DC[\s\S]*pass 1[\s\S]*Responses Needed: 1[\s\S]*UPDATE 1/)
  })

  test('every entry point loads by import and require', async () => {
    const here = below(fromGit)
    here.write('program.mjs', programs.esm)
    here.write('program.cjs', programs.commonJs)
    assert.equal(await here.run('node program.mjs'), programs.entriesOutput(1))
    assert.equal(await here.run('node program.cjs'), programs.entriesOutput(2))
  })

  test('npx lattice demo serves the sample data', async () => {
    const here = below(fromTarball)
    await using demo = await startDemo(here, scaled('npx lattice demo --nodes 1', 'npx lattice demo'), pinned)
    const count = `npx lattice sql postgres://127.0.0.1:${demo.ports.at(-1)} --format csv -c 'select count(*) from artist'`
    assert.deepEqual(await here.attempt(count), { status: 0, stdout: 'count\n275\n', stderr: '' })
    const script = await fetch(`${/Web console: (\S+)/.exec(demo.greeting)![1]}_console/app.js`)
    assert.match(await script.text(), /Slow-query log/)
  })

  test('one Drizzle program with a live query runs on a directory, a fork, and simulated and real clusters', async (t) => {
    const here = withTodos()
    const cluster = new ProcessCluster(here.directory)
    t.after(() => cluster.close())
    await cluster.form(3, () => ({ launcher: join(fromTarball.package, 'bin/lattice') }))
    const nodes = [...cluster.nodes.values()]
    const url = `postgres://lattice@${nodes.map(({ host, pgPort }) => `${host}:${pgPort}`).join()}/lattice`
    here.write('everywhere.mjs', programs.everywhere)
    const printed = await here.run(`node everywhere.mjs ${url} ${nodes.map(({ pid }) => pid).join(' ')}`)
    const day = '[[],["bread","milk"],["bread","tea"],[]]'
    assert.equal(printed, ['directory', 'fork', 'simulated', 'real'].map((place) => `${place} ${day}\n`).join(''))
    assert.equal(nodes.filter(({ child }) => child.signalCode === 'SIGKILL').length, 1)
  })

  test('drizzle-kit, psql and the shell reach the database of a running program', needsPsql, async () => {
    const here = withTodos()
    here.write('inside.mjs', programs.lookInside)
    const printed = await here.run(`node inside.mjs ${tools}/drizzle-kit/bin.cjs`)
    assert.equal(printed, 'pulled true\npsql tea\nshell tea\nconsole 200\n')
  })

  test("a directory stays open over Vite's SSR reloads, and for both builds of the package", async () => {
    const here = below(fromTarball)
    here.write('dev.mjs', programs.viteReload)
    assert.equal(await here.run(`node dev.mjs ${tools}/vite/dist/node/index.js`), '1 2 3 3 true\n')
  })

  test('it stays small', async () => {
    for (const { directory } of [withoutPeers, fromGit]) assert.ok(installedBytes(directory) < 40e6)
    assert.ok((await browserClientBytes(withoutPeers.directory)) < 4000)
  })

  test('its worker threads and bundled libraries load', () =>
    smokeTest(below(withoutPeers), platforms[0], 'browser|threads|libraries'))

  for (const platform of platforms)
    releaseTest(`the smoke suite passes on ${platform.name}`, { skip: platform.skip }, () =>
      smokeTest(below(withoutPeers), platform),
    )

  releaseTest(
    'two users of the Next.js example each see their own rows, live and offline',
    { skip: withoutChromium, concurrency: 1 },
    async (t) => {
      const project = await nextProject(join(scratch, 'next'), withoutPeers)
      for (const mode of ['dev', 'start'] as const)
        for (const nodes of [0, 3] as const)
          await t.test(`next ${mode} on ${nodes === 0 ? 'a directory' : 'three nodes, of which one is killed'}`, () =>
            runExample(project, mode, nodes),
          )
    },
  )

  test("an ORM's row types reach live queries and the hook", async () => {
    const here = withTodos()
    here.write('rows.ts', programs.typedRows)
    const flags = `--noEmit --strict --skipLibCheck --module preserve --types node --typeRoots ${root}/node_modules/@types`
    assert.equal(await here.run(`${root}/node_modules/.bin/tsc ${flags} rows.ts`), '')
  })

  test('an old Node gets one sentence', { skip: old.skip }, async () => {
    const sentence = 'LatticeDB needs Node 26 or later, but this is Node 20.20.2.\n'
    assert.deepEqual(await fromGit.attempt('npx lattice demo', old), { status: 1, stdout: '', stderr: sentence })
    for (const entry of ['latticedb', 'latticedb/events', 'latticedb/testing']) {
      for (const load of [`import('${entry}')`, `(async () => require('${entry}'))()`]) {
        assert.equal(await fromGit.run(`node -e "${load}.catch((e) => console.log(e.message))"`, old), sentence)
      }
    }
  })

  test('the launcher keeps its process id, and passes flags, signals and status', async () => {
    const here = below(fromTarball)
    const launcher = join(here.directory, '../node_modules/.bin/lattice')
    await using demo = await startDemo(here, `${launcher} demo --nodes 1 --empty`, pinned)
    assert.match(
      await here.run(`ps -ww -o args= -p ${demo.child.pid}`),
      /--max-semi-space-size=64 .*--v8-pool-size=[1-4] .*percentage=50 /,
    )
    demo.child.kill('SIGTERM')
    assert.deepEqual(await demo.closed, [0, null])
    assert.equal((await here.attempt(`${launcher} start --colour`)).status, 2)
  })

  test('without execve the launcher supervises a child, which never outlives it', async () => {
    const here = below(fromTarball)
    here.write('no-execve.cjs', 'process.execve = undefined')
    const launcher = `node -r ./no-execve.cjs ${fromTarball.package}/bin/lattice.cjs`
    assert.equal((await here.attempt(`${launcher} start --colour`)).status, 2)
    for (const signal of sampled(['SIGINT', 'SIGTERM', 'SIGKILL'] as const, 2)) {
      await using demo = await startDemo(here, `${launcher} demo --nodes 1 --empty`, pinned)
      demo.child.kill(signal)
      assert.deepEqual(await demo.closed, signal === 'SIGKILL' ? [null, signal] : [0, null])
    }
  })

  test('it issues certificates, retries live sync and survives reset upgrades', async () => {
    const here = below(fromTarball)
    assert.match(await here.run('npx lattice cert authority && npx lattice cert node 1'), /node-1\.crt/)
    here.write('sync.mjs', programs.refusedSync)
    assert.equal(await here.run('node sync.mjs'), 'retried\n')
    await using demo = await startDemo(here, 'npx lattice demo --nodes 1 --empty', pinned)
    const [origin, port] = /http:\/\/127\.0\.0\.1:(\d+)/.exec(demo.greeting)!
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n'
    for (let i = 0; i < 20; i++) {
      const socket = connect(Number(port), '127.0.0.1')
      const key = `Sec-WebSocket-Key: ${Buffer.alloc(16, i).toString('base64')}`
      const request = `GET /db/orders/sync HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n${upgrade}${key}\r\n\r\n`
      socket.write(request, () => socket.resetAndDestroy())
      await once(socket, 'close')
    }
    assert.equal((await fetch(`${origin}/db/orders`, { method: 'PUT' })).ok, true)
  })

  test('its declarations type ES modules, CommonJS and the examples of the client reference', async () => {
    const here = below(fromGit)
    here.write('typed.mts', programs.typed)
    here.write('typed.cts', programs.typed)
    const page = readFileSync(join(root, 'docs/reference/client.md'), 'utf8')
    here.write('reference.mts', [...page.matchAll(/^```ts\n([\s\S]*?)^```/gm)].map(([, text]) => text).join('\n'))
    const types = `--types node --typeRoots ${root}/node_modules/@types`
    const tsc = `${root}/node_modules/.bin/tsc --noEmit --strict --target esnext ${types}`
    assert.equal(await here.run(`${tsc} --module nodenext typed.mts typed.cts reference.mts`), '')
    assert.equal(await here.run(`${tsc} --module preserve typed.mts`), '')
  })

  test('esbuild and Vite bundle a server with the package external', async () => {
    const here = below(fromTarball)
    here.write('server.mjs', programs.esm)
    here.write('vite.config.mjs', `export default { ssr: { external: ['latticedb'] } }`)
    const flags = '--bundle --format=esm --platform=node --external:latticedb'
    await here.run(`${tools}/.bin/esbuild server.mjs ${flags} --outfile=bundle.mjs`)
    assert.equal(await here.run('node bundle.mjs'), programs.entriesOutput(1))
    await here.run(`${tools}/.bin/vite build --ssr server.mjs`)
    assert.equal(await here.run('node dist/server.*js'), programs.entriesOutput(2))
  })

  test('esbuild and Vite bundle event stores for browsers, without modules of Node', async () => {
    const here = below(fromTarball)
    here.write('page.mjs', programs.browser)
    here.write('index.html', '<script type="module" src="./page.mjs"></script>')
    here.write('vite.config.mjs', 'export default { build: { modulePreload: false } }')
    await here.run(`${tools}/.bin/esbuild page.mjs --bundle --format=esm --outfile=bundle.mjs`)
    const vite = await here.attempt(`${tools}/.bin/vite build`)
    assert.equal(vite.status, 0, vite.stderr)
    assert.doesNotMatch(vite.stdout + vite.stderr, /externalized/)
    assert.match(readFileSync(join(here.directory, 'bundle.mjs'), 'utf8'), /indexedDB/)
    here.write('package.json', '{"type":"module"}')
    for (const bundle of ['bundle.mjs', 'dist/assets/index-*.js']) {
      assert.equal(await here.run(`node ${bundle}`), '2 function\n')
    }
  })
})
