/** Drives examples/next in Chromium, with the installed package. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { dependenciesOf, ensureInstalled } from '../../tools/side-packages.ts'
import { launch, screenshots } from '../browser/chromium.ts'
import { freePort, ProcessCluster } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'
import { environment, Project, pinned, root } from './installed.ts'

const patienceMs = 180_000

/** Returns a copy of the example that has the other project's installation of the package. */
export async function nextProject(directory: string, installed: Project): Promise<Project> {
  const example = join(root, 'examples/next')
  ensureInstalled(example, dependenciesOf(example), ['--ignore-scripts'])
  const project = new Project(directory)
  await project.run(
    `cp -a ${example}/. . && rm -rf .data .next node_modules/latticedb && cp -a ${installed.directory}/node_modules .`,
  )
  // Next.js asks the npm registry for its newest version.
  project.write(
    'offline.cjs',
    `const { fetch } = globalThis
    globalThis.fetch = async (to, init) =>
      /^http:..(127.0.0.1|localhost):/.test(to.url ?? to) ? fetch(to, init) : Promise.reject(new Error('offline'))`,
  )
  return project
}

export async function runExample(project: Project, mode: 'dev' | 'start', nodes: 0 | 3): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  await project.run('rm -rf .data')
  const cluster = cleanup.adopt(new ProcessCluster(`${project.directory}-${mode}-${nodes}`), (made) => made.close())
  if (nodes > 0) await cluster.form(nodes, () => ({ launcher: join(project.package, 'bin/lattice') }))
  const hosts = [...cluster.nodes.values()].map(({ host, pgPort }) => `${host}:${pgPort}`)
  const database = nodes > 0 ? `DATABASE_URL=postgres://lattice@${hosts}/lattice` : '-u DATABASE_URL'
  const offline = `NEXT_TELEMETRY_DISABLED=1 NODE_OPTIONS=--require=${project.directory}/offline.cjs`
  const next = `env ${database} ${offline} node_modules/.bin/next`
  if (mode === 'start') await project.run(`${next} build`)
  const port = await freePort()
  const options = { cwd: project.directory, env: environment(pinned), shell: true, detached: true }
  const server = spawn(`exec ${next} ${mode} -H 127.0.0.1 -p ${port} 2>&1`, options)
  const exited = once(server, 'close')
  cleanup.defer(async () => void (server.exitCode === null && process.kill(-server.pid!, 'SIGKILL') && (await exited)))
  let log = ''
  server.stdout.on('data', (text) => (log += text))
  try {
    await until('Next.js', patienceMs, () => log.includes('Ready'))
    // The first host has the session of the live queries.
    await useExample(`http://127.0.0.1:${port}/`, mode === 'start', async () => {
      if (nodes === 0) return
      cluster.node(1).child.kill('SIGKILL')
      const write = `node_modules/.bin/lattice sql postgres://${hosts[1]} -c 'update todo set done = done; update list set name = name'`
      await until('the failover', patienceMs, () => project.run(write))
    })
    assert.doesNotMatch(log, /⨯/)
  } catch (cause) {
    throw new Error(`next ${mode} printed:\n${log}`, { cause })
  }
}

async function useExample(url: string, isBuilt: boolean, killNode: () => Promise<void>): Promise<void> {
  await using browser = await launch()
  const errors: Error[] = []
  const isLive = (page: Page) => page.getByRole('status').getByText('live').waitFor()
  const signIn = async (page: Page, name: string, password = `${name}'s secret`): Promise<void> => {
    await page.getByLabel('Name').fill(name)
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Sign in' }).click()
  }
  const visit = async (name: string): Promise<Page> => {
    const page = (await browser.newPage()).on('pageerror', (error) => errors.push(error))
    page.setDefaultTimeout(patienceMs)
    assert.equal((await page.goto(url))!.status(), 200)
    await signIn(page, name)
    await isLive(page)
    return page
  }
  const titles = async (page: Page) => (await page.locator('li label').allInnerTexts()).map((text) => text.trim())
  const shows = (page: Page, ...wanted: string[]) =>
    until(`the rows ${wanted}`, patienceMs, async () => String(await titles(page)) === String(wanted))
  const add = async (page: Page, title: string): Promise<void> => {
    await page.getByLabel('To-do').fill(title)
    await page.getByRole('button', { name: 'Add' }).click()
    await page.getByText(title).waitFor()
    await isLive(page)
  }
  const [ada, watching, bob] = [await visit('ada'), await visit('ada'), await visit('bob')]
  await add(ada, 'oat milk')
  await add(bob, '<b>nails</b>')
  await shows(watching, 'oat milk')
  await killNode()
  await add(bob, 'wood glue')
  await add(ada, 'green tea')
  await shows(watching, 'green tea', 'oat milk')
  assert.deepEqual(await titles(bob), ['wood glue', '<b>nails</b>'])
  await watching.getByLabel('Hide done').check()
  // The optimistic update shows while its write is held back.
  const sent = Promise.withResolvers<void>()
  await ada.route(
    ({ pathname }) => pathname === '/api/live',
    (route) => sent.promise.then(() => route.continue()),
    { times: 1 },
  )
  await ada.getByLabel('oat milk').click()
  await ada.getByRole('checkbox', { name: 'oat milk', checked: true }).waitFor()
  await shows(watching, 'green tea', 'oat milk')
  sent.resolve()
  await isLive(ada)
  assert.ok(await ada.getByLabel('oat milk').isChecked())
  await shows(watching, 'green tea')
  await ada.screenshot({ path: join(screenshots, 'next.png') })
  const rendered = await (await ada.request.get(url)).text()
  assert.deepEqual([/green tea<\/label>/.test(rendered), /wood glue/.test(rendered)], [true, false])
  if (isBuilt) {
    await until('the cached page', patienceMs, () =>
      ada.evaluate("caches.match('/').then((page) => !!page && !!navigator.serviceWorker.controller)"),
    )
    await ada.context().setOffline(true)
    await ada.reload()
    await ada.getByRole('status').getByText('offline, as of').waitFor()
    await shows(ada, 'green tea', 'oat milk')
    for (const [i, title] of ['green tea', 'rye bread'].entries()) {
      await ada.getByLabel('To-do').fill(title)
      await ada.getByRole('button', { name: 'Add' }).click()
      await until('the reset form', patienceMs, async () => (await ada.getByLabel('To-do').inputValue()) === '')
      await ada
        .getByRole('status')
        .getByText(`${i + 1} unsent`)
        .waitFor()
    }
    await ada.reload()
    await shows(ada, 'rye bread', 'green tea', 'green tea', 'oat milk')
    await ada.context().setOffline(false)
    await ada.getByText('“green tea” was not added: the list already has it').waitFor()
    await shows(ada, 'rye bread', 'green tea', 'oat milk')
    await shows(watching, 'rye bread', 'green tea')
  }
  await ada.getByRole('button', { name: 'Sign out' }).click()
  await signIn(ada, 'bob', 'a guess')
  await ada.getByText('Wrong password').waitFor()
  await signIn(ada, 'bob')
  await isLive(ada)
  assert.deepEqual([await titles(ada), errors], [['wood glue', '<b>nails</b>'], []])
}
