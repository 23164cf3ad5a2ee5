import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs } from '../base/index.ts'
import { PeerStream } from './peer-streams.ts'

test('a short write is not divided at the end of the window, and the next one waits', () => {
  const sent: number[] = []
  const stream = new PeerStream(
    2,
    (_kind, _sequence, payload) => sent.push(payload.length),
    () => {},
  )
  stream.write(new Uint8Array(knobs.peerStreamWindowBytes - 10))
  sent.length = 0
  assert.deepEqual([stream.write(new Uint8Array(300)), stream.write(new Uint8Array(1))], [true, false])
  assert.deepEqual(sent, [300])
})
