/** Outbound sync against peers that redirect, flood, stall or refuse connections. Timers fire when the test says so. */
import assert from 'node:assert/strict'
import { EventEmitter, on, once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { WebSocketServer } from 'ws'
import { answerSync, memoryMap, openEventStore } from '../../src/events/store/index.ts'
import { type Web, web, webIo } from '../../src/io/browser/index.ts'
import { nodeWeb } from '../../src/io/node/node-web.ts'
import { type LiveStatus, meetOnce, stayInTouch } from '../../src/wire/sync/index.ts'

const newStore = () => openEventStore({ name: 'x', map: memoryMap(), ...webIo() })

async function setUp(t: TestContext, listener: RequestListener = () => {}, client: Web = nodeWeb) {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const controller = new AbortController()
  t.after(() => {
    controller.abort()
    server.close().closeAllConnections()
  })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/db/x`
  const timers = new Set<() => void>()
  const after = (_: number, callback: () => void) => {
    timers.add(callback)
    return { cancel: () => void timers.delete(callback) }
  }
  const ports = { web: client, tasks: { after }, random: webIo().random }
  const store = await newStore()
  const emitter = new EventEmitter()
  const statuses = on(emitter, 'status')
  return {
    server,
    sync: () => meetOnce(store, ports, url, {}),
    live: () =>
      void stayInTouch(store, ports, url, { signal: controller.signal, onStatus: (s) => emitter.emit('status', s) }),
    async expire(): Promise<void> {
      await new Promise(setImmediate)
      for (const callback of [...timers]) callback()
    },
    async until(state: LiveStatus['state']): Promise<string> {
      for (;;) {
        const [status] = (await statuses.next()).value as LiveStatus[]
        if (status.state === state) return status.error?.message ?? ''
      }
    },
  }
}

test('redirects are not followed', async (t) => {
  const paths = new Set<unknown>()
  const peer = await setUp(t, (request, response) => {
    paths.add(request.url)
    response.writeHead(307, { location: '/elsewhere' }).end()
  })
  await assert.rejects(peer.sync(), /redirect/)
  peer.live()
  assert.match(await peer.until('offline'), /307/)
  assert.deepEqual([...paths], ['/db/x/sync'])
})

test('oversized responses are rejected before they end', async (t) => {
  const flood = Buffer.alloc(9 << 20)
  const peer = await setUp(t, (_, response) =>
    response.writeHead(200, { 'content-encoding': 'gzip' }).write(gzipSync(flood)),
  )
  await assert.rejects(peer.sync(), /longer than 8388608 bytes/)
  new WebSocketServer({ server: peer.server }).on('connection', (socket) => socket.send(flood, { fin: false }))
  peer.live()
  assert.match(await peer.until('offline'), /payload/)
})

test('requests and handshakes have a deadline', async (t) => {
  const peer = await setUp(t)
  const failed = assert.rejects(peer.sync(), /did not respond within 30 s/)
  await once(peer.server, 'request')
  peer.live()
  await peer.expire()
  await failed
  assert.match(await peer.until('offline'), /did not respond/)
})

test('a ping detects a silent peer, and live sync reconnects', async (t) => {
  const peer = await setUp(t)
  const remote = await newStore()
  let swallow: (() => void) | undefined
  new WebSocketServer({ server: peer.server }).on('connection', (socket) =>
    socket.on('message', async (message: Buffer) =>
      swallow ? swallow() : socket.send(await answerSync(remote, message)),
    ),
  )
  peer.live()
  await peer.until('synced')
  await Promise.all([new Promise<void>((pinged) => (swallow = pinged)), peer.expire()])
  await peer.expire()
  assert.match(await peer.until('offline'), /did not respond/)
  swallow = undefined
  await peer.expire()
  await peer.until('synced')
})

test('live sync carries a backlog over HTTP when its first response is too slow', async (t) => {
  const peer = await setUp(t)
  const sockets = new WebSocketServer({ server: peer.server })
  peer.live()
  await new Promise((asked) => sockets.on('connection', (socket) => socket.on('message', asked)))
  const [[request]] = await Promise.all([once(peer.server, 'request'), peer.expire()])
  assert.equal(`${request.method} ${request.url}`, 'POST /db/x/sync')
})

for (const [name, client] of Object.entries({ ws: nodeWeb, 'the built-in WebSocket': web }))
  test(`live sync retries a refused connection with ${name}`, async (t) => {
    const peer = await setUp(t, undefined, client)
    peer.server.close()
    peer.live()
    for (let attempt = 0; attempt < 3; attempt++) {
      assert.match(await peer.until('offline'), /ECONNREFUSED|failed/)
      await peer.expire()
    }
  })
