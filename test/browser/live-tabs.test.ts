/** The live client in Chromium: more tabs than HTTP/1.1 has connections. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { build } from 'rolldown'
import { open } from '../../src/client/index.ts'
import { createLiveHandler, sql, withArgs } from '../../src/client/web/handler.ts'
import { until } from '../wait.ts'
import { launch, withoutChromium } from './chromium.ts'

const html = `<script type="module">
  import { createLiveClient } from '/client.js'
  window.client = createLiveClient('/live')
  client.query('sum', Number(location.hash.slice(1))).subscribe(({ rows, status }) => {
    document.title = [status, ...rows.flatMap(Object.values)].join(' ')
  })
</script>`

test("a browser's tabs share one stream, whichever of them close", { skip: withoutChromium }, async () => {
  await using cleanup = new AsyncDisposableStack()
  const db = cleanup.use(await open(':memory:'))
  await db.script('create role member; create table t as select 0 as n; grant select on t to member')
  const live = createLiveHandler(db, {
    authenticate: ({ headers }) => ({ id: headers.get('cookie') ?? 'ada', role: 'member' }),
    queries: { sum: withArgs(Number, (tab, { id }) => sql`select ${id}::text, n + ${tab} as sum from t`) },
  })
  const { output } = await build({
    input: join(import.meta.dirname, '../../src/client/web/live-client.ts'),
    write: false,
  })
  let streams = 0
  const server = createServer((request, response) => {
    const [type, body] = request.url === '/client.js' ? ['text/javascript', output[0].code] : ['text/html', html]
    if (request.url !== '/live') return response.writeHead(200, { 'content-type': type }).end(body)
    streams++
    return live(request, response).then(() => streams--)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanup.defer(() => server.close().closeAllConnections())
  const context = await cleanup.use(await launch()).newContext()
  const tabs: Page[] = []
  context.setDefaultTimeout(120_000)
  for (let i = 0; i < 7; i++) {
    tabs.push(await context.newPage())
    await tabs[i].goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/#${i}`)
  }
  const allShow = async (state: string, n: number): Promise<void> => {
    for (const [i, tab] of tabs.entries())
      if (!tab.isClosed())
        await until(`${state} ${n} in tab ${i}`, 60_000, async () => (await tab.title()) === `${state} ${n + i}`)
  }
  await allShow('live ada', 0)
  await until('one stream', 60_000, () => streams === 1)
  await db.query('update t set n = 10')
  assert.equal(await tabs[1].evaluate('client.visible().then(() => document.title)'), 'live ada 11')
  for (const closed of [6, 3]) {
    await tabs[closed].close()
    await db.sql`update t set n = ${100 * closed}`
    await allShow('live ada', 100 * closed)
  }
  await until(
    "the end of the closed tabs' queries",
    60_000,
    async () => (await db.sql`table lattice_live_queries`)[0]?.subscribers === 5,
  )
  await context.setOffline(true)
  await allShow('offline ada', 300)
  await context.setOffline(false)
  await tabs[2].evaluate("document.cookie = 'id=bob'; client.reset()")
  await allShow('live id=bob', 300)
})
