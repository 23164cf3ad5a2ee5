/**
 * Offline devices: the bytes to resume a result, the first render from IndexedDB in Chromium, and a crowd that reconnects. The
 * crowd's database, application and devices are three processes on one machine.
 *
 *   npm run bench -- --only offline -- [--only page|crowd] [--devices N]
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../src/client/index.ts'
import { createOfflineClient } from '../src/client/offline/offline-client.ts'
import { launchProfile } from '../test/browser/chromium.ts'
import { serveDesk } from '../test/browser/offline-site.ts'
import { type Desk, deskHandler, deskSchema } from '../test/clients/devices/desk.ts'
import { MemoryDevice } from '../test/clients/devices/memory-storage.ts'
import { startNode } from '../test/cluster/node-process.ts'
import { until } from '../test/wait.ts'
import { Options, Report } from './report.ts'

const options = new Options(process.argv.slice(2))
const report = new Report()
const mutationsEach = 20

const row = (name: string, ours: number, peer: number, unit: string, peerName = 'target'): void =>
  report.row({ row: name, ours, peer, peerName, unit, higherIsBetter: false })
const median = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]

/** Both begin with a closed database, and end with the rows in hand. */
const firstRender = `new Promise((resolve) => {
  const began = performance.now()
  connect().query('tickets').subscribe(({ rows }) => rows.length === 10_000 && resolve(performance.now() - began))
})`
const plainRead = `indexedDB.databases().then(([{ name }]) => new Promise((resolve) => {
  const began = performance.now()
  indexedDB.open(name).onsuccess = ({ target }) => {
    const read = target.result.transaction('values').objectStore('values').get('rows "" {"name":"tickets"}')
    read.onsuccess = () => read.result.length === 10_000 && resolve(performance.now() - began)
  }
}))`

async function page(): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const db = cleanup.use(await open(':memory:'))
  await db.script(`${deskSchema}; insert into membership values ('ada', 1);
    insert into ticket (id, owner, marks) select 'n' || n, 'ada', upper(md5(n::text)) from generate_series(1, 10000) n`)
  const live = deskHandler(db)
  cleanup.defer(live.close)
  const site = cleanup.use(await serveDesk(live))
  const { path } = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'lattice-offline-')))
  const tab = await cleanup.use(await launchProfile(path)).newPage()
  const sync = async (): Promise<number> => {
    const before = site.bytes
    await tab.goto(site.url)
    await tab.waitForFunction("document.title.startsWith('live')")
    await tab.goto(`${site.url}?idle`)
    await until('the end of the stream', 60_000, () => site.requests === 0)
    return site.bytes - before
  }
  const download = await sync()
  await db.sql`update ticket set marks = 'changed' where id in (select 'n' || 997 * n from generate_series(1, 10) n)`
  row('Bytes to resume 10,000 rows of which 10 changed ÷ the first download', (100 * (await sync())) / download, 2, '%')
  site.isReachable = false
  const [ours, plain]: number[][] = [[], []]
  for (let round = 0; round < 9; round++)
    for (const [times, script] of [
      [ours, firstRender],
      [plain, plainRead],
    ] as const) {
      await tab.goto(`${site.url}?idle`)
      times.push(await tab.evaluate<number>(script))
    }
  row('First render of 10,000 stored rows', median(ours), median(plain), 'ms', 'one IndexedDB read')
}

/** Any other path stands for the rest of the application, which shares the handler's client. */
async function application(url: string): Promise<void> {
  const db = await open(url)
  const live = deskHandler(db, { onError: console.error })
  const server = createServer(async (request, response) =>
    request.url === '/live'
      ? live(request, response)
      : response.end(JSON.stringify(await db.sql`select * from ticket where id = 'u1'`)),
  )
  server.listen({ port: 0, host: '127.0.0.1', backlog: 4096 }, () =>
    process.send!((server.address() as AddressInfo).port),
  )
  process.on('disconnect', () => process.exit())
}

async function crowd(count: number): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const { path } = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'lattice-offline-')))
  const node = await startNode(path, { args: ['--memory', '1GiB'] })
  cleanup.defer(async () => void (await node.end()))
  const db = cleanup.use(await open(node.url))
  await db.script(`${deskSchema}; insert into membership select 'u' || n, 1 from generate_series(1, ${count}) n;
    insert into ticket (id, owner) select agent, agent from membership; analyze`)
  const server = fork(import.meta.filename, ['--application', node.url])
  cleanup.defer(async () => void (server.kill() && (await once(server, 'exit'))))
  const origin = `http://127.0.0.1:${(await once(server, 'message'))[0]}`
  const network = Promise.withResolvers<void>()
  const tokens = Array.from({ length: mutationsEach }, (_, i) => `t${i}`)
  const devices = Array.from({ length: count }, (_, i) => {
    const [user, device] = [`u${i + 1}`, new MemoryDevice()]
    const client = createOfflineClient<Desk>(`${origin}/live`, {
      user,
      storage: (name) => device.open(name),
      fetch: (url, init) =>
        network.promise.then(() => fetch(url, { ...init, headers: { ...init.headers, 'x-user': user } })),
    })
    client.query('tickets').subscribe(() => {})
    cleanup.defer(() => client.close())
    return { user, client }
  })
  await Promise.all(
    devices.flatMap(({ user, client }) => tokens.map((token) => client.mutate('mark', { id: user, token }))),
  )
  const began = performance.now()
  network.resolve()
  for (const { client } of devices) client.reconnect()
  let isOver = false
  const settled = Promise.all(devices.map(({ client }) => client.settled())).finally(() => (isOver = true))
  const others: number[] = []
  for (; !isOver; await sleep(50)) {
    const asked = performance.now()
    assert.match(await (await fetch(origin)).text(), /u1/)
    others.push(performance.now() - asked)
  }
  const seconds = (performance.now() - began) / 1000
  assert.deepEqual((await settled).flat(), [])
  const marks = `${tokens.join(' ')} `
  await until('the rows', 60_000, () =>
    devices.every(({ client }) => client.query('tickets').get().rows[0]?.marks === marks),
  )
  assert.deepEqual(await db.sql`select count(*) from effect`, [{ count: count * mutationsEach }])
  const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1]) / 1024
  row(`${count} devices with ${mutationsEach} mutations each: all applied once`, seconds, 10, 's')
  row(`${count} devices: the median of the application's other requests`, median(others), 100, 'ms')
  row(`${count} devices: the server's peak memory`, peak, 1024, 'MiB')
  report.note(`the slowest of ${others.length} other requests took ${Math.round(Math.max(...others))} ms`)
}

const runs = (part: string): boolean => (options.text('only') ?? part) === part
if (options.has('application')) await application(options.text('application')!)
else {
  if (runs('page')) await page()
  if (runs('crowd')) await crowd(options.number('devices', 2000))
}
