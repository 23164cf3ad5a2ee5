import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { progressFetch } from './progress-fetch.ts'

/** A request to a real server, under timers that only the test fires. */
async function begin(t, init) {
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const armed = new Set()
  const after = (_, fire) => {
    const timer = { fire, cancel: () => armed.delete(timer) }
    armed.add(timer)
    server.emit('armed')
    return timer
  }
  const fetched = progressFetch({ after }, 1000)(`http://127.0.0.1:${server.address().port}`, init)
  const [request, response] = await once(server, 'request')
  return { server, armed, fetched, request, response }
}

test('each piece of a response restarts the timer, and a stall ends the request', async (t) => {
  const { server, armed, fetched, response } = await begin(t)
  for (const piece of 'abc') {
    const [previous] = armed
    response.write(piece)
    await once(server, 'armed')
    assert.deepEqual([armed.size, armed.has(previous)], [1, false])
  }
  for (const { fire } of armed) fire()
  await assert.rejects(fetched, { name: 'TimeoutError' })
})

test('an upload in pieces keeps its length and bytes, and leaves no timer', async (t) => {
  const body = Buffer.alloc(300_000, 'lattice')
  const { armed, fetched, request, response } = await begin(t, { method: 'PUT', body })
  assert.deepEqual([request.headers['content-length'], await buffer(request)], ['300000', body])
  response.end('stored')
  assert.deepEqual([await (await fetched).text(), armed.size], ['stored', 0])
})
