import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Relay } from './relay.ts'
import { RemoteFailure } from './transport.ts'

test('a request takes another way only if its relay cannot have delivered it', async () => {
  for (const [sent, expected] of [
    [true, [2]],
    [false, [2, 3, 4]],
  ]) {
    const asked: number[] = []
    const request = async (node) => {
      asked.push(node)
      throw new RemoteFailure('connection_failure', 'the connection was reset', sent)
    }
    const transport = { self: 1, onRequest() {}, request }
    const relay = new Relay({ transport, peers: () => [2, 3, 4], hears: (node) => node !== 4 })
    await assert.rejects(relay.request(4, 1, new Uint8Array(), 1000), { sent })
    assert.deepEqual(asked, expected)
  }
})
