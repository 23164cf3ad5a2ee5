import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { simIo } from '../../testing/sim-world.ts'
import { openObjectStore } from '../index.ts'
import { objectStoreConformance } from '../object-store.conformance.ts'
import { nodeIo } from './node-io.ts'
import { parseS3Location } from './s3-location.ts'
import { S3ObjectStore } from './s3-object-store.ts'

objectStoreConformance('directory', async (body) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-objects-'))
  const io = nodeIo()
  await body(openObjectStore(io, join(directory, 'new'))).finally(() => rmSync(directory, { recursive: true }))
  await io.stop()
})

for (const location of ['/objects', 's3://bucket/prefix'])
  objectStoreConformance(`simulated ${location}`, (body) => {
    const { io, run } = simIo(1)
    return run(() => body(openObjectStore(io, location)))
  })

/** An S3 store with no backoff delay, whose server plays the responses in order. Status 0 drops the connection. */
async function scripted(t: test.TestContext, responses: [status: number, body: string][], parameters = '') {
  const requests: Record<string, unknown>[] = []
  const server = createServer((request, response) => {
    requests.push(request.headers)
    const [status, body] = responses.shift() ?? [503, 'SlowDown']
    if (status === 0) request.socket.destroy()
    else
      response
        .writeHead(status, { 'content-type': 'application/xml' })
        .end(status < 300 ? body : `<Error><Code>${body}</Code></Error>`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const delays: number[] = []
  const after = (ms: number, done: () => void) => {
    delays.push(ms)
    done()
    return { cancel() {} }
  }
  const random = { below: (bound: number) => bound, bytes: () => new Uint8Array() }
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const location = `s3://bucket?endpoint=${endpoint}&access_key_id=a&secret_access_key=b${parameters}`
  return { store: new S3ObjectStore({ tasks: { after }, random }, location, {}), delays, requests }
}

test('S3: throttling and transient errors are retried with growing delays', async (t) => {
  const failures: [number, string][] = [
    [503, 'SlowDown'],
    [500, 'InternalError'],
    [0, ''],
    [400, 'RequestTimeout'],
  ]
  const { store, delays } = await scripted(t, [...failures, [200, 'x']])
  assert.deepEqual(await store.get('a'), Uint8Array.of(120))
  assert.deepEqual(delays, [100, 200, 400, 800])
  await assert.rejects(store.get('a'), { code: 'connection_failure', message: /503 SlowDown/ })
})

test('S3: a conditional write recognizes its own object after a lost response', async (t) => {
  const { store } = await scripted(t, [
    [0, ''],
    [412, 'PreconditionFailed'],
    [200, 'x'],
  ])
  assert.equal(await store.putIfAbsent('a', Uint8Array.of(120)), true)
})

test('S3: a session token is signed, and a denied request is not retried', async (t) => {
  const { store, requests } = await scripted(t, [[403, 'AccessDenied']], '&session_token=token')
  await assert.rejects(store.delete('a'), { code: 'insufficient_privilege' })
  assert.equal(requests.length, 1)
  assert.equal(requests[0]['x-amz-security-token'], 'token')
  assert.match(String(requests[0].authorization), /SignedHeaders=[^,]*x-amz-security-token/)
})

test('S3: locations', () => {
  const environment = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_REGION: 'eu-west-1' }
  const { bucketUrl, prefix } = parseS3Location('s3://bucket/a/b', environment)
  assert.deepEqual([bucketUrl, prefix], ['https://bucket.s3.eu-west-1.amazonaws.com', 'a/b/'])
  assert.equal(parseS3Location('s3://bucket?access_key_id=a&secret_access_key=b+c/d', {}).secretAccessKey, 'b+c/d')
  for (const bad of ['s3://bucket', 's3://a:hidden@bucket', 's3://bucket?secret=hidden', 's3://bucket/../a'])
    assert.throws(
      () => parseS3Location(bad, {}),
      (error: Error) => /invalid location/.test(error.message) && !error.message.includes('hidden'),
    )
})
