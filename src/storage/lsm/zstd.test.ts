import assert from 'node:assert/strict'
import { test } from 'node:test'
import zlib from 'node:zlib'
import * as fc from 'fast-check'
import { zstdCompress, zstdDecompress } from './zstd.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const { zstdCompressSync, zstdDecompressSync } = zlib

test('reused contexts read and write the frames of the public functions, without calling them', async (t) => {
  const spies = [t.mock.method(zlib, 'zstdCompressSync'), t.mock.method(zlib, 'zstdDecompressSync')]
  const property = fc.property(fc.uint8Array({ minLength: 1, maxLength: 300 }), fc.nat(400_000), (pattern, length) => {
    const raw = Buffer.alloc(length, pattern)
    assert.ok(raw.equals(zstdDecompressSync(zstdCompress(raw))))
    assert.ok(raw.equals(zstdDecompress(zstdCompressSync(raw), length)))
  })
  await fc.assert(property, { numRuns: 50 })
  assert.deepEqual(
    spies.map((spy) => spy.mock.callCount()),
    [0, 0],
  )
})

test('a damaged frame does not affect the next one', () => {
  const raw = Buffer.alloc(16_384, 'a block')
  const stored = zstdCompressSync(raw)
  for (const damaged of [stored.subarray(0, -3), stored.subarray(1), Buffer.concat([stored, stored.subarray(0, 9)])]) {
    const outcome = (decode: () => Uint8Array) => {
      try {
        return decode().length
      } catch (error) {
        return String(error)
      }
    }
    if (damaged.length < stored.length)
      assert.equal(
        outcome(() => zstdDecompress(damaged, raw.length)),
        outcome(() => zstdDecompressSync(damaged)),
      )
    else outcome(() => zstdDecompress(damaged, raw.length))
    assert.ok(raw.equals(zstdDecompress(stored, raw.length)))
  }
})
