import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { simIo } from '../../testing/sim-world.ts'
import { openObjectStore } from '../index.ts'
import { objectStoreConformance } from '../object-store.conformance.ts'
import { nodeIo } from './node-io.ts'
import { parseS3Location } from './s3/s3-location.ts'
import { S3ObjectStore } from './s3/s3-object-store.ts'

// The provider chain must see neither this machine's settings nor a metadata service.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
})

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
async function scripted(
  t: test.TestContext,
  responses: [status: number, body: string][],
  parameters = '&access_key_id=a&secret_access_key=b',
) {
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
  const random = { below: (bound: number) => bound - 1, bytes: () => new Uint8Array() }
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const location = `s3://bucket?endpoint=${endpoint}${parameters}`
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
    [412, 'PreconditionFailed'],
    [0, ''],
    [412, 'PreconditionFailed'],
    [200, 'x'],
  ])
  assert.equal(await store.putIfAbsent('a', Uint8Array.of(120)), true)
})

test('S3: a session token is signed, and a denied request is not retried', async (t) => {
  const { store, requests } = await scripted(
    t,
    [[403, 'AccessDenied']],
    '&access_key_id=a&secret_access_key=b&session_token=token',
  )
  await assert.rejects(store.delete('a'), { code: 'insufficient_privilege' })
  assert.equal(requests.length, 1)
  assert.equal(requests[0]['x-amz-security-token'], 'token')
  assert.match(String(requests[0].authorization), /SignedHeaders=[^,]*x-amz-security-token/)
})

test('S3: uploads carry a checksum, and a service that ignores conditions is refused before any object is written', async (t) => {
  const { store, requests } = await scripted(t, Array(3).fill([200, '']))
  await assert.rejects(store.putIfAbsent('a', Uint8Array.of(120)), /ignores conditional writes/)
  assert.equal(requests.length, 2)
  await store.put('a', Uint8Array.of(120))
  assert.equal(requests[2]['content-md5'], 'ndTkYSaMgDT1yFZOFVxnpg==')
})

const keyOf = ({ authorization }: Record<string, unknown>) => /Credential=(\w+)/.exec(String(authorization))![1]

test('S3: a credentials file is read again when its key has expired', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-aws-'))
  const { store, requests } = await scripted(
    t,
    [
      [200, ''],
      [400, 'ExpiredToken'],
      [200, ''],
    ],
    '',
  )
  await assert.rejects(store.get('a'), { code: 'insufficient_privilege', message: /no AWS credentials/ })
  process.env.AWS_SHARED_CREDENTIALS_FILE = join(directory, 'credentials')
  t.after(() => {
    process.env.AWS_SHARED_CREDENTIALS_FILE = '/dev/null'
    rmSync(directory, { recursive: true })
  })
  for (const key of ['first', 'second']) {
    writeFileSync(join(directory, 'credentials'), `[default]\naws_access_key_id = ${key}\naws_secret_access_key = s\n`)
    await store.get('a')
  }
  assert.deepEqual(requests.map(keyOf), ['first', 'first', 'second'])
})

test('S3: the credentials of a container role are renewed when they expire', async (t) => {
  let issued = 0
  const agent = createServer((_request, response) => {
    const Expiration = issued === 0 ? '2001-01-01T00:00:00Z' : '2999-01-01T00:00:00Z'
    response.end(JSON.stringify({ AccessKeyId: `key${++issued}`, SecretAccessKey: 's', Token: 't', Expiration }))
  }).listen(0, '127.0.0.1')
  await once(agent, 'listening')
  process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI = `http://127.0.0.1:${(agent.address() as AddressInfo).port}/`
  t.after(() => {
    delete process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI
    agent.close().closeAllConnections()
  })
  const { store, requests } = await scripted(t, Array(3).fill([200, '']), '')
  for (let i = 0; i < 3; i++) await store.get('a')
  assert.deepEqual(requests.map(keyOf), ['key1', 'key2', 'key2'])
})

test("S3: a profile's region applies unless a variable or the URL names one", (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-profile-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const AWS_CONFIG_FILE = join(directory, 'config')
  writeFileSync(
    AWS_CONFIG_FILE,
    '[default]\nregion = eu-west-3\n[profile work]\nregion=ap-south-1 # near\ns3 =\n  region = no\n',
  )
  const regions = [{}, { AWS_PROFILE: 'work' }, { AWS_PROFILE: 'none' }, { AWS_REGION: 'us-west-2' }].map(
    (variables) => parseS3Location('s3://bucket', { AWS_CONFIG_FILE, ...variables }).region,
  )
  assert.deepEqual(regions, ['eu-west-3', 'ap-south-1', 'us-east-1', 'us-west-2'])
})

test('S3: locations', () => {
  const environment = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_REGION: 'eu-west-1' }
  const { bucketUrl, prefix } = parseS3Location('s3://bucket/a/b', environment)
  assert.deepEqual([bucketUrl, prefix], ['https://bucket.s3.eu-west-1.amazonaws.com', 'a/b/'])
  assert.equal(
    parseS3Location('s3://bucket?access_key_id=a&secret_access_key=b+c/d', {}).credentials?.secretAccessKey,
    'b+c/d',
  )
  for (const bad of [
    's3://bucket?access_key_id=a',
    's3://a:hidden@bucket',
    's3://bucket?secret=hidden',
    's3://bucket/../a',
  ])
    assert.throws(
      () => parseS3Location(bad, {}),
      (error: Error) => /invalid location/.test(error.message) && !error.message.includes('hidden'),
    )
})
