import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { WebRequest } from '../../io/browser/web.ts'
import { SimWorld } from '../../testing/sim-world.ts'
import { AlertWebhook } from './alert-webhooks.ts'

test('alerts keep their order through retries, and a lost one is logged without the secret', async () => {
  const world = new SimWorld(1)
  const io = world.node(world.disk())
  const logged: unknown[] = []
  io.onLog = (_level, _event, fields) => logged.push(fields)
  const script = [503, 'hang', 200, 404, ...Array(5).fill(500), 204]
  const posts: string[] = []
  const request = async (url: string, { body, headers, signal }: WebRequest) => {
    assert.deepEqual([url, headers.authorization], ['https://hooks.invalid/secret', `Basic ${btoa('ann:p@ss')}`])
    posts.push(String(body))
    const status = script.shift()
    if (status === 'hang') await new Promise((_, fail) => signal!.addEventListener('abort', () => fail(signal!.reason)))
    return { status: status as number, contentType: '', body: new Uint8Array() }
  }
  const webhook = new AlertWebhook(io, { request }, 'https://ann:p%40ss@hooks.invalid/secret')
  await world.run(() => Promise.all(['a', 'b', 'c', 'd'].map((body) => webhook.send(body))))
  assert.equal(posts.join(''), 'aaabcccccd')
  assert.equal(webhook.failures, 2)
  assert.deepEqual(
    logged,
    [404, 500].map((status) => ({ webhook: 'https://hooks.invalid', reason: `status ${status}` })),
  )
})
