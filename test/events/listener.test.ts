/** A node's HTTP listener: TLS, scopes, host names, upgrades, and clients of release 0.0.1. */

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type RequestOptions, request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import pg from 'pg'
import { EventStore } from '../../src/client/events/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { allowedPeers, checkExposure, loginPolicy } from '../../src/node/config/exposure.ts'
import { openPages } from '../../src/node/http/http-pages.ts'
import { NodeAccess } from '../../src/node/http/node-access.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'
import { issueAuthority, issueCertificate } from '../../src/security/index.ts'
import type { EventPort } from '../../src/wire/index.ts'
import { ask, jsonType, post } from './port.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-listener-'))
const io = nodeIo({ logLevel: 'silent' })
after(async () => {
  await io.stop()
  rmSync(root, { recursive: true })
})

const token = (name: string, ...scopes: string[]) => ({
  name,
  scopes,
  sha256: createHash('sha256').update(name).digest('hex'),
})
const tokens = [
  token('app', 'read', 'write'),
  token('ab/cd+e=', 'write'),
  token('reader', 'read'),
  token('root', 'admin'),
]
const bearer = (name: string) => ({ authorization: `Bearer ${name}` })
const webSocket = {
  connection: 'upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': `${'A'.repeat(22)}==`,
}

async function start(t: TestContext, settings: object = {}) {
  const node = await startNode(
    checkConfig({ data: mkdtempSync(join(root, 'data-')), pg: '0', http: '0', ...settings }, 'the test'),
    { io },
  )
  t.after(() => node.stop())
  await (await node.opened.events()).create('orders', {})
  const url = `http://127.0.0.1:${node.httpPort}`
  return { node, url, db: `${url}/db/orders` }
}

/** Unlike fetch, sends any header. */
async function send(url: string, options: RequestOptions, body?: string): Promise<{ status: number; body: string }> {
  const [response] = await once(request(url, options).end(body), 'response')
  return { status: response.statusCode, body: await text(response) }
}

test('a connection reset during an upgrade leaves the node running', async (t) => {
  const { node, db } = await start(t)
  const headers = Object.entries(webSocket).map(([name, value]) => `${name}: ${value}\r\n`)
  // The error must arrive between Node's upgrade event and the lazily loaded routes; a real reset rarely hits that window.
  const closed = Promise.withResolvers<unknown>()
  const inject = (message: unknown): void => {
    const { socket } = message as { socket: Socket }
    unsubscribe('net.server.socket', inject)
    socket.once('close', closed.resolve)
    socket.once('data', () => socket.emit('error', new Error('read ECONNRESET')))
  }
  subscribe('net.server.socket', inject)
  const client = connect(node.httpPort, '127.0.0.1').on('error', () => {})
  t.after(() => client.destroy())
  client.write(`GET /db/orders/sync HTTP/1.1\r\nhost: localhost\r\n${headers.join('')}\r\n`)
  await closed.promise
  assert.equal((await ask(db)).status, 200)
})

test('an offer of h2c is ignored', async (t) => {
  const { url, db } = await start(t, { tokens })
  const h2c = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' }
  for (const path of ['/readyz', '/status', '/db/orders/sync'])
    assert.equal((await send(url + path, { headers: { ...h2c, ...bearer('reader') } })).status, 200)
  const headers = { ...h2c, ...jsonType, ...bearer('app') }
  for (const length of [1, 300_000])
    assert.equal((await send(`${db}/e`, { method: 'POST', headers }, JSON.stringify('x'.repeat(length)))).status, 201)
})

test('without tokens, an unlisted Host is rejected everywhere but at the probes', async (t) => {
  const { url, db } = await start(t, { httpHosts: ['DB.example'] })
  for (const host of ['other.example', '127.0.0.1.other.example:80', 'localhost.other.example']) {
    for (const path of ['/db', '/status', '/metrics', '/decommission', '/db/orders/sync']) {
      const { status, body } = await send(url + path, { headers: { ...webSocket, host, origin: `http://${host}` } })
      assert.deepEqual([status, body.includes('httpHosts')], [403, true])
    }
    assert.equal((await send(`${url}/readyz`, { headers: { host } })).status, 200)
  }
  for (const host of ['db.example:7480', 'localhost', '[::1]:7480'])
    assert.equal((await send(db, { headers: { host } })).status, 200)
})

test('decommissioning needs the admin scope', async (t) => {
  const { url } = await start(t, { tokens })
  const code = async (headers: Record<string, string>) =>
    (await ask(`${url}/decommission`, { method: 'POST', json: { node: 2 }, headers })).body.code
  assert.equal(await code({}), 'invalid_authorization_specification')
  assert.equal(await code(bearer('app')), 'insufficient_privilege')
  assert.equal(await code(bearer('root')), 'object_not_in_prerequisite_state')
})

test('a public port needs TLS and tokens, hides its status, and syncs only with listed peers', async () => {
  const httpTls = { certificate: 'c', key: 'k' }
  const config = (settings: object) => checkConfig({ data: 'd', http: '0.0.0.0:0', ...settings }, 'the test')
  assert.throws(() => checkExposure(config({ tokens })), /without TLS/)
  assert.throws(() => checkExposure(config({ httpTls })), /without tokens/)
  checkExposure(config({ httpTls, tokens }))
  assert.deepEqual(allowedPeers(config({ httpTls, tokens })), [])
  const pages = {
    unready: () => undefined,
    failing: () => [],
    status: async () => ({}),
    metrics: async () => ({ text: '', contentType: 'text/plain' }),
    decommission: async () => {},
    store: () => assert.fail('no request reaches the store'),
    console: { io, policy: {} } as never,
    sql: {} as never,
  }
  await using app = await openPages(pages, {
    ...io,
    access: new NodeAccess(tokens, loginPolicy(config({ httpTls, tokens }))),
    origins: [],
  } as unknown as EventPort)
  for (const url of ['/status', '/metrics']) {
    assert.equal((await app.inject({ url })).statusCode, 401)
    assert.equal((await app.inject({ url, headers: bearer('reader') })).statusCode, 200)
  }
})

test('sync and the command line work over HTTPS', async (t) => {
  const authority = await issueAuthority('Test', 1, io)
  const issued = await issueCertificate({ name: 'n', kind: 'node', hosts: ['127.0.0.1'], days: 1 }, authority, io)
  const file = (name: string, pem: string): string => {
    writeFileSync(join(root, name), pem)
    return join(root, name)
  }
  const { node } = await start(t, {
    tokens,
    httpTls: { certificate: file('crt', issued.certificate), key: file('key', issued.key) },
  })
  const url = `https://127.0.0.1:${node.httpPort}`
  await using untrusting = await EventStore.open('orders')
  await assert.rejects(untrusting.sync(`${url}/db/orders`), /certificate/)
  const program = `
    import { EventStore } from '${import.meta.resolve('../../src/client/events/index.ts')}'
    import { runDecommission } from '${import.meta.resolve('../../src/cli/admin/decommission-command.ts')}'
    const store = await EventStore.open('orders')
    await store.append(1)
    console.log('sent ' + (await store.sync('${url}/db/orders', { token: 'app' })).sent)
    await store.sync('${url}/db/orders', { token: 'app', live: true, onStatus: (s) => s.state === 'synced' && store.close() })
    await runDecommission(2, '${url}', console.log).catch((error) => console.log(error.code))`
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: file('ca', authority.certificate), LATTICE_TOKEN: 'root' }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { env })
  assert.equal(stdout, 'sent 1\nobject_not_in_prerequisite_state\n')
})

test('loopbackPasswords overrides insecure', async (t) => {
  const { node } = await start(t, { insecure: true, loopbackPasswords: true })
  await assert.rejects(
    new pg.Client({ host: '127.0.0.1', port: node.pgPort, user: 'lattice', password: 'x' }).connect(),
    { code: '28P01' },
  )
})

test('syncPeers limits outbound sync, and credentials in an address are dropped', async (t) => {
  const hub = await start(t)
  const { db } = await start(t, { syncPeers: [hub.url] })
  for (const live of [false, true]) {
    const { status, body } = await post(`${db}/sync`, { peer: db, live })
    assert.deepEqual([status, body.hint.includes('syncPeers')], [403, true])
  }
  const peer = hub.db.replace('//', '//ann:hunter2@')
  assert.equal((await post(`${db}/sync`, { peer, live: true })).body.peer, hub.db)
  assert.equal((await ask(`${db}/sync`)).body.links[0].peer, hub.db)
  for (const bad of [`${peer}/x`, peer.replace('2@', '2#@')])
    assert.doesNotMatch((await post(`${db}/sync`, { peer: bad })).text, /hunter/)
  assert.equal((await ask(`${db}/sync?peer=${encodeURIComponent(peer)}`, { method: 'DELETE' })).status, 204)
})

test('a URL holds 1,000 keys, and responses vary by origin', async (t) => {
  const { db } = await start(t, { cors: ['https://app.example'] })
  const { keys } = (await post(`${db}/e`, Array(1000).fill(1))).body
  const url = `${db}/e?keys=${keys.join('%2C')}`
  const { body, headers } = await ask(url, { headers: { origin: 'https://app.example' } })
  assert.equal(body.events.length, 1000)
  assert.equal(headers.get('vary'), 'Origin, accept, accept-encoding')
  assert.equal((await ask(url, { method: 'DELETE' })).status, 204)
})

test('live sync stops with the reason when its token is rejected', async (t) => {
  const { db } = await start(t, { tokens })
  await using store = await EventStore.open('orders')
  await assert.rejects(store.sync(db, { live: true, token: 'wrong' }), { code: 'invalid_authorization_specification' })
  await assert.rejects(store.sync(db, { live: true, token: 'reader' }), { code: 'insufficient_privilege' })
  for (const live of [true, false])
    await assert.rejects(store.sync(db, { live: live as true, token: 'a\nb' }), { code: 'invalid_parameter_value' })
})

test('a client of release 0.0.1 syncs with a current one through the node, once and live', async (t) => {
  const bundle = gunzipSync(readFileSync(join(import.meta.dirname, 'released/client.js.gz'))).toString()
  const source = bundle.replace(/"(@noble\/[^"]+)"/g, (_, name) => JSON.stringify(import.meta.resolve(name)))
  const released: { EventStore: typeof EventStore } = await import(`data:text/javascript,${encodeURIComponent(source)}`)
  const { db } = await start(t, { tokens })
  await using old = await released.EventStore.open('orders', { at: ':memory:' })
  await using current = await EventStore.open('orders')
  const erased = await old.append('old')
  await current.append('current')
  await current.sync(db, { token: 'app' })
  await assert.rejects(old.sync(db, { token: 'wrong' }), { code: 'invalid_authorization_specification' })
  const { sent, received } = await old.sync(db, { token: 'ab/cd+e=' })
  assert.deepEqual([sent, received], [1, 1])
  void old.sync(db, { live: true, token: 'app' })
  void current.sync(db, { live: true, token: 'ab/cd+e=' })
  await old.redact(erased)
  for (const [from, to] of [
    [old, current],
    [current, old],
  ]) {
    const key = await from.append('live')
    for await (const event of to.changes()) if (event.key === key) break
  }
  assert.deepEqual([old.count, (await current.get(erased))?.redacted], [current.count, true])
})
