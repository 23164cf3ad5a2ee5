import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { parseBrokerUrl } from './broker-url.ts'
import { brokerConnector, checkBrokerClient } from './index.ts'

test('the address keeps the hosts, path and group, and no credentials', () => {
  for (const [url, address] of [
    ['kafka://app:s3cret@a,b:9093,[::1]?sasl=SCRAM-SHA-256&tls=true', 'kafka://a:9092,b:9093,[::1]:9092'],
    ['amqps://app:s3cret@a/shop?group=eu', 'amqps://a:5671/shop?group=eu'],
    ['nats://a/?token=s3cret', 'nats://a:4222'],
    ['https://:s3cret@a:443/db1/', 'https://a:443/db1'],
  ])
    assert.equal(brokerConnector(url).address, address)
})

test('credentials and virtual hosts are percent-decoded', () => {
  const { user, password, path } = parseBrokerUrl('amqp://a%40b:c%2Fd:e+f@host/%2F')
  assert.deepEqual([user, password, path], ['a@b', 'c/d:e+f', '/'])
})

test('a bad URL is rejected without being quoted', () => {
  for (const url of [
    's3cret',
    'redis://app:s3cret@a',
    'nats://app:s3cret@',
    'nats://app:s3cret',
    'nats://s3cret@a',
    'amqp://app:1/s3cret@a',
    'nats://app:1?s3cret@a',
    'nats://app:s3cret%@a',
    'nats://app:s3cret@a:70000',
    'nats://a?token=x&s3cret',
    'nats://app:s3cret@a?token=x',
    'nats://a/s3cret',
    'nats://a?group=a.b',
    'nats://a?group=a&group=b',
    'nats://a?replicas=0',
    'nats://a?cert=a.crt',
    'nats://a?tls=false&ca=ca.crt',
    'amqp://a?ca=ca.crt',
    'http://a?replicas=3',
    'kafka://a?sasl=plain',
    'kafka://app:s3cret@a?sasl=gssapi',
  ])
    assert.throws(
      () => brokerConnector(url),
      (error: { code: string }) => error.code === 'invalid_parameter_value' && !inspect(error).includes('s3cret'),
      url,
    )
})

test('a missing client package names its install command', async (t) => {
  const hooks = registerHooks({
    resolve: (name, context, next) => next(/^(amqplib|@nats-io|@platformatic)/.test(name) ? 'absent' : name, context),
  })
  t.after(() => hooks.deregister())
  const missing = (packages: string) => ({ message: new RegExp(`is not installed: run "npm install ${packages}"$`) })
  await assert.rejects(checkBrokerClient('kafka://127.0.0.1'), missing('@platformatic/kafka'))
  await assert.rejects(checkBrokerClient('amqp://127.0.0.1'), missing('amqplib'))
  await assert.rejects(checkBrokerClient('nats://127.0.0.1'), missing('@nats-io/transport-node @nats-io/jetstream'))
  await checkBrokerClient('http://127.0.0.1')
})
