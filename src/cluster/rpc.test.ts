/** The bytes of each body codec, which nodes of earlier releases send and expect. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { optionalJsonBody, Rpc, textBody } from './rpc.ts'
import type { Transport } from './transport.ts'

/** Returns the request's text, the response's text, and the value that the caller receives. */
async function exchange<Q, R>(rpc: Rpc<Q, R>, request: Q, response: R | Promise<R>): Promise<unknown[]> {
  const handlers: Parameters<Transport['onRequest']>[1][] = []
  const wire: Uint8Array[] = []
  const transport: Partial<Transport> = {
    onRequest: (service, handler) => {
      handlers[service] = handler
    },
    request: async (_to, service, body) => {
      wire.push(body, await handlers[service](1, body))
      return wire[1]
    },
  }
  rpc.serve(transport as Transport, (received, from) => {
    assert.deepEqual([received, from], [request, 1])
    return response
  })
  const value = await rpc.call(transport as Transport, 2, request, 1000)
  return [...wire.map((bytes) => Buffer.from(bytes).toString()), value]
}

test('bodies are JSON, text or empty', async () => {
  assert.deepEqual(await exchange(new Rpc(5), { a: 'é' }, Promise.resolve([true])), ['{"a":"é"}', '[true]', [true]])
  assert.deepEqual(await exchange(new Rpc(5), 1, undefined), ['1', 'null', null])
  const rpc = new Rpc<string, number[] | undefined>(10, { request: textBody, response: optionalJsonBody })
  assert.deepEqual(await exchange(rpc, '', []), ['', '[]', []])
  assert.deepEqual(await exchange(rpc, '1:2', undefined), ['1:2', '', undefined])
})
