import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrames, framesType, topicsPath } from '../../src/io/topic-frames.ts'
import { conformanceSuite } from '../brokers/server-suite.ts'

conformanceSuite('http', ({ server }) => {
  const request = (path: string, init?: RequestInit) => fetch(new URL(path, server().url), init)
  const codeOf = async (path: string, init?: RequestInit) =>
    ((await (await request(path, init)).json()) as { code: string }).code

  test('bad requests are rejected and append nothing', async () => {
    const topic = `${topicsPath}/strict`
    const post = (body: Uint8Array, type = framesType) =>
      codeOf(`${topic}/messages`, { method: 'POST', body: new Uint8Array(body), headers: { 'content-type': type } })
    const one = encodeFrames([Uint8Array.of(1, 2)])
    assert.equal(await post(one), 'undefined_object')
    await request(topic, { method: 'PUT' })
    assert.equal(await post(one.subarray(0, 5)), 'protocol_violation')
    assert.equal(await post(one, 'text/plain'), 'unsupported_media_type')
    assert.equal(await post(new Uint8Array(4004)), 'request_too_large')
    assert.equal(await post(encodeFrames([new Uint8Array((1 << 20) + 1)])), 'request_too_large')
    assert.equal(await codeOf(`${topic}/messages?from=1`), 'position_unknown')
    assert.equal(await codeOf(`${topic}.x`), 'invalid_name')
    assert.equal(await codeOf(topic, { headers: { origin: 'https://other.example' } }), 'insufficient_privilege')
  })

  test('an event database named broker keeps its views', async () => {
    assert.equal(await codeOf('/broker/v1'), await codeOf('/other/v1'))
    assert.equal((await request('/db/broker', { method: 'PUT' })).status, 201)
    assert.equal(await (await request('/broker/v1')).text(), await (await request('/db/broker/v/v1')).text())
  })
})
