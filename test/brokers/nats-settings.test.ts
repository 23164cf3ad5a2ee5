/** NATS servers with other settings than the conformance suite's: tokens, operator mode and large payloads. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { connect as connectNats, nkeys } from '@nats-io/transport-node'
import { brokerConnector } from '../../src/io/node/brokers/index.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { encode, take } from './conformance.ts'
import { roundTrip } from './server-suite.ts'
import { missingBroker } from './servers/index.ts'
import { natsServer } from './servers/nats.ts'
import { ServerProcess } from './servers/server-process.ts'

const options = { skip: missingBroker('nats'), timeout: 60_000 }
const directory = mkdtempSync(join(tmpdir(), 'lattice-nats-'))
after(() => rmSync(directory, { recursive: true }))

async function start(t: TestContext, settings: object): Promise<string> {
  const port = await freePort()
  const listen = `127.0.0.1:${port}`
  const file = join(directory, `${port}.conf`)
  const jetstream = { store_dir: join(directory, `${port}`) }
  writeFileSync(file, JSON.stringify({ listen, jetstream, ...settings }, undefined, 2))
  const probe = async () => {
    const socket = createConnection(port, '127.0.0.1')
    await once(socket, 'data').finally(() => socket.destroy())
  }
  const server = new ServerProcess(directory, `${port}`, { words: [natsServer!, '-c', file], probe })
  await server.start()
  t.after(() => server.kill())
  return `nats://${listen}`
}

async function connect(t: TestContext, url: string) {
  const broker = await brokerConnector(url).connect()
  t.after(() => broker.close())
  return broker
}

type KeyPair = ReturnType<typeof nkeys.createUser>

function jwt(issuer: KeyPair, subject: KeyPair, claims: object): string {
  const body = { jti: 'test', iat: 1, iss: issuer.getPublicKey(), sub: subject.getPublicKey() }
  const parts = [
    { typ: 'JWT', alg: 'ed25519-nkey' },
    { ...body, nats: { ...claims, version: 2 } },
  ]
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${Buffer.from(issuer.sign(Buffer.from(signed))).toString('base64url')}`
}

test('a token authenticates', options, async (t) => {
  const url = await start(t, { authorization: { token: 's3cret' } })
  await roundTrip(await connect(t, `${url}?token=s3cret`))
  await assert.rejects(connect(t, `${url}?token=wrong`), { code: 'invalid_password' })
})

test('a credentials file authenticates, and its permissions apply', options, async (t) => {
  const [operator, system, account] = [nkeys.createOperator(), nkeys.createAccount(), nkeys.createAccount()]
  const unlimited = { subs: -1, data: -1, payload: -1 }
  const limits = { ...unlimited, conn: -1, mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 }
  const url = await start(t, {
    operator: jwt(operator, operator, { type: 'operator' }),
    system_account: system.getPublicKey(),
    resolver: 'MEMORY',
    resolver_preload: {
      [system.getPublicKey()]: jwt(operator, system, { type: 'account' }),
      [account.getPublicKey()]: jwt(operator, account, { type: 'account', limits }),
    },
  })
  const user = nkeys.createUser()
  const block = (name: string, text: string) => `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n\n`
  const token = jwt(account, user, { type: 'user', ...unlimited, pub: { deny: ['denied-echo'] } })
  const file = join(directory, 'user.creds')
  writeFileSync(file, block('NATS USER JWT', token) + block('USER NKEY SEED', Buffer.from(user.getSeed()).toString()))
  await roundTrip(await connect(t, `${url}?creds=${file}`))
  await assert.rejects(roundTrip(await connect(t, `${url}?creds=${file}&group=denied`)), {
    code: 'insufficient_privilege',
  })
  await assert.rejects(connect(t, url), { code: 'invalid_password' })
})

test('a foreign message larger than the read-ahead buffer is delivered', options, async (t) => {
  const url = await start(t, { max_payload: 4 << 20 })
  const topic = await (await connect(t, url)).topic('changes', 60_000)
  const foreign = await connectNats({ servers: url })
  await foreign.request('lattice-changes', new Uint8Array(3 << 20), { timeout: 30_000 })
  await foreign.close()
  await topic.publish(encode('a'))
  const messages = await take(await topic.subscribe('first'), 2)
  assert.deepEqual(
    messages.map(({ bytes }) => bytes.length),
    [3 << 20, 1],
  )
})
