/** Runs the conformance checks, and those that need sockets, against a real server. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, test } from 'node:test'
import { inspect } from 'node:util'
import type { Broker } from '../../src/io/index.ts'
import { brokerConnector } from '../../src/io/node/brokers/index.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { checks, decode, encode } from './conformance.ts'
import { type BrokerServer, missingBroker, type ServerKind, type ServerOptions, startBroker } from './servers/index.ts'
import { password } from './servers/launcher.ts'

export interface Fixture {
  server(): BrokerServer
  /** The connection closes after the test. */
  connect(url: string): Promise<Broker>
}

const limit = { timeout: 120_000 }
const smallLimit = 300_000

function withServer(title: string, kind: ServerKind, options: ServerOptions, define: (fixture: Fixture) => void) {
  describe(title, { skip: missingBroker(kind) }, () => {
    const brokers: Broker[] = []
    let directory: string
    let server: BrokerServer
    before(async () => {
      directory = mkdtempSync(join(tmpdir(), `lattice-${kind}-`))
      server = await startBroker(kind, directory, options)
    })
    afterEach(() => Promise.all(brokers.splice(0).map((broker) => broker.close())))
    after(async () => {
      await server?.stop()
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
    })
    define({
      server: () => server,
      connect: async (url) => brokers[brokers.push(await brokerConnector(url).connect()) - 1],
    })
  })
}

export async function roundTrip(broker: Broker): Promise<void> {
  const topic = await broker.topic('echo', 60_000)
  const subscription = await topic.subscribe('next')
  await topic.publish(encode('hello'))
  assert.deepEqual(decode(await subscription.next()), ['hello'])
}

/** @param more defines further tests on the same server */
export function conformanceSuite(kind: ServerKind, more?: (fixture: Fixture) => void): void {
  withServer(kind, kind, {}, (fixture) => {
    const { server, connect } = fixture
    more?.(fixture)
    for (const [at, [name, check]] of Object.entries(checks).entries())
      test(name, limit, () => check({ ...server(), connect: () => connect(`${server().url}&group=g${at}`) }))

    test('the next host serves when the first is unreachable', limit, async () => {
      await roundTrip(await connect(server().url.replace('127.0.0.1', `127.0.0.1:${await freePort()},127.0.0.1`)))
    })
  })
}

export function securitySuite(kind: ServerKind, more?: (fixture: Fixture) => void): void {
  withServer(`${kind} with TLS and a password`, kind, { secure: true, maxMessageBytes: smallLimit }, (fixture) => {
    const { server, connect } = fixture
    const failure = { code: 'connection_failure' }

    test('messages pass up to the configured limit', limit, async () => {
      const topic = await (await connect(server().url)).topic('changes', 60_000)
      const expected = kind === 'http' ? 1 << 20 : smallLimit
      assert.ok(topic.maxMessageBytes <= expected && topic.maxMessageBytes > expected - 1024)
      await checks['the message limit is exact']({ ...server(), connect: () => connect(server().url) })
    })

    test('a wrong password is rejected and not quoted', limit, async () => {
      const url = server().url.replace(encodeURIComponent(password), 'wrong-s3cret')
      await assert.rejects(connect(url), (error: Error & { code: string }) => {
        assert.equal(error.code, 'invalid_password', error.message)
        assert.doesNotMatch(inspect([error, brokerConnector(url)], { depth: 9, showHidden: true }), /s3cret/)
        return true
      })
    })

    test('an untrusted server certificate is rejected', limit, () =>
      assert.rejects(connect(server().url.replace(/ca=[^&]*&/, '')), { ...failure, message: /certificate/ }),
    )

    if (kind !== 'http')
      test('a missing client certificate is rejected', limit, () =>
        assert.rejects(connect(server().url.replace(/&cert=[^&]*&key=[^&]*/, '')), { name: 'DbError' }),
      )

    more?.(fixture)

    test('a broker that stops responding fails all calls', limit, async () => {
      const url = `${server().url}&timeout=3`
      const publisher = await (await connect(url)).topic('changes', 60_000)
      const subscription = await (await (await connect(url)).topic('changes', 60_000)).subscribe('next')
      await server().suspend()
      const calls = [subscription.next(), publisher.publish(encode('a')), connect(url)]
      await Promise.all(calls.map((call) => assert.rejects(call, failure)))
    })
  })
}
