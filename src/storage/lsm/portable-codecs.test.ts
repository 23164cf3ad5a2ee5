import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as lz4 from 'lz4-napi'
import * as snappy from 'snappy'
import { SimRandom } from '../../testing/sim-random.ts'
import { decodeLz4, decodeSnappy } from './portable-codecs.ts'

test('the portable decoders invert the native encoders, and notice truncation', () => {
  const seed = process.env.SEED ?? '1'
  const random = new SimRandom(seed)
  for (let round = 0; round < 60; round++) {
    const words = Array.from({ length: 6 }, () => random.bytes(1 + random.below(2 ** random.below(13))))
    const runs = Array.from({ length: 1 + round }, () => Buffer.alloc(1 + random.below(5000), words[random.below(6)]))
    const raw = Buffer.concat(runs)
    for (const [native, decode] of [
      [lz4, decodeLz4],
      [snappy, decodeSnappy],
    ] as const) {
      const stored = native.compressSync(raw)
      assert.ok(raw.equals(decode(stored, raw.length)), `SEED=${seed}, round ${round}`)
      assert.ok(decode(stored.subarray(0, -1), raw.length).length < raw.length, `SEED=${seed}, round ${round}`)
    }
  }
})
